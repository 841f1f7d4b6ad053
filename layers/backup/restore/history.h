/* The part of a prefix's restore that keeps the statements of journals (ledger/rows/copy.h).
 * The prefix is read twice: to rehearse, and once the restore has `begun`, to write. */
#ifndef FLOTILLA_BACKUP_RESTORE_HISTORY_H
#define FLOTILLA_BACKUP_RESTORE_HISTORY_H

#include "layers/backup/restore/sender.h"
#include "layers/ledger/rows/copy.h"
#include "range/protocol/export_message.h"

/* Zeroed, but for the sender. */
struct backup_history {
    struct backup_sender *sender;
    struct ledger_copy_source source;
    struct arena arena;     /* of the last row's value */
    uint64_t newest_moment; /* of the rows */
    bool has_asked_time;
    uint64_t ask_us; /* when the time is asked again */
};

/* Takes each row of both readings, and changes its value until the next call. */
void backup_history_take(struct backup_history *history, struct range_export_row *row);
/* Polled after the rehearsal, while the sender is idle. True: the cluster's clock has passed all
 * rows. */
bool backup_history_begin(struct backup_history *history);
void backup_history_done(struct backup_history *history);

#endif
