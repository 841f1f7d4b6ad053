/* A write is cut into the participants of a transaction, one for each range that is cached. */
#include "router/coordinator/commit/commit.h"

/* The participants of a command while it is cut. */
struct cut {
    struct router_transaction *transaction;
    const struct txn_command *whole;
    const uint32_t *guard_of;    /* its guards are pieces of these of the client */
    const uint32_t *op_of;       /* likewise its operations; NULL: they are the client's */
    const struct route **routes; /* of the participants */
    uint32_t *participant_of;    /* guards, then operations */
    const struct coordinator_large *large;
    uint32_t *sections; /* of the participants */
};

/* How many cuts of a large write lie at or before the key. */
static uint32_t section_of(const struct coordinator_large *large, struct slice key) {
    uint32_t low = 0, high = large->cut_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (slice_compare(large->cuts[middle], key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool cut_key(struct cut *cut, uint32_t at, struct slice key, struct slice *ret_missing) {
    struct router_transaction *transaction = cut->transaction;
    const struct route *route = route_cache_find(&transaction->coordinator->router->cache, key);
    uint32_t i = 0, section = section_of(cut->large, key);
    if (!route) {
        *ret_missing = key;
        return false;
    }
    /* Most keys of a large write lie where the one before them does. */
    uint32_t last = at > 0 ? cut->participant_of[at - 1] : 0;
    if (cut->routes[last] == route && cut->sections[last] == section) i = last;
    while (i < transaction->participant_count &&
           (cut->routes[i] != route || cut->sections[i] != section))
        i++;
    if (i == transaction->participant_count) cut->routes[transaction->participant_count++] = route;
    cut->sections[i] = section;
    cut->participant_of[at] = i;
    return true;
}

/* False: no range is known for a key. The anchor's participant comes first. */
static bool cut_keys(struct cut *cut, struct slice *ret_missing) {
    const struct txn_command *whole = cut->whole;
    struct slice anchor = txn_command_anchor(whole);
    cut->routes[0] = route_cache_find(&cut->transaction->coordinator->router->cache, anchor);
    cut->sections[0] = section_of(cut->large, anchor);
    cut->transaction->participant_count = 1;
    for (uint32_t i = 0; i < whole->guard_count; i++)
        if (!cut_key(cut, i, whole->guards[i].key, ret_missing)) return false;
    for (uint32_t i = 0; i < whole->op_count; i++)
        if (!cut_key(cut, whole->guard_count + i, whole->ops[i].key, ret_missing)) return false;
    return true;
}

static void fill_participants(const struct cut *cut) {
    struct router_transaction *transaction = cut->transaction;
    const struct txn_command *whole = cut->whole;
    struct arena *arena = &transaction->arena;
    uint32_t guards = whole->guard_count, ops = whole->op_count;
    transaction->participants =
        ARENA_NEW_ARRAY(arena, struct participant, transaction->participant_count);
    transaction->number_sources = ARENA_NEW_ARRAY(arena, uint32_t, ops + 1);
    memset(transaction->participants, 0,
           transaction->participant_count * sizeof(struct participant));
    for (uint32_t at = 0; at < guards + ops; at++) {
        struct txn_command *counted = &transaction->participants[cut->participant_of[at]].command;
        at < guards ? counted->guard_count++ : counted->op_count++;
    }
    for (uint32_t i = 0; i < transaction->participant_count; i++) {
        uint32_t guard_count = transaction->participants[i].command.guard_count;
        uint32_t op_count = transaction->participants[i].command.op_count;
        transaction->participants[i] = (struct participant){
            .transaction = transaction,
            .command = {.reserved = whole->reserved,
                        .short_lived = whole->short_lived,
                        .guards = ARENA_NEW_ARRAY(arena, struct txn_guard, guard_count + 1),
                        .ops = ARENA_NEW_ARRAY(arena, struct txn_op, op_count + 1)},
            .guard_of = ARENA_NEW_ARRAY(arena, uint32_t, guard_count + 1),
            .op_of = ARENA_NEW_ARRAY(arena, uint32_t, op_count + 1)};
    }
    for (uint32_t i = 0; i < guards; i++) {
        struct participant *participant = &transaction->participants[cut->participant_of[i]];
        participant->guard_of[participant->command.guard_count] = cut->guard_of[i];
        participant->command.guards[participant->command.guard_count++] = whole->guards[i];
    }
    for (uint32_t i = 0; i < ops; i++) {
        uint32_t at = cut->participant_of[guards + i];
        struct participant *participant = &transaction->participants[at];
        participant->op_of[participant->command.op_count] = cut->op_of ? cut->op_of[i] : i;
        participant->command.ops[participant->command.op_count++] = whole->ops[i];
        if (txn_op_has_result(&whole->ops[i]))
            transaction->number_sources[transaction->number_count++] = at;
    }
    for (uint32_t i = 0; i < transaction->participant_count; i++) {
        struct participant *participant = &transaction->participants[i];
        txn_command_span(&participant->command, &participant->first, &participant->last);
        participant->key = i == 0 ? transaction->anchor : participant->first;
    }
}

/* The parts of a large write that share a range form a *line*, and take their steps one after the
 * other. So the range's log and its worker get one part at a time, and heartbeats pass between. To
 * the range they are like parts that a merge has brought together. */
struct line {
    struct idmap_node by_range;
    struct participant *last;
};

void coordinator_form_lines(struct router_transaction *transaction) {
    struct idmap lines = {0};
    for (uint32_t i = 0; i < transaction->participant_count; i++) {
        struct participant *participant = &transaction->participants[i];
        const struct route *route = coordinator_route(participant);
        if (!route || participant->first.len == 0) continue;
        struct idmap_node *node = idmap_get(&lines, route->descriptor.range_id);
        struct line *line = node ? CONTAINER_OF(node, struct line, by_range)
                                 : ARENA_NEW_ARRAY(&transaction->arena, struct line, 1);
        if (node)
            line->last->next = participant;
        else
            idmap_put(&lines, &line->by_range, route->descriptor.range_id);
        participant->follows = node != NULL;
        line->last = participant;
    }
    idmap_done(&lines);
}

/* The transaction may outlive the operations that it borrows. A participant that follows another
 * has no prewrite before its turn, and none at all if the attempt fails earlier. */
static void prepare_large(struct router_transaction *transaction) {
    struct arena *arena = &transaction->arena;
    ASSERT_CMP(transaction->participant_count, >, 1);
    coordinator_form_lines(transaction);
    for (uint32_t i = 0; i < transaction->participant_count; i++) {
        struct participant *participant = &transaction->participants[i];
        participant->first = arena_copy(arena, participant->first);
        participant->last = arena_copy(arena, participant->last);
        if (i > 0) participant->key = participant->first;
        participant->untouched = participant->follows;
        if (participant->follows) participant->hold = HOLD_NEVER;
    }
}

bool coordinator_cut(struct router_transaction *transaction, struct slice command,
                     const struct coordinator_large *large, struct slice *ret_missing) {
    struct arena *arena = &transaction->arena;
    struct txn_command whole;
    enum status status = txn_command_decode(arena_copy(arena, command), arena, &whole);
    ASSERT_CMP(status, ==, STATUS_OK); /* it was encoded here */
    transaction->guard_count = whole.guard_count;
    const uint32_t *guard_of =
        router_intervals_cut(&transaction->coordinator->router->cache, arena, &whole);
    const uint32_t *op_of =
        router_clears_cut(&transaction->coordinator->router->cache, arena, &whole);
    transaction->anchor = txn_command_anchor(&whole);
    if (large->cut_count > 0) {
        whole.ops = large->ops;
        whole.op_count = large->op_count;
    }
    uint32_t keys = whole.guard_count + whole.op_count;
    struct cut cut = {.transaction = transaction,
                      .whole = &whole,
                      .guard_of = guard_of,
                      .op_of = op_of,
                      .routes = ARENA_NEW_ARRAY(arena, const struct route *, keys + 1),
                      .participant_of = ARENA_NEW_ARRAY(arena, uint32_t, keys),
                      .large = large,
                      .sections = ARENA_NEW_ARRAY(arena, uint32_t, keys + 1)};
    if (!cut_keys(&cut, ret_missing)) return false;
    transaction->request_id = whole.request_id;
    transaction->inserts = txn_command_inserts(&whole);
    transaction->fingerprint = txn_command_fingerprint(command);
    fill_participants(&cut);
    if (large->cut_count > 0) prepare_large(transaction);
    return true;
}
