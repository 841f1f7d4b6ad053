/* Finds the changes that a standby needs next. They are planned like a restore whose only base is
 * the standby itself, so a full copy in between changes nothing. */
#include <inttypes.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/archive/following/following.h"
#include "layers/backup/archive/state.h"

struct planning {
    struct backup_position *position;
    uint32_t pieces_max;
    struct backup_plan plan, *ret_plan;
    struct backup_catalog found; /* that base, and the chosen pieces, also those without rows */
    uint64_t found_ts;           /* the highest of these */
    uint64_t first_manifest, next_manifest;
};

static bool is_wanted(const struct planning *planning, const struct backup_coverage *coverage) {
    return !backup_is_base(coverage) && coverage->until_ts > planning->position->ts;
}

static void choose_pieces(struct planning *planning, const struct backup_manifest *manifest) {
    struct backup_plan *plan = &planning->plan;
    planning->next_manifest = manifest->head.number + 1;
    for (size_t i = 0; i < manifest->piece_count; i++) {
        struct backup_piece piece = manifest->pieces[i];
        if (!is_wanted(planning, &piece.coverage)) continue;
        backup_catalog_add_piece(&planning->found, &piece, 0);
        planning->found_ts = max_u64(planning->found_ts, piece.coverage.until_ts);
        if (piece.rows == 0) continue;
        piece.coverage = backup_coverage_copy(&piece.coverage, &plan->keys);
        MEMORY_RESERVE(plan->pieces, plan->piece_cap, plan->piece_count + 1);
        plan->pieces[plan->piece_count++] = piece;
    }
}

static bool has_advanced(const struct planning *planning) {
    return backup_catalog_newest_moment(&planning->found) > planning->position->ts;
}

static void deliver(struct backup_archive *archive) {
    struct planning *planning = archive->operation.state;
    struct backup_plan *plan = &planning->plan;
    plan->at_ts = backup_catalog_newest_moment(&planning->found);
    plan->chains = backup_catalog_chains(&planning->found, plan->at_ts);
    size_t kept = 0;
    for (size_t i = 0; i < plan->piece_count; i++)
        if (plan->pieces[i].coverage.after_ts < plan->at_ts && plan->at_ts > planning->position->ts)
            plan->pieces[kept++] = plan->pieces[i];
    plan->piece_count = kept;
    const bool has_all = planning->found_ts <= plan->at_ts;
    *planning->position = (struct backup_position){plan->at_ts, has_all ? planning->next_manifest
                                                                        : planning->first_manifest};
    *planning->ret_plan = *plan;
    *plan = (struct backup_plan){0};
    backup_archive_succeed(archive);
}

static void conclude(struct backup_archive *archive) {
    const struct planning *planning = archive->operation.state;
    const uint64_t ts = planning->position->ts;
    const bool is_stuck = !has_advanced(planning);
    const bool has_all =
        archive->head.number == archive->catalog.last_manifest && ts >= archive->catalog.newest_ts;
    if (is_stuck && !has_all && backup_archive_may_hide_newer(archive))
        backup_archive_fail(archive, STATUS_CORRUPTION, "%s", backup_archive_damage(archive));
    else if (is_stuck && archive->catalog.history_ts > ts)
        backup_archive_fail(archive, STATUS_NOT_FOUND,
                            "an unsafe recovery has broken the primary's history after version "
                            "%" PRIu64,
                            ts);
    else if (is_stuck && backup_catalog_newest_moment(&archive->catalog) > ts)
        backup_archive_fail(archive, STATUS_NOT_FOUND,
                            "the backup lacks the changes after version %" PRIu64
                            ": they were pruned, or the primary had forgotten them, or was set "
                            "back to an older copy",
                            ts);
    else
        deliver(archive);
}

static void on_arrived(void *ctx) {
    struct backup_archive *archive = ctx;
    struct planning *planning = archive->operation.state;
    while (backup_walk_next(&archive->walk)) {
        const bool is_intact = archive->walk.status == STATUS_OK;
        if (is_intact) choose_pieces(planning, &archive->walk.manifest);
        if (is_intact && planning->plan.piece_count < planning->pieces_max) continue;
        if (has_advanced(planning)) {
            deliver(archive);
            return;
        }
        if (!is_intact) {
            backup_archive_fail_walk(archive);
            return;
        }
    }
    if (backup_walk_ended(&archive->walk)) conclude(archive);
}

static void on_loaded(struct backup_archive *archive) {
    struct planning *planning = archive->operation.state;
    const struct backup_catalog *catalog = &archive->catalog;
    uint64_t first = archive->head.number + 1;
    for (size_t i = 0; i < catalog->run_count; i++)
        if (is_wanted(planning, &catalog->runs[i].coverage))
            first = min_u64(first, catalog->runs[i].first_manifest);
    /* After damage the catalog lacks runs, and the walk is to name the manifest. */
    if (archive->damage.len > 0 && planning->position->manifest > 0) first = archive->head.first;
    first = max_u64(first, planning->position->manifest);
    planning->first_manifest = planning->next_manifest = first;
    if (first > archive->head.number)
        conclude(archive);
    else
        backup_archive_walk(archive, first, archive->head.number, on_arrived);
}

static void planning_done(void *state) {
    struct planning *planning = state;
    backup_plan_done(&planning->plan);
    backup_catalog_done(&planning->found);
}

void backup_archive_plan_changes(struct backup_archive *archive, struct backup_position *position,
                                 uint32_t pieces_max, struct backup_plan *ret_plan,
                                 backup_done_cb *cb, void *ctx) {
    struct planning *planning = MEMORY_NEW(struct planning);
    *planning =
        (struct planning){.position = position, .pieces_max = pieces_max, .ret_plan = ret_plan};
    backup_catalog_add_piece(&planning->found,
                             &(struct backup_piece){.coverage.until_ts = position->ts}, 0);
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, planning, planning_done});
    backup_archive_load(archive, on_loaded);
}

static void on_peeked(void *ctx, const struct backup_object_result *result) {
    if (result->status == STATUS_OK)
        backup_archive_succeed(ctx);
    else
        backup_archive_fail(ctx, result->status, "cannot read a manifest: %s", result->error);
}

void backup_archive_peek(struct backup_archive *archive, backup_done_cb *cb, void *ctx) {
    struct backup_objects *objects = archive->config.objects;
    backup_archive_begin(archive, (struct backup_operation){cb, ctx});
    objects->get(objects, backup_manifest_name(archive->catalog.last_manifest + 1).text,
                 (struct backup_extent){0, 1}, on_peeked, archive);
}
