/* What is left of a backup that has damaged objects.
 *
 * 1. Overlapping pieces of one manifest hold the rows of their coverage only together, so they are
 *    lost together.
 * 2. A damaged manifest may have changed users or settings. A moment must therefore come from one
 *    stretch of consecutive intact manifests. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_DAMAGE_H
#define FLOTILLA_BACKUP_ARCHIVE_DAMAGE_H

#include "base/containers/hashmap.h"
#include "layers/backup/archive/state.h"
#include "layers/backup/archive/upkeep.h"

/* Zeroed is empty. */
struct backup_piece_set {
    struct bytesmap ids;
    struct arena arena;
};

void backup_piece_set_add(struct backup_piece_set *set, const struct backup_piece *piece);
bool backup_piece_set_has(const struct backup_piece_set *set, const struct backup_piece *piece);
void backup_piece_set_done(struct backup_piece_set *set);

/* Removes the damaged pieces from the list, and those that are lost with them. */
void backup_manifest_drop_lost(struct backup_manifest *manifest,
                               const struct backup_piece_set *damaged);

/* A search through all manifests, as a step of the archive's operation. */
struct backup_salvage {
    struct backup_archive *archive;
    const struct backup_piece_set *damaged;
    uint64_t limit_ts;
    backup_step_fn *then;
    /* Results. */
    uint64_t newest_ts;            /* the newest moment left, up to `limit_ts`; 0: none */
    struct backup_catalog catalog; /* the usable pieces of the stretch that has it */

    struct backup_catalog stretch; /* the one that is being read */
    size_t open_run_idx;
};

/* Set the first four fields before. An outage of the target ends the operation. */
void backup_salvage_start(struct backup_salvage *salvage);
void backup_salvage_done(struct backup_salvage *salvage);

#endif
