#include "txn/number.h"

#include <string.h>

#define VARINT_BYTES_MAX 19U
#define VARINT_LAST_BYTE_MAX 3U /* it has two of the 128 bits */
#define WORD_DIGITS 18U         /* so many fit in 64 bits, whatever they are */
#define WORD_BASE UINT64_C(1000000000000000000)

__extension__ typedef unsigned __int128 magnitude_t;

/* ---- text ---- */

static bool parse_word(struct slice digits, uint64_t *ret_word) {
    uint64_t word = 0;
    for (size_t i = 0; i < digits.len; i++) {
        if (digits.data[i] < '0' || digits.data[i] > '9') return false;
        word = word * 10 + (digits.data[i] - '0');
    }
    *ret_word = word;
    return true;
}

bool txn_amount_parse(struct slice text, txn_amount *ret_amount) {
    bool negative = text.len > 0 && text.data[0] == '-';
    size_t at = negative ? 1 : 0;
    if (at == text.len || text.len > TXN_AMOUNT_TEXT_BYTES_MAX) return false;
    if (text.data[at] == '0' && text.len > 1) return false;
    magnitude_t magnitude = 0;
    for (size_t len = (text.len - at - 1) % WORD_DIGITS + 1; at < text.len; len = WORD_DIGITS) {
        uint64_t word;
        if (!parse_word(slice_make(text.data + at, len), &word)) return false;
        if (magnitude > (magnitude_t)TXN_AMOUNT_MAX / WORD_BASE) return false;
        magnitude = magnitude * WORD_BASE + word;
        at += len;
    }
    if (magnitude > (magnitude_t)TXN_AMOUNT_MAX + negative) return false;
    *ret_amount = (txn_amount)(negative ? 0 - magnitude : magnitude);
    return true;
}

/* Writes the digits before `end`, at least `digits_min`, and returns where they begin. */
static uint8_t *format_word(uint64_t word, size_t digits_min, uint8_t *end) {
    uint8_t *at = end;
    for (; word > 0 || (size_t)(end - at) < digits_min; word /= 10)
        *--at = (uint8_t)('0' + word % 10);
    return at;
}

size_t txn_amount_format(txn_amount amount, uint8_t *text) {
    uint8_t digits[TXN_AMOUNT_TEXT_BYTES_MAX];
    uint8_t *at = digits + sizeof(digits);
    magnitude_t magnitude = amount < 0 ? 0 - (magnitude_t)amount : (magnitude_t)amount;
    for (; magnitude > UINT64_MAX; magnitude /= WORD_BASE)
        at = format_word((uint64_t)(magnitude % WORD_BASE), WORD_DIGITS, at);
    at = format_word((uint64_t)magnitude, 1, at);
    if (amount < 0) *--at = '-';
    size_t len = (size_t)(digits + sizeof(digits) - at);
    memcpy(text, at, len);
    return len;
}

void txn_amount_append(struct buf *out, txn_amount amount) {
    buf_reserve(out, TXN_AMOUNT_TEXT_BYTES_MAX);
    out->len += txn_amount_format(amount, out->data + out->len);
}

bool txn_number_parse(struct slice text, int64_t *ret_number) {
    txn_amount amount;
    if (!txn_amount_parse(text, &amount) || txn_amount_is_wide(amount)) return false;
    *ret_number = (int64_t)amount;
    return true;
}

size_t txn_number_format(int64_t number, uint8_t *text) {
    return txn_amount_format(number, text);
}

/* ---- bytes ---- */

static magnitude_t zigzag(txn_amount amount) {
    return (magnitude_t)amount << 1 ^ (amount < 0 ? ~(magnitude_t)0 : 0);
}

void txn_amount_encode(struct buf *out, txn_amount amount) {
    magnitude_t rest = zigzag(amount);
    for (; rest > UINT64_MAX; rest >>= 7)
        encode_u8(out, (uint8_t)(rest | 0x80));
    encode_varint(out, (uint64_t)rest);
}

static txn_amount decode_wide(struct decoder *in) {
    magnitude_t raw = 0;
    for (unsigned i = 0; i < VARINT_BYTES_MAX; i++) {
        uint8_t byte = decode_u8(in);
        raw |= (magnitude_t)(byte & 0x7f) << (7 * i);
        if (byte >= 0x80) continue;
        if (byte == 0 || (i == VARINT_BYTES_MAX - 1 && byte > VARINT_LAST_BYTE_MAX)) break;
        return (txn_amount)(raw >> 1 ^ (0 - (raw & 1)));
    }
    in->failed = true;
    return 0;
}

txn_amount txn_amount_decode(struct decoder *in) {
    const struct decoder before = *in;
    int64_t narrow = decode_zigzag(in);
    if (!in->failed) return narrow;
    *in = before;
    return decode_wide(in);
}

size_t txn_amount_encoded_bytes(txn_amount amount) {
    magnitude_t raw = zigzag(amount) | 1;
    uint64_t high = (uint64_t)(raw >> 64);
    int bits = high > 0 ? 128 - __builtin_clzll(high) : 64 - __builtin_clzll((uint64_t)raw);
    return (size_t)(bits + 6) / 7;
}
