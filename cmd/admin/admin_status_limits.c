/* The limits that a node has reached (base/resources/reached.h), for people and for programs.
 *
 * JSON, of every node that answers:
 *   client_used_bytes (null: not known),
 *   limits_reached: [{limit, count (since the node began), last_ms_ago, what, advice}] */
#include <inttypes.h>

#include "cmd/admin/admin.h"

void admin_print_limits(const struct rpc_node_status *node, uint64_t within_ms, struct buf *out) {
    for (uint32_t i = 0; i < node->limit_count; i++) {
        const struct limit_report *limit = &node->limits[i];
        if (limit->ago_ms > within_ms) continue;
        buf_printf(out,
                   "  LIMIT %s reached on node %" PRIu64 ", %" PRIu64 " times, last %" PRIu64
                   " s ago: %s; %s\n",
                   limit->name, node->node_id, limit->count, limit->ago_ms / 1000, limit->what,
                   limit->way_out);
    }
}

void admin_add_limits(cJSON *object, const struct rpc_node_status *node) {
    if (node->budget.memory_bytes > 0)
        json_add_u64(object, "client_used_bytes", node->client_used_bytes);
    else
        json_add_null(object, "client_used_bytes");
    cJSON *list = json_add_array(object, "limits_reached");
    for (uint32_t i = 0; i < node->limit_count; i++) {
        const struct limit_report *limit = &node->limits[i];
        cJSON *item = json_add_object(list, NULL);
        json_add_escaped(item, "limit", slice_from_text(limit->name));
        json_add_u64(item, "count", limit->count);
        json_add_u64(item, "last_ms_ago", limit->ago_ms);
        json_add_escaped(item, "what", slice_from_text(limit->what));
        json_add_escaped(item, "advice", slice_from_text(limit->way_out));
    }
}
