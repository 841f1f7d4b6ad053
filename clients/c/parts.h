/* Writes the batches of a resumable load in parts: one for each range, and small ones where a large
 * batch meets other keys. A later run may send a batch again, with the same request id, when the
 * ranges are different. Each row is still written once.
 *
 * 1. A batch is only cut as its *plan* says. The cluster keeps that as the result of an idempotency
 *    key, which is the batch's request id. So the first plan holds for all runs.
 * 2. The *lead* is the part with the batch's first operation. It has the request id and the anchor
 *    of the whole batch, so at most one of the two is ever done. A run whose choice is refused as a
 *    reused id sends the other. A batch within one range therefore needs no plan.
 * 3. The other parts are sent once the lead is done. Their ids end with their number in the plan.
 *
 * A plan has a bit for each operation, the lowest bit of a byte first. It is set if a part begins
 * at that operation's key. A part keeps the order of its operations.
 *
 * Threads: the client's. */
#ifndef FLOTILLA_CLIENTS_C_PARTS_H
#define FLOTILLA_CLIENTS_C_PARTS_H

#include "clients/c/bounds.h"
#include "clients/c/retry.h"

struct library_batch {
    /* Its `done` is called once. After a failure, some of the parts may be written. */
    struct library_write write;
    /* It has only puts or only inserts, no guards, and a request id with room for
     * LIBRARY_PART_SUFFIX_BYTES more. This must be the same in each run. */
    bool may_be_cut;
    bool has_done_part; /* set before `done` is called */
};

#define LIBRARY_PART_SUFFIX_BYTES (sizeof("/1000") - 1)

/* One for all batches of a run. Zeroed but for `questions`, it is new. */
struct library_parts {
    struct library_question_caller questions; /* set by the owner */
    struct library_bounds bounds;
    uint32_t batch_count; /* since the bounds were last forgotten */
};

/* As library_write_all. A batch has at most LIBRARY_BATCH_ROWS operations. */
void library_parts_write(struct library_parts *parts, struct library_batch *batches,
                         uint32_t count);
void library_parts_done(struct library_parts *parts);

#endif
