/* While memory is plentiful, a get that misses the leader's table has the rows behind its key read
 * into it too. A page costs the engine as much as a few gets, so a new leader is warm many times
 * sooner. No client waits for such a read, and a worker has few at a time. */
#include "range/read/permit.h"

#include "base/memory.h"
#include "range/caches/caches.h"
#include "range/read/slow_read.h"
#include "txn/locks/locks.h"

#define READS_MAX 2U /* of a worker */
#define PAGE_ROWS 64U
#define PAGE_BYTES (64U << 10)
#define VALUE_BYTES_MAX (PAGE_BYTES / 8) /* for larger rows, a page saves too little */

struct neighbours {
    struct range_disk_read base;
    struct range_scan scan;
    struct range_legs legs;
    struct range_fill_basis basis;
    struct storage_snapshot *snapshot;
    struct arena arena;
    struct range_reply page;
};

static struct neighbours *neighbours_of(struct range_disk_read *base) {
    return CONTAINER_OF(base, struct neighbours, base);
}

static void run(struct range_disk_read *base, uint32_t part) {
    struct neighbours *read = neighbours_of(base);
    const struct mvcc_reader reader = {.engine = base->job.worker->store->engine,
                                       .snapshot = read->snapshot};
    uint64_t steps = 0;
    const enum status status =
        range_page_read(&reader, &read->scan, &read->legs, &read->page, &steps);
    if (status != STATUS_OK) range_worker_fatal(base->job.worker, "scan", base->range_id, status);
    atomic_store(&base->bytes, read->arena.used_bytes);
}

static void keep(struct range_disk_read *base, struct range_replica *replica) {
    const struct neighbours *read = neighbours_of(base);
    range_keep_page(range_worker_find(base->job.worker, base->range_id), &read->basis, &read->scan,
                    &read->page);
}

static void free_read(struct range_disk_read *base) {
    struct neighbours *read = neighbours_of(base);
    base->job.worker->reads->neighbour_reads--;
    storage_snapshot_free(base->job.worker->store->engine, read->snapshot);
    arena_done(&read->arena);
    memory_free(read);
}

/* Ends the scan where the table knows a run of rows already. False: one begins at its start. */
static bool stop_at_known(const struct range_permit *permit, struct range_scan *scan) {
    struct range_table_entry *entry =
        permit ? range_table_floor(&permit->table, scan->start) : NULL;
    for (uint32_t i = 0; entry && i < PAGE_ROWS; i++) {
        if (entry->gap_ts > 0) {
            if (slice_compare(range_table_key(entry), scan->end) < 0)
                scan->end = range_table_key(entry);
            break;
        }
        entry = range_table_entry_of(tree_next(&entry->node));
    }
    return slice_compare(scan->start, scan->end) < 0;
}

/* A lock may become a version below the read's timestamp, which a fill would not notice. */
static bool stop_at_lock(struct range_worker *worker, struct range_scan *scan) {
    const struct txn_lock_filter filter = {.writes_only = true};
    struct txn_lock lock;
    if (txn_locks_first(worker->locks, scan->start, scan->end, &filter, &worker->arena, &lock))
        scan->end = lock.key;
    return slice_compare(scan->start, scan->end) < 0;
}

void range_neighbours_read(struct range_replica *replica, struct slice key, size_t value_len) {
    static const struct range_disk_read_type type = {run, keep, free_read};
    struct range_worker *worker = replica->worker;
    if (worker->reads->neighbour_reads == READS_MAX || value_len > VALUE_BYTES_MAX ||
        !range_row_room_has_plenty(worker->store->row_room) || replica->life != RANGE_ACTIVE)
        return;
    const struct range_fill_basis basis = range_keep_basis(replica, MVCC_TS_MAX);
    const struct range_request request = {
        .start = key, .row_limit = PAGE_ROWS, .byte_limit = PAGE_BYTES};
    struct range_scan scan;
    if (basis.ts == 0 || !range_page_plan(replica, &request, &scan) ||
        !stop_at_known(replica->reads->permit, &scan) || !stop_at_lock(worker, &scan) ||
        !range_disk_admits(worker))
        return;
    struct neighbours *read = MEMORY_NEW(struct neighbours);
    arena_init(&read->arena, 0);
    read->base.type = &type;
    read->base.parts = 1;
    read->basis = basis;
    read->scan = scan;
    read->scan.at = basis.ts;
    read->scan.start = arena_copy(&read->arena, scan.start);
    read->scan.end = arena_copy(&read->arena, scan.end);
    range_legs_plan(replica, &read->scan, &read->arena, &read->legs);
    read->snapshot = storage_snapshot_new_uncached(worker->store->engine);
    worker->reads->neighbour_reads++;
    range_disk_submit_for_client(worker, range_replica_id(replica), &read->base);
}
