/* Imports the merged rows into a closed cluster, and reads them back.
 *
 * The keys are cut into spans without gaps. Once a span's imports are answered, its export must
 * have the hash of what was merged. A resumed restore only compares, up to the first span that
 * differs, and imports from there on. So it needs no stored progress. */
#ifndef FLOTILLA_BACKUP_RESTORE_FILL_H
#define FLOTILLA_BACKUP_RESTORE_FILL_H

#include "backup/restore/layers.h"
#include "backup/restore/sender.h"

struct backup_fill *backup_fill_new(struct backup_layers *layers, struct backup_sender *sender,
                                    bool resumes);
void backup_fill_free(struct backup_fill *fill);
/* True: the cluster holds exactly the merged rows, apart from records that have expired. */
bool backup_fill_poll(struct backup_fill *fill);

#endif
