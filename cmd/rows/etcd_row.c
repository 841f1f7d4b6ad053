#include "cmd/rows/etcd_row.h"

#include <ctype.h>

#include "base/text/byte_order_mark.h"
#include "layers/etcd/import/answers.h"

static const cJSON *member(const cJSON *object, const char *name) {
    return cJSON_GetObjectItemCaseSensitive(object, name);
}

static bool begins_without_blanks(struct slice text, const char *prefix) {
    for (size_t at = 0; at < text.len && *prefix; at++)
        if (!isspace(text.data[at]) && text.data[at] != (uint8_t)*prefix++) return false;
    return !*prefix;
}

/* Fields of the header that are zero are left out. */
bool etcd_row_begins_dump(struct slice start) {
    start = line_without_mark(start);
    return begins_without_blanks(start, "{\"header\":{\"cluster_id\":") ||
           begins_without_blanks(start, "{\"header\":{\"revision\":");
}

static bool is_row(const cJSON *object) {
    return member(object, "key") && member(object, "create_revision") &&
           member(object, "mod_revision");
}

bool etcd_row_recognizes(struct slice line) {
    struct buf ignored = {0}; /* a line that is malformed is no such row */
    cJSON *object = NULL;
    const bool is = json_row_parse_object(line, &ignored, &object) == STATUS_OK && is_row(object);
    cJSON_Delete(object);
    buf_done(&ignored);
    return is;
}

/* An empty value is left out. */
static enum status decode(const cJSON *object, const char *name, struct buf *out,
                          struct buf *error) {
    struct arena arena = {0};
    struct slice bytes = SLICE_EMPTY;
    const bool is_decoded = etcd_source_decode_base64(member(object, name), &arena, &bytes);
    buf_assign(out, bytes);
    arena_done(&arena);
    if (is_decoded) return STATUS_OK;
    buf_printf(error,
               "\"%s\" is not base64; if it is decoded already, give --key-column key "
               "--value-column value in place of --format etcd",
               name);
    return STATUS_INVALID;
}

enum status etcd_row_parse(struct slice line, struct json_row *row, bool *has_lease,
                           struct buf *error) {
    cJSON *object;
    enum status status = json_row_parse_object(line, error, &object);
    if (status != STATUS_OK) return status;
    if (!member(object, "key")) {
        buf_printf(error, "%s",
                   member(object, "header") ? ETCD_ROW_ADVICE_ON_DUMP
                                            : "it has no \"key\", so it is no row of etcd; leave "
                                              "out --format etcd");
        status = STATUS_INVALID;
    }
    if (status == STATUS_OK) status = decode(object, "key", &row->key, error);
    if (status == STATUS_OK) status = decode(object, "value", &row->value, error);
    if (member(object, "lease")) *has_lease = true;
    cJSON_Delete(object);
    if (status != STATUS_OK) return status;
    row->version = row->deadline_ms = 0;
    row->key_type = json_is_text(slice_from_buf(&row->key)) ? JSON_KEY_TEXT : JSON_KEY_BYTES;
    return json_row_check(row, error);
}
