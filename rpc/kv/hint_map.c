#include "rpc/kv/hint_map.h"

#include "base/memory.h"
#include "txn/limits.h"

/* A prime, so that evictions are spread over the keys. */
#define EVICTION_STRIDE 7919u

struct kv_hint_span {
    uint64_t node_id;
    struct slice start, end; /* in `bounds` */
    uint8_t bounds[];
};

static bool ends_after(struct slice end, struct slice key) {
    return end.len == 0 || slice_compare(end, key) > 0;
}

/* The position of the first span that ends after the key. */
static size_t seek(const struct kv_hint_map *map, struct slice key) {
    size_t low = 0, high = map->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (ends_after(map->spans[middle]->end, key))
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

static struct kv_hint_span *span_new(struct kv_hint_map *map, const struct kv_hint *hint) {
    size_t start_len = hint->start.len, end_len = hint->end.len;
    struct kv_hint_span *span = memory_alloc(sizeof(*span) + start_len + end_len);
    span->node_id = hint->node_id;
    span->start = slice_make(span->bounds, start_len);
    span->end = slice_make(span->bounds + start_len, end_len);
    if (start_len > 0) memcpy(span->bounds, hint->start.data, start_len);
    if (end_len > 0) memcpy(span->bounds + start_len, hint->end.data, end_len);
    map->bytes += start_len + end_len;
    return span;
}

static void span_free(struct kv_hint_map *map, struct kv_hint_span *span) {
    map->bytes -= span->start.len + span->end.len;
    memory_free(span);
}

/* Moves the spans from position `from` on, so that they begin at `to`. */
static void shift(struct kv_hint_map *map, size_t from, size_t to) {
    memmove(&map->spans[to], &map->spans[from],
            (map->count - from) * sizeof(struct kv_hint_span *));
    map->count = map->count - from + to;
}

static void make_room(struct kv_hint_map *map, size_t bytes) {
    while (map->count >= KV_HINT_MAP_SPANS_MAX || map->bytes + bytes > KV_HINT_MAP_BYTES_MAX) {
        size_t at = ++map->evictions * EVICTION_STRIDE % map->count;
        span_free(map, map->spans[at]);
        shift(map, at + 1, at);
    }
    MEMORY_RESERVE(map->spans, map->cap, map->count + 1);
}

void kv_hint_map_put(struct kv_hint_map *map, const struct kv_hint *hint) {
    if (hint->node_id == 0 || !ends_after(hint->end, hint->start)) return;
    if (hint->start.len > TXN_KEY_BYTES_MAX || hint->end.len > TXN_KEY_BYTES_MAX) return;
    make_room(map, hint->start.len + hint->end.len);
    size_t first = seek(map, hint->start), behind = first;
    while (behind < map->count && ends_after(hint->end, map->spans[behind]->start))
        span_free(map, map->spans[behind++]);
    shift(map, behind, first + 1);
    map->spans[first] = span_new(map, hint);
}

uint64_t kv_hint_map_find(const struct kv_hint_map *map, struct slice key) {
    size_t at = seek(map, key);
    if (at == map->count || slice_compare(map->spans[at]->start, key) > 0) return 0;
    return map->spans[at]->node_id;
}

void kv_hint_map_forget(struct kv_hint_map *map, uint64_t node_id) {
    size_t kept = 0;
    for (size_t i = 0; i < map->count; i++) {
        if (map->spans[i]->node_id == node_id)
            span_free(map, map->spans[i]);
        else
            map->spans[kept++] = map->spans[i];
    }
    map->count = kept;
}

void kv_hint_map_done(struct kv_hint_map *map) {
    for (size_t i = 0; i < map->count; i++)
        span_free(map, map->spans[i]);
    memory_free(map->spans);
    *map = (struct kv_hint_map){0};
}
