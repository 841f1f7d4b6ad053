#include "base/table.h"

#include <inttypes.h>
#include <utf8proc.h>

#include "base/assert.h"
#include "base/tuple.h"

#define GAP 2u
#define INDENT 4u

/* ---- characters ---- */

/* Returns 0 for a character that a terminal may hide, combine, reorder or size as it likes. */
static size_t columns_of(uint32_t code_point) {
    if (code_point <= '~') return code_point >= ' ';
    if (code_point <= 0xff) return code_point > 0xa0 && code_point != 0xad; /* no soft hyphen */
    const utf8proc_property_t *its = utf8proc_get_property((utf8proc_int32_t)code_point);
    const bool is_letter = its->category >= UTF8PROC_CATEGORY_LU &&
                           its->category <= UTF8PROC_CATEGORY_LO &&
                           its->bidi_class == UTF8PROC_BIDI_CLASS_L;
    const bool is_wide_punctuation = its->category == UTF8PROC_CATEGORY_PO && its->charwidth == 2;
    const bool stands_alone = its->boundclass == UTF8PROC_BOUNDCLASS_OTHER ||
                              its->boundclass == UTF8PROC_BOUNDCLASS_LV ||
                              its->boundclass == UTF8PROC_BOUNDCLASS_LVT;
    return (is_letter || is_wide_punctuation) && stands_alone && !its->ignorable ? its->charwidth
                                                                                 : 0;
}

/* Moves one character from `rest` to `out`, which may be NULL, and returns its width. */
static size_t take_character(struct slice *rest, bool quoted, struct buf *out) {
    uint32_t code_point = 0;
    size_t len = slice_decode_utf8(*rest, &code_point), width = len ? columns_of(code_point) : 0;
    if (width == 0 || (quoted && (code_point == '"' || code_point == '\\'))) {
        len = 1;
        width = strlen("\\xHH");
        if (out) buf_printf(out, "\\x%02x", rest->data[0]);
    } else if (out) {
        buf_append(out, slice_make(rest->data, len));
    }
    *rest = slice_make(rest->data + len, rest->len - len);
    return width;
}

static size_t width_of(struct slice text, bool quoted) {
    size_t width = quoted ? 2 : 0;
    while (text.len > 0)
        width += take_character(&text, quoted, NULL);
    return width;
}

/* Returns the width that it has used. The dots stand outside of a key's quotes, so that they cannot
 * be taken for a part of the key. */
static size_t print_within(struct slice text, bool quoted, size_t room, struct buf *out) {
    const char *quote = quoted ? "\"" : "", *dots = quoted ? "\"...\"" : "...";
    size_t whole = width_of(text, quoted), used = 2 * strlen(quote);
    buf_printf(out, "%s", quote);
    if (whole > room) {
        size_t skipped = 0, head = (room + used - strlen(dots)) / 2;
        for (struct slice next = text; used + take_character(&next, quoted, NULL) <= head;)
            used += take_character(&text, quoted, out);
        buf_printf(out, "%s", dots);
        used += strlen(dots);
        while (text.len > 0 && whole + strlen(dots) - skipped > room)
            skipped += take_character(&text, quoted, NULL);
    }
    while (text.len > 0)
        used += take_character(&text, quoted, out);
    buf_printf(out, "%s", quote);
    return used;
}

void table_quote(struct slice key, struct buf *out) {
    (void)print_within(key, true, SIZE_MAX, out); /* nothing is aligned with it */
}

void table_wrap(struct slice text, struct buf *out) {
    size_t used = 0;
    while (text.len > 0) {
        size_t len = 1; /* of the next word, with the blank before it */
        while (len < text.len && text.data[len] != ' ' && text.data[len] != '\n')
            len++;
        bool breaks = text.data[0] == ' ' && used > INDENT &&
                      used + width_of(slice_make(text.data, len), false) > TABLE_WIDTH;
        struct slice next = text;
        size_t width = take_character(&next, false, NULL);
        if (text.data[0] == '\n') {
            buf_append_byte(out, '\n');
            used = 0;
            text = next;
        } else if (breaks || used + width > TABLE_WIDTH) {
            buf_printf(out, "\n%*s", (int)INDENT, "");
            used = INDENT;
            if (breaks) text = next;
        } else {
            used += take_character(&text, false, out);
        }
    }
}

/* ---- tables ---- */

static void end_cell(struct table *table) {
    buf_append(&table->ends, slice_make(&table->bytes.len, sizeof(size_t)));
}

void table_add(struct table *table, struct slice cell) {
    buf_append(&table->bytes, cell);
    end_cell(table);
}

void table_add_number(struct table *table, uint64_t number) {
    if (number == UINT64_MAX)
        buf_append_byte(&table->bytes, '-');
    else
        buf_printf(&table->bytes, "%" PRIu64, number);
    end_cell(table);
}

void table_add_size(struct table *table, uint64_t bytes) {
    if (bytes == UINT64_MAX) {
        table_add_number(table, bytes);
        return;
    }
    const char *unit = "kMGTPE";
    double amount = (double)bytes / 1000;
    for (; amount >= 999.95; unit++)
        amount /= 1000;
    buf_printf(&table->bytes, "%.1f%cB", amount, *unit);
    end_cell(table);
}

static struct slice cell_at(const struct table *table, size_t idx) {
    const size_t *ends = (const void *)table->ends.data;
    size_t start = idx ? ends[idx - 1] : 0;
    return start < ends[idx] ? slice_make(table->bytes.data + start, ends[idx] - start)
                             : SLICE_EMPTY;
}

struct shown_cell {
    struct slice text;
    bool quoted;
};

/* The text of a tuple is valid until `scratch` changes. */
static struct shown_cell show(struct slice cell, enum table_kind kind, struct buf *scratch) {
    if (kind != TABLE_KEY || !tuple_is_likely(cell))
        return (struct shown_cell){.text = cell, .quoted = kind == TABLE_KEY};
    buf_clear(scratch);
    tuple_format(scratch, cell);
    return (struct shown_cell){.text = slice_from_buf(scratch)};
}

/* Returns whether a column had to become narrower than its cells. */
static bool fit(const struct table *table, size_t count, size_t widths[]) {
    struct buf scratch = {0};
    size_t total = 0;
    for (size_t i = 0; i < count; i++) {
        widths[i] = strlen(table->columns[i].header);
        for (size_t idx = i; idx < table->ends.len / sizeof(size_t); idx += count) {
            const struct shown_cell cell =
                show(cell_at(table, idx), table->columns[i].kind, &scratch);
            size_t width = width_of(cell.text, cell.quoted);
            if (width > widths[i]) widths[i] = width;
        }
        total += widths[i] + (i ? GAP : 0);
    }
    buf_done(&scratch);
    bool shortened = total > TABLE_WIDTH;
    for (; total > TABLE_WIDTH; total--) {
        size_t *widest = NULL;
        for (size_t i = 0; i < count; i++)
            if (table->columns[i].kind != TABLE_NUMBER && (!widest || widths[i] > *widest))
                widest = &widths[i];
        if (!widest || *widest <= strlen("\"a\"...\"z\"")) break;
        --*widest;
    }
    return shortened;
}

void table_print_take(struct table *table, struct buf *out) {
    size_t count = 1, cells = table->ends.len / sizeof(size_t), widths[TABLE_COLUMNS_MAX] = {0};
    while (table->columns[count].header)
        count++;
    ASSERT(count <= TABLE_COLUMNS_MAX && cells % count == 0);
    bool shortened = fit(table, count, widths);
    struct buf scratch = {0};
    for (size_t idx = 0; cells > 0 && idx < count + cells; idx++) {
        const struct table_column *column = &table->columns[idx % count];
        struct shown_cell cell = {.text = slice_from_text(column->header)};
        if (idx >= count) cell = show(cell_at(table, idx - count), column->kind, &scratch);
        size_t room = widths[idx % count];
        size_t lead = column->kind == TABLE_NUMBER ? room - width_of(cell.text, false) : 0;
        buf_printf(out, "%*s", (int)lead, "");
        size_t used = print_within(cell.text, cell.quoted, room, out);
        if (idx % count == count - 1)
            buf_append_byte(out, '\n');
        else
            buf_printf(out, "%*s", (int)(room - lead - used + GAP), "");
    }
    if (shortened) buf_printf(out, "(... marks a shortened value; --json prints it in full)\n");
    buf_done(&scratch);
    buf_done(&table->bytes);
    buf_done(&table->ends);
}
