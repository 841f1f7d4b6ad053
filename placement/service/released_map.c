/* The range map for programs of release 0.2.0, which refuse a reserved key as a bound. Ranges that
 * begin at one are left out, and the range that ends at the first one is shown without an end.
 * Nodes describe ranges to such programs in the same way (range/requests/released.h). */
#include "placement/service/service.h"

/* Only reserved keys are so long. */
static bool is_hidden(struct slice bound) {
    return bound.len > PLACEMENT_KEY_BYTES_MAX;
}

/* The least reserved key, which no range begins at. */
static struct slice behind_users(struct arena *arena) {
    uint8_t *key = arena_alloc(arena, PLACEMENT_KEY_BYTES_MAX + 1);
    memset(key, 0xff, PLACEMENT_KEY_BYTES_MAX);
    key[PLACEMENT_KEY_BYTES_MAX] = 0;
    return slice_make(key, PLACEMENT_KEY_BYTES_MAX + 1);
}

void placement_released_query(struct arena *arena, struct placement_ranges_query *query) {
    struct slice last = behind_users(arena);
    if (slice_compare(query->start, last) > 0 || (query->before && query->start.len == 0))
        query->start = last;
}

static const struct placement_descriptor *without_end(struct arena *arena,
                                                      const struct placement_descriptor *range) {
    struct placement_descriptor *shown = arena_alloc(arena, sizeof(*shown));
    *shown = *range;
    shown->end = (struct buf){0};
    return shown;
}

void placement_released_map(struct arena *arena, struct placement_range_map *map) {
    struct placement_range_entry *shown =
        ARENA_NEW_ARRAY(arena, struct placement_range_entry, map->range_count + 1);
    uint32_t count = 0;
    for (; count < map->range_count; count++) {
        const struct placement_descriptor *range = map->ranges[count].descriptor;
        if (is_hidden(slice_from_buf(&range->start))) break;
        shown[count] = map->ranges[count];
        if (is_hidden(slice_from_buf(&range->end)))
            shown[count].descriptor = without_end(arena, range);
    }
    map->ranges = shown;
    map->range_count = count;
    if (!is_hidden(map->next)) return;
    map->more = false;
    map->next = SLICE_EMPTY;
}
