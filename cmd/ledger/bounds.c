#include "cmd/ledger/bounds.h"

#include "cmd/ledger/decimal.h"

static bool is_below_floor(const struct ledger_terms *terms, txn_amount posted) {
    return terms->floor.is_set && posted < terms->floor.amount;
}

bool ledger_is_beyond_bound(const struct ledger_terms *terms, txn_amount posted) {
    return is_below_floor(terms, posted) ||
           (terms->ceiling.is_set && posted > terms->ceiling.amount);
}

void ledger_complain_of_bound(const struct ledger_session *session, struct slice id,
                              const struct ledger_terms *terms, txn_amount posted) {
    struct buf amount = {0};
    ledger_decimal_append(&amount, posted, terms->decimals);
    common_complain_text(session->command, "account %.*s ends at %s %s, %s", (int)id.len,
                         (const char *)id.data, buf_text(&amount), terms->currency,
                         is_below_floor(terms, posted) ? "below its floor, and cannot pay"
                                                       : "above its ceiling, and cannot receive");
    buf_done(&amount);
}
