/* One row for the new entries of many Raft logs.
 *
 * A row per entry costs an insertion at a random place, and later a deletion. A log that has joined
 * a shared log appends to the row of the current batch instead, and its entries stay in memory. If
 * it is cut before that row is retired, they never get rows of their own. Otherwise the log leaves,
 * and they do. In the `raft` family:
 *
 *   'j' ‖ id (1) ‖ position (8, BE)  →  (group varint ‖ index varint ‖ entry bytes)*
 *   'p' ‖ 0xff ‖ group (8, BE)       →  version u8 (2) ‖ id u8 ‖ position u64        a marker
 *
 * A position counts the bytes appended to the shared log `id`. Releases without shared logs take
 * every row under 'p' for applied positions of version 1. So they refuse a directory with a marker,
 * instead of starting without entries that were acknowledged.
 *
 * Invariants:
 * S1  A record counts only if its group's marker names its shared log, and a position at or before
 *     it. The marker is written with the log's first record, and deleted when the log leaves.
 * S2  The records that count continue the log's own rows without a gap, and replace nothing. A log
 *     leaves before an entry is replaced, and before it is reset or destroyed.
 * S3  A row is deleted only when each of its records is cut, or has a row of its own.
 * S4  After recovery all entries have rows of their own, and no shared row or marker is left.
 *
 * Not thread-safe. A write that fails here is final, like any other. */
#ifndef FLOTILLA_STORAGE_SHARED_LOG_H
#define FLOTILLA_STORAGE_SHARED_LOG_H

#include "storage/raft_log.h"

/* Of one log. It bounds the work of leaving. */
#define SHARED_LOG_ENTRIES_MAX 1024U

/* Appends go to `batch`, which is borrowed. About `bytes` of records are kept; 0: none fits. */
struct shared_log *shared_log_new(struct storage_engine *engine, uint8_t id,
                                  struct storage_batch *batch, size_t bytes);
void shared_log_free(struct shared_log *shared); /* after raft_log_done of its logs */

bool shared_log_fits(const struct shared_log *shared, size_t entry_bytes);
/* An append has to follow in the same batch. `log` stays where it is until it has left. */
void shared_log_join(struct shared_log *shared, struct raft_log *log);
/* `index` is last_index + 1. */
void shared_log_append(struct raft_log *log, uint64_t index, struct slice entry);
/* Whether the log should be cut now, so that it need not leave soon. */
bool shared_log_wants_cut(const struct raft_log *log);
/* Gives the entries rows of their own: at once, or in the batch if they are not written yet. Sets
 * `tail.join_index`. Does nothing if the log has not joined. */
enum status shared_log_leave(struct raft_log *log) MUST_CHECK;

/* Before the batch is written, and after that. The latter retires old rows. */
void shared_log_seal(struct shared_log *shared);
enum status shared_log_written(struct shared_log *shared) MUST_CHECK;

/* Every row so far is to be retired, however little is kept. That takes the next few calls of
 * shared_log_written. */
void shared_log_retire_all(struct shared_log *shared);
bool shared_log_is_retiring(const struct shared_log *shared);

/* Before any log is opened (S4). CORRUPTION, UNSUPPORTED, IO; then nothing has changed. */
enum status shared_log_recover(struct storage_engine *engine) MUST_CHECK;

#endif
