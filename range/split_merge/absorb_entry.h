/* The entry by which a range absorbs its right neighbour (absorb.h).
 *
 *   body := merge id varint ‖ index of the freeze varint ‖ its term varint */
#ifndef FLOTILLA_RANGE_ABSORB_ENTRY_H
#define FLOTILLA_RANGE_ABSORB_ENTRY_H

#include "raft/raft.h"

struct range_replica;

struct range_absorb {
    uint64_t merge_id;
    struct raft_log_id freeze;
};

/* The left range's leader, when all replicas of the right one have its log up to the freeze. */
enum status range_absorb_propose(struct range_replica *left, struct raft_log_id freeze) MUST_CHECK;
/* struct range_entry_type */
enum status range_absorb_check(struct slice body, struct buf *why) MUST_CHECK;
/* CORRUPTION. */
enum status range_absorb_decode(struct slice body, struct range_absorb *ret_absorb) MUST_CHECK;

#endif
