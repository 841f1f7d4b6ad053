#include "cmd/json_row.h"

#include <ctype.h>

#include "base/json.h"
#include "cmd/kv.h"

#define EXPECTED "a line is {\"key\":\"...\",\"value\":\"...\"}"
#define NAME_SHOWN_BYTES 40u

void json_row_append(struct buf *out, struct slice key, struct slice value, bool hex) {
    cJSON *object = json_object();
    json_add_bytes(object, "key", key, hex);
    json_add_bytes(object, "value", value, hex);
    json_print_take(out, object);
    buf_append_byte(out, '\n');
}

static enum status refuse(struct buf *error, const char *sentence) {
    buf_printf(error, "%s", sentence);
    return STATUS_INVALID;
}

/* ---- the line ---- */

static size_t skip_blanks(struct slice line, size_t at) {
    while (at < line.len &&
           (line.data[at] == ' ' || line.data[at] == '\t' || line.data[at] == '\r'))
        at++;
    return at;
}

/* cJSON's strings end at a zero, and it reads \u with anything but four digits as one. */
static enum status check_escapes(struct slice line, struct buf *error) {
    for (size_t at = 0; at + 1 < line.len; at++) {
        if (line.data[at] != '\\' || line.data[++at] != 'u') continue;
        const uint8_t *digits = line.data + at + 1;
        size_t count = 0;
        while (count < 4 && at + 1 + count < line.len && isxdigit(digits[count]))
            count++;
        if (count < 4)
            return refuse(error, "\\u needs four hexadecimal digits; a backslash is \\\\");
        if (memcmp(digits, "0000", 4) == 0)
            return refuse(error,
                          "text cannot hold \\u0000; give the bytes as key_hex or value_hex");
    }
    return STATUS_OK;
}

static enum status parse_object(struct slice line, struct buf *error, cJSON **ret_object) {
    size_t first = skip_blanks(line, 0);
    if (first == line.len) return STATUS_NOT_FOUND;
    if (!json_is_text(line))
        return refuse(error, "it is not UTF-8; convert the file with iconv, or give the bytes as "
                             "key_hex or value_hex");
    if (line.data[first] == '[')
        return refuse(error, "it begins an array, but " EXPECTED "; `jq -c '.[]'` converts it");
    if (line.data[first] != '{') return refuse(error, "it is no JSON object; " EXPECTED);
    if (check_escapes(line, error) != STATUS_OK) return STATUS_INVALID;
    const char *text = (const char *)line.data, *end = text;
    cJSON *object = cJSON_ParseWithLengthOpts(text, line.len, &end, false);
    size_t stop = (size_t)(end - text);
    if (object && skip_blanks(line, stop) == line.len) {
        *ret_object = object;
        return STATUS_OK;
    }
    buf_printf(error, "%s at byte %zu; " EXPECTED ", which `jq -c .` makes of other layouts",
               object ? "more follows the object" : "the JSON is broken or cut off", stop + 1);
    cJSON_Delete(object);
    return STATUS_INVALID;
}

/* ---- its members ---- */

struct field {
    const char *name, *hex_name;
    size_t bytes_min, bytes_max;
    struct buf *bytes;
    bool found;
};

static bool names(const struct field *field, const cJSON *member) {
    return !strcmp(member->string, field->name) || !strcmp(member->string, field->hex_name);
}

static enum status take_member(struct field *field, const cJSON *member, struct buf *error) {
    if (field->found) {
        buf_printf(error, "it has two of \"%s\" and \"%s\"; give one", field->name,
                   field->hex_name);
        return STATUS_INVALID;
    }
    if (!cJSON_IsString(member)) {
        buf_printf(error, "\"%s\" is no string; put it in quotes", member->string);
        return STATUS_INVALID;
    }
    struct slice text = slice_from_text(member->valuestring);
    field->found = true;
    buf_clear(field->bytes);
    if (strcmp(member->string, field->name) == 0) {
        buf_append(field->bytes, text);
    } else if (!kv_parse_hex(text, field->bytes)) {
        buf_printf(error, "\"%s\" is not hexadecimal (pairs of 0-9 and a-f)", field->hex_name);
        return STATUS_INVALID;
    }
    return STATUS_OK;
}

static enum status refuse_member(const cJSON *member, struct buf *error) {
    buf_printf(error, "\"");
    json_append_escaped(error,
                        slice_make(member->string, strnlen(member->string, NAME_SHOWN_BYTES)));
    return refuse(error, "\" is not known; " EXPECTED);
}

static enum status check_field(const struct field *field, struct buf *error) {
    size_t len = field->bytes->len;
    if (!field->found)
        buf_printf(error, "it has no \"%s\"; " EXPECTED, field->name);
    else if (len < field->bytes_min || len > field->bytes_max)
        buf_printf(error, "the %s has %zu bytes; allowed are %zu to %zu", field->name, len,
                   field->bytes_min, field->bytes_max);
    else
        return STATUS_OK;
    return STATUS_INVALID;
}

enum status json_row_parse(struct slice line, struct json_row *row, struct buf *error) {
    struct field key = {"key", "key_hex", 1, TXN_KEY_BYTES_MAX, &row->key};
    struct field value = {"value", "value_hex", 0, TXN_VALUE_BYTES_MAX, &row->value};
    cJSON *object;
    enum status status = parse_object(line, error, &object);
    if (status != STATUS_OK) return status;
    for (const cJSON *member = object->child; member && status == STATUS_OK;
         member = member->next) {
        if (names(&key, member))
            status = take_member(&key, member, error);
        else if (names(&value, member))
            status = take_member(&value, member, error);
        else if (strcmp(member->string, "version") != 0)
            status = refuse_member(member, error);
    }
    cJSON_Delete(object);
    if (status == STATUS_OK) status = check_field(&key, error);
    return status == STATUS_OK ? check_field(&value, error) : status;
}

void json_row_done(struct json_row *row) {
    buf_done(&row->key);
    buf_done(&row->value);
}
