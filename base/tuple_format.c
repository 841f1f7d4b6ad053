/* Tuples as people read them. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hex.h"
#include "base/printable.h"
#include "base/tuple.h"

#define DOUBLE_DIGITS_MAX 17

/* The length of the whole elements that the key begins with. A nested tuple must be closed. */
static size_t whole_len(struct slice key) {
    struct tuple_reader in = {.rest = key};
    struct tuple_element element;
    size_t len = 0;
    while (tuple_next(&in, &element))
        if (in.depth == 0) len = key.len - in.rest.len;
    return len;
}

/* The same, but the end of a tuple's span is that tuple and an ff. Behind a string, the ff would
 * else be an escape, and the string cut short. */
static size_t shown_len(struct slice key) {
    const size_t len = whole_len(key);
    const bool is_span_end = len < key.len && key.data[key.len - 1] == TUPLE_CODE_ESCAPE &&
                             whole_len(slice_make(key.data, key.len - 1)) == key.len - 1;
    return is_span_end ? key.len - 1 : len;
}

/* Whether the bytes begin a string and end before it does. */
static bool is_cut_string(struct slice bytes) {
    if (bytes.len == 0) return false;
    if (bytes.data[0] != TUPLE_CODE_BYTES && bytes.data[0] != TUPLE_CODE_TEXT) return false;
    for (size_t i = 1; i < bytes.len; i++)
        if (bytes.data[i] == 0 && (i + 1 == bytes.len || bytes.data[i + 1] != TUPLE_CODE_ESCAPE))
            return false;
    return true;
}

/* The length of the printable text that the bytes begin with. */
static size_t text_len(struct slice bytes) {
    size_t at = 0;
    while (at < bytes.len) {
        const size_t len = printable_character_len(slice_make(bytes.data + at, bytes.len - at));
        if (len == 0) break;
        at += len;
    }
    return at;
}

/* A cut may leave up to three bytes of the last character. */
static bool is_cut_text(struct slice key) {
    const size_t len = text_len(slice_make(key.data + 1, key.len - 1));
    const size_t left = key.len - 1 - len;
    return key.data[0] == TUPLE_CODE_TEXT && len > 0 &&
           (left == 0 || (left <= 3 && key.data[1 + len] >= 0xc2));
}

bool tuple_is_likely(struct slice key) {
    if (key.len == 0 || key.data[0] == TUPLE_CODE_NULL) return false;
    const size_t len = shown_len(key);
    if (len == 0) return is_cut_text(key);
    if (text_len(key) >= len) return false;
    if (len == key.len || (len + 1 == key.len && key.data[len] == TUPLE_CODE_ESCAPE)) return true;
    /* One random key in ten begins with an element, so a single one says little. */
    return key.data[0] == TUPLE_CODE_TEXT || tuple_prefix_len(key, 2) > 0;
}

/* ---- elements ---- */

static void format_string(struct buf *out, enum tuple_type type, struct slice bytes) {
    buf_printf(out, type == TUPLE_TEXT ? "\"" : "b\"");
    for (size_t at = 0; at < bytes.len;) {
        const uint8_t byte = bytes.data[at];
        const size_t len = printable_character_len(slice_make(bytes.data + at, bytes.len - at));
        if (len == 0 || byte == '"' || byte == '\\' || (len > 1 && type != TUPLE_TEXT)) {
            hex_append_escape(out, byte);
            at++;
        } else {
            buf_append(out, slice_make(bytes.data + at, len));
            at += len;
        }
    }
    buf_append_byte(out, '"');
}

/* Divides the magnitude down to zero. The digits come last first. */
static void format_integer(struct buf *out, bool negative, struct buf *magnitude) {
    if (negative && magnitude->len > 0) buf_append_byte(out, '-');
    const size_t first_digit = out->len;
    size_t zeros = 0;
    do {
        unsigned remainder = 0;
        for (size_t i = zeros; i < magnitude->len; i++) {
            const unsigned dividend = remainder << 8 | magnitude->data[i];
            magnitude->data[i] = (uint8_t)(dividend / 10);
            remainder = dividend % 10;
        }
        buf_append_byte(out, (uint8_t)('0' + remainder));
        while (zeros < magnitude->len && magnitude->data[zeros] == 0)
            zeros++;
    } while (zeros < magnitude->len);
    for (size_t left = first_digit, right = out->len - 1; left < right; left++, right--) {
        const uint8_t digit = out->data[left];
        out->data[left] = out->data[right];
        out->data[right] = digit;
    }
}

/* With the fewest digits that read back as the same number, but 100.0 rather than 1e+02. */
static void format_real(struct buf *out, double value, bool is_float) {
    char text[32] = "nan";
    const bool is_moderate = fabs(value) >= 1 && fabs(value) < 1e15;
    for (int digits = 1; digits <= DOUBLE_DIGITS_MAX && !isnan(value); digits++) {
        (void)snprintf(text, sizeof(text), "%.*g", digits, value); /* it has 24 bytes at most */
        const double again = is_float ? (double)strtof(text, NULL) : strtod(text, NULL);
        if (again == value && !(is_moderate && strchr(text, 'e'))) break;
    }
    const bool looks_whole = isfinite(value) && !strpbrk(text, ".e");
    buf_printf(out, "%s%s%s", text, looks_whole ? ".0" : "", is_float ? "f" : "");
}

static void format_uuid(struct buf *out, struct slice bytes) {
    for (size_t i = 0; i < bytes.len; i++)
        buf_printf(out, "%s%02x", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "", bytes.data[i]);
}

static void format_element(struct buf *out, struct tuple_element element) {
    static const char *const words[] = {[TUPLE_NULL] = "null",
                                        [TUPLE_OPEN] = "(",
                                        [TUPLE_CLOSE] = ")",
                                        [TUPLE_FALSE] = "false",
                                        [TUPLE_TRUE] = "true"};
    struct buf value = {0};
    tuple_element_append(&value, element);
    switch (element.type) {
    case TUPLE_BYTES:
    case TUPLE_TEXT:
        format_string(out, element.type, slice_from_buf(&value));
        break;
    case TUPLE_POSITIVE:
    case TUPLE_NEGATIVE:
        format_integer(out, element.type == TUPLE_NEGATIVE, &value);
        break;
    case TUPLE_FLOAT:
        format_real(out, (double)tuple_element_float(element), true);
        break;
    case TUPLE_DOUBLE:
        format_real(out, tuple_element_double(element), false);
        break;
    case TUPLE_UUID:
        format_uuid(out, slice_from_buf(&value));
        break;
    case TUPLE_NULL:
    case TUPLE_OPEN:
    case TUPLE_CLOSE:
    case TUPLE_FALSE:
    case TUPLE_TRUE:
        buf_printf(out, "%s", words[element.type]);
        break;
    }
    buf_done(&value);
}

void tuple_format(struct buf *out, struct slice key) {
    const size_t len = shown_len(key);
    const struct slice rest = len > 0 ? slice_make(key.data + len, key.len - len) : key;
    struct tuple_reader in = {.rest = slice_make(key.data, len)};
    struct tuple_element element;
    const char *separator = "";
    buf_append_byte(out, '(');
    while (tuple_next(&in, &element)) {
        if (element.type != TUPLE_CLOSE) buf_printf(out, "%s", separator);
        format_element(out, element);
        separator = element.type == TUPLE_OPEN ? "" : ", ";
    }
    if (is_cut_string(rest)) {
        element.type = rest.data[0] == TUPLE_CODE_TEXT ? TUPLE_TEXT : TUPLE_BYTES;
        element.body = slice_make(rest.data + 1, rest.len - 1);
        buf_printf(out, "%s", separator);
        format_element(out, element);
        buf_printf(out, "...)");
        return;
    }
    buf_append_byte(out, ')');
    if (rest.len == 0) return;
    buf_printf(out, " + ");
    format_string(out, TUPLE_BYTES, rest);
}
