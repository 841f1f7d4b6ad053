/* The rows that a replica's next entries look at, read beside its worker.
 *
 * The replica applies nothing meanwhile, so nobody writes those rows. The answers are kept in
 * replica->apply.fetched, and stay true until a round has written anything of the replica. */
#include "range/disk/disk.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "storage/view.h"

/* Few wants are read all at once. Many are read in parts that give the threads back in time. */
#define PARTS_WANTED 32U
#define PART_WANTS_MAX 16U

struct range_fetch {
    struct range_disk_read base;
    range_fetch_fn *read;
    struct storage_fetched *rows;
    struct txn_pins *pins; /* or NULL */
    struct arena arena;    /* the wants' keys */
    struct txn_want *wants;
    size_t count, cap;
    size_t part_wants;
};

static struct range_fetch *fetch_of(struct range_disk_read *base) {
    return CONTAINER_OF(base, struct range_fetch, base);
}

static void run(struct range_disk_read *base, uint32_t part) {
    struct range_fetch *fetch = fetch_of(base);
    const struct range_worker *worker = base->job.worker;
    struct storage_engine *recorder = storage_fetched_recorder(fetch->rows);
    size_t end = min_u64(fetch->count, (part + 1) * fetch->part_wants);
    for (size_t i = part * fetch->part_wants; i < end; i++) {
        if (storage_fetched_bytes(fetch->rows) >= RANGE_FETCH_BYTES_MAX) break;
        enum status status = fetch->read(worker->store, recorder, &fetch->wants[i]);
        if (status != STATUS_OK)
            range_worker_fatal(worker, "read for a log entry", base->range_id, status);
    }
    atomic_store(&base->bytes, storage_fetched_bytes(fetch->rows));
}

static void done(struct range_disk_read *base, struct range_replica *replica) {
    storage_fetched_free(replica->apply.fetched);
    replica->apply.fetched = fetch_of(base)->rows;
    fetch_of(base)->rows = NULL;
    txn_pins_free(replica->apply.pins);
    replica->apply.pins = fetch_of(base)->pins;
    fetch_of(base)->pins = NULL;
}

static void fetch_free(struct range_disk_read *base) {
    struct range_fetch *fetch = fetch_of(base);
    storage_fetched_free(fetch->rows);
    txn_pins_free(fetch->pins);
    arena_done(&fetch->arena);
    memory_free(fetch->wants);
    memory_free(fetch);
}

struct range_fetch *range_fetch_new(const struct range_store *store, range_fetch_fn *read) {
    struct range_fetch *fetch = MEMORY_NEW(struct range_fetch);
    fetch->read = read;
    fetch->rows = storage_fetched_new(store->engine, RANGE_FETCH_BYTES_MAX);
    arena_init(&fetch->arena, TXN_KEY_BYTES_MAX);
    return fetch;
}

void range_fetch_take_pins(struct range_fetch *fetch, struct txn_pins *pins) {
    fetch->pins = pins;
}

size_t range_fetch_add(struct range_fetch *fetch, const struct txn_want *want) {
    MEMORY_RESERVE(fetch->wants, fetch->cap, fetch->count + 1);
    struct txn_want *copy = &fetch->wants[fetch->count++];
    *copy = *want;
    copy->key = arena_copy(&fetch->arena, want->key);
    copy->end = arena_copy(&fetch->arena, want->end);
    return fetch->count;
}

void range_fetch_submit(struct range_replica *replica, struct range_fetch *fetch) {
    static const struct range_disk_read_type type = {run, done, fetch_free};
    fetch->part_wants = min_u64(fetch->count / PARTS_WANTED + 1, PART_WANTS_MAX);
    size_t parts = (fetch->count + fetch->part_wants - 1) / fetch->part_wants;
    fetch->base = (struct range_disk_read){.type = &type, .parts = (uint32_t)max_u64(parts, 1)};
    range_disk_submit(replica, RANGE_DISK_APPLY, &fetch->base);
}
