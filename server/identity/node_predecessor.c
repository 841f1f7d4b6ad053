#include "server/identity/node_predecessor.h"

#include <inttypes.h>

#include "rpc/link/node_probe.h"

#define RECORD_KEY SLICE_LITERAL("\0l")
#define RECORD_VERSION 1U
/* Only a machine that is switched off, or a frozen process, makes the start wait so long. */
#define PROBE_TIMEOUT_US 1000000U

static enum status load(struct storage_engine *engine, struct buf *address,
                        uint64_t *ret_incarnation) {
    struct buf value = {0};
    enum status status = storage_get(engine, NULL, STORAGE_META, RECORD_KEY, &value);
    if (status == STATUS_OK) {
        struct decoder in = decoder_make(slice_from_buf(&value));
        uint8_t version = decode_u8(&in);
        *ret_incarnation = decode_u64(&in);
        buf_append(address, decode_fixed(&in, decoder_left(&in)));
        if (in.failed || version != RECORD_VERSION) status = STATUS_CORRUPTION;
    }
    buf_done(&value);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status check_address(struct rpc_loop *loop, const struct placement_identity *identity,
                                 const char *address, struct buf *error) {
    if (!address[0] ||
        rpc_probe_node(loop, identity->cluster_id, address, PROBE_TIMEOUT_US) != identity->node_id)
        return STATUS_OK;
    buf_printf(error,
               "node %" PRIu64 " is running at %s with a copy of this data directory: start this "
               "node with an empty --data-dir" PLACEMENT_WAY_OUT_OF_A_COPY,
               identity->node_id, address);
    return STATUS_MISMATCH;
}

enum status node_predecessor_check(struct storage_engine *engine, struct rpc_loop *loop,
                                   const char *advertise, struct placement_identity *identity,
                                   struct buf *error) {
    if (!identity->node_id) return STATUS_OK;
    struct buf former = {0};
    enum status status = load(engine, &former, &identity->predecessor);
    if (status != STATUS_OK)
        buf_printf(error, "cannot read the node's last start: %s", status_text(status));
    else
        status = check_address(loop, identity, buf_text(&former), error);
    /* A cloned machine advertises the address of its original. */
    if (status == STATUS_OK && strcmp(advertise, buf_text(&former)) != 0)
        status = check_address(loop, identity, advertise, error);
    buf_done(&former);
    return status;
}

enum status node_predecessor_save(struct storage_engine *engine, uint64_t incarnation,
                                  const char *address) {
    struct storage_batch *batch = storage_batch_new(engine);
    struct buf value = {0};
    encode_u8(&value, RECORD_VERSION);
    encode_u64(&value, incarnation);
    buf_append(&value, slice_from_text(address));
    storage_batch_put(batch, STORAGE_META, RECORD_KEY, slice_from_buf(&value));
    enum status status = storage_write(engine, batch, STORAGE_SYNCED);
    storage_batch_free(batch);
    buf_done(&value);
    return status;
}

enum status node_predecessor_forget_address(struct storage_engine *engine) {
    struct buf address = {0};
    uint64_t incarnation = 0;
    enum status status = load(engine, &address, &incarnation);
    buf_done(&address);
    return !status && incarnation ? node_predecessor_save(engine, incarnation, "") : status;
}
