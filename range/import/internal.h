#ifndef FLOTILLA_RANGE_IMPORT_INTERNAL_H
#define FLOTILLA_RANGE_IMPORT_INTERNAL_H

#include "range/import/import.h"
#include "range/protocol/import_message.h"

/* ---- import.c ---- */

/* Whether the range holds the keys of the import. */
bool range_import_fits(const struct range_replica *replica, const struct range_import *import);
/* Whether the replica, as it is now, takes the import's table: DONE, SEALED or CHANGED. */
enum range_import_answer range_import_judge_table(const struct range_replica *replica,
                                                  const struct range_import *import);

/* ---- stage.c ---- */

static inline struct storage_table range_import_name(const struct range_import_table *table) {
    return (struct storage_table){(uint32_t)table->range_id, table->number};
}

/* Answers the call when its part of a table is written, and the last part when all is durable.
 * BUSY: too many tables are being written. */
enum status range_import_stage(struct range_replica *replica, struct range_client *client,
                               const struct range_request *request,
                               const struct range_import *import) MUST_CHECK;
void range_import_answer(struct range_worker *worker, struct range_client *client, uint64_t call_id,
                         enum range_import_answer answer);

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
