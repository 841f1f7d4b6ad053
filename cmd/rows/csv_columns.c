#include <strings.h>

#include "base/assert.h"
#include "base/config/config_text.h"
#include "base/hex.h"
#include "base/json.h"
#include "cmd/kv/kv.h"
#include "cmd/rows/csv.h"

#define NAME_SHOWN_BYTES 40u
#define UNNAMED_MAX 64u /* the bits of csv_columns.unnamed */

/* What a column is for. A role below these is the number of a part of the key. */
#define ROLE_VALUE JSON_KEY_PARTS_MAX
#define ROLE_DEADLINE (ROLE_VALUE + 1)
#define ROLE_OTHER (ROLE_VALUE + 2)

struct roles {
    struct csv_names names;
    struct slice keys[JSON_KEY_PARTS_MAX];
    uint32_t key_count;
};

static bool is_named(struct slice field, struct slice name) {
    return field.len > 0 && field.len == name.len &&
           strncasecmp((const char *)field.data, (const char *)name.data, field.len) == 0;
}

static struct roles roles_in(const struct csv_record *header, struct csv_names names) {
    struct slice rest = slice_from_text(names.key ? names.key : "key");
    struct roles roles = {names, {rest}, 1};
    if (!memchr(rest.data, ',', rest.len)) return roles;
    for (size_t i = 0; i < header->count; i++)
        if (is_named(csv_record_field(header, i), rest)) return roles;
    for (roles.key_count = 0; rest.len > 0; roles.key_count++) {
        ASSERT_CMP(roles.key_count, <, JSON_KEY_PARTS_MAX);
        roles.keys[roles.key_count] = config_text_trim(slice_next_item(&rest));
    }
    return roles;
}

static uint32_t role_of(struct slice field, const struct roles *roles, bool *ret_hex) {
    const struct csv_names names = roles->names;
    bool key_hex = !names.key && is_named(field, SLICE_LITERAL("key_hex"));
    bool value_hex = !names.whole && !names.value && is_named(field, SLICE_LITERAL("value_hex"));
    *ret_hex = key_hex || value_hex;
    for (uint32_t part = 0; part < roles->key_count; part++)
        if (key_hex || is_named(field, roles->keys[part])) return part;
    if (names.whole) return ROLE_OTHER;
    if (value_hex || is_named(field, slice_from_text(names.value ? names.value : "value")))
        return ROLE_VALUE;
    if (!names.value && is_named(field, SLICE_LITERAL(JSON_ROW_DEADLINE_NAME)))
        return ROLE_DEADLINE;
    return ROLE_OTHER;
}

bool csv_columns_is_header(const struct csv_record *record, struct csv_names names) {
    const struct roles roles = roles_in(record, names);
    bool seen[ROLE_OTHER + 1] = {false}, hex;
    for (size_t i = 0; i < record->count; i++)
        seen[role_of(csv_record_field(record, i), &roles, &hex)] = true;
    for (uint32_t part = 0; part < roles.key_count; part++)
        if (!seen[part]) return false;
    return seen[ROLE_VALUE] || names.whole;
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
    const struct roles roles = roles_in(header, names);
    struct csv_columns columns = {.key_count = roles.key_count};
    const bool may_drop = names.key || names.value || names.whole;
    bool seen[ROLE_OTHER + 1] = {false}, hex;
    for (size_t i = 0; i < header->count; i++) {
        struct slice name = csv_record_field(header, i);
        if (name.len == 0 && i > 0 && i < UNNAMED_MAX && !may_drop)
            columns.unnamed |= UINT64_C(1) << i;
        if (name.len == 0) continue;
        columns.width = i + 1;
        const uint32_t role = role_of(name, &roles, &hex);
        const bool is_dropped = role == ROLE_OTHER && !names.whole;
        if (is_dropped && i < UNNAMED_MAX) columns.unused |= UINT64_C(1) << i;
        if (is_dropped && !names.value && !is_named(name, SLICE_LITERAL("version")))
            return refuse_column(name,
                                 "would be dropped; keep it with --whole-rows, or choose the "
                                 "others with --key-column and --value-column",
                                 error);
        if (role == ROLE_OTHER) continue;
        if (seen[role]) return refuse_column(name, "appears twice; remove one", error);
        seen[role] = true;
        if (role == ROLE_DEADLINE)
            columns.deadline_index = i;
        else
            *(role == ROLE_VALUE ? &columns.value : &columns.keys[role]) =
                (struct csv_column){i, hex};
    }
    columns.has_deadlines = seen[ROLE_DEADLINE];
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
    buf_printf(error, "it has %zu field%s instead of %zu; ", record->count,
               record->count == 1 ? "" : "s", columns->width);
    if (too_many && columns->lacks_header)
        buf_printf(error,
                   "name all columns with --columns and choose the key with --key-column, or ");
    buf_printf(error, "%s",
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
    if (column.hex ? hex_parse(text, bytes) : json_is_text(text)) {
        if (!column.hex) buf_append(bytes, text);
        return STATUS_OK;
    }
    if (!column.hex && memchr(text.data, 0, text.len)) {
        buf_printf(error,
                   "field %zu has a zero byte; give such bytes in a column key_hex or value_hex, "
                   "or give --encoding if the text is not UTF-8",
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

/* The row's value serves as room for each part. */
static enum status take_key(const struct csv_columns *columns, const struct csv_record *record,
                            struct json_row *row, struct buf *error) {
    for (uint32_t i = 0; i < columns->key_count; i++) {
        const struct csv_column column = columns->keys[i];
        if (take_field(record, column, &row->value, error) != STATUS_OK) return STATUS_INVALID;
        json_row_set_key_part(row, i, slice_from_buf(&row->value),
                              column.hex ? JSON_KEY_BYTES : JSON_KEY_TEXT);
    }
    return STATUS_OK;
}

enum status csv_columns_take_row(const struct csv_columns *columns, const struct csv_record *record,
                                 struct slice whole_names, struct json_row *row,
                                 struct buf *error) {
    enum status status = check_width(columns, record, error);
    if (status == STATUS_OK) status = check_unnamed(columns, record, error);
    if (status == STATUS_OK) status = take_key(columns, record, row, error);
    if (status == STATUS_OK)
        status = whole_names.len > 0 ? csv_whole_take_row(record, whole_names, &row->value, error)
                                     : take_field(record, columns->value, &row->value, error);
    row->deadline_ms = 0;
    if (status == STATUS_OK && columns->has_deadlines)
        status =
            json_row_set_deadline(row, csv_record_field(record, columns->deadline_index), error);
    return status == STATUS_OK ? json_row_check(row, error) : status;
}
