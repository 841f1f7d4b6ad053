/* The writes of a batch queue become the members of a batch, which has a participant for each range
 * that any of them names. */
#include <stdatomic.h>

#include "base/numbers.h"
#include "router/coordinator/batch/batch.h"

#define MEMBER_KEYS_MAX (2 * TXN_MEMBER_OPS_MAX)
/* The last member may bring ranges and nodes beyond the limits. */
#define CUT_RANGES_MAX (ROUTER_BATCH_RANGES_MAX + MEMBER_KEYS_MAX)
#define CUT_NODES_MAX (ROUTER_BATCH_NODES_MAX + MEMBER_KEYS_MAX)

struct member {
    struct coordinator_client *client;
    struct txn_command command; /* in the transaction's arena */
    /* In struct cut: that of each operation, and behind them that of each guard. */
    uint16_t range_of[MEMBER_KEYS_MAX];
};

/* What the members so far have in one range. */
struct range {
    const struct route *route;
    uint32_t member_count, op_count, guard_count;
    uint32_t last_member; /* its index, if there is any */
    size_t bytes;
};

struct cut {
    struct router_transaction *transaction;
    uint32_t member_count, range_count, node_count;
    uint32_t ranges_max; /* width.h */
    uint64_t nodes[CUT_NODES_MAX];
    struct member *members;
    bool has_key;             /* its queue has one */
    bool is_sequence;         /* its queue is one */
    bool expects_locks;       /* on another key that a member overwrites */
    uint32_t recent_keys;     /* of those, the ones that were written a moment ago */
    uint32_t fullest;         /* the most members that a range has */
    size_t bytes, most_bytes; /* of all ranges, and of one */
    struct range ranges[CUT_RANGES_MAX];
};

/* False: one range has all keys of a write that `must_span`, or one is not responsive, and all
 * members would wait for it. */
static bool find_routes(const struct router *router, const struct txn_command *command,
                        bool must_span, const struct route **ret_routes) {
    bool spans = false;
    for (uint32_t i = 0; i < command->op_count + command->guard_count; i++) {
        ret_routes[i] = route_cache_find(&router->cache, coordinator_key_at(command, i));
        if (!route_is_responsive(router, ret_routes[i], ROUTER_SUSPECT_US)) return false;
        spans |= ret_routes[i] != ret_routes[0];
    }
    return spans || !must_span;
}

static void add_range(struct cut *cut, const struct route *route) {
    uint32_t at = 0;
    while (at < cut->node_count && cut->nodes[at] != route->leader_node)
        at++;
    if (at == cut->node_count) cut->nodes[cut->node_count++] = route->leader_node;
    cut->ranges[cut->range_count++] = (struct range){.route = route};
    router_width_note_range(&cut->transaction->coordinator->batch_queues.width,
                            route->descriptor.range_id);
}

static bool is_wide(const struct cut *cut) {
    return cut->node_count >= ROUTER_BATCH_NODES_MAX || cut->range_count >= cut->ranges_max ||
           cut->most_bytes >= ROUTER_BATCH_PART_BYTES_MAX ||
           cut->bytes / 4 >= ROUTER_BATCH_PART_BYTES_MAX;
}

/* Each participant takes a timestamp for every member, and the oracle has only so many. */
static bool is_full(const struct cut *cut) {
    return cut->fullest == TXN_PART_MEMBERS_MAX ||
           cut->member_count * cut->range_count >= ROUTER_BATCH_TIMESTAMPS_MAX;
}

static uint16_t place_of(struct cut *cut, const struct route *route) {
    uint32_t at = 0;
    while (at < cut->range_count && cut->ranges[at].route != route)
        at++;
    if (at == cut->range_count) add_range(cut, route);
    return (uint16_t)at;
}

/* Of the member that is being taken. */
static void count_key(struct cut *cut, const struct member *member, uint32_t at) {
    const struct txn_command *command = &member->command;
    struct range *range = &cut->ranges[member->range_of[at]];
    size_t bytes = coordinator_key_at(command, at).len;
    if (txn_key_is_reserved(coordinator_key_at(command, at))) bytes -= TXN_RESERVED_PREFIX_BYTES;
    if (at < command->op_count) {
        range->op_count++;
        bytes += command->ops[at].value.len;
    } else {
        range->guard_count++;
        bytes += command->guards[at - command->op_count].value.len;
    }
    if (range->member_count == 0 || range->last_member != cut->member_count) range->member_count++;
    range->last_member = cut->member_count;
    range->bytes += bytes;
    cut->bytes += bytes;
    cut->most_bytes = max_u64(cut->most_bytes, range->bytes);
    cut->fullest = (uint32_t)max_u64(cut->fullest, range->member_count);
}

/* A key that was written a moment ago may still be locked. A batch that waits for such keys makes
 * its rivals roll back, so one of them is not reason enough, unless its member is left out again.
 */
static void weigh_locks(struct cut *cut, const struct member *member, struct slice queue_key) {
    const struct coordinator_client *client = member->client;
    const struct txn_command *command = &member->command;
    cut->expects_locks |= client->member.was_left_out && client->member.misses > 1;
    for (const struct txn_op *op = command->ops; op < command->ops + command->op_count; op++)
        if (router_batch_queue_takes_turns(command, op) && !slice_equal(op->key, queue_key))
            cut->recent_keys +=
                router_key_heat_of(&client->coordinator->batch_queues.heat, op->key) > 1;
    cut->expects_locks |= cut->recent_keys > 1;
}

/* The range of the queue's key is the anchor's, so that FINISH frees that key for the next batch.
 */
static bool take_member(struct cut *cut, struct coordinator_client *client,
                        struct slice queue_key) {
    const struct router *router = client->coordinator->router;
    struct arena *arena = &cut->transaction->arena;
    struct member *member = &cut->members[cut->member_count];
    const struct route *routes[MEMBER_KEYS_MAX] = {0};
    if (client->call->deadline.node.key < router->now_us + DELAY_PREVIOUS_BATCH_US ||
        router->now_us < client->coordinator->batch_queues.closed_until_us)
        return false;
    enum status status =
        txn_command_decode(arena_copy(arena, client->call->command), arena, &member->command);
    ASSERT_CMP(status, ==, STATUS_OK); /* it was encoded here */
    if (!find_routes(router, &member->command, !cut->has_key && !cut->is_sequence, routes))
        return false;
    if (cut->range_count == 0 && queue_key.len > 0)
        add_range(cut, route_cache_find(&router->cache, queue_key));
    for (uint32_t i = 0; i < member->command.op_count + member->command.guard_count; i++) {
        member->range_of[i] = place_of(cut, routes[i]);
        count_key(cut, member, i);
    }
    if (router_call_part(client->call)->uncertain) client->call->has_private_id = false;
    for (uint32_t i = 0; cut->is_sequence && i < member->command.op_count; i++)
        if (client->member.exact_ops >> i & 1) member->command.ops[i].escrow = false;
    member->client = client;
    if (cut->has_key) weigh_locks(cut, member, queue_key); /* else its keys are cold */
    cut->member_count++;
    return true;
}

/* The write waits for its silent range in admission, and is batched when the range is back.
 * Unbatched, it would add to the work of a node that may only be slow. */
static void admit_again(struct coordinator_client *client) {
    coordinator_member_leave(client);
    coordinator_write_enter(client, WRITE_ROUTING);
    router_part_pause(router_call_part(client->call), 0);
}

static void take_members(struct cut *cut, struct router_batch_queue *queue) {
    uint32_t most = (uint32_t)min_u64(queue->waiting, TXN_GROUP_MEMBERS_MAX);
    cut->members = ARENA_NEW_ARRAY(&cut->transaction->arena, struct member, most);
    for (uint32_t left = queue->waiting; left > 0 && cut->member_count < most && !is_full(cut);
         left--) {
        if (is_wide(cut)) {
            router_batch_queue_flush_again(queue);
            return;
        }
        struct coordinator_client *client = CONTAINER_OF(router_batch_queue_take_next(queue),
                                                         struct coordinator_client, member.place);
        if (router_admit_revoke(client->call))
            admit_again(client);
        else if (!take_member(cut, client, queue->key))
            coordinator_member_unbatch(client, ROUTER_UNBATCHED_TROUBLE);
    }
}

static struct txn_share *share_of(struct participant *participant, uint16_t member) {
    if (participant->share_count == 0 ||
        participant->shares[participant->share_count - 1].member != member)
        participant->shares[participant->share_count++] = (struct txn_share){.member = member};
    return &participant->shares[participant->share_count - 1];
}

/* A member goes on only once its batch is known to have left it out. So a private id needs no
 * record, which spares every replica a lookup. */
static void deal_shares(const struct cut *cut, uint16_t index) {
    const struct member *member = &cut->members[index];
    const struct txn_command *command = &member->command;
    struct participant *participants = cut->transaction->participants;
    const uint32_t anchor =
        txn_command_is_attempt(command) ? command->op_count : txn_command_anchor_op(command);
    for (uint32_t i = 0; i < command->op_count; i++) {
        const struct txn_op *op = &command->ops[i];
        struct participant *participant = &participants[member->range_of[i]];
        struct txn_share *share = share_of(participant, index);
        share->positions |= (uint16_t)(1U << i);
        participant->command.ops[participant->command.op_count++] = *op;
        if (cut->expects_locks && router_batch_queue_takes_turns(command, op))
            participant->patience = TXN_WAITS;
    }
    for (uint32_t i = 0; i < command->guard_count; i++) {
        struct participant *participant = &participants[member->range_of[command->op_count + i]];
        share_of(participant, index)->guard_positions |= (uint16_t)(1U << i);
        participant->command.guards[participant->command.guard_count++] = command->guards[i];
    }
    if (member->client->call->has_private_id) return;
    struct txn_share *share = share_of(&participants[member->range_of[anchor]], index);
    share->request_id = command->request_id;
    share->fingerprint = txn_command_fingerprint(member->client->call->command);
}

/* Of two ranges that are equally busy, that of holds frees its rows first, for confirmations. */
static bool is_busier(const struct participant *participant, const struct participant *other) {
    if (participant->share_count != other->share_count)
        return participant->share_count > other->share_count;
    return participant->command.guard_count > other->command.guard_count;
}

/* Nothing can be rolled back while the anchor's range is down, so most members should need it. */
static void put_busiest_first(struct participant *participants, uint32_t count) {
    struct participant *busiest = participants;
    for (struct participant *participant = participants; participant < participants + count;
         participant++)
        if (is_busier(participant, busiest)) busiest = participant;
    const struct participant first = *participants;
    *participants = *busiest;
    *busiest = first;
}

static void make_participants(const struct cut *cut) {
    struct router_transaction *transaction = cut->transaction;
    struct arena *arena = &transaction->arena;
    struct participant *participants = ARENA_NEW_ARRAY(arena, struct participant, cut->range_count);
    bool others_wait = false;
    transaction->participants = participants;
    transaction->participant_count = cut->range_count;
    for (uint32_t i = 0; i < cut->range_count; i++)
        participants[i] = (struct participant){
            .transaction = transaction,
            .command.guards = ARENA_NEW_ARRAY(arena, struct txn_guard, cut->ranges[i].guard_count),
            .command.ops = ARENA_NEW_ARRAY(arena, struct txn_op, cut->ranges[i].op_count),
            .shares = ARENA_NEW_ARRAY(arena, struct txn_share, cut->ranges[i].member_count)};
    for (uint32_t i = 0; i < cut->member_count; i++)
        deal_shares(cut, (uint16_t)i);
    for (struct participant *participant = participants;
         participant < participants + cut->range_count; participant++) {
        txn_command_span(&participant->command, &participant->first, &participant->last);
        participant->key = participant->first;
        others_wait |= participant != participants && participant->patience == TXN_WAITS;
    }
    if (cut->has_key)
        participants->patience = others_wait ? TXN_WAITS : TXN_WAITS_ONLY_HERE;
    else
        put_busiest_first(participants, cut->range_count);
    transaction->anchor = participants->key;
}

/* It is as old as its oldest member. One that is short of time must not fail all the others. */
static void attach_members(const struct cut *cut) {
    struct router_transaction *transaction = cut->transaction;
    struct arena *arena = &transaction->arena;
    struct router_batch *batch = arena_alloc(arena, sizeof(*batch));
    *batch = (struct router_batch){
        .members = cut->member_count,
        .clients = ARENA_NEW_ARRAY(arena, struct coordinator_client *, cut->member_count),
        .client_count = cut->member_count};
    transaction->batch = batch;
    transaction->age = UINT64_MAX;
    transaction->user = arena_copy(arena, cut->members[0].client->call->user);
    for (uint32_t i = 0; i < cut->member_count; i++) {
        struct coordinator_client *client = batch->clients[i] = cut->members[i].client;
        coordinator_write_enter(client, WRITE_BATCHED);
        client->transaction = transaction;
        client->member.index = i;
        router_call_part(client->call)->uncertain = true; /* should its deadline pass meanwhile */
        transaction->age = min_u64(transaction->age, client->call->age);
        batch->deadline_us = max_u64(batch->deadline_us, client->call->deadline.node.key);
    }
}

static uint32_t ranges_max(struct router_batch_queues *queues) {
    const struct router *router = queues->router;
    const _Atomic int64_t *of_process = router->config.process_group_members;
    const struct router_width_load load = {.members = of_process ? (uint64_t)atomic_load(of_process)
                                                                 : queues->members,
                                           .known_ranges = router->cache.count,
                                           .processes = router->nodes.count};
    return router_width_limit(&queues->width, load, router->now_us);
}

bool coordinator_batch_cut(struct router_transaction *transaction,
                           struct router_batch_queue *queue) {
    struct cut cut = {.transaction = transaction,
                      .ranges_max = ranges_max(queue->queues),
                      .has_key = queue->key.len > 0,
                      .is_sequence = queue->is_sequence};
    take_members(&cut, queue);
    if (cut.range_count < 2) { /* its members need no transaction */
        for (uint32_t i = 0; i < cut.member_count; i++) {
            coordinator_member_unbatch(cut.members[i].client, ROUTER_UNBATCHED_QUIET);
            router_part_ready(router_call_part(cut.members[i].client->call)); /* in their order */
        }
        return false;
    }
    uint64_t room = min_u64(cut.member_count * TXN_PART_MEMBERS_MAX / cut.fullest,
                            ROUTER_BATCH_TIMESTAMPS_MAX / cut.range_count);
    queue->room = (uint32_t)min_u64(room, TXN_GROUP_MEMBERS_MAX);
    queue->queues->members += cut.member_count;
    attach_members(&cut);
    make_participants(&cut);
    return true;
}
