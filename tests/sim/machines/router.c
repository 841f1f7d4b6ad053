/* A router's process: the router library of production, its streams to nodes, and its questions to
 * placement. Clients (clients.c) live in the same process. */
#include "layers/ledger/rows/protection.h"
#include "range/node/node.h"
#include "router/core/state.h"
#include "router/proxy.h"
#include "router/time_of_day.h"
#include "tests/sim/machines/gatherer.h"
#include "tests/sim/world.h"

#define MAP_TIMEOUT_US 300000u
/* Where commands take time, nodes are about a tenth as fast as real ones. */
#define SLOW_NODES_WINDOW_MIN 12u
#define CRAMPED_CALLS 4U
#define HURRIED_PER_MILLE 100U
#define HURRIED_BITS 14U /* such a call has less than 8 ms */

static enum status send_requests(void *ctx, uint64_t node_id, struct slice frame) {
    struct sim_router *router = ctx;
    struct sim *sim = router->host.sim;
    struct sim_node *node = sim_node_by_id(sim, node_id);
    if (!node || !router->host.up) return STATUS_UNAVAILABLE;
    if (!sim_way_up(router, node)) return STATUS_UNAVAILABLE;
    /* A process that is not there refuses the connection; a machine that is not there does not. */
    if (!node->host.up && sim_chance(sim, 500)) return STATUS_UNAVAILABLE;
    if (range_is_forward_frame(frame))
        sim_gatherer_send(router, node_id, frame);
    else
        sim_send(sim, SIM_REQUESTS, router->host.index, node->host.index, frame, NULL, 0);
    return STATUS_OK;
}

static void ask_for_map(struct sim_router *router) {
    struct sim *sim = router->host.sim;
    struct sim_body *body = sim_body_new();
    body->before = router->lack.kind == ROUTER_LACKS_BEFORE;
    body->range_id = router->lack.range_id;
    sim_send(sim, SIM_MAP_ASKED, router->host.index, sim->members[router->member].host.index,
             router->lack.key, body, 0);
    sim_timer_start(sim, &router->map_timeout, sim->now_us + MAP_TIMEOUT_US);
}

/* No answer, or none from the leader: the next member is asked, until one answers. */
static void map_timed_out(struct sim *sim, struct sim_timer *timer) {
    struct sim_router *router = CONTAINER_OF(timer, struct sim_router, map_timeout);
    router->member = sim_next_member(sim, router->member);
    if (router->map_asked) ask_for_map(router);
}

static void refresh(void *ctx, const struct router_lack *lack) {
    struct sim_router *router = ctx;
    struct slice key = lack->key;
    ASSERT_CMP(key.len, <=, sizeof(router->lacks_key));
    if (key.len > 0) memcpy(router->lacks_key, key.data, key.len);
    router->lack = *lack;
    router->lack.key = slice_make(router->lacks_key, key.len);
    if (router->map_asked) router->member = sim_next_member(router->host.sim, router->member);
    router->map_asked = true;
    ask_for_map(router);
}

void sim_router_start(struct sim_router *router) {
    struct router_config config = {.seed = prng_next(&router->host.sim->prng),
                                   .attempt_timeout_us =
                                       router->host.sim->config.attempt_timeout_us};
    if (router->host.number == 1)
        config.default_timeout_us = router->host.sim->config.phase_timeout_us;
    config.protected_prefix = &ledger_protected_prefix;
    config.lone_writes_max = config.seed % 4 > 0; /* a few clients must make a crowd */
    config.window_min = config.seed % 3 == 0;     /* and fill a window */
    if (router->host.sim->config.costs.ns[SIM_WORK_COMMAND] > 0)
        config.window_min = SLOW_NODES_WINDOW_MIN;
    if (router->host.sim->config.large_groups) config.window_min = 2 * TXN_GROUP_MEMBERS_MAX;
    /* There a tiny window would make each client wait for a round trip of every other. */
    if (router->host.sim->config.programs == SIM_PROGRAMS_DISTANCE ||
        router->host.sim->config.programs == SIM_PROGRAMS_WAITING)
        config.window_min = 0;
    config.forward_nodes_min = config.seed % 7 > 1; /* most forward, however few the nodes */
    if (router->host.sim->config.programs == SIM_PROGRAMS_CRASH_POINTS)
        config.forward_nodes_min = 0;
    struct router_io io = {.ctx = router, .send = send_requests, .refresh = refresh};
    router->book = (struct sim_book){0};
    router->map_asked = false;
    router->map_timeout.fire = map_timed_out;
    router->router = router_new(&config, &io);
    if (config.seed % 5 > 0) /* the others date nothing at first, as released routers do */
        router_assume_time_of_day(router->router, clock_wall_ms(&router->host.clock),
                                  clock_monotonic_us(&router->host.clock));
    sim_rules_router_began(router->host.sim, &router->host);
    sim_detours_start(router);
    sim_watcher_start(router);
}

void sim_router_stop(struct sim_router *router) {
    sim_timer_stop(router->host.sim, &router->map_timeout);
    sim_detours_stop(router);
    sim_watcher_stop(router);
    if (router->guest) router->guest->stop(router->guest);
    struct router *old = router->router;
    router->router = NULL;
    router_free(old);
}

static void schedule(struct sim_router *router, uint64_t guest_us) {
    struct sim *sim = router->host.sim;
    if (!router->host.up || router->host.paused) return;
    uint64_t next_us = router_next_us(router->router), watch_us = sim_watcher_next_us(router);
    if (watch_us < next_us) next_us = watch_us;
    if (guest_us < next_us) next_us = guest_us;
    if (next_us == UINT64_MAX) {
        sim_timer_stop(sim, &router->host.wake);
        return;
    }
    uint64_t at_us = sim_host_when(&router->host, next_us);
    sim_timer_start(sim, &router->host.wake, at_us > sim->now_us ? at_us : sim->now_us);
}

/* Some nodes may not have heard of it yet. Like a real router, it asks again every second. */
static void learn_version(struct sim_router *router) {
    const struct sim *sim = router->host.sim;
    router->version_due_us = sim->now_us + SIM_SECOND_US;
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (sim->nodes[i].store)
            router_set_cluster_version(router->router, range_store_version(sim->nodes[i].store));
}

/* A real router hears them with the version. This one takes them from the first node that runs. */
static void learn_unfit_nodes(struct sim_router *router) {
    const struct sim *sim = router->host.sim;
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (!node->store) continue;
        struct range_unfit_nodes unfit;
        range_fitness_verdict(node->store->fitness, sim_host_now_us(&node->host), &unfit);
        router_set_unfit_nodes(router->router, &unfit);
        return;
    }
}

/* Now and then a few calls fill a router, amid the many requests of holds, locks and etcd. */
static void set_bound(const struct sim_router *router) {
    const struct sim *sim = router->host.sim;
    struct router_config *config = &router->router->config;
    bool is_cramped = sim->hurting && sim->config.programs == SIM_PROGRAMS_ETCD &&
                      (sim->now_us / SIM_SECOND_US + config->seed) % 8 == 0;
    config->outstanding_max = is_cramped ? CRAMPED_CALLS : ROUTER_OUTSTANDING_MAX_DEFAULT;
}

void sim_router_settle(struct sim_router *router) {
    if (!router->host.up) return;
    set_bound(router);
    if (router_cluster_version(router->router) != CLUSTER_VERSION_UNKNOWN &&
        router->host.sim->now_us >= router->version_due_us) {
        learn_version(router);
        learn_unfit_nodes(router);
    }
    uint64_t host_us = sim_host_now_us(&router->host);
    sim_watcher_turn(router, host_us);
    uint64_t guest_us = router->guest ? router->guest->turn(router->guest, host_us) : UINT64_MAX;
    router_flush(router->router, host_us);
    sim_rules_router(router->host.sim, &router->host, router->router);
    schedule(router, guest_us);
}

uint64_t sim_deadline_us(const struct sim_router *router, uint64_t timeout_us) {
    struct sim *sim = router->host.sim;
    if (sim->options.seed % 3 == 2 && sim->hurting && !sim->config.faultless &&
        sim_chance(sim, HURRIED_PER_MILLE))
        timeout_us = prng_below(&sim->prng, 1U << prng_below(&sim->prng, HURRIED_BITS));
    return sim_host_now_us(&router->host) + timeout_us;
}

void sim_router_wake(struct sim_router *router) {
    router_tick(router->router, sim_host_now_us(&router->host));
    sim_router_settle(router);
}

/* And dials those who were elsewhere before. */
static void learn_addresses(struct sim_router *router, const struct sim_body *body,
                            uint64_t host_us) {
    struct sim *sim = router->host.sim;
    struct sim_book before = router->book;
    sim_book_learn(&router->book, body);
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node->node_id == 0 || !node->store ||
            before.addresses[node->node_id - 1] == router->book.addresses[node->node_id - 1])
            continue;
        if (sim_router_reaches(router, node))
            router_node_up(router->router, node->node_id, host_us);
    }
}

void sim_router_receive(struct sim_router *router, struct sim_message *message) {
    struct sim *sim = router->host.sim;
    const struct sim_host *from = sim->hosts[message->from];
    uint64_t host_us = sim_host_now_us(&router->host);
    uint64_t node_id =
        from->kind == SIM_NODE ? CONTAINER_OF(from, struct sim_node, host)->node_id : 0;
    if (message->kind == SIM_REPLIES) {
        /* A stream that broke delivers nothing more. */
        if (from->incarnation == message->from_incarnation) {
            enum status status =
                router_replies(router->router, node_id, slice_from_buf(&message->frame), host_us);
            if (status != STATUS_OK)
                sim_broken(sim, "nodes send frames that routers understand", "from node %u: %s",
                           from->number, status_name(status));
        }
    } else if (message->kind == SIM_FORWARDS || message->kind == SIM_FORWARD_REPLIES) {
        sim_gatherer_receive(router, message);
    } else if (message->kind == SIM_STREAM_DOWN) {
        if (node_id) router_node_down(router->router, node_id, host_us);
    } else if (message->kind == SIM_STREAM_UP) {
        /* It dials again and again, but where it knows the node to be. */
        if (node_id && sim_router_reaches(router, CONTAINER_OF(from, struct sim_node, host)))
            router_node_up(router->router, node_id, host_us);
    } else if (message->kind == SIM_MAP && router->map_asked &&
               message->body->status == STATUS_OK && message->body->born) {
        router->map_asked = false;
        sim_timer_stop(sim, &router->map_timeout);
        router->member = from->number - 1;
        learn_addresses(router, message->body, host_us);
        learn_version(router);
        router_set_cluster_version(router->router,
                                   sim_version_in_force(sim, message->body->range_version));
        router_set_ranges(router->router, message->body->lists->ranges, message->body->range_count,
                          host_us);
        if (message->body->range_id && message->body->range_count == 0)
            router_no_range(router->router, message->body->range_id, host_us);
    }
    sim_router_settle(router);
}
