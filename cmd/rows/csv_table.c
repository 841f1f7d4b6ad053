#include <ctype.h>
#include <stdio.h>

#include "cmd/rows/csv.h"
#include "cmd/rows/line_reader.h"

#define DELIMITERS "\t;,"
#define TITLE_LINES_MAX 100U

/* ---- the first lines ---- */

/* Of "sep=;", else 0. */
static uint8_t declared_delimiter(struct slice line) {
    const struct slice word = SLICE_LITERAL("sep=");
    while (line.len > 0 && (line.data[line.len - 1] == '\r' || line.data[line.len - 1] == '\n'))
        line.len--;
    bool declares = line.len == word.len + 1 && slice_has_prefix(line, word);
    return declares && line.data[word.len] != '"' ? line.data[word.len] : 0;
}

/* Whether the line is a header with some delimiter. `header` then holds it; free it in any case. */
static bool find_header(const struct csv_options *options, struct slice line,
                        struct csv_record *header) {
    struct buf ignored = {0}; /* a line that is malformed is no header */
    bool found = false;
    for (const char *next = DELIMITERS; *next && !found && !options->no_header; next++) {
        header->delimiter = options->delimiter ? options->delimiter : (uint8_t)*next;
        header->padded = true;
        header->in_quotes = false;
        found = csv_record_feed(header, line, &ignored) == STATUS_OK && !header->in_quotes &&
                csv_columns_is_header(header, options->names);
    }
    buf_done(&ignored);
    return found;
}

bool csv_table_recognizes(const struct csv_options *options, struct slice line) {
    struct csv_record header = {0};
    line = line_without_mark(line);
    bool recognized = declared_delimiter(line) != 0 || find_header(options, line, &header);
    csv_record_done(&header);
    return recognized;
}

/* Empty: no whole line is left. */
static struct slice take_whole_line(struct slice *rest) {
    for (size_t len = 1; len <= rest->len; len++) {
        const bool has_lf_next = len < rest->len && rest->data[len] == '\n';
        if (rest->data[len - 1] != '\n' && (rest->data[len - 1] != '\r' || has_lf_next)) continue;
        const struct slice line = slice_make(rest->data, len);
        *rest = slice_make(rest->data + len, rest->len - len);
        return line;
    }
    return SLICE_EMPTY;
}

static size_t count_filled(const struct csv_record *record) {
    size_t count = 0;
    for (size_t i = 0; i < record->count; i++)
        count += csv_record_field(record, i).len > 0;
    return count;
}

static bool is_number(struct slice text) {
    size_t digit_count = 0;
    for (size_t i = 0; i < text.len; i++) {
        if (isdigit(text.data[i]))
            digit_count++;
        else if (text.data[i] == 0 || !strchr("+-.,", text.data[i]))
            return false;
    }
    return digit_count > 0;
}

/* Whether the line is a row of the header's table, or would begin a table without a header. */
static bool could_be_row(const struct csv_options *options, const struct csv_record *header,
                         struct slice line) {
    const bool has_names = options->names.key || options->names.value;
    struct csv_record record = {.padded = true};
    struct buf ignored = {0};
    bool could = false;
    for (const char *next = DELIMITERS; *next && !could; next++) {
        record.delimiter = options->delimiter ? options->delimiter : (uint8_t)*next;
        record.in_quotes = false;
        if (csv_record_feed(&record, line, &ignored) != STATUS_OK) continue;
        const bool fits = record.delimiter == header->delimiter && record.count == header->count;
        could =
            record.in_quotes || (count_filled(&record) > 1 &&
                                 (fits || (!has_names && is_number(csv_record_field(&record, 1)))));
    }
    csv_record_done(&record);
    buf_done(&ignored);
    return could;
}

/* A header behind a byte order mark begins another file, so what stands above it is no title. */
uint32_t csv_table_count_title(struct csv_options options, struct slice start, uint64_t unwanted) {
    struct csv_record header = {0};
    uint32_t count = 0;
    bool in_quotes = false, is_found = false;
    start = line_without_mark(start);
    for (struct slice rest = start; count <= TITLE_LINES_MAX; count++) {
        const struct slice line = take_whole_line(&rest);
        if (line.len == 0 || line_without_mark(line).len < line.len) break;
        if (declared_delimiter(line)) options.delimiter = declared_delimiter(line);
        is_found = !in_quotes && find_header(&options, line, &header);
        if (is_found) break;
        for (size_t i = 0; i < line.len; i++)
            in_quotes ^= line.data[i] == '"';
    }
    for (uint32_t i = 0; i < count && is_found; i++) {
        const struct slice line = take_whole_line(&start);
        is_found = i < unwanted || !could_be_row(&options, &header, line);
    }
    csv_record_done(&header);
    return is_found ? count : 0;
}

static void set_notice(struct csv_table *table, const char *text) {
    snprintf(table->notice, sizeof(table->notice), "%s", text);
}

static void skip_title_line(struct csv_table *table) {
    table->stage = CSV_BELOW_TITLE;
    table->skipped_lines++;
}

/* NOT_FOUND: the line is no header. */
static enum status take_header(struct csv_table *table, struct slice line, struct buf *error) {
    struct csv_record header = {0};
    enum status status = STATUS_NOT_FOUND;
    if (find_header(&table->options, line, &header))
        status = csv_columns_read(&header, table->options.names, error, &table->columns);
    if (status == STATUS_OK) {
        if (table->stage == CSV_BELOW_TITLE)
            snprintf(table->notice, sizeof(table->notice),
                     "the title above the header is skipped (%u line%s)", table->skipped_lines,
                     table->skipped_lines == 1 ? "" : "s");
        table->stage = CSV_IN_ROWS;
        table->record.delimiter = header.delimiter;
        table->record.padded = header.had_padding;
    }
    csv_record_done(&header);
    return status;
}

/* For a line that is no header: the only delimiter that it has outside of quotes. */
static enum status choose_delimiter(struct csv_table *table, struct slice line, struct buf *error) {
    uint8_t found = table->options.delimiter;
    if (!found && table->options.prefers_tab) found = '\t';
    bool in_quotes = false, is_given = found != 0;
    for (size_t i = 0; i < line.len && !is_given; i++) {
        uint8_t byte = line.data[i];
        if (byte == '"') in_quotes = !in_quotes;
        if (in_quotes || byte == 0 || byte == found || !strchr(DELIMITERS, byte)) continue;
        if (found) {
            buf_printf(error, "it is not a header, and has more than one of comma, semicolon and "
                              "tab; choose the separator with --delimiter");
            return STATUS_INVALID;
        }
        found = byte;
    }
    table->record.delimiter = found ? found : ',';
    return STATUS_OK;
}

static enum status refuse_missing_header(const struct csv_table *table, struct buf *error) {
    const struct csv_names *names = &table->options.names;
    buf_printf(error,
               "it is not a header with the columns \"%s\" and \"%s\"; name the columns with "
               "--key-column and --value-column, give --no-header if this line is a row, or "
               "give the header's line as --from-line if this is a title",
               names->key ? names->key : "key", names->value ? names->value : "value");
    return STATUS_INVALID;
}

/* Judges a record that stands before any header. NOT_FOUND: it may be a title. */
static enum status begin_without_header(struct csv_table *table, struct buf *error) {
    const struct csv_options *options = &table->options;
    if (!options->no_header) {
        if (count_filled(&table->record) == 1) {
            skip_title_line(table);
            return STATUS_NOT_FOUND;
        }
        if (table->stage == CSV_BELOW_TITLE || options->names.key || options->names.value ||
            !is_number(csv_record_field(&table->record, 1)))
            return refuse_missing_header(table, error);
        set_notice(table, "there is no header, so the first line is imported as a row");
    }
    table->stage = CSV_IN_ROWS;
    table->columns = CSV_COLUMNS_WITHOUT_HEADER;
    return STATUS_OK;
}

/* ---- lines ---- */

/* OK: the line is part of the layout. NOT_FOUND: it begins a record. Files that were joined have a
 * header each, which a byte order mark tells from a row. */
static enum status take_layout(struct csv_table *table, struct slice line, bool has_mark,
                               struct buf *error) {
    if (table->stage == CSV_IN_ROWS)
        return has_mark ? take_header(table, line, error) : STATUS_NOT_FOUND;
    if (declared_delimiter(line)) {
        if (table->options.delimiter && table->options.delimiter != declared_delimiter(line))
            set_notice(table, "--delimiter is ignored: the line sep= names another");
        table->options.delimiter = declared_delimiter(line);
        return STATUS_OK;
    }
    enum status status = take_header(table, line, error);
    if (status != STATUS_NOT_FOUND) return status;
    return choose_delimiter(table, line, error) == STATUS_OK ? STATUS_NOT_FOUND : STATUS_INVALID;
}

static enum status take_record(struct csv_table *table, struct json_row *row, struct buf *error) {
    const struct csv_record *record = &table->record;
    if (record->text.len == 0) return STATUS_NOT_FOUND;
    enum status status =
        table->stage == CSV_IN_ROWS ? STATUS_OK : begin_without_header(table, error);
    if (status != STATUS_OK) return status;
    if (!table->options.no_header && csv_columns_is_header(record, table->options.names)) {
        buf_printf(error, "it repeats the header; remove it, import it as JSON if it is a row, or "
                          "give this line as --from-line if all above is a title");
        return STATUS_INVALID;
    }
    return csv_columns_take_row(&table->columns, record, row, error);
}

static bool is_blank(struct slice line) {
    for (size_t i = 0; i < line.len; i++)
        if (!isspace(line.data[i])) return false;
    return true;
}

enum status csv_table_take(struct csv_table *table, struct slice line, struct json_row *row,
                           struct buf *error) {
    if (!table->record.in_quotes) {
        size_t marked_len = line.len;
        line = line_without_mark(line);
        const bool is_title = table->title_lines > 0;
        if (is_title) table->title_lines--;
        if (is_blank(line)) return STATUS_NOT_FOUND;
        if (is_title && !declared_delimiter(line)) {
            skip_title_line(table);
            return STATUS_NOT_FOUND;
        }
        enum status status = take_layout(table, line, line.len < marked_len, error);
        if (status != STATUS_NOT_FOUND) return status == STATUS_OK ? STATUS_NOT_FOUND : status;
    }
    if (csv_record_feed(&table->record, line, error) != STATUS_OK) return STATUS_INVALID;
    return table->record.in_quotes ? STATUS_NOT_FOUND : take_record(table, row, error);
}

bool csv_table_is_midway(const struct csv_table *table) {
    return table->record.in_quotes || table->stage == CSV_BELOW_TITLE;
}

enum status csv_table_end(const struct csv_table *table, struct buf *error) {
    if (!csv_table_is_midway(table)) return STATUS_OK;
    if (!table->record.in_quotes) return refuse_missing_header(table, error);
    buf_printf(error, "a quote opens here and is never closed; is the file cut off?");
    return STATUS_INVALID;
}

void csv_table_done(struct csv_table *table) {
    csv_record_done(&table->record);
}
