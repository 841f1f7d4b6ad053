/* Any bytes as hexadecimal, as base64 and as JSON's tokens: what is read must be written back
 * alike, and the tokens must cover the text. */
#include <strings.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/hex.h"
#include "base/json_scan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_hex(struct slice text) {
    struct buf bytes = {0}, again = {0};
    uint64_t id;
    uint8_t byte;
    const bool is_hex = hex_parse(text, &bytes);
    ASSERT_CMP(bytes.len * 2, ==, is_hex ? text.len : 0);
    ASSERT(hex_parse_id(text, &id) == (bytes.len == sizeof(id)));
    hex_append(&again, slice_from_buf(&bytes));
    if (is_hex) ASSERT(hex_is_lower_case(text) == slice_equal(text, slice_from_buf(&again)));
    if (hex_read_escape(text, &byte)) hex_append_escape(&again, byte);
    ASSERT(again.len == 0 ||
           strncasecmp(buf_text(&again), (const char *)text.data, again.len) == 0);
    buf_done(&bytes);
    buf_done(&again);
}

/* The spare bits of the last group need not be zero. */
static void check_base64(struct slice text) {
    struct buf bytes = {0}, again = {0};
    const bool is_base64 = base64_parse(text, &bytes);
    base64_append(&again, slice_from_buf(&bytes));
    ASSERT_CMP(again.len, ==, is_base64 ? text.len : 0);
    ASSERT(slice_has_prefix(text, slice_make(again.data, bytes.len / 3 * 4)));
    buf_done(&bytes);
    buf_done(&again);
}

static void check_json(struct slice text) {
    size_t at = 0;
    for (struct slice rest = text; rest.len > 0;) {
        const struct slice token = json_take_token(&rest);
        ASSERT(token.data == text.data + at && token.len > 0 && token.len <= text.len - at);
        ASSERT(token.len == 1 || token.data[0] == '"' || json_token_is_number(token));
        at += token.len;
    }
    ASSERT_CMP(at, ==, text.len);
    const enum json_escapes strict = json_check_escapes(text, false);
    const enum json_escapes lenient = json_check_escapes(text, true);
    ASSERT(lenient != JSON_ESCAPES_ZERO && (strict == lenient || strict == JSON_ESCAPES_ZERO));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    check_hex(slice_make(data, size));
    check_base64(slice_make(data, size));
    check_json(slice_make(data, size));
    return 0;
}
