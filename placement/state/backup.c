/* The bytes of a backup. */
#include "placement/state/backup.h"

#include "base/access/access_parts.h"

#define MAGIC SLICE_LITERAL("flotilla placement backup\n")
#define VERSION 1u

void placement_backup_encode(const struct placement_backup *backup, struct buf *out) {
    struct buf snapshot = {0};
    /* A restore forgets all answers, and only needs their count. */
    struct placement_state state = backup->state;
    state.answers =
        (struct placement_answers){.forgotten = state.answers.forgotten + state.answers.count};
    state.history.uptime = (struct placement_uptime){0}; /* a restore renews the holds */
    placement_state_snapshot(&state, &snapshot);
    buf_assign(out, MAGIC);
    encode_u8(out, VERSION);
    encode_u64(out, backup->term);
    encode_u64(out, backup->wall_ms);
    encode_bytes(out, slice_from_buf(&snapshot));
    encode_u64(out, checksum64(slice_from_buf(out)));
    buf_done(&snapshot);
}

void placement_backup_encode_addition(const struct access_policy *policy, uint64_t since,
                                      struct buf *out) {
    struct buf parts = {0};
    access_parts_encode(&parts, policy, since);
    buf_clear(out);
    encode_u8(out, CONTROL_ADDITION_MARK);
    encode_bytes(out, slice_from_buf(&parts));
    buf_done(&parts);
}

enum status placement_backup_decode(struct slice bytes, struct placement_backup *backup,
                                    struct buf *error) {
    struct decoder in = decoder_make(bytes);
    placement_state_init(&backup->state);
    if (!slice_equal(decode_fixed(&in, MAGIC.len), MAGIC)) {
        buf_printf(error, "the file is not one that `flotilla placement --backup` has written");
        return STATUS_CORRUPTION;
    }
    uint8_t version = decode_u8(&in);
    backup->term = decode_u64(&in);
    backup->wall_ms = decode_u64(&in);
    struct slice snapshot = decode_bytes(&in);
    uint64_t checksum = checksum64(slice_make(bytes.data, bytes.len - decoder_left(&in)));
    bool intact = decode_u64(&in) == checksum && !in.failed;
    bool known =
        intact && version == VERSION &&
        placement_state_restore_apart(&backup->state, snapshot, backup->parts) == STATUS_OK;
    while (intact && decoder_left(&in) > 0) {
        intact = backup->parts && decode_u8(&in) == CONTROL_ADDITION_MARK;
        if (intact) buf_append(backup->parts, decode_bytes(&in));
    }
    if (!intact || in.failed) {
        buf_printf(error,
                   "the backup is damaged or cut short: use another one, even if it is older");
        return STATUS_CORRUPTION;
    }
    if (known) return STATUS_OK;
    buf_printf(error,
               "the backup is from a newer version of flotilla: restore it with that version");
    return STATUS_UNSUPPORTED;
}

enum status placement_backup_merge(struct slice bytes, struct buf *out, struct buf *error) {
    struct buf parts = {0};
    struct placement_backup backup = {.parts = &parts};
    enum status status = placement_backup_decode(bytes, &backup, error);
    if (status == STATUS_OK && parts.len > 0) {
        status = access_parts_decode(slice_from_buf(&parts), &backup.state.policy);
        if (status) buf_printf(error, "the backup's users and roles are damaged: use another one");
    }
    if (status == STATUS_OK) placement_backup_encode(&backup, out);
    placement_state_done(&backup.state);
    buf_done(&parts);
    return status;
}
