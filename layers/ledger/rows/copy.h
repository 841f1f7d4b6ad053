/* What happens to the rows of journals and ledgers when an import or a restore of a prefix writes
 * them under new versions (docs/internals/journals.md).
 *
 * 1. A row brings its original version along. An entry that an add has left becomes IMPORTED, and a
 *    record or an end states that version. Any other entry stays as it is, and so is `rewritten`.
 * 2. No such row is written before the cluster's clock has passed its moment.
 * 3. Whole ledgers are written only by the copier (copier/README.md).
 *
 * Threads: any. */
#ifndef FLOTILLA_LEDGER_ROWS_COPY_H
#define FLOTILLA_LEDGER_ROWS_COPY_H

#include "layers/ledger/rows/rows.h"

/* The longest wait for the cluster's clock. Rows that are further ahead are refused. */
#define LEDGER_COPY_WAIT_MS_MAX 60000U

struct ledger_copy_row {
    struct slice key, value;
    uint64_t version; /* at the source; 0: it is not stated */
};

/* ---- at the source ---- */

/* What the last row says about a counter before its next older entry. A zeroed one is valid. */
struct ledger_copy_source {
    struct buf counter;
    txn_amount sum;
    uint64_t version;
};

/* Takes all rows in the order of their keys. Returns the version that the copy must state, or 0.
 * It is 0 too for an entry before a gap that only versions show, which a copy would hide. */
uint64_t ledger_copy_source_take(struct ledger_copy_source *source,
                                 const struct ledger_copy_row *row);
void ledger_copy_source_done(struct ledger_copy_source *source);

/* ---- at the target ---- */

enum ledger_copy_kind {
    LEDGER_COPY_OTHER,
    LEDGER_COPY_ADDED,     /* an entry that becomes IMPORTED */
    LEDGER_COPY_REWRITTEN, /* an entry for which the source does not vouch */
    LEDGER_COPY_MOVED,     /* an entry that is IMPORTED or OPENING already */
    LEDGER_COPY_BOOKS,     /* any other row of a ledger, with its version */
    LEDGER_COPY_MARKER,    /* the ledger was paused at the source */
};

enum ledger_copy_kind ledger_copy_kind_of(const struct ledger_copy_row *row);
/* The version that the cluster must have passed before the row is written, or 0. */
uint64_t ledger_copy_moment(const struct ledger_copy_row *row);
/* How long a cluster at `now_ts` needs to pass that moment. */
uint64_t ledger_copy_wait_ms(uint64_t moment, uint64_t now_ts);
/* What to write, in the arena or borrowed from the row. `copy` is below 2^63 and names this copy of
 * the row's ledger; 0: there is no marker. */
struct slice ledger_copy_value(struct arena *arena, const struct ledger_copy_row *row,
                               uint64_t copy);

/* ---- an entry that returns from a ledger's archive ---- */

/* The stored rows by which it is judged. */
enum ledger_witness {
    LEDGER_WITNESS_STORED,   /* under its own key */
    LEDGER_WITNESS_POINTER,  /* of its journal; it outlasts the opening entry */
    LEDGER_WITNESS_OPENING,  /* the row that the pointer names */
    LEDGER_WITNESS_TRANSFER, /* the record or the end that has made it */
    LEDGER_WITNESSES,
};

/* The key of a witness, given those before it. Where there can be none, it is the entry's own. */
struct slice ledger_copy_witness(struct arena *arena, const struct ledger_copy_row *entry,
                                 const struct ledger_copy_row *witnesses,
                                 enum ledger_witness which);
/* Whether the entry belongs to the books as they are. An absent witness has no value or version. */
bool ledger_copy_fits(struct arena *arena, const struct ledger_copy_row *entry,
                      const struct ledger_copy_row witnesses[LEDGER_WITNESSES]);

#endif
