/* Reading the next page of a snapshot scan while its client takes this one.
 *
 * The disk pool reads the page that would follow. That decides nothing: a request passes all its
 * checks first (read.c). It then gets the page only if it asks for exactly that, and the replica
 * has applied nothing since. So the page is what the request would have read itself. */
#include "range/read/slow_read.h"

#include "base/memory.h"
#include "range/renewals/renewals.h"
#include "range/requests/requests.h"

/* A client that asks for fewer rows is likely to stop after them. */
#define BULK_ROWS_MIN 2000U
/* A page that nobody has asked for within this time is dropped. */
#define PAGE_LIFE_US 200000U

struct range_page_ahead {
    struct range_disk_read base;
    struct range_page_ahead **slot; /* that holds it; NULL: none does any more */
    uint64_t replica_id;
    struct range_apply_state applied;
    struct range_scan scan;
    struct storage_snapshot *snapshot; /* NULL: the pool is done with it */
    struct arena arena;
    struct range_reply rows;
    uint64_t steps;
    struct range_session *session; /* of the request that it answers; NULL: none has come */
    struct range_reply reply;      /* to that request, without the rows */
};

static struct range_page_ahead *page_of(struct range_disk_read *base) {
    return CONTAINER_OF(base, struct range_page_ahead, base);
}

static void free_if_unused(struct range_page_ahead *page) {
    if (page->slot || page->snapshot) return;
    if (page->session) page->session->release(page->session);
    arena_done(&page->arena);
    memory_free(page);
}

static void leave_slot(struct range_page_ahead *page) {
    *page->slot = NULL;
    page->slot = NULL;
}

static void answer(const struct range_page_ahead *page) {
    struct range_worker *worker = page->base.job.worker;
    struct range_reply reply = page->reply;
    reply.rows = page->rows.rows;
    reply.row_count = page->rows.row_count;
    reply.more = page->rows.more;
    reply.resume = page->rows.resume;
    struct range_replica *served = range_worker_find(worker, page->base.range_id);
    range_rows_count_page(served, &page->scan, &reply, page->steps);
    range_slow_read_note_page(worker, &page->scan, &reply, page->steps);
    range_renewals_show(worker, served, NULL, &reply);
    range_scan_ahead_begin(worker, page->base.range_id, &page->scan, &reply);
    struct range_client *client = range_client_get(worker, page->session);
    range_client_reply(worker, client, &reply);
    range_client_put(worker, client);
}

/* ---- in the disk pool ---- */

static void run(struct range_disk_read *base, uint32_t part) {
    struct range_page_ahead *page = page_of(base);
    const struct mvcc_reader reader = {.engine = base->job.worker->store->engine,
                                       .snapshot = page->snapshot};
    enum status status =
        range_rows_read_page(&reader, &page->scan, &page->arena, &page->rows, &page->steps);
    if (status != STATUS_OK) range_worker_fatal(base->job.worker, "scan", base->range_id, status);
    atomic_store(&base->bytes, page->arena.used_bytes);
}

static void done(struct range_disk_read *base, struct range_replica *replica) {
    struct range_page_ahead *page = page_of(base);
    if (!page->session) return;
    leave_slot(page);
    answer(page);
}

static void leave_pool(struct range_disk_read *base) {
    struct range_page_ahead *page = page_of(base);
    storage_snapshot_free(base->job.worker->store->engine, page->snapshot);
    page->snapshot = NULL;
    free_if_unused(page);
}

/* ---- on the worker ---- */

/* Beside writers, a scan keeps to its share. */
static bool is_worth_it(const struct range_worker *worker, const struct range_scan *scan,
                        const struct range_reply *reply) {
    return scan->is_snapshot && !scan->clipped && scan->row_limit >= BULK_ROWS_MIN && reply->more &&
           reply->row_count > 0 && worker->now_us >= worker->reads->share_until_us;
}

static struct range_page_ahead **free_slot(struct range_worker *worker) {
    for (uint32_t i = 0; i < RANGE_PAGES_AHEAD_MAX; i++)
        if (!worker->reads->ahead[i]) return &worker->reads->ahead[i];
    return NULL;
}

void range_scan_ahead_begin(struct range_worker *worker, uint64_t range_id,
                            const struct range_scan *scan, const struct range_reply *reply) {
    static const struct range_disk_read_type type = {run, done, leave_pool};
    if (!is_worth_it(worker, scan, reply)) return;
    const struct range_replica *replica = range_worker_find(worker, range_id);
    struct range_page_ahead **slot = free_slot(worker);
    if (!slot || !replica || replica->life != RANGE_ACTIVE) return;
    struct range_page_ahead *page = *slot = MEMORY_NEW(struct range_page_ahead);
    arena_init(&page->arena, 0);
    page->base.type = &type;
    page->base.parts = 1;
    page->slot = slot;
    page->replica_id = replica->replica_id;
    page->applied = replica->applied;
    page->scan = *scan;
    page->scan.start = arena_copy(&page->arena, scan->reverse ? scan->start : reply->resume);
    page->scan.end = arena_copy(&page->arena, scan->reverse ? reply->resume : scan->end);
    struct storage_engine *engine = worker->store->engine;
    page->snapshot = range_slow_read_is_pass(worker, &page->scan)
                         ? storage_snapshot_new_uncached(engine)
                         : storage_snapshot_new(engine);
    range_disk_submit_for_client(worker, range_id, &page->base);
    range_disk_flush(worker);
}

static bool is_same_scan(const struct range_scan *a, const struct range_scan *b) {
    return a->at == b->at && a->steps_max == b->steps_max && a->row_limit == b->row_limit &&
           a->byte_limit == b->byte_limit && a->reverse == b->reverse &&
           a->keys_only == b->keys_only && a->clipped == b->clipped &&
           slice_equal(a->start, b->start) && slice_equal(a->end, b->end);
}

static bool is_current(const struct range_page_ahead *page, const struct range_replica *replica) {
    return page->base.range_id == range_replica_id(replica) &&
           page->replica_id == replica->replica_id &&
           page->applied.applied.index == replica->applied.applied.index &&
           page->applied.last_commit_ts == replica->applied.last_commit_ts;
}

bool range_scan_ahead_serve(const struct range_replica *replica, const struct range_client *client,
                            const struct range_reply *reply, const struct range_scan *scan) {
    for (uint32_t i = 0; i < RANGE_PAGES_AHEAD_MAX; i++) {
        struct range_page_ahead *page = replica->worker->reads->ahead[i];
        if (!page || page->session || !is_current(page, replica)) continue;
        if (!is_same_scan(&page->scan, scan)) continue;
        page->reply = *reply;
        page->reply.short_keys = client->takes_short_keys;
        page->session = client->session;
        page->session->retain(page->session);
        if (!page->snapshot) done(&page->base, NULL);
        free_if_unused(page);
        return true;
    }
    return false;
}

void range_scan_ahead_expire(struct range_worker *worker, uint64_t now_us) {
    for (uint32_t i = 0; i < RANGE_PAGES_AHEAD_MAX; i++) {
        struct range_page_ahead *page = worker->reads->ahead[i];
        if (!page || page->snapshot || now_us < page->base.queued_us + PAGE_LIFE_US) continue;
        leave_slot(page);
        free_if_unused(page);
    }
}
