/* The body of an IMPORT request (request.h). It goes into the log, so it is a stored format.
 *
 *   import   flags u8 (bit 0 seals, bit 1 begins_history, bit 2 claimant, bit 3 table,
 *            bit 4 is_increment, bit 5 removes) ‖ begun_ts u64 ‖
 *            [claimant u64] ‖ [table] ‖ row* (export_message.h)
 *   table    number u32 ‖ range id varint ‖ conf version varint ‖ bytes varint ‖ offset varint ‖
 *            hash u64 ‖ newest ts u64 ‖ first key bytes ‖ last key bytes ‖ plain u8
 *
 * Claimants, tables and increments are of cluster version 7. */
#ifndef FLOTILLA_RANGE_IMPORT_MESSAGE_H
#define FLOTILLA_RANGE_IMPORT_MESSAGE_H

#include "range/protocol/export_message.h"

#define RANGE_IMPORT_BYTES_MAX (4U << 20)
#define RANGE_IMPORT_CLAIM_US 6000000U /* a claim lapses unless it is repeated */

/* Versions that reach a range beside its log, one of each key. With rows, an import stages a part
 * of the table at one replica. Without, it installs the table, which every replica has by then. */
struct range_import_table {
    uint32_t number; /* random; 0: the import has no table */
    uint64_t range_id, conf_version;
    uint64_t bytes, offset; /* of all encoded rows, and of those before this part */
    uint64_t hash, newest_ts;
    struct slice first_key, last_key;
    bool is_plain; /* its rows are not worth compressing */
};

/* The `as_of` of the reply to an import that has a claimant or a table, or is an increment. */
enum range_import_answer {
    RANGE_IMPORT_DONE,
    RANGE_IMPORT_SEALED,  /* the range is complete */
    RANGE_IMPORT_TAKEN,   /* another claimant fills the range, or its bounds have changed; or
                             a later increment has overtaken this one */
    RANGE_IMPORT_CHANGED, /* the table is lost, or not of this range and these replicas */
};

struct range_import {
    uint64_t begun_ts; /* from the oracle, after the cluster was closed; no row is above it */
    bool seals;        /* raises the range's safe point to `begun_ts` */
    /* The seal also makes `begun_ts` the range's `history_ts`. The leader sets this. */
    bool begins_history;
    /* Not 0: one of several processes that share the restore. Without rows, a table or a seal, it
     * claims the range. */
    uint64_t claimant;
    /* Of a standby (range/import/increment.c). It may have deletions and several versions of a
     * key, and its seal only begins a history. */
    bool is_increment;
    bool removes; /* an increment that takes its rows away again; their values do not matter */
    struct range_import_table table;
    struct slice rows; /* by ascending key; there may be none */
    /* ---- set by decoding ---- */
    struct slice first_key, last_key; /* of the table, or else of the rows; empty: it has neither */
    uint64_t newest_ts;               /* of those; of a seal or an increment, `begun_ts` */
};

/* The hash of a table after one more row. It is in logs, so it never changes. */
static inline uint64_t range_import_hash(uint64_t hash, const struct range_export_row *row) {
    return checksum64_seeded(row->value, checksum64_seeded(row->key, hash + row->ts) + row->kind);
}

void range_import_encode(struct buf *out, const struct range_import *import);
/* Checks every row. The import borrows from `bytes`. */
bool range_import_decode(struct slice bytes, struct range_import *ret_import);
/* Whether it stages a part of a table. If so, it is decoded, but its rows are not checked. */
bool range_import_stages(struct slice bytes, struct range_import *ret_import);
/* How many bytes at the end of a sound import are rows of `key` and higher keys. */
size_t range_import_bytes_from(struct slice bytes, struct slice key);

#endif
