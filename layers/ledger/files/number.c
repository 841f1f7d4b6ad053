#include "layers/ledger/files/number.h"

#include "layers/ledger/files/scan.h"
#include "layers/ledger/limits.h"

/* ---- signs ---- */

struct affixes {
    unsigned signs, opened, closed;
    bool is_negative, says_credit;
    struct slice currency;
};

static bool take_minus(struct slice *rest) {
    return scan_word(rest, "-") || scan_word(rest, "\u2212") || scan_word(rest, "\u2013");
}

/* Letters and signs of a currency, as in "EUR", "R$" or "kr.". */
static struct slice take_name(struct slice *rest) {
    size_t len = 0;
    for (struct slice ahead = *rest; ahead.len > 0; len++) {
        if (!scan_is_letter(ahead.data[0]) && ahead.data[0] != '$') break;
        if (scan_blank(&ahead) || take_minus(&ahead)) break;
        scan_bytes(&ahead, 1);
    }
    const struct slice name = scan_bytes(rest, len);
    if (scan_is_among(name, "kr,fr,rs")) scan_word(rest, ".");
    return name;
}

static bool begins_digits(struct slice rest) {
    if (!scan_word(&rest, ".")) scan_word(&rest, ",");
    return scan_at_digit(rest);
}

/* Takes all that stands before the digits, or behind them. False: something is unknown. */
static bool take_affixes(struct slice *rest, bool is_before, struct affixes *found) {
    for (scan_blanks(rest); rest->len > 0 && !begins_digits(*rest); scan_blanks(rest)) {
        if (!is_before && scan_word(rest, ")")) {
            found->closed++;
            continue;
        }
        const bool opens = is_before && scan_word(rest, "(");
        const bool is_minus = opens || take_minus(rest);
        const bool is_sign = is_minus || scan_word(rest, "+");
        const struct slice name = is_sign ? SLICE_EMPTY : take_name(rest);
        if (is_sign || scan_is_among(name, "dr,cr")) {
            found->signs++;
            found->opened += opens;
            found->is_negative = is_minus || scan_is_among(name, "dr");
            found->says_credit = scan_is_among(name, "cr");
        } else if (name.len > 0 && found->currency.len == 0) {
            found->currency = name;
        } else {
            return false;
        }
    }
    return true;
}

/* ---- digits ---- */

/* Takes what may stand between digits, and returns ' ' for any blank or apostrophe. 0: none. */
static uint8_t take_mark(struct slice *rest) {
    if (scan_word(rest, ".")) return '.';
    if (scan_word(rest, ",")) return ',';
    return scan_blank(rest) || scan_word(rest, "'") || scan_word(rest, "\u2019") ? ' ' : 0;
}

static struct slice take_digits_and_marks(struct slice *rest) {
    struct slice ahead = *rest;
    size_t len = 0;
    do {
        if (scan_digits(&ahead).len > 0)
            len = rest->len - ahead.len;
        else if (len > 0)
            break;
    } while (take_mark(&ahead));
    return scan_bytes(rest, len);
}

/* Groups have three digits. In India, all but the last have two. */
static bool can_be_read(struct slice rest, uint8_t decimal_mark) {
    const struct slice first = scan_digits(&rest);
    uint8_t mark = take_mark(&rest);
    const uint8_t group_mark = mark;
    size_t inner_len = 0;
    while (mark != 0 && mark != decimal_mark) {
        if (mark != group_mark || first.len == 0 || first.len > 3 || first.data[0] == '0')
            return false;
        const size_t len = scan_digits(&rest).len;
        mark = take_mark(&rest);
        if (mark != group_mark) {
            if (len != 3) return false;
            continue;
        }
        if (inner_len == 0) inner_len = len == 2 && first.len <= 2 && mark == ',' ? 2 : 3;
        if (len != inner_len) return false;
    }
    scan_digits(&rest);
    return rest.len == 0;
}

bool import_number_parse(struct slice text, struct import_number *ret_number) {
    struct affixes found = {0};
    if (!take_affixes(&text, true, &found)) return false;
    const struct slice digits = take_digits_and_marks(&text);
    if (digits.len == 0 || !take_affixes(&text, false, &found) || text.len > 0) return false;
    const unsigned marks = (can_be_read(digits, '.') ? IMPORT_POINT : 0) |
                           (can_be_read(digits, ',') ? IMPORT_COMMA : 0);
    if (marks == 0 || found.signs > 1 || found.opened != found.closed) return false;
    *ret_number = (struct import_number){
        found.is_negative, found.says_credit, digits, found.currency, marks, found.signs > 0};
    return true;
}

bool import_number_has_fraction(const struct import_number *number, unsigned marks) {
    const struct slice digits = number->digits;
    marks &= number->marks;
    return ((marks & IMPORT_POINT) && memchr(digits.data, '.', digits.len)) ||
           ((marks & IMPORT_COMMA) && memchr(digits.data, ',', digits.len));
}

bool import_number_is_whole(const struct import_number *number, unsigned marks) {
    const struct slice digits = number->digits;
    return !import_number_has_fraction(number, marks) ||
           (digits.len > 2 && memcmp(digits.data + digits.len - 2, ".0", 2) == 0);
}

/* ---- values ---- */

static bool push_digit(txn_amount *amount, int digit) {
    static const txn_amount tenth = LEDGER_AMOUNT_MAX / 10;
    if (*amount > tenth) return false;
    *amount = *amount * 10 + digit;
    return *amount <= LEDGER_AMOUNT_MAX;
}

static const char *read_with(struct slice digits, uint8_t decimal_mark, unsigned decimals,
                             txn_amount *ret_amount) {
    static const char too_large[] = "is too large";
    txn_amount amount = 0;
    bool in_fraction = false;
    for (size_t i = 0; i < digits.len; i++) {
        const uint8_t byte = digits.data[i];
        in_fraction |= byte == decimal_mark;
        if (!scan_is_digit(byte)) continue;
        if (in_fraction && decimals == 0) {
            if (byte != '0') return "has more decimals than its account, and is never rounded";
            continue;
        }
        decimals -= in_fraction;
        if (!push_digit(&amount, byte - '0')) return too_large;
    }
    for (; decimals > 0; decimals--)
        if (!push_digit(&amount, 0)) return too_large;
    *ret_amount = amount;
    return NULL;
}

const char *import_number_value(const struct import_number *number, unsigned marks,
                                unsigned decimals, bool *ret_is_ambiguous, txn_amount *ret_amount) {
    const unsigned readings = marks & number->marks;
    txn_amount amount;
    *ret_is_ambiguous = readings == IMPORT_ANY_MARK && import_number_has_fraction(number, marks);
    if (*ret_is_ambiguous)
        return "may have decimals or thousands, and no other amount tells which; give "
               "--decimal-mark point or --decimal-mark comma";
    if (readings == 0)
        return marks == IMPORT_POINT ? "cannot be read with a decimal point, as the others are"
                                     : "cannot be read with a decimal comma, as the others are";
    const char *wrong =
        read_with(number->digits, readings & IMPORT_POINT ? '.' : ',', decimals, &amount);
    if (!wrong) *ret_amount = number->is_negative ? -amount : amount;
    return wrong;
}

bool import_number_fits_currency(struct slice sign, const char *currency) {
    static const struct {
        const char *signs, *codes;
    } known[] = {
        {"$", "USD,CAD,AUD,NZD,SGD,HKD,TWD,MXN,ARS,CLP,COP,UYU,BRL"},
        {"€", "EUR"},
        {"£", "GBP,EGP"},
        {"¥,￥", "JPY,CNY"},
        {"kr", "SEK,NOK,DKK,ISK"},
        {"₹,Rs", "INR"},
        {"US$", "USD"},
        {"C$,CA$", "CAD"},
        {"A$,AU$", "AUD"},
        {"R$", "BRL"},
        {"Fr", "CHF"},
        {"zł", "PLN"},
        {"Kč", "CZK"},
        {"Ft", "HUF"},
        {"₩", "KRW"},
        {"₽", "RUB"},
        {"₺", "TRY"},
        {"₪", "ILS"},
        {"₴", "UAH"},
        {"₦", "NGN"},
        {"R", "ZAR"},
    };
    if (sign.len == 0 || scan_is_among(sign, currency)) return true;
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
        if (scan_is_among(sign, known[i].signs))
            return scan_is_among(slice_from_text(currency), known[i].codes);
    return false;
}
