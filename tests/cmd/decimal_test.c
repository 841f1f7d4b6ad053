/* A typed amount means one number of the smallest unit, or is refused. */
#include "cmd/ledger/decimal.h"

#include "base/prng.h"

#include <criterion/criterion.h>

Test(decimal, what_could_mean_two_amounts_is_refused) {
    static const struct {
        const char *text;
        uint8_t decimals;
        enum ledger_decimal_result result;
        int64_t amount;
    } cases[] = {
        {"-10.50", 2, LEDGER_DECIMAL_OK, -1050},
        {"+0.5", 2, LEDGER_DECIMAL_OK, 50},
        {"0", 2, LEDGER_DECIMAL_OK, 0},
        {"500", 0, LEDGER_DECIMAL_OK, 500},
        {"10", 2, LEDGER_DECIMAL_NO_POINT},
        {"1.000", 2, LEDGER_DECIMAL_TOO_FINE},
        {"5.0", 0, LEDGER_DECIMAL_TOO_FINE},
        {"10,50", 2, LEDGER_DECIMAL_NO_NUMBER},
        {"1.000.00", 3, LEDGER_DECIMAL_NO_NUMBER},
        {"10.", 2, LEDGER_DECIMAL_NO_NUMBER},
        {".5", 2, LEDGER_DECIMAL_NO_NUMBER},
        {"1e3", 0, LEDGER_DECIMAL_NO_NUMBER},
        {"-", 0, LEDGER_DECIMAL_NO_NUMBER},
        {"", 0, LEDGER_DECIMAL_NO_NUMBER},
        {"85070591730234615865843651857942052864", 0, LEDGER_DECIMAL_TOO_LARGE},
        {"85070592.0", 30, LEDGER_DECIMAL_TOO_LARGE},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        txn_amount amount = 0;
        cr_expect_eq(
            ledger_decimal_parse(slice_from_text(cases[i].text), cases[i].decimals, &amount),
            cases[i].result, "%s", cases[i].text);
        cr_expect(amount == cases[i].amount, "%s", cases[i].text);
    }
}

Test(decimal, every_amount_reads_back_from_its_printed_form) {
    struct prng prng;
    struct buf text = {0};
    prng_init(&prng, 1);
    for (unsigned round = 0; round < 10000; round++) {
        const uint8_t decimals = (uint8_t)prng_between(&prng, 0, LEDGER_DECIMALS_MAX);
        txn_amount amount = (txn_amount)(prng_next(&prng) >> 2) << 64 | prng_next(&prng);
        txn_amount again = 0;
        amount = round < 2 ? LEDGER_AMOUNT_MAX : amount >> prng_below(&prng, 127);
        if (round % 2 == 1) amount = -amount;
        buf_clear(&text);
        ledger_decimal_append(&text, amount, decimals);
        const char *point = strchr(buf_text(&text), '.');
        if (ledger_decimal_parse(slice_from_buf(&text), decimals, &again) != LEDGER_DECIMAL_OK ||
            again != amount || (point ? strlen(point + 1) : 0) != decimals)
            cr_assert_fail("%s with %u decimals", buf_text(&text), decimals);
    }
    buf_done(&text);
}
