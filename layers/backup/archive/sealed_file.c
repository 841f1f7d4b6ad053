#include "layers/backup/archive/sealed_file.h"

#define FIRST_LINE SLICE_LITERAL(BACKUP_SEALED_FILE_MARK "\n")

void backup_sealed_file_make(const struct backup_key *key, const uint8_t id[BACKUP_ID_BYTES],
                             struct slice contents, struct buf *file) {
    struct backup_sealer sealer = {.encrypts = true, .key = *key};
    buf_assign(file, FIRST_LINE);
    buf_append(file, slice_make(id, BACKUP_ID_BYTES));
    backup_block_seal(&sealer, id, contents, file);
    backup_sealer_done(&sealer);
}

enum status backup_sealed_file_open(const struct backup_key *key, struct slice file,
                                    struct buf *contents) {
    const size_t offset = FIRST_LINE.len + BACKUP_ID_BYTES;
    if (!slice_has_prefix(file, FIRST_LINE)) return STATUS_INVALID;
    if (file.len < offset) return STATUS_CORRUPTION;
    const struct slice block = slice_make(file.data + offset, file.len - offset);
    struct backup_sealer sealer = {.encrypts = true, .key = *key};
    enum status status = STATUS_OK;
    if (backup_block_len(&sealer, block) != block.len)
        status = STATUS_CORRUPTION;
    else if (!backup_block_open(&sealer, file.data + FIRST_LINE.len, offset, block, contents))
        status = STATUS_MISMATCH;
    backup_sealer_done(&sealer);
    return status;
}
