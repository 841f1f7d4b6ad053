/* Reads the record of a request that inserts nothing at its anchor (request_record.h). Unlike a
 * status probe, it writes nothing, so the request may still come.
 *
 * A transaction is answered before its anchor has the record. Until then it has a lock there, which
 * names the request. So a reader first waits until txn_request_query_meets_lock finds none.
 *
 * Threads: any. */
#ifndef FLOTILLA_TXN_REQUEST_QUERY_H
#define FLOTILLA_TXN_REQUEST_QUERY_H

#include "storage/mvcc.h"
#include "txn/locks/locks.h"

struct txn_request_query {
    struct slice request_id;
    uint64_t at;         /* requests that took effect later are not shown */
    uint64_t expired_ts; /* older records bind nobody (txn_expiry.requests), and are not shown */
};

/* Whether an attempt of the request has locked the anchor, and may commit at or below `at`; 0: at
 * any time. The lock is copied into the arena. */
bool txn_request_query_meets_lock(struct txn_locks *locks, struct slice anchor,
                                  struct slice request_id, uint64_t at, struct arena *arena,
                                  struct txn_lock *ret_lock);

/* Replaces `record` by the encoded one. `ret_ts` gets its timestamp, which is not 0. NOT_FOUND, or
 * what the engine or the decoder has failed with. */
enum status txn_request_query_read(const struct txn_request_query *query,
                                   const struct mvcc_reader *reader, struct slice anchor,
                                   struct buf *record, uint64_t *ret_ts) MUST_CHECK;

#endif
