/* The content of a range as of an engine snapshot, chunk by chunk: the heavy part of sending one.
 * Knows no worker and no replica, so that any thread may read, one at a time. */
#ifndef FLOTILLA_RANGE_SNAPSHOT_READ_H
#define FLOTILLA_RANGE_SNAPSHOT_READ_H

#include "range/descriptor.h"
#include "storage/engine.h"

struct range_snapshot_reader {
    struct storage_engine *engine;
    struct storage_snapshot *cut;
    struct buf start, end; /* of the range */
    uint64_t range_id, snapshot_id;
    uint32_t chunk_bytes;              /* a chunk ends with the record that reaches it */
    struct storage_iterator *iterator; /* over family_at; NULL: not begun */
    uint32_t family_at;
    struct buf records; /* of the chunk being made */
    uint64_t checksum, record_count;
    uint64_t next; /* sequence of the next chunk */
    bool all;      /* the last chunk was made */
};

/* Takes the engine snapshot. */
void range_snapshot_reader_init(struct range_snapshot_reader *reader, struct storage_engine *engine,
                                const struct range_descriptor *descriptor, uint64_t snapshot_id,
                                uint32_t chunk_bytes);
void range_snapshot_reader_done(struct range_snapshot_reader *reader);
/* Replaces `frame` by the next chunk; not after the last one. What the engine says of reading. */
enum status range_snapshot_reader_next(struct range_snapshot_reader *reader,
                                       struct buf *frame) MUST_CHECK;

#endif
