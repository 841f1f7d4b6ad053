#include "placement/state/certificates.h"

#include <inttypes.h>

/* A restore can bring a node back beside a successor that has its name and its certificate. */
static bool is_still_presented(const struct placement_state *state,
                               const struct placement_node *gone) {
    for (uint32_t i = 0; i < state->node_count; i++) {
        const struct placement_node *node = &state->nodes[i];
        if (node->state != PLACEMENT_NODE_GONE && node->certified_s > 0 &&
            node->certified_s <= gone->certified_s &&
            slice_equal(slice_from_buf(&node->said_name), slice_from_buf(&gone->said_name)))
            return true;
    }
    return false;
}

static void retire(struct retired_nodes *retired, const struct buf *name, uint64_t issued_s) {
    retired_nodes_add(retired, (struct retired_node){checksum64(slice_from_buf(name)), issued_s});
}

void placement_state_retired(const struct placement_state *state, struct retired_nodes *retired) {
    if (!feature_is_on(FEATURE_RETIRED_NODES, state->range_version)) return;
    struct buf id = {0};
    for (uint32_t i = 0; i < state->node_count; i++) {
        const struct placement_node *node = &state->nodes[i];
        if (node->state != PLACEMENT_NODE_GONE) continue;
        buf_clear(&id);
        buf_printf(&id, "%" PRIu64, node->node_id);
        retire(retired, &id, RETIRED_FOR_EVER);
        if (node->certified_s > 0 && !is_still_presented(state, node))
            retire(retired, &node->said_name, node->certified_s);
    }
    buf_done(&id);
}
