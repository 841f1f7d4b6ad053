/* Hands the ledgers of a restored prefix to the copier (ledger/copier/copier.h), with the backup as
 * its source. */
#ifndef FLOTILLA_BACKUP_RESTORE_LEDGERS_H
#define FLOTILLA_BACKUP_RESTORE_LEDGERS_H

#include "layers/backup/restore/layers.h"
#include "layers/backup/restore/replay.h"
#include "layers/ledger/copier/copier.h"

/* Zeroed, but for the first two. It must not move. */
struct backup_ledgers {
    struct backup_restoring *state;
    struct backup_layers *layers;
    struct ledger_copier *copier; /* NULL: the prefix has no ledger */
    struct backup_replay *replay; /* NULL: the backup is not these ledgers' own past */
    struct buf last_name;
    uint64_t rows, bytes;   /* of all of them */
    uint64_t written, kept; /* of the rows, as far as the restore's report has them */
    /* ---- the source ---- */
    struct backup_merge *merge;
    struct buf end; /* of the ledger that it reads, in the backup */
    struct buf key;
    struct ledger_copy_source versions;
};

/* A ledger's rows only make sense together. So this widens a prefix that lies inside one. */
void backup_ledgers_widen(struct backup_restoring *state);
/* Takes each row of the rehearsal, under its new key. False: that lies in no ledger. */
bool backup_ledgers_note(struct backup_ledgers *ledgers, const struct range_export_row *row);
/* For a prefix without rows, so that the copier looks for a drop. False: it names no ledger. */
bool backup_ledgers_note_absent(struct backup_ledgers *ledgers);
/* Once they are judged: the moment that undoes the drop of one that the backup lacks, or 0. */
uint64_t backup_ledgers_dropped_moment(const struct backup_ledgers *ledgers);
bool backup_ledgers_poll(struct backup_ledgers *ledgers, enum ledger_stage stage);
void backup_ledgers_done(struct backup_ledgers *ledgers);

#endif
