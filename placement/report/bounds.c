#include "placement/report/bounds.h"

#include "placement/driver.h"

struct access_bounds placement_bounds_of(const struct access_lister *lister,
                                         const struct placement_descriptor *descriptor,
                                         struct arena *arena) {
    const struct access_bounds bounds = {slice_from_buf(&descriptor->start),
                                         slice_from_buf(&descriptor->end)};
    return access_bounds_show(lister, descriptor->range_id, bounds, arena);
}

/* If the range has been merged away since the last page, the listing begins again. */
bool placement_bounds_admit(const struct placement_driver *driver,
                            const struct access_lister *lister, struct slice *key) {
    if (access_bounds_may_find(lister, *key)) return true;
    const uint64_t range_id = access_bounds_stand_in_of(*key);
    if (range_id == 0) return false;
    const struct placement_view_range *range = placement_view_range(&driver->view, range_id);
    *key = range ? slice_from_buf(&range->start) : SLICE_EMPTY;
    return true;
}

static struct buf borrow(struct slice key) {
    return (struct buf){.data = (uint8_t *)key.data, .len = key.len};
}

void placement_bounds_hide(const struct placement_driver *driver,
                           const struct access_lister *lister, struct arena *arena,
                           struct placement_range_map *map) {
    if (access_bounds_shows_all(lister)) return;
    struct placement_range_entry *entries =
        ARENA_NEW_ARRAY(arena, struct placement_range_entry, map->range_count + 1);
    for (uint32_t i = 0; i < map->range_count; i++) {
        struct placement_descriptor *shown = arena_alloc(arena, sizeof(*shown));
        *shown = *map->ranges[i].descriptor;
        const struct access_bounds bounds = placement_bounds_of(lister, shown, arena);
        shown->start = borrow(bounds.start);
        shown->end = borrow(bounds.end);
        entries[i] = map->ranges[i];
        entries[i].descriptor = shown;
    }
    map->ranges = entries;
    if (!map->more) return;
    const struct placement_spans *spans = &driver->view.spans;
    const struct placement_piece *next = spans->pieces[placement_spans_at(spans, map->next)];
    map->next = placement_bounds_of(lister, &next->descriptor, arena).start;
}
