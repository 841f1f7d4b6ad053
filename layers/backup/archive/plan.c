/* A checked plan goes in rounds: choose pieces, read the new ones, and after damage choose again
 * from what is left. Each round excludes at least one more piece, so the rounds end. */
#include "layers/backup/archive/plan.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/archive/inspection.h"

struct planning {
    struct backup_plan plan, *ret_plan;
    uint64_t oldest_base_ts;
    struct backup_catalog found; /* the chosen pieces, also those without rows */
    struct buf placement;        /* read, and not yet in the plan */

    struct backup_plan_check *check; /* NULL: no piece is read */
    struct backup_inspection inspection;
    struct backup_piece_set inspected;
    size_t avoided_count; /* of the damaged pieces, as many as this round knew of */
    struct backup_salvage salvage;
};

void backup_plan_done(struct backup_plan *plan) {
    backup_chains_done(&plan->chains);
    memory_free(plan->pieces);
    buf_done(&plan->placement);
    arena_done(&plan->keys);
    *plan = (struct backup_plan){0};
}

bool backup_plan_wants(const struct backup_plan *plan, const struct backup_piece *piece,
                       struct slice key, uint64_t ts) {
    uint64_t base_ts = backup_chains_find(&plan->chains, key)->base_ts;
    if (backup_is_base(&piece->coverage)) return piece->coverage.until_ts == base_ts;
    return ts > base_ts && ts <= plan->at_ts;
}

static bool is_needed(const struct planning *planning, const struct backup_coverage *coverage) {
    const struct backup_plan *plan = &planning->plan;
    if (coverage->after_ts >= plan->at_ts || coverage->until_ts < planning->oldest_base_ts)
        return false;
    const struct backup_chain *chain = backup_chains_find(&plan->chains, coverage->begin);
    const struct backup_chain *end = plan->chains.items + plan->chains.count;
    for (; chain < end && backup_is_before_end(chain->begin, coverage->end); chain++)
        if (backup_is_base(coverage) ? chain->base_ts == coverage->until_ts
                                     : chain->base_ts < min_u64(coverage->until_ts, plan->at_ts))
            return true;
    return false;
}

static bool all_reach(const struct backup_chains *chains, uint64_t ts) {
    for (size_t i = 0; i < chains->count; i++)
        if (chains->items[i].base_ts == 0 || chains->items[i].reach_ts < ts) return false;
    return true;
}

static void choose_pieces(struct planning *planning, const struct backup_manifest *manifest) {
    struct backup_plan *plan = &planning->plan;
    control_backup_follow(&planning->placement, manifest->placement);
    for (size_t i = 0; i < manifest->piece_count; i++) {
        struct backup_piece piece = manifest->pieces[i];
        if (!is_needed(planning, &piece.coverage)) continue;
        control_backup_follow(&plan->placement, slice_from_buf(&planning->placement));
        buf_clear(&planning->placement);
        backup_catalog_add_piece(&planning->found, &piece, 0);
        if (piece.rows == 0) continue;
        piece.coverage = backup_coverage_copy(&piece.coverage, &plan->keys);
        MEMORY_RESERVE(plan->pieces, plan->piece_cap, plan->piece_count + 1);
        plan->pieces[plan->piece_count++] = piece;
    }
}

static void deliver(struct backup_archive *archive) {
    struct planning *planning = archive->operation.state;
    *planning->ret_plan = planning->plan;
    planning->plan = (struct backup_plan){0};
    backup_archive_succeed(archive);
}

static void on_inspected(struct backup_archive *archive) {
    struct planning *planning = archive->operation.state;
    if (planning->inspection.damaged.ids.count == planning->avoided_count)
        deliver(archive);
    else
        backup_salvage_start(&planning->salvage);
}

static void inspect(struct planning *planning) {
    for (size_t i = 0; i < planning->plan.piece_count; i++) {
        const struct backup_piece *piece = &planning->plan.pieces[i];
        ASSERT(!backup_piece_set_has(&planning->inspection.damaged, piece));
        if (!backup_is_before_end(piece->coverage.begin, planning->check->end) ||
            !backup_is_before_end(planning->check->begin, piece->coverage.end) ||
            backup_piece_set_has(&planning->inspected, piece))
            continue;
        backup_piece_set_add(&planning->inspected, piece);
        backup_inspection_add(&planning->inspection, piece);
    }
    backup_inspection_run(&planning->inspection, on_inspected);
}

/* The summary only said where to look. The plan rests on the pieces that were found. */
static void conclude(struct backup_archive *archive) {
    struct planning *planning = archive->operation.state;
    struct backup_plan *plan = &planning->plan;
    backup_chains_done(&plan->chains);
    plan->chains = backup_catalog_chains(&planning->found, plan->at_ts);
    if (!all_reach(&plan->chains, plan->at_ts)) {
        backup_archive_fail(archive, STATUS_CORRUPTION,
                            "%s promises a moment that the pieces do not cover",
                            backup_manifest_name(archive->head.summary).text);
        return;
    }
    if (planning->check)
        inspect(planning);
    else
        deliver(archive);
}

/* A salvage avoids every damaged manifest, so a second one would not help. */
static void on_bad_manifest(struct backup_archive *archive) {
    struct planning *planning = archive->operation.state;
    if (!planning->check || planning->salvage.newest_ts ||
        !backup_is_damage(archive->walk.status)) {
        backup_archive_fail_walk(archive);
        return;
    }
    backup_inspection_report(&planning->inspection, buf_text(&archive->walk.error), "");
    backup_salvage_start(&planning->salvage);
}

static void on_arrived(void *ctx) {
    struct backup_archive *archive = ctx;
    struct planning *planning = archive->operation.state;
    while (backup_walk_next(&archive->walk)) {
        if (archive->walk.status != STATUS_OK) {
            on_bad_manifest(archive);
            return;
        }
        backup_manifest_drop_lost(&archive->walk.manifest, &planning->inspection.damaged);
        choose_pieces(planning, &archive->walk.manifest);
    }
    if (backup_walk_ended(&archive->walk)) conclude(archive);
}

static void choose_manifests(struct backup_archive *archive, const struct backup_catalog *catalog) {
    struct planning *planning = archive->operation.state;
    struct backup_plan *plan = &planning->plan;
    plan->chains = backup_catalog_chains(catalog, plan->at_ts);
    if (!all_reach(&plan->chains, plan->at_ts)) {
        backup_archive_fail(archive, STATUS_NOT_FOUND,
                            "the backup does not cover version %" PRIu64
                            "; `flotilla backup list` shows the moments that can be restored",
                            plan->at_ts);
        return;
    }
    planning->oldest_base_ts = backup_chains_oldest_base(&plan->chains);
    uint64_t first = UINT64_MAX, last = 0;
    for (size_t i = 0; i < catalog->run_count; i++) {
        if (!is_needed(planning, &catalog->runs[i].coverage)) continue;
        first = min_u64(first, catalog->runs[i].first_manifest);
        last = max_u64(last, catalog->runs[i].last_manifest);
    }
    backup_archive_walk(archive, first, last, on_arrived);
}

static void on_loaded(struct backup_archive *archive) {
    struct planning *planning = archive->operation.state;
    const char *damage = backup_archive_damage(archive);
    if (!damage) {
        choose_manifests(archive, &archive->catalog);
    } else if (planning->check) {
        backup_inspection_report(&planning->inspection, damage, "");
        backup_salvage_start(&planning->salvage);
    } else {
        backup_archive_fail(archive, STATUS_CORRUPTION, "%s", damage);
    }
}

static void round_done(struct planning *planning) {
    backup_plan_done(&planning->plan);
    backup_catalog_done(&planning->found);
    buf_done(&planning->placement);
}

static void on_salvaged(struct backup_archive *archive) {
    struct planning *planning = archive->operation.state;
    if (planning->salvage.newest_ts != planning->plan.at_ts) {
        backup_inspection_fail(&planning->inspection,
                               "; the intact pieces do not cover this moment");
        return;
    }
    round_done(planning);
    planning->plan.at_ts = planning->salvage.newest_ts;
    planning->avoided_count = planning->inspection.damaged.ids.count;
    choose_manifests(archive, &planning->salvage.catalog);
}

static void planning_done(void *state) {
    struct planning *planning = state;
    round_done(planning);
    backup_inspection_done(&planning->inspection);
    backup_piece_set_done(&planning->inspected);
    backup_salvage_done(&planning->salvage);
}

void backup_archive_plan_intact(struct backup_archive *archive, uint64_t at_ts,
                                struct backup_plan_check *check, struct backup_plan *ret_plan,
                                backup_done_cb *cb, void *ctx) {
    struct planning *planning = MEMORY_NEW(struct planning);
    *planning = (struct planning){
        .plan.at_ts = at_ts,
        .ret_plan = ret_plan,
        .check = check,
        .inspection = {archive, check ? &check->found : NULL, .trusts_blocks = true},
        .salvage = {archive, &planning->inspection.damaged, at_ts, on_salvaged}};
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, planning, planning_done});
    backup_archive_load(archive, on_loaded);
}
