/* Merging a range with its right neighbour where both stand: no data moves.
 *
 * The log of the left range alone decides (tests/models/merges.pml has all orders):
 *
 *   left    MERGE_BEGIN   its log index is the id of the merge
 *   right     FREEZE      no write, no read, no other entry counts from here on (freeze.h)
 *           ... until all replicas of the right one have its log up to there
 *   left    ABSORB        each replica takes the place of the right one beside it (absorb.h)
 *   or left MERGE_END     rolled back: a neighbour is away, or has changed meanwhile
 *   right     THAW        its leader sees that in the left replica beside it
 *
 * Both have their replicas on the same nodes, all of them voters, and stay as they are until the
 * merge is over for both. Whoever leads one of the two does what is next; nobody remembers anything
 * that is not in the logs, so leaders may change at any point.
 *
 *   MERGE_BEGIN := span_version varint ‖ conf_version varint ‖ right range id varint ‖ its
 *                  span_version varint ‖ its conf_version varint
 *   ABSORB      := merge id varint ‖ log index varint, term varint of the FREEZE
 *   MERGE_END   := merge id varint
 */
#ifndef FLOTILLA_RANGE_MERGE_H
#define FLOTILLA_RANGE_MERGE_H

#include "base/containers/list.h"
#include "base/slice.h"
#include "base/status.h"

struct raft_entry;
struct raft_log_id;
struct range_replica;
struct range_worker;

/* Of a replica. */
struct range_replica_merges {
    struct list_node in_merging; /* worker->merges.merging: its last merge is not over for both */
    struct list_node requests;   /* struct range_pending: who waits for the end of the merge */
    uint64_t since_us;           /* when it was first seen here, by this life of the replica */
    uint64_t retry_us;           /* the right one's leadership was asked to come here */
};

/* Of a worker. */
struct range_worker_merges {
    struct list_node merging;
};

/* Proposes that the range that begins at `key`, where this one ends, is merged into this one.
 * INVALID, with a text. BUSY: something else is under way, or, with a text, a replica is away. */
enum status range_merge_propose(struct range_replica *replica, struct slice key, struct buf *text,
                                struct raft_log_id *ret_id) MUST_CHECK;
/* struct range_entry_type */
enum status range_merge_check_begin(struct slice body, struct buf *why) MUST_CHECK;
enum status range_merge_check_end(struct slice body, struct buf *why) MUST_CHECK;
void range_merge_apply_begin(struct range_replica *replica, const struct raft_entry *entry,
                             struct slice body);
void range_merge_apply_end(struct range_replica *replica, const struct raft_entry *entry,
                           struct slice body);
/* Its last merge is not over yet, for it or for its neighbour: it stays as it is. */
bool range_merge_binds(const struct range_replica *replica);
/* Its span or its replicas change, which they do only when its last merge is over for both. */
void range_merge_forget(struct range_replica *replica);
/* To be called when range_state.merge may have changed: by an entry, a snapshot, a restart. */
void range_merge_follow(struct range_replica *replica);
/* What is next, for the merges that this worker's replicas take part in. */
void range_merge_tick(struct range_worker *worker);

/* With the life and the role of the replica (replica.h). */
void range_merge_attach(struct range_replica *replica);
void range_merge_step_down(struct range_replica *replica);
void range_merge_detach(struct range_replica *replica);

#endif
