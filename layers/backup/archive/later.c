#include "layers/backup/archive/later.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/archive/state.h"
#include "layers/backup/archive/upkeep.h"

struct listing {
    struct backup_later *later;
};

static bool is_needed(const struct backup_later *later, const struct backup_coverage *coverage) {
    return coverage->until_ts > (backup_is_base(coverage) ? later->unbroken_ts : later->after_ts) &&
           backup_is_before_end(later->begin, coverage->end) &&
           backup_is_before_end(coverage->begin, later->end);
}

static void choose_pieces(struct backup_later *later, const struct backup_manifest *manifest) {
    for (size_t i = 0; i < manifest->piece_count; i++) {
        struct backup_piece piece = manifest->pieces[i];
        if (piece.rows == 0 || !is_needed(later, &piece.coverage)) continue;
        piece.coverage = backup_coverage_copy(&piece.coverage, &later->keys);
        MEMORY_RESERVE(later->pieces, later->piece_cap, later->piece_count + 1);
        later->pieces[later->piece_count++] = piece;
    }
}

static void on_arrived(void *ctx) {
    struct backup_archive *archive = ctx;
    struct backup_later *later = ((struct listing *)archive->operation.state)->later;
    while (backup_walk_next(&archive->walk)) {
        if (archive->walk.status != STATUS_OK && !backup_is_damage(archive->walk.status)) {
            backup_archive_fail_walk(archive);
            return;
        }
        later->has_gap |= archive->walk.status != STATUS_OK;
        choose_pieces(later, &archive->walk.manifest);
    }
    if (backup_walk_ended(&archive->walk)) backup_archive_succeed(archive);
}

static uint64_t find_unbroken_ts(const struct backup_catalog *catalog, uint64_t after_ts) {
    struct backup_chains chains = backup_catalog_chains(catalog, after_ts);
    uint64_t ts = UINT64_MAX;
    for (size_t i = 0; i < chains.count; i++)
        ts = min_u64(ts, chains.items[i].reach_ts);
    backup_chains_done(&chains);
    return max_u64(ts, after_ts);
}

void backup_archive_list_later(struct backup_archive *archive, struct backup_later *later,
                               backup_done_cb *cb, void *ctx) {
    const struct backup_catalog *catalog = &archive->catalog;
    struct listing *listing = MEMORY_NEW(struct listing);
    uint64_t first = UINT64_MAX, last = 0;
    listing->later = later;
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, listing});
    later->unbroken_ts = find_unbroken_ts(catalog, later->after_ts);
    later->has_gap = later->unbroken_ts < backup_catalog_newest_moment(catalog) ||
                     catalog->history_ts > later->after_ts;
    for (size_t i = 0; i < catalog->run_count; i++) {
        if (!is_needed(later, &catalog->runs[i].coverage)) continue;
        first = min_u64(first, catalog->runs[i].first_manifest);
        last = max_u64(last, catalog->runs[i].last_manifest);
    }
    if (last == 0)
        backup_archive_succeed(archive);
    else
        backup_archive_walk(archive, first, last, on_arrived);
}

void backup_later_done(struct backup_later *later) {
    memory_free(later->pieces);
    arena_done(&later->keys);
}
