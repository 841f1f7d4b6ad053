/* How many ranges a batch may have. Each of its participants takes a timestamp for every member, so
 * a member costs as many timestamps as its batch has ranges, and the oracle has only so many.
 *
 * A wide batch pays only if its members share ranges. So batches are narrow where writes scatter
 * over more ranges than a batch can have. They also narrow as far as it takes to keep the routers
 * of the process within their share of the oracle.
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
/* Among so many ranges, even the widest batch would save under half of its members' prewrites. */
#define ROUTER_WIDTH_SCATTERED_RANGES 360U

/* What batches have lately had. Zeroed at first. */
struct router_width {
    uint64_t since_us, members_before; /* of the present window */
    uint32_t ranges;                   /* likewise, of this router's batches */
    uint64_t last_members;             /* of the window before it */
    uint32_t last_ranges;
    uint64_t seen[ROUTER_WIDTH_BITS / 64]; /* the present window's ranges, by id */
};

struct router_width_load {
    uint64_t members;    /* of all batches of the process so far */
    size_t known_ranges; /* in the router's cache */
    size_t processes;    /* about so many share the oracle */
};

/* For a batch that begins now. */
uint32_t router_width_limit(struct router_width *width, struct router_width_load load,
                            uint64_t now_us);
/* That batch has the range. */
void router_width_note_range(struct router_width *width, uint64_t range_id);

#endif
