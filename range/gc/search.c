/* One step of a leader's search for deleted keys (forget.c): at once if its rows are cached, else
 * in the disk pool. */
#include "range/gc/internal.h"

#include "base/memory.h"
#include "range/disk/disk.h"

struct search {
    struct range_disk_read base;
    range_search_fn *take;
    struct buf start, end;
    struct txn_span span; /* borrows those */
    struct txn_sweep found;
};

static enum status look(struct storage_engine *engine, const struct txn_span *span,
                        struct txn_sweep *ret_found) {
    if (span->end.len > 0 && slice_compare(span->start, span->end) >= 0) return STATUS_OK;
    return txn_sweep(engine, span, RANGE_SWEEP_SEARCHED_MAX, NULL, ret_found);
}

static void run(struct range_disk_read *base, uint32_t part) {
    struct search *search = CONTAINER_OF(base, struct search, base);
    const struct range_worker *worker = base->job.worker;
    enum status status = look(worker->store->engine, &search->span, &search->found);
    if (status != STATUS_OK)
        range_worker_fatal(worker, "search for deleted keys", base->range_id, status);
}

static void done(struct range_disk_read *base, struct range_replica *replica) {
    const struct search *search = CONTAINER_OF(base, struct search, base);
    search->take(replica, &search->found);
}

static void search_free(struct range_disk_read *base) {
    struct search *search = CONTAINER_OF(base, struct search, base);
    buf_done(&search->start);
    buf_done(&search->end);
    txn_sweep_done(&search->found);
    memory_free(search);
}

static void search_on_disk(struct range_replica *replica, const struct txn_span *span,
                           range_search_fn *take) {
    static const struct range_disk_read_type type = {run, done, search_free};
    struct search *search = MEMORY_NEW(struct search);
    search->base = (struct range_disk_read){.type = &type, .parts = 1};
    search->take = take;
    search->start = buf_from_slice(span->start);
    search->end = buf_from_slice(span->end);
    search->span = *span;
    search->span.start = slice_from_buf(&search->start);
    search->span.end = slice_from_buf(&search->end);
    range_disk_submit(replica, RANGE_DISK_SWEEP, &search->base);
}

void range_search_deleted(struct range_replica *replica, const struct txn_span *span,
                          range_search_fn *take) {
    struct txn_sweep found = {0};
    enum status status = look(replica->worker->store->cached, span, &found);
    if (status == STATUS_OK)
        take(replica, &found);
    else if (status == STATUS_BUSY)
        search_on_disk(replica, span, take);
    else
        range_worker_fatal(replica->worker, "search for deleted keys", range_replica_id(replica),
                           status);
    txn_sweep_done(&found);
}
