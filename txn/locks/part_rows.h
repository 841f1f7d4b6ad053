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

#include "txn/locks/open_parts.h"

/* These decide which rows a prewrite leaves, so they are part of what it means. */
#define TXN_PART_ROW_LOCKS_MAX 16u
#define TXN_PART_ROW_COMMAND_BYTES_MAX 2048u
/* The same for a command with `short_keys`, whose locks would cost much more in rows of their own.
 */
#define TXN_PART_ROW_SHORT_LOCKS_MAX 1280U
#define TXN_PART_ROW_SHORT_COMMAND_BYTES_MAX 65536U

/* The key and the value that a lock would have in a row of its own. */
struct txn_packed_lock {
    struct txn_short_key key;
    struct slice value;
};

struct txn_part_row {
    struct slice record;
    uint32_t lock_count, lock_cap;
    struct txn_packed_lock *locks;
    bool short_keys;
};

void txn_part_row_encode_key(struct buf *out, struct slice part, const struct txn_id *id);
/* Whether a key of `lock`, or of `meta`, is a part's. `suffix` is what follows enc(user key). */
bool txn_part_row_decode_id(struct slice suffix, struct txn_id *ret_id);
/* `scratch` is overwritten. */
void txn_part_row_encode(struct buf *out, const struct txn_open_part *part, struct buf *scratch);
/* Borrows from `value`, and from the arena. CORRUPTION, UNSUPPORTED. */
enum status txn_part_row_decode(struct slice value, struct arena *arena,
                                struct txn_part_row *ret_row) MUST_CHECK;

#endif
