/* The bytes of a backup. */
#include "placement/state/backup.h"

#define MAGIC SLICE_LITERAL("flotilla placement backup\n")
#define VERSION 1u

void placement_backup_encode(const struct placement_backup *backup, struct buf *out) {
    struct buf snapshot = {0};
    placement_state_snapshot(&backup->state, &snapshot);
    buf_assign(out, MAGIC);
    encode_u8(out, VERSION);
    encode_u64(out, backup->term);
    encode_u64(out, backup->wall_ms);
    encode_bytes(out, slice_from_buf(&snapshot));
    encode_u64(out, checksum64(slice_from_buf(out)));
    buf_done(&snapshot);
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
    uint64_t checksum = decode_u64(&in);
    if (!decoder_finished(&in) ||
        checksum != checksum64(slice_make(bytes.data, bytes.len - sizeof(checksum)))) {
        buf_printf(error,
                   "the backup is damaged or cut short: use another one, even if it is older");
        return STATUS_CORRUPTION;
    }
    if (version == VERSION && placement_state_restore(&backup->state, snapshot) == STATUS_OK)
        return STATUS_OK;
    buf_printf(error,
               "the backup is from a newer version of flotilla: restore it with that version");
    return STATUS_UNSUPPORTED;
}
