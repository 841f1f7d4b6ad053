/* The body of an IMPORT request (request.h). It goes into the log, so it is a stored format.
 *
 *   import   flags u8 (bit 0 seals, bit 1 begins_history) ‖ begun_ts u64 ‖ row* (export_message.h)
 */
#ifndef FLOTILLA_RANGE_IMPORT_MESSAGE_H
#define FLOTILLA_RANGE_IMPORT_MESSAGE_H

#include "range/protocol/export_message.h"

#define RANGE_IMPORT_BYTES_MAX (4U << 20)

struct range_import {
    uint64_t begun_ts; /* from the oracle, after the cluster was closed; above all rows */
    bool seals;        /* raises the range's safe point to `begun_ts` */
    /* The seal also makes `begun_ts` the range's `history_ts`. The leader sets this, from
     * cluster version 7 on. */
    bool begins_history;
    struct slice rows; /* by ascending key, without deletions; there may be none */
    /* ---- set by decoding ---- */
    struct slice first_key, last_key;
    uint64_t newest_ts; /* of the rows and the seal */
};

void range_import_encode(struct buf *out, const struct range_import *import);
/* Checks every row. The import borrows from `bytes`. */
bool range_import_decode(struct slice bytes, struct range_import *ret_import);
/* How many bytes at the end of a sound import are rows of `key` and higher keys. */
size_t range_import_bytes_from(struct slice bytes, struct slice key);

#endif
