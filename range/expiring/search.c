/* The search of a range's rows for keys that expire. The disk pool reads one page at a time for
 * each worker, past the block cache. The index hears of later writes by itself. */
#include "range/expiring/internal.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "range/disk/disk.h"
#include "range/metrics.h"
#include "txn/reserved.h"

#define PAGE_STEPS 4096U
#define PAGE_BYTES_MAX (256U << 10) /* of the keys that it finds */
#define PAUSE_MS 1000U              /* between two searches of a range */

struct page {
    struct range_disk_read base;
    struct buf start, end;
    uint64_t steps_max;
    uint64_t reach_ms;   /* later deadlines only lower `horizon_ms` */
    uint64_t horizon_ms; /* of this page */
    struct buf found;    /* (key as bytes ‖ deadline varint ‖ value bytes varint)* */
    struct buf next;     /* empty: the range is done */
};

static struct page *page_of(struct range_disk_read *base) {
    return CONTAINER_OF(base, struct page, base);
}

static bool take_row(void *ctx, struct slice key, const struct mvcc_version *version) {
    struct page *page = ctx;
    const uint64_t deadline_ms = mvcc_deadline_ms(version);
    if (page->found.len >= PAGE_BYTES_MAX) {
        buf_assign(&page->next, key);
        return false;
    }
    if (deadline_ms > page->reach_ms) page->horizon_ms = min_u64(page->horizon_ms, deadline_ms);
    if (deadline_ms == 0 || deadline_ms > page->reach_ms) return true;
    encode_bytes(&page->found, key);
    encode_varint(&page->found, deadline_ms);
    encode_varint(&page->found, version->value.len);
    return true;
}

static void run(struct range_disk_read *base, uint32_t part) {
    struct page *page = page_of(base);
    const struct range_worker *worker = base->job.worker;
    const struct slice start = slice_from_buf(&page->start);
    const struct slice end = slice_from_buf(&page->end);
    if (slice_compare(start, end) >= 0) return;
    struct storage_snapshot *snapshot = storage_snapshot_new_uncached(worker->store->engine);
    const struct mvcc_reader reader = {worker->store->engine, snapshot};
    struct mvcc_pace pace = {.steps_left = page->steps_max};
    const enum status status =
        mvcc_scan_versions(&reader, start, end, MVCC_TS_MAX, false, take_row, page, &pace);
    if (status != STATUS_OK)
        range_worker_fatal(worker, "search for keys that expire", base->range_id, status);
    if (pace.resume.len > 0) buf_assign(&page->next, slice_from_buf(&pace.resume));
    buf_done(&pace.resume);
    storage_snapshot_free(reader.engine, snapshot);
}

static void done(struct range_disk_read *base, struct range_replica *replica) {
    struct page *page = page_of(base);
    struct range_replica_expiring *own = replica->expiring;
    for (struct decoder in = decoder_make(slice_from_buf(&page->found)); decoder_left(&in) > 0;) {
        struct range_deadline found = {.key = decode_bytes(&in)};
        found.deadline_ms = decode_varint(&in);
        found.value_bytes = decode_varint(&in);
        if (!range_index_has_room(replica->worker)) {
            buf_assign(&page->next, found.key);
            break;
        }
        range_index_offer(replica, &found);
    }
    own->horizon_ms = min_u64(own->horizon_ms, page->horizon_ms);
    own->search_ms = range_expiring_now_ms(replica->worker) + PAUSE_MS;
    buf_assign(&own->search_next, slice_from_buf(&page->next));
    list_remove(&own->in_searching);
    if (page->next.len > 0)
        list_push_back(&replica->worker->expiring->searching, &own->in_searching);
    range_index_schedule(replica);
}

static void free_page(struct range_disk_read *base) {
    struct page *page = page_of(base);
    buf_done(&page->start);
    buf_done(&page->end);
    buf_done(&page->found);
    buf_done(&page->next);
    memory_free(page);
}

void range_expiring_search_begin(struct range_replica *replica) {
    struct range_replica_expiring *own = replica->expiring;
    own->horizon_ms = RANGE_NEVER_MS;
    buf_assign(&own->search_next, slice_from_buf(&replica->descriptor.start));
    list_push_back(&replica->worker->expiring->searching, &own->in_searching);
    metric_add(&metric_range_deadline_searches_total, 1);
}

void range_expiring_search_serve(struct range_worker *worker) {
    static const struct range_disk_read_type type = {run, done, free_page};
    struct list_node *queue = &worker->expiring->searching;
    if (list_empty(queue) || !range_index_has_room(worker)) return;
    struct range_replica *replica =
        RANGE_REPLICA_OF(queue->next, range_replica_expiring, in_searching);
    if (replica->disk_reads[RANGE_DISK_DEADLINES]) return;
    struct page *page = MEMORY_NEW(struct page);
    *page = (struct page){
        .base = {.type = &type, .parts = 1},
        .start = buf_from_slice(slice_from_buf(&replica->expiring->search_next)),
        .end = buf_from_slice(txn_users_end(slice_from_buf(&replica->descriptor.end))),
        .steps_max = range_limit(worker->store->config.read_steps_max, PAGE_STEPS),
        .reach_ms = range_index_reach_ms(worker),
        .horizon_ms = RANGE_NEVER_MS};
    range_disk_submit(replica, RANGE_DISK_DEADLINES, &page->base);
}
