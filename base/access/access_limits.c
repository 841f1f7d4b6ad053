#include "base/access/access_limits.h"

#include "base/access/access_rows.h"
#include "base/codec.h"

void access_limits_encode(struct buf *out, struct access_limits limits) {
    encode_u64(out, limits.requests_per_s);
    encode_u64(out, limits.bytes_per_s);
}

struct access_limits access_limits_decode(struct slice bytes) {
    struct access_limits limits = {0};
    if (bytes.len != ACCESS_LIMITS_BYTES) return limits;
    struct decoder in = decoder_make(bytes);
    limits.requests_per_s = decode_u64(&in);
    limits.bytes_per_s = decode_u64(&in);
    return limits;
}

struct access_limits access_limits_of(const struct access_policy *policy, struct slice user) {
    struct access_rows rows = access_rows_of(policy, ACCESS_ROW_LIMITS, user);
    return access_limits_decode(rows.count > 0 ? rows.items[0].value : SLICE_EMPTY);
}
