/* The nodes that every choice of a node avoids while another will do. Placement tells them to the
 * nodes with each heartbeat, and to the routers with each map. */
#ifndef FLOTILLA_RANGE_PROTOCOL_UNFIT_NODES_H
#define FLOTILLA_RANGE_PROTOCOL_UNFIT_NODES_H

#include <stdbool.h>
#include <stdint.h>

#define RANGE_UNFIT_MAX 64u

struct range_unfit_nodes {
    uint32_t count;
    uint32_t full_count; /* so many of the first are unfit for lack of room */
    uint64_t node_ids[RANGE_UNFIT_MAX];
    uint32_t drained_count; /* with those that are being removed */
    uint64_t drained_ids[RANGE_UNFIT_MAX];
};

static inline bool range_node_is_unfit(const struct range_unfit_nodes *nodes, uint64_t node_id) {
    for (uint32_t i = 0; i < nodes->count; i++)
        if (nodes->node_ids[i] == node_id) return true;
    return false;
}

static inline bool range_node_is_drained(const struct range_unfit_nodes *nodes, uint64_t node_id) {
    for (uint32_t i = 0; i < nodes->drained_count; i++)
        if (nodes->drained_ids[i] == node_id) return true;
    return false;
}

#endif
