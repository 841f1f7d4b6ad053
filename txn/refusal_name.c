#include "txn/refusal_name.h"

static const char *const refusal_names[] = {
    [TXN_REFUSED_GUARD] = "guard",
    [TXN_REFUSED_EXISTS] = "exists",
    [TXN_REFUSED_NOT_A_NUMBER] = "not-a-number",
    [TXN_REFUSED_OVERFLOW] = "overflow",
    [TXN_REFUSED_BOUND] = "bound",
    [TXN_REFUSED_REQUEST_ID_REUSED] = "request-id-reused",
    [TXN_REFUSED_WRONG_RANGE] = "wrong-range",
    [TXN_REFUSED_WORK] = "work",
    [TXN_REFUSED_TOO_OLD] = "too-old",
    [TXN_REFUSED_MISSING] = "missing",
    [TXN_REFUSED_JOURNAL_KEYS] = "journal-keys",
    [TXN_REFUSED_JOURNAL_BOUND] = "journal-bound",
    [TXN_REFUSED_MISMATCH] = "mismatch",
    [TXN_REFUSED_HOLD_ENDED] = "hold-ended",
};

const char *txn_refusal_name(enum txn_result result) {
    return result <= TXN_RESULT_LAST && refusal_names[result] ? refusal_names[result] : "other";
}
