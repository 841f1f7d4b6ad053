/* The state of requests/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_REQUESTS_INTERNAL_H
#define FLOTILLA_RANGE_REQUESTS_INTERNAL_H

#include "base/access/access.h"
#include "base/mutex.h"
#include "base/pace.h"
#include "base/telemetry/round_trip.h"
#include "range/requests/requests.h"

/* ---- client.c ---- */

/* Of a worker. */
struct range_worker_clients {
    struct idmap by_session;
    struct list_node dirty;
    struct heap deadlines;
    struct range_pending *free_pendings; /* chained over link.next */
    uint32_t free_count;
    uint32_t pending_count;                /* all pending requests */
    size_t pending_bytes;                  /* of commands */
    uint32_t watch_count, lock_wait_count; /* of them: watches, and those behind a lock */
    size_t lock_wait_bytes;                /* of the commands among the latter */
    size_t held_bytes;                     /* of frames that pending requests borrow from */
};

/* It may come true whatever is answered. */
static inline bool range_pending_in_log(const struct range_pending *pending) {
    return pending->state == RANGE_PENDING_PROPOSED || pending->state == RANGE_PENDING_CHANGE ||
           pending->state == RANGE_PENDING_ADMIN;
}

/* BUSY, with the time after which to come back. */
void range_refuse_busy(struct range_worker *worker, struct range_client *client, uint64_t call_id,
                       uint32_t retry_after_us);

/* ---- admin.c ---- */

/* Of a replica. */
struct range_replica_admin {
    struct list_node requests; /* struct range_pending: in the log, asked for by clients */
};

/* ---- authorize.c ---- */

#define RANGE_AUDITED_MAX 256U

struct range_authorizer {
    pthread_mutex_t lock;
    struct access_policy *policy; /* counted, under the lock; NULL: none is known yet */
    /* Hashes of what audit_span has recorded. One that is displaced is recorded again. */
    _Atomic uint64_t audited[RANGE_AUDITED_MAX];
};

/* The caller gets a reference. NULL: none is known yet. */
static inline struct access_policy *range_authorizer_policy(struct range_authorizer *authorizer) {
    mutex_lock(&authorizer->lock);
    struct access_policy *policy = access_policy_ref(authorizer->policy);
    mutex_unlock(&authorizer->lock);
    return policy;
}

/* ---- bounds.c ---- */

/* The reply with the bounds that the session's user may see: `reply` itself, or one in `arena`. */
const struct range_reply *range_hide_bounds(struct range_worker *worker,
                                            const struct range_client *client,
                                            const struct range_reply *reply, struct arena *arena);

/* ---- in_flight.c ---- */

#define RANGE_IN_FLIGHT_SLOTS 8192U
#define RANGE_IN_FLIGHT_FILTER_WORDS 4U

/* Only the worker writes these two, and a permit's readers look at them. */
struct range_in_flight_slot {
    _Atomic uint64_t stamped_ts; /* of the newest command that was proposed with such a key */
    _Atomic uint32_t waiting;    /* such keys of commands that wait for a timestamp */
};

/* Of a replica. */
struct range_in_flight {
    struct range_in_flight_slot all;   /* which counts commands, of this leadership */
    struct range_in_flight_slot spans; /* likewise, those that may write any key */
    _Atomic uint64_t written[RANGE_IN_FLIGHT_FILTER_WORDS];
    uint64_t moved_ts; /* up to here, its commands are in the slots of another worker */
};

/* The command is about to wait for a timestamp; and ends that wait, with 0 if it gets none. */
void range_in_flight_enter(const struct range_pending *pending);
void range_in_flight_leave(const struct range_pending *pending, uint64_t stamped_ts);

/* ---- pipeline.c ---- */

struct range_distance {
    uint64_t node_id; /* 0: unused */
    struct round_trip trip;
};

/* Whether the replica's waiting commands go on waiting, for an entry that more of them share. */
bool range_pipeline_holds_entry(const struct range_replica *replica);
/* Of a worker that has an ask under way: whether it may have one more; and if so, whether the
 * `waiting` commands that would share it go on waiting all the same. */
bool range_pipeline_asks_overlap(const struct range_worker *worker);
bool range_pipeline_holds_ask(const struct range_worker *worker, uint32_t waiting);

/* ---- overload.c ---- */

/* Of a replica, and of all replicas of a worker together. */
struct range_load {
    struct pace pace;      /* waiting commands, and those in this leadership's log */
    uint64_t waiting_work; /* of it: of the waiting commands */
    uint64_t log_us;       /* of a replica: from proposal to answer, of late (a moving average) */
    /* Large commands. A replica counts them above as well, whereas a worker has them only here. */
    uint64_t large_work, large_waiting_work; /* of a replica */
    struct pace large_pace;                  /* of a worker */
    _Atomic int cause; /* of a worker, for the others: why its commands waited in its last turn */
    /* Of a worker: the work that the engine's backlog allows (0: any), and what was proposed beyond
     * that rate, as of `paid_us`. */
    uint64_t allowed_per_s, owed_work, paid_us;
};

/* A command's way: it waits; and is taken back, or goes into the log; and is applied there, whether
 * somebody still waits for its answer or not. */
void range_overload_enter(const struct range_pending *pending);
void range_overload_withdraw(const struct range_pending *pending);
void range_overload_propose(const struct range_pending *pending);

/* Work that the log is to be given now, by a command at least; 0: none, commands wait outside,
 * where they can be refused. */
uint64_t range_overload_log_room(const struct range_replica *replica, bool for_step);
/* The replica's waiting commands must give compactions time. A tick ends the pause. */
bool range_overload_pauses(const struct range_replica *replica);
uint64_t range_overload_work(const struct range_pending *pending);
/* A waiting command would be answered UNKNOWN. */
bool range_overload_late(const struct range_pending *pending);
/* The commands of its node wait for long syncs, and not for each other. */
bool range_overload_node_waits_for_disk(const struct range_worker *worker);
void range_overload_refuse_pending(struct range_pending *pending); /* and frees it */

/* ---- propose.c ---- */

/* Of a replica. */
struct range_replica_commands {
    struct range_replica *replica;
    struct list_node waiting;    /* for a timestamp; in the order of the log */
    struct list_node in_waiting; /* worker->commands->waiting */
    struct list_node proposed;   /* for their entries to be applied */
    uint32_t waiting_count, pending_count;
    size_t pending_bytes;
    uint64_t last_proposed_ts; /* of the present leadership; 0: none */
    struct range_in_flight in_flight;
    struct range_reservation *reservation; /* NULL: none */
};

struct range_ask {
    uint64_t asked_us;
    uint32_t count; /* of timestamps */
};

/* Of a worker: what it asks the oracle for. */
struct range_worker_commands {
    struct list_node waiting;                     /* replicas with commands that wait */
    struct range_ask asks[RANGE_ORACLE_ASKS_MAX]; /* those under way, by number */
    bool has_lost_passer;                         /* range_propose_take_lost_passer */
    struct round_trip oracle_trip;
    uint64_t last_answer_took_us;       /* of the oracle; 0: unknown, or it ended an outage */
    uint64_t next_due_us;               /* of the commands that are delayed */
    uint64_t oracle_lag_us;             /* of its answers, while batches scatter; smoothed */
    uint64_t prewrites, prewritten_ops; /* of batches, since the oracle's last answer */
    struct range_distance nodes[RANGE_DISTANCES]; /* by node id; one may displace another */
    struct range_in_flight_slot in_flight[RANGE_IN_FLIGHT_SLOTS];
};

/* Asks are numbered from 1, as worker->oracle counts them. */
static inline struct range_ask *range_ask_of(const struct range_worker *worker, uint64_t number) {
    return &worker->commands->asks[number % RANGE_ORACLE_ASKS_MAX];
}

/* ---- delay.c ---- */

void range_delay_enqueued(struct range_pending *pending);
void range_delay_note_oracle(struct range_worker *worker, uint64_t took_us);
/* Whether any command, or the time, is to be asked for now. */
bool range_delay_is_due(struct range_worker *worker);
/* Whether the range's commands go on waiting although the worker makes a round. */
bool range_delay_holds(const struct range_replica *replica);

#endif
