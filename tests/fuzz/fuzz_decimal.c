/* The first byte gives the decimals. The rest is refused, or is an amount that reads back from its
 * printed form. If it is an integer too, that is the same amount. */
#include "base/assert.h"
#include "cmd/ledger/decimal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) return 0;
    const uint8_t decimals = data[0] % (LEDGER_DECIMALS_MAX + 1);
    const struct slice text = slice_make(data + 1, size - 1);
    struct buf printed = {0};
    txn_amount amount;
    txn_amount again;
    if (ledger_decimal_parse(text, decimals, &amount) != LEDGER_DECIMAL_OK) return 0;
    ASSERT(amount >= -LEDGER_AMOUNT_MAX && amount <= LEDGER_AMOUNT_MAX);
    ASSERT(ledger_decimal_parse(text, 0, &again) != LEDGER_DECIMAL_OK || again == amount);
    ledger_decimal_append(&printed, amount, decimals);
    ASSERT(ledger_decimal_parse(slice_from_buf(&printed), decimals, &again) == LEDGER_DECIMAL_OK);
    ASSERT(again == amount);
    buf_done(&printed);
    return 0;
}
