/* Asking placement for the range map and for its status. */
#include "base/memory.h"
#include "rpc/placement/placement_client_internal.h"
#include "rpc/security/authenticate.h"

struct query {
    struct placement_client *client;
    struct arena arena;
    uint64_t range_id; /* asked for */
    struct buf key;    /* likewise */
    uint64_t asked_us;
    /* ---- of a query for all pages: those that came ---- */
    bool all;
    struct router_range *ranges;
    size_t range_count, range_cap;
    placement_map_fn *map_done;
    placement_status_fn *status_done;
    void *ctx;
};

static void query_free(void *ctx) {
    struct query *query = ctx;
    arena_done(&query->arena);
    buf_done(&query->key);
    memory_free(query);
}

static struct query *query_new(struct placement_client *client, void *ctx) {
    struct query *query = MEMORY_NEW(struct query);
    query->client = client;
    arena_init(&query->arena, 0);
    query->ctx = ctx;
    return query;
}

/* ---- range map ---- */

static enum status read_map(struct query *query, const Flotilla__V1__GetRangesResponse *response,
                            struct placement_client_map *map) {
    struct router_range *ranges =
        ARENA_NEW_ARRAY(&query->arena, struct router_range, response->n_ranges);
    for (size_t i = 0; i < response->n_ranges; i++) {
        enum status status = placement_range_descriptor_from_proto(response->ranges[i]->descriptor,
                                                                   &ranges[i].descriptor);
        if (status) return STATUS_CORRUPTION;
        ranges[i].leader_node = response->ranges[i]->leader_node;
        ranges[i].leader_term = response->ranges[i]->leader_term;
    }
    struct placement_node_address *nodes =
        ARENA_NEW_ARRAY(&query->arena, struct placement_node_address, response->n_nodes);
    uint32_t node_count = 0;
    for (size_t i = 0; i < response->n_nodes; i++)
        if (!placement_address_from_proto(response->nodes[i], &nodes[node_count])) node_count++;
    for (uint32_t i = 0; i < node_count; i++)
        rpc_bind_node_name(query->client->loop, nodes[i].node_id, nodes[i].name);
    *map = (struct placement_client_map){
        .cluster_id = response->cluster_id,
        .version = response->version,
        .cluster_version = response->cluster_version,
        .asked_range = query->range_id,
        .asked_us = query->asked_us,
        .tls_only_ms = response->tls_only_ms,
        .born = response->born,
        .more = response->more,
        .next = rpc_slice_from_bytes(response->next),
        .range_count = response->n_ranges,
        .ranges = ranges,
        .node_count = node_count,
        .nodes = nodes,
    };
    map->unfit.count = placement_copy_node_ids(response->unfit_nodes, response->n_unfit_nodes,
                                               map->unfit.node_ids);
    map->unfit.drained_count = placement_copy_node_ids(
        response->drained_nodes, response->n_drained_nodes, map->unfit.drained_ids);
    return STATUS_OK;
}

static void ask_page(struct query *query, const struct placement_ranges_query *page);

/* What the pages so far have, and this one. */
static void add_page(struct query *query, struct placement_client_map *map) {
    size_t count = query->range_count + map->range_count;
    if (count > query->range_cap) {
        query->range_cap = 2 * count;
        struct router_range *ranges =
            ARENA_NEW_ARRAY(&query->arena, struct router_range, query->range_cap);
        if (query->range_count)
            memcpy(ranges, query->ranges, query->range_count * sizeof(ranges[0]));
        query->ranges = ranges;
    }
    if (map->range_count)
        memcpy(&query->ranges[query->range_count], map->ranges,
               map->range_count * sizeof(map->ranges[0]));
    map->ranges = query->ranges;
    map->range_count = query->range_count = count;
}

static enum placement_verdict on_ranges(void *ctx, enum status status, struct slice text,
                                        struct slice response, bool last) {
    struct query *query = ctx;
    struct placement_client_map map = {0};
    ProtobufCMessage *message = NULL;
    if (!query->all) arena_reset(&query->arena);
    if (!status)
        status =
            placement_client_read(&query->arena, &flotilla__v1__get_ranges_response__descriptor,
                                  response, &message, &text);
    if (!status) status = read_map(query, (const void *)message, &map);
    if (placement_ask_elsewhere(status) && !last) return PLACEMENT_NEXT;
    enum placement_verdict verdict =
        placement_ask_elsewhere(status) ? PLACEMENT_NEXT : PLACEMENT_DONE;
    if (!status && query->all) {
        add_page(query, &map);
        if (map.more) {
            ask_page(query, &(struct placement_ranges_query){.start = map.next});
            return PLACEMENT_DONE;
        }
    }
    map.asked_key = slice_from_buf(&query->key);
    query->map_done(query->ctx, status, text, &map);
    query_free(query);
    return verdict;
}

static void ask_page(struct query *query, const struct placement_ranges_query *page) {
    Flotilla__V1__GetRangesRequest request = FLOTILLA__V1__GET_RANGES_REQUEST__INIT;
    request.start = rpc_bytes_from_slice(page->start);
    request.before = page->before;
    request.range_id = page->range_id;
    request.since = page->since;
    request.limit = page->limit;
    request.without_nodes = page->without_nodes;
    query->asked_us = rpc_loop_now_us(query->client->loop);
    placement_client_call(query->client, PLACEMENT_METHOD("GetRanges"), &request.base, on_ranges,
                          query_free, query);
}

void placement_client_ranges(struct placement_client *client,
                             const struct placement_ranges_query *page, placement_map_fn *done,
                             void *ctx) {
    struct query *query = query_new(client, ctx);
    query->map_done = done;
    query->range_id = page->range_id;
    buf_assign(&query->key, page->start);
    ask_page(query, page);
}

void placement_client_all_ranges(struct placement_client *client, placement_map_fn *done,
                                 void *ctx) {
    struct query *query = query_new(client, ctx);
    query->map_done = done;
    query->all = true;
    ask_page(query, &(struct placement_ranges_query){0});
}

/* ---- status, and what people want ---- */

/* Both answers are lines for people, and JSON. */
static enum placement_verdict read_answer(struct query *query, enum status status,
                                          struct slice text, struct slice json, bool last) {
    bool elsewhere = placement_ask_elsewhere(status);
    if (elsewhere && !last) return PLACEMENT_NEXT;
    query->status_done(query->ctx, status, text, json);
    query_free(query);
    return elsewhere ? PLACEMENT_NEXT : PLACEMENT_DONE;
}

static enum placement_verdict on_status(void *ctx, enum status status, struct slice text,
                                        struct slice response, bool last) {
    struct query *query = ctx;
    ProtobufCMessage *message = NULL;
    arena_reset(&query->arena);
    if (!status)
        status = placement_client_read(&query->arena,
                                       &flotilla__v1__placement_status_response__descriptor,
                                       response, &message, &text);
    const Flotilla__V1__PlacementStatusResponse *answer = (const void *)message;
    bool knows_better = !status && answer->outcome && answer->outcome->leader[0]; /* another */
    if (knows_better && !last) return PLACEMENT_NEXT;
    if (status) return read_answer(query, status, text, SLICE_EMPTY, last);
    return read_answer(query, status, slice_from_text(answer->text), slice_from_text(answer->json),
                       last);
}

void placement_client_status(struct placement_client *client, placement_status_fn *done,
                             void *ctx) {
    struct query *query = query_new(client, ctx);
    query->status_done = done;
    Flotilla__V1__PlacementStatusRequest request = FLOTILLA__V1__PLACEMENT_STATUS_REQUEST__INIT;
    placement_client_call(client, PLACEMENT_METHOD("Status"), &request.base, on_status, query_free,
                          query);
}

static enum placement_verdict on_admin(void *ctx, enum status status, struct slice text,
                                       struct slice response, bool last) {
    struct query *query = ctx;
    ProtobufCMessage *message = NULL;
    arena_reset(&query->arena);
    if (!status)
        status = placement_client_read(&query->arena, &flotilla__v1__admin_response__descriptor,
                                       response, &message, &text);
    const Flotilla__V1__AdminResponse *answer = (const void *)message;
    if (status) return read_answer(query, status, text, SLICE_EMPTY, last);
    return read_answer(query, status, slice_from_text(answer->text), slice_from_text(answer->json),
                       last);
}

static Flotilla__V1__AccessChange *change_to_proto(struct arena *arena,
                                                   const struct access_change *from) {
    Flotilla__V1__AccessChange *to = arena_alloc(arena, sizeof(*to));
    flotilla__v1__access_change__init(to);
    to->kind = from->kind;
    to->user = arena_copy_text(arena, from->user);
    to->role = arena_copy_text(arena, from->role);
    to->prefix = rpc_bytes_from_slice(from->prefix);
    to->permissions = from->permissions;
    to->verifier = rpc_bytes_from_slice(from->verifier);
    to->limits = rpc_bytes_from_slice(from->limits);
    return to;
}

void placement_client_admin(struct placement_client *client,
                            const struct placement_admin_request *asked, placement_status_fn *done,
                            void *ctx) {
    struct query *query = query_new(client, ctx);
    query->status_done = done;
    struct arena *arena = &query->arena;
    Flotilla__V1__PlacementRule rule = FLOTILLA__V1__PLACEMENT_RULE__INIT;
    Flotilla__V1__AdminRequest request = FLOTILLA__V1__ADMIN_REQUEST__INIT;
    request.what = (Flotilla__V1__AdminRequest__What)asked->what;
    request.node = arena_copy_text(arena, asked->node);
    request.key = arena_copy_text(arena, asked->key);
    request.value = arena_copy_text(arena, asked->value);
    request.operator_id = asked->operator_id;
    request.range_id = asked->range_id;
    request.to_node = asked->to_node;
    request.from_node = asked->from_node;
    request.start = rpc_bytes_from_slice(asked->start);
    request.force = asked->force;
    request.if_unchanged = asked->if_unchanged;
    if (asked->access.kind) request.access = change_to_proto(arena, &asked->access);
    rule.start = rpc_bytes_from_slice(asked->rule.start);
    rule.end = rpc_bytes_from_slice(asked->rule.end);
    rule.replicas = asked->rule.replicas;
    rule.spread_over = arena_copy_text(arena, asked->rule.spread_over);
    rule.replicas_in = arena_copy_text(arena, asked->rule.replicas_in);
    rule.leader_in = arena_copy_text(arena, asked->rule.leader_in);
    rule.followers_only = asked->rule.followers_only;
    if (asked->what == PLACEMENT_ADMIN_RULE_SET || asked->what == PLACEMENT_ADMIN_RULE_WITHIN)
        request.rule = &rule;
    if (placement_admin_takes_id(asked->what))
        placement_client_change(client, PLACEMENT_METHOD("Admin"), &request.base,
                                client->timeout_ms, on_admin, query_free, query);
    else
        placement_client_call(client, PLACEMENT_METHOD("Admin"), &request.base, on_admin,
                              query_free, query);
}
