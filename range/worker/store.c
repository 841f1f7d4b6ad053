#include "range/worker/worker.h"

#include "base/assert.h"
#include "base/memory.h"
#include "range/caches/caches.h"
#include "range/deadlines.h"
#include "range/store.h"
#include "storage/engine_impl.h"
#include "storage/short_keys.h"
#include "storage/view.h"
#include "txn/newest_cache.h"

static enum status check_config(const struct range_store_config *config, struct buf *error) {
    const char *wrong = NULL;
    if (config->node_id == 0)
        wrong = "the node id is 0; placement hands out positive ones";
    else if (config->workers == 0 || config->workers > RANGE_WORKERS_MAX)
        wrong = "the number of workers must be 1 to 64";
    else if (config->tick_us == 0 || config->heartbeat_ticks == 0)
        wrong = "tick and heartbeat must be positive";
    else if (config->election_ticks <= config->heartbeat_ticks)
        wrong = "the election timeout must be longer than the heartbeat";
    else if (config->lease_reads && config->lease_drift_ppm >= 1000000)
        wrong = "the clock drift must be below 1,000,000 ppm";
    else if (config->append_bytes_max > RANGE_APPEND_BYTES_MAX)
        wrong = "an append may hold 1 MiB of entries at most";
    if (!wrong) return STATUS_OK;
    buf_printf(error, "range store: %s", wrong);
    return STATUS_INVALID;
}

static struct range_store *allocate(void) {
    struct range_whole_store *whole = MEMORY_NEW(struct range_whole_store);
    struct range_store *store = &whole->shared;
    store->promise = &whole->promise;
    store->owners = &whole->owners;
    store->spans = &whole->spans;
    store->ids = &whole->ids;
    store->fence = &whole->fence;
    store->beats = &whole->beats;
    store->fitness = &whole->fitness;
    store->time_of_day = &whole->time_of_day;
    store->background = &whole->background;
    store->authorizer = &whole->authorizer;
    store->checksums = &whole->checksums;
    store->order_reports = &whole->order_reports;
    store->tombstones = &whole->tombstones;
    return store;
}

enum status range_store_open(const struct range_store_config *config, struct storage_engine *engine,
                             const struct range_transport *transport,
                             const struct range_oracle *oracle, const struct clock *clock,
                             struct buf *error, struct range_store **ret_store) {
    enum status status = check_config(config, error);
    if (status != STATUS_OK) return status;
    struct range_store *store = allocate();
    store->config = *config;
    range_store_set_settings(store, SLICE_EMPTY);
    storage_allow_short_keys(engine);
    store->engine = engine;
    store->cached = storage_cache_only_new(engine);
    store->counter_cache =
        txn_cache_new_borrowing(config->counter_cache_bytes, config->counter_loan_bytes);
    store->cache_loan = range_cache_loan_new(engine);
    store->passes = range_passes_new(engine);
    store->row_room = config->newest_rows_bytes > 0
                          ? range_row_room_new(config->newest_rows_bytes, true)
                          : range_row_room_new(range_cache_loan_rows_max(store->cache_loan), false);
    store->permits = range_permits_new();
    store->disk = range_disk_pool_new(config);
    store->syncer = range_syncer_new();
    store->deadlines = range_deadlines_new();
    store->transport = *transport;
    store->oracle = *oracle;
    store->clock = clock;
    atomic_init(&store->version, CLUSTER_VERSION_UNKNOWN);
    atomic_init(&store->history_held, UINT64_MAX);
    range_authorizer_init(store->authorizer);
    range_ids_init(store->ids);
    range_beats_init(store->beats);
    range_fitness_init(store->fitness);
    range_checksums_init(store->checksums);
    range_orders_init(store->order_reports);
    range_background_init(store->background);
    ASSERT(pthread_mutex_init(&store->migrating, NULL) == 0);
    store->worker_count = config->workers;
    range_owners_init(store->owners, config->workers);
    range_spans_init(store->spans);
    for (uint32_t i = 0; i < store->worker_count; i++)
        store->workers[i] = range_worker_new(store, i);
    status = range_promise_open(store, error);
    if (status == STATUS_OK) status = range_fence_open(store->fence, engine, error);
    if (status == STATUS_OK) status = range_recover(store, error);
    if (status != STATUS_OK) {
        range_store_free(store);
        return status;
    }
    *ret_store = store;
    return STATUS_OK;
}

void range_store_free(struct range_store *store) {
    if (!store) return;
    range_disk_pool_free(store->disk);
    range_syncer_free(store->syncer);
    range_checksums_done(store->checksums);   /* its jobs refer to the workers */
    range_cache_loan_free(store->cache_loan); /* likewise */
    for (uint32_t i = 0; i < store->worker_count; i++)
        range_worker_free(store->workers[i]);
    range_spans_done(store->spans);
    range_owners_done(store->owners);
    range_authorizer_done(store->authorizer);
    range_ids_done(store->ids);
    range_beats_done(store->beats);
    range_fitness_done(store->fitness);
    range_deadlines_free(store->deadlines);
    range_orders_done(store->order_reports);
    range_background_done(store->background);
    range_passes_free(store->passes);
    range_permits_free(store->permits);
    range_row_room_free(store->row_room);
    storage_close(store->cached);
    txn_cache_free(store->counter_cache);
    ASSERT(pthread_mutex_destroy(&store->migrating) == 0);
    memory_free(store); /* the first member of the whole */
}

void range_store_stop(struct range_store *store) {
    range_disk_pool_stop(store->disk);
    range_syncer_stop(store->syncer);
    range_inbox_stop(store);
}

bool range_store_has_work(struct range_store *store) {
    return range_disk_has_part(store->disk) || range_background_has_job(store);
}

bool range_store_work(struct range_store *store) {
    struct range_disk_part part;
    if (!range_disk_take_part(store->disk, &part)) return range_background_run_job(store);
    range_disk_run_part(store->disk, part);
    return true;
}

uint32_t range_store_worker_count(const struct range_store *store) {
    return store->worker_count;
}

struct range_worker *range_store_worker(struct range_store *store, uint32_t worker) {
    ASSERT_CMP(worker, <, store->worker_count);
    return store->workers[worker];
}

_Static_assert(RANGE_WORKERS_MAX == 64, "the text of check_config names it");
