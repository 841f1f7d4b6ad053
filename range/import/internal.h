#ifndef FLOTILLA_RANGE_IMPORT_INTERNAL_H
#define FLOTILLA_RANGE_IMPORT_INTERNAL_H

#include "range/core/core.h"
#include "range/protocol/import_message.h"

/* ---- rows.c ---- */

/* A walk over the rows of a checked import. It begins zeroed, except for `in`. */
struct range_import_rows {
    struct decoder in;
    struct range_export_row row; /* the current one */
    enum storage_family family;  /* with the next two: that row in the engine */
    struct buf key, value;
    bool for_table; /* it is a version, and sorts behind all that came before */
    struct buf last_for_table;
};

/* False at the end. */
bool range_import_rows_next(struct range_import_rows *rows);
void range_import_rows_done(struct range_import_rows *rows);

/* ---- table.c ---- */

/* True: the rows are in the engine once the round's batch is written. False: the replica is held,
 * and applies the entry again later. The round has no command, and no entry behind this one. A
 * failure stops the process. */
bool range_import_store_rows(struct range_replica *replica, const struct raft_entry *entry,
                             const struct range_import *import);

#endif
