/* The chunks of a snapshot, checked and staged in the engine: the heavy part of receiving one.
 * Knows no worker and no replica, so that any thread may stage, one at a time. */
#ifndef FLOTILLA_RANGE_SNAPSHOT_WRITE_H
#define FLOTILLA_RANGE_SNAPSHOT_WRITE_H

#include "range/descriptor.h"
#include "storage/engine.h"

#define RANGE_SNAPSHOT_SPANS 3u /* of data, lock, meta */

struct range_snapshot_writer {
    struct storage_ingest *ingest;
    struct buf begin[RANGE_SNAPSHOT_SPANS], end[RANGE_SNAPSHOT_SPANS];
    uint64_t checksum, record_count;
    enum storage_family last_family;
    struct buf last_key;
    bool whole; /* the last chunk was there, the totals fit, and all can be installed */
};

/* Takes the ingest over. */
void range_snapshot_writer_init(struct range_snapshot_writer *writer, struct storage_ingest *ingest,
                                const struct range_descriptor *descriptor);
void range_snapshot_writer_done(struct range_snapshot_writer *writer);
/* The body of the next chunk. With the last one everything goes to the disk. INVALID: damaged,
 * or from a sender that is out of its mind. Others are the engine's. */
enum status range_snapshot_writer_take(struct range_snapshot_writer *writer,
                                       struct slice body) MUST_CHECK;

#endif
