#include "server/identity/node_identity.h"

#include "base/clock.h"
#include "base/codec.h"
#include "storage/rocksdb/rocksdb_engine.h"

#define IDENTITY_VERSION 3u

static const struct slice identity_key = {(const uint8_t *)"\0i", 2};

/* OK: not a single record in any family. */
static enum status check_empty(struct storage_engine *engine, struct buf *error) {
    enum status status = STATUS_OK;
    for (int family = 0; family < STORAGE_FAMILY_COUNT && status == STATUS_OK; family++) {
        struct storage_iterator *iterator =
            storage_iterator_new(engine, NULL, family, SLICE_EMPTY, SLICE_EMPTY);
        storage_iterator_seek_first(iterator);
        if (storage_iterator_valid(iterator)) {
            buf_printf(error, "the data directory holds data but no node's identity, so it is not "
                              "a node's; give the node a directory of its own");
            status = STATUS_MISMATCH;
        } else {
            status = storage_iterator_status(iterator);
            if (status != STATUS_OK)
                buf_printf(error, "cannot read the data directory: %s", status_text(status));
        }
        storage_iterator_free(iterator);
    }
    return status;
}

static enum status load(struct storage_engine *engine, struct buf *error,
                        struct placement_identity *ret_identity, uint8_t *ret_version) {
    struct buf value = {0};
    enum status status = storage_get(engine, NULL, STORAGE_META, identity_key, &value);
    if (status == STATUS_NOT_FOUND) {
        enum status empty = check_empty(engine, error);
        if (empty != STATUS_OK) status = empty;
        goto out;
    }
    if (status != STATUS_OK) {
        buf_printf(error, "cannot read the node's identity: %s", status_text(status));
        goto out;
    }
    struct placement_identity identity = {0};
    struct decoder in = decoder_make(slice_from_buf(&value));
    uint8_t version = decode_u8(&in);
    identity.cluster_id = decode_u64(&in);
    identity.node_id = decode_u64(&in);
    struct slice uuid = decode_fixed(&in, sizeof(identity.uuid.bytes));
    identity.starts = version == 1 ? clock_wall_ms(clock_system()) : decode_u64(&in);
    identity.opened_sequence = version == 1 ? 0 : decode_u64(&in);
    uint64_t checksum = decode_u64(&in);
    if (!decoder_finished(&in) || (version != 1 && version != IDENTITY_VERSION) ||
        checksum != checksum64(slice_make(value.data, value.len - sizeof(checksum)))) {
        buf_printf(error,
                   "the node's identity record is damaged, or has a format that this binary does "
                   "not read; start the binary that wrote it, or: " STORAGE_ROCKSDB_NODE_WAY_OUT);
        status = STATUS_CORRUPTION;
        goto out;
    }
    memcpy(identity.uuid.bytes, uuid.data, sizeof(identity.uuid.bytes));
    *ret_identity = identity;
    *ret_version = version;
out:
    buf_done(&value);
    return status;
}

enum status node_identity_load(struct storage_engine *engine, struct buf *error,
                               struct placement_identity *ret_identity) {
    uint8_t version;
    return load(engine, error, ret_identity, &version);
}

enum status node_identity_past(struct storage_engine *engine, struct buf *error,
                               enum security_past *ret_past) {
    struct placement_identity identity = {0};
    uint8_t version = 0;
    enum status status = load(engine, error, &identity, &version);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) return status;
    if (version > 1) return security_past_load(engine, identity.starts, error, ret_past);
    /* Every program that knows TLS replaces version 1 at its first start. */
    *ret_past = SECURITY_PAST_PLAINTEXT;
    return STATUS_OK;
}

static void put(struct storage_batch *batch, const struct placement_identity *identity) {
    struct buf value = {0};
    encode_u8(&value, IDENTITY_VERSION);
    encode_u64(&value, identity->cluster_id);
    encode_u64(&value, identity->node_id);
    buf_append(&value, slice_make(identity->uuid.bytes, sizeof(identity->uuid.bytes)));
    encode_u64(&value, identity->starts);
    encode_u64(&value, identity->opened_sequence);
    encode_u64(&value, checksum64(slice_from_buf(&value)));
    storage_batch_put(batch, STORAGE_META, identity_key, slice_from_buf(&value));
    buf_done(&value);
}

enum status node_identity_save(struct storage_engine *engine,
                               const struct placement_identity *identity) {
    struct storage_batch *batch = storage_batch_new(engine);
    put(batch, identity);
    enum status status = storage_write(engine, batch, STORAGE_SYNCED);
    storage_batch_free(batch);
    return status;
}

enum status node_identity_start(struct storage_engine *engine, enum security_past past,
                                struct buf *error, struct placement_identity *ret_identity) {
    uint64_t opened_sequence = storage_synced_sequence(engine);
    struct placement_identity identity;
    enum status status = node_identity_load(engine, error, &identity);
    if (status == STATUS_NOT_FOUND)
        identity = (struct placement_identity){.uuid = placement_uuid_new()};
    else if (status != STATUS_OK)
        return status;
    if (!identity.opened_sequence) identity.opened_sequence = opened_sequence;
    /* Kept before it is first sent: however often a start is cut short, placement sees the same
     * directory, and a start that it has seen is never counted again. */
    identity.starts++;
    struct storage_batch *batch = storage_batch_new(engine);
    put(batch, &identity);
    security_past_put(batch, past, identity.starts);
    status = storage_write(engine, batch, STORAGE_SYNCED);
    storage_batch_free(batch);
    if (status == STATUS_OK)
        *ret_identity = identity;
    else
        buf_printf(error, "cannot write the node's identity: %s", status_text(status));
    return status;
}

enum status node_identity_accepted(struct storage_engine *engine,
                                   struct placement_identity *identity) {
    identity->opened_sequence = 0;
    return node_identity_save(engine, identity);
}
