/* How many live rows and bytes the parts of a span hold, without reading most of them.
 *
 * The span is halved into *pieces*, and a *run* of rows is read at the start of each. The run tells
 * how much is live for each byte on the disk. So old versions, deleted keys and compression do not
 * count. Rows that are only in memory have no size on the disk; such a piece is halved further
 * along one random path, and each halving doubles what lies at its end (Knuth 1975).
 *
 * A few large rows would fill a run, and hide how many small ones lie between them. So once the
 * sample has met a large row, its runs are *long*, and pass several of those.
 *
 * 1. A piece is named by a key that is live at the timestamp and lies in the span. Keys ascend.
 * 2. A piece counts the rows from its key up to the next piece's. A span that one run covers is
 *    counted exactly.
 * 3. The work is bounded by `steps_max`, and by the depth of the halving. Each call gets further.
 *
 * Threads: any but a worker, since it may read the disk. Errors are those of storage/mvcc.h. */
#ifndef FLOTILLA_STORAGE_SAMPLE_H
#define FLOTILLA_STORAGE_SAMPLE_H

#include "storage/mvcc.h"

/* A grain that asks for the sums alone. */
#define STORAGE_SAMPLE_WHOLE UINT64_MAX

struct storage_sample_size {
    uint64_t rows;
    uint64_t bytes; /* of their keys and values */
};

struct storage_sample {
    struct slice start, end; /* user keys; empty end: no end */
    uint64_t at;
    /* Not 0: no piece should have many more live bytes than this. Unless it is
     * STORAGE_SAMPLE_WHOLE, rows that are only in memory are all read. */
    uint64_t grain_bytes;
    uint64_t run_bytes; /* of a run, with old versions; several of the engine's blocks */
    uint64_t steps_max; /* as in mvcc_pace */
    /* The key is borrowed. False: the piece is not taken, and the sample stops before it. */
    bool (*piece)(void *ctx, struct slice key, struct storage_sample_size size);
    void *ctx;
};

/* `ret_resume` is replaced by the key at which the rest begins; empty: there is none. */
enum status storage_sample(const struct mvcc_reader *reader, const struct storage_sample *sample,
                           struct buf *ret_resume, uint64_t *ret_steps) MUST_CHECK;

#endif
