/* Writes the keys of one prefix into a live cluster. They get new versions, because old ones would
 * slip under running backups and feeds. Request records are left out, and so are keys that are
 * overdue or attached to a lease. Any other key keeps its deadline.
 *
 * Clients see every write at once. So a rehearsal first reads all rows, and finds a damaged piece
 * or a key that is too long while nothing has changed. */
#ifndef FLOTILLA_BACKUP_RESTORE_PREFIX_H
#define FLOTILLA_BACKUP_RESTORE_PREFIX_H

#include "layers/backup/restore/layers.h"
#include "layers/backup/restore/unfinished.h"

struct backup_prefix *backup_prefix_new(struct backup_layers *layers,
                                        struct backup_unfinished *unfinished);
void backup_prefix_free(struct backup_prefix *prefix);
bool backup_prefix_poll(struct backup_prefix *prefix); /* true: all keys are written */

#endif
