/* The part of a prefix's restore that keeps the statements of journals and ledgers (ledger/copy.h).
 * The prefix is read twice: to rehearse, and once the restore has `begun`, to write. */
#ifndef FLOTILLA_BACKUP_RESTORE_HISTORY_H
#define FLOTILLA_BACKUP_RESTORE_HISTORY_H

#include "backup/restore/sender.h"
#include "ledger/copy.h"
#include "range/protocol/export_message.h"

/* A ledger that the restore writes into. */
struct backup_ledger {
    struct buf prefix;               /* in the cluster */
    enum backup_first_key first_key; /* what the cluster has there; the first can be a marker */
};

/* Zeroed, but for the sender. */
struct backup_history {
    struct backup_sender *sender;
    struct ledger_copy_source source;
    struct arena arena;     /* of the last row's value */
    uint64_t newest_moment; /* of the rows */
    bool has_asked_time;
    uint64_t ask_us;               /* when the time is asked again */
    struct backup_ledger *ledgers; /* in the order of their keys */
    size_t ledger_count, ledger_cap;
    size_t asked_count; /* so many have been looked for in the cluster */
    size_t current;     /* the ledger of the last row that was written */
    struct buf markers; /* of the ledgers that are copied in, as rows */
    uint64_t marking;   /* the number of the last call that puts them */
};

/* Takes each row of both readings, and changes its value until the next call. */
void backup_history_take(struct backup_history *history, struct range_export_row *row,
                         struct slice new_key);
/* Polled after the rehearsal, while the sender is idle. True: the cluster's clock has passed all
 * rows, and the markers are being sent. */
bool backup_history_begin(struct backup_history *history);
bool backup_history_is_ready(const struct backup_history *history); /* no marker is under way */
/* Polled after the last write, while the sender is idle. True: the ledgers are open. */
bool backup_history_finish(struct backup_history *history);
void backup_history_done(struct backup_history *history);

#endif
