#include "layers/backup/archive/runs.h"

#include "base/memory.h"
#include "base/numbers.h"

/* Joining only saves room, so the search for a run to join may stop early. */
#define JOIN_CANDIDATES_MAX 256

bool backup_coverage_is_valid(const struct backup_coverage *coverage) {
    return coverage->after_ts < coverage->until_ts &&
           backup_is_before_end(coverage->begin, coverage->end);
}

struct backup_coverage backup_coverage_copy(const struct backup_coverage *coverage,
                                            struct arena *keys) {
    struct backup_coverage copy = *coverage;
    copy.begin = arena_copy(keys, coverage->begin);
    copy.end = arena_copy(keys, coverage->end);
    return copy;
}

bool backup_coverage_join(struct backup_coverage *coverage, const struct backup_coverage *next) {
    if (backup_is_base(coverage) || next->after_ts < coverage->after_ts ||
        next->after_ts > coverage->until_ts || !slice_equal(coverage->begin, next->begin) ||
        !slice_equal(coverage->end, next->end))
        return false;
    coverage->until_ts = max_u64(coverage->until_ts, next->until_ts);
    return true;
}

void backup_catalog_done(struct backup_catalog *catalog) {
    buf_done(&catalog->placement);
    memory_free(catalog->runs);
    arena_done(&catalog->keys);
    *catalog = (struct backup_catalog){0};
}

void backup_catalog_add_run(struct backup_catalog *catalog, const struct backup_run *run) {
    MEMORY_RESERVE(catalog->runs, catalog->run_cap, catalog->run_count + 1);
    struct backup_run *added = &catalog->runs[catalog->run_count++];
    *added = *run;
    added->coverage = backup_coverage_copy(&run->coverage, &catalog->keys);
}

static bool are_neighbours(const struct backup_coverage *a, const struct backup_coverage *b) {
    return backup_is_base(a) && backup_is_base(b) && a->until_ts == b->until_ts &&
           (a->end.len == 0 || slice_compare(b->begin, a->end) <= 0) &&
           (b->end.len == 0 || slice_compare(a->begin, b->end) <= 0);
}

static void absorb_base(struct backup_run *run, const struct backup_run *later) {
    struct backup_coverage *own = &run->coverage;
    if (slice_compare(later->coverage.begin, own->begin) < 0) own->begin = later->coverage.begin;
    if (own->end.len > 0 && backup_is_before_end(own->end, later->coverage.end))
        own->end = later->coverage.end;
    run->last_manifest = max_u64(run->last_manifest, later->last_manifest);
    run->pieces += later->pieces;
    run->bytes += later->bytes;
}

/* A copy of any size becomes one run, in whatever order its pieces come. */
static void join_last_base(struct backup_catalog *catalog) {
    struct backup_run *runs = catalog->runs;
    size_t own = catalog->run_count - 1, lowest = own - min_u64(own, JOIN_CANDIDATES_MAX);
    for (size_t idx = own; idx-- > lowest;) {
        if (!are_neighbours(&runs[idx].coverage, &runs[own].coverage)) continue;
        absorb_base(&runs[idx], &runs[own]);
        memmove(&runs[own], &runs[own + 1], (--catalog->run_count - own) * sizeof *runs);
        own = idx;
    }
}

void backup_catalog_add_piece(struct backup_catalog *catalog, const struct backup_piece *piece,
                              size_t open_run_idx) {
    uint64_t number = catalog->last_manifest;
    struct backup_run own = {piece->coverage, number, number, piece->rows > 0, piece->bytes};
    size_t candidates = min_u64(catalog->run_count - open_run_idx, JOIN_CANDIDATES_MAX);
    for (size_t back = 1; back <= candidates; back++) {
        struct backup_run *run = &catalog->runs[catalog->run_count - back];
        if (!backup_coverage_join(&run->coverage, &piece->coverage)) continue;
        run->last_manifest = number;
        run->pieces += own.pieces;
        run->bytes += own.bytes;
        return;
    }
    backup_catalog_add_run(catalog, &own);
    if (backup_is_base(&piece->coverage)) join_last_base(catalog);
}

bool backup_windows_contain(const struct backup_windows *windows, struct backup_window window) {
    for (size_t i = 0; i < windows->count; i++)
        if (windows->items[i].last_ts >= window.last_ts)
            return windows->items[i].first_ts <= window.first_ts;
    return false;
}

uint64_t backup_catalog_oldest_base(const struct backup_catalog *catalog) {
    struct backup_chains chains = backup_catalog_chains(catalog, UINT64_MAX);
    uint64_t ts = backup_chains_oldest_base(&chains);
    backup_chains_done(&chains);
    return ts;
}

uint64_t backup_chains_oldest_base(const struct backup_chains *chains) {
    uint64_t ts = UINT64_MAX;
    for (size_t i = 0; i < chains->count; i++)
        ts = min_u64(ts, chains->items[i].base_ts);
    return ts;
}
