/* Verifying reads all manifests, then all pieces, and after damage looks for what is left. */
#include <inttypes.h>

#include "base/memory.h"
#include "layers/backup/archive/inspection.h"

struct verifying {
    struct backup_verify *verify;
    uint64_t first_manifest;
    struct backup_catalog found; /* from the pieces alone, without summaries */
    struct backup_inspection inspection;
    struct backup_salvage salvage;
};

static backup_step_fn start;

static bool keeps_promises(const struct backup_catalog *catalog,
                           const struct backup_catalog *found) {
    struct backup_windows promised = backup_catalog_windows(catalog);
    struct backup_windows covered = backup_catalog_windows(found);
    bool kept = true;
    for (size_t i = 0; i < promised.count; i++)
        kept &= backup_windows_contain(&covered, promised.items[i]);
    memory_free(promised.items);
    memory_free(covered.items);
    return kept;
}

/* What a prune has removed meanwhile is not damage. */
static void fail_unless_pruned(struct backup_archive *archive) {
    const struct verifying *verifying = archive->operation.state;
    if (archive->head.first != verifying->first_manifest) {
        start(archive);
        return;
    }
    uint64_t count = verifying->verify->problem_count;
    verifying->verify->spared_ts = verifying->salvage.newest_ts;
    backup_archive_fail(
        archive, STATUS_CORRUPTION,
        "%" PRIu64
        " %s damaged or missing; put back a good copy, or restart the backup with --full",
        count, count == 1 ? "object is" : "objects are");
}

static void on_salvaged(struct backup_archive *archive) {
    backup_archive_load(archive, fail_unless_pruned);
}

static void on_inspected(struct backup_archive *archive) {
    struct verifying *verifying = archive->operation.state;
    if (verifying->verify->problem_count == 0)
        backup_archive_succeed(archive);
    else
        backup_salvage_start(&verifying->salvage);
}

static void on_arrived(void *ctx) {
    struct backup_archive *archive = ctx;
    struct verifying *verifying = archive->operation.state;
    struct backup_inspection *inspection = &verifying->inspection;
    struct backup_walk *walk = &archive->walk;
    while (backup_walk_next(walk)) {
        if (walk->status == STATUS_OK) {
            verifying->verify->manifests++;
        } else if (backup_is_damage(walk->status)) {
            backup_inspection_report(inspection, buf_text(&walk->error), "");
        } else {
            backup_archive_fail_walk(archive);
            return;
        }
        for (size_t i = 0; i < walk->manifest.piece_count; i++) {
            backup_catalog_add_piece(&verifying->found, &walk->manifest.pieces[i], 0);
            backup_inspection_add(inspection, &walk->manifest.pieces[i]);
        }
    }
    if (!backup_walk_ended(walk)) return;
    if (verifying->verify->problem_count == 0 &&
        !keeps_promises(&archive->catalog, &verifying->found))
        backup_inspection_report(inspection, backup_manifest_name(archive->head.summary).text,
                                 " promises moments that the pieces do not cover");
    backup_inspection_run(inspection, on_inspected);
}

static void verifying_done(void *state) {
    struct verifying *verifying = state;
    backup_inspection_done(&verifying->inspection);
    backup_salvage_done(&verifying->salvage);
    backup_catalog_done(&verifying->found);
}

static void start(struct backup_archive *archive) {
    struct verifying *verifying = archive->operation.state;
    if (archive->head.number == 0) {
        backup_archive_fail(archive, STATUS_NOT_FOUND, "there is no backup at this location");
        return;
    }
    buf_done(&verifying->verify->problems);
    *verifying->verify = (struct backup_verify){0};
    verifying_done(verifying);
    verifying->first_manifest = archive->head.first;
    backup_archive_walk(archive, archive->head.first, archive->catalog.last_manifest, on_arrived);
}

void backup_archive_verify(struct backup_archive *archive, struct backup_verify *verify,
                           backup_done_cb *cb, void *ctx) {
    struct verifying *verifying = MEMORY_NEW(struct verifying);
    verifying->verify = verify;
    verifying->inspection = (struct backup_inspection){archive, verify};
    verifying->salvage =
        (struct backup_salvage){archive, &verifying->inspection.damaged, UINT64_MAX, on_salvaged};
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, verifying, verifying_done});
    backup_archive_load(archive, start);
}
