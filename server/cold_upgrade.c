/* Looking for old servers before a migration. A server that can migrate a cluster has a service of
 * its own in the health check, of which all earlier releases say that they do not know it. */
#include "server/cold_upgrade.h"

#include "base/address.h"
#include "base/memory.h"
#include "placement/state/state.h"
#include "program/common.h"
#include "rpc/grpc/client.h"
#include "rpc/grpc/wire.h"
#include "rpc/standard/services.h"

#define SERVICE "flotilla.Migration"
/* Only a machine that is switched off, or a frozen process, makes the start wait so long. */
#define PROBE_TIMEOUT_US 3000000U

struct probe {
    struct rpc_client *client;
    bool ended, is_old;
};

void cold_upgrade_announce(struct rpc_health *health) {
    rpc_health_set(health, SERVICE, true);
}

static void on_answer(void *ctx, const struct rpc_status *status, struct slice response) {
    struct probe *probe = ctx;
    probe->ended = true;
    probe->is_old = status->code == RPC_NOT_FOUND;
}

/* Asks all of the comma-separated `addresses` at once. True: `ret_address` has the first one at
 * which an old server answers. */
static bool find_old_server(struct rpc_loop *loop, struct slice addresses,
                            struct buf *ret_address) {
    const struct rpc_call_options options = {.timeout_us = PROBE_TIMEOUT_US};
    struct buf request = {0};
    struct buf address = {0};
    rpc_wire_append_bytes(&request, RPC_HEALTH_FIELD, SLICE_LITERAL(SERVICE));
    /* An address and its comma take two bytes at least. */
    struct probe *probes = memory_zalloc((addresses.len / 2 + 1) * sizeof(*probes));
    size_t count = 0;
    while (addresses.len > 0) {
        buf_assign(&address, slice_next_item(&addresses));
        if (address_parse(slice_from_buf(&address), ADDRESS_TO_DIAL, NULL)) continue;
        struct probe *probe = &probes[count++];
        probe->client = rpc_client_new_patient(loop, buf_text(&address));
        rpc_client_call(probe->client, RPC_HEALTH_CHECK, slice_from_buf(&request), &options,
                        on_answer, probe);
    }
    for (size_t i = 0; i < count; i++) {
        rpc_loop_wait(loop, &probes[i].ended);
        if (probes[i].is_old && ret_address->len == 0)
            buf_assign(ret_address, slice_from_text(rpc_client_address(probes[i].client)));
        rpc_client_free(probes[i].client);
    }
    memory_free(probes);
    buf_done(&address);
    buf_done(&request);
    return ret_address->len > 0;
}

static enum status check_servers_take(struct rpc_loop *loop, struct slice addresses,
                                      struct buf *error) {
    struct buf address = {0};
    const bool found = find_old_server(loop, addresses, &address);
    if (found) {
        buf_printf(error, "an old server still runs at %s, and ", buf_text(&address));
        cold_upgrade_explain(error);
    }
    buf_done(&address);
    rpc_loop_free(loop);
    return found ? STATUS_MISMATCH : STATUS_OK;
}

static void list_servers(const struct placement_state *state, struct buf *addresses) {
    for (uint32_t i = 0; i < state->members.count; i++)
        buf_printf(addresses, "%s,", state->members.items[i].address);
    for (uint32_t i = 0; i < state->node_count; i++) {
        if (state->nodes[i].state == PLACEMENT_NODE_GONE) continue;
        buf_append(addresses, slice_from_buf(&state->nodes[i].address));
        buf_append_byte(addresses, ',');
    }
}

static enum status check_recorded(struct rpc_loop *(*new_loop)(void), struct storage_engine *engine,
                                  struct buf *error) {
    struct placement_state state;
    struct buf addresses = {0};
    placement_state_init(&state);
    enum status status = placement_state_load(&state, engine);
    /* Of a state that cannot be read, the driver says so when it opens. */
    if (status == STATUS_OK && state.range_version < CLUSTER_VERSION_OLDEST)
        list_servers(&state, &addresses);
    placement_state_done(&state);
    status = STATUS_OK;
    if (addresses.len > 0)
        status = check_servers_take(new_loop(), slice_from_buf(&addresses), error);
    buf_done(&addresses);
    return status;
}

enum status cold_upgrade_check_cluster(struct storage_engine *engine, struct buf *error) {
    return check_recorded(security_loop_new, engine, error);
}

enum status cold_upgrade_before_member_converts(void *ctx, struct storage_engine *engine,
                                                struct buf *error) {
    return check_recorded(rpc_loop_new, engine, error);
}

enum status cold_upgrade_before_node_converts(void *ctx, struct storage_engine *engine,
                                              struct buf *error) {
    return check_servers_take(rpc_loop_new(), slice_from_text(ctx), error);
}

void cold_upgrade_explain(struct buf *out) {
    buf_printf(out,
               "the cluster is below version %u, so a rolling upgrade is not possible. Nothing is "
               "migrated. Start the old binary here again, and upgrade to 0.7.0 and finalize "
               "first; or stop all servers, and start them with this binary (docs/upgrading.md)",
               CLUSTER_VERSION_OLDEST);
}
