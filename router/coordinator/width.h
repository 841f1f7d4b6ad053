/* How many ranges a group may have. Each of its parts takes a timestamp for every member, so a
 * member costs as many timestamps as its group has ranges, and the oracle has only so many.
 *
 * A wide group pays only if its members share ranges. So groups are narrow where writes scatter
 * over more ranges than a group can have. They also narrow as far as it takes to keep the router
 * within its share of the oracle.
 *
 * This saves work and decides nothing. Private to router/coordinator/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_WIDTH_H
#define FLOTILLA_ROUTER_COORDINATOR_WIDTH_H

#include <stddef.h>
#include <stdint.h>

#define ROUTER_WIDTH_WINDOW_US 1000000U
#define ROUTER_WIDTH_TIMESTAMPS_PER_MS 4096U /* that the oracle has */
#define ROUTER_WIDTH_BITS 4096U
#define ROUTER_WIDTH_MIN 8U
#define ROUTER_WIDTH_NARROW 28U
/* Among so many ranges, even the widest group would save under half of its members' parts. */
#define ROUTER_WIDTH_SCATTERED_RANGES 360U

struct router_width_window {
    uint32_t members, ranges;
};

/* What the router's groups have lately had. Zeroed at first. */
struct router_width {
    uint64_t since_us; /* of the present window */
    struct router_width_window present, last;
    uint64_t seen[ROUTER_WIDTH_BITS / 64]; /* the present window's ranges, by id */
};

/* For a group that begins now, at one of about `routers` routers. */
uint32_t router_width_limit(struct router_width *width, size_t routers, uint64_t now_us);
/* That group has the range. */
void router_width_note_range(struct router_width *width, uint64_t range_id);
void router_width_note_members(struct router_width *width, uint32_t members);

#endif
