/* A write is cut into the parts of a transaction, one for each range that is cached. */
#include "range/router/coordinator/transaction.h"

/* The parts of a command while it is cut. */
struct cut {
    struct router_transaction *transaction;
    const struct txn_command *whole;
    const uint32_t *guard_of;    /* its guards are pieces of these of the client */
    const struct route **routes; /* of the parts */
    uint32_t *part_of;           /* guards, then operations */
};

static bool cut_key(struct cut *cut, uint32_t at, struct slice key, struct slice *ret_missing) {
    struct router_transaction *transaction = cut->transaction;
    const struct route *route = route_cache_find(&transaction->router->cache, key);
    uint32_t i = 0;
    if (!route) {
        *ret_missing = key;
        return false;
    }
    while (i < transaction->part_count && cut->routes[i] != route)
        i++;
    if (i == transaction->part_count) cut->routes[transaction->part_count++] = route;
    cut->part_of[at] = i;
    return true;
}

/* False: no range is known for a key. The anchor's part comes first. */
static bool cut_keys(struct cut *cut, struct slice *ret_missing) {
    const struct txn_command *whole = cut->whole;
    struct slice anchor = txn_command_anchor(whole);
    cut->routes[0] = route_cache_find(&cut->transaction->router->cache, anchor);
    cut->transaction->part_count = 1;
    for (uint32_t i = 0; i < whole->guard_count; i++)
        if (!cut_key(cut, i, whole->guards[i].key, ret_missing)) return false;
    for (uint32_t i = 0; i < whole->op_count; i++)
        if (!cut_key(cut, whole->guard_count + i, whole->ops[i].key, ret_missing)) return false;
    return true;
}

static void fill_parts(const struct cut *cut) {
    struct router_transaction *transaction = cut->transaction;
    const struct txn_command *whole = cut->whole;
    struct arena *arena = &transaction->arena;
    uint32_t guards = whole->guard_count, ops = whole->op_count;
    transaction->parts = ARENA_NEW_ARRAY(arena, struct hold_part, transaction->part_count);
    transaction->number_parts = ARENA_NEW_ARRAY(arena, uint32_t, ops + 1);
    for (uint32_t i = 0; i < transaction->part_count; i++) {
        uint32_t guard_count = 0, op_count = 0;
        for (uint32_t at = 0; at < guards + ops; at++)
            if (cut->part_of[at] == i) at < guards ? guard_count++ : op_count++;
        transaction->parts[i] = (struct hold_part){
            .transaction = transaction,
            .command = {.guards = ARENA_NEW_ARRAY(arena, struct txn_guard, guard_count + 1),
                        .ops = ARENA_NEW_ARRAY(arena, struct txn_op, op_count + 1)},
            .guard_of = ARENA_NEW_ARRAY(arena, uint32_t, guard_count + 1),
            .op_of = ARENA_NEW_ARRAY(arena, uint32_t, op_count + 1)};
    }
    for (uint32_t i = 0; i < guards; i++) {
        struct hold_part *part = &transaction->parts[cut->part_of[i]];
        part->guard_of[part->command.guard_count] = cut->guard_of[i];
        part->command.guards[part->command.guard_count++] = whole->guards[i];
    }
    for (uint32_t i = 0; i < ops; i++) {
        uint32_t at = cut->part_of[guards + i];
        struct hold_part *part = &transaction->parts[at];
        part->op_of[part->command.op_count] = i;
        part->command.ops[part->command.op_count++] = whole->ops[i];
        if (whole->ops[i].kind == TXN_OP_ADD && !whole->ops[i].escrow)
            transaction->number_parts[transaction->number_count++] = at;
    }
    for (uint32_t i = 0; i < transaction->part_count; i++) {
        struct hold_part *part = &transaction->parts[i];
        txn_command_span(&part->command, &part->first, &part->last);
        part->key = i == 0 ? transaction->anchor : part->first;
    }
}

bool coordinator_cut(struct router_transaction *transaction, struct slice command,
                     struct slice *ret_missing) {
    struct arena *arena = &transaction->arena;
    struct txn_command whole;
    enum status status = txn_command_decode(arena_copy(arena, command), arena, &whole);
    ASSERT_CMP(status, ==, STATUS_OK); /* it was encoded here */
    transaction->guard_count = whole.guard_count;
    const uint32_t *guard_of = router_intervals_cut(&transaction->router->cache, arena, &whole);
    uint32_t keys = whole.guard_count + whole.op_count;
    struct cut cut = {.transaction = transaction,
                      .whole = &whole,
                      .guard_of = guard_of,
                      .routes = ARENA_NEW_ARRAY(arena, const struct route *, keys + 1),
                      .part_of = ARENA_NEW_ARRAY(arena, uint32_t, keys)};
    transaction->anchor = txn_command_anchor(&whole);
    if (!cut_keys(&cut, ret_missing)) return false;
    transaction->request_id = whole.request_id;
    transaction->inserts = txn_command_inserts(&whole);
    transaction->fingerprint = txn_command_fingerprint(command);
    fill_parts(&cut);
    return true;
}
