/* The size doubles when the data fills three quarters of the wanted ranges, which is how full
 * ranges are on average. As many of them are then half full. It halves when clearly fewer are, as
 * after nodes were added, so that each gets its share. */
#include "placement/plan/sizes.h"

#include <math.h>

#include "base/numbers.h"

#define RANGES_PER_WORKER 2U
#define AVERAGE_FULLNESS 0.75
#define HALF_FULL_PART_MIN 0.6

/* A node that has been down since placement's leader changed counts like the average one. */
uint32_t plan_ranges_wanted(const struct plan_view *view) {
    uint64_t workers = 0;
    uint32_t nodes = 0;
    uint32_t told = 0;
    for (uint32_t i = 0; i < view->node_count; i++) {
        if (view->nodes[i].state == PLAN_NODE_REMOVING) continue;
        nodes++;
        told += view->nodes[i].workers > 0;
        workers += view->nodes[i].workers;
    }
    return told > 0 ? (uint32_t)min_u64(RANGES_PER_WORKER * workers * nodes / told, UINT32_MAX) : 0;
}

static uint64_t largest_bytes(const struct plan_view *view) {
    uint64_t bytes = PLAN_RANGE_BYTES_MAX;
    for (uint32_t i = 0; i < view->node_count; i++)
        if (view->nodes[i].capacity_bytes > 0 && view->nodes[i].state != PLAN_NODE_REMOVING)
            bytes = min_u64(bytes, view->nodes[i].capacity_bytes / PLAN_RANGES_PER_DISK_MIN);
    return bytes;
}

/* One small disk stops the growth. But the size falls only for disks that the cluster depends on,
 * or a node that is started on the wrong volume would split every range many times. */
static bool depends_on_small_disks(const struct plan_view *view, uint64_t range_bytes) {
    uint32_t small = 0;
    uint32_t others = 0;
    for (uint32_t i = 0; i < view->node_count; i++) {
        if (view->nodes[i].state == PLAN_NODE_REMOVING) continue;
        if (plan_is_disk_too_small(view->nodes[i].capacity_bytes, range_bytes))
            small++;
        else
            others++;
    }
    return small > others || (small > 0 && others < view->rules[0].replicas);
}

/* No range counts as more than one, or one that cannot split would keep the others from it. */
static double count_full(const struct plan_view *view, uint64_t range_bytes) {
    double count = 0;
    for (uint32_t i = 0; i < view->range_count; i++)
        count += fmin((double)view->ranges[i].bytes / (double)range_bytes, 1);
    return count;
}

/* A range that is due to split counts as its parts, since finding a cut takes a while. */
static double count_half_full(const struct plan_view *view, uint64_t range_bytes) {
    double count = 0;
    for (uint32_t i = 0; i < view->range_count; i++) {
        double fullness = (double)view->ranges[i].bytes / (double)range_bytes;
        count += fullness < 1 ? fmin(2 * fullness, 1) : floor(fullness) + 1;
    }
    return count;
}

uint64_t plan_choose_range_bytes(const struct plan_view *view, uint64_t last_bytes) {
    const double wanted = plan_ranges_wanted(view);
    const uint64_t most_bytes = largest_bytes(view);
    uint64_t bytes = last_bytes;
    if (!view->complete || wanted == 0) return bytes;
    while (2 * bytes <= most_bytes && count_full(view, bytes) > AVERAGE_FULLNESS * wanted)
        bytes *= 2;
    while (bytes > PLAN_RANGE_BYTES_MIN &&
           (depends_on_small_disks(view, bytes) ||
            count_half_full(view, bytes) < HALF_FULL_PART_MIN * wanted))
        bytes /= 2;
    return bytes;
}

static bool has_range_of(const struct plan_view *view, uint64_t bytes) {
    for (uint32_t i = 0; i < view->range_count; i++)
        if (view->ranges[i].bytes >= bytes) return true;
    return false;
}

uint64_t plan_choose_cohesive_bytes(const struct plan_view *view, uint64_t last_bytes) {
    const uint64_t most_bytes = largest_bytes(view);
    uint64_t bytes = last_bytes;
    if (!view->complete) return bytes;
    while (2 * bytes <= most_bytes)
        bytes *= 2;
    while (bytes > max_u64(most_bytes, PLAN_RANGE_BYTES_MIN) &&
           (depends_on_small_disks(view, bytes) || !has_range_of(view, bytes / 2)))
        bytes /= 2;
    return bytes;
}
