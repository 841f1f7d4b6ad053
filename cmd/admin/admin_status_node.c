/* What one node knows, for people and for programs.
 *
 * JSON, beside what admin_status.c says of every node:
 *   id, cluster_id (16 hex digits), state, serves_clients, placement_answered_ms_ago (null: never),
 *   disk_free_bytes, disk_bytes (null: not known), advertise_client (null: none),
 *   budget:   {memory_bytes, block_cache_bytes, write_buffer_bytes, client_bytes, queue_bytes,
 *              processors, workers, compaction_threads, loop_threads}
 *   peers:    [{id, address, heard (null: not known)}]
 *   replicas: [{range, replica, term, leads, leader_node (null: it knows none), commit_index,
 *               applied_index, followers_behind (null: it does not lead), data_bytes}] */
#include <inttypes.h>
#include <stdio.h>

#include "cmd/admin/admin.h"
#include "placement/service/node_names.h"

static const char *hearing_text(enum range_hearing hearing) {
    if (hearing == RANGE_HEARS) return "heard";
    return hearing == RANGE_HEARS_NOT ? "NOT HEARD" : "not known whether heard";
}

static void print_replica(const struct rpc_node_replica *replica, struct buf *out) {
    buf_printf(out, "  range %" PRIu64 ": applied %" PRIu64 " of %" PRIu64 ", ", replica->range_id,
               replica->applied_index, replica->commit_index);
    if (replica->leads)
        buf_printf(out,
                   "leads in term %" PRIu64 ", and its slowest follower is up to %" PRIu64
                   " entries behind\n",
                   replica->term, replica->followers_behind);
    else if (replica->leader_node)
        buf_printf(out, "node %" PRIu64 " leads\n", replica->leader_node);
    else
        buf_printf(out, "knows NO LEADER\n");
}

static void print_budget(const struct budget *budget, struct buf *out) {
    buf_printf(out,
               "  memory: %" PRIu64 " MiB; block cache %" PRIu64 ", write buffers %" PRIu64
               ", clients %" PRIu64 ", queues %" PRIu64 "\n",
               budget->memory_bytes >> 20, budget->block_cache_bytes >> 20,
               budget->write_buffer_bytes >> 20, budget->client_bytes >> 20,
               budget->queue_bytes >> 20);
    buf_printf(out, "  processors: %u; workers %u, compaction threads %u, loop threads %u\n",
               budget->processors, budget->workers, budget->compaction_threads,
               budget->loop_threads);
}

void admin_print_node(const struct rpc_node_status *node, const char *address, const cJSON *object,
                      struct buf *out) {
    uint32_t leads = 0;
    for (uint32_t i = 0; i < node->replica_count; i++)
        leads += node->replicas[i].leads;
    buf_printf(out,
               "node %" PRIu64 " at %s of cluster %016" PRIx64 ": %s%s, %u replicas, leads %u\n",
               node->node_id, address, node->cluster_id, rpc_node_state_name(node->state),
               node->serves_clients ? "" : " no clients", node->replica_count, leads);
    if (node->advertise_client.len > 0)
        buf_printf(out, "  advertises %.*s to clients\n", (int)node->advertise_client.len,
                   (const char *)node->advertise_client.data);
    if (node->placement_answered_ms == UINT64_MAX)
        buf_printf(out, "  placement has never answered it\n");
    else
        buf_printf(out, "  placement answered %" PRIu64 ".%01" PRIu64 " s ago\n",
                   node->placement_answered_ms / 1000, node->placement_answered_ms % 1000 / 100);
    if (node->disk_bytes)
        buf_printf(out, "  disk: %" PRIu64 " MB of %" PRIu64 " MB free\n",
                   node->disk_free_bytes / 1000000, node->disk_bytes / 1000000);
    else
        buf_printf(out, "  disk: not known\n");
    print_budget(&node->budget, out);
    buf_printf(out, "  clients hold %" PRIu64 " MiB\n", node->client_used_bytes >> 20);
    admin_print_limits(object, placement_node_word(node->node_id, SLICE_EMPTY).text, UINT64_MAX,
                       out);
    for (uint32_t i = 0; i < node->peer_count; i++)
        buf_printf(out, "  node %" PRIu64 " at %.*s: %s\n", node->peers[i].node_id,
                   (int)node->peers[i].address.len, (const char *)node->peers[i].address.data,
                   hearing_text(node->peers[i].hearing));
    for (uint32_t i = 0; i < node->replica_count; i++)
        print_replica(&node->replicas[i], out);
}

/* ---- JSON ---- */

static void add_known(cJSON *object, const char *name, bool known, uint64_t value) {
    if (known)
        json_add_u64(object, name, value);
    else
        json_add_null(object, name);
}

static void add_replica(cJSON *replicas, const struct rpc_node_replica *replica) {
    cJSON *object = json_add_object(replicas, NULL);
    json_add_u64(object, "range", replica->range_id);
    json_add_u64(object, "replica", replica->replica_id);
    json_add_u64(object, "term", replica->term);
    json_add_bool(object, "leads", replica->leads);
    add_known(object, "leader_node", replica->leader_node != 0, replica->leader_node);
    json_add_u64(object, "commit_index", replica->commit_index);
    json_add_u64(object, "applied_index", replica->applied_index);
    add_known(object, "followers_behind", replica->leads, replica->followers_behind);
    json_add_u64(object, "data_bytes", replica->data_bytes);
}

static void add_budget(cJSON *node, const struct budget *budget) {
    cJSON *object = json_add_object(node, "budget");
    json_add_u64(object, "memory_bytes", budget->memory_bytes);
    json_add_u64(object, "block_cache_bytes", budget->block_cache_bytes);
    json_add_u64(object, "write_buffer_bytes", budget->write_buffer_bytes);
    json_add_u64(object, "client_bytes", budget->client_bytes);
    json_add_u64(object, "queue_bytes", budget->queue_bytes);
    json_add_u64(object, "processors", budget->processors);
    json_add_u64(object, "workers", budget->workers);
    json_add_u64(object, "compaction_threads", budget->compaction_threads);
    json_add_u64(object, "loop_threads", budget->loop_threads);
}

void admin_add_node(cJSON *object, const struct rpc_node_status *node) {
    char cluster_id[24];
    snprintf(cluster_id, sizeof(cluster_id), "%016" PRIx64, node->cluster_id);
    json_add_u64(object, "id", node->node_id);
    json_add_text(object, "cluster_id", cluster_id);
    json_add_text(object, "state", rpc_node_state_name(node->state));
    json_add_bool(object, "serves_clients", node->serves_clients);
    json_add_escaped_or_null(object, "advertise_client", node->advertise_client);
    add_known(object, "placement_answered_ms_ago", node->placement_answered_ms != UINT64_MAX,
              node->placement_answered_ms);
    add_known(object, "disk_free_bytes", node->disk_bytes != 0, node->disk_free_bytes);
    add_known(object, "disk_bytes", node->disk_bytes != 0, node->disk_bytes);
    add_budget(object, &node->budget);
    cJSON *peers = json_add_array(object, "peers"), *replicas = json_add_array(object, "replicas");
    for (uint32_t i = 0; i < node->peer_count; i++) {
        cJSON *peer = json_add_object(peers, NULL);
        json_add_u64(peer, "id", node->peers[i].node_id);
        json_add_escaped(peer, "address", node->peers[i].address);
        if (node->peers[i].hearing == RANGE_HEARING_UNKNOWN)
            json_add_null(peer, "heard");
        else
            json_add_bool(peer, "heard", node->peers[i].hearing == RANGE_HEARS);
    }
    for (uint32_t i = 0; i < node->replica_count; i++)
        add_replica(replicas, &node->replicas[i]);
}
