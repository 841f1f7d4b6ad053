/* Reading the next page of a snapshot scan while its client takes this one.
 *
 * The disk pool reads the page that would follow. That decides nothing: a request passes all its
 * checks first (read.c). It then gets the page only if it asks for that span, with room for the
 * page, and the replica has applied nothing since. So it would have read the same rows first. */
#include "range/read/slow_read.h"

#include "base/containers/hashmap.h"
#include "base/memory.h"
#include "range/expiring/expiring.h"
#include "range/read/permit.h"
#include "range/renewals/renewals.h"
#include "range/requests/requests.h"

/* A client that asks for so many rows is likely to go on. */
#define BULK_ROWS_MIN 2000U
/* The libraries' page. It may be all that a caller wants, so only a second one counts as bulk. */
#define LIBRARY_PAGE_ROWS 1000U
/* A page that nobody has asked for within this time is dropped. */
#define PAGE_LIFE_US 200000U

struct range_page_ahead {
    struct range_disk_read base;
    struct range_page_ahead **slot; /* that holds it; NULL: none does any more */
    struct range_scan scan;
    struct range_legs legs;
    struct range_fill_basis basis;
    struct storage_snapshot *snapshot; /* NULL: the pool is done with it */
    struct arena arena;
    struct range_reply rows;
    uint64_t steps;
    struct range_session *session;  /* of the request that it answers; NULL: none has come */
    struct range_reply reply;       /* to that request, without the rows */
    uint32_t row_limit, byte_limit; /* of that request, and so of the page after this one */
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
    range_legs_report(&page->legs, served);
    range_rows_count_page(served, &page->scan, &reply, page->steps);
    range_slow_read_note_page(worker, &page->scan, &reply, page->steps);
    range_renewals_show(worker, served, NULL, &reply);
    struct range_scan asked = page->scan;
    asked.row_limit = page->row_limit;
    asked.byte_limit = page->byte_limit;
    if (range_legs_are_current(&page->legs, served)) range_scan_ahead_begin(served, &asked, &reply);
    range_overdue_reply(worker, served, page->session, NULL, &reply);
    range_keep_page(served, &page->basis, &page->scan, &reply);
}

/* ---- in the disk pool ---- */

static void run(struct range_disk_read *base, uint32_t part) {
    struct range_page_ahead *page = page_of(base);
    const struct mvcc_reader reader = {.engine = base->job.worker->store->engine,
                                       .snapshot = page->snapshot};
    enum status status =
        range_page_read(&reader, &page->scan, &page->legs, &page->rows, &page->steps);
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

/* Remembers where the page has ended. Returns whether an earlier one ended where it began, and
 * the replica has applied nothing in between. */
static bool follow_scan(const struct range_replica *replica, const struct range_scan *scan,
                        const struct range_reply *reply) {
    struct range_worker_reads *reads = replica->worker->reads;
    const uint64_t state = scan->at ^ replica->applied.applied.index;
    const uint64_t began = bytesmap_hash(scan->reverse ? scan->end : scan->start) ^ state;
    uint32_t at = 0;
    while (at < RANGE_PAGE_ENDS_MAX && reads->page_ends[at] != began)
        at++;
    const bool goes_on = at < RANGE_PAGE_ENDS_MAX;
    if (!goes_on) at = reads->scans_total++ % RANGE_PAGE_ENDS_MAX;
    reads->page_ends[at] = bytesmap_hash(reply->resume) ^ state;
    return goes_on;
}

/* Beside many writers, a scan keeps to its share. A write to its range would outdate the page. */
static bool is_worth_it(const struct range_replica *replica, const struct range_scan *scan,
                        const struct range_reply *reply) {
    const struct range_worker *worker = replica->worker;
    if (!scan->is_snapshot || scan->clipped || scan->row_limit < LIBRARY_PAGE_ROWS ||
        !reply->more || reply->row_count == 0 || worker->now_us < worker->reads->share_until_us ||
        range_overload_replica_has_commands(replica))
        return false;
    return follow_scan(replica, scan, reply) ||
           (scan->row_limit >= BULK_ROWS_MIN && !scan->is_beside_writers);
}

static struct range_page_ahead **free_slot(struct range_worker *worker) {
    for (uint32_t i = 0; i < RANGE_PAGES_AHEAD_MAX; i++)
        if (!worker->reads->ahead[i]) return &worker->reads->ahead[i];
    return NULL;
}

void range_scan_ahead_begin(const struct range_replica *replica, const struct range_scan *scan,
                            const struct range_reply *reply) {
    static const struct range_disk_read_type type = {run, done, leave_pool};
    if (!is_worth_it(replica, scan, reply)) return;
    struct range_worker *worker = replica->worker;
    struct range_page_ahead **slot = free_slot(worker);
    if (!slot || replica->life != RANGE_ACTIVE) return;
    struct range_page_ahead *page = *slot = MEMORY_NEW(struct range_page_ahead);
    arena_init(&page->arena, 0);
    page->base.type = &type;
    page->base.parts = 1;
    page->slot = slot;
    page->scan = *scan;
    page->basis = range_keep_basis(replica, scan->at);
    page->scan.start = arena_copy(&page->arena, scan->reverse ? scan->start : reply->resume);
    page->scan.end = arena_copy(&page->arena, scan->reverse ? reply->resume : scan->end);
    range_legs_plan(replica, &page->scan, &page->arena, &page->legs);
    struct storage_engine *engine = worker->store->engine;
    page->snapshot = range_slow_read_is_pass(worker, &page->scan)
                         ? storage_snapshot_new_uncached(engine)
                         : storage_snapshot_new(engine);
    range_disk_submit_for_client(worker, range_replica_id(replica), &page->base);
    range_disk_flush(worker);
}

/* A router's first request to a range has only the room that the range before has left. */
static bool fits(const struct range_scan *page, const struct range_scan *asked) {
    return page->at == asked->at && page->steps_max == asked->steps_max &&
           page->row_limit <= asked->row_limit && page->byte_limit <= asked->byte_limit &&
           page->reverse == asked->reverse && page->keys_only == asked->keys_only &&
           page->clipped == asked->clipped && slice_equal(page->start, asked->start) &&
           slice_equal(page->end, asked->end);
}

bool range_scan_ahead_serve(const struct range_replica *replica, const struct range_client *client,
                            const struct range_reply *reply, const struct range_scan *scan) {
    for (uint32_t i = 0; i < RANGE_PAGES_AHEAD_MAX; i++) {
        struct range_page_ahead *page = replica->worker->reads->ahead[i];
        if (!page || page->session || !range_legs_are_current(&page->legs, replica)) continue;
        if (!fits(&page->scan, scan)) continue;
        page->row_limit = scan->row_limit;
        page->byte_limit = scan->byte_limit;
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
