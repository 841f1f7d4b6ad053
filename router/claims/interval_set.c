#include "router/claims/interval_set.h"

static bool ends_behind(const struct router_locked_interval *interval, struct slice key) {
    return interval->end.len == 0 || slice_compare(key, interval->end) < 0;
}

struct router_locked_interval *router_interval_set_find(const struct router_interval_set *set,
                                                        const struct router_request *scan) {
    for (uint32_t i = 0; i < set->count; i++) {
        struct router_locked_interval *interval = &set->items[i];
        const bool has_end = slice_equal(scan->end, interval->end) || interval->end.len == 0 ||
                             (scan->end.len > 0 && ends_behind(interval, scan->end));
        if (has_end && slice_compare(interval->start, scan->start) <= 0) return interval;
    }
    return NULL;
}

bool router_interval_set_has_key(const struct router_interval_set *set, struct slice key) {
    for (uint32_t i = 0; i < set->count; i++)
        if (slice_compare(set->items[i].start, key) <= 0 && ends_behind(&set->items[i], key))
            return true;
    return false;
}

struct router_locked_interval *router_interval_set_add(struct router_interval_set *set,
                                                       struct arena *arena,
                                                       const struct router_request *scan) {
    if (set->count == ROUTER_LOCKED_INTERVALS_MAX) return NULL;
    if (!set->items)
        set->items =
            ARENA_NEW_ARRAY(arena, struct router_locked_interval, ROUTER_LOCKED_INTERVALS_MAX);
    set->items[set->count] = (struct router_locked_interval){
        .start = arena_copy(arena, scan->start), .end = arena_copy(arena, scan->end)};
    return &set->items[set->count++];
}

void router_intervals_release(const struct router_port *port, struct range_claim claim) {
    claim.action = RANGE_CLAIM_RELEASE;
    router_txn_notify(port, (struct router_request){.op = ROUTER_SCAN, .claim = &claim});
}

void router_interval_set_release(struct router_interval_set *set, const struct router_port *port,
                                 struct range_claim claim) {
    const bool holds_any = set->count > 0;
    *set = (struct router_interval_set){0};
    if (holds_any) router_intervals_release(port, claim);
}
