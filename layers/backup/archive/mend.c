/* Lets a writer go on after a damaged manifest. Its catalog has the runs of all intact ones, which
 * a standby may still need. No plan crosses the damage, so new moments need bases that are above
 * every piece up to there: from `sound_ts` on. A summary then leaves the damage behind. */
#include "base/assert.h"
#include "layers/backup/archive/state.h"

/* The summary that has retired them may be the damaged manifest. */
static void drop_retired_runs(struct backup_catalog *catalog) {
    size_t kept = 0;
    for (size_t i = 0; i < catalog->run_count; i++)
        if (catalog->runs[i].first_manifest >= catalog->first_manifest)
            catalog->runs[kept++] = catalog->runs[i];
    catalog->run_count = kept;
}

static void conclude(struct backup_archive *archive) {
    struct backup_catalog *catalog = &archive->catalog;
    struct backup_passed_damage *passed = archive->load.passed;
    ASSERT_CMP(archive->head.number, <=, archive->load.newest);
    drop_retired_runs(catalog);
    archive->open_run_idx = catalog->run_count;
    passed->newest_count = archive->load.newest - archive->head.number;
    if (passed->newest_count > 0) {
        archive->head.number = catalog->last_manifest = archive->load.newest;
        catalog->sound_ts = catalog->newest_ts + 1;
        /* They may have cancelled a switch, or have had writes after it. */
        archive->head.handover.last_ts = catalog->handover.last_ts = 0;
    }
    buf_assign(&passed->text, slice_from_buf(&archive->damage));
    buf_clear(&archive->damage);
    archive->load.then(archive);
}

static void on_arrived(void *ctx) {
    struct backup_archive *archive = ctx;
    struct backup_walk *walk = &archive->walk;
    while (backup_walk_next(walk)) {
        if (walk->status == STATUS_OK) {
            backup_archive_apply(archive, &walk->manifest);
            if (archive->load.follows_damage)
                archive->catalog.sound_ts = archive->head.newest_ts + 1;
        } else if (walk->status == STATUS_CORRUPTION) {
            archive->open_run_idx = archive->catalog.run_count;
        } else {
            backup_archive_fail_walk(archive);
            return;
        }
        archive->load.follows_damage = walk->status != STATUS_OK;
    }
    if (backup_walk_ended(walk)) conclude(archive);
}

void backup_archive_load_past_damage(struct backup_archive *archive) {
    backup_archive_walk(archive, archive->head.first, archive->head.number, on_arrived);
}
