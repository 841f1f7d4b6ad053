#include "range/replica/cede.h"

#include "base/assert.h"
#include "base/memory.h"
#include "range/worker/worker.h"
#include "txn/evaluate.h"

void range_cede(struct range_replica *replica, const struct range_descriptor *keys) {
    struct range_worker_apply *apply = &replica->worker->apply;
    if (!apply->ceded) {
        apply->ceded = MEMORY_NEW(struct range_descriptor);
        apply->ceded->range_id = range_replica_id(replica);
        buf_assign(&apply->ceded->end, slice_from_buf(&keys->end));
    }
    ASSERT_CMP(apply->ceded->range_id, ==, range_replica_id(replica));
    buf_assign(&apply->ceded->start, slice_from_buf(&keys->start));
    apply->round_commands = UINT32_MAX; /* full: nothing comes behind it */
    txn_apply_flush(apply->txn);        /* else locks of this round would follow the deletion */
    range_remove_put_rows_deletion(keys, apply->batch);
}

void range_cede_durable(struct range_worker *worker) {
    struct range_descriptor *ceded = worker->apply.ceded;
    const struct range_descriptor *kept = &range_worker_find(worker, ceded->range_id)->descriptor;
    uint64_t holder;
    range_lock_reload(worker, ceded);
    txn_apply_forget(worker->apply.txn);
    ASSERT(range_spans_change(&worker->store->spans, kept->range_id, slice_from_buf(&kept->start),
                              slice_from_buf(&kept->end), &holder));
    range_descriptor_done(ceded);
    memory_free(ceded);
    worker->apply.ceded = NULL;
}
