/* Merges sorted sources into the newest row of each key and of each request record, as far as the
 * plan and the prefix want them. For an increment it keeps all versions. A source is open only
 * while the merge is within its keys. */
#ifndef FLOTILLA_BACKUP_RESTORE_MERGE_H
#define FLOTILLA_BACKUP_RESTORE_MERGE_H

#include "layers/backup/restore/spill.h"

struct backup_source {
    const struct backup_piece *piece; /* of the plan; NULL: the rows are spilled */
    struct backup_extent spilled;
};

struct backup_merge_config {
    const struct backup_source *sources; /* copied */
    size_t count;
    struct slice from; /* copied; the first key */
    /* Other sources may have older versions, so deletions are passed on to hide them later. */
    bool partial;
};

struct backup_merge *backup_merge_new(struct backup_spill *spill,
                                      const struct backup_merge_config *config);
void backup_merge_free(struct backup_merge *merge);
/* Goes on with the keys in [start, end), which lie behind all rows so far. The pieces that end
 * before them are not read. Empty `end`: none. */
void backup_merge_limit(struct backup_merge *merge, struct slice start, struct slice end);
/* The row is valid until the next call. WAIT: ask in the next tick. FAILED: the restore is over. */
enum backup_read backup_merge_next(struct backup_merge *merge, struct range_export_row *ret_row);

#endif
