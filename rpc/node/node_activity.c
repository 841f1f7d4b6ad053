#include "rpc/node/node_activity.h"

#include "base/memory.h"
#include "base/telemetry/process.h"
#include "flotilla/v1/node.pb-c.h"
#include "range/metrics.h"
#include "rpc/grpc/message.h"
#include "rpc/limits.h"
#include "rpc/metrics.h"
#include "rpc/node/client_writes.h"
#include "rpc/node/lock_wait_messages.h"
#include "rpc/node/node_internal.h"

#define METHOD "/flotilla.v1.Node/TakeActivity"
/* Of one key in one answer. No node does more, and sums of such stay finite. */
#define KEY_COUNT_MAX 1e15f

static uint64_t now_us(void) {
    return clock_monotonic_us(clock_system());
}

/* ---- answering ---- */

static Flotilla__V1__Load *load_to_proto(struct arena *arena, const struct range_activity *from,
                                         enum range_operation kind) {
    const struct key_counts *keys = &from->keys[kind];
    Flotilla__V1__Load *load = arena_alloc(arena, sizeof(*load));
    flotilla__v1__load__init(load);
    load->operations = from->operations[kind];
    load->n_keys = keys->count;
    load->keys = ARENA_NEW_ARRAY(arena, Flotilla__V1__KeyCount *, keys->count);
    for (uint32_t i = 0; i < keys->count; i++) {
        Flotilla__V1__KeyCount *key = load->keys[i] = arena_alloc(arena, sizeof(*key));
        flotilla__v1__key_count__init(key);
        key->key = rpc_bytes_from_slice(key_count_key(&keys->items[i]));
        key->count = keys->items[i].count;
        key->own = keys->items[i].own;
    }
    return load;
}

static Flotilla__V1__SlowWrite *slow_to_proto(struct arena *arena, struct range_slow_write *from) {
    Flotilla__V1__SlowWrite *write = arena_alloc(arena, sizeof(*write));
    flotilla__v1__slow_write__init(write);
    write->age_us = now_us() - from->at_us;
    write->range_id = from->range_id;
    write->index = from->index;
    write->commands = from->commands;
    write->expired = from->expired;
    write->total_us = from->total_us;
    write->n_stage_us = RANGE_SLOW_STAGES;
    write->stage_us = from->stage_us;
    write->fsync_us = from->fsync_us;
    write->key = rpc_bytes_from_slice(slice_from_text(from->key));
    return write;
}

/* How far a total has grown since it was last told. */
static uint64_t advance(uint64_t *told, uint64_t total) {
    uint64_t growth = total > *told ? total - *told : 0;
    *told += growth;
    return growth;
}

static void add_process(struct rpc_node *node, struct arena *arena,
                        Flotilla__V1__TakeActivityResponse *response) {
    struct rpc_node_told *told = &node->told;
    struct rpc_node_facts facts = {0};
    struct process_usage usage = process_usage();
    if (node->facts) node->facts(node->facts_ctx, &facts);
    response->state = (Flotilla__V1__NodeState)facts.state;
    response->insecure = atomic_load(&metric_rpc_insecure.value) != 0;
    response->memory_bytes = usage.resident_bytes;
    response->interval_us = advance(&told->at_us, now_us());
    response->processor_us = advance(&told->processor_us, usage.processor_us);
    response->n_write_latency = METRIC_HISTOGRAM_BUCKETS;
    response->write_latency = ARENA_NEW_ARRAY(arena, uint64_t, METRIC_HISTOGRAM_BUCKETS);
    for (uint32_t i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++)
        response->write_latency[i] =
            advance(&told->write_latency[i], atomic_load(&metric_range_stage_total_us.buckets[i]));
}

static void reply(struct rpc_node *node, struct rpc_call *call, struct arena *arena) {
    Flotilla__V1__TakeActivityResponse response = FLOTILLA__V1__TAKE_ACTIVITY_RESPONSE__INIT;
    Flotilla__V1__SlowWrite *slow[RANGE_SLOW_WRITES_MAX];
    struct range_store *store = atomic_load(&node->store);
    struct range_activity activity = {0};
    if (store) range_store_take_activity(store, &activity);
    add_process(node, arena, &response);
    response.writes = load_to_proto(arena, &activity, RANGE_WRITES);
    response.reads = load_to_proto(arena, &activity, RANGE_READS);
    response.conflicts = load_to_proto(arena, &activity, RANGE_CONFLICTS);
    for (uint32_t i = 0; i < activity.slow_count; i++)
        slow[i] = slow_to_proto(arena, &activity.slow[i]);
    response.n_slow_writes = activity.slow_count;
    response.slow_writes = slow;
    response.lock_waits = rpc_lock_waits_to_proto(arena, store);
    response.client_writes = rpc_client_writes_take(arena, now_us());
    rpc_call_reply_message(call, &response.base);
    range_activity_done(&activity);
}

/* A node that is starting does not know yet who it is, and has nothing to give away. */
static bool is_meant(const struct rpc_node *node,
                     const Flotilla__V1__TakeActivityRequest *request) {
    return node->identity.node_id == 0 || (request->cluster_id == node->identity.cluster_id &&
                                           request->node_id == node->identity.node_id);
}

static void answer(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct arena arena;
    arena_init(&arena, 0);
    const Flotilla__V1__TakeActivityRequest *request =
        rpc_call_unpack(call, &arena, &flotilla__v1__take_activity_request__descriptor, bytes);
    if (request && is_meant(ctx, request))
        reply(ctx, call, &arena);
    else if (request)
        rpc_call_fail(call, RPC_FAILED_PRECONDITION,
                      "another node has its address; check the --advertise of both");
    arena_done(&arena);
}

void rpc_node_serve_activity(struct rpc_node *node) {
    static const struct rpc_method method = {RPC_METHOD(METHOD, RPC_ROLE_PLACEMENT),
                                             .unary = answer,
                                             .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX};
    node->told.at_us = now_us();
    node->told.processor_us = process_usage().processor_us;
    rpc_server_add(node->server, &method, 1, node);
}

/* ---- asking ---- */

struct question {
    rpc_node_activity_fn *done;
    void *ctx;
};

/* Counts that no node has, NaN among them, are left out. */
static void load_from_proto(const Flotilla__V1__Load *load, enum range_operation kind,
                            struct range_activity *into) {
    if (!load) return;
    into->operations[kind] = load->operations;
    for (size_t i = 0; i < load->n_keys; i++) {
        const Flotilla__V1__KeyCount *from = load->keys[i];
        struct key_count key = key_count_make(rpc_slice_from_bytes(from->key), from->count);
        key.own = from->own;
        if (key.own > 0 && key.own <= key.count && key.count < KEY_COUNT_MAX)
            key_counts_add(&into->keys[kind], &key);
    }
}

static struct range_slow_write slow_from_proto(const Flotilla__V1__SlowWrite *from) {
    uint64_t arrived_us = now_us();
    struct range_slow_write write = {
        .at_us = from->age_us < arrived_us ? arrived_us - from->age_us : 0,
        .range_id = from->range_id,
        .index = from->index,
        .commands = from->commands,
        .expired = from->expired,
        .total_us = from->total_us,
        .fsync_us = from->fsync_us,
    };
    for (size_t i = 0; i < from->n_stage_us && i < RANGE_SLOW_STAGES; i++)
        write.stage_us[i] = from->stage_us[i];
    for (size_t i = 0; i < from->key.len && i + 1 < sizeof(write.key); i++)
        write.key[i] = (char)from->key.data[i];
    return write;
}

static void activity_from_proto(const Flotilla__V1__TakeActivityResponse *from,
                                struct rpc_node_activity *into) {
    into->state = (enum rpc_node_state)from->state;
    into->insecure = from->insecure;
    into->memory_bytes = from->memory_bytes;
    into->interval_us = from->interval_us ? from->interval_us : 1;
    into->processor_us = from->processor_us;
    for (size_t i = 0; i < from->n_write_latency && i < METRIC_HISTOGRAM_BUCKETS; i++)
        into->write_latency[i] = from->write_latency[i];
    load_from_proto(from->writes, RANGE_WRITES, &into->store);
    load_from_proto(from->reads, RANGE_READS, &into->store);
    load_from_proto(from->conflicts, RANGE_CONFLICTS, &into->store);
    for (size_t i = 0; i < from->n_slow_writes && i < RANGE_SLOW_WRITES_MAX; i++)
        into->store.slow[into->store.slow_count++] = slow_from_proto(from->slow_writes[i]);
    if (from->client_writes)
        rpc_client_writes_from_proto(from->client_writes, now_us(), &into->client_writes);
    if (from->lock_waits) rpc_lock_waits_from_proto(from->lock_waits, &into->waits);
}

static void answered(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct question *question = ctx;
    struct rpc_status seen = *status;
    struct rpc_node_activity activity = {0};
    struct arena arena;
    arena_init(&arena, 0);
    const Flotilla__V1__TakeActivityResponse *response = rpc_response_unpack(
        &seen, &arena, &flotilla__v1__take_activity_response__descriptor, bytes);
    if (response) activity_from_proto(response, &activity);
    question->done(question->ctx, &seen, response ? &activity : NULL);
    range_activity_done(&activity.store);
    rpc_lock_waits_done(&activity.waits);
    arena_done(&arena);
    memory_free(question);
}

void rpc_node_take_activity(struct rpc_client *client, const struct rpc_identity *whom,
                            uint64_t timeout_us, rpc_node_activity_fn *done, void *ctx) {
    struct question *question = MEMORY_NEW(struct question);
    *question = (struct question){done, ctx};
    Flotilla__V1__TakeActivityRequest request = FLOTILLA__V1__TAKE_ACTIVITY_REQUEST__INIT;
    request.cluster_id = whom->cluster_id;
    request.node_id = whom->node_id;
    rpc_client_call_message(client, METHOD, &request.base,
                            &(struct rpc_call_options){.timeout_us = timeout_us}, answered,
                            question);
}
