/* The permits of one node, and how many there are (admission.h).
 *
 * The size follows the mean time in which the node answers prewrites. Its aim is the time of an
 * idle node plus ROUTER_PREWRITE_QUEUE_US, so distance alone does not shrink it. It grows only
 * while it is used up, and never falls below the router's minimum.
 *
 * Private to router/coordinator/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_WINDOW_H
#define FLOTILLA_ROUTER_COORDINATOR_WINDOW_H

#include "router/core/core.h"

struct router_window {
    struct list_node permits; /* oldest first */
    uint32_t taken, size, size_min;
    uint64_t latency_us; /* the mean of the last period */
    uint64_t idle_us;    /* the latency without a queue; UINT64_MAX: not known */
    /* ---- the period under way ---- */
    uint64_t since_us, total_us, least_us;
    uint32_t answers;
    uint32_t peak; /* of `taken` */
};

struct router_permit {
    uint64_t range_id;
    struct router_window *window; /* NULL: it is not taken */
    struct list_node in_window;
    uint64_t taken_us;
};

void router_window_init(struct router_window *window, uint32_t size_min, uint64_t now_us);
/* Takes a permit, even beyond the size. */
void router_window_take(struct router_window *window, struct router_permit *permit,
                        uint64_t now_us);
void router_window_give_back(struct router_permit *permit);
/* Takes back the permits that have outlived ROUTER_PERMIT_LIFE_US. Returns when the next one will
 * have; UINT64_MAX: none is taken. */
uint64_t router_window_expire(struct router_window *window, uint64_t now_us);
/* A prewrite was answered after `latency_us`. If it met a lock, that includes its wait for it. */
void router_window_note(struct router_window *window, uint64_t latency_us, bool met_lock,
                        uint64_t now_us);

#endif
