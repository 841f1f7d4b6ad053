/* Opens a backup whose catalog cannot be read, because a manifest from its last summary on is
 * damaged. The newest intact manifest gives the head. Each stretch of intact manifests (damage.h)
 * gives some windows. The catalog has just those, as runs of all keys, so that no coverage joins
 * across the damage. Such runs name no manifests, and a plan looks for its pieces by a salvage. */
#include "base/memory.h"
#include "layers/backup/archive/damage.h"

/* A stray file may have any number, so the search for an intact manifest must end. */
#define STEPS_BACK_MAX 4096

static void end_stretch(struct backup_archive *archive) {
    struct backup_windows windows = backup_catalog_windows(&archive->stretch);
    for (size_t i = 0; i < windows.count; i++) {
        const struct backup_window window = windows.items[i];
        struct backup_run base = {.coverage.until_ts = window.first_ts};
        const struct backup_run changes = {
            .coverage = {.after_ts = window.first_ts, .until_ts = window.last_ts}};
        for (size_t j = 0; i == 0 && j < archive->stretch.run_count; j++) {
            base.pieces += archive->stretch.runs[j].pieces;
            base.bytes += archive->stretch.runs[j].bytes;
        }
        backup_catalog_add_run(&archive->catalog, &base);
        if (window.first_ts < window.last_ts) backup_catalog_add_run(&archive->catalog, &changes);
    }
    memory_free(windows.items);
    backup_catalog_done(&archive->stretch);
}

static void on_arrived(void *ctx) {
    struct backup_archive *archive = ctx;
    struct backup_walk *walk = &archive->walk;
    while (backup_walk_next(walk)) {
        if (walk->status == STATUS_OK) {
            for (size_t i = 0; i < walk->manifest.piece_count; i++)
                backup_catalog_add_piece(&archive->stretch, &walk->manifest.pieces[i], 0);
        } else if (backup_is_damage(walk->status)) {
            end_stretch(archive);
        } else {
            backup_archive_fail_walk(archive);
            return;
        }
    }
    if (!backup_walk_ended(walk)) return;
    end_stretch(archive);
    archive->catalog.last_manifest = archive->load.newest;
    archive->load.then(archive);
}

static void adopt_head(struct backup_archive *archive, const struct backup_manifest *manifest) {
    if (archive->head.backup_id && archive->head.backup_id != manifest->head.backup_id) {
        backup_archive_fail(archive, STATUS_CORRUPTION,
                            "%s and %s belong to different backups; remove the foreign one",
                            backup_manifest_name(archive->head.number).text,
                            backup_manifest_name(manifest->head.number).text);
        return;
    }
    backup_archive_apply(archive, manifest);
    archive->catalog.run_count = archive->open_run_idx = 0;
    archive->catalog.last_manifest = 0;
    backup_catalog_done(&archive->stretch);
    if (archive->load.passed)
        backup_archive_load_past_damage(archive);
    else
        backup_archive_walk(archive, archive->head.first, archive->head.number, on_arrived);
}

static void on_candidate_arrived(void *ctx) {
    struct backup_archive *archive = ctx;
    struct backup_walk *walk = &archive->walk;
    if (!backup_walk_next(walk)) return;
    const uint64_t steps = archive->load.newest - walk->last;
    if (walk->status == STATUS_OK)
        adopt_head(archive, &walk->manifest);
    else if (walk->status != STATUS_CORRUPTION)
        backup_archive_fail_walk(archive);
    else if (walk->last > 1 && steps < STEPS_BACK_MAX)
        backup_walk_start(walk, walk->last - 1, walk->last - 1, on_candidate_arrived, archive);
    else
        backup_archive_fail(archive, walk->status,
                            "%s, and no intact manifest was found before it; put back a good copy, "
                            "or remove it if it is a stray file",
                            buf_text(&archive->damage));
}

void backup_archive_load_remains(struct backup_archive *archive) {
    buf_assign(&archive->damage, slice_from_buf(&archive->walk.error));
    backup_walk_start(&archive->walk, archive->load.newest, archive->load.newest,
                      on_candidate_arrived, archive);
}

const char *backup_archive_damage(struct backup_archive *archive) {
    return archive->damage.len > 0 ? buf_text(&archive->damage) : NULL;
}

bool backup_archive_may_hide_newer(const struct backup_archive *archive) {
    const struct backup_catalog *catalog = &archive->catalog;
    return archive->damage.len > 0 && (archive->head.number < catalog->last_manifest ||
                                       backup_catalog_newest_moment(catalog) < catalog->newest_ts);
}
