/* The ledgers of a checked export, as a source for the copier (layers/ledger/copier/copier.h). It
 * reads the file without moving its position. */
#ifndef FLOTILLA_CMD_ROWS_EXPORT_LEDGERS_H
#define FLOTILLA_CMD_ROWS_EXPORT_LEDGERS_H

#include "base/containers/hashmap.h"
#include "cmd/rows/export_check.h"
#include "layers/ledger/copier/copier.h"

/* One run of ascending rows. Entries alone, as an archive has them, are no ledger. */
struct export_ledger {
    struct bytesmap_node node; /* its key is the name */
    struct export_ledger *next;
    uint64_t offset, rows;
    uint64_t first_line, last_line;
};

/* Zeroed, but for the check. */
struct export_ledgers {
    const struct export_check *check;
    struct export_ledger *first, *last;
    struct slice repeated; /* the name of one that comes twice */
    /* ---- private ---- */
    struct bytesmap by_name;
    struct arena arena;
    struct buf last_key; /* empty: the last row was of no ledger */
    uint64_t offset, rows_left;
    struct buf text; /* that was read up to `offset` */
    size_t taken;    /* of that */
    struct json_row row;
};

/* Takes each row while the export is checked. */
void export_ledgers_note(struct export_ledgers *ledgers, const struct row_reader *reader);
/* NULL: the key lies in none of them. */
const struct export_ledger *export_ledgers_find(const struct export_ledgers *ledgers,
                                                struct slice key);
struct ledger_source export_ledgers_source(struct export_ledgers *ledgers);
void export_ledgers_done(struct export_ledgers *ledgers);

#endif
