#include "base/json.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/hex.h"
#include "base/json_scan.h"

/* ---- writing ---- */

static cJSON *made(cJSON *item) {
    if (!item) fatal("out of memory");
    return item;
}

static cJSON *add(cJSON *parent, const char *name, cJSON *item) {
    bool added = name ? cJSON_AddItemToObject(parent, name, made(item))
                      : cJSON_AddItemToArray(parent, made(item));
    if (!added) fatal("out of memory");
    return item;
}

cJSON *json_object(void) {
    return made(cJSON_CreateObject());
}

cJSON *json_add_object(cJSON *parent, const char *name) {
    return add(parent, name, cJSON_CreateObject());
}

cJSON *json_add_array(cJSON *parent, const char *name) {
    return add(parent, name, cJSON_CreateArray());
}

/* The digits, not cJSON's double: it would write 1e+15. */
static void add_digits(cJSON *parent, const char *name, const char *digits, bool is_exact) {
    add(parent, name, is_exact ? cJSON_CreateRaw(digits) : cJSON_CreateString(digits));
}

void json_add_u64(cJSON *parent, const char *name, uint64_t value) {
    char digits[24];
    snprintf(digits, sizeof(digits), "%" PRIu64, value);
    add_digits(parent, name, digits, value <= JSON_NUMBER_MAX);
}

void json_add_known(cJSON *parent, const char *name, uint64_t value) {
    if (value == UINT64_MAX)
        json_add_null(parent, name);
    else
        json_add_u64(parent, name, value);
}

void json_add_i64(cJSON *parent, const char *name, int64_t value) {
    char digits[24];
    const int64_t max = (int64_t)JSON_NUMBER_MAX;
    snprintf(digits, sizeof(digits), "%" PRId64, value);
    add_digits(parent, name, digits, value >= -max && value <= max);
}

void json_add_decimal(cJSON *parent, const char *name, double value, unsigned decimals) {
    char digits[400]; /* a double has up to 309 digits before the point */
    snprintf(digits, sizeof(digits), "%.*f", (int)decimals, value);
    add(parent, name, cJSON_CreateRaw(digits));
}

void json_add_bool(cJSON *parent, const char *name, bool value) {
    add(parent, name, cJSON_CreateBool(value));
}

void json_add_null(cJSON *parent, const char *name) {
    add(parent, name, cJSON_CreateNull());
}

void json_add_text(cJSON *parent, const char *name, const char *text) {
    add(parent, name, text ? cJSON_CreateString(text) : cJSON_CreateNull());
}

static void add_buf_take(cJSON *parent, const char *name, struct buf *text) {
    json_add_text(parent, name, buf_text(text));
    buf_done(text);
}

void json_append_escaped(struct buf *text, struct slice bytes) {
    for (size_t i = 0; i < bytes.len; i++) {
        uint8_t byte = bytes.data[i];
        if (byte < 0x20 || byte > 0x7e || byte == '"' || byte == '\\')
            hex_append_escape(text, byte);
        else
            buf_append_byte(text, byte);
    }
}

void json_add_escaped(cJSON *parent, const char *name, struct slice bytes) {
    struct buf text = {0};
    json_append_escaped(&text, bytes);
    add_buf_take(parent, name, &text);
}

void json_add_escaped_or_null(cJSON *parent, const char *name, struct slice bytes) {
    if (bytes.len == 0)
        json_add_null(parent, name);
    else
        json_add_escaped(parent, name, bytes);
}

void json_add_hex(cJSON *parent, const char *name, struct slice bytes) {
    struct buf text = {0};
    hex_append(&text, bytes);
    add_buf_take(parent, name, &text);
}

bool json_is_text(struct slice bytes) {
    size_t at = 0;
    while (at < bytes.len) {
        uint32_t code_point;
        size_t len = slice_decode_utf8(slice_make(bytes.data + at, bytes.len - at), &code_point);
        if (len == 0 || bytes.data[at] == 0) return false;
        at += len;
    }
    return true;
}

void json_add_bytes(cJSON *object, const char *name, struct slice bytes, bool hex) {
    struct buf text = {0};
    if (hex || !json_is_text(bytes)) {
        char hex_name[64];
        int len = snprintf(hex_name, sizeof(hex_name), "%s_hex", name);
        ASSERT(len > 0 && (size_t)len < sizeof(hex_name));
        json_add_hex(object, hex_name, bytes);
        return;
    }
    buf_append(&text, bytes);
    add_buf_take(object, name, &text);
}

void json_print_take(struct buf *out, cJSON *object) {
    char *text = cJSON_PrintUnformatted(object);
    if (!text) fatal("out of memory");
    buf_append(out, slice_from_text(text));
    cJSON_free(text);
    cJSON_Delete(object);
}

/* ---- scanning ---- */

bool json_token_is_number(struct slice token) {
    return token.data[0] == '-' || isdigit(token.data[0]);
}

/* A string that is cut off takes all of the text. */
static size_t string_len(struct slice text) {
    for (size_t at = 1; at < text.len; at++) {
        if (text.data[at] == '"') return at + 1;
        if (text.data[at] == '\\') at++;
    }
    return text.len;
}

struct slice json_take_token(struct slice *rest) {
    static const char in_number[] = "0123456789+-.eE";
    ASSERT_CMP(rest->len, >, 0);
    struct slice token = slice_make(rest->data, rest->data[0] == '"' ? string_len(*rest) : 1);
    if (json_token_is_number(token))
        while (token.len < rest->len &&
               memchr(in_number, rest->data[token.len], sizeof(in_number) - 1))
            token.len++;
    *rest = slice_make(rest->data + token.len, rest->len - token.len);
    return token;
}

enum json_escapes json_check_escapes(struct slice text, bool zero_allowed) {
    for (size_t at = 0; at + 1 < text.len; at++) {
        if (text.data[at] != '\\' || text.data[++at] != 'u') continue;
        uint8_t unit[2];
        if (at + 4 >= text.len || !hex_read(slice_make(text.data + at + 1, 4), unit))
            return JSON_ESCAPES_BROKEN;
        if (!zero_allowed && unit[0] == 0 && unit[1] == 0) return JSON_ESCAPES_ZERO;
    }
    return JSON_ESCAPES_SOUND;
}
