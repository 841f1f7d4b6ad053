/* What the attempts under a transaction's request id have come to so far, by the id's record.
 *
 * The question is an attempt itself (txn/attempt.h), and writes no key. So a plain write with the
 * same id does not pass for the transaction, and the id is not used up, as it is by Status.
 *
 * Threads: the connection's. */
#ifndef FLOTILLA_RPC_LIBRARY_EARLIER_RUNS_H
#define FLOTILLA_RPC_LIBRARY_EARLIER_RUNS_H

#include "clients/c/internal.h"

struct library_earlier_runs {
    struct slice request_id; /* not from a report */
    /* With a key, its record is asked, and `request_id` is a fresh one. It has no result. */
    struct router_once once;
    /* A key that the user may read. The question conflicts there, and so keeps out the attempts
     * that have read before it. Empty only when the id is known to have a record. */
    struct slice readable_key;
    uint64_t timeout_us;
};

/* True: there is a new report, whose code is
 *
 *   OK       an attempt has committed
 *   UNKNOWN  nobody could tell in time; or an attempt has committed, and `same_steps` has no
 *            steps to compare
 *   REFUSED  without `readable_key`: the record is not that of a committed transaction. Under an
 *            idempotency key: an earlier run was refused, or was another request
 *
 * False: no attempt has committed, and the last report stands. */
bool library_ask_earlier_runs(struct flotilla *db, const struct library_earlier_runs *runs);

#endif
