#include "cmd/top/top.h"

#include <locale.h>
#include <wchar.h>

#include "base/hex.h"
#include "base/printable.h"
#include "base/tuple.h"
#include "layers/console/parameters.h"
#include "range/activity.h"
#include "range/protocol/key_group.h"

#define WIDEST_COLUMNS 2u
#define HEADING_COLUMNS 80
#define OWN_ROWS "(idempotency keys, leases and holds)"

void top_append_text(struct buf *out, const char *escaped) {
    struct buf bytes = {0};
    for (const char *at = escaped; *at;) {
        uint8_t byte;
        if (hex_read_escape(slice_make(at, strnlen(at, HEX_ESCAPE_BYTES)), &byte) && byte >= 0x80) {
            buf_append_byte(&bytes, byte);
            at += HEX_ESCAPE_BYTES;
        } else {
            buf_append_byte(&bytes, (uint8_t)*at++);
        }
    }
    printable_append(out, slice_from_buf(&bytes));
    buf_done(&bytes);
}

/* The heat map cuts long keys, so all reserved ones (txn/reserved.h) count as one run of 0xff. */
static bool is_reserved(const char *escaped) {
    static const char byte[] = "\\xff";
    size_t count = 0;
    for (; strncmp(escaped, byte, strlen(byte)) == 0; escaped += strlen(byte))
        count++;
    return count >= RANGE_ACTIVITY_RESERVED_BYTES;
}

bool top_append_tuple(struct buf *out, const char *escaped) {
    struct buf key = {0};
    const bool is_tuple = console_unescape(escaped, &key) && tuple_is_likely(slice_from_buf(&key));
    if (is_tuple) tuple_format(out, slice_from_buf(&key));
    buf_done(&key);
    return is_tuple;
}

/* A key that fills a sample may have been cut, even between two elements. */
static bool is_whole_tuple(struct slice key) {
    struct tuple_reader reader = {.rest = key};
    struct tuple_element element;
    while (tuple_next(&reader, &element)) {
    }
    return reader.rest.len == 0 && reader.depth == 0 && key.len < KEY_COUNT_BYTES_MAX;
}

bool top_append_quotable_group(struct buf *out, const char *escaped) {
    struct buf key = {0};
    const size_t start = out->len;
    bool is_quotable = console_unescape(escaped, &key) && key.len > 0 &&
                       range_key_tuple_group_len(slice_from_buf(&key)) > 0 &&
                       is_whole_tuple(slice_from_buf(&key));
    if (is_quotable) tuple_format(out, slice_from_buf(&key));
    buf_done(&key);
    for (size_t i = start; is_quotable && i < out->len; i++)
        is_quotable = out->data[i] != '\'' && out->data[i] <= '~';
    if (!is_quotable) out->len = start;
    return is_quotable;
}

void top_append_key(struct buf *out, const char *escaped) {
    if (top_append_tuple(out, escaped)) return;
    top_append_text(out, is_reserved(escaped) ? OWN_ROWS : escaped);
}

void top_print_heading(struct buf *out, bool colour, const char *text) {
    if (colour)
        buf_printf(out, "\n\033[7m%-*s\033[0m\n", HEADING_COLUMNS, text);
    else
        buf_printf(out, "\n%s\n", text);
}

/* A character that the locale does not know counts as wide, so that a line never overflows. */
static uint32_t columns_of(uint32_t code_point) {
    int columns = wcwidth((wchar_t)code_point);
    return columns < 0 ? WIDEST_COLUMNS : (uint32_t)columns;
}

static size_t fit(struct slice line, uint32_t columns) {
    bool in_colour = false;
    size_t at = 0;
    while (at < line.len) {
        uint32_t code_point = 0;
        size_t len = slice_decode_utf8(slice_make(line.data + at, line.len - at), &code_point);
        in_colour = in_colour || code_point == '\033';
        uint32_t width = in_colour ? 0 : columns_of(code_point);
        if (len == 0 || width > columns) break;
        if (code_point == 'm') in_colour = false;
        columns -= width;
        at += len;
    }
    return at;
}

size_t top_fitting_bytes(struct slice line, uint32_t columns) {
    locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    if (!utf8) return fit(line, columns);
    locale_t before = uselocale(utf8);
    size_t len = fit(line, columns);
    uselocale(before);
    freelocale(utf8);
    return len;
}
