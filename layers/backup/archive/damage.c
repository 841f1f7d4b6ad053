#include "layers/backup/archive/damage.h"

#include "base/memory.h"
#include "base/numbers.h"

/* ---- sets of pieces ---- */

void backup_piece_set_add(struct backup_piece_set *set, const struct backup_piece *piece) {
    if (backup_piece_set_has(set, piece)) return;
    bytesmap_put(&set->ids, ARENA_NEW_ARRAY(&set->arena, struct bytesmap_node, 1),
                 arena_copy(&set->arena, slice_make(piece->id, sizeof piece->id)));
}

bool backup_piece_set_has(const struct backup_piece_set *set, const struct backup_piece *piece) {
    return bytesmap_get(&set->ids, slice_make(piece->id, sizeof piece->id)) != NULL;
}

void backup_piece_set_done(struct backup_piece_set *set) {
    bytesmap_done(&set->ids);
    arena_done(&set->arena);
    *set = (struct backup_piece_set){0};
}

/* ---- what is lost ---- */

/* Only the archive's own checks give these two, for wrong bytes and for absent objects. Whatever
 * the target refuses or fails to read may be intact. */
bool backup_is_damage(enum status status) {
    return status == STATUS_CORRUPTION || status == STATUS_MISMATCH;
}

static bool share_rows(const struct backup_coverage *a, const struct backup_coverage *b) {
    if (backup_is_base(a) != backup_is_base(b) || !backup_is_before_end(a->begin, b->end) ||
        !backup_is_before_end(b->begin, a->end))
        return false;
    if (backup_is_base(a)) return a->until_ts == b->until_ts;
    return a->after_ts < b->until_ts && b->after_ts < a->until_ts;
}

void backup_manifest_drop_lost(struct backup_manifest *manifest,
                               const struct backup_piece_set *damaged) {
    if (damaged->ids.count == 0) return;
    struct backup_coverage *lost = memory_alloc((manifest->piece_count + 1) * sizeof *lost);
    /* Round 0 drops the damaged pieces, and each later one the partners of one lost piece. */
    for (size_t round = 0, lost_count = 0; round <= lost_count; round++) {
        size_t kept = 0;
        for (size_t i = 0; i < manifest->piece_count; i++) {
            const struct backup_piece piece = manifest->pieces[i];
            if (round == 0 ? backup_piece_set_has(damaged, &piece)
                           : share_rows(&lost[round - 1], &piece.coverage))
                lost[lost_count++] = piece.coverage;
            else
                manifest->pieces[kept++] = piece;
        }
        manifest->piece_count = kept;
    }
    memory_free(lost);
}

/* ---- what is left ---- */

static void extend_stretch(struct backup_salvage *salvage, struct backup_manifest *manifest) {
    backup_manifest_drop_lost(manifest, salvage->damaged);
    salvage->stretch.last_manifest = manifest->head.number;
    for (size_t i = 0; i < manifest->piece_count; i++) {
        backup_catalog_add_piece(&salvage->stretch, &manifest->pieces[i], salvage->open_run_idx);
        if (backup_is_base(&manifest->pieces[i].coverage))
            salvage->open_run_idx = salvage->stretch.run_count;
    }
}

static void end_stretch(struct backup_salvage *salvage) {
    struct backup_windows windows = backup_catalog_windows(&salvage->stretch);
    uint64_t ts = 0;
    for (size_t i = 0; i < windows.count && windows.items[i].first_ts <= salvage->limit_ts; i++)
        ts = min_u64(windows.items[i].last_ts, salvage->limit_ts);
    memory_free(windows.items);
    if (ts >= salvage->newest_ts) {
        const struct backup_catalog worse = salvage->catalog;
        salvage->newest_ts = ts;
        salvage->catalog = salvage->stretch;
        salvage->stretch = worse;
    }
    backup_catalog_done(&salvage->stretch);
    salvage->open_run_idx = 0;
}

static void on_arrived(void *ctx) {
    struct backup_salvage *salvage = ctx;
    struct backup_walk *walk = &salvage->archive->walk;
    while (backup_walk_next(walk)) {
        if (walk->status == STATUS_OK) {
            extend_stretch(salvage, &walk->manifest);
        } else if (backup_is_damage(walk->status)) {
            end_stretch(salvage);
        } else {
            backup_archive_fail_walk(salvage->archive);
            return;
        }
    }
    if (!backup_walk_ended(walk)) return;
    end_stretch(salvage);
    salvage->then(salvage->archive);
}

void backup_salvage_start(struct backup_salvage *salvage) {
    struct backup_archive *archive = salvage->archive;
    salvage->newest_ts = 0;
    backup_walk_start(&archive->walk, archive->head.first, archive->head.number, on_arrived,
                      salvage);
    archive->walk.backup_id = archive->head.backup_id;
}

void backup_salvage_done(struct backup_salvage *salvage) {
    backup_catalog_done(&salvage->catalog);
    backup_catalog_done(&salvage->stretch);
}
