/* The first and the last line of what `flotilla export` writes around its rows (json_row.h):
 *
 *   {"flotilla_export":1}
 *   {"flotilla_export_end":1,"rows":2,"checksum":"5f1d0c9e8a7b6c4d","as_of":"467139245670400000"}
 *
 * The 1 is the version of this format. Other members are ignored. The checksum begins as 0; each
 * key, its value, and its deadline if it has one, replace it by their XXH3-64, seeded with it. So
 * it covers the rows' bytes and order, and not how the lines spell them. If rows state versions,
 * the member "versions" is such a checksum of those. A deadline or a version counts as 8 bytes in
 * little-endian order. The member "cuts_ledger" is true if the span begins or ends inside a ledger.
 */
#ifndef FLOTILLA_CMD_ROWS_EXPORT_FRAME_H
#define FLOTILLA_CMD_ROWS_EXPORT_FRAME_H

#include "base/slice.h"
#include "base/status.h"
#include "cmd/rows/json_row.h"

#define EXPORT_FRAME_HEADER "{\"flotilla_export\":1}\n"

struct export_tally {
    uint64_t rows, checksum, versions;
};

struct export_frame {
    bool is_end;               /* else it is the header */
    struct export_tally tally; /* of an end, like the next two */
    uint64_t as_of;            /* 0: it is not stated */
    bool cuts_ledger;
};

void export_tally_add(struct export_tally *tally, struct slice key, struct slice value);
void export_tally_add_version(struct export_tally *tally, uint64_t version); /* 0 changes nothing */
/* These two take all that a row states. */
void export_tally_add_view(struct export_tally *tally, const struct json_row_view *row);
void export_tally_add_row(struct export_tally *tally, const struct json_row *row);
/* Each with the line's end. */
void export_frame_append_header(struct buf *out);
void export_frame_append_end(struct buf *out, struct export_tally tally, uint64_t as_of);
void export_frame_append_cut_end(struct buf *out, struct export_tally tally, uint64_t as_of);
/* NOT_FOUND: the line is neither of the two. INVALID with a sentence. */
enum status export_frame_parse(struct slice line, struct buf *error,
                               struct export_frame *ret_frame) MUST_CHECK;

#endif
