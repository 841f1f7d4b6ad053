/* Reads every byte of some pieces, several at a time, as a step of the archive's operation. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_INSPECTION_H
#define FLOTILLA_BACKUP_ARCHIVE_INSPECTION_H

#include "layers/backup/archive/damage.h"
#include "layers/backup/archive/piece.h"
#include "layers/backup/archive/upkeep.h"

#define BACKUP_CHECKS_AT_ONCE 8

struct backup_check {
    struct backup_piece_reader *reader; /* NULL: unused */
    const struct backup_piece *piece;
    struct range_export_row last; /* without its value */
    struct buf last_key, last_id;
    uint64_t rows;
    bool misfit; /* a row is out of order, or outside the coverage */
};

/* Zeroed except the first three fields is ready for use. */
struct backup_inspection {
    struct backup_archive *archive;
    struct backup_verify *found;
    bool trusts_blocks; /* their own checks suffice, as for any reader; no SHA-256 is computed */
    struct backup_piece_set damaged;

    struct backup_piece *pieces;
    size_t count, cap, next_idx;
    struct arena keys;
    struct backup_check checks[BACKUP_CHECKS_AT_ONCE];
    backup_step_fn *then;
};

/* Copies the piece, unless it has no rows. Not while the inspection runs. */
void backup_inspection_add(struct backup_inspection *inspection, const struct backup_piece *piece);
/* Reads the pieces that were added since the last run, and goes on past damage. An outage of the
 * target ends the operation. */
void backup_inspection_run(struct backup_inspection *inspection, backup_step_fn *then);
/* Notes a problem, whose line is the two texts together. */
void backup_inspection_report(struct backup_inspection *inspection, const char *text,
                              const char *more);
/* Ends the operation with CORRUPTION. The sentence is the first problem, and then `advice`. */
void backup_inspection_fail(struct backup_inspection *inspection, const char *advice);
void backup_inspection_done(struct backup_inspection *inspection); /* it may be used again */

#endif
