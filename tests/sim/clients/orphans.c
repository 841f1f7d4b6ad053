/* The sweep for locks that no request meets. A real node has a router of its own for it; here it
 * borrows any. Most runs start it only at their end: it would hide who leaves locks behind. */
#include "tests/sim/world.h"

static void sweep(struct sim *sim, struct sim_timer *timer) {
    for (struct sim_node *node = sim->nodes; node < sim->nodes + sim->config.nodes; node++) {
        struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
        if (!node->store || node->host.paused || !router->host.up || router->host.paused) continue;
        struct buf locks = {0};
        range_orphans_sweep(node->store, &node->sweep, &locks);
        router_resolve_locks(router->router, slice_from_buf(&locks),
                             sim_host_now_us(&router->host));
        sim_router_settle(router);
        buf_done(&locks);
    }
    sim_timer_start(sim, timer, sim->now_us + RANGE_ORPHAN_SWEEP_US);
}

void sim_orphans_start(struct sim *sim) {
    if (sim->orphans.fire) return;
    sim->orphans.fire = sweep;
    sim_timer_start(sim, &sim->orphans, sim->now_us);
}
