/* The limits that a node has reached (base/resources/reached.h), for people and for programs.
 *
 * JSON, of every node that answers:
 *   client_used_bytes,
 *   limits_reached: [{limit, count (since the node began), last_ms_ago, what, advice}] */
#include <inttypes.h>

#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"

#define LIST "limits_reached"

void admin_print_limits(const cJSON *object, const char *node, uint64_t within_ms,
                        struct buf *out) {
    for (const cJSON *limit = admin_first(object, LIST); limit; limit = limit->next) {
        const uint64_t ago_ms = admin_number(limit, "last_ms_ago");
        if (ago_ms > within_ms) continue;
        buf_printf(out,
                   "  LIMIT %s reached on node %s, %" PRIu64 " times, last %" PRIu64
                   " s ago: %s; %s\n",
                   admin_text(limit, "limit"), node, admin_number(limit, "count"), ago_ms / 1000,
                   admin_text(limit, "what"), admin_text(limit, "advice"));
    }
}

/* Writes that wait for a lock keep their places, so their range seems busy however idle it is. */
void admin_blame_lock_for_limits(cJSON *object) {
    for (cJSON *limit = admin_first(object, LIST); limit; limit = limit->next) {
        if (strcmp(admin_text(limit, "limit"), "range_requests") != 0) continue;
        cJSON_DeleteItemFromObjectCaseSensitive(limit, "advice");
        json_add_text(
            limit, "advice",
            "writes are waiting for a lock: `flotilla admin contention` names its holder");
    }
}

void admin_add_limits(cJSON *object, const struct rpc_node_status *node) {
    json_add_u64(object, "client_used_bytes", node->client_used_bytes);
    cJSON *list = json_add_array(object, LIST);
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
