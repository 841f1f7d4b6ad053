#include <strings.h>

#include "base/json.h"
#include "cmd/kv/kv.h"
#include "cmd/rows/csv.h"

#define NAME_SHOWN_BYTES 40u
#define UNNAMED_MAX 64u /* the bits of csv_columns.unnamed */

enum role { ROLE_KEY, ROLE_VALUE, ROLE_OTHER };

static bool is_named(struct slice field, const char *name) {
    return field.len > 0 && field.len == strlen(name) &&
           strncasecmp((const char *)field.data, name, field.len) == 0;
}

static enum role role_of(struct slice field, struct csv_names names, bool *ret_hex) {
    bool key_hex = !names.key && is_named(field, "key_hex");
    bool value_hex = !names.whole && !names.value && is_named(field, "value_hex");
    *ret_hex = key_hex || value_hex;
    if (key_hex || is_named(field, names.key ? names.key : "key")) return ROLE_KEY;
    if (names.whole) return ROLE_OTHER;
    if (value_hex || is_named(field, names.value ? names.value : "value")) return ROLE_VALUE;
    return ROLE_OTHER;
}

bool csv_columns_is_header(const struct csv_record *record, struct csv_names names) {
    bool seen[ROLE_OTHER + 1] = {false}, hex;
    for (size_t i = 0; i < record->count; i++)
        seen[role_of(csv_record_field(record, i), names, &hex)] = true;
    return seen[ROLE_KEY] && (seen[ROLE_VALUE] || names.whole);
}

static enum status refuse_column(struct slice name, const char *problem, struct buf *error) {
    if (name.len > NAME_SHOWN_BYTES) name.len = NAME_SHOWN_BYTES;
    buf_printf(error, "the column \"");
    json_append_escaped(error, name);
    buf_printf(error, "\" %s", problem);
    return STATUS_INVALID;
}

enum status csv_columns_read(const struct csv_record *header, struct csv_names names,
                             struct buf *error, struct csv_columns *ret_columns) {
    struct csv_columns columns = {0};
    const bool may_drop = names.key || names.value || names.whole;
    bool seen[ROLE_OTHER + 1] = {false}, hex;
    for (size_t i = 0; i < header->count; i++) {
        struct slice name = csv_record_field(header, i);
        if (name.len == 0 && i > 0 && i < UNNAMED_MAX && !may_drop)
            columns.unnamed |= UINT64_C(1) << i;
        if (name.len == 0) continue;
        columns.width = i + 1;
        enum role role = role_of(name, names, &hex);
        const bool is_dropped = role == ROLE_OTHER && !names.whole && !is_named(name, "version");
        columns.drops_some |= is_dropped;
        if (is_dropped && !may_drop)
            return refuse_column(name,
                                 "would be dropped; keep it with --whole-rows, or choose the "
                                 "others with --key-column and --value-column",
                                 error);
        if (role == ROLE_OTHER) continue;
        if (seen[role]) return refuse_column(name, "appears twice; remove one", error);
        seen[role] = true;
        *(role == ROLE_KEY ? &columns.key : &columns.value) = (struct csv_column){i, hex};
    }
    columns.fields_max = columns.width > 2 ? header->count : SIZE_MAX;
    *ret_columns = columns;
    return STATUS_OK;
}

static enum status check_width(const struct csv_columns *columns, const struct csv_record *record,
                               struct buf *error) {
    bool too_many = record->count > columns->fields_max;
    for (size_t i = columns->width; i < record->count && !too_many; i++)
        too_many = csv_record_field(record, i).len > 0;
    /* The missing field may be one before the value, which would then come from another column. */
    bool too_few = record->count < columns->width;
    if (!too_many && !too_few) return STATUS_OK;
    buf_printf(error, "it has %zu field%s instead of %zu; %s", record->count,
               record->count == 1 ? "" : "s", columns->width,
               too_many ? "put text that holds the delimiter in quotes"
                        : "an empty value needs its delimiter too");
    if (record->count == 1) buf_printf(error, ", and --delimiter names another");
    return STATUS_INVALID;
}

static enum status check_unnamed(const struct csv_columns *columns, const struct csv_record *record,
                                 struct buf *error) {
    for (size_t i = 0; i < columns->width && i < UNNAMED_MAX; i++) {
        if (!(columns->unnamed >> i & 1) || csv_record_field(record, i).len == 0) continue;
        buf_printf(error,
                   "field %zu has no name and would be dropped; if that is intended, choose the "
                   "others with --key-column and --value-column",
                   i + 1);
        return STATUS_INVALID;
    }
    return STATUS_OK;
}

static enum status take_field(const struct csv_record *record, struct csv_column column,
                              struct buf *bytes, struct buf *error) {
    struct slice text = csv_record_field(record, column.index);
    buf_clear(bytes);
    if (column.hex ? kv_parse_hex(text, bytes) : json_is_text(text)) {
        if (!column.hex) buf_append(bytes, text);
        return STATUS_OK;
    }
    if (!column.hex && memchr(text.data, 0, text.len)) {
        buf_printf(error,
                   "field %zu has a zero byte; give such bytes in a column key_hex or value_hex",
                   column.index + 1);
        return STATUS_INVALID;
    }
    buf_printf(
        error, "field %zu is not %s", column.index + 1,
        column.hex
            ? "hexadecimal (pairs of 0-9 and a-f)"
            : "UTF-8; give --encoding, such as windows-1252, or save the file as \"CSV UTF-8\"");
    return STATUS_INVALID;
}

enum status csv_columns_take_row(const struct csv_columns *columns, const struct csv_record *record,
                                 struct slice whole_names, struct json_row *row,
                                 struct buf *error) {
    row->key_type = columns->key.hex ? JSON_KEY_BYTES : JSON_KEY_TEXT;
    enum status status = check_width(columns, record, error);
    if (status == STATUS_OK) status = check_unnamed(columns, record, error);
    if (status == STATUS_OK) status = take_field(record, columns->key, &row->key, error);
    if (status == STATUS_OK)
        status = whole_names.len > 0 ? csv_whole_take_row(record, whole_names, &row->value, error)
                                     : take_field(record, columns->value, &row->value, error);
    return status == STATUS_OK ? json_row_check(row, error) : status;
}
