/* The row of an open part of a transaction, from cluster version 5 on. Private to txn/.
 *
 *   key    enc(the part's key) ‖ 't' ‖ transaction id (16)                          in `lock`
 *   value  version u8 (3) ‖ record ‖ (key ‖ value of a lock's row)*     (varint length, bytes each)
 *
 * A row that a command with `short_keys` has written has bit 7 in its version, until it goes. Its
 * record is folded, and the keys of its locks are short keys (txn/reserved/short_form.h).
 *
 * The record is that of participant/transaction.h, until it ends; then it is empty. A small part,
 * and that of a group, has its locks here too, and they have no rows of their own. The row goes
 * with the last of both, so `lock` holds only what is open.
 *
 * Invariant: the locks in a row lie in the same range as the row. A split first gives them rows of
 * their own (txn_apply_split), so that snapshots, hashes and removals can go by key. */
#ifndef FLOTILLA_TXN_PART_ROWS_H
#define FLOTILLA_TXN_PART_ROWS_H

#include "base/containers/hashmap.h"
#include "txn/evaluate.h"
#include "txn/reserved/short_form.h"

/* These decide which rows a prewrite leaves, so they are part of what it means. */
#define TXN_PART_ROW_LOCKS_MAX 16u
#define TXN_PART_ROW_COMMAND_BYTES_MAX 2048u
/* The same for a command with `short_keys`, whose locks would cost much more in rows of their own.
 */
#define TXN_PART_ROW_SHORT_LOCKS_MAX 1280U
#define TXN_PART_ROW_SHORT_COMMAND_BYTES_MAX 65536U

struct txn_lock_row {
    struct slice key, value;
};

/* The same, inside the row of its part. */
struct txn_packed_lock {
    struct txn_short_key key;
    struct slice value;
    uint64_t hash; /* of the key, so that a search of hundreds compares few */
};

/* Within a round its bytes lie in the round's arena. */
struct txn_part_row {
    struct bytesmap_node node; /* txn_apply.part_rows, by the row's key */
    struct slice part;         /* that key is made of these two */
    struct txn_id id;
    struct slice record;
    uint32_t lock_count, lock_cap;
    struct txn_packed_lock *locks;
    bool short_keys;      /* the form in which it is stored; never of an empty row */
    bool stored, changed; /* the engine has such a row; it is in txn_apply.changed_part_rows */
    struct txn_part_row *next_changed;
};

/* ---- bytes ---- */

void txn_part_row_encode_key(struct buf *out, struct slice part, const struct txn_id *id);
/* Whether a key of `lock`, or of `meta`, is a part's. `suffix` is what follows enc(user key). */
bool txn_part_row_decode_id(struct slice suffix, struct txn_id *ret_id);
/* Borrows from `value`, and from the arena. CORRUPTION, UNSUPPORTED. */
enum status txn_part_row_decode(struct slice value, struct arena *arena,
                                struct txn_part_row *ret_row) MUST_CHECK;

/* ---- in a round ---- */

/* Makes the row known to the round. One that does not exist is empty. */
enum status txn_part_row_load(struct txn_apply *apply, struct slice part, const struct txn_id *id,
                              struct txn_part_row **ret_row) MUST_CHECK;
/* NULL: the round does not know it. */
struct txn_part_row *txn_part_row_find(struct txn_apply *apply, struct slice part,
                                       const struct txn_id *id);
/* These copy what they are given. */
void txn_part_row_set_record(struct txn_apply *apply, struct txn_part_row *row,
                             struct slice record);
void txn_part_row_add_lock(struct txn_apply *apply, struct txn_part_row *row,
                           struct txn_packed_lock lock); /* copies its key and value */
/* The lock with this row key; NULL: it is not in this row. */
struct txn_packed_lock *txn_part_row_lock(struct txn_part_row *row, struct txn_short_key key);
void txn_part_row_remove_lock(struct txn_apply *apply, struct txn_part_row *row,
                              struct txn_packed_lock *lock);
/* Adds each row that has changed to the batch, once. */
void txn_part_rows_flush(struct txn_apply *apply);

#endif
