#include "cmd/ledger/typed.h"

#include "cmd/ledger/decimal.h"

static void explain(struct buf *out, enum ledger_decimal_result result, struct slice text,
                    const struct ledger_terms *terms) {
    const int len = (int)text.len;
    if (result == LEDGER_DECIMAL_TOO_LARGE) {
        buf_printf(out, "is too large; in the smallest unit, amounts lie between -2^126 and 2^126");
    } else if (!terms) {
        buf_printf(out, "is not an integer, which --minor-units requires");
    } else if (result == LEDGER_DECIMAL_NO_POINT) {
        buf_printf(out,
                   "needs a decimal point: write %.*s.%0*d for that many %s, or give --minor-units "
                   "if it is in the smallest unit",
                   len, (const char *)text.data, terms->decimals, 0, terms->currency);
    } else if (result == LEDGER_DECIMAL_TOO_FINE) {
        buf_printf(out, "has too many decimals; %s has %u here", terms->currency, terms->decimals);
    } else {
        buf_printf(out, "is not an amount; write it like ");
        ledger_decimal_append(out, -123450, terms->decimals);
        buf_printf(out, ", without commas, blanks or a currency");
    }
}

bool ledger_typed_amount(const struct ledger_session *session, const char *what, struct slice text,
                         const struct ledger_terms *terms, txn_amount *ret_amount) {
    const enum ledger_decimal_result result =
        ledger_decimal_parse(text, terms ? terms->decimals : 0, ret_amount);
    struct buf sentence = {0};
    if (result == LEDGER_DECIMAL_OK) return true;
    buf_printf(&sentence, "%s: '%.*s' ", what, (int)text.len, (const char *)text.data);
    explain(&sentence, result, text, terms);
    common_complain(session->command, &sentence);
    buf_done(&sentence);
    return false;
}
