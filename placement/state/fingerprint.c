#include "placement/state/fingerprint.h"

uint64_t placement_fingerprint_text(struct slice text) {
    return checksum64(text) | 1;
}

static uint64_t fingerprint_take(struct buf *bytes) {
    const uint64_t fingerprint = placement_fingerprint_text(slice_from_buf(bytes));
    buf_done(bytes);
    return fingerprint;
}

uint64_t placement_fingerprint_rule(const struct placement_rule *rule) {
    struct buf bytes = {0};
    if (rule) {
        encode_bytes(&bytes, rule->end);
        encode_varint(&bytes, rule->replicas);
        encode_bytes(&bytes, rule->spread_over);
        encode_bytes(&bytes, rule->followers_only ? SLICE_EMPTY : rule->replicas_in);
        encode_bytes(&bytes, rule->followers_only ? rule->replicas_in : SLICE_EMPTY);
        encode_bytes(&bytes, rule->leader_in);
    }
    return fingerprint_take(&bytes);
}

uint64_t placement_fingerprint_limits(struct access_limits limits) {
    struct buf bytes = {0};
    access_limits_encode(&bytes, limits);
    return fingerprint_take(&bytes);
}
