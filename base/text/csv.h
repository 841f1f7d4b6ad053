/* Records of CSV and TSV, and the search for a table's header. */
#ifndef FLOTILLA_BASE_TEXT_CSV_H
#define FLOTILLA_BASE_TEXT_CSV_H

#include "base/slice.h"
#include "base/status.h"

/* csv_record.c: the syntax of CSV (RFC 4180), with any delimiter: one record, fed line by line.
 *
 * A field that begins with a quote ends at the closing one, and may hold delimiters, line ends and
 * doubled quotes. In any other field a quote is an ordinary character. */

#define CSV_RECORD_BYTES_MAX (8u << 20)

/* Spreadsheets quote the fields of any table. Databases and data sets that separate by tabs or bars
 * seldom do. */
enum csv_quoting {
    CSV_QUOTING_ON,
    CSV_QUOTING_OFF,     /* a quote is always an ordinary character */
    CSV_QUOTING_UNKNOWN, /* a record that reads differently with the two is INVALID */
};

struct csv_record {
    /* Set by the owner; the rest begins as zeros. */
    uint8_t delimiter;
    bool padded; /* spaces around a field are not part of it */
    enum csv_quoting quoting;
    uint64_t unused; /* a bit for each of the first fields whose text does not matter */

    size_t count;     /* of complete fields */
    bool in_quotes;   /* the record goes on in the next line */
    bool had_padding; /* spaces were dropped */
    bool had_quotes;  /* around a field */
    size_t fed_bytes;
    struct buf text; /* the fields, one behind the other */
    struct buf ends; /* a uint32_t for each field: where it ends in `text` */
};

/* Takes one line with its end, if it has one. Unless `in_quotes`, the line begins a new record.
 * INVALID with a sentence; the next line then begins a new record. */
enum status csv_record_feed(struct csv_record *record, struct slice line,
                            struct buf *error) MUST_CHECK;
/* Valid until the next line is fed. Empty beyond the last field. */
struct slice csv_record_field(const struct csv_record *record, size_t index);
void csv_record_done(struct csv_record *record);

/* csv_header.c: the search for a header, which also shows the delimiter. A title may stand above
 * it, and so may Excel's line that names the delimiter, such as "sep=;". */

#define CSV_USUAL_DELIMITERS "\t;,"
#define CSV_DELIMITERS CSV_USUAL_DELIMITERS "|"
#define CSV_TITLE_LINES_MAX 100U

struct csv_header_search {
    /* Set by the owner; the rest begins as zeros. */
    uint8_t delimiter;        /* 0: it is not known. "sep=" replaces it */
    const char *candidates;   /* the delimiters to try then, in this order */
    enum csv_quoting quoting; /* of the rows; a header's quotes enclose fields unless it is OFF */
    bool (*is_header)(void *ctx, const struct csv_record *record);
    void *ctx;

    uint32_t taken_lines;
};

/* Takes the next line, without a byte order mark. True: it is a header, which `record` then holds
 * with its delimiter. */
bool csv_header_search_take(struct csv_header_search *search, struct slice line,
                            struct csv_record *record);
bool csv_header_search_is_over(const struct csv_header_search *search); /* no title is so long */
uint8_t csv_declared_delimiter(struct slice line);                      /* of "sep=;", else 0 */
/* Reads the value of --delimiter; an empty one gives 0. Returns NULL, or what is wrong. */
const char *csv_parse_delimiter(const char *option, uint8_t *ret_delimiter);

#define CSV_QUOTING_CHOICES "auto|on|off"
#define CSV_QUOTING_HELP                                                                          \
    "on: quotes enclose fields, as in CSV; off: they are text; auto: on with commas, semicolons " \
    "or a quoted header, else stop where it matters"
enum csv_quoting csv_parse_quoting(const char *choice); /* of --quoting; auto is UNKNOWN */
/* The quoting of the rows, by what the user has said and what the table's start shows. */
enum csv_quoting csv_settle_quoting(enum csv_quoting given, uint8_t delimiter,
                                    bool has_quoted_header);

#endif
