/* A node's own router: it asks the store directly, and ends what dead routers have left there. */
#include "range/router/record_gc.h"
#include "rpc/router/node_client.h"
#include "rpc/router/router_runtime_internal.h"

static void sweep_orphans(struct rpc_timer *timer) {
    struct router_runtime *runtime = CONTAINER_OF(timer, struct router_runtime, sweep_timer);
    uint64_t now_us = rpc_loop_now_us(runtime->loop);
    struct buf locks = {0};
    range_orphans_sweep(runtime->store, &runtime->sweep, &locks);
    router_resolve_locks(runtime->router, slice_from_buf(&locks), now_us);
    buf_done(&locks);
    if (range_store_version(runtime->store) >= RANGE_VERSION_FINALIZED)
        router_record_gc_set_finalized(runtime->record_gc);
    if (runtime->mapped) router_record_gc_tick(runtime->record_gc, now_us);
    rpc_timer_start(runtime->loop, timer, now_us + RANGE_ORPHAN_SWEEP_US);
}

void router_runtime_use_store(struct router_runtime *runtime, uint64_t node_id,
                              struct range_store *store) {
    rpc_node_client_set_store(runtime->nodes, node_id, store);
    router_set_near_node(runtime->router, node_id);
    router_runtime_ask_first_map(runtime);
    runtime->store = store;
}

void router_runtime_set_store(struct router_runtime *runtime, uint64_t node_id,
                              struct range_store *store, struct storage_engine *engine) {
    router_runtime_use_store(runtime, node_id, store);
    runtime->record_gc = router_record_gc_new(runtime->router, engine, TXN_REQUEST_WINDOW_MS);
    runtime->sweep_timer.fire = sweep_orphans;
    sweep_orphans(&runtime->sweep_timer);
}

void router_runtime_unset_store(struct router_runtime *runtime) {
    if (!runtime) return;
    rpc_timer_stop(runtime->loop, &runtime->sweep_timer);
    rpc_node_client_unset_store(runtime->nodes);
}
