/* Tables that all workers of a node share: owners of ranges, held spans, ids, promises, fences,
 * beats, fitness. */
#ifndef FLOTILLA_RANGE_NODE_H
#define FLOTILLA_RANGE_NODE_H

#include "range/core/core.h"
#include "range/fitness.h"
#include "range/formats/raft_frame.h"

/* ---- beats.c ---- */

#define RANGE_BEATS_READ_MAX 32u

struct range_arrived_beat {
    uint64_t from_node;
    struct range_beat beat;
    bool echo;
};

struct range_beat_target {
    uint64_t node_id;
    bool shares; /* ranges with this node; otherwise its beats are only answered */
};

struct range_beat_targets {
    struct range_beat_target *items;
    uint32_t count, cap;
};

void range_beats_init(struct range_beats *beats);
void range_beats_done(struct range_beats *beats);

/* Any thread. */
void range_beats_arrive(struct range_beats *beats, const struct range_arrived_beat *beat);
uint64_t range_beats_total(const struct range_beats *beats); /* that have arrived */
/* Copies the next beats, and moves the reader's position, which is 0 at first. Returns how many. */
uint32_t range_beats_read(struct range_beats *beats, uint64_t *position,
                          struct range_arrived_beat ret_beats[RANGE_BEATS_READ_MAX]);

void range_beat_targets_add(struct range_beat_targets *targets, struct range_beat_target target);
/* The worker is alive, and owes these nodes a beat. True: it is the last of the round and must send
 * the node's beats; `targets` then has those of all workers, one for each node. */
bool range_beats_join(struct range_worker *worker, struct range_beat_targets *targets);

/* ---- fence.c ---- */

/* CORRUPTION, IO, with a sentence. */
enum status range_fence_open(struct range_fence *fence, struct storage_engine *engine,
                             struct buf *error) MUST_CHECK;
/* Durable on return; twice is harmless. TOO_LARGE, IO. */
enum status range_fence_add(struct range_fence *fence, struct storage_engine *engine,
                            uint64_t node_id) MUST_CHECK;
bool range_fence_has(const struct range_fence *fence, uint64_t node_id);
/* Whether this change of replicas would leave the range to lost nodes, and delete its last copy. */
bool range_fence_strands(const struct range_fence *fence, const struct range_descriptor *before,
                         const struct range_descriptor *after);
/* Whether the voters of a half of its configuration have no majority without lost nodes. */
bool range_fence_takes_majority(const struct range_fence *fence,
                                const struct range_descriptor *descriptor);
/* If all that survives of a joint configuration is outgoing, makes that voters, and says so. */
bool range_fence_keep_survivors(const struct range_fence *fence,
                                struct range_descriptor *descriptor);

/* ---- fitness.c; any thread ---- */

void range_fitness_init(struct range_fitness *fitness);
void range_fitness_done(struct range_fitness *fitness);
/* A beat of that run of the node has just arrived. */
void range_fitness_hear(struct range_store *store, uint64_t from_node, uint64_t incarnation);
void range_fitness_set_full(struct range_fitness *fitness, bool full);
/* A read or a write of a client has waited so long for the disk pool. */
void range_fitness_note_disk_wait(struct range_fitness *fitness, uint64_t us);
/* Placement's last one; empty once it is too old. */
void range_fitness_verdict(struct range_fitness *fitness, uint64_t now_us,
                           struct range_unfit_nodes *ret_verdict);

/* ---- ids.c ---- */

void range_ids_init(struct range_ids *ids);
void range_ids_done(struct range_ids *ids);

/* The id of a new range. False: none is left until placement's next answer; nothing is wrong. Any
 * thread. */
bool range_ids_take(struct range_store *store, uint64_t *ret_id);

/* ---- neighbour.c ---- */

struct range_neighbour {
    struct range_replica *replica; /* in whatever state; NULL: the range has none here */
    struct range_worker *held;     /* its worker, if that is another one */
};

/* In a turn of `worker`. False: the other worker is busy, and others wait, or this one has waited
 * in this turn: to be tried again with the next one. There is nothing to be released. */
bool range_neighbour_hold(struct range_worker *worker, uint64_t range_id,
                          struct range_neighbour *ret_neighbour);
/* The same without waiting, where no range stands still for the answer. */
bool range_neighbour_try(struct range_worker *worker, uint64_t range_id,
                         struct range_neighbour *ret_neighbour);
void range_neighbour_release(struct range_neighbour *neighbour);
/* The same for another worker, whatever it owns. */
bool range_neighbour_hold_worker(struct range_worker *worker, struct range_worker *other);
void range_neighbour_release_worker(struct range_worker *other);
/* Between two turns of `worker`, by who holds its turn_lock: gives it to who waits, and takes it
 * back. */
void range_neighbour_let_in(struct range_worker *worker);

/* ---- owners.c ---- */

void range_owners_init(struct range_owners *owners, uint32_t worker_count);
void range_owners_done(struct range_owners *owners);

uint32_t range_owners_get(struct range_owners *owners, uint64_t range_id);
/* Its messages go there, too, from now on. */
void range_owners_set(struct range_owners *owners, uint64_t range_id, uint32_t worker);

/* The range has another owner; its messages go where they went before. */
void range_owners_move(struct range_owners *owners, uint64_t range_id, uint32_t worker);
/* Whether they go to its owner by now. Until then it has no other one. */
bool range_owners_settled(struct range_owners *owners, uint64_t range_id);
/* They go to its owner from now on, if nothing is queued where they went: then nothing overtakes
 * anything. Returns whether they do. */
bool range_owners_move_messages(struct range_owners *owners, uint64_t range_id,
                                const _Atomic uint64_t *queued);
/* Whoever hands in messages holds the table from looking for their worker until they are in its
 * mailbox. Not for long, and without asking anything else of the table. */
void range_owners_hold(struct range_owners *owners);
void range_owners_release(struct range_owners *owners);
uint32_t range_owners_route(const struct range_owners *owners, uint64_t range_id); /* held */

/* A replica of the range was removed here: its tombstone is known to the worker that owned it then,
 * which need not be the one that a split gives the range to. */
void range_owners_note_gone(struct range_owners *owners, uint64_t range_id, uint64_t replica_id);
/* The highest id of one that was; 0: none was, or there is only one worker. */
uint64_t range_owners_gone(struct range_owners *owners, uint64_t range_id);
/* Nothing of the range is here any more: it belongs to the worker that its id says. */
void range_owners_forget(struct range_owners *owners, uint64_t range_id);

/* ---- promise.c ---- */

/* At the start, before the replicas are there. IO, NO_SPACE; CORRUPTION, UNSUPPORTED: as the error
 * says. */
enum status range_promise_open(struct range_store *store, struct buf *error) MUST_CHECK;
/* Of the worker that writes the record, once per tick. */
void range_promise_tick(struct range_worker *worker);

/* ---- spans.c ---- */

void range_spans_init(struct range_spans *spans);
void range_spans_done(struct range_spans *spans);
/* The range, which holds nothing, holds [start, end) from now on (empty end: no end). False: a part
 * of it is held, and *ret_holder names by whom. Or the range holds something itself: another worker
 * was quicker to create it, by a split. Nothing changed. */
bool range_spans_take(struct range_spans *spans, uint64_t range_id, struct slice start,
                      struct slice end, uint64_t *ret_holder);
/* As range_spans_take, in place of what the range holds. */
bool range_spans_change(struct range_spans *spans, uint64_t range_id, struct slice start,
                        struct slice end, uint64_t *ret_holder);
void range_spans_release(struct range_spans *spans, uint64_t range_id); /* it may hold nothing */
bool range_spans_holds(struct range_spans *spans, uint64_t range_id);   /* anything */
/* What the range holds from `key` on goes over to another one, which holds nothing. */
void range_spans_split(struct range_spans *spans, uint64_t range_id, struct slice key,
                       uint64_t right_id);
/* The range that holds `key`; 0: none does. */
uint64_t range_spans_holder(struct range_spans *spans, struct slice key);
/* The range whose keys begin at `key`; 0: none does. */
uint64_t range_spans_begin_at(struct range_spans *spans, struct slice key);
/* The range whose keys end before `key`, right there; 0: none does. */
uint64_t range_spans_end_at(struct range_spans *spans, struct slice key);
/* The first other range that holds a part of [start, end); 0: none does. ret_end: where its keys
 * end; replaced. */
uint64_t range_spans_other(struct range_spans *spans, uint64_t range_id, struct slice start,
                           struct slice end, struct buf *ret_end);
/* What `right_id` holds, right behind the range's own keys, is the range's from now on. */
void range_spans_join(struct range_spans *spans, uint64_t range_id, uint64_t right_id);

/* ---- unsafe_state.c ---- */

/* Whether an active replica is forced, or has no majority until one is. */
bool range_unsafe_recovery_pending(const struct range_replica *replica);
/* Whether the range still lists a replica on a fenced node. */
bool range_unsafe_recovery_concerns(const struct range_replica *replica);
/* The `history_ts` (formats/state.h) for a range that is recovered now: it was issued after the
 * lost nodes were fenced. False: the oracle is being asked. */
bool range_unsafe_recovery_history_ts(struct range_worker *worker, uint64_t *ret_ts);
/* Whether it stays although `newer` has removed it: all replicas of that descriptor are lost. */
bool range_unsafe_recovery_keeps(const struct range_replica *replica,
                                 const struct range_descriptor *newer);

/* ---- time_of_day.c. Any thread. ---- */

/* The time of day was no earlier when the steady clock showed `at_us`. 0: it is not known yet. */
uint64_t range_time_least_ms(const struct range_store *store, uint64_t at_us);
/* For an entry that begins with this timestamp, which was asked for at `asked_us`. */
struct txn_clock range_time_of_entry(const struct range_worker *worker, uint64_t ts,
                                     uint64_t asked_us);

#endif
