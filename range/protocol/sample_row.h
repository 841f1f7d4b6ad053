/* The value of a row in the answer to a scan with `sample_bytes` (request.h):
 *
 *   rows varint, not 0 ‖ bytes varint
 *
 * Both are estimates for the live keys from the row's key up to the next row's, or to the end of
 * what the answer covers. Threads: any. */
#ifndef FLOTILLA_RANGE_PROTOCOL_SAMPLE_ROW_H
#define FLOTILLA_RANGE_PROTOCOL_SAMPLE_ROW_H

#include "base/codec.h"

/* As `sample_bytes`: one row for each answer, at the least cost. */
#define RANGE_SAMPLE_WHOLE UINT64_MAX
#define RANGE_SAMPLE_ROW_BYTES_MAX 20U

struct range_sample_row {
    uint64_t rows;
    uint64_t bytes; /* of their keys and values */
};

static inline void range_sample_row_encode(struct buf *out, struct range_sample_row row) {
    encode_varint(out, row.rows);
    encode_varint(out, row.bytes);
}

/* False: no node sends this value. */
static inline bool range_sample_row_decode(struct slice value, struct range_sample_row *ret_row) {
    struct decoder in = decoder_make(value);
    ret_row->rows = decode_varint(&in);
    ret_row->bytes = decode_varint(&in);
    return decoder_finished(&in) && ret_row->rows > 0;
}

#endif
