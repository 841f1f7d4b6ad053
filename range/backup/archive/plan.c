#include "range/backup/archive/plan.h"

#include <inttypes.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "range/backup/archive/state.h"

struct planning {
    struct backup_plan plan, *ret_plan;
    uint64_t oldest_base_ts;
    struct backup_catalog found; /* the chosen pieces, also those without rows */
    struct buf placement;        /* read, and not yet in the plan */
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
    if (manifest->placement.len > 0) buf_assign(&planning->placement, manifest->placement);
    for (size_t i = 0; i < manifest->piece_count; i++) {
        struct backup_piece piece = manifest->pieces[i];
        if (!is_needed(planning, &piece.coverage)) continue;
        if (planning->placement.len > 0)
            buf_assign(&plan->placement, slice_from_buf(&planning->placement));
        buf_clear(&planning->placement);
        backup_catalog_add_piece(&planning->found, &piece, 0);
        if (piece.rows == 0) continue;
        piece.coverage = backup_coverage_copy(&piece.coverage, &plan->keys);
        MEMORY_RESERVE(plan->pieces, plan->piece_cap, plan->piece_count + 1);
        plan->pieces[plan->piece_count++] = piece;
    }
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
    *planning->ret_plan = *plan;
    *plan = (struct backup_plan){0};
    backup_archive_succeed(archive);
}

static void on_arrived(void *ctx) {
    struct backup_archive *archive = ctx;
    while (backup_walk_next(&archive->walk)) {
        if (archive->walk.status != STATUS_OK) {
            backup_archive_fail_walk(archive);
            return;
        }
        choose_pieces(archive->operation.state, &archive->walk.manifest);
    }
    if (backup_walk_ended(&archive->walk)) conclude(archive);
}

static void choose_manifests(struct backup_archive *archive) {
    struct planning *planning = archive->operation.state;
    struct backup_plan *plan = &planning->plan;
    const struct backup_catalog *catalog = &archive->catalog;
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

static void planning_done(void *state) {
    struct planning *planning = state;
    backup_plan_done(&planning->plan);
    backup_catalog_done(&planning->found);
    buf_done(&planning->placement);
}

void backup_archive_plan(struct backup_archive *archive, uint64_t at_ts,
                         struct backup_plan *ret_plan, backup_done_cb *cb, void *ctx) {
    struct planning *planning = MEMORY_NEW(struct planning);
    planning->plan.at_ts = at_ts;
    planning->ret_plan = ret_plan;
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, planning, planning_done});
    backup_archive_load(archive, choose_manifests);
}
