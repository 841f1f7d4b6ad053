#include "txn/expiry.h"

#include "storage/mvcc.h"

_Static_assert(sizeof(struct txn_id) == MVCC_TRANSACTION_ID_BYTES, "the engine reads the dates");

static bool raise_bound(uint64_t *bound, uint64_t to) {
    if (to <= *bound) return false;
    *bound = to;
    return true;
}

bool txn_expiry_raise(struct txn_expiry *expiry, struct txn_expiry other) {
    bool requests = raise_bound(&expiry->requests, other.requests);
    bool attempts = raise_bound(&expiry->attempts, other.attempts);
    bool marks = raise_bound(&expiry->marks, other.marks);
    return requests || attempts || marks;
}

static uint64_t earlier_by(uint64_t ts, uint64_t ms) {
    uint64_t now_ms = ts >> MVCC_TS_COUNTER_BITS;
    return now_ms > ms ? (now_ms - ms) << MVCC_TS_COUNTER_BITS : 0;
}

struct txn_expiry txn_expiry_after(struct txn_expiry expiry, uint64_t after) {
    const struct txn_expiry fixed = {.requests = earlier_by(after, TXN_REQUEST_WINDOW_MS),
                                     .marks = earlier_by(after, TXN_MARK_LIFE_MS)};
    (void)txn_expiry_raise(&expiry, fixed); /* only the result counts */
    return expiry;
}

struct storage_safe_point txn_safe_point(uint64_t safe_point, struct txn_expiry expiry) {
    expiry = txn_expiry_after(expiry, safe_point);
    return (struct storage_safe_point){.versions = safe_point,
                                       .requests = expiry.requests,
                                       .attempts = expiry.attempts,
                                       .marks = expiry.marks};
}

void txn_id_date(struct txn_id *id, uint64_t begun_ts) {
    mvcc_date_transaction(id->bytes, begun_ts);
}

bool txn_id_expired(const struct txn_id *id, struct txn_expiry expiry) {
    return mvcc_transaction_date(id->bytes) < expiry.attempts;
}
