#include "layers/backup/restore/pages.h"

#include "base/access/access_parts.h"
#include "base/assert.h"
#include "base/memory.h"
#include "placement/state/backup.h"

void backup_pages_done(struct backup_pages *pages) {
    buf_done(&pages->page);
    buf_done(&pages->parts);
    memory_free(pages->sent);
}

static enum status add_parts(struct backup_pages *pages) {
    struct buf some = {0};
    enum status status =
        access_parts_page(slice_from_buf(&pages->parts), &pages->next_part, pages->sent, &some);
    pages->page.len = pages->head_bytes;
    encode_u8(&pages->page, CONTROL_ADDITION_MARK);
    encode_bytes(&pages->page, slice_from_buf(&some));
    buf_done(&some);
    return status;
}

void backup_pages_open(struct backup_pages *pages, struct slice backup) {
    struct placement_backup rest = {.parts = &pages->parts};
    struct buf error = {0}; /* placement says the same */
    buf_clear(&pages->parts);
    pages->next_part = 0;
    if (pages->are_changes && !pages->sent)
        pages->sent = memory_zalloc(ACCESS_PARTS * sizeof(*pages->sent));
    bool has_parts =
        placement_backup_decode(backup, &rest, &error) == STATUS_OK && pages->parts.len > 0;
    if (has_parts) placement_backup_encode(&rest, &pages->page);
    pages->head_bytes = pages->page.len;
    if (!has_parts || add_parts(pages) != STATUS_OK) {
        buf_assign(&pages->page, backup);
        pages->next_part = 0;
    }
    placement_state_done(&rest.state);
    buf_done(&error);
}

void backup_pages_turn(struct backup_pages *pages) {
    ASSERT_CMP(pages->next_part, >, 0);
    enum status status = add_parts(pages);
    ASSERT(status == STATUS_OK); /* the first page read them all */
}
