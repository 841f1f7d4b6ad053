/* Looking for running processes of release d9f6cc8c. */
#include "placement/state/state.h"
#include "rpc/link/other_protocol.h"
#include "rpc/link/protocol_probe.h"
#include "server/identity/node_identity.h"
#include "server/startup.h"

/* Only a machine that is switched off, or a frozen process, makes the start wait so long. */
#define PROBE_TIMEOUT_US 3000000u

static enum status check(const struct rpc_protocol_probe *probe, struct buf *error) {
    struct rpc_loop *loop = rpc_loop_new();
    bool found = rpc_protocol_probe_run(loop, probe, error);
    rpc_loop_free(loop);
    if (!found) return STATUS_OK;
    buf_printf(
        error,
        ": the two cannot work together, so a rolling upgrade is not possible. The data directory "
        "is not converted. Start the old binary on it again, or " RPC_PROTOCOL_WAY_OUT);
    return STATUS_MISMATCH;
}

enum status cold_upgrade_check_nodes(void *ctx, struct storage_engine *engine, struct buf *error) {
    struct placement_state state;
    struct buf addresses = {0};
    placement_state_init(&state);
    enum status status = placement_state_load(&state, engine);
    if (status != STATUS_OK)
        buf_printf(error, "placement cannot read its data directory: %s", status_text(status));
    for (uint32_t i = 0; status == STATUS_OK && i < state.node_count; i++) {
        buf_append(&addresses, slice_from_buf(&state.nodes[i].address));
        buf_append_byte(&addresses, ',');
    }
    if (status == STATUS_OK)
        status = check(&(struct rpc_protocol_probe){.cluster_id = state.cluster_id,
                                                    .addresses = slice_from_buf(&addresses),
                                                    .timeout_us = PROBE_TIMEOUT_US},
                       error);
    buf_done(&addresses);
    placement_state_done(&state);
    return status;
}

enum status cold_upgrade_check_placement(void *ctx, struct storage_engine *engine,
                                         struct buf *error) {
    struct placement_identity identity;
    enum status status = node_identity_load(engine, error, &identity);
    if (status == STATUS_NOT_FOUND) return STATUS_OK; /* an empty directory has nothing to lose */
    if (status != STATUS_OK) return status;
    return check(&(struct rpc_protocol_probe){.cluster_id = identity.cluster_id,
                                              .placement = true,
                                              .addresses = slice_from_text(ctx),
                                              .timeout_us = PROBE_TIMEOUT_US},
                 error);
}
