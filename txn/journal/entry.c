#include "txn/journal/entry.h"

#include <string.h>

#include "base/numbers.h"

#define VERSION_DIGITS 16U
#define POSITION_DIGITS (TXN_JOURNAL_NAME_BYTES - VERSION_DIGITS)

/* ---- names ---- */

static void format_inverted(uint64_t number, uint8_t *text, size_t digits) {
    for (size_t i = digits; i-- > 0; number >>= 4)
        text[i] = (uint8_t) "fedcba9876543210"[number & 0xf];
}

static bool parse_inverted(const uint8_t *text, size_t digits, uint64_t *ret_number) {
    uint64_t number = 0;
    for (const uint8_t *at = text; at < text + digits; at++) {
        bool is_decimal = *at >= '0' && *at <= '9';
        if (!is_decimal && (*at < 'a' || *at > 'f')) return false;
        number = number << 4 | (uint64_t)(is_decimal ? '0' + 0xf - *at : 'f' - *at);
    }
    *ret_number = number;
    return true;
}

void txn_journal_name_format(struct txn_journal_name name, uint8_t text[TXN_JOURNAL_NAME_BYTES]) {
    format_inverted(name.version, text, VERSION_DIGITS);
    format_inverted(name.position, text + VERSION_DIGITS, POSITION_DIGITS);
}

bool txn_journal_name_parse(struct slice text, struct txn_journal_name *ret_name) {
    uint64_t version;
    uint64_t position;
    if (text.len != TXN_JOURNAL_NAME_BYTES ||
        !parse_inverted(text.data, VERSION_DIGITS, &version) ||
        !parse_inverted(text.data + VERSION_DIGITS, POSITION_DIGITS, &position))
        return false;
    *ret_name = (struct txn_journal_name){version, (uint32_t)position};
    return true;
}

/* ---- keys ---- */

static void format_suffix(struct txn_journal_name name, uint8_t suffix[TXN_JOURNAL_SUFFIX_BYTES]) {
    suffix[0] = TXN_JOURNAL_MARK[0];
    suffix[1] = TXN_JOURNAL_MARK[1];
    txn_journal_name_format(name, suffix + TXN_JOURNAL_MARK_BYTES);
}

struct slice txn_journal_key(struct arena *arena, struct slice counter,
                             struct txn_journal_name name) {
    size_t len = counter.len + TXN_JOURNAL_SUFFIX_BYTES;
    uint8_t *key = memcpy(arena_alloc(arena, len + 1), counter.data, counter.len);
    format_suffix(name, key + counter.len);
    key[len] = 0;
    return slice_make(key, len);
}

bool txn_journal_key_parse(struct slice key, struct slice *ret_counter,
                           struct txn_journal_name *ret_name) {
    if (key.len <= TXN_JOURNAL_SUFFIX_BYTES || key.len > TXN_KEY_BYTES_MAX) return false;
    const uint8_t *mark = key.data + key.len - TXN_JOURNAL_SUFFIX_BYTES;
    const struct slice name = slice_make(mark + TXN_JOURNAL_MARK_BYTES, TXN_JOURNAL_NAME_BYTES);
    if (memcmp(mark, TXN_JOURNAL_MARK, TXN_JOURNAL_MARK_BYTES) != 0 ||
        !txn_journal_name_parse(name, ret_name))
        return false;
    *ret_counter = slice_make(key.data, key.len - TXN_JOURNAL_SUFFIX_BYTES);
    return true;
}

struct slice txn_journal_counter_of(struct slice key) {
    struct txn_journal_name name;
    (void)txn_journal_key_parse(key, &key, &name); /* any other key stays as it is */
    return key;
}

/* ---- heads ---- */

struct txn_journal_head txn_journal_head(struct arena *arena, struct slice counter, uint64_t ts) {
    struct slice last = txn_journal_key(arena, counter, (struct txn_journal_name){.version = ts});
    return (struct txn_journal_head){
        .start = slice_make(last.data, counter.len + 1),
        .names = slice_make(last.data, counter.len + TXN_JOURNAL_MARK_BYTES),
        .end = slice_make(last.data, last.len + 1)};
}

/* Of what follows the counter in a key, which is not empty. Its first bytes mostly tell. */
static bool is_in_head(struct slice suffix, uint64_t ts) {
    if (suffix.data[0] != TXN_JOURNAL_MARK[0]) return false;
    if (suffix.len == 1 || suffix.data[1] < TXN_JOURNAL_MARK[1]) return true;
    uint8_t last[TXN_JOURNAL_SUFFIX_BYTES];
    format_suffix((struct txn_journal_name){.version = ts}, last);
    return slice_compare(suffix, slice_make(last, sizeof(last))) <= 0;
}

bool txn_journal_is_cut(struct slice bound, struct slice counter, uint64_t ts) {
    return bound.len > counter.len && slice_has_prefix(bound, counter) &&
           is_in_head(slice_make(bound.data + counter.len, bound.len - counter.len), ts);
}

bool txn_journal_next_counter(struct slice key, uint64_t ts, struct slice *counter) {
    size_t end = min_u64(key.len, TXN_JOURNAL_COUNTER_BYTES_MAX + 1);
    for (size_t at = counter->len + 1; at < end; at++) {
        const uint8_t *zero = memchr(key.data + at, 0, end - at);
        if (!zero) break;
        at = (size_t)(zero - key.data);
        if (!is_in_head(slice_make(zero, key.len - at), ts)) continue;
        *counter = slice_make(key.data, at);
        return true;
    }
    return false;
}

/* ---- values ---- */

static const char *const origin_marks[] = {[TXN_JOURNAL_ADDED] = "",
                                           [TXN_JOURNAL_IMPORTED] = "imported ",
                                           [TXN_JOURNAL_OPENING] = "opening "};

void txn_journal_value_encode(struct buf *out, const struct txn_journal_entry *entry) {
    buf_append(out, slice_from_text(origin_marks[entry->origin]));
    const txn_amount numbers[] = {entry->delta, entry->sum, entry->previous};
    for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++) {
        txn_amount_append(out, numbers[i]);
        buf_append_byte(out, ' ');
    }
    buf_append(out, entry->note);
}

static bool take_number(struct slice *rest, txn_amount *ret_number) {
    const uint8_t *blank = rest->len > 0 ? memchr(rest->data, ' ', rest->len) : NULL;
    if (!blank) return false;
    const struct slice text = slice_make(rest->data, (size_t)(blank - rest->data));
    *rest = slice_make(blank + 1, rest->len - text.len - 1);
    return txn_amount_parse(text, ret_number);
}

static enum txn_journal_origin take_origin(struct slice *rest) {
    for (unsigned origin = TXN_JOURNAL_IMPORTED; origin <= TXN_JOURNAL_OPENING; origin++) {
        const struct slice mark = slice_from_text(origin_marks[origin]);
        if (!slice_has_prefix(*rest, mark)) continue;
        *rest = slice_make(rest->data + mark.len, rest->len - mark.len);
        return (enum txn_journal_origin)origin;
    }
    return TXN_JOURNAL_ADDED;
}

bool txn_journal_value_decode(struct slice value, struct txn_journal_entry *entry) {
    txn_amount previous;
    txn_amount before;
    entry->origin = take_origin(&value);
    if (!take_number(&value, &entry->delta) || !take_number(&value, &entry->sum) ||
        !take_number(&value, &previous) || previous < 0 || previous > UINT64_MAX ||
        __builtin_sub_overflow(entry->sum, entry->delta, &before) || value.len > TXN_NOTE_BYTES_MAX)
        return false;
    entry->previous = (uint64_t)previous;
    entry->note = value;
    return true;
}
