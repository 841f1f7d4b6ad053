#include <stdlib.h>

#include "base/json.h"
#include "base/memory.h"
#include "cmd/rows/csv.h"

#define NO_NAME "\"\""
#define NAME_SHOWN_BYTES 40
#define NAMES_COMPARED_MAX 64U

static void append_string(struct buf *out, struct slice text) {
    buf_append_byte(out, '"');
    for (size_t i = 0; i < text.len; i++) {
        const uint8_t byte = text.data[i];
        if (byte == '"' || byte == '\\') buf_append_byte(out, '\\');
        if (byte >= ' ')
            buf_append_byte(out, byte);
        else if (byte == '\n' || byte == '\r' || byte == '\t')
            buf_printf(out, "\\%c", byte == '\n' ? 'n' : byte == '\r' ? 'r' : 't');
        else
            buf_printf(out, "\\u%04x", byte);
    }
    buf_append_byte(out, '"');
}

static enum status check_text(const struct csv_record *record, size_t index, struct buf *error) {
    const struct slice text = csv_record_field(record, index);
    if (json_is_text(text)) return STATUS_OK;
    buf_printf(error, "field %zu %s", index + 1,
               memchr(text.data, 0, text.len)
                   ? "has a zero byte, which a whole row cannot hold; remove it"
                   : "is not UTF-8; give --encoding, such as windows-1252, or save the file as "
                     "\"CSV UTF-8\"");
    return STATUS_INVALID;
}

/* Spreadsheets add empty fields behind the last column. */
static size_t width_of(const struct csv_record *record) {
    size_t width = record->count;
    while (width > 0 && csv_record_field(record, width - 1).len == 0)
        width--;
    return width;
}

static void append_names(const struct csv_record *header, struct buf *names) {
    const size_t width = width_of(header);
    for (size_t i = 0; i < width; i++) {
        append_string(names, csv_record_field(header, i));
        buf_append_byte(names, 0);
    }
}

static int compare_slices(const void *a, const void *b) {
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

/* Empty: there is none. */
static struct slice repeated_name(const struct csv_record *header) {
    if (header->count < 2) return SLICE_EMPTY;
    struct slice *names = NULL, repeated = SLICE_EMPTY;
    size_t cap = 0;
    MEMORY_RESERVE(names, cap, header->count);
    for (size_t i = 0; i < header->count; i++)
        names[i] = csv_record_field(header, i);
    qsort(names, header->count, sizeof(*names), compare_slices);
    for (size_t i = 1; i < header->count && repeated.len == 0; i++)
        if (slice_equal(names[i - 1], names[i])) repeated = names[i];
    memory_free(names);
    return repeated;
}

enum status csv_whole_read_names(const struct csv_record *header, struct buf *names,
                                 struct buf *error) {
    for (size_t i = 0; i < header->count; i++)
        if (check_text(header, i, error) != STATUS_OK) return STATUS_INVALID;
    struct slice repeated = repeated_name(header);
    if (repeated.len == 0) {
        append_names(header, names);
        return STATUS_OK;
    }
    if (repeated.len > NAME_SHOWN_BYTES) repeated.len = NAME_SHOWN_BYTES;
    buf_printf(error, "the column \"");
    json_append_escaped(error, repeated);
    buf_printf(error, "\" appears twice; rename one");
    return STATUS_INVALID;
}

bool csv_whole_is_header(const struct csv_record *record, struct slice names) {
    struct buf own = {0};
    append_names(record, &own);
    const bool is_same = slice_equal(slice_from_buf(&own), names);
    buf_done(&own);
    return is_same;
}

bool csv_whole_shares_names(const struct csv_record *record, struct slice names) {
    struct buf own = {0};
    append_names(record, &own);
    size_t shared = 0;
    for (size_t i = 0, at = 0; i < NAMES_COMPARED_MAX && at < names.len && own.len > 0; i++) {
        const char *name = (const char *)names.data + at;
        const size_t len = strlen(name) + 1;
        shared += strcmp(name, NO_NAME) != 0 && memmem(own.data, own.len, name, len) != NULL;
        at += len;
    }
    buf_done(&own);
    return shared > 1;
}

enum status csv_whole_take_row(const struct csv_record *record, struct slice names,
                               struct buf *value, struct buf *error) {
    buf_assign(value, SLICE_LITERAL("{"));
    for (size_t i = 0, at = 0; at < names.len; i++) {
        const struct slice name = slice_from_text((const char *)names.data + at);
        const struct slice text = csv_record_field(record, i);
        const bool has_name = !slice_equal(name, SLICE_LITERAL(NO_NAME));
        at += name.len + 1;
        if (!has_name && text.len == 0) continue;
        if (!has_name && i > 0) {
            buf_printf(error, "field %zu has no name; give its column one in the header", i + 1);
            return STATUS_INVALID;
        }
        if (check_text(record, i, error) != STATUS_OK) return STATUS_INVALID;
        if (value->len > 1) buf_append_byte(value, ',');
        buf_append(value, name);
        buf_append_byte(value, ':');
        append_string(value, text);
    }
    buf_append_byte(value, '}');
    return STATUS_OK;
}
