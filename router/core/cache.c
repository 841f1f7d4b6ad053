/* The range cache: an ordered array of ranges that do not overlap, found by key or by id. */
#include "router/core/routes.h"
#include "txn/reserved.h"

static struct slice start_of(const struct route *route) {
    return slice_from_buf(&route->descriptor.start);
}

static struct slice end_of(const struct route *route) {
    return slice_from_buf(&route->descriptor.end);
}

struct slice route_end_for(const struct route *route, bool narrowed) {
    return narrowed && txn_key_is_reserved(end_of(route)) ? SLICE_EMPTY : end_of(route);
}

/* How many ranges start before `key` (or at it, when `inclusive`). */
static size_t count_starting_before(const struct route_cache *cache, struct slice key,
                                    bool inclusive) {
    size_t low = 0, high = cache->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = slice_compare(start_of(cache->ordered[middle]), key);
        if (order < 0 || (inclusive && order == 0)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct route *route_cache_find(const struct route_cache *cache, struct slice key) {
    size_t before = count_starting_before(cache, key, true);
    if (before == 0) return NULL;
    struct route *route = cache->ordered[before - 1];
    return range_descriptor_contains(&route->descriptor, key) ? route : NULL;
}

struct route *route_cache_find_before(const struct route_cache *cache, struct slice end) {
    size_t before = end.len == 0 ? cache->count : count_starting_before(cache, end, false);
    if (before == 0) return NULL;
    struct route *route = cache->ordered[before - 1];
    struct slice route_end = end_of(route);
    if (route_end.len == 0) return route;
    return end.len > 0 && slice_compare(end, route_end) <= 0 ? route : NULL;
}

struct route *route_cache_by_id(const struct route_cache *cache, uint64_t range_id) {
    struct idmap_node *node = idmap_get(&cache->by_id, range_id);
    return node ? CONTAINER_OF(node, struct route, by_id) : NULL;
}

size_t route_cache_seek(const struct route_cache *cache, struct slice key) {
    size_t before = count_starting_before(cache, key, true);
    return route_cache_find(cache, key) ? before - 1 : before;
}

void route_cache_insert(struct route_cache *cache, struct route *route) {
    MEMORY_RESERVE(cache->ordered, cache->cap, cache->count + 1);
    size_t at = count_starting_before(cache, start_of(route), false);
    memmove(&cache->ordered[at + 1], &cache->ordered[at],
            (cache->count - at) * sizeof(struct route *));
    cache->ordered[at] = route;
    cache->count++;
}

void route_cache_remove(struct route_cache *cache, struct route *route) {
    size_t at = count_starting_before(cache, start_of(route), false);
    ASSERT(at < cache->count && cache->ordered[at] == route);
    cache->count--;
    memmove(&cache->ordered[at], &cache->ordered[at + 1],
            (cache->count - at) * sizeof(struct route *));
}
