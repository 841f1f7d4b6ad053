/* Cuts guards on intervals, and clears, where ranges end, so that each piece has one range. */
#include "router/coordinator/commit/commit.h"

/* Where the first piece of [start, end) ends; empty: it is the last one. Where no range is known,
 * all the rest is one piece: whoever routes it finds its key missing. */
static struct slice first_cut(const struct route_cache *cache, struct slice start,
                              struct slice end) {
    const struct route *route = end.len > 0 ? route_cache_find(cache, start) : NULL;
    const struct slice cut = route ? slice_from_buf(&route->descriptor.end) : SLICE_EMPTY;
    return slice_compare(cut, end) < 0 ? cut : SLICE_EMPTY;
}

static uint32_t count_pieces(const struct route_cache *cache, struct slice start, struct slice end,
                             uint32_t before) {
    uint32_t count = 1;
    while (before + count <= TXN_ATTEMPT_PARTS_MAX &&
           (start = first_cut(cache, start, end)).len > 0)
        count++;
    return count;
}

/* These two stop cutting when the pieces are too many. */
static uint32_t count_guards(const struct route_cache *cache, const struct txn_command *command) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < command->guard_count; i++)
        count += count_pieces(cache, command->guards[i].key, command->guards[i].end, count);
    return count;
}

static uint32_t count_ops(const struct route_cache *cache, const struct txn_command *command) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < command->op_count; i++)
        count += count_pieces(cache, command->ops[i].key, txn_op_end(&command->ops[i]), count);
    return count;
}

bool router_intervals_fit(const struct route_cache *cache, const struct txn_command *command) {
    return count_guards(cache, command) + count_ops(cache, command) <=
           txn_command_parts_max(command);
}

const uint32_t *router_intervals_cut(const struct route_cache *cache, struct arena *arena,
                                     struct txn_command *command) {
    const uint32_t count = count_guards(cache, command);
    ASSERT_CMP(count, <=, txn_command_parts_max(command));
    struct txn_guard *pieces = ARENA_NEW_ARRAY(arena, struct txn_guard, count + 1);
    uint32_t *guard_of = ARENA_NEW_ARRAY(arena, uint32_t, count + 1);
    for (uint32_t i = 0, at = 0; at < count; at++) {
        if (at == 0 || guard_of[at - 1] != i) pieces[at] = command->guards[i];
        guard_of[at] = i;
        const struct slice cut = first_cut(cache, pieces[at].key, pieces[at].end);
        if (cut.len == 0) {
            i++;
            continue;
        }
        pieces[at + 1] = pieces[at];
        pieces[at].end = pieces[at + 1].key = arena_copy(arena, cut); /* the cache's */
    }
    command->guards = pieces;
    command->guard_count = count;
    return guard_of;
}

const uint32_t *router_clears_cut(const struct route_cache *cache, struct arena *arena,
                                  struct txn_command *command) {
    if (!txn_ops_have_clear(command->ops, command->op_count)) return NULL;
    const uint32_t count = count_ops(cache, command);
    struct txn_op *pieces = ARENA_NEW_ARRAY(arena, struct txn_op, count);
    uint32_t *op_of = ARENA_NEW_ARRAY(arena, uint32_t, count);
    for (uint32_t i = 0, at = 0; at < count; at++) {
        if (at == 0 || op_of[at - 1] != i) pieces[at] = command->ops[i];
        op_of[at] = i;
        const struct slice cut = first_cut(cache, pieces[at].key, txn_op_end(&pieces[at]));
        if (cut.len == 0) {
            i++;
            continue;
        }
        pieces[at + 1] = pieces[at];
        pieces[at + 1].is_scope = false;
        pieces[at].value = pieces[at + 1].key = arena_copy(arena, cut);
    }
    command->ops = pieces;
    command->op_count = count;
    return op_of;
}
