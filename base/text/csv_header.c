#include <strings.h>

#include "base/text/csv.h"

uint8_t csv_declared_delimiter(struct slice line) {
    const struct slice word = SLICE_LITERAL("sep=");
    while (line.len > 0 && (line.data[line.len - 1] == '\r' || line.data[line.len - 1] == '\n'))
        line.len--;
    bool declares = line.len == word.len + 1 && slice_has_prefix(line, word);
    return declares && line.data[word.len] != '"' ? line.data[word.len] : 0;
}

const char *csv_parse_delimiter(const char *option, uint8_t *ret_delimiter) {
    if (strcasecmp(option, "tab") == 0 || strcasecmp(option, "\\t") == 0) option = "\t";
    if (strlen(option) > 1 || strpbrk(option, "\" \r\n"))
        return "--delimiter must be 'tab', or one character other than a quote or a space";
    *ret_delimiter = (uint8_t)option[0];
    return NULL;
}

enum csv_quoting csv_parse_quoting(const char *choice) {
    if (strcmp(choice, "on") == 0) return CSV_QUOTING_ON;
    return strcmp(choice, "off") == 0 ? CSV_QUOTING_OFF : CSV_QUOTING_UNKNOWN;
}

enum csv_quoting csv_settle_quoting(enum csv_quoting given, uint8_t delimiter,
                                    bool has_quoted_header) {
    const bool is_csv = delimiter == ',' || delimiter == ';' || has_quoted_header;
    return given == CSV_QUOTING_UNKNOWN && is_csv ? CSV_QUOTING_ON : given;
}

/* Whether the line is a whole record with this delimiter. */
static bool split(struct slice line, uint8_t delimiter, struct csv_record *record) {
    struct buf ignored = {0}; /* a line that is malformed is no header */
    record->delimiter = delimiter;
    record->padded = true;
    record->in_quotes = false;
    const enum status status = csv_record_feed(record, line, &ignored);
    buf_done(&ignored);
    return status == STATUS_OK && !record->in_quotes;
}

bool csv_header_search_take(struct csv_header_search *search, struct slice line,
                            struct csv_record *record) {
    const uint8_t declared = csv_declared_delimiter(line);
    if (declared) search->delimiter = declared;
    search->taken_lines++;
    record->quoting = search->quoting == CSV_QUOTING_OFF ? CSV_QUOTING_OFF : CSV_QUOTING_ON;
    const char known[] = {(char)search->delimiter, 0};
    for (const char *next = known[0] ? known : search->candidates; *next; next++)
        if (split(line, (uint8_t)*next, record) && search->is_header(search->ctx, record))
            return true;
    return false;
}

bool csv_header_search_is_over(const struct csv_header_search *search) {
    return search->taken_lines > CSV_TITLE_LINES_MAX;
}
