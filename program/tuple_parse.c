#include "program/tuple_parse.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/containers/arena.h"
#include "base/hex.h"
#include "base/tuple.h"
#include "clients/c/flotilla.h"

#define DEPTH_MAX 100U /* as in the clients */
#define INTEGER_BYTES_MAX 255U
#define UUID_TEXT_BYTES 36U

struct parser {
    struct slice rest;
    const char *problem; /* NULL: none so far */
    struct arena arena;  /* of the elements' bytes */
    struct buf elements; /* an array of struct flotilla_element */
    struct buf bytes;    /* of the element that is being read */
    struct buf tail;     /* what follows the whole elements in the key */
};

static bool fail(struct parser *in, const char *problem) {
    in->problem = problem;
    return false;
}

static void skip(struct parser *in, size_t len) {
    in->rest = slice_make(in->rest.data + len, in->rest.len - len);
}

static bool take(struct parser *in, const char *text) {
    if (!slice_has_prefix(in->rest, slice_from_text(text))) return false;
    skip(in, strlen(text));
    return true;
}

static void skip_blanks(struct parser *in) {
    while (in->rest.len > 0 && isspace(in->rest.data[0]))
        skip(in, 1);
}

/* The element gets the bytes that have been read. */
static bool add(struct parser *in, struct flotilla_element element) {
    const struct slice kept = arena_copy(&in->arena, slice_from_buf(&in->bytes));
    element.bytes = (struct flotilla_bytes){kept.data, kept.len};
    buf_append(&in->elements, slice_make(&element, sizeof(element)));
    buf_clear(&in->bytes);
    return true;
}

/* ---- strings ---- */

static bool take_hex(struct parser *in, size_t digits, struct buf *out) {
    if (in->rest.len < digits || !hex_parse(slice_make(in->rest.data, digits), out)) return false;
    skip(in, digits);
    return true;
}

static bool take_code_unit(struct parser *in, uint32_t *ret_unit) {
    if (!take_hex(in, 4, &in->bytes)) return false;
    in->bytes.len -= 2;
    *ret_unit = (uint32_t)in->bytes.data[in->bytes.len] << 8 | in->bytes.data[in->bytes.len + 1];
    return true;
}

static void append_utf8(struct buf *out, uint32_t code_point) {
    static const uint8_t leads[] = {0x00, 0xc0, 0xe0, 0xf0};
    unsigned more = (unsigned)((code_point > 0x7f) + (code_point > 0x7ff) + (code_point > 0xffff));
    buf_append_byte(out, (uint8_t)(leads[more] | code_point >> 6 * more));
    while (more-- > 0)
        buf_append_byte(out, (uint8_t)(0x80 | (code_point >> 6 * more & 0x3f)));
}

/* Behind a \u. */
static bool take_code_point(struct parser *in) {
    uint32_t code_point = 0;
    uint32_t low = 0;
    if (!take_code_unit(in, &code_point)) return fail(in, "\\u needs four hexadecimal digits");
    if (code_point >= 0xd800 && code_point < 0xe000) {
        if (code_point >= 0xdc00 || !take(in, "\\u") || !take_code_unit(in, &low) || low < 0xdc00 ||
            low >= 0xe000)
            return fail(in, "half of a surrogate pair is missing");
        code_point = 0x10000 + ((code_point - 0xd800) << 10) + (low - 0xdc00);
    }
    append_utf8(&in->bytes, code_point);
    return true;
}

/* Behind a backslash. */
static bool take_escape(struct parser *in) {
    static const char letters[] = "\"\\/bfnrt";
    static const char meanings[] = "\"\\/\b\f\n\r\t";
    if (take(in, "u")) return take_code_point(in);
    if (take(in, "x"))
        return take_hex(in, 2, &in->bytes) || fail(in, "\\x needs two hexadecimal digits");
    const char *letter =
        in->rest.len > 0 ? memchr(letters, in->rest.data[0], sizeof(letters) - 1) : NULL;
    if (!letter) return fail(in, "a backslash must begin \\xHH or one of JSON's escapes");
    buf_append_byte(&in->bytes, (uint8_t)meanings[letter - letters]);
    skip(in, 1);
    return true;
}

/* Behind the opening quote. */
static bool take_quoted(struct parser *in) {
    while (!take(in, "\"")) {
        if (in->rest.len == 0) return fail(in, "a quote is not closed");
        if (take(in, "\\")) {
            if (!take_escape(in)) return false;
        } else {
            buf_append_byte(&in->bytes, in->rest.data[0]);
            skip(in, 1);
        }
    }
    return true;
}

static bool is_utf8(struct slice bytes) {
    for (size_t at = 0; at < bytes.len;) {
        uint32_t code_point = 0;
        const size_t len =
            slice_decode_utf8(slice_make(bytes.data + at, bytes.len - at), &code_point);
        if (len == 0) return false;
        at += len;
    }
    return true;
}

static bool take_string(struct parser *in, bool is_text) {
    if (!take_quoted(in)) return false;
    if (!take(in, "...")) {
        if (is_text && !is_utf8(slice_from_buf(&in->bytes)))
            return fail(in, "a text must be UTF-8; write other bytes as b\"...\"");
        return add(in, (struct flotilla_element){.type = is_text ? FLOTILLA_ELEMENT_TEXT
                                                                 : FLOTILLA_ELEMENT_BYTES});
    }
    buf_append_byte(&in->tail, is_text ? TUPLE_CODE_TEXT : TUPLE_CODE_BYTES);
    for (size_t i = 0; i < in->bytes.len; i++) {
        buf_append_byte(&in->tail, in->bytes.data[i]);
        if (in->bytes.data[i] == 0) buf_append_byte(&in->tail, TUPLE_CODE_ESCAPE);
    }
    return true;
}

/* ---- words ---- */

static size_t digits_len(struct slice word, size_t from) {
    size_t at = from;
    while (at < word.len && isdigit(word.data[at]))
        at++;
    return at - from;
}

static bool read_uuid(struct slice word, struct buf *out) {
    static const size_t groups[] = {8, 4, 4, 4, 12};
    size_t at = 0;
    if (word.len != UUID_TEXT_BYTES) return false;
    for (size_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++) {
        if (i > 0 && word.data[at++] != '-') return false;
        if (!hex_parse(slice_make(word.data + at, groups[i]), out)) return false;
        at += groups[i];
    }
    return true;
}

static bool add_integer(struct parser *in, bool negative, struct slice digits) {
    uint8_t magnitude[INTEGER_BYTES_MAX] = {0}; /* big-endian */
    size_t first = INTEGER_BYTES_MAX;           /* of its bytes that are in use */
    if (digits.len > 1 && digits.data[0] == '0')
        return fail(in, "a number has no leading zeros; a text needs double quotes");
    for (size_t i = 0; i < digits.len; i++) {
        unsigned carry = (unsigned)(digits.data[i] - '0');
        for (size_t at = INTEGER_BYTES_MAX; at-- > first; carry >>= 8) {
            carry += magnitude[at] * 10U;
            magnitude[at] = (uint8_t)carry;
        }
        if (carry > 0 && first == 0) return fail(in, "an integer has at most 255 bytes");
        if (carry > 0) magnitude[--first] = (uint8_t)carry;
    }
    buf_append(&in->bytes, slice_make(magnitude + first, INTEGER_BYTES_MAX - first));
    return add(in, (struct flotilla_element){.type = negative ? FLOTILLA_ELEMENT_BIG_NEGATIVE
                                                              : FLOTILLA_ELEMENT_BIG_POSITIVE});
}

static bool is(struct slice word, const char *text) {
    return slice_equal(word, slice_from_text(text));
}

static bool is_real(struct slice word) {
    if (is(word, "inf") || is(word, "-inf") || is(word, "nan")) return true;
    size_t at = word.len > 0 && word.data[0] == '-';
    if (digits_len(word, at) == 0) return false;
    at += digits_len(word, at);
    if (at < word.len && word.data[at] == '.' && digits_len(word, at + 1) > 0)
        at += 1 + digits_len(word, at + 1);
    if (at == word.len) return true;
    if (tolower(word.data[at++]) != 'e') return false;
    if (at < word.len && (word.data[at] == '+' || word.data[at] == '-')) at++;
    return at < word.len && at + digits_len(word, at) == word.len;
}

static bool add_real(struct parser *in, struct slice word, bool is_float) {
    const char *text = arena_copy_text(&in->arena, word);
    struct flotilla_element element = {.type = FLOTILLA_ELEMENT_DOUBLE};
    if (is_float) {
        element.type = FLOTILLA_ELEMENT_FLOAT;
        element.float32 = strtof(text, NULL);
    } else {
        element.float64 = strtod(text, NULL);
    }
    const bool is_infinite = is_float ? isinf(element.float32) : isinf(element.float64);
    if (is_infinite && !strstr(text, "inf")) return fail(in, "the number is too large");
    return add(in, element);
}

static bool add_word(struct parser *in, struct slice word) {
    if (is(word, "null")) return add(in, (struct flotilla_element){.type = FLOTILLA_ELEMENT_NULL});
    if (is(word, "true") || is(word, "false"))
        return add(in, (struct flotilla_element){.type = FLOTILLA_ELEMENT_BOOL,
                                                 .boolean = is(word, "true")});
    if (read_uuid(word, &in->bytes))
        return add(in, (struct flotilla_element){.type = FLOTILLA_ELEMENT_UUID});
    buf_clear(&in->bytes);
    const size_t sign = word.data[0] == '-';
    if (word.len > sign && sign + digits_len(word, sign) == word.len)
        return add_integer(in, sign > 0, slice_make(word.data + sign, word.len - sign));
    if (is_real(word)) return add_real(in, word, false);
    const struct slice stem = slice_make(word.data, word.len - 1);
    if (word.data[stem.len] == 'f' && is_real(stem)) return add_real(in, stem, true);
    return fail(in, "that is not a number, UUID, true, false or null; a text needs double quotes");
}

/* ---- tuples ---- */

static bool ends_word(uint8_t byte) {
    return isspace(byte) || byte == ',' || byte == ')' || byte == ']';
}

/* Of anything but a tuple. */
static bool take_element(struct parser *in) {
    if (take(in, "\"")) return take_string(in, true);
    if (take(in, "b\"")) return take_string(in, false);
    size_t len = 0;
    while (len < in->rest.len && !ends_word(in->rest.data[len]))
        len++;
    if (len == 0) return fail(in, "an element or the closing bracket is missing");
    if (!add_word(in, slice_make(in->rest.data, len))) return false;
    skip(in, len);
    return true;
}

/* Returns the bracket that closes it; NULL: no tuple begins here. */
static const char *take_opening(struct parser *in) {
    if (take(in, "(")) return ")";
    return take(in, "[") ? "]" : NULL;
}

static bool take_tuple(struct parser *in) {
    const char *closings[DEPTH_MAX + 1] = {take_opening(in)};
    size_t depth = 0;
    bool awaits_comma = false;
    if (!closings[0]) return fail(in, "a tuple begins with ( or [");
    for (;;) {
        skip_blanks(in);
        if (take(in, closings[depth])) {
            if (depth == 0) return true;
            depth--;
            awaits_comma = add(in, (struct flotilla_element){.type = FLOTILLA_ELEMENT_CLOSE});
        } else if (in->tail.len > 0) {
            return fail(in, "the tuple must end after the three dots");
        } else if (awaits_comma) {
            if (!take(in, ",")) return fail(in, "a comma or the closing bracket is missing");
            awaits_comma = false;
        } else {
            const char *closing = take_opening(in);
            if (closing && depth == DEPTH_MAX) return fail(in, "tuples nest at most 100 deep");
            if (closing) closings[++depth] = closing;
            if (closing ? !add(in, (struct flotilla_element){.type = FLOTILLA_ELEMENT_OPEN})
                        : !take_element(in))
                return false;
            if (in->tail.len > 0 && depth > 0) return fail(in, "a nested tuple takes no dots");
            awaits_comma = !closing;
        }
    }
}

/* Anything else behind a tuple is the caller's, such as the +5 of an add. */
static bool take_tail(struct parser *in) {
    const struct slice before = in->rest;
    skip_blanks(in);
    const bool has_plus = take(in, "+");
    skip_blanks(in);
    if (!has_plus || in->tail.len > 0 || !take(in, "b\"")) {
        in->rest = before;
        return true;
    }
    if (!take_quoted(in)) return false;
    buf_append(&in->tail, slice_from_buf(&in->bytes));
    return true;
}

const char *tuple_parse(struct slice *text, struct buf *key) {
    struct parser in = {.rest = *text};
    arena_init(&in.arena, 0);
    if (take_tuple(&in) && take_tail(&in)) {
        struct flotilla_tuple *tuple = flotilla_tuple_pack(
            (const void *)in.elements.data, in.elements.len / sizeof(struct flotilla_element));
        ASSERT(tuple);
        buf_append(key, slice_make(tuple->key.data, tuple->key.len));
        buf_append(key, slice_from_buf(&in.tail));
        flotilla_tuple_free(tuple);
    }
    *text = in.rest;
    arena_done(&in.arena);
    buf_done(&in.elements);
    buf_done(&in.bytes);
    buf_done(&in.tail);
    return in.problem;
}
