#include "rpc/kv/hinter.h"

#include "base/memory.h"
#include "base/prefix.h"
#include "rpc/metrics.h"
#include "rpc/router/node_client.h"
#include "txn/reserved.h"

static uint16_t period_now(const struct kv_hinter *hinter) {
    return (uint16_t)(rpc_loop_now_us(hinter->caller->backend->loop) / KV_HINTER_PERIOD_US);
}

static uint64_t own_node(const struct kv_caller *caller) {
    return rpc_server_identity(caller->backend->server)->node_id;
}

struct kv_hinter *kv_hinter_new(const struct kv_caller *caller,
                                const struct rpc_node_client *nodes) {
    enum rpc_hints wanted = rpc_stream_peer(caller->stream)->hints;
    if (!nodes || wanted == RPC_HINTS_NONE) return NULL;
    struct kv_hinter *hinter = MEMORY_NEW(struct kv_hinter);
    hinter->caller = caller;
    hinter->nodes = nodes;
    /* A router's clients stay with it, unless the operator has invited them to the nodes. */
    hinter->needs_address = wanted == RPC_HINTS_ADVERTISED || own_node(caller) == 0;
    const uint16_t earlier = (uint16_t)(period_now(hinter) - 1);
    for (size_t i = 0; i < KV_HINTER_SLOTS; i++)
        hinter->told[i] = earlier;
    return hinter;
}

static bool is_news(const struct kv_hinter *hinter, const struct range_descriptor *range,
                    uint64_t leader_node) {
    if (leader_node == own_node(hinter->caller)) return false;
    if (hinter->told[range->range_id % KV_HINTER_SLOTS] == period_now(hinter)) return false;
    return !hinter->needs_address || rpc_node_client_advertised(hinter->nodes, leader_node).len > 0;
}

bool kv_hinter_expects(const struct kv_hinter *hinter, struct slice key) {
    uint64_t leader_node = 0;
    const struct range_descriptor *range =
        router_range_of(hinter->caller->backend->router, key, &leader_node);
    return !range || leader_node == 0 || is_news(hinter, range, leader_node);
}

/* A range's bounds are made of keys. So the span is cut to the prefix by which the user may read
 * `key`: a bound that is left is either a key with that prefix, or a bound of the grant itself. */
static bool cut_to_readable(const struct kv_caller *caller, struct slice key, struct arena *arena,
                            struct kv_hint *hint) {
    if (caller->user.len == 0) return true;
    const struct access_policy *policy = rpc_server_policy(caller->backend->server);
    struct slice prefix;
    if (!policy || !access_granted_prefix(policy, caller->user, ACCESS_READ, key, &prefix))
        return false;
    if (slice_compare(hint->start, prefix) < 0) hint->start = arena_copy(arena, prefix);
    struct buf end = {0};
    prefix_assign_end(&end, prefix, false);
    /* Only a tuple's grant ends before the keys with its bytes do. */
    if (!access_allows_span(policy, caller->user, ACCESS_READ, prefix, slice_from_buf(&end)))
        prefix_assign_end(&end, prefix, true);
    if (end.len > 0 && (hint->end.len == 0 || slice_compare(hint->end, slice_from_buf(&end)) > 0))
        hint->end = arena_copy(arena, slice_from_buf(&end));
    buf_done(&end);
    return true;
}

bool kv_hinter_take(struct kv_hinter *hinter, struct slice key, struct arena *arena,
                    struct kv_hint *ret_hint) {
    uint64_t leader_node = 0;
    const struct range_descriptor *range =
        router_range_of(hinter->caller->backend->router, key, &leader_node);
    if (!range || leader_node == 0 || !is_news(hinter, range, leader_node)) return false;
    struct kv_hint hint = {.start = slice_from_buf(&range->start),
                           .end = slice_from_buf(&range->end),
                           .cluster_id = rpc_node_client_cluster(hinter->nodes),
                           .node_id = leader_node,
                           .address = rpc_node_client_advertised(hinter->nodes, leader_node)};
    if (txn_key_is_reserved(hint.start)) return false;
    if (txn_key_is_reserved(hint.end)) hint.end = SLICE_EMPTY; /* no key of a user lies behind */
    if (!cut_to_readable(hinter->caller, key, arena, &hint)) return false;
    hinter->told[range->range_id % KV_HINTER_SLOTS] = period_now(hinter);
    metric_add(&metric_rpc_hints_total, 1);
    *ret_hint = hint;
    return true;
}
