#include "layers/console/relay.h"

#include "base/assert.h"

bool console_relay_choose(struct console_relay *relay, const struct console_collector *collector) {
    const struct console_node *chosen = NULL;
    for (struct idmap_node *at = NULL; (at = idmap_next(&collector->nodes, at)) != NULL;) {
        const struct console_node *node = CONTAINER_OF(at, struct console_node, by_id);
        if (node->hearing != CONSOLE_TOLD || node->problem.len > 0) continue;
        /* The differences wrap, so the lowest id follows the highest. */
        if (!chosen || at->id - relay->node_id < chosen->by_id.id - relay->node_id) chosen = node;
    }
    if (!chosen) return false;
    const char *address = rpc_client_address(chosen->client);
    if (relay->client && strcmp(rpc_client_address(relay->client), address) != 0)
        console_relay_done(relay);
    if (!relay->client) relay->client = rpc_client_new(collector->loop, address);
    relay->node_id = chosen->by_id.id;
    return true;
}

/* A node that is only asked too often stays, or all nodes would make surveys. */
void console_relay_note(struct console_relay *relay, const struct console_relayed *relayed) {
    const enum rpc_code code = relayed->status.code;
    if (code != RPC_OK && code != RPC_RESOURCE_EXHAUSTED && relayed->node_id == relay->node_id)
        relay->node_id++;
}

void console_relay_done(struct console_relay *relay) {
    struct rpc_client *client = relay->client;
    relay->client = NULL;
    if (client) rpc_client_free(client);
}

static void explain(const struct console_relayed *relayed, struct buf *out) {
    if (relayed->node_id == 0) {
        buf_printf(out, "no node answers placement; see the overview");
    } else if (relayed->status.code == RPC_OK) {
        buf_printf(out, "the node's answer cannot be read; check that the versions match");
    } else {
        buf_printf(out, "the node does not answer, so the next one will be asked: ");
        buf_append(out, relayed->status.text);
    }
}

void console_add_relayed(const struct console_relayed *relayed, cJSON *object) {
    cJSON *told = cJSON_ParseWithLength((const char *)relayed->json.data, relayed->json.len);
    cJSON *survey = cJSON_DetachItemFromObjectCaseSensitive(told, "survey");
    struct buf problem = {0};
    if (!cJSON_IsObject(told)) explain(relayed, &problem);
    json_add_u64(object, "node", relayed->node_id);
    json_add_escaped_or_null(object, "problem", slice_from_buf(&problem));
    if (survey)
        ASSERT(cJSON_AddItemToObject(object, "survey", survey));
    else
        json_add_null(object, "survey");
    cJSON_Delete(told);
    buf_done(&problem);
}
