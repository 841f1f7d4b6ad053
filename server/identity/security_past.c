#include "server/identity/security_past.h"

#include "base/codec.h"

#define RECORD_VERSION 1u

static const struct slice record_key = {(const uint8_t *)"\0s", 2};

static enum security_past decode(struct slice bytes, uint64_t starts) {
    struct decoder in = decoder_make(bytes);
    uint8_t version = decode_u8(&in);
    uint8_t past = decode_u8(&in);
    uint64_t recorded_starts = decode_u64(&in);
    uint64_t checksum = decode_u64(&in);
    if (!decoder_finished(&in) || version != RECORD_VERSION || past > SECURITY_PAST_UNKNOWN ||
        checksum != checksum64(slice_make(bytes.data, bytes.len - sizeof(checksum))))
        return SECURITY_PAST_UNKNOWN;
    if (past == SECURITY_PAST_TLS) return SECURITY_PAST_TLS;
    const bool is_known = past != SECURITY_PAST_UNKNOWN && recorded_starts == starts;
    return is_known ? SECURITY_PAST_PLAINTEXT : SECURITY_PAST_UNKNOWN;
}

enum status security_past_load(struct storage_engine *engine, uint64_t starts, struct buf *error,
                               enum security_past *ret_past) {
    struct buf value = {0};
    enum status status = storage_get(engine, NULL, STORAGE_META, record_key, &value);
    if (status == STATUS_NOT_FOUND) status = STATUS_OK;
    if (status == STATUS_OK)
        *ret_past = decode(slice_from_buf(&value), starts);
    else
        buf_printf(error, "cannot read whether the data directory has used TLS: %s",
                   status_text(status));
    buf_done(&value);
    return status;
}

void security_past_put(struct storage_batch *batch, enum security_past past, uint64_t starts) {
    struct buf value = {0};
    encode_u8(&value, RECORD_VERSION);
    encode_u8(&value, (uint8_t)past);
    encode_u64(&value, starts);
    encode_u64(&value, checksum64(slice_from_buf(&value)));
    storage_batch_put(batch, STORAGE_META, record_key, slice_from_buf(&value));
    buf_done(&value);
}
