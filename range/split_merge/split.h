/* Splitting a range in two where it stands: no data moves.
 *
 *   body := span_version varint ‖ conf_version varint ‖ right range id varint ‖ leader replica id
 *           varint ‖ key (to the end of the body)
 *
 * The two versions are those that it was made for: under others it is void. */
#ifndef FLOTILLA_RANGE_SPLIT_H
#define FLOTILLA_RANGE_SPLIT_H

#include "base/containers/list.h"
#include "base/slice.h"
#include "base/status.h"
#include "range/descriptor.h"

struct raft_entry;
struct raft_log_id;
struct range_replica;

/* What the entry says. */
struct range_split {
    struct range_epoch epoch; /* that it was made for */
    uint64_t right_id;
    uint64_t leader; /* replica id, in both halves */
    struct slice key;
};

/* Of a replica. */
struct range_replica_splits {
    /* The right half that this leader last gave away, for those who still look for it here;
     * range_id 0: none. */
    struct range_descriptor sibling;
    uint64_t retry_us;         /* when it may split by itself again */
    uint64_t warn_us;          /* when it may say again that it cannot be split */
    uint64_t written_bytes;    /* of commands, since its size was last measured */
    struct list_node in_grown; /* worker->splits.grown */
};

/* Of a worker. */
struct range_worker_splits {
    struct list_node
        grown; /* leaders that may have grown too large since they were last measured */
};

/* Proposes to split before `key`. INVALID, with a text. UNAVAILABLE, with a text: not every node is
 * known to understand it. BUSY: something else is under way, or
 * placement has yet to give this node ids for new ranges. */
enum status range_split_propose(struct range_replica *replica, struct slice key, struct buf *text,
                                struct raft_log_id *ret_id) MUST_CHECK;
/* Whether both halves would have keys. */
bool range_split_lies_inside(const struct range_descriptor *descriptor, struct slice key);
/* The key borrows from `body`. CORRUPTION. */
enum status range_split_decode(struct slice body, struct range_split *ret_split) MUST_CHECK;
/* struct range_entry_type */
enum status range_split_check(struct slice body, struct buf *why) MUST_CHECK;
void range_split_apply(struct range_replica *replica, const struct raft_entry *entry,
                       struct slice body);
/* Its size was measured: a leader splits when that is more than a range shall have. */
void range_split_when_large(struct range_replica *replica);
/* Commands of so many bytes were applied. */
void range_split_grown(struct range_replica *replica, size_t bytes);

/* With the life and the role of the replica (replica.h). */
void range_split_attach(struct range_replica *replica);
void range_split_detach(struct range_replica *replica);

#endif
