#include "layers/ledger/rows/keys.h"

#include <inttypes.h>
#include <openssl/sha.h>

#include "base/assert.h"
#include "base/hex.h"
#include "layers/ledger/limits.h"

#define DEADLINE_DIGITS 12U
#define LEG_DIGITS 2U

static const char hex_digits[] = "0123456789abcdef";

/* A key is the section, the account or transfer, and what follows that. */
static const struct {
    const char *section, *suffix;
} layouts[] = {
    [LEDGER_ROW_TERMS] = {"a:", "/"},
    [LEDGER_ROW_AVAILABLE] = {"a:", "/available"},
    [LEDGER_ROW_HELD] = {"a:", "/held"},
    [LEDGER_ROW_PENDING] = {"a:", "/pending/"},
    [LEDGER_ROW_POSTED] = {"a:", "/posted"},
    [LEDGER_ROW_CHANGE] = {"a:", "/changes/"},
    [LEDGER_ROW_DIRECTORY] = {"d:", ""},
    [LEDGER_ROW_DEADLINE] = {"e:", ""},
    [LEDGER_ROW_DECISION] = {"i:", "/"},
    [LEDGER_ROW_RECORD] = {"t:", "/"},
    [LEDGER_ROW_END] = {"t:", "/end"},
    [LEDGER_ROW_REVERSED] = {"t:", "/reversed/"},
    [LEDGER_ROW_REVERSAL] = {"t:", "/reversed_by/"},
};

/* ---- names ---- */

bool ledger_name_is_valid(struct slice name) {
    return access_name_valid(name);
}

bool ledger_id_is_valid(struct slice id) {
    for (size_t at = 0; at < id.len;) {
        uint32_t code_point;
        size_t len = slice_decode_utf8(slice_make(id.data + at, id.len - at), &code_point);
        if (len == 0 || code_point < 0x20 || (code_point >= 0x7f && code_point < 0xa0))
            return false;
        at += len;
    }
    return id.len > 0 && id.len <= LEDGER_ID_BYTES_MAX;
}

struct slice ledger_hash(struct arena *arena, struct slice id) {
    uint8_t digest[SHA256_DIGEST_LENGTH];
    char *text = arena_alloc(arena, LEDGER_HASH_BYTES);
    ASSERT(SHA256(id.data, id.len, digest));
    hex_write(slice_make(digest, LEDGER_HASH_BYTES / 2), text);
    return slice_make(text, LEDGER_HASH_BYTES);
}

/* ---- encoding ---- */

static struct slice keep_take(struct arena *arena, struct buf *bytes) {
    const struct slice kept = arena_copy(arena, slice_from_buf(bytes));
    buf_done(bytes);
    return kept;
}

static void append_prefix(struct buf *out, struct slice ledger) {
    buf_append(out, SLICE_LITERAL(ACCESS_LEDGER_PREFIX));
    buf_append(out, ledger);
    buf_append_byte(out, '/');
}

static void append_escaped(struct buf *out, struct slice id) {
    for (size_t i = 0; i < id.len; i++) {
        if (id.data[i] == '%')
            buf_append(out, SLICE_LITERAL("%25"));
        else if (id.data[i] == '/')
            buf_append(out, SLICE_LITERAL("%2F"));
        else
            buf_append_byte(out, id.data[i]);
    }
}

struct slice ledger_key_encode(struct arena *arena, const struct ledger_key *key) {
    struct buf out = {0};
    buf_reserve(&out, LEDGER_ID_BYTES_MAX);
    append_prefix(&out, key->ledger);
    buf_append(&out, slice_from_text(layouts[key->row].section));
    if (key->row == LEDGER_ROW_DEADLINE) buf_printf(&out, "%012" PRIx64 ":", key->deadline_ms);
    if (key->row < LEDGER_ROW_DIRECTORY)
        append_escaped(&out, key->account);
    else
        buf_append(&out, key->row == LEDGER_ROW_DIRECTORY ? key->account : key->hash);
    buf_append(&out, slice_from_text(layouts[key->row].suffix));
    if (key->row == LEDGER_ROW_PENDING) buf_append(&out, key->hash);
    if (key->row == LEDGER_ROW_CHANGE) buf_printf(&out, "%016" PRIx64, key->place);
    if (key->row == LEDGER_ROW_REVERSED) buf_printf(&out, "%02" PRIu32, key->leg);
    if (key->row == LEDGER_ROW_REVERSAL) buf_append(&out, key->reversal_hash);
    return keep_take(arena, &out);
}

struct slice ledger_prefix(struct arena *arena, struct slice ledger) {
    struct buf out = {0};
    append_prefix(&out, ledger);
    return keep_take(arena, &out);
}

struct slice ledger_section(struct arena *arena, struct slice ledger, enum ledger_row row) {
    struct buf out = {0};
    append_prefix(&out, ledger);
    buf_append(&out, slice_from_text(layouts[row].section));
    return keep_take(arena, &out);
}

struct ledger_span ledger_span_of(struct arena *arena, struct slice prefix) {
    struct buf end = {0};
    ASSERT(buf_assign_prefix_end(&end, prefix));
    return (struct ledger_span){prefix, keep_take(arena, &end)};
}

/* ---- decoding ---- */

static struct slice take(struct slice *rest, size_t len) {
    if (len > rest->len) len = rest->len;
    const struct slice taken = slice_make(rest->data, len);
    *rest = slice_make(rest->data + len, rest->len - len);
    return taken;
}

static struct slice take_until_slash(struct slice *rest) {
    const uint8_t *slash = memchr(rest->data, '/', rest->len);
    return take(rest, slash ? (size_t)(slash - rest->data) : rest->len);
}

/* False: a byte is no digit of that base. */
static bool parse_digits(struct slice text, unsigned base, uint64_t *ret_number) {
    *ret_number = 0;
    for (size_t i = 0; i < text.len; i++) {
        const char *digit = memchr(hex_digits, text.data[i], base);
        if (!digit) return false;
        *ret_number = *ret_number * base + (uint64_t)(digit - hex_digits);
    }
    return true;
}

static bool is_hash(struct slice text) {
    return text.len == LEDGER_HASH_BYTES && hex_is_lower_case(text);
}

static struct slice unescape(struct arena *arena, struct slice text) {
    struct buf id = {0};
    while (text.len > 0) {
        const bool is_slash = slice_has_prefix(text, SLICE_LITERAL("%2F"));
        const uint8_t first = take(&text, text.data[0] == '%' ? 3 : 1).data[0];
        buf_append_byte(&id, is_slash ? '/' : first);
    }
    return keep_take(arena, &id);
}

bool ledger_of_key(struct slice key, struct slice *ret_ledger) {
    const struct slice root = SLICE_LITERAL(ACCESS_LEDGER_PREFIX);
    if (!slice_has_prefix(key, root)) return false;
    (void)take(&key, root.len); /* it is the root */
    *ret_ledger = take_until_slash(&key);
    return key.len > 0 && ledger_name_is_valid(*ret_ledger);
}

struct slice ledger_deadlines_of_key(struct slice key) {
    if (!slice_has_prefix(key, SLICE_LITERAL(ACCESS_LEDGER_PREFIX))) return SLICE_EMPTY;
    const uint8_t *slash = memchr(key.data, '/', key.len);
    if (!slash) return SLICE_EMPTY;
    const size_t prefix_len = (size_t)(slash + 1 - key.data);
    const struct slice rest = slice_make(slash + 1, key.len - prefix_len);
    struct slice section = slice_from_text(layouts[LEDGER_ROW_DEADLINE].section);
    if (!slice_has_prefix(rest, section))
        section = slice_from_text(layouts[LEDGER_ROW_DIRECTORY].section);
    if (!slice_has_prefix(rest, section)) return SLICE_EMPTY;
    return slice_make(key.data, prefix_len + section.len);
}

/* Takes the parts that a key of `key->row` would have. The caller compares the whole. */
static bool take_parts(struct arena *arena, struct slice rest, struct ledger_key *key) {
    uint64_t leg = 0;
    if (key->row == LEDGER_ROW_DIRECTORY) {
        key->account = rest;
        return ledger_id_is_valid(rest);
    }
    if (key->row == LEDGER_ROW_DEADLINE) {
        if (!parse_digits(take(&rest, DEADLINE_DIGITS), 16, &key->deadline_ms)) return false;
        (void)take(&rest, 1); /* the colon */
        key->hash = rest;
        return is_hash(rest);
    }
    const struct slice owner = take_until_slash(&rest);
    const struct slice suffix = slice_from_text(layouts[key->row].suffix);
    if (!slice_equal(take(&rest, suffix.len), suffix)) return false;
    if (key->row < LEDGER_ROW_DIRECTORY) {
        key->account = unescape(arena, owner);
        if (key->row == LEDGER_ROW_PENDING) key->hash = rest;
        if (key->row == LEDGER_ROW_CHANGE && !parse_digits(rest, 16, &key->place)) return false;
        return ledger_id_is_valid(key->account) &&
               (key->row != LEDGER_ROW_PENDING || is_hash(rest));
    }
    key->hash = owner;
    if (key->row == LEDGER_ROW_REVERSAL) key->reversal_hash = rest;
    if (key->row == LEDGER_ROW_REVERSAL && !is_hash(rest)) return false;
    if (key->row == LEDGER_ROW_REVERSED &&
        (rest.len != LEG_DIGITS || !parse_digits(rest, 10, &leg)))
        return false;
    key->leg = (uint32_t)leg;
    return is_hash(owner);
}

bool ledger_key_decode(struct arena *arena, struct slice bytes, struct ledger_key *ret_key) {
    struct slice ledger;
    if (!ledger_of_key(bytes, &ledger)) return false;
    struct slice rest = bytes;
    (void)take(&rest, (size_t)(ledger.data - bytes.data) + ledger.len + 1); /* the prefix */
    const struct slice section = take(&rest, 2);
    for (enum ledger_row row = LEDGER_ROW_TERMS; row <= LEDGER_ROW_REVERSAL; row++) {
        struct ledger_key key = {.row = row, .ledger = ledger};
        if (!slice_equal(section, slice_from_text(layouts[row].section)) ||
            !take_parts(arena, rest, &key) || !slice_equal(ledger_key_encode(arena, &key), bytes))
            continue;
        *ret_key = key;
        return true;
    }
    return false;
}
