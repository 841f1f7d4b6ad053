#include "base/control/role.h"

#include "base/numbers.h"

const char *cluster_role_name(enum cluster_role role) {
    static const char *const names[] = {[CLUSTER_PRIMARY] = "primary",
                                        [CLUSTER_STANDBY] = "standby",
                                        [CLUSTER_DEMOTED] = "demoted"};
    return names[role];
}

static enum cluster_role decode_role(struct decoder *in) {
    const uint8_t role = decode_u8(in);
    if (role <= CLUSTER_DEMOTED) return (enum cluster_role)role;
    in->failed = true;
    return CLUSTER_PRIMARY;
}

void cluster_phase_encode(struct buf *out, struct cluster_phase phase) {
    encode_varint(out, phase.number);
    encode_u8(out, (uint8_t)phase.role);
    encode_varint(out, phase.moment_ts);
    encode_varint(out, phase.successor);
    encode_varint(out, phase.promoted_ts);
}

struct cluster_phase cluster_phase_decode(struct decoder *in) {
    struct cluster_phase phase = {.number = decode_varint(in)};
    phase.role = decode_role(in);
    phase.moment_ts = decode_varint(in);
    phase.successor = decode_varint(in);
    phase.promoted_ts = decode_varint(in);
    return phase;
}

void role_record_set_trouble(struct role_record *record, struct slice text) {
    size_t len = min_u64(text.len, ROLE_TROUBLE_BYTES_MAX);
    while (len > 0 && len < text.len && (text.data[len] & 0xC0) == 0x80)
        len--; /* not inside a character */
    memset(record->trouble, 0, sizeof record->trouble);
    if (len > 0) memcpy(record->trouble, text.data, len);
}

void role_record_encode(struct buf *out, const struct role_record *record) {
    encode_u8(out, (uint8_t)record->role);
    encode_varint(out, record->backup_id);
    encode_varint(out, record->owner);
    encode_varint(out, record->beats);
    encode_varint(out, record->moment_ts);
    encode_varint(out, record->begun_ts);
    encode_varint(out, record->manifest);
    encode_varint(out, record->promoted_ts);
    encode_u8(out, record->is_planned);
    encode_bytes(out, slice_from_text(record->trouble));
}

void role_record_decode(struct decoder *in, struct role_record *record) {
    record->role = decode_role(in);
    record->backup_id = decode_varint(in);
    record->owner = decode_varint(in);
    record->beats = decode_varint(in);
    record->moment_ts = decode_varint(in);
    record->begun_ts = decode_varint(in);
    record->manifest = decode_varint(in);
    record->promoted_ts = decode_varint(in);
    const uint8_t is_planned = decode_u8(in);
    record->is_planned = is_planned != 0;
    const struct slice trouble = decode_bytes(in);
    role_record_set_trouble(record, trouble);
    if (is_planned > 1 || strlen(record->trouble) != trouble.len) in->failed = true;
}
