/* The nodes that nodes and routers are told to avoid. */
#include "placement/service/service.h"

/* The drained come from the state, so that no order is ahead of them. */
struct placement_unfit placement_driver_unfit(const struct placement_driver *driver) {
    const struct placement_state *state = &driver->state;
    struct placement_unfit unfit = driver->view.unfit;
    for (uint32_t i = 0; i < state->node_count && unfit.drained_count < PLACEMENT_UNFIT_MAX; i++) {
        const struct placement_node *node = &state->nodes[i];
        if (node->state == PLACEMENT_NODE_DRAINING || node->state == PLACEMENT_NODE_REMOVING)
            unfit.drained_ids[unfit.drained_count++] = node->node_id;
    }
    return unfit;
}
