#include "server/client_loops.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/prng.h"
#include "layers/etcd/server/gateway.h"
#include "layers/ledger/rpc/service.h"
#include "rpc/activity/service.h"
#include "rpc/kv/kv_service.h"
#include "rpc/security/login/login_service.h"
#include "rpc/security/tls/tls.h"

struct client_loop {
    struct rpc_loop *loop;
    struct router_runtime *runtime; /* NULL in a node that serves only routers */
    struct kv_service *service;     /* NULL there, and where the only clients are etcd's */
    struct gateway *gateway;        /* a branch; NULL until etcd's API is served */
    struct login_tokens *tokens;    /* NULL without TLS */
};

/* What a loop is told; each function reads its own part. */
struct errand {
    struct client_loop *client;
    struct slice text;
    uint64_t node_id;
    struct range_store *store;
    struct gateway *gateway;
};

static struct router_runtime *new_router(struct rpc_loop *loop,
                                         const struct router_runtime_config *first) {
    struct router_runtime_config config = {.placement = first->placement,
                                           .beside_store = first->beside_store,
                                           .router = first->router};
    /* A router draws the ids of its transactions from its seed. */
    config.router.seed = prng_seed_from_system();
    struct buf error = {0};
    struct router_runtime *runtime = NULL;
    enum status status = router_runtime_new(loop, &config, &error, &runtime);
    ASSERT(status == STATUS_OK); /* The first loop has read the same addresses. */
    buf_done(&error);
    return runtime;
}

static void open_loop(struct client_loop *client, const struct client_loops_first *first) {
    struct rpc_tls *tls = rpc_tls_follow(rpc_loop_tls(first->loop));
    client->loop = rpc_loop_new();
    rpc_loop_take_tls(client->loop, tls);
    struct rpc_server *branch = rpc_server_new_branch(first->server, client->loop);
    if (tls) client->tokens = login_tokens_new(branch);
    if (first->node) rpc_node_serve_requests(first->node, client->loop, branch);
    if (!first->router) return;
    rpc_activity_add_loop(first->loop, client->loop);
    client->runtime = new_router(client->loop, first->router);
    placement_client_bind(router_runtime_placement(client->runtime), first->cluster_id);
    if (first->node)
        rpc_node_set_proxy(first->node, client->loop, router_runtime_router(client->runtime));
    if (first->only_etcd) return;
    client->service =
        kv_service_new(client->loop, branch, router_runtime_router(client->runtime), &ledger_layer);
    kv_service_give_hints(client->service, router_runtime_nodes(client->runtime));
    kv_service_use_placement(client->service, router_runtime_placement(client->runtime));
    kv_service_set_ready(client->service, !first->router->beside_store);
}

void client_loops_start(struct client_loops *loops, uint32_t threads,
                        const struct client_loops_first *first) {
    if (threads <= 1) return;
    loops->count = threads - 1;
    loops->items = memory_zalloc(loops->count * sizeof(*loops->items));
    for (uint32_t i = 0; i < loops->count; i++) {
        open_loop(&loops->items[i], first);
        rpc_loop_spawn(loops->items[i].loop, i + 1);
    }
}

void client_loops_done(struct client_loops *loops) {
    for (uint32_t i = 0; i < loops->count; i++) {
        struct client_loop *client = &loops->items[i];
        rpc_loop_join(client->loop);
        router_runtime_free(client->runtime);
        kv_service_free(client->service);
        gateway_free(client->gateway);
        login_tokens_free(client->tokens);
        rpc_loop_free(client->loop);
    }
    memory_free(loops->items);
    *loops = (struct client_loops){0};
}

/* ---- errands for the routers ---- */

static void tell_all(struct client_loops *loops, void (*run)(void *errand), struct errand errand) {
    for (uint32_t i = 0; i < loops->count; i++) {
        errand.client = &loops->items[i];
        if (errand.client->runtime) rpc_loop_call_and_wait(errand.client->loop, run, &errand);
    }
}

static void recall(void *ctx) {
    const struct errand *errand = ctx;
    struct placement_client *placement = router_runtime_placement(errand->client->runtime);
    enum status status = placement_client_recall(placement, errand->text);
    (void)status; /* The first loop has refused such a line too, and has said why. */
}

void client_loops_recall(struct client_loops *loops, struct slice line) {
    tell_all(loops, recall, (struct errand){.text = line});
}

static void refuse_streams(void *ctx) {
    const struct errand *errand = ctx;
    if (errand->client->service) kv_service_refuse_streams(errand->client->service, errand->text);
}

void client_loops_refuse_streams(struct client_loops *loops, struct slice why) {
    tell_all(loops, refuse_streams, (struct errand){.text = why});
}

static void set_store(void *ctx) {
    const struct errand *errand = ctx;
    router_runtime_use_store(errand->client->runtime, errand->node_id, errand->store);
    if (errand->client->service) kv_service_set_ready(errand->client->service, true);
}

void client_loops_set_store(struct client_loops *loops, uint64_t node_id,
                            struct range_store *store) {
    tell_all(loops, set_store, (struct errand){.node_id = node_id, .store = store});
}

static void unset_store(void *ctx) {
    const struct errand *errand = ctx;
    router_runtime_unset_store(errand->client->runtime);
}

void client_loops_unset_store(struct client_loops *loops) {
    tell_all(loops, unset_store, (struct errand){0});
}

static void branch_gateway(void *ctx) {
    const struct errand *errand = ctx;
    struct client_loop *client = errand->client;
    client->gateway =
        gateway_new_branch(errand->gateway, client->loop, router_runtime_router(client->runtime));
}

void client_loops_serve_etcd(struct client_loops *loops, struct gateway *first) {
    tell_all(loops, branch_gateway, (struct errand){.gateway = first});
}
