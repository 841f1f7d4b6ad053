/* Proposing splits and merges. Replicas are made and ended by replica/split_apply.c and
 * replica/absorb.c. */
#ifndef FLOTILLA_RANGE_SPLIT_MERGE_H
#define FLOTILLA_RANGE_SPLIT_MERGE_H

#include "range/core/core.h"

struct range_absorb;
struct range_measure;
struct range_split;

/* ---- absorb_entry.c ---- */

/* struct range_entry_type */
enum status range_absorb_check(struct slice body, struct buf *why) MUST_CHECK;
/* CORRUPTION. */
enum status range_absorb_decode(struct slice body, struct range_absorb *ret_absorb) MUST_CHECK;

/* ---- cohesion.c ---- */

/* A leader applies the command, which has so many bytes. */
void range_cohesion_note(struct range_replica *replica, const struct txn_command *command,
                         size_t bytes);
/* struct range_entry_type */
enum status range_cohesion_check(struct slice body, struct buf *why) MUST_CHECK;
void range_cohesion_apply(struct range_replica *replica, const struct raft_entry *entry,
                          struct slice body);

/* ---- freeze.c ---- */

enum status range_thaw_propose(struct range_replica *right, uint64_t left_id,
                               const struct range_merge *merge) MUST_CHECK;
/* struct range_entry_type */
enum status range_freeze_check(struct slice body, struct buf *why) MUST_CHECK;
void range_freeze_apply(struct range_replica *replica, const struct raft_entry *entry,
                        struct slice body);
void range_thaw_apply(struct range_replica *replica, const struct raft_entry *entry,
                      struct slice body);

/* ---- merge.c ---- */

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

/* With the life and the role of the replica (replica.c). */
void range_merge_attach(struct range_replica *replica);
void range_merge_step_down(struct range_replica *replica);
void range_merge_detach(struct range_replica *replica);

/* ---- split.c ---- */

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

/* ---- split_load.c ---- */

void range_split_load_look(struct range_replica *replica); /* behind range_rates_look */

/* ---- split_size.c ---- */

/* A leader splits if its last measure is more than a range shall have. */
void range_split_when_large(struct range_replica *replica);

#endif
