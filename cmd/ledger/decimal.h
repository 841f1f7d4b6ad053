/* Amounts as people type and read them: -10.50 for -1050 of a currency with two decimals. */
#ifndef FLOTILLA_CMD_LEDGER_DECIMAL_H
#define FLOTILLA_CMD_LEDGER_DECIMAL_H

#include "layers/ledger/limits.h"

enum ledger_decimal_result {
    LEDGER_DECIMAL_OK,
    LEDGER_DECIMAL_NO_NUMBER, /* it is not [+|-]DIGITS[.DIGITS] */
    LEDGER_DECIMAL_NO_POINT,  /* so it might be meant in the smallest unit */
    LEDGER_DECIMAL_TOO_FINE,  /* it has more decimals than the currency, if only zeros */
    LEDGER_DECIMAL_TOO_LARGE, /* beyond LEDGER_AMOUNT_MAX */
};

/* Where the currency has decimals, any amount but 0 needs its point. */
enum ledger_decimal_result ledger_decimal_parse(struct slice text, uint8_t decimals,
                                                txn_amount *ret_amount);
/* With all its decimals, and no separator of thousands. */
void ledger_decimal_append(struct buf *out, txn_amount amount, uint8_t decimals);

#endif
