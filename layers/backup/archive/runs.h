/* Building a catalog from pieces. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_RUNS_H
#define FLOTILLA_BACKUP_ARCHIVE_RUNS_H

#include "layers/backup/archive/catalog.h"

static inline bool backup_is_base(const struct backup_coverage *coverage) {
    return coverage->after_ts == 0;
}

static inline bool backup_is_before_end(struct slice key, struct slice end) {
    return end.len == 0 || slice_compare(key, end) < 0;
}

bool backup_coverage_is_valid(const struct backup_coverage *coverage);
struct backup_coverage backup_coverage_copy(const struct backup_coverage *coverage,
                                            struct arena *keys);
/* Lengthens an increment by `next`, if that is one of the same keys and begins within it. */
bool backup_coverage_join(struct backup_coverage *coverage, const struct backup_coverage *next);

void backup_catalog_done(struct backup_catalog *catalog); /* leaves it zeroed */
void backup_catalog_add_run(struct backup_catalog *catalog, const struct backup_run *run);
/* Adds a piece of `catalog->last_manifest`. An increment may join the runs from `open_run_idx` on.
 * A base joins those of its timestamp, which may leave fewer runs than before. */
void backup_catalog_add_piece(struct backup_catalog *catalog, const struct backup_piece *piece,
                              size_t open_run_idx);

bool backup_windows_contain(const struct backup_windows *windows, struct backup_window window);
uint64_t
backup_catalog_oldest_base(const struct backup_catalog *catalog); /* of the newest chains */
uint64_t backup_chains_oldest_base(const struct backup_chains *chains);

#endif
