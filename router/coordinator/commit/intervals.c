/* Cuts the guards of intervals where ranges end, so that each piece has one range. */
#include "router/coordinator/commit/commit.h"

/* Takes the first piece off `rest`; false: that is the last one. Where no range is known, all the
 * rest is one piece: whoever routes it finds its key missing. */
static bool cut_piece(const struct route_cache *cache, struct txn_guard *rest,
                      struct txn_guard *ret_piece) {
    const struct route *route = rest->end.len > 0 ? route_cache_find(cache, rest->key) : NULL;
    struct slice end = route ? slice_from_buf(&route->descriptor.end) : SLICE_EMPTY;
    *ret_piece = *rest;
    if (end.len == 0 || slice_compare(rest->end, end) <= 0) return false;
    ret_piece->end = rest->key = end;
    return true;
}

/* Stops when they are too many. */
static uint32_t count_pieces(const struct route_cache *cache, const struct txn_command *command) {
    uint32_t count = command->guard_count;
    for (uint32_t i = 0; i < command->guard_count; i++) {
        struct txn_guard rest = command->guards[i], piece;
        while (count <= txn_command_parts_max(command) && cut_piece(cache, &rest, &piece))
            count++;
    }
    return count;
}

bool router_intervals_fit(const struct route_cache *cache, const struct txn_command *command) {
    return count_pieces(cache, command) + command->op_count <= txn_command_parts_max(command);
}

const uint32_t *router_intervals_cut(const struct route_cache *cache, struct arena *arena,
                                     struct txn_command *command) {
    uint32_t count = count_pieces(cache, command), at = 0;
    ASSERT_CMP(count, <=, txn_command_parts_max(command));
    struct txn_guard *pieces = ARENA_NEW_ARRAY(arena, struct txn_guard, count + 1);
    uint32_t *guard_of = ARENA_NEW_ARRAY(arena, uint32_t, count + 1);
    for (uint32_t i = 0; i < command->guard_count; i++) {
        struct txn_guard rest = command->guards[i];
        for (bool more = true; more; at++) {
            more = cut_piece(cache, &rest, &pieces[at]);
            if (more) pieces[at].end = rest.key = arena_copy(arena, rest.key); /* the cache's */
            guard_of[at] = i;
        }
    }
    command->guards = pieces;
    command->guard_count = count;
    return guard_of;
}
