#include "server/identity/member_identity.h"

#include "base/codec.h"
#include "placement/state/cluster_version.h"
#include "rpc/placement/placement_client.h"

#define IDENTITY_VERSION 2u
#define IDENTITY_VERSION_AUTOMATIC 1u /* without a cluster version; release 747247ff reads it */

static const struct slice identity_key = {(const uint8_t *)"\0m", 2};
static const struct slice node_key = {(const uint8_t *)"\0i",
                                      2}; /* server/identity/node_identity.h */

static enum status check_not_a_node(struct storage_engine *engine, struct buf *error) {
    struct buf value = {0};
    enum status status = storage_get(engine, NULL, STORAGE_META, node_key, &value);
    buf_done(&value);
    if (status == STATUS_NOT_FOUND) return STATUS_OK;
    if (status != STATUS_OK) {
        buf_printf(error, "cannot read the data directory: %s", status_text(status));
        return status;
    }
    buf_printf(
        error,
        "the data directory belongs to `flotilla node`: give placement a directory of its own");
    return STATUS_MISMATCH;
}

static enum status find_log(struct storage_engine *engine, struct buf *error, bool *ret_any) {
    struct storage_iterator *iterator =
        storage_iterator_new(engine, NULL, STORAGE_RAFT, SLICE_EMPTY, SLICE_EMPTY);
    storage_iterator_seek_first(iterator);
    enum status status = storage_iterator_status(iterator);
    if (status == STATUS_OK)
        *ret_any = storage_iterator_valid(iterator);
    else
        buf_printf(error, "cannot read the member's log: %s", status_text(status));
    storage_iterator_free(iterator);
    return status;
}

static enum status decode(struct slice bytes, struct member_identity *ret_identity) {
    struct decoder in = decoder_make(bytes);
    struct member_identity identity = {0};
    uint8_t version = decode_u8(&in);
    identity.cluster_id = decode_u64(&in);
    identity.member_id = decode_u64(&in);
    struct slice uuid = decode_fixed(&in, sizeof(identity.uuid.bytes));
    identity.starts = decode_u64(&in);
    if (version > IDENTITY_VERSION_AUTOMATIC) identity.cluster_version = decode_u32(&in);
    uint64_t checksum = decode_u64(&in);
    if (!decoder_finished(&in) || version < 1 || version > IDENTITY_VERSION ||
        checksum != checksum64(slice_make(bytes.data, bytes.len - sizeof(checksum))))
        return STATUS_CORRUPTION;
    memcpy(identity.uuid.bytes, uuid.data, sizeof(identity.uuid.bytes));
    *ret_identity = identity;
    return STATUS_OK;
}

static enum status check_cluster_version(const struct member_identity *identity,
                                         struct buf *error) {
    if (identity->cluster_version <= CLUSTER_VERSION_NEWEST) return STATUS_OK;
    buf_printf(error,
               "this member's binary is too old: it supports cluster version %u, and the cluster "
               "is finalized at version %u; start it with a newer binary (its data is intact)",
               CLUSTER_VERSION_NEWEST, identity->cluster_version);
    return STATUS_UNSUPPORTED;
}

enum status member_identity_load(struct storage_engine *engine, struct buf *error,
                                 struct member_identity *ret_identity) {
    struct buf value = {0};
    enum status status = storage_get(engine, NULL, STORAGE_META, identity_key, &value);
    if (status == STATUS_OK) {
        status = decode(slice_from_buf(&value), ret_identity);
        if (status != STATUS_OK)
            buf_printf(error, "the member's identity record is damaged, or from a newer version: "
                              "start the newer binary, or replace this member "
                              "(docs/troubleshooting.md, A placement member is lost)");
        else
            status = check_cluster_version(ret_identity, error);
    } else if (status != STATUS_NOT_FOUND) {
        buf_printf(error, "cannot read the member's identity: %s", status_text(status));
    } else {
        status = check_not_a_node(engine, error);
        if (status == STATUS_OK)
            *ret_identity = (struct member_identity){.uuid = placement_uuid_new()};
    }
    buf_done(&value);
    return status;
}

void member_identity_put(struct storage_batch *batch, const struct member_identity *identity) {
    struct buf value = {0};
    encode_u8(&value, identity->cluster_version ? IDENTITY_VERSION : IDENTITY_VERSION_AUTOMATIC);
    encode_u64(&value, identity->cluster_id);
    encode_u64(&value, identity->member_id);
    buf_append(&value, slice_make(identity->uuid.bytes, sizeof(identity->uuid.bytes)));
    encode_u64(&value, identity->starts);
    if (identity->cluster_version) encode_u32(&value, identity->cluster_version);
    encode_u64(&value, checksum64(slice_from_buf(&value)));
    storage_batch_put(batch, STORAGE_META, identity_key, slice_from_buf(&value));
    buf_done(&value);
}

enum status member_identity_save(struct storage_engine *engine,
                                 const struct member_identity *identity) {
    struct storage_batch *batch = storage_batch_new(engine);
    member_identity_put(batch, identity);
    enum status status = storage_write(engine, batch, STORAGE_SYNCED);
    storage_batch_free(batch);
    return status;
}

enum status member_identity_past(struct storage_engine *engine, struct buf *error,
                                 enum security_past *ret_past) {
    struct member_identity identity;
    enum status status = member_identity_load(engine, error, &identity);
    if (status != STATUS_OK) return status;
    if (identity.starts > 0 || identity.member_id)
        return security_past_load(engine, identity.starts, error, ret_past);
    /* Every program that knows TLS writes an identity before it begins a log. */
    *ret_past = SECURITY_PAST_PLAINTEXT;
    return STATUS_OK;
}

static enum status save_with_past(struct storage_engine *engine, enum security_past past,
                                  const struct member_identity *identity) {
    struct storage_batch *batch = storage_batch_new(engine);
    member_identity_put(batch, identity);
    security_past_put(batch, past, identity->starts);
    enum status status = storage_write(engine, batch, STORAGE_SYNCED);
    storage_batch_free(batch);
    return status;
}

enum status member_identity_undo_start(struct storage_engine *engine, enum security_past past,
                                       struct member_identity *identity) {
    identity->starts--;
    return save_with_past(engine, past, identity);
}

enum status member_identity_is_fresh(struct storage_engine *engine, struct buf *error,
                                     bool *ret_is_fresh) {
    struct member_identity identity;
    bool has_log = false;
    enum status status = member_identity_load(engine, error, &identity);
    if (status == STATUS_OK && !identity.member_id) status = find_log(engine, error, &has_log);
    if (status == STATUS_OK) *ret_is_fresh = !identity.member_id && !has_log;
    return status;
}

enum status member_identity_start(struct storage_engine *engine, enum security_past past,
                                  struct buf *error, struct member_identity *ret_identity) {
    struct member_identity identity;
    enum status status = member_identity_load(engine, error, &identity);
    if (status == STATUS_OK) status = member_identity_is_fresh(engine, error, &identity.fresh);
    if (status != STATUS_OK) return status;
    /* Kept before it is first told: placement sees the same directory however often a start is cut
     * short, and the others hear only its newest process. */
    identity.starts++;
    status = save_with_past(engine, past, &identity);
    if (status == STATUS_OK)
        *ret_identity = identity;
    else
        buf_printf(error, "cannot write the member's identity: %s", status_text(status));
    return status;
}

enum status member_identity_follow_version(struct storage_engine *engine,
                                           struct member_identity *identity,
                                           uint32_t cluster_version) {
    if (cluster_version <= CLUSTER_VERSION_AUTOMATIC ||
        cluster_version <= identity->cluster_version)
        return STATUS_OK;
    identity->cluster_version = cluster_version;
    return member_identity_save(engine, identity);
}
