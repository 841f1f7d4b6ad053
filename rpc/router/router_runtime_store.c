/* A node's own router: it asks the store directly, and ends what dead routers have left there. */
#include "base/assert.h"
#include "base/telemetry/process.h"
#include "leases/reaper.h"
#include "leases/sweeper.h"
#include "router/record_gc.h"
#include "rpc/router/node_client.h"
#include "rpc/router/router_runtime_internal.h"
#include "rpc/security/tls/tls.h"

#define VERSION_PAUSE_US 200000U

static void *read_records(void *record_gc) {
    process_name_thread("record-gc");
    router_record_gc_read(record_gc);
    return NULL;
}

/* The loop carries Raft's messages, so it must not wait for the disk. Each step reads on a thread
 * of its own, and a later sweep goes on with what that has found. */
static void collect_records(struct router_runtime *runtime, uint64_t now_us) {
    struct router_record_gc *gc = runtime->record_gc;
    if (runtime->reads_records) {
        if (pthread_tryjoin_np(runtime->record_reader, NULL) != 0) return;
        runtime->reads_records = false;
        router_record_gc_go_on(gc, now_us);
    }
    /* If there is no thread to be had, the next sweep tries again. */
    if (runtime->mapped && router_record_gc_due(gc, now_us))
        runtime->reads_records =
            pthread_create(&runtime->record_reader, NULL, read_records, gc) == 0;
}

static void sweep_orphans(struct rpc_timer *timer) {
    struct router_runtime *runtime = CONTAINER_OF(timer, struct router_runtime, sweep_timer);
    uint64_t now_us = rpc_loop_now_us(runtime->loop);
    struct buf locks = {0};
    range_orphans_sweep(runtime->store, &runtime->sweep, &locks);
    router_resolve_locks(runtime->router, slice_from_buf(&locks), now_us);
    buf_done(&locks);
    collect_records(runtime, now_us);
    rpc_timer_start(runtime->loop, timer, now_us + RANGE_ORPHAN_SWEEP_US);
}

static uint64_t reaper_now_us(void *ctx) {
    return rpc_loop_now_us(((struct router_runtime *)ctx)->loop);
}

static uint64_t reaper_random(void *ctx) {
    return prng_next(&((struct router_runtime *)ctx)->reaper_prng);
}

static void turn_reaper(struct rpc_timer *timer) {
    struct router_runtime *runtime = CONTAINER_OF(timer, struct router_runtime, reaper_timer);
    rpc_timer_start(runtime->loop, timer, lease_reaper_turn(runtime->reaper, runtime->store));
}

static void start_reaper(struct router_runtime *runtime) {
    const struct lease_env env = {runtime->router, runtime, reaper_now_us, reaper_random,
                                  .has_users = rpc_loop_tls(runtime->loop) != NULL};
    prng_init(&runtime->reaper_prng, prng_seed_from_system());
    runtime->reaper = lease_reaper_new(&env);
    lease_reaper_set_clock(runtime->reaper, clock_system());
    runtime->reaper_timer.fire = turn_reaper;
    turn_reaper(&runtime->reaper_timer);
}

static void turn_sweeper(struct rpc_timer *timer) {
    struct router_runtime *runtime = CONTAINER_OF(timer, struct router_runtime, sweeper_timer);
    uint64_t window_ms = range_store_settings(runtime->store).request_window_ms;
    rpc_timer_start(runtime->loop, timer,
                    lease_sweeper_turn(runtime->sweeper, runtime->store, window_ms));
}

static void start_sweeper(struct router_runtime *runtime) {
    const struct lease_env env = {runtime->router, runtime, reaper_now_us, reaper_random,
                                  .has_users = rpc_loop_tls(runtime->loop) != NULL};
    runtime->sweeper = lease_sweeper_new(&env);
    runtime->sweeper_timer.fire = turn_sweeper;
    turn_sweeper(&runtime->sweeper_timer);
}

static void follow_version(struct rpc_timer *timer) {
    struct router_runtime *runtime = CONTAINER_OF(timer, struct router_runtime, version_timer);
    runtime->store_version = range_store_version(runtime->store);
    router_set_cluster_version(runtime->router, runtime->store_version);
    router_runtime_tell_version(runtime);
    if (runtime->store_version < CLUSTER_VERSION_NEWEST)
        rpc_timer_start(runtime->loop, timer, rpc_loop_now_us(runtime->loop) + VERSION_PAUSE_US);
}

void router_runtime_use_store(struct router_runtime *runtime, uint64_t node_id,
                              struct range_store *store) {
    rpc_node_client_set_store(runtime->nodes, node_id, store);
    router_set_near_node(runtime->router, node_id);
    router_runtime_ask_first_map(runtime);
    runtime->store = store;
    runtime->node_id = node_id;
    runtime->version_timer.fire = follow_version;
    follow_version(&runtime->version_timer);
}

void router_runtime_set_store(struct router_runtime *runtime, uint64_t node_id,
                              struct range_store *store, struct storage_engine *engine) {
    router_runtime_use_store(runtime, node_id, store);
    runtime->record_gc = router_record_gc_new(runtime->router, engine, TXN_REQUEST_WINDOW_MS);
    runtime->sweep_timer.fire = sweep_orphans;
    sweep_orphans(&runtime->sweep_timer);
    start_reaper(runtime);
    start_sweeper(runtime);
}

void router_runtime_unset_store(struct router_runtime *runtime) {
    if (!runtime) return;
    rpc_timer_stop(runtime->loop, &runtime->version_timer);
    rpc_timer_stop(runtime->loop, &runtime->sweep_timer);
    rpc_timer_stop(runtime->loop, &runtime->reaper_timer);
    lease_reaper_free(runtime->reaper);
    runtime->reaper = NULL;
    rpc_timer_stop(runtime->loop, &runtime->sweeper_timer);
    lease_sweeper_free(runtime->sweeper);
    runtime->sweeper = NULL;
    if (runtime->reads_records) ASSERT(pthread_join(runtime->record_reader, NULL) == 0);
    runtime->reads_records = false;
    rpc_node_client_unset_store(runtime->nodes);
}
