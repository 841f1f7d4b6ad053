/* The syntax of CSV (RFC 4180), with any delimiter: one record, fed line by line.
 *
 * A field that begins with a quote ends at the closing one, and may hold delimiters, line ends and
 * doubled quotes. In any other field a quote is an ordinary character. */
#ifndef FLOTILLA_CMD_ROWS_CSV_RECORD_H
#define FLOTILLA_CMD_ROWS_CSV_RECORD_H

#include "base/slice.h"
#include "base/status.h"

#define CSV_RECORD_BYTES_MAX (8u << 20)

struct csv_record {
    /* Set by the owner; the rest begins as zeros. */
    uint8_t delimiter;
    bool padded; /* spaces around a field are not part of it */

    size_t count;     /* of complete fields */
    bool in_quotes;   /* the record goes on in the next line */
    bool had_padding; /* spaces were dropped */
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

#endif
