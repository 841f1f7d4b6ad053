/* Tells the copier what became of a ledger after the restored moment (ledger/copier/history.h): up
 * to the backup's newest moment from its pieces, and from there on by a watch of the cluster. The
 * cluster keeps that part for as long as the backup holds its history. */
#ifndef FLOTILLA_BACKUP_RESTORE_REPLAY_H
#define FLOTILLA_BACKUP_RESTORE_REPLAY_H

#include "layers/backup/restore/state.h"
#include "layers/ledger/copier/history.h"

struct backup_replay;

struct backup_replay *backup_replay_new(struct backup_restoring *state);
void backup_replay_free(struct backup_replay *replay); /* NULL is fine */
struct ledger_row_history backup_replay_history(struct backup_replay *replay);

#endif
