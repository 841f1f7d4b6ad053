/* A replica gives up its last keys, and no replica of this node takes them: after unsafe recovery,
 * or in a split whose right half was removed here before. On the worker's thread. */
#include "range/replica/internal.h"

#include "base/assert.h"
#include "base/memory.h"
#include "range/node/node.h"
#include "txn/evaluate.h"

void range_cede(struct range_replica *replica, const struct range_descriptor *keys) {
    struct range_worker *worker = replica->worker;
    if (!worker->apply.ceded) {
        worker->apply.ceded = MEMORY_NEW(struct range_descriptor);
        worker->apply.ceded->range_id = range_replica_id(replica);
        buf_assign(&worker->apply.ceded->end, slice_from_buf(&keys->end));
    }
    ASSERT_CMP(worker->apply.ceded->range_id, ==, range_replica_id(replica));
    buf_assign(&worker->apply.ceded->start, slice_from_buf(&keys->start));
    worker->applying->round_commands = UINT32_MAX; /* full: nothing comes behind it */
    txn_apply_flush(worker->apply.txn); /* else locks of this round would follow the deletion */
    range_remove_put_rows_deletion(keys, worker->apply.batch);
}

void range_cede_durable(struct range_worker *worker) {
    struct range_descriptor *ceded = worker->apply.ceded;
    const struct range_descriptor *kept = &range_worker_find(worker, ceded->range_id)->descriptor;
    uint64_t holder;
    range_lock_reload(worker, ceded);
    range_size_reset(range_worker_find(worker, ceded->range_id), 0);
    txn_apply_forget(worker->apply.txn);
    ASSERT(range_spans_change(worker->store->spans, kept->range_id, slice_from_buf(&kept->start),
                              slice_from_buf(&kept->end), &holder));
    range_descriptor_done(ceded);
    memory_free(ceded);
    worker->apply.ceded = NULL;
}
