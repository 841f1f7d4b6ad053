#include "layers/backup/restore/spill.h"

#define BLOCK_BYTES (64U << 10)

/* Each block is sealed as an object of its own, which its offset names. */
struct block_id {
    uint8_t bytes[BACKUP_ID_BYTES];
};

static struct block_id id_at(uint64_t offset) {
    struct block_id id = {0};
    memcpy(id.bytes, &offset, sizeof offset);
    return id;
}

void backup_spill_init(struct backup_spill *spill, struct backup_restoring *state) {
    *spill = (struct backup_spill){.state = state, .sealer.encrypts = true};
    memcpy(spill->sealer.key.bytes, &state->config.entropy[2], BACKUP_KEY_BYTES);
    state->config.entropy[2]++; /* offsets begin anew, so the next spill needs another key */
}

void backup_spill_done(struct backup_spill *spill) {
    struct backup_scratch *scratch = spill->state->config.scratch;
    if (scratch) scratch->clear(scratch);
    backup_sealer_done(&spill->sealer);
    buf_done(&spill->rows);
    buf_done(&spill->block);
    buf_done(&spill->error);
    buf_done(&spill->memory);
}

static void check(struct backup_spill *spill, enum status status) {
    if (status != STATUS_OK)
        backup_restoring_fail_with(spill->state, status, slice_from_buf(&spill->error));
}

static void write_block(struct backup_spill *spill) {
    struct backup_scratch *scratch = spill->state->config.scratch;
    struct block_id id = id_at(spill->open.offset + spill->open.len);
    buf_clear(&spill->block);
    backup_block_seal(&spill->sealer, id.bytes, slice_from_buf(&spill->rows), &spill->block);
    buf_clear(&spill->rows);
    spill->open.len += spill->block.len;
    if (scratch)
        check(spill, scratch->append(scratch, slice_from_buf(&spill->block), &spill->error));
    else
        buf_append(&spill->memory, slice_from_buf(&spill->block));
}

void backup_spill_add(struct backup_spill *spill, const struct range_export_row *row) {
    range_export_row_encode(&spill->rows, row);
    if (spill->rows.len >= BLOCK_BYTES) write_block(spill);
}

struct backup_extent backup_spill_cut(struct backup_spill *spill) {
    if (spill->rows.len > 0) write_block(spill);
    struct backup_extent written = spill->open;
    spill->open = (struct backup_extent){.offset = written.offset + written.len};
    return written;
}

static struct slice fetch(struct backup_spill *spill, struct backup_extent extent) {
    struct backup_scratch *scratch = spill->state->config.scratch;
    if (!scratch) return slice_make(spill->memory.data + extent.offset, extent.len);
    buf_clear(&spill->block);
    check(spill, scratch->read(scratch, extent, &spill->block, &spill->error));
    return slice_from_buf(&spill->block);
}

bool backup_spill_read(struct backup_spill *spill, struct backup_extent *left, struct buf *rows) {
    struct block_id id = id_at(left->offset);
    struct backup_extent block = {left->offset, BACKUP_BLOCK_HEADER_BYTES};
    block.len = backup_block_len(&spill->sealer, fetch(spill, block));
    if (block.len > left->len ||
        !backup_block_open(&spill->sealer, id.bytes, 0, fetch(spill, block), rows)) {
        backup_restoring_fail(spill->state, STATUS_CORRUPTION,
                              "the temporary file is damaged; choose another --temp-dir");
        return false;
    }
    left->offset += block.len;
    left->len -= block.len;
    return true;
}
