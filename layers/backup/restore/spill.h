/* Sorted rows in the scratch file. They lie in sealed blocks (archive/block.h), under a key that
 * only this process knows. A failure ends the restore. */
#ifndef FLOTILLA_BACKUP_RESTORE_SPILL_H
#define FLOTILLA_BACKUP_RESTORE_SPILL_H

#include "layers/backup/archive/block.h"
#include "layers/backup/archive/piece.h"
#include "layers/backup/restore/state.h"

struct backup_spill {
    struct backup_restoring *state;
    struct backup_sealer sealer;
    struct backup_extent open; /* written since the last cut */
    struct buf rows;           /* not written yet */
    struct buf block, error;
    struct buf memory; /* the file, if there is no scratch port */
};

void backup_spill_init(struct backup_spill *spill, struct backup_restoring *state);
void backup_spill_done(struct backup_spill *spill);
void backup_spill_add(struct backup_spill *spill, const struct range_export_row *row);
/* Where the rows since the last cut lie. */
struct backup_extent backup_spill_cut(struct backup_spill *spill);
/* Takes the first block off `left`, and replaces `rows` by its contents. */
bool backup_spill_read(struct backup_spill *spill, struct backup_extent *left,
                       struct buf *rows) MUST_CHECK;

#endif
