#include <ctype.h>
#include <stdio.h>

#include "base/text/line_reader.h"
#include "cmd/rows/csv.h"

/* ---- the first lines ---- */

static bool is_header(void *ctx, const struct csv_record *record) {
    const struct csv_options *options = ctx;
    return !options->no_header && csv_columns_is_header(record, options->names);
}

static struct csv_header_search search_of(struct csv_options *options) {
    return (struct csv_header_search){.delimiter = options->delimiter,
                                      .candidates = CSV_USUAL_DELIMITERS,
                                      .quoting = options->quoting,
                                      .is_header = is_header,
                                      .ctx = options};
}

/* Whether the line is a header with some delimiter. `header` then holds it; free it in any case. */
static bool find_header(struct csv_options options, struct slice line, struct csv_record *header) {
    struct csv_header_search search = search_of(&options);
    return csv_header_search_take(&search, line, header);
}

bool csv_table_recognizes(const struct csv_options *options, struct slice line) {
    struct csv_record header = {0};
    line = line_without_mark(line);
    bool recognized = csv_declared_delimiter(line) != 0 || find_header(*options, line, &header);
    csv_record_done(&header);
    return recognized;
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
    const bool has_names = options->names.key || options->names.value || options->names.whole;
    struct csv_record record = {.padded = true, .quoting = header->quoting};
    struct buf ignored = {0};
    bool could = false;
    for (const char *next = CSV_USUAL_DELIMITERS; *next && !could; next++) {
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

/* The number of the header's line in this beginning of the input, or 0. A line "sep=" changes the
 * options. A header behind a byte order mark begins another file, and does not count. */
static uint32_t find_header_line(struct csv_options *options, struct slice start,
                                 struct csv_record *header) {
    struct csv_header_search search = search_of(options);
    bool in_quotes = false, is_found = false;
    while (!is_found && !csv_header_search_is_over(&search)) {
        const struct slice line = line_take_whole(&start);
        if (line.len == 0 || line_without_mark(line).len < line.len) break;
        is_found = csv_header_search_take(&search, line, header) && !in_quotes;
        for (size_t i = 0; i < line.len && options->quoting != CSV_QUOTING_OFF; i++)
            in_quotes ^= line.data[i] == '"';
    }
    options->delimiter = search.delimiter;
    return is_found ? search.taken_lines : 0;
}

static uint32_t header_line_of(struct csv_options options, struct slice start) {
    struct csv_record header = {0};
    const uint32_t line = find_header_line(&options, line_without_mark(start), &header);
    csv_record_done(&header);
    return line;
}

/* A trial: whether these lines settle a layout, with a header or without one. */
static bool reaches_rows(struct csv_options options, struct slice start) {
    struct csv_table table = {.options = options};
    struct json_row row = {0};
    struct buf ignored = {0};
    enum status status = STATUS_NOT_FOUND;
    while (status == STATUS_NOT_FOUND && table.stage != CSV_IN_ROWS && start.len > 0) {
        const struct slice line = line_take_whole(&start);
        status = csv_table_take(&table, line.len > 0 ? line : start, &row, &ignored);
        if (line.len == 0) break;
    }
    const bool has_reached = table.stage == CSV_IN_ROWS;
    csv_table_done(&table);
    json_row_done(&row);
    buf_done(&ignored);
    return has_reached;
}

bool csv_table_has_bars(struct csv_options options, struct slice start, bool is_whole) {
    if (options.delimiter || header_line_of(options, start) > 0 || reaches_rows(options, start))
        return false;
    options.delimiter = '|';
    const uint32_t header_line = header_line_of(options, start);
    if (header_line == 0) return false;
    for (uint32_t i = 0; i < header_line; i++)
        (void)line_take_whole(&start); /* only what follows the header matters */
    /* Without any bar below it, the line may be part of a title whose header is out of sight. */
    return is_whole || memchr(start.data, '|', start.len) != NULL;
}

static size_t count_header_columns(struct csv_options options, struct slice start) {
    struct csv_record header = {0};
    const bool is_found = find_header_line(&options, line_without_mark(start), &header) > 0;
    const size_t count = is_found ? count_filled(&header) : 0;
    csv_record_done(&header);
    return count;
}

bool csv_table_lacks_values(struct csv_options options, struct slice start) {
    struct csv_options barred = options;
    if (!barred.delimiter) barred.delimiter = '|';
    if (options.no_header || !options.names.key || options.names.value ||
        header_line_of(options, start) > 0 || header_line_of(barred, start) > 0 ||
        reaches_rows(options, start))
        return false;
    options.names.whole = barred.names.whole = true;
    return count_header_columns(options, start) > 1 || count_header_columns(barred, start) > 1;
}

uint32_t csv_table_count_title(struct csv_options options, struct slice start, uint64_t unwanted) {
    struct csv_record header = {0};
    start = line_without_mark(start);
    const uint32_t header_line = find_header_line(&options, start, &header);
    bool is_found = header_line > 0;
    const uint32_t count = is_found ? header_line - 1 : 0;
    for (uint32_t i = 0; i < count && is_found; i++) {
        const struct slice line = line_take_whole(&start);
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

/* Files that were joined must have the same columns, so that the reader can go back and forth. */
static enum status take_whole_names(struct csv_table *table, const struct csv_record *header,
                                    struct buf *error) {
    if (table->whole_names.len == 0)
        return csv_whole_read_names(header, &table->whole_names, error);
    if (csv_whole_is_header(header, slice_from_buf(&table->whole_names))) return STATUS_OK;
    table->stage = CSV_AT_START; /* no row below it can be read, even if this line is skipped */
    buf_printf(error, "it is a header with other columns; import each table by itself");
    return STATUS_INVALID;
}

static enum status take_columns(struct csv_table *table, const struct csv_record *header,
                                struct buf *error) {
    const struct csv_names names = table->options.names;
    enum status status = names.whole ? take_whole_names(table, header, error) : STATUS_OK;
    if (status == STATUS_OK) status = csv_columns_read(header, names, error, &table->columns);
    if (status != STATUS_OK) return status;
    table->stage = CSV_IN_ROWS;
    table->columns.lacks_header = table->options.no_header;
    table->record.unused = table->columns.unused;
    return STATUS_OK;
}

static void set_dialect(struct csv_table *table, uint8_t delimiter, bool has_quoted_header) {
    table->record.delimiter = delimiter;
    table->record.quoting =
        csv_settle_quoting(table->options.quoting, delimiter, has_quoted_header);
}

/* A user who counts the columns would find the "name" 1 in a first row whose id is 1. */
static enum status check_key_is_named(const struct csv_names *names, struct buf *error) {
    if (!names->key || names->key[strspn(names->key, "0123456789, ")] != 0) return STATUS_OK;
    buf_printf(error,
               "it may be a row, which would be lost as a header: --key-column takes a column's "
               "name, not its number. Name the columns yourself, as in --columns id,title,year "
               "--key-column id. If this line is a header, also skip it with --from-line");
    return STATUS_INVALID;
}

/* NOT_FOUND: the line is no header. */
static enum status take_header(struct csv_table *table, struct slice line, struct buf *error) {
    struct csv_record header = {0};
    const bool has_title = table->stage == CSV_BELOW_TITLE;
    enum status status = STATUS_NOT_FOUND;
    if (find_header(table->options, line, &header))
        status = check_key_is_named(&table->options.names, error);
    if (status == STATUS_OK) status = take_columns(table, &header, error);
    if (status == STATUS_OK) {
        if (has_title)
            snprintf(table->notice, sizeof(table->notice),
                     "the title above the header is skipped (%u line%s)", table->skipped_lines,
                     table->skipped_lines == 1 ? "" : "s");
        set_dialect(table, header.delimiter, header.had_quotes);
        table->record.padded = header.had_padding;
    }
    csv_record_done(&header);
    return status;
}

/* The user's names stand in for a header. */
static enum status take_given_columns(struct csv_table *table, struct buf *error) {
    struct csv_names *names = &table->options.names;
    struct csv_record header = {.delimiter = ',', .padded = true, .quoting = CSV_QUOTING_OFF};
    enum status status = csv_record_feed(&header, slice_from_text(table->options.columns), error);
    if (names->key && !names->value && !csv_columns_is_header(&header, *names)) names->whole = true;
    if (status == STATUS_OK && !csv_columns_is_header(&header, *names)) {
        buf_printf(error, "--columns lacks the key or the value; choose among its names with "
                          "--key-column, and perhaps --value-column");
        status = STATUS_INVALID;
    }
    if (status == STATUS_OK) status = take_columns(table, &header, error);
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
        if (byte == '"' && table->options.quoting != CSV_QUOTING_OFF) in_quotes = !in_quotes;
        if (in_quotes || byte == 0 || byte == found || !strchr(CSV_USUAL_DELIMITERS, byte))
            continue;
        if (found) {
            buf_printf(error, "it is not a header, and has more than one of comma, semicolon and "
                              "tab; choose the separator with --delimiter");
            return STATUS_INVALID;
        }
        found = byte;
    }
    set_dialect(table, found ? found : ',', false);
    return STATUS_OK;
}

static enum status refuse_missing_header(const struct csv_table *table, struct buf *error) {
    const struct csv_names *names = &table->options.names;
    const char *key = names->key ? names->key : "key";
    if (names->whole)
        buf_printf(error, "it is not a header with the column \"%s\"; name it with --key-column",
                   key);
    else if (names->key && !names->value)
        buf_printf(error,
                   "it is not a header with the column \"%s\" and others; name it with "
                   "--key-column, give --whole-rows if it is the only one",
                   key);
    else
        buf_printf(error,
                   "it is not a header with the columns \"%s\" and \"%s\"; give --key-column alone "
                   "to store whole rows, or with --value-column to store one column. Otherwise "
                   "give --no-header if this line is a row",
                   key, names->value ? names->value : "value");
    buf_printf(error, ", name the columns of a table without a header with --columns, name the "
                      "separator with --delimiter, or give the header's line as --from-line if "
                      "this is a title");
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
            options->names.whole || !is_number(csv_record_field(&table->record, 1)))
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
    if (csv_declared_delimiter(line)) {
        if (table->options.delimiter && table->options.delimiter != csv_declared_delimiter(line))
            set_notice(table, "--delimiter is ignored: the line sep= names another");
        table->options.delimiter = csv_declared_delimiter(line);
        return STATUS_OK;
    }
    enum status status = take_header(table, line, error);
    if (status != STATUS_NOT_FOUND) return status;
    status = choose_delimiter(table, line, error);
    if (status == STATUS_OK && table->options.columns) status = take_given_columns(table, error);
    return status == STATUS_OK ? STATUS_NOT_FOUND : status;
}

/* A whole row may well have its column's name as its key, such as the country ID. */
static enum status check_is_no_header(const struct csv_table *table, struct buf *error) {
    const struct csv_record *record = &table->record;
    const struct slice names = slice_from_buf(&table->whole_names);
    if (table->options.no_header && !table->options.columns) return STATUS_OK;
    if (!csv_columns_is_header(record, table->options.names)) return STATUS_OK;
    if (table->options.columns &&
        (!table->options.names.whole || csv_whole_is_header(record, names))) {
        buf_printf(error, "it is a header; leave out --columns, or skip it with --from-line");
        return STATUS_INVALID;
    }
    if (!table->options.names.whole || csv_whole_is_header(record, names))
        buf_printf(error, "it repeats the header; remove it, import it as JSON if it is a row, or "
                          "give this line as --from-line if all above is a title");
    else if (count_filled(record) > table->columns.width || csv_whole_shares_names(record, names))
        buf_printf(error,
                   "it looks like a header with other columns; import each table by itself, "
                   "remove all above if that is a title, or import it as JSON if it is a row");
    else
        return STATUS_OK;
    return STATUS_INVALID;
}

static enum status take_record(struct csv_table *table, struct json_row *row, struct buf *error) {
    const struct csv_record *record = &table->record;
    if (record->text.len == 0) return STATUS_NOT_FOUND;
    enum status status =
        table->stage == CSV_IN_ROWS ? STATUS_OK : begin_without_header(table, error);
    if (status == STATUS_OK) status = check_is_no_header(table, error);
    if (status != STATUS_OK) return status;
    return csv_columns_take_row(&table->columns, record, slice_from_buf(&table->whole_names), row,
                                error);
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
        if (is_title && !csv_declared_delimiter(line)) {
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
    buf_done(&table->whole_names);
}
