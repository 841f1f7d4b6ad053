/* Fills a closed cluster with the merged rows, range by range, and several spans at once.
 *
 * A restore by itself visits every range, and so needs no stored progress. One that is shared
 * claims a range, fills it and seals it. It passes over the ranges of others, and comes back until
 * all are sealed. */
#ifndef FLOTILLA_BACKUP_RESTORE_FILL_H
#define FLOTILLA_BACKUP_RESTORE_FILL_H

#include "layers/backup/restore/layers.h"
#include "layers/backup/restore/sender.h"

struct backup_fill *backup_fill_new(struct backup_layers *layers, struct backup_sender *sender);
/* Once it has ended, or the sender's calls are gone. */
void backup_fill_free(struct backup_fill *fill);
/* True: the cluster holds exactly the merged versions, and the request records. */
bool backup_fill_poll(struct backup_fill *fill);

#endif
