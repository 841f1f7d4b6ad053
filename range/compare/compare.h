/* Comparing the replicas of a range. */
#ifndef FLOTILLA_RANGE_COMPARE_H
#define FLOTILLA_RANGE_COMPARE_H

#include "range/core/core.h"

struct range_answer;
struct range_checksum;

/* ---- checksum.c ---- */

/* Never renumbered: they are in logs. */
enum range_checksum_mode {
    RANGE_CHECKSUM_ALONE = 0, /* of an old entry without a mode; no verdict follows */
    RANGE_CHECKSUM_AT_ONCE,   /* for `admin check`, with a verdict (compare.h) */
    RANGE_CHECKSUM_PACED,     /* in the background, with a verdict */
};

void range_checksums_init(struct range_checksums *checksums);
void range_checksums_done(struct range_checksums *checksums);
/* Any thread. Replaces `ret_result`. */
void range_checksums_get(struct range_checksums *checksums, uint64_t check_id,
                         struct range_checksum *ret_result);
/* Keys of the descriptor are being hashed: the engine must hear of no higher safe point. */
bool range_checksums_read(struct range_checksums *checksums,
                          const struct range_descriptor *descriptor);

/* False: the replica may not propose now. */
bool range_checksum_propose(struct range_replica *replica, uint64_t check_id,
                            enum range_checksum_mode mode);
/* struct range_entry_type */
enum status range_checksum_check(struct slice body, struct buf *why) MUST_CHECK;
bool range_checksum_alone(struct slice body);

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

/* The replica's role or range_state has changed. */
void range_compare_follow(struct range_replica *replica);

#endif
