/* Tables and sentences for a terminal of 100 columns.
 *
 * Cells and sentences may hold any bytes. Printable Latin-1 and the letters of left-to-right
 * scripts appear as they are; every other byte appears as \xHH. The result does not depend on the
 * locale. */
#ifndef FLOTILLA_BASE_TABLE_H
#define FLOTILLA_BASE_TABLE_H

#include "base/slice.h"

#define TABLE_WIDTH 100u
#define TABLE_COLUMNS_MAX 12u

enum table_kind {
    TABLE_TEXT,   /* aligned left */
    TABLE_KEY,    /* aligned left, in double quotes, or decoded if it looks like a tuple */
    TABLE_NUMBER, /* aligned right, never shortened */
};

struct table_column {
    const char *header; /* NULL ends a list of columns */
    enum table_kind kind;
};

/* Set `columns` and zero the rest. Cells are added row by row. */
struct table {
    const struct table_column *columns;
    struct buf bytes; /* of all cells */
    struct buf ends;  /* a size_t for each cell: where it ends in `bytes` */
};

void table_add(struct table *table, struct slice cell);
/* UINT64_MAX means unknown, and appears as "-". A size appears as "1.5GB". */
void table_add_number(struct table *table, uint64_t number);
void table_add_size(struct table *table, uint64_t bytes);

/* Appends the header and the rows, if there are any, and frees the cells. While the table is too
 * wide, the cells of its widest column lose their middle to "...". A last line then points to
 * --json. */
void table_print_take(struct table *table, struct buf *out);

/* Appends a whole key in double quotes, as a table shows one that is no tuple. */
void table_quote(struct slice key, struct buf *out);
/* Appends the lines of `text`. A line that is too wide continues, indented, on the next. */
void table_wrap(struct slice text, struct buf *out);

#endif
