/* The journal of a counter: an ordinary row for each add that asks for one, newest first, directly
 * behind the counter (docs/internals/journals.md, tests/models/journal.pml).
 *
 *   key    counter ‖ 0x00 ‖ 'j' ‖ name
 *   name   ~version (16 hexadecimal digits) ‖ ~position (4 of them)
 *   value  delta ‖ ' ' ‖ sum ‖ ' ' ‖ previous ‖ ' ' ‖ note          the numbers as decimal text
 *
 * From cluster version 8, a value may begin with its origin: "imported " or "opening ". A journal
 * with an opening entry also has a *pointer*: the row of the name TXN_JOURNAL_POINTER, whose value
 * is that entry's name. Readers stop there, and so step over no deleted rows.
 *
 * The *head* of a journal at a timestamp is all that lies behind the counter, up to the last name
 * that an add of that timestamp or a later one may take. Threads: any. */
#ifndef FLOTILLA_TXN_JOURNAL_ENTRY_H
#define FLOTILLA_TXN_JOURNAL_ENTRY_H

#include "base/containers/arena.h"
#include "txn/limits.h"
#include "txn/number.h"

#define TXN_JOURNAL_MARK "\0j"
#define TXN_JOURNAL_MARK_BYTES 2U
#define TXN_JOURNAL_NAME_BYTES 20U
#define TXN_JOURNAL_SUFFIX_BYTES (TXN_JOURNAL_MARK_BYTES + TXN_JOURNAL_NAME_BYTES)
#define TXN_JOURNAL_COUNTER_BYTES_MAX (TXN_KEY_BYTES_MAX - TXN_JOURNAL_SUFFIX_BYTES)
#define TXN_JOURNAL_POSITION_MAX 0xffffU

_Static_assert(TXN_COMMAND_PARTS_MAX <= TXN_JOURNAL_POSITION_MAX, "each add of a write has a name");

struct txn_journal_name {
    uint64_t version;  /* of the counter that the add has made */
    uint32_t position; /* among the entries of that version, from 0 */
};

#define TXN_JOURNAL_POINTER ((struct txn_journal_name){0, 0}) /* it lies behind all entries */

/* Only an entry that an add has left has its name's version as that of its row. */
enum txn_journal_origin {
    TXN_JOURNAL_ADDED,
    TXN_JOURNAL_IMPORTED, /* from another system or cluster, under its original time */
    /* It has the name and the sum of the last archived entry, and stands for all of those. So its
     * delta is its sum, and it has no `previous`. */
    TXN_JOURNAL_OPENING,
};

struct txn_journal_entry {
    struct txn_journal_name name;
    txn_amount delta, sum;
    /* The version in which the counter was changed last before this add, which may be the add's
     * own. 0: none is known. */
    uint64_t previous;
    struct slice note;
    enum txn_journal_origin origin;
};

/* ---- keys ---- */

void txn_journal_name_format(struct txn_journal_name name, uint8_t text[TXN_JOURNAL_NAME_BYTES]);
bool txn_journal_name_parse(struct slice text, struct txn_journal_name *ret_name);

/* In the arena. A zero byte follows, so one byte more is the least key behind it. */
struct slice txn_journal_key(struct arena *arena, struct slice counter,
                             struct txn_journal_name name);
/* False: the key has not the form of an entry's. */
bool txn_journal_key_parse(struct slice key, struct slice *ret_counter,
                           struct txn_journal_name *ret_name);
/* The counter, if the key lies among the entries of one; else the key. */
struct slice txn_journal_counter_of(struct slice key);

/* The head is [start, end). Entries can only lie from `names` on. */
struct txn_journal_head {
    struct slice start, names, end;
};
struct txn_journal_head txn_journal_head(struct arena *arena, struct slice counter, uint64_t ts);
/* Whether a range that ends at `bound` lacks a part of the head. That is, the head has this key. */
bool txn_journal_is_cut(struct slice bound, struct slice counter, uint64_t ts);
/* Steps through the prefixes of a key in whose heads it lies. `counter` begins empty. */
bool txn_journal_next_counter(struct slice key, uint64_t ts, struct slice *counter);

/* ---- values ---- */

void txn_journal_value_encode(struct buf *out, const struct txn_journal_entry *entry);
/* Fills in all but the name, and borrows the note. False: it is no entry's value. */
bool txn_journal_value_decode(struct slice value, struct txn_journal_entry *entry);

#endif
