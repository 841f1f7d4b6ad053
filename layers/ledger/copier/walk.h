/* Walks over the rows that a ledger shall have and those that it has, key by key. Private to
 * ledger/copier/. */
#ifndef FLOTILLA_LEDGER_COPIER_WALK_H
#define FLOTILLA_LEDGER_COPIER_WALK_H

#include "layers/ledger/copier/claim.h"
#include "txn/journal/entry.h"

/* Valid until the next one. */
struct ledger_pair {
    struct slice bytes; /* of the key */
    bool is_foreign;    /* no row of a ledger has that key, so the next three mean nothing */
    bool is_entry;
    struct ledger_key key; /* of an entry: its counter's */
    struct txn_journal_name name;
    /* Either may be NULL. The first has the value to write, and its version at the source. */
    const struct ledger_copy_row *wanted;
    const struct range_row *present;
    struct arena *scratch;
};

/* Rows that take the place of the source's, or join them. Their keys ascend. */
struct ledger_overlay {
    struct ledger_copy_row *rows;
    size_t count, cap;
};

/* Zeroed, or used before. */
struct ledger_walk {
    /* ---- of the source's rows so far ---- */
    uint64_t rows, checksum, newest_moment;
    /* ---- private ---- */
    const struct ledger_claim *claim;
    struct router_cursor *cursor;
    struct ledger_overlay overlay; /* what is left of it */
    enum ledger_read source_read;  /* WAIT: the next row has not been taken */
    struct ledger_copy_row source_row, wanted;
    struct buf last_key;
    struct arena scratch;
    uint32_t turn_rows;
};

void ledger_walk_begin(struct ledger_walk *walk, const struct ledger_claim *claim,
                       struct router_cursor *cursor, struct ledger_overlay overlay);
/* A failure is WAIT, with an error at the link. */
enum ledger_read ledger_walk_next(struct ledger_walk *walk, struct ledger_pair *ret_pair);
void ledger_walk_done(struct ledger_walk *walk);

#endif
