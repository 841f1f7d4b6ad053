/* Reads all that an add to a journal looks at, mostly with one seek.
 *
 * An *account* is a journaled counter such as "a/1/available", the head of its journal, and perhaps
 * its *parent* "a/1/", where a layer keeps the terms that it guards. These rows are neighbours.
 * The read only saves seeks: what it leaves unknown is read key by key. Threads: any. */
#ifndef FLOTILLA_TXN_JOURNAL_ACCOUNT_H
#define FLOTILLA_TXN_JOURNAL_ACCOUNT_H

#include "txn/newest_cache.h"

struct txn_account_row {
    struct slice key;
    bool is_known; /* false: the cache could not hold it */
    struct txn_cached cached;
};

/* The key up to its last slash; empty: it has no parent. */
struct slice txn_account_parent(struct slice counter);

/* Fills in the rows, whose keys are given, and looks at the head at `ts`. `parent` may be NULL.
 * After an error, neither is known. */
enum status txn_account_read(const struct mvcc_reader *reader, struct txn_account_row *parent,
                             struct txn_account_row *counter, uint64_t ts) MUST_CHECK;

#endif
