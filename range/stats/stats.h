/* What ranges do and how long it takes: for operators, for placement and for splits. */
#ifndef FLOTILLA_RANGE_STATS_H
#define FLOTILLA_RANGE_STATS_H

#include "base/control/stall.h"
#include "range/activity.h"
#include "range/core/core.h"

struct range_pending;

/* ---- activity.c ---- */

void range_worker_activity_init(struct range_worker_activity *activity);
void range_worker_activity_done(struct range_worker_activity *activity);
void range_activity_sample(struct range_worker_activity *activity, enum range_operation kind,
                           struct slice key);

void range_activity_read(struct range_worker *worker, struct slice key);
/* A leader has applied the command. Counts it, and its conflicts. */
void range_activity_write(struct range_worker *worker, const struct txn_command *command,
                          const struct txn_outcome *outcome);

/* ---- heat.c ---- */

/* The keys are borrowed until range_heat_forget. */
struct range_heat_verdict {
    const struct buf *cut;     /* before this key the load is divided; NULL: no cut helps */
    const struct buf *hottest; /* the group of keys in the middle of the load */
    bool single;               /* no cut helps, because that group has most of the load */
    bool cohesive;             /* most of the load is writes that a cut in its middle would part */
};

/* A busy range is looked at once a second; reads are sampled from its first look on. */
void range_heat_begin_look(struct range_replica *replica);
void range_heat_sample(struct range_replica *replica, struct slice key); /* during a look */
/* False: it has not been looked at for long enough. */
bool range_heat_end_look(struct range_replica *replica, struct range_heat_verdict *ret_verdict);
void range_heat_read(struct range_replica *replica, struct slice key);
/* Where its load is cut in two. False: it has little to do, or nobody knows. */
bool range_heat_middle(struct range_replica *replica, struct buf *ret_key);
void range_heat_forget(struct range_replica *replica);
/* Whether a split at `cut` would turn a write within one range into a transaction over two. */
bool range_cut_parts(struct slice cut, const struct txn_command *command);

/* ---- partners.c ---- */

void range_partners_note(struct range_replica *replica, const struct txn_command *command);
void range_partners_look(struct range_replica *replica); /* with range_rates_look */

/* ---- rates.c ---- */

/* For how many writes the command counts: at least one, and more if it is a group's prewrite. */
uint32_t range_rates_weight(const struct txn_command *command);
/* True about once a second: then every awake range is to be looked at. */
bool range_rates_due(struct range_worker *worker);
/* Does nothing when the last look is not half a second old. */
void range_rates_look(struct range_replica *replica);
/* After a split: what the range did before may all belong to the other half. */
void range_rates_forget(struct range_replica *replica);
/* Between the last two looks. */
uint64_t range_rates_operations_per_s(const struct range_replica *replica);
/* The same, with the extra work of large requests (work.c). */
uint64_t range_rates_work_per_s(const struct range_replica *replica);
/* Work in thousandths of operations per s, as an average over about a minute. */
uint64_t range_rates_work_milli(const struct range_replica *replica);

/* ---- usage.c ---- */

void range_usage_look(struct range_worker *worker); /* whenever range_rates_due */
/* Whether the work of both, which may be the same, is too much for one thread. Never on a node with
 * too few workers for a split to relieve one. */
bool range_usage_needs_two(const struct range_worker *worker, const struct range_worker *other);

/* ---- work.c ---- */

/* So many steps cost a node about as much as one small request. */
#define RANGE_OPERATION_STEPS 16u

/* Each counts what a request has cost beyond one operation. `bytes`: of the encoded command. */
void range_work_write(struct range_replica *replica, const struct txn_command *command,
                      size_t bytes);
void range_work_get(struct range_replica *replica, const struct slice *keys, uint32_t key_count,
                    uint64_t steps);
void range_work_scan(struct range_replica *replica, struct slice start,
                     const struct range_reply *page, uint64_t steps);

/* ---- stages.c ---- */

void range_stages_done(struct range_stages *stages);

/* The turn's messages have left and its batch goes to the disk next. */
void range_stages_sent(struct range_worker *worker);
/* The batch is durable as of worker->now_us. */
void range_stages_synced(struct range_worker *worker);
/* The command is about to be answered from the present apply round. */
void range_stages_answered(const struct range_pending *pending);
void range_stages_applied(struct range_worker *worker, uint64_t begin_us, uint64_t end_us);
/* The turn's answers have left: records their stages. */
void range_stages_flush(struct range_worker *worker);
/* Its deadline has passed: the trace says what it was waiting for. */
void range_stages_expired(const struct range_pending *pending);

/* Of a leader. */
void range_stages_lead(struct range_replica *replica);
void range_stages_follow(struct range_replica *replica);  /* no longer, or going away */
void range_stages_changed(struct range_replica *replica); /* the descriptor's places have changed */
void range_stages_append(struct range_replica *replica, const struct raft_message *message);
void range_stages_acknowledged(struct range_replica *replica, const struct raft_message *message);

/* ---- stalls.c ---- */

/* A write was turned away or has waited in vain, through no fault of its own. */
void range_stalls_note(const struct range_replica *replica, enum stall_cause cause);
/* Likewise for a lock, given as txn_lock_encode writes it. */
void range_stalls_note_lock(const struct range_replica *replica, struct slice encoded,
                            enum stall_cause cause);
void range_stalls_tick(struct range_worker *worker);
/* The replica goes to another worker, which is held. */
void range_stalls_move(const struct range_replica *replica, struct range_worker *to);
void range_stalls_done(struct range_worker *worker);

/* ---- status.c ---- */

void range_status_publish(struct range_replica *replica);
/* Others are told at the end of the turn, once, however often it changes until then. */
void range_status_stale(struct range_replica *replica);
void range_status_flush(struct range_worker *worker);
void range_status_unpublish(struct range_replica *replica);

/* With the life and the role of the replica (replica.c). */
void range_status_attach(struct range_replica *replica);
void range_status_detach(struct range_replica *replica);

#endif
