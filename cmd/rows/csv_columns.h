/* Which fields of a CSV record are the key and the value: by a header, or the first two. */
#ifndef FLOTILLA_CMD_ROWS_CSV_COLUMNS_H
#define FLOTILLA_CMD_ROWS_CSV_COLUMNS_H

#include "cmd/rows/csv_record.h"
#include "cmd/rows/json_row.h"

/* What the user has called the columns. NULL: key or key_hex, and value or value_hex. Names are
 * compared without regard to case. */
struct csv_names {
    const char *key, *value;
};

struct csv_column {
    size_t index;
    bool hex;
};

struct csv_columns {
    struct csv_column key, value;
    size_t width;      /* the fields from here on must be empty */
    size_t fields_max; /* of a row; where columns are ignored, one more field may hide a shift */
    /* A bit for each column without a name, which must be empty. The first column is exempt: data
     * frames are saved with their row numbers there. */
    uint64_t unnamed;
};

#define CSV_COLUMNS_WITHOUT_HEADER \
    ((struct csv_columns){.value.index = 1, .width = 2, .fields_max = SIZE_MAX})

/* Whether the record names both columns. */
bool csv_columns_is_header(const struct csv_record *record, struct csv_names names);
/* Of such a record. INVALID with a sentence: it has a column twice, or one that would be dropped
 * although the user has chosen none. */
enum status csv_columns_read(const struct csv_record *header, struct csv_names names,
                             struct buf *error, struct csv_columns *ret_columns) MUST_CHECK;
/* Replaces what `row` holds by the text of the two fields, unchanged. INVALID with a sentence. */
enum status csv_columns_take_row(const struct csv_columns *columns, const struct csv_record *record,
                                 struct json_row *row, struct buf *error) MUST_CHECK;

#endif
