/* The node's service: its life, its transport, its status. */
#include "rpc/node/node_service.h"

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/limits.h"
#include "rpc/node/node_internal.h"

static void send_raft(void *ctx, uint64_t to_node, struct slice frame) {
    rpc_node_lanes_send(((struct rpc_node *)ctx)->lanes, to_node, frame);
}

static void send_snapshot(void *ctx, uint64_t to_node, struct slice frame) {
    rpc_peers_send(&((struct rpc_node *)ctx)->peers, to_node, RPC_CHANNEL_SNAPSHOT, frame);
}

static void refuse(void *ctx, uint64_t from_node) {
    rpc_peers_refuse(&((struct rpc_node *)ctx)->peers, from_node);
}

static void inline_thread(struct rpc_turn_hook *hook) {
    struct rpc_node *node = CONTAINER_OF(hook, struct rpc_node, hook);
    range_store_run_inline(atomic_load(&node->store));
}

/* The store follows the server's policy. */
static void pass_on_policy(struct rpc_turn_hook *hook) {
    struct rpc_node *node = CONTAINER_OF(hook, struct rpc_node, policy_hook);
    struct access_policy *policy = rpc_server_policy(node->server);
    if (policy == node->policy) return;
    node->policy = policy;
    range_store_set_policy(atomic_load(&node->store), policy);
}

static const struct rpc_method node_methods[] = {
    {RPC_METHOD("/flotilla.v1.Node/Raft", RPC_ROLE_NODE), .open = rpc_node_open_raft,
     .handshake = true, .stream = {.merge = true}},
    {RPC_METHOD("/flotilla.v1.Node/Snapshot", RPC_ROLE_NODE), .open = rpc_node_open_snapshot,
     .handshake = true, .stream = {.merge = true}},
    {RPC_METHOD("/flotilla.v1.Node/Relay", RPC_ROLE_ROUTER), .open = rpc_node_open_relay,
     .handshake = true,
     .stream = {.hold_back = true, .queue_bytes_max = RPC_RELAY_QUEUE_BYTES_MAX}},
    {RPC_METHOD("/flotilla.v1.Node/Status", RPC_ROLE_MONITOR), .unary = rpc_node_answer_status,
     .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX},
    {RPC_METHOD("/flotilla.v1.Node/Lag", RPC_ROLE_NODE), .unary = rpc_node_answer_lag,
     .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX},
};

struct rpc_node *rpc_node_new(struct rpc_loop *loop, struct rpc_server *server) {
    struct rpc_node *node = MEMORY_NEW(struct rpc_node);
    node->loop = loop;
    node->server = server;
    node->transport = (struct range_transport){
        .ctx = node, .send_raft = send_raft, .send_snapshot = send_snapshot, .refuse = refuse};
    list_init(&node->doors);
    list_init(&node->relays);
    rpc_node_peers_init(node);
    rpc_server_add(server, node_methods, sizeof(node_methods) / sizeof(node_methods[0]), node);
    rpc_node_serve_requests(node, loop, server);
    return node;
}

void rpc_node_free(struct rpc_node *node) {
    if (!node) return;
    ASSERT(atomic_load(&node->store) == NULL && list_empty(&node->relays));
    rpc_node_sessions_done(node);
    rpc_node_lanes_free(node->lanes);
    rpc_peers_done(&node->peers);
    memory_free(node);
}

const struct range_transport *rpc_node_transport(struct rpc_node *node) {
    return &node->transport;
}

void rpc_node_start(struct rpc_node *node, struct range_store *store,
                    const struct rpc_identity *identity) {
    ASSERT(rpc_loop_on_thread(node->loop));
    ASSERT(identity->cluster_id != 0 && identity->node_id != 0);
    ASSERT(atomic_load(&node->store) == NULL && !node->stopped);
    node->identity = *identity;
    rpc_server_set_identity(node->server, identity);
    atomic_store(&node->store, store);
    range_store_inline_begin(store);
    node->hook.end_of_turn = inline_thread;
    rpc_loop_add_idle_hook(node->loop, &node->hook);
    node->policy_hook.end_of_turn = pass_on_policy;
    rpc_loop_add_hook(node->loop, &node->policy_hook);
    pass_on_policy(&node->policy_hook); /* Other loops do not wait for the end of this turn. */
    rpc_node_sessions_follow(node);
    rpc_peers_start(&node->peers, identity);
}

void rpc_node_stop(struct rpc_node *node) {
    ASSERT(rpc_loop_on_thread(node->loop));
    node->stopped = true;
    struct range_store *store = atomic_exchange(&node->store, NULL);
    if (store) {
        rpc_loop_remove_hook(node->loop, &node->hook);
        rpc_loop_remove_hook(node->loop, &node->policy_hook);
        range_store_inline_end(store);
    }
    rpc_peers_stop(&node->peers);
    rpc_node_sessions_follow(node);
    rpc_node_relays_stop(node);
}

void rpc_node_set_facts(struct rpc_node *node, rpc_node_facts_fn *facts, void *ctx) {
    node->facts = facts;
    node->facts_ctx = ctx;
}

void rpc_node_set_address(struct rpc_node *node, uint64_t node_id, const char *address,
                          uint64_t incarnation) {
    ASSERT(rpc_loop_on_thread(node->loop));
    if (!node->stopped) rpc_peers_set(&node->peers, node_id, address, incarnation);
}
