/* The state at the plan's moment, from any number of pieces in bounded memory.
 *
 * A day has thousands of increments, and each may span all keys. So they are merged `fan_in` at a
 * time into the scratch file, until so few are left that all can be read beside the bases. */
#ifndef FLOTILLA_BACKUP_RESTORE_LAYERS_H
#define FLOTILLA_BACKUP_RESTORE_LAYERS_H

#include "layers/backup/restore/merge.h"

struct backup_layers {
    struct backup_spill spill;
    struct backup_source *sources; /* a queue of increments; at the end the bases join them */
    size_t first, count, cap;
    struct backup_merge *reducing; /* or NULL */
};

void backup_layers_init(struct backup_layers *layers, struct backup_restoring *state);
void backup_layers_start(struct backup_layers *layers); /* once the plan is made */
void backup_layers_clear(struct backup_layers *layers); /* before the plan is replaced */
void backup_layers_done(struct backup_layers *layers);
/* Poll until it is true, and not afterwards. */
bool backup_layers_reduce(struct backup_layers *layers);
/* Then, any number of times: the live keys and the request records, from this key on. */
struct backup_merge *backup_layers_read(struct backup_layers *layers, struct slice from);

#endif
