#include "router/interactive/read_set.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/containers/list.h"
#include "base/memory.h"

/* From this key on, so many more pages cover the keys. */
struct bound {
    struct bytesmap_node by_key;
    int64_t pages; /* never 0 */
    uint8_t key[];
};

static struct bound *bound_of(const struct bytesmap_node *node) {
    return node ? CONTAINER_OF(node, struct bound, by_key) : NULL;
}

void router_read_set_done(struct router_read_set *set) {
    struct bytesmap_node *node = bytesmap_next(&set->bounds, NULL);
    while (node) {
        struct bound *bound = bound_of(node);
        node = bytesmap_next(&set->bounds, node);
        memory_free(bound);
    }
    bytesmap_done(&set->bounds);
    bytesmap_done(&set->keys);
}

size_t router_read_set_memory_bytes(const struct router_read_set *set) {
    return set->bounds.count * sizeof(struct bound) + set->bound_bytes;
}

/* ---- keys ---- */

struct router_read_key *router_read_set_find(const struct router_read_set *set, struct slice key) {
    struct bytesmap_node *node = bytesmap_get(&set->keys, key);
    return node ? CONTAINER_OF(node, struct router_read_key, by_key) : NULL;
}

struct router_read_key *router_read_set_add_key(struct router_read_set *set, struct arena *arena,
                                                struct slice key, uint64_t since_ts) {
    struct router_read_key *read = arena_alloc(arena, sizeof(*read));
    *read = (struct router_read_key){.since_ts = since_ts, .previous = set->last_key};
    bytesmap_put(&set->keys, &read->by_key, arena_copy(arena, key));
    set->last_key = read;
    return read;
}

/* ---- intervals ---- */

static void add_at(struct router_read_set *set, struct slice key, int pages) {
    struct bound *bound = bound_of(bytesmap_get(&set->bounds, key));
    if (!bound) {
        bound = memory_alloc(sizeof(*bound) + key.len);
        bound->pages = 0;
        if (key.len > 0) memcpy(bound->key, key.data, key.len);
        bytesmap_put(&set->bounds, &bound->by_key, slice_make(bound->key, key.len));
        set->bound_bytes += key.len;
    }
    bound->pages += pages;
    if (bound->pages != 0) return;
    ASSERT(bytesmap_remove(&set->bounds, key) == &bound->by_key);
    set->bound_bytes -= key.len;
    memory_free(bound);
}

void router_read_set_cover(struct router_read_set *set, struct router_interval interval,
                           int pages) {
    ASSERT(!router_read_set_is_empty_interval(interval));
    add_at(set, interval.start, pages);
    if (interval.end.len > 0) add_at(set, interval.end, -pages);
}

/* ---- guards ---- */

uint32_t router_read_set_guards_max(const struct router_read_set *set) {
    return (uint32_t)(set->keys.count + 2 * router_read_set_intervals(set));
}

static void add_guard(struct txn_command *command, struct slice key, struct slice end,
                      uint64_t since_ts) {
    command->guards[command->guard_count++] = (struct txn_guard){
        .kind = TXN_GUARD_UNCHANGED, .key = key, .end = end, .version = since_ts};
}

/* The bounds of a guard are keys; those of a scan may be missing, or a byte longer. */
void router_guard_interval(struct txn_command *command, struct router_interval interval,
                           uint64_t since_ts, struct arena *arena) {
    struct slice start = interval.start;
    struct slice end = interval.end;
    if (start.len == 0) start = SLICE_LITERAL("\0");
    if (start.len > TXN_KEY_BYTES_MAX) start.len = TXN_KEY_BYTES_MAX;
    if (end.len == 0)
        end = slice_make(memset(arena_alloc(arena, TXN_BOUND_BYTES_MAX), 0xff, TXN_BOUND_BYTES_MAX),
                         TXN_BOUND_BYTES_MAX);
    const bool inclusive = end.len > TXN_KEY_BYTES_MAX;
    if (inclusive) end.len = TXN_KEY_BYTES_MAX;
    if (slice_compare(start, end) < 0) add_guard(command, start, end, since_ts);
    if (inclusive) add_guard(command, end, SLICE_EMPTY, since_ts);
}

static int compare_bounds(const void *a, const void *b) {
    const struct bound *const *left = a;
    const struct bound *const *right = b;
    return slice_compare((*left)->by_key.key, (*right)->by_key.key);
}

static const struct bound **sort_bounds(const struct router_read_set *set, struct arena *arena) {
    const struct bound **sorted = ARENA_NEW_ARRAY(arena, const struct bound *, set->bounds.count);
    size_t count = 0;
    for (const struct bytesmap_node *node = NULL; (node = bytesmap_next(&set->bounds, node));)
        sorted[count++] = bound_of(node);
    qsort(sorted, count, sizeof(const struct bound *), compare_bounds);
    return sorted;
}

static bool add_intervals(const struct router_read_set *set, uint64_t since_ts, struct arena *arena,
                          struct txn_command *command) {
    const struct bound **sorted = sort_bounds(set, arena);
    struct slice start = SLICE_EMPTY;
    int64_t pages = 0;
    for (size_t i = 0; i < set->bounds.count; i++) {
        const struct slice key = sorted[i]->by_key.key;
        if (pages == 0) start = key;
        pages += sorted[i]->pages;
        if (pages < 0) return false;
        if (pages == 0)
            router_guard_interval(command, (struct router_interval){start, key}, since_ts, arena);
    }
    if (pages > 0)
        router_guard_interval(command, (struct router_interval){.start = start}, since_ts, arena);
    return true;
}

bool router_read_set_add_guards(const struct router_read_set *set, uint64_t since_ts,
                                struct arena *arena, struct txn_command *command) {
    command->guard_count += (uint32_t)set->keys.count;
    struct txn_guard *guard = command->guards + command->guard_count;
    for (const struct router_read_key *read = set->last_key; read; read = read->previous)
        *--guard = (struct txn_guard){
            .kind = TXN_GUARD_UNCHANGED, .key = read->by_key.key, .version = read->since_ts};
    return set->bounds.count == 0 || add_intervals(set, since_ts, arena, command);
}
