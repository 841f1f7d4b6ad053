/* Comparing the replicas of a range, from RANGE_VERSION_FINALIZED on.
 *
 *   1. The leader proposes a CHECKSUM entry (checksum.h): when the range is due
 *      (compare_schedule.c), or for `flotilla admin check`.
 *   2. Every replica hashes its data, and tells whoever leads how far it is, again and again. So a
 *      lost frame or a new leader costs time only.
 *   3. When every replica has finished or is silent, the leader proposes a VERDICT entry
 *      (verdict.h). It changes range_state.compared, which heartbeats report to placement.
 *
 * A replica has one comparison at a time. A newer CHECKSUM entry or a snapshot ends it, and so does
 * a split or a merge: a verdict counts only for the span that was hashed. */
#ifndef FLOTILLA_RANGE_COMPARE_H
#define FLOTILLA_RANGE_COMPARE_H

#include "base/containers/heap.h"
#include "base/containers/list.h"
#include "base/slice.h"

struct raft_entry;
struct range_answer;
struct range_comparison;
struct range_replica;
struct range_worker;

/* Of a replica. */
struct range_replica_comparing {
    struct range_comparison *under_way; /* owned; NULL: none */
    struct heap_node due;               /* worker->comparing.due, while it leads */
    uint64_t not_before_ms;             /* by the oracle: the pause after an attempt */
};

/* Of a worker. */
struct range_worker_comparing {
    struct list_node under_way; /* struct range_comparison */
    struct heap due;            /* the ranges that it leads, by when they are due */
    uint64_t next_us;           /* none begins before; 0: the worker has not ticked yet */
};

/* ---- compare.c ---- */

/* struct range_entry_type, of CHECKSUM and of VERDICT */
void range_compare_apply_checksum(struct range_replica *replica, const struct raft_entry *entry,
                                  struct slice body);
void range_compare_apply_verdict(struct range_replica *replica, const struct raft_entry *entry,
                                 struct slice body);
/* An answer to another comparison than the present one is dropped. */
void range_compare_hear(struct range_replica *replica, uint64_t from_node,
                        const struct range_answer *answer);
void range_compare_tick(struct range_worker *worker);
/* A snapshot has replaced the data that was hashed, and may have skipped the verdict. */
void range_compare_overtaken(struct range_replica *replica);
/* Before the replica's worker changes. */
void range_compare_move(struct range_replica *replica, struct range_worker *to);
void range_compare_detach(struct range_replica *replica);

/* ---- compare_schedule.c ---- */

/* The replica's role or range_state has changed. */
void range_compare_follow(struct range_replica *replica);
/* Begins the comparison that is most overdue, if the pace allows one. */
void range_compare_begin_due(struct range_worker *worker);
/* The oracle's time; 0: it is being asked for. */
uint64_t range_compare_now_ms(struct range_worker *worker);

#endif
