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
    struct member *members;
    bool has_key;         /* its lane has one */
    bool expects_locks;   /* on another key that a member overwrites */
    uint32_t recent_keys; /* of those, the ones that were written a moment ago */
    uint32_t fullest;     /* the most members that a range has */
    const struct route *routes[ROUTER_GROUP_RANGES_MAX + TXN_MEMBER_OPS_MAX];
    uint32_t member_counts[ROUTER_GROUP_RANGES_MAX + TXN_MEMBER_OPS_MAX];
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

/* Each part takes a timestamp for every member, and the oracle has only so many. */
static bool is_full(const struct cut *cut) {
    return cut->fullest == TXN_PART_MEMBERS_MAX ||
           cut->member_count * cut->range_count >= ROUTER_GROUP_TIMESTAMPS_MAX;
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

/* A key that was written a moment ago may still be locked. A group that waits for such keys makes
 * its rivals roll back, so one of them is not reason enough, unless its member is left out again.
 */
static void weigh_locks(struct cut *cut, const struct member *member, struct slice lane_key) {
    const struct coordinator_client *client = member->client;
    const struct txn_command *command = &member->command;
    cut->expects_locks |= client->member.was_left_out && client->member.misses > 1;
    for (const struct txn_op *op = command->ops; op < command->ops + command->op_count; op++)
        if (router_lane_takes_turns(command, op) && !slice_equal(op->key, lane_key))
            cut->recent_keys += router_key_heat_of(&client->coordinator->lanes.heat, op->key) > 1;
    cut->expects_locks |= cut->recent_keys > 1;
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
        if (memchr(member->range_of, member->range_of[i], i)) continue;
        cut->fullest = (uint32_t)max_u64(cut->fullest, ++cut->member_counts[member->range_of[i]]);
    }
    for (uint32_t i = 0; i < member->command.guard_count; i++)
        cut->guard_counts[range_of_guard(member, i)]++;
    if (router_call_part(client->call)->uncertain) client->call->has_private_id = false;
    member->client = client;
    weigh_locks(cut, member, lane_key);
    cut->member_count++;
    return true;
}

static void take_members(struct cut *cut, struct router_lane *lane) {
    uint32_t most = (uint32_t)min_u64(lane->waiting, router_lanes_members_max(lane->lanes));
    cut->members = ARENA_NEW_ARRAY(&cut->transaction->arena, struct member, most);
    for (uint32_t left = lane->waiting; left > 0 && cut->member_count < most && !is_full(cut);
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
static void deal_shares(const struct cut *cut, uint16_t index) {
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
        if (cut->expects_locks && router_lane_takes_turns(&member->command, op))
            part->patience = TXN_WAITS;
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
    bool others_wait = false;
    transaction->participants = parts;
    transaction->participant_count = cut->range_count;
    for (uint32_t i = 0; i < cut->range_count; i++)
        parts[i] = (struct participant){
            .transaction = transaction,
            .command.guards = ARENA_NEW_ARRAY(arena, struct txn_guard, cut->guard_counts[i]),
            .command.ops = ARENA_NEW_ARRAY(arena, struct txn_op, cut->op_counts[i]),
            .shares = ARENA_NEW_ARRAY(arena, struct txn_share, cut->op_counts[i])};
    for (uint32_t i = 0; i < cut->member_count; i++)
        deal_shares(cut, (uint16_t)i);
    for (struct participant *part = parts; part < parts + cut->range_count; part++) {
        txn_command_span(&part->command, &part->first, &part->last);
        part->key = part->first;
        others_wait |= part != parts && part->patience == TXN_WAITS;
    }
    if (cut->has_key)
        parts->patience = others_wait ? TXN_WAITS : TXN_WAITS_ONLY_HERE;
    else
        put_busiest_first(parts, cut->range_count);
    transaction->anchor = parts->key;
}

/* It is as old as its oldest member. One that is short of time must not fail all the others. */
static void attach_members(const struct cut *cut) {
    struct router_transaction *transaction = cut->transaction;
    struct arena *arena = &transaction->arena;
    struct router_group *group = arena_alloc(arena, sizeof(*group));
    *group = (struct router_group){
        .members = cut->member_count,
        .clients = ARENA_NEW_ARRAY(arena, struct coordinator_client *, cut->member_count),
        .client_count = cut->member_count,
        .deadline_us = UINT64_MAX};
    uint64_t latest_us = 0;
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
        latest_us = max_u64(latest_us, client->call->deadline.node.key);
    }
    uint64_t enough_us = transaction->coordinator->router->now_us + ROUTER_GROUP_TIME_US;
    group->deadline_us = max_u64(group->deadline_us, min_u64(enough_us, latest_us));
}

bool coordinator_group_cut(struct router_transaction *transaction, struct router_lane *lane) {
    struct cut cut = {.transaction = transaction, .has_key = lane->key.len > 0};
    take_members(&cut, lane);
    if (cut.range_count < 2) { /* its members need no transaction */
        for (uint32_t i = 0; i < cut.member_count; i++)
            coordinator_member_go_alone(cut.members[i].client);
        return false;
    }
    uint64_t room = min_u64(cut.member_count * TXN_PART_MEMBERS_MAX / cut.fullest,
                            ROUTER_GROUP_TIMESTAMPS_MAX / cut.range_count);
    lane->room = (uint32_t)min_u64(room, router_lanes_members_max(lane->lanes));
    attach_members(&cut);
    make_participants(&cut);
    return true;
}
