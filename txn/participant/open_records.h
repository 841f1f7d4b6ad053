/* The search for records of parts that have not ENDED (transaction.h), and so never expire. */
#ifndef FLOTILLA_TXN_OPEN_RECORDS_H
#define FLOTILLA_TXN_OPEN_RECORDS_H

#include "storage/engine.h"
#include "txn/command.h"

struct txn_open_record {
    struct slice key; /* of the part */
    struct txn_id id;
    uint64_t ts; /* of its locks, or of the commit */
    /* An anchor's record before FINISH. It may yet become the record of a commit, whose other locks
     * are younger than `ts`. Its own locks lead recovery to it. */
    bool undecided;
    /* Of a part that was released early; else empty. The record must outlast an undecided anchor.
     */
    struct slice anchor;
};

typedef void txn_open_record_fn(void *ctx, const struct txn_open_record *record); /* borrowed */

/* Looks at up to `rows_max` rows of `lock` or `meta` from the cursor on, and moves that. It is
 * empty at the beginning and at the end. Errors are the engine's, or CORRUPTION. Any thread. */
enum status txn_open_records_scan(struct storage_engine *engine, enum storage_family family,
                                  struct buf *cursor, uint32_t rows_max, txn_open_record_fn *found,
                                  void *ctx) MUST_CHECK;

#endif
