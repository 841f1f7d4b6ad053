#include "placement/service/node_names.h"

#include <inttypes.h>
#include <stdio.h>

#include "placement/state/state.h"

struct placement_node_word placement_node_word(uint64_t node_id, struct slice name) {
    struct placement_node_word word;
    /* Only a name from a faulty answer could be cut. */
    if (name.len > 0)
        (void)snprintf(word.text, sizeof(word.text), "%.*s", (int)name.len,
                       (const char *)name.data);
    else
        (void)snprintf(word.text, sizeof(word.text), "%" PRIu64, node_id);
    return word;
}

struct placement_node_word placement_narrow_word(uint64_t node_id,
                                                 struct placement_node_word word) {
    if (strlen(word.text) <= PLACEMENT_NAMES_COLUMNS_MAX) return word;
    return placement_node_word(node_id, SLICE_EMPTY);
}

struct slice placement_given_name(const struct placement_state *state, uint64_t node_id) {
    const struct placement_node *node = placement_state_node(state, node_id);
    return node ? slice_from_buf(&node->name) : SLICE_EMPTY;
}

struct placement_node_word placement_state_word(const struct placement_state *state,
                                                uint64_t node_id) {
    return placement_node_word(node_id, placement_given_name(state, node_id));
}

struct placement_node_word placement_status_word(const struct placement_status *status,
                                                 uint64_t node_id) {
    for (uint32_t i = 0; i < status->node_count; i++) {
        const struct placement_node_status *node = &status->nodes[i];
        if (node->node_id == node_id && !slice_equal(node->name, node->address))
            return placement_node_word(node_id, node->name);
    }
    return placement_node_word(node_id, SLICE_EMPTY);
}
