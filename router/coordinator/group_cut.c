/* The writes of a lane become the members of a group, which has a participant for each range that
 * any of them writes. */
#include "base/numbers.h"
#include "router/coordinator/group.h"

struct member {
    struct coordinator_client *client;
    struct txn_command command;           /* in the transaction's arena */
    uint8_t range_of[TXN_MEMBER_OPS_MAX]; /* each operation's, in struct cut */
};

_Static_assert(ROUTER_GROUP_RANGES_MAX + TXN_MEMBER_OPS_MAX <= UINT8_MAX, "range_of has them all");

/* The last member may bring ranges and nodes beyond the limits. */
struct cut {
    struct router_transaction *transaction;
    uint32_t member_count, range_count, node_count;
    uint64_t nodes[ROUTER_GROUP_NODES_MAX + TXN_MEMBER_OPS_MAX];
    struct member members[TXN_GROUP_MEMBERS_MAX];
    const struct route *routes[ROUTER_GROUP_RANGES_MAX + TXN_MEMBER_OPS_MAX];
    uint32_t op_counts[ROUTER_GROUP_RANGES_MAX + TXN_MEMBER_OPS_MAX];
    uint32_t guard_counts[ROUTER_GROUP_RANGES_MAX + TXN_MEMBER_OPS_MAX];
};

/* All members wait for the slowest range, so one that may be in trouble gets only lone writes. A
 * queue at its node is no trouble: lone writes would only make that longer. */
static bool is_healthy(const struct router *router, const struct route *route) {
    if (!route || route->leader_node == 0 || route->searching ||
        route->stalled_us > route->heard_us)
        return false;
    uint64_t due_us = route->unheard_us + ROUTER_GROUP_SILENCE_US;
    if (route->unheard_us == 0 || router->now_us < due_us) return true;
    return router->now_us < due_us + 2 * router_admit_queue_us(router, route->leader_node);
}

/* False: a range is not fit, or one has all keys of a write that `must_span`. */
static bool find_routes(const struct router *router, const struct txn_command *command,
                        bool must_span, const struct route **ret_routes) {
    bool spans = false;
    for (uint32_t i = 0; i < command->op_count; i++) {
        ret_routes[i] = route_cache_find(&router->cache, command->ops[i].key);
        if (!is_healthy(router, ret_routes[i])) return false;
        spans |= ret_routes[i] != ret_routes[0];
    }
    return spans || !must_span;
}

static void add_range(struct cut *cut, const struct route *route) {
    uint32_t at = 0;
    while (at < cut->node_count && cut->nodes[at] != route->leader_node)
        at++;
    if (at == cut->node_count) cut->nodes[cut->node_count++] = route->leader_node;
    cut->routes[cut->range_count++] = route;
}

static bool is_wide(const struct cut *cut) {
    return cut->node_count >= ROUTER_GROUP_NODES_MAX || cut->range_count >= ROUTER_GROUP_RANGES_MAX;
}

static uint8_t place_of(struct cut *cut, const struct route *route) {
    uint32_t at = 0;
    while (at < cut->range_count && cut->routes[at] != route)
        at++;
    if (at == cut->range_count) add_range(cut, route);
    return (uint8_t)at;
}

static uint8_t range_of_guard(const struct member *member, uint32_t index) {
    return member->range_of[txn_group_guarded_op(&member->command, &member->command.guards[index])];
}

/* The range of the lane's key is the anchor's, so that FINISH frees that key for the next group. */
static bool take_member(struct cut *cut, struct coordinator_client *client, struct slice lane_key) {
    const struct router *router = client->coordinator->router;
    struct arena *arena = &cut->transaction->arena;
    struct member *member = &cut->members[cut->member_count];
    const struct route *routes[TXN_MEMBER_OPS_MAX] = {0};
    if (client->call->deadline.node.key < router->now_us + ROUTER_LANE_PATIENCE_US ||
        router->now_us < client->coordinator->lanes.closed_until_us)
        return false;
    enum status status =
        txn_command_decode(arena_copy(arena, client->call->command), arena, &member->command);
    ASSERT_CMP(status, ==, STATUS_OK); /* it was encoded here */
    if (!find_routes(router, &member->command, lane_key.len == 0, routes)) return false;
    if (cut->range_count == 0 && lane_key.len > 0)
        add_range(cut, route_cache_find(&router->cache, lane_key));
    for (uint32_t i = 0; i < member->command.op_count; i++) {
        member->range_of[i] = place_of(cut, routes[i]);
        cut->op_counts[member->range_of[i]]++;
    }
    for (uint32_t i = 0; i < member->command.guard_count; i++)
        cut->guard_counts[range_of_guard(member, i)]++;
    if (router_call_part(client->call)->uncertain) client->call->has_private_id = false;
    member->client = client;
    cut->member_count++;
    return true;
}

static void take_members(struct cut *cut, struct router_lane *lane) {
    for (uint32_t left = lane->waiting; left > 0 && cut->member_count < TXN_GROUP_MEMBERS_MAX;
         left--) {
        if (is_wide(cut)) {
            router_lane_depart_again(lane);
            return;
        }
        struct coordinator_client *client =
            CONTAINER_OF(router_lane_board(lane), struct coordinator_client, member.place);
        if (!take_member(cut, client, lane->key)) coordinator_member_go_alone(client);
    }
}

/* A member goes on only once its group is known to have left it out. So a private id needs no
 * record, which spares every replica a lookup. */
static void deal_shares(const struct cut *cut, uint8_t index) {
    const struct member *member = &cut->members[index];
    struct slice anchor = txn_command_anchor(&member->command);
    for (uint32_t i = 0; i < member->command.op_count; i++) {
        const struct txn_op *op = &member->command.ops[i];
        struct participant *part = &cut->transaction->participants[member->range_of[i]];
        if (part->share_count == 0 || part->shares[part->share_count - 1].member != index)
            part->shares[part->share_count++] = (struct txn_share){.member = index};
        struct txn_share *share = &part->shares[part->share_count - 1];
        share->positions |= (uint8_t)(1U << i);
        part->command.ops[part->command.op_count++] = *op;
        if (router_lane_takes_turns(&member->command, op)) part->patience = TXN_WAITS;
        if (!slice_equal(op->key, anchor) || member->client->call->has_private_id) continue;
        share->request_id = member->command.request_id;
        share->fingerprint = txn_command_fingerprint(member->client->call->command);
    }
    for (uint32_t i = 0; i < member->command.guard_count; i++) {
        struct participant *part = &cut->transaction->participants[range_of_guard(member, i)];
        part->shares[part->share_count - 1].guard_positions |= (uint8_t)(1U << i);
        part->command.guards[part->command.guard_count++] = member->command.guards[i];
    }
}

/* Of two ranges that are equally busy, that of holds frees its rows first, for confirmations. */
static bool is_busier(const struct participant *part, const struct participant *other) {
    if (part->share_count != other->share_count) return part->share_count > other->share_count;
    return part->command.guard_count > other->command.guard_count;
}

/* Nothing can be rolled back while the anchor's range is down, so most members should need it. */
static void put_busiest_first(struct participant *parts, uint32_t count) {
    struct participant *busiest = parts;
    for (struct participant *part = parts; part < parts + count; part++)
        if (is_busier(part, busiest)) busiest = part;
    const struct participant first = *parts;
    *parts = *busiest;
    *busiest = first;
}

static void make_participants(const struct cut *cut) {
    struct router_transaction *transaction = cut->transaction;
    struct arena *arena = &transaction->arena;
    struct participant *parts = ARENA_NEW_ARRAY(arena, struct participant, cut->range_count);
    uint32_t waiting = 0;
    transaction->participants = parts;
    transaction->participant_count = cut->range_count;
    for (uint32_t i = 0; i < cut->range_count; i++)
        parts[i] = (struct participant){
            .transaction = transaction,
            .command.guards = ARENA_NEW_ARRAY(arena, struct txn_guard, cut->guard_counts[i]),
            .command.ops = ARENA_NEW_ARRAY(arena, struct txn_op, cut->op_counts[i]),
            .shares = ARENA_NEW_ARRAY(arena, struct txn_share, cut->op_counts[i])};
    for (uint32_t i = 0; i < cut->member_count; i++)
        deal_shares(cut, (uint8_t)i);
    for (struct participant *part = parts; part < parts + cut->range_count; part++) {
        txn_command_span(&part->command, &part->first, &part->last);
        part->key = part->first;
        waiting += part->patience == TXN_WAITS;
    }
    if (waiting == 0) put_busiest_first(parts, cut->range_count);
    if (waiting == 1) parts->patience = TXN_WAITS_ONLY_HERE;
    transaction->anchor = parts->key;
}

/* It is as old as its oldest member. */
static void attach_members(const struct cut *cut) {
    struct router_transaction *transaction = cut->transaction;
    struct arena *arena = &transaction->arena;
    struct router_group *group = arena_alloc(arena, sizeof(*group));
    *group = (struct router_group){
        .members = cut->member_count,
        .clients = ARENA_NEW_ARRAY(arena, struct coordinator_client *, cut->member_count),
        .client_count = cut->member_count,
        .deadline_us = UINT64_MAX};
    transaction->group = group;
    transaction->age = UINT64_MAX;
    transaction->user = arena_copy(arena, cut->members[0].client->call->user);
    for (uint32_t i = 0; i < cut->member_count; i++) {
        struct coordinator_client *client = group->clients[i] = cut->members[i].client;
        client->member.of = transaction;
        client->member.index = i;
        router_call_part(client->call)->uncertain = true; /* should its deadline pass meanwhile */
        transaction->age = min_u64(transaction->age, client->call->age);
        group->deadline_us = min_u64(group->deadline_us, client->call->deadline.node.key);
    }
}

bool coordinator_group_cut(struct router_transaction *transaction, struct router_lane *lane) {
    struct cut cut = {.transaction = transaction};
    take_members(&cut, lane);
    if (cut.range_count < 2) { /* its members need no transaction */
        for (uint32_t i = 0; i < cut.member_count; i++)
            coordinator_member_go_alone(cut.members[i].client);
        return false;
    }
    attach_members(&cut);
    make_participants(&cut);
    return true;
}
