#include "cmd/ledger/decimal.h"

static size_t count_digits(struct slice text, size_t from) {
    size_t end = from;
    while (end < text.len && text.data[end] >= '0' && text.data[end] <= '9')
        end++;
    return end - from;
}

/* False: it would not fit. */
static bool append_digit(txn_amount *amount, int digit) {
    if (*amount > (LEDGER_AMOUNT_MAX - digit) / 10) return false;
    *amount = *amount * 10 + digit;
    return true;
}

enum ledger_decimal_result ledger_decimal_parse(struct slice text, uint8_t decimals,
                                                txn_amount *ret_amount) {
    const bool is_negative = text.len > 0 && text.data[0] == '-';
    const size_t start = is_negative || (text.len > 0 && text.data[0] == '+') ? 1 : 0;
    const size_t point = start + count_digits(text, start);
    const bool has_point = point < text.len;
    const size_t given = has_point ? count_digits(text, point + 1) : 0;
    if (point == start ||
        (has_point && (text.data[point] != '.' || given == 0 || point + 1 + given != text.len)))
        return LEDGER_DECIMAL_NO_NUMBER;
    if (given > decimals) return LEDGER_DECIMAL_TOO_FINE;
    txn_amount amount = 0;
    for (size_t i = start; i < text.len; i++)
        if (i != point && !append_digit(&amount, text.data[i] - '0'))
            return LEDGER_DECIMAL_TOO_LARGE;
    if (!has_point && decimals > 0 && amount != 0) return LEDGER_DECIMAL_NO_POINT;
    for (size_t i = given; i < decimals; i++)
        if (!append_digit(&amount, 0)) return LEDGER_DECIMAL_TOO_LARGE;
    *ret_amount = is_negative ? -amount : amount;
    return LEDGER_DECIMAL_OK;
}

void ledger_decimal_append(struct buf *out, txn_amount amount, uint8_t decimals) {
    uint8_t text[TXN_AMOUNT_TEXT_BYTES_MAX];
    const size_t sign = amount < 0 ? 1 : 0;
    const size_t count = txn_amount_format(amount, text) - sign;
    const size_t whole = count > decimals ? count - decimals : 0;
    buf_append(out, slice_make(text, sign + whole));
    if (whole == 0) buf_append_byte(out, '0');
    if (decimals > 0) buf_append_byte(out, '.');
    for (size_t i = count; i < decimals; i++)
        buf_append_byte(out, '0');
    buf_append(out, slice_make(text + sign + whole, count - whole));
}
