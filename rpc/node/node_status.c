/* What a node knows: told by the node itself, so that there is a status while placement is away. */
#include "rpc/node/node_status.h"

#include <stdio.h>

#include "base/memory.h"
#include "base/telemetry/metrics.h"
#include "flotilla/v1/node.pb-c.h"
#include "rpc/grpc/message.h"
#include "rpc/node/lock_wait_messages.h"
#include "rpc/node/node_internal.h"
#include "rpc/security/viewer.h"

#define STATUS_METHOD "/flotilla.v1.Node/Status"
#define BUSIEST_CLIENTS_MAX 8U

/* ---- answering ---- */

struct answer {
    struct rpc_viewer viewer;
    struct arena arena;
    Flotilla__V1__NodeReplica **replicas;
    size_t count, cap;
    Flotilla__V1__LockWait **waits; /* owned */
    size_t wait_count;
};

static void add_replica(void *ctx, const struct range_status *status) {
    struct answer *answer = ctx;
    if (answer->count == answer->cap) {
        size_t cap = answer->cap ? answer->cap * 2 : 64;
        Flotilla__V1__NodeReplica **replicas =
            ARENA_NEW_ARRAY(&answer->arena, Flotilla__V1__NodeReplica *, cap);
        if (answer->count) memcpy(replicas, answer->replicas, answer->count * sizeof(*replicas));
        answer->replicas = replicas;
        answer->cap = cap;
    }
    Flotilla__V1__NodeReplica *replica = arena_alloc(&answer->arena, sizeof(*replica));
    flotilla__v1__node_replica__init(replica);
    replica->range_id = status->descriptor->range_id;
    replica->replica_id = status->replica_id;
    replica->term = status->term;
    replica->leads = status->leads;
    replica->leader_node = status->leader_node;
    replica->commit_index = status->commit_index;
    replica->applied_index = status->applied_index;
    replica->followers_behind = status->followers_behind;
    replica->data_bytes = status->approximate_bytes;
    answer->replicas[answer->count++] = replica;
}

static void add_wait(void *ctx, const struct range_contention *from) {
    struct answer *answer = ctx;
    const struct range_contention seen = rpc_lock_wait_redact(&answer->viewer, from);
    answer->waits =
        memory_realloc(answer->waits, (answer->wait_count + 1) * sizeof(*answer->waits));
    answer->waits[answer->wait_count++] = rpc_lock_wait_to_proto(&answer->arena, &seen);
}

static Flotilla__V1__Hearing hearing_of(struct range_store *store, uint64_t node_id) {
    switch (store ? range_store_hears(store, node_id) : RANGE_HEARING_UNKNOWN) {
    case RANGE_HEARS:
        return FLOTILLA__V1__HEARING__HEARING_HEARD;
    case RANGE_HEARS_NOT:
        return FLOTILLA__V1__HEARING__HEARING_SILENT;
    case RANGE_HEARING_UNKNOWN:
        break;
    }
    return FLOTILLA__V1__HEARING__HEARING_UNKNOWN;
}

static void add_peers(struct rpc_node *node, struct arena *arena,
                      Flotilla__V1__StatusResponse *response) {
    struct range_store *store = atomic_load(&node->store);
    response->peers = ARENA_NEW_ARRAY(arena, Flotilla__V1__NodePeer *, node->peers.map.count);
    for (struct idmap_node *at = NULL; (at = idmap_next(&node->peers.map, at)) != NULL;) {
        const struct rpc_peer *known = CONTAINER_OF(at, struct rpc_peer, map_node);
        if (!known->address) continue;
        Flotilla__V1__NodePeer *peer = arena_alloc(arena, sizeof(*peer));
        flotilla__v1__node_peer__init(peer);
        peer->node_id = at->id;
        peer->address = known->address;
        peer->hearing = hearing_of(store, at->id);
        response->peers[response->n_peers++] = peer;
    }
}

static Flotilla__V1__NodeBudget *pack_budget(struct arena *arena, const struct budget *from) {
    Flotilla__V1__NodeBudget *budget = arena_alloc(arena, sizeof(*budget));
    flotilla__v1__node_budget__init(budget);
    budget->memory_bytes = from->memory_bytes;
    budget->block_cache_bytes = from->block_cache_bytes;
    budget->write_buffer_bytes = from->write_buffer_bytes;
    budget->client_bytes = from->client_bytes;
    budget->queue_bytes = from->queue_bytes;
    budget->processors = from->processors;
    budget->workers = from->workers;
    budget->compaction_threads = from->compaction_threads;
    budget->loop_threads = from->loop_threads;
    return budget;
}

static void add_facts(const struct rpc_node *node, struct arena *arena,
                      Flotilla__V1__StatusResponse *response) {
    struct rpc_node_facts facts = {0};
    if (node->facts) node->facts(node->facts_ctx, &facts);
    response->state = (Flotilla__V1__NodeState)facts.state;
    response->serves_clients = facts.serves_clients;
    if (facts.advertise_client)
        response->advertise_client =
            arena_copy_text(arena, slice_from_text(facts.advertise_client));
    response->placement_answered = facts.placement_answered_us != 0;
    if (response->placement_answered)
        response->placement_answered_ms =
            (rpc_loop_now_us(node->loop) - facts.placement_answered_us) / 1000;
    response->disk_bytes = facts.disk_bytes;
    response->disk_free_bytes = facts.disk_free_bytes;
    response->disk_at_reserve = facts.disk_at_reserve;
    response->safeguards = true;
    response->budget = pack_budget(arena, &facts.budget);
}

static void add_limits(const struct rpc_node *node, struct arena *arena,
                       Flotilla__V1__StatusResponse *response) {
    response->client_used_bytes =
        client_share_view(rpc_server_client_share(node->server)).used_bytes;
    response->limits = ARENA_NEW_ARRAY(arena, Flotilla__V1__LimitReached *, LIMIT_COUNT);
    for (enum limit limit = 0; limit < LIMIT_COUNT; limit++) {
        struct limit_report report = limit_report(limit);
        if (report.count == 0) continue;
        Flotilla__V1__LimitReached *reached = arena_alloc(arena, sizeof(*reached));
        flotilla__v1__limit_reached__init(reached);
        reached->name = (char *)report.name; /* The texts are only read. */
        reached->count = report.count;
        reached->ago_ms = report.ago_ms;
        reached->what = (char *)report.what;
        reached->way_out = (char *)report.way_out;
        response->limits[response->n_limits++] = reached;
    }
}

static void add_clients(const struct rpc_node *node, struct arena *arena,
                        Flotilla__V1__StatusResponse *response) {
    struct tenant_load *loads = ARENA_NEW_ARRAY(arena, struct tenant_load, BUSIEST_CLIENTS_MAX);
    size_t count = tenants_busiest(client_share_tenants(rpc_server_client_share(node->server)),
                                   rpc_loop_now_us(node->loop), loads, BUSIEST_CLIENTS_MAX);
    response->busiest_clients = ARENA_NEW_ARRAY(arena, Flotilla__V1__ClientLoad *, count);
    for (size_t i = 0; i < count; i++) {
        Flotilla__V1__ClientLoad *load = arena_alloc(arena, sizeof(*load));
        flotilla__v1__client_load__init(load);
        load->name = loads[i].name;
        load->requests_per_s = loads[i].requests_per_s;
        load->bytes_per_s = loads[i].bytes_per_s;
        load->limited_per_s = loads[i].limited_per_s;
        response->busiest_clients[response->n_busiest_clients++] = load;
    }
}

static void answer_in_full(struct rpc_node *node, struct answer *answer,
                           Flotilla__V1__StatusResponse *response, struct buf *metrics) {
    struct range_store *store = atomic_load(&node->store);
    metrics_render(metrics);
    response->metrics = buf_text(metrics);
    add_peers(node, &answer->arena, response);
    if (store) range_store_status(store, add_replica, answer);
    response->n_replicas = answer->count;
    response->replicas = answer->replicas;
}

static void add_waits(struct rpc_node *node, struct answer *answer,
                      Flotilla__V1__StatusResponse *response) {
    struct range_store *store = atomic_load(&node->store);
    if (store) range_store_contention(store, add_wait, answer);
    response->n_lock_waits = answer->wait_count;
    response->lock_waits = answer->waits;
}

static void add_search(struct rpc_node *node, struct answer *answer, ProtobufCBinaryData from,
                       Flotilla__V1__StatusResponse *response) {
    struct rpc_node_facts facts = {0};
    if (node->facts) node->facts(node->facts_ctx, &facts);
    const struct rpc_node_search search = {atomic_load(&node->store), facts.engine, &answer->viewer,
                                           slice_make(from.data, from.len)};
    if (search.store && search.engine && facts.search)
        facts.search(&search, &answer->arena, response);
}

_Static_assert((int)RPC_NODE_STOPPING == (int)FLOTILLA__V1__NODE_STATE__NODE_STATE_STOPPING &&
                   (int)RPC_NODE_SERVING == (int)FLOTILLA__V1__NODE_STATE__NODE_STATE_SERVING,
               "one numbering");

void rpc_node_answer_status(void *ctx, struct rpc_call *call, struct slice request) {
    struct rpc_node *node = ctx;
    struct answer answer = {
        .viewer = {rpc_server_policy(node->server), rpc_viewer_user(rpc_call_principal(call))}};
    struct buf text = {0};
    Flotilla__V1__StatusResponse response = FLOTILLA__V1__STATUS_RESPONSE__INIT;
    arena_init(&answer.arena, 0);
    const Flotilla__V1__StatusRequest *asked =
        rpc_call_unpack(call, &answer.arena, &flotilla__v1__status_request__descriptor, request);
    if (asked && asked->paused_ledgers_from.len > 0) {
        add_search(node, &answer, asked->paused_ledgers_from, &response);
        rpc_call_reply_message(call, &response.base);
    } else if (asked) {
        response.cluster_id = node->identity.cluster_id;
        response.node_id = node->identity.node_id;
        add_facts(node, &answer.arena, &response);
        add_limits(node, &answer.arena, &response);
        add_clients(node, &answer.arena, &response);
        rpc_node_add_lags(node, &answer.arena, &response);
        add_waits(node, &answer, &response);
        if (!asked->brief) answer_in_full(node, &answer, &response, &text);
        rpc_call_reply_message(call, &response.base);
    }
    buf_done(&text);
    memory_free(answer.waits);
    arena_done(&answer.arena);
}

/* ---- asking ---- */

struct question {
    rpc_node_status_fn *done;
    void *ctx;
};

static enum range_hearing hearing_from(Flotilla__V1__Hearing hearing) {
    if (hearing == FLOTILLA__V1__HEARING__HEARING_HEARD) return RANGE_HEARS;
    if (hearing == FLOTILLA__V1__HEARING__HEARING_SILENT) return RANGE_HEARS_NOT;
    return RANGE_HEARING_UNKNOWN;
}

static void read_lists(struct arena *arena, const Flotilla__V1__StatusResponse *response,
                       struct rpc_node_status *node) {
    struct rpc_node_peer *peers = ARENA_NEW_ARRAY(arena, struct rpc_node_peer, response->n_peers);
    for (size_t i = 0; i < response->n_peers; i++)
        peers[i] = (struct rpc_node_peer){.node_id = response->peers[i]->node_id,
                                          .address = slice_from_text(response->peers[i]->address),
                                          .hearing = hearing_from(response->peers[i]->hearing)};
    struct rpc_node_replica *replicas =
        ARENA_NEW_ARRAY(arena, struct rpc_node_replica, response->n_replicas);
    for (size_t i = 0; i < response->n_replicas; i++) {
        const Flotilla__V1__NodeReplica *from = response->replicas[i];
        replicas[i] = (struct rpc_node_replica){.range_id = from->range_id,
                                                .replica_id = from->replica_id,
                                                .term = from->term,
                                                .leads = from->leads,
                                                .leader_node = from->leader_node,
                                                .commit_index = from->commit_index,
                                                .applied_index = from->applied_index,
                                                .followers_behind = from->followers_behind,
                                                .data_bytes = from->data_bytes};
    }
    node->peers = peers;
    node->peer_count = (uint32_t)response->n_peers;
    node->replicas = replicas;
    node->replica_count = (uint32_t)response->n_replicas;
}

static void read_waits(struct arena *arena, const Flotilla__V1__StatusResponse *response,
                       struct rpc_node_status *node) {
    struct range_contention *waits =
        ARENA_NEW_ARRAY(arena, struct range_contention, response->n_lock_waits);
    for (size_t i = 0; i < response->n_lock_waits; i++)
        waits[i] = rpc_lock_wait_from_proto(response->lock_waits[i]);
    node->lock_waits = waits;
    node->lock_wait_count = (uint32_t)response->n_lock_waits;
}

static void read_limits(struct arena *arena, const Flotilla__V1__StatusResponse *response,
                        struct rpc_node_status *node) {
    struct limit_report *limits = ARENA_NEW_ARRAY(arena, struct limit_report, response->n_limits);
    for (size_t i = 0; i < response->n_limits; i++) {
        const Flotilla__V1__LimitReached *from = response->limits[i];
        limits[i] = (struct limit_report){.name = from->name,
                                          .what = from->what,
                                          .way_out = from->way_out,
                                          .count = from->count,
                                          .ago_ms = from->ago_ms};
    }
    node->limits = limits;
    node->limit_count = (uint32_t)response->n_limits;
    node->client_used_bytes = response->client_used_bytes;
}

static void read_clients(struct arena *arena, const Flotilla__V1__StatusResponse *response,
                         struct rpc_node_status *node) {
    struct tenant_load *loads =
        ARENA_NEW_ARRAY(arena, struct tenant_load, response->n_busiest_clients);
    for (size_t i = 0; i < response->n_busiest_clients; i++) {
        const Flotilla__V1__ClientLoad *from = response->busiest_clients[i];
        loads[i] = (struct tenant_load){.requests_per_s = from->requests_per_s,
                                        .bytes_per_s = from->bytes_per_s,
                                        .limited_per_s = from->limited_per_s};
        (void)snprintf(loads[i].name, sizeof(loads[i].name), "%s", from->name); /* or cut */
    }
    node->clients = loads;
    node->client_count = (uint32_t)response->n_busiest_clients;
}

static void read_lags(struct arena *arena, const Flotilla__V1__StatusResponse *response,
                      struct rpc_node_status *node) {
    struct range_lag *lags = ARENA_NEW_ARRAY(arena, struct range_lag, response->n_lags);
    for (size_t i = 0; i < response->n_lags; i++) {
        const Flotilla__V1__NodeLag *from = response->lags[i];
        lags[i] = (struct range_lag){.node_id = from->node_id,
                                     .lagging = from->lagging,
                                     .unconfirmed = from->unconfirmed,
                                     .needed = from->needed};
    }
    node->lags = lags;
    node->lag_count = (uint32_t)response->n_lags;
}

static struct budget read_budget(const Flotilla__V1__NodeBudget *from) {
    if (!from) return (struct budget){0};
    return (struct budget){.memory_bytes = from->memory_bytes,
                           .block_cache_bytes = from->block_cache_bytes,
                           .write_buffer_bytes = from->write_buffer_bytes,
                           .client_bytes = from->client_bytes,
                           .queue_bytes = from->queue_bytes,
                           .processors = from->processors,
                           .workers = from->workers,
                           .compaction_threads = from->compaction_threads,
                           .loop_threads = from->loop_threads};
}

static void answered(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct question *question = ctx;
    struct rpc_status seen = *status;
    struct rpc_node_status node = {0};
    struct arena arena;
    arena_init(&arena, 0);
    const Flotilla__V1__StatusResponse *response =
        rpc_response_unpack(&seen, &arena, &flotilla__v1__status_response__descriptor, bytes);
    if (response) {
        node = (struct rpc_node_status){
            .cluster_id = response->cluster_id,
            .node_id = response->node_id,
            .state = (enum rpc_node_state)response->state,
            .serves_clients = response->serves_clients,
            .advertise_client = slice_from_text(response->advertise_client),
            .placement_answered_ms =
                response->placement_answered ? response->placement_answered_ms : UINT64_MAX,
            .disk_bytes = response->disk_bytes,
            .disk_at_reserve = response->disk_at_reserve,
            .disk_free_bytes = response->disk_free_bytes,
            .budget = read_budget(response->budget)};
        read_lists(&arena, response, &node);
        read_lags(&arena, response, &node);
        read_waits(&arena, response, &node);
        read_limits(&arena, response, &node);
        read_clients(&arena, response, &node);
    }
    question->done(question->ctx, &seen, response ? &node : NULL);
    arena_done(&arena);
    memory_free(question);
}

void rpc_node_status_ask(struct rpc_client *client, bool brief, uint64_t timeout_us,
                         rpc_node_status_fn *done, void *ctx) {
    struct question *question = MEMORY_NEW(struct question);
    *question = (struct question){done, ctx};
    Flotilla__V1__StatusRequest request = FLOTILLA__V1__STATUS_REQUEST__INIT;
    request.brief = brief;
    const struct rpc_call_options options = {.timeout_us = timeout_us, .retry_slow_connect = true};
    rpc_client_call_message(client, STATUS_METHOD, &request.base, &options, answered, question);
}

const char *rpc_node_state_name(enum rpc_node_state state) {
    static const char *const names[] = {[RPC_NODE_STARTING] = "starting",
                                        [RPC_NODE_SERVING] = "serving",
                                        [RPC_NODE_STOPPING] = "stopping"};
    bool known = (size_t)state < sizeof(names) / sizeof(names[0]);
    return known ? names[state] : "in a state that this version does not know";
}
