#include "base/text/csv.h"

/* The part of a line that has not been read. */
struct cursor {
    const uint8_t *at, *end;
};

static bool is_next(const struct cursor *in, uint8_t byte) {
    return in->at < in->end && *in->at == byte;
}

static bool at_field_end(const struct csv_record *record, const struct cursor *in) {
    return in->at == in->end || *in->at == record->delimiter || *in->at == '\r' || *in->at == '\n';
}

static void skip_padding(struct csv_record *record, struct cursor *in) {
    for (; record->padded && is_next(in, ' '); in->at++)
        record->had_padding = true;
}

/* Before a field, a tab may be a part of its text. After a closing quote it cannot. */
static void skip_padding_after_quote(struct csv_record *record, struct cursor *in) {
    const bool skips_tabs = record->delimiter != '\t';
    for (; record->padded && (is_next(in, ' ') || (skips_tabs && is_next(in, '\t'))); in->at++)
        record->had_padding = true;
}

static void take_unquoted(struct csv_record *record, struct cursor *in) {
    const uint8_t *start = in->at;
    while (!at_field_end(record, in))
        in->at++;
    size_t len = (size_t)(in->at - start);
    for (; record->padded && len > 0 && start[len - 1] == ' '; len--)
        record->had_padding = true;
    buf_append(&record->text, slice_make(start, len));
}

/* Reads up to the closing quote, which clears `in_quotes`, or to the end of the line. */
static void take_quoted(struct csv_record *record, struct cursor *in) {
    while (in->at < in->end) {
        uint8_t byte = *in->at++;
        if (byte == '"' && !is_next(in, '"')) {
            record->in_quotes = false;
            return;
        }
        if (byte == '"') in->at++;
        buf_append_byte(&record->text, byte);
    }
}

/* True: it has quotes around it. */
static bool take_field(struct csv_record *record, struct cursor *in) {
    if (!record->in_quotes) {
        skip_padding(record, in);
        if (!is_next(in, '"') || record->quoting == CSV_QUOTING_OFF) {
            take_unquoted(record, in);
            return false;
        }
        in->at++;
        record->in_quotes = record->had_quotes = true;
    }
    take_quoted(record, in);
    skip_padding_after_quote(record, in);
    return true;
}

/* Of a quoted field that began at `start`: whether the record is the same if quotes are text. */
static bool is_indifferent(const struct csv_record *record, const uint8_t *start,
                           const struct cursor *in) {
    const bool is_unused = record->count < 64 && (record->unused >> record->count & 1);
    return is_unused && !record->in_quotes && at_field_end(record, in) &&
           !memchr(start, record->delimiter, (size_t)(in->at - start));
}

static void begin_record(struct csv_record *record) {
    record->count = record->fed_bytes = 0;
    record->had_padding = record->had_quotes = false;
    buf_clear(&record->text);
    buf_clear(&record->ends);
}

enum status csv_record_feed(struct csv_record *record, struct slice line, struct buf *error) {
    struct cursor in = {line.data, line.len > 0 ? line.data + line.len : line.data};
    if (!record->in_quotes) begin_record(record);
    record->fed_bytes += line.len;
    if (record->fed_bytes > CSV_RECORD_BYTES_MAX) {
        record->in_quotes = false;
        buf_printf(error, "the row is longer than %u bytes; is a quote not closed?",
                   CSV_RECORD_BYTES_MAX);
        return STATUS_INVALID;
    }
    for (;; in.at++) {
        const uint8_t *start = in.at;
        if (take_field(record, &in) && record->quoting == CSV_QUOTING_UNKNOWN &&
            !is_indifferent(record, start, &in)) {
            record->in_quotes = false;
            buf_printf(error,
                       "field %zu begins with a quote; give --quoting off if quotes are text in "
                       "this file, or --quoting on if they enclose fields, as a spreadsheet's do",
                       record->count + 1);
            return STATUS_INVALID;
        }
        if (record->in_quotes) return STATUS_OK;
        if (!at_field_end(record, &in)) {
            buf_printf(error,
                       "text follows the closing quote of field %zu; a quote inside quotes is "
                       "written twice, and --quoting off takes all quotes as text",
                       record->count + 1);
            return STATUS_INVALID;
        }
        uint32_t end = (uint32_t)record->text.len;
        buf_append(&record->ends, slice_make(&end, sizeof(end)));
        record->count++;
        if (!is_next(&in, record->delimiter)) return STATUS_OK;
    }
}

static uint32_t end_of(const struct csv_record *record, size_t index) {
    uint32_t end;
    memcpy(&end, record->ends.data + index * sizeof(end), sizeof(end));
    return end;
}

struct slice csv_record_field(const struct csv_record *record, size_t index) {
    if (index >= record->count || record->text.len == 0) return SLICE_EMPTY;
    uint32_t start = index > 0 ? end_of(record, index - 1) : 0;
    return slice_make(record->text.data + start, end_of(record, index) - start);
}

void csv_record_done(struct csv_record *record) {
    buf_done(&record->text);
    buf_done(&record->ends);
}
