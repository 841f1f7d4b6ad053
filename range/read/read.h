/* Reads and watches. */
#ifndef FLOTILLA_RANGE_READ_H
#define FLOTILLA_RANGE_READ_H

#include "range/core/core.h"
#include "txn/reserved/short_form.h"

struct range_client;
struct range_pending;
struct range_probe;

/* ---- closing.c ---- */

/* Takes a CLOSE request, and answers it by the deadline. */
void range_closing_begin(struct range_worker *worker, struct range_client *client,
                         const struct range_request *request, uint64_t deadline_us);
/* In every turn, after range_watch_serve. */
void range_closing_serve(struct range_worker *worker);
void range_closing_hear(struct range_worker *worker, uint64_t from_node,
                        const struct range_probe *message);
void range_closing_tick(struct range_worker *worker);
void range_closing_init(struct range_worker *worker);
/* Answers every request with what is known so far. */
void range_closing_stop(struct range_worker *worker);
struct txn_span;

/* ---- effects.c ---- */

struct range_effect {
    struct txn_short_key key; /* borrowed until the next command is applied */
    uint64_t commit_ts;
    struct slice record_id; /* of a request record, as in range_export_row; empty: a version */
};

/* The next commands of the replica are evaluated in `span`: their versions are noted, and the
 * watches of their keys are woken. */
void range_effects_observe(struct range_replica *replica, struct txn_span *span);
/* The range holds versions that were not noted, or it leaves its worker. Its permit ends too. */
void range_effects_forget(struct range_replica *replica);
/* Up to `most` of the newest keys that got a version, the newest first; returns how many. */
uint32_t range_effects_newest(const struct range_replica *replica, struct range_effect *effects,
                              uint32_t most);
void range_effects_done(struct range_worker *worker);

/* ---- export.c ---- */

/* Why the EXPORT, or the WATCH that exports, is invalid; NULL: it is sound. */
const char *range_export_problem(const struct range_replica *replica,
                                 const struct range_request *request);
void range_export_enqueue(struct range_pending *pending,
                          const struct range_export_question *question);

/* ---- follower.c ---- */

/* Whether a replica that does not lead can ask for a read index. */
bool range_read_follower_may_ask(const struct range_replica *replica);
/* Any Raft message, after range_replica_touch. False: the core is not to be given it. */
bool range_read_follower_hear(struct range_replica *replica, const struct raft_message *message);

/* ---- deletions.c ---- */

/* Within a round of applying: the leader has done this command. */
void range_deletions_note(struct range_replica *replica, const struct txn_command *command);
/* The round is in the engine: the worker learns which spans its large deletions have emptied. */
void range_deletions_learn(struct range_worker *worker);

/* ---- keep.c ---- */

/* Frees up to so many entries of the tables whose permits have ended. */
void range_keep_free_ended(struct range_worker *worker, uint64_t steps);
void range_keep_tick(struct range_worker *worker);

/* ---- permit.c ---- */

struct range_permits *range_permits_new(void);
void range_permits_free(struct range_permits *permits);
/* Gives, extends or withdraws the replica's permit, if it has one. Before its messages leave. */
void range_permit_review(struct range_replica *replica);
/* Before and after each round in which the replica applies anything. */
void range_permit_pause(struct range_replica *replica);
void range_permit_resume(struct range_replica *replica);
/* Its table is void, and so is what the reads under way would put there. */
void range_permit_end(struct range_replica *replica);
void range_permit_end_all(struct range_worker *worker);
void range_permit_tick(struct range_worker *worker);

/* ---- read.c ---- */

/* False: the read would have to wait, for the log, a lease, a lock or its turn. */
bool range_read_serve_at_once(struct range_replica *replica, struct range_client *client,
                              const struct range_request *request);
/* Whether the replica shows all that was written to the request's keys until max_age_ms ago. It
 * compares what it has applied with the clock of this node, so it errs by as much as that one and
 * placement's differ; and of a range that is not written to it knows nothing. */
bool range_read_is_fresh(const struct range_replica *replica, const struct range_request *request);
/* The metric leaves out the servers' own searches for leases and transfers that have run out. */
void range_read_count_stale(const struct range_request *request);
void range_read_serve(struct range_worker *worker);

/* ---- read_at.c ---- */

/* `at` as the client said. */
void range_read_at_enqueue(struct range_pending *pending, uint64_t at);
/* A get of the newest state waits for the writes in the log, and with `awaits_oracle` first for
 * those whose timestamps are on their way. */
void range_read_behind_writes(struct range_pending *pending, bool awaits_oracle);
/* The oracle has answered, or will not any more. */
void range_read_at_answered(struct range_worker *worker, bool has_timestamp);
/* Reads wait for the oracle no longer than commands do, and are told the same reason. */
void range_read_at_refuse_late(struct range_worker *worker);
/* The replica goes to another worker: its reads wait for that one's answers. */
void range_read_at_move(struct range_replica *replica, struct range_worker *to);

/* ---- read_index.c ---- */

uint64_t range_read_steps_max(const struct range_worker *worker); /* of one read */
void range_read_enqueue(struct range_pending *pending);
/* A stale read whose turn has no steps left for it. */
void range_read_enqueue_stale(struct range_pending *pending);
void range_read_ask(struct range_worker *worker);
void range_read_indexed(struct range_replica *replica, const struct raft_read_state *state);
/* Its own leadership is over, or its leader's: what has no index yet gets NOT_LEADER. */
void range_read_step_down(struct range_replica *replica);

/* With the life and the role of the replica (replica.c). */
void range_read_attach(struct range_replica *replica);
void range_read_detach(struct range_replica *replica);

/* ---- watch.c ---- */

void range_watch_enqueue(struct range_pending *pending);
/* Commands were applied: the watches that they woke are looked at in this turn, or soon. */
void range_watch_changed(struct range_replica *replica);
/* Answers whoever there is something for, within what a turn does for reads. */
void range_watch_serve(struct range_worker *worker);
/* Its time is over: it hears how far there was nothing. That is not the last command, which may be
 * of last year, but a timestamp of now, once it is certain that nothing is to come below it. */
void range_watch_expire(struct range_pending *pending);
void range_watch_refuse_all(struct range_replica *replica, enum range_reply_code code);

/* With the life and the role of the replica (replica.c). */
void range_watch_attach(struct range_replica *replica);
void range_watch_detach(struct range_replica *replica);

/* ---- scan_ahead.c ---- */

/* Drops the pages that nobody has asked for by then. UINT64_MAX, once the disk pool is freed: all.
 */
void range_scan_ahead_expire(struct range_worker *worker, uint64_t now_us);

/* ---- watch_index.c ---- */

/* Takes a sleeping watch out of the index; it must not be freed while it is there. No command up to
 * `unchanged_ts` has touched its keys since it fell asleep. */
void range_watch_wake(struct range_pending *pending, uint64_t unchanged_ts);

#endif
