#include "cmd/rows/json_row.h"

#include <ctype.h>

#include "base/assert.h"
#include "base/config/config_text.h"
#include "base/hex.h"
#include "base/json.h"
#include "base/json_scan.h"
#include "cmd/kv/kv.h"
#include "cmd/rows/mongo_id.h"

#define EXPECTED "each line must be {\"key\":\"...\",\"value\":\"...\"}"
#define ONE_OBJECT "each line must be one JSON object"
#define NAME_SHOWN_BYTES 40u

void json_row_append(struct buf *out, const struct json_row_view *row, bool hex) {
    cJSON *object = json_object();
    json_add_bytes(object, "key", row->key, hex);
    json_add_bytes(object, "value", row->value, hex);
    if (row->version > 0) json_add_u64(object, "version", row->version);
    if (row->deadline_ms > 0) json_add_u64(object, JSON_ROW_DEADLINE_NAME, row->deadline_ms);
    json_print_take(out, object);
    buf_append_byte(out, '\n');
}

void json_row_append_with_version(struct buf *out, struct slice key, struct slice value,
                                  uint64_t version, bool hex) {
    json_row_append(out, &(struct json_row_view){.key = key, .value = value, .version = version},
                    hex);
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

static enum status check_escapes(struct slice line, bool zero_allowed, struct buf *error) {
    const enum json_escapes escapes = json_check_escapes(line, zero_allowed);
    if (escapes == JSON_ESCAPES_BROKEN)
        return refuse(error, "\\u needs four hexadecimal digits; a backslash is \\\\");
    if (escapes == JSON_ESCAPES_ZERO)
        return refuse(error, "text cannot hold \\u0000; give the bytes as key_hex or value_hex");
    return STATUS_OK;
}

static enum status parse_object(struct slice line, bool zero_allowed, struct buf *error,
                                cJSON **ret_object) {
    size_t first = skip_blanks(line, 0);
    if (first == line.len) return STATUS_NOT_FOUND;
    if (!json_is_text(line))
        return refuse(error, "it is not UTF-8; give --encoding with a name of `iconv -l`, or give "
                             "the bytes as key_hex or value_hex");
    if (line.data[first] == '[')
        return refuse(error, "it begins an array, but " ONE_OBJECT "; `jq -c '.[]'` converts it");
    if (line.data[first] != '{')
        return refuse(error, "it is not a JSON object; " EXPECTED ", or give --format csv or tsv");
    if (check_escapes(line, zero_allowed, error) != STATUS_OK) return STATUS_INVALID;
    const char *text = (const char *)line.data, *end = text;
    cJSON *object = cJSON_ParseWithLengthOpts(text, line.len, &end, false);
    size_t stop = (size_t)(end - text);
    if (object && skip_blanks(line, stop) == line.len) {
        *ret_object = object;
        return STATUS_OK;
    }
    buf_printf(error, "%s at byte %zu; " ONE_OBJECT ", which `jq -c .` produces from other layouts",
               object ? "text follows the object" : "the JSON is broken or cut off", stop + 1);
    cJSON_Delete(object);
    return STATUS_INVALID;
}

enum status json_row_parse_object(struct slice line, struct buf *error, cJSON **ret_object) {
    return parse_object(line, false, error, ret_object);
}

/* ---- its members ---- */

struct field {
    const char *name, *hex_name;
    struct buf *bytes;
    bool found;
    enum json_key_type type;
};

static bool names(const struct field *field, const cJSON *member) {
    return !strcmp(member->string, field->name) || !strcmp(member->string, field->hex_name);
}

/* The value of member number `index` of a valid object, as it is written. */
static struct slice source_of_member(struct slice line, size_t index) {
    size_t at = 0, depth = 0, start = 0;
    for (struct slice rest = line; rest.len > 0; at += json_take_token(&rest).len) {
        const uint8_t byte = rest.data[0];
        if (start > 0 && depth == 1 && (byte == ',' || byte == '}')) break;
        if (byte == '{' || byte == '[') depth++;
        if (byte == '}' || byte == ']') depth--;
        if (byte == ':' && depth == 1 && index-- == 0) start = at + 1;
    }
    return config_text_trim(slice_make(line.data + start, at - start));
}

/* The digits as they are written, since cJSON keeps only a double. Empty: it is no whole number. */
static struct slice whole_number(struct slice source) {
    size_t sign = slice_has_prefix(source, SLICE_LITERAL("-")), len = sign;
    while (len < source.len && isdigit(source.data[len]))
        len++;
    return len > sign && len == source.len ? source : SLICE_EMPTY;
}

static enum status take_member(struct field *field, const cJSON *member, struct slice number,
                               struct buf *error) {
    if (field->found) {
        buf_printf(error, "it has two of \"%s\" and \"%s\"; give one", field->name,
                   field->hex_name);
        return STATUS_INVALID;
    }
    bool is_hex = strcmp(member->string, field->hex_name) == 0;
    if (!cJSON_IsString(member) && (is_hex || number.len == 0)) {
        buf_printf(error, "\"%s\" is not a string; put it in quotes", member->string);
        return STATUS_INVALID;
    }
    struct slice text = cJSON_IsString(member) ? slice_from_text(member->valuestring) : number;
    field->found = true;
    field->type = cJSON_IsString(member) ? JSON_KEY_TEXT : JSON_KEY_INTEGER;
    if (is_hex) field->type = JSON_KEY_BYTES;
    buf_clear(field->bytes);
    if (!is_hex) {
        buf_append(field->bytes, text);
    } else if (!hex_parse(text, field->bytes)) {
        buf_printf(error, "\"%s\" is not hexadecimal (pairs of 0-9 and a-f)", field->hex_name);
        return STATUS_INVALID;
    }
    return STATUS_OK;
}

static uint64_t version_of(struct slice line, const cJSON *member, size_t index) {
    txn_amount number;
    const struct slice text = cJSON_IsString(member) ? slice_from_text(member->valuestring)
                                                     : source_of_member(line, index);
    return txn_amount_parse(text, &number) && number > 0 && number <= INT64_MAX ? (uint64_t)number
                                                                                : 0;
}

enum status json_row_set_deadline(struct json_row *row, struct slice text, struct buf *error) {
    txn_amount number = 0;
    text = config_text_trim(text);
    /* A data frame writes whole numbers so if their column has gaps. */
    if (text.len > 2 && memcmp(text.data + text.len - 2, ".0", 2) == 0) text.len -= 2;
    if ((text.len > 0 && !txn_amount_parse(text, &number)) ||
        (number != 0 && (number < TXN_DEADLINE_MS_MIN || number > TXN_DEADLINE_MS_MAX)))
        return refuse(
            error, JSON_ROW_DEADLINE_NAME
            " must be a time in milliseconds since 1970, "
            "with all its digits, such as 1798761600000; leave it empty for a permanent key");
    row->deadline_ms = (uint64_t)number;
    return STATUS_OK;
}

static enum status take_deadline(struct json_row *row, const cJSON *member, struct slice source,
                                 struct buf *error) {
    if (row->names_deadline)
        return refuse(error, "it has \"" JSON_ROW_DEADLINE_NAME "\" twice; give one");
    row->names_deadline = true;
    if (cJSON_IsNull(member)) return STATUS_OK;
    return json_row_set_deadline(
        row, cJSON_IsString(member) ? slice_from_text(member->valuestring) : source, error);
}

static enum status refuse_member(const cJSON *member, struct buf *error) {
    buf_printf(error, "\"");
    json_append_escaped(error,
                        slice_make(member->string, strnlen(member->string, NAME_SHOWN_BYTES)));
    return refuse(error, "\" is not known; " EXPECTED
                         ", or name the key of whole documents with --key-column");
}

static enum status check_size(const char *name, size_t len, size_t bytes_min, size_t bytes_max,
                              struct buf *error) {
    if (len >= bytes_min && len <= bytes_max) return STATUS_OK;
    buf_printf(error, "the %s has %zu bytes; it must have %zu to %zu", name, len, bytes_min,
               bytes_max);
    return STATUS_INVALID;
}

void json_row_set_key_part(struct json_row *row, uint32_t index, struct slice bytes,
                           enum json_key_type type) {
    ASSERT_CMP(index, <, JSON_KEY_PARTS_MAX);
    if (index == 0) {
        buf_clear(&row->key);
    } else {
        row->leading[index - 1] = (struct json_key_part){(uint32_t)row->key.len, row->key_type};
        buf_append_byte(&row->key, JSON_KEY_SEPARATOR);
    }
    buf_append(&row->key, bytes);
    row->leading_count = index;
    row->key_type = type;
}

static bool has_empty_key_part(const struct json_row *row) {
    size_t start = 0;
    for (uint32_t i = 0; i < row->leading_count; start = row->leading[i++].end + 1)
        if (row->leading[i].end == start) return true;
    return row->leading_count > 0 && row->key.len == start;
}

enum status json_row_check(const struct json_row *row, struct buf *error) {
    if (has_empty_key_part(row))
        return refuse(error, "a column of the key is empty; fill it, or remove the row");
    enum status status = check_size("key", row->key.len, 1, TXN_KEY_BYTES_MAX, error);
    if (status != STATUS_OK) return status;
    status = check_size("value", row->value.len, 0, TXN_VALUE_BYTES_MAX, error);
    if (status != STATUS_OK && row->value.len <= TXN_TRACKED_VALUE_BYTES_MAX)
        buf_printf(error, " (if the etcd gateway stored it, move it with `flotilla backup`)");
    return status;
}

enum status json_row_parse(struct slice line, struct json_row *row, struct buf *error) {
    struct field key = {"key", "key_hex", &row->key}, value = {"value", "value_hex", &row->value};
    cJSON *object;
    enum status status = parse_object(line, false, error, &object);
    if (status != STATUS_OK) return status;
    size_t index = 0;
    row->version = row->deadline_ms = 0;
    row->names_deadline = false;
    for (const cJSON *member = object->child; member && status == STATUS_OK;
         member = member->next, index++) {
        struct field *field = names(&key, member) ? &key : names(&value, member) ? &value : NULL;
        struct slice number = field && cJSON_IsNumber(member)
                                  ? whole_number(source_of_member(line, index))
                                  : SLICE_EMPTY;
        if (field)
            status = take_member(field, member, number, error);
        else if (strcmp(member->string, "version") == 0)
            row->version = version_of(line, member, index);
        else if (strcmp(member->string, JSON_ROW_DEADLINE_NAME) == 0)
            status = take_deadline(row, member, source_of_member(line, index), error);
        else
            status = refuse_member(member, error);
    }
    cJSON_Delete(object);
    if (status != STATUS_OK) return status;
    row->key_type = key.type;
    row->leading_count = 0;
    if (key.found && value.found) return json_row_check(row, error);
    buf_printf(error, "it has no \"%s\"; " EXPECTED, key.found ? value.name : key.name);
    return STATUS_INVALID;
}

/* ---- documents ---- */

/* A top-level member, and how it is written. */
struct found_field {
    const cJSON *member;
    struct slice source;
};

/* `role` is "key" or "value". */
static enum status find_field(struct slice line, const cJSON *object, const char *name,
                              const char *role, struct buf *error, struct found_field *field) {
    size_t index = 0, found = 0;
    for (const cJSON *member = object->child; member; member = member->next, index++)
        if (strcmp(member->string, name) == 0 && ++found == 1)
            *field = (struct found_field){member, source_of_member(line, index)};
    if (found == 1) return STATUS_OK;
    if (found == 0)
        buf_printf(error,
                   "it has no \"%s\"; --%s-column names a top-level field, in its exact spelling",
                   name, role);
    else
        buf_printf(error, "it has \"%s\" more than once; remove all but one", name);
    return STATUS_INVALID;
}

static enum status take_key(struct slice line, const cJSON *object, const char *name,
                            struct json_row *row, struct buf *error) {
    struct found_field key = {0};
    if (find_field(line, object, name, "key", error, &key) != STATUS_OK ||
        check_escapes(key.source, false, error) != STATUS_OK)
        return STATUS_INVALID;
    if (cJSON_IsString(key.member)) {
        buf_assign(&row->key, slice_from_text(key.member->valuestring));
        row->key_type = JSON_KEY_TEXT;
        return STATUS_OK;
    }
    if (mongo_id_take_number(key.source, row) || mongo_id_take(key.member, row)) return STATUS_OK;
    buf_printf(error,
               "the key \"%s\" must be a string, a whole number or an id such as MongoDB's $oid; "
               "`jq -c '.[\"%s\"] |= tostring'` makes text of it",
               name, name);
    return STATUS_INVALID;
}

static enum status take_keys(struct slice line, const cJSON *object, const char *names,
                             struct json_row *row, struct buf *error) {
    row->leading_count = 0;
    if (!strchr(names, ',') || cJSON_GetObjectItemCaseSensitive(object, names))
        return take_key(line, object, names, row, error);
    struct json_row part = {0};
    struct buf name = {0};
    enum status status = STATUS_OK;
    struct slice rest = slice_from_text(names);
    for (uint32_t i = 0; status == STATUS_OK && rest.len > 0; i++) {
        buf_assign(&name, config_text_trim(slice_next_item(&rest)));
        status = take_key(line, object, buf_text(&name), &part, error);
        if (status == STATUS_OK)
            json_row_set_key_part(row, i, slice_from_buf(&part.key), part.key_type);
    }
    buf_done(&name);
    json_row_done(&part);
    return status;
}

static enum status take_value(struct slice line, const cJSON *object, const char *name,
                              struct json_row *row, struct buf *error) {
    struct found_field value = {0};
    if (find_field(line, object, name, "value", error, &value) != STATUS_OK) return STATUS_INVALID;
    const char *text = cJSON_GetStringValue(value.member);
    buf_assign(&row->value, text ? slice_from_text(text) : value.source);
    return text ? check_escapes(value.source, false, error) : STATUS_OK;
}

enum status json_row_parse_document(struct slice line, struct json_fields fields,
                                    struct json_row *row, struct buf *error) {
    cJSON *object;
    enum status status = parse_object(line, true, error, &object);
    if (status != STATUS_OK) return status;
    row->version = row->deadline_ms = 0;
    status = take_keys(line, object, fields.key ? fields.key : "key", row, error);
    if (!fields.value)
        buf_assign(&row->value, config_text_trim(line));
    else if (status == STATUS_OK)
        status = take_value(line, object, fields.value, row, error);
    cJSON_Delete(object);
    return status == STATUS_OK ? json_row_check(row, error) : status;
}

void json_row_done(struct json_row *row) {
    buf_done(&row->key);
    buf_done(&row->value);
}
