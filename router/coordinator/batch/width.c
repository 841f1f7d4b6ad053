#include "router/coordinator/batch/width.h"

#include "base/codec.h"
#include "base/numbers.h"
#include "router/limits.h"

#define TIMESTAMPS_PER_WINDOW \
    ((uint64_t)ROUTER_WIDTH_WINDOW_US / 1000 * ROUTER_WIDTH_TIMESTAMPS_PER_MS)

/* After a pause, the next writes may go to any range that the router knows. */
static void advance(struct router_width *width, struct router_width_load load, uint64_t now_us) {
    uint64_t age_us = now_us - width->since_us;
    if (age_us < ROUTER_WIDTH_WINDOW_US) return;
    bool is_recent = age_us < 2 * (uint64_t)ROUTER_WIDTH_WINDOW_US;
    *width = (struct router_width){
        .since_us = now_us,
        .members_before = load.members,
        .last_members = is_recent ? load.members - width->members_before : 0,
        .last_ranges = is_recent ? width->ranges : (uint32_t)load.known_ranges};
}

uint32_t router_width_limit(struct router_width *width, struct router_width_load load,
                            uint64_t now_us) {
    advance(width, load, now_us);
    uint64_t ranges = max_u64(width->ranges, width->last_ranges);
    uint64_t members = max_u64(load.members - width->members_before, width->last_members);
    uint64_t useful =
        ranges > ROUTER_WIDTH_SCATTERED_RANGES ? ROUTER_WIDTH_NARROW : ROUTER_BATCH_RANGES_MAX;
    uint64_t affordable = TIMESTAMPS_PER_WINDOW / max_u64(load.processes, 1) / max_u64(members, 1);
    return (uint32_t)max_u64(min_u64(useful, affordable), ROUTER_WIDTH_MIN);
}

void router_width_note_range(struct router_width *width, uint64_t range_id) {
    uint64_t place = checksum64(slice_make(&range_id, sizeof(range_id))) % ROUTER_WIDTH_BITS;
    uint64_t bit = UINT64_C(1) << (place % 64);
    width->ranges += !(width->seen[place / 64] & bit);
    width->seen[place / 64] |= bit;
}
