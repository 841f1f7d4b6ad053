/* A sweep over the keys. It stops wherever a coverage begins or ends, so that all keys of a segment
 * have the same coverages. */
#include "layers/backup/archive/catalog.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/archive/runs.h"

struct sweep {
    struct backup_coverage *all; /* by their first key */
    size_t count, next_idx;
    bool started;
    struct slice begin, end;        /* the segment */
    struct backup_coverage *active; /* its coverages, by start_ts */
    size_t active_count;
};

static uint64_t start_ts(const struct backup_coverage *coverage) {
    return backup_is_base(coverage) ? coverage->until_ts : coverage->after_ts;
}

static int compare_coverages(const void *left, const void *right) {
    const struct backup_coverage *a = left, *b = right;
    int order = slice_compare(a->begin, b->begin);
    if (order == 0) order = slice_compare(a->end, b->end);
    return order ? order : (a->after_ts > b->after_ts) - (a->after_ts < b->after_ts);
}

static struct sweep sweep_make(const struct backup_catalog *catalog) {
    size_t bytes = (catalog->run_count + 1) * sizeof(struct backup_coverage);
    struct sweep sweep = {.all = memory_alloc(bytes), .active = memory_alloc(bytes)};
    for (size_t i = 0; i < catalog->run_count; i++)
        sweep.all[i] = catalog->runs[i].coverage;
    qsort(sweep.all, catalog->run_count, sizeof *sweep.all, compare_coverages);
    /* Most increments span all keys. Unless they are joined, every segment visits each of them. */
    for (size_t i = 0; i < catalog->run_count; i++)
        if (i == 0 || !backup_coverage_join(&sweep.all[sweep.count - 1], &sweep.all[i]))
            sweep.all[sweep.count++] = sweep.all[i];
    return sweep;
}

static void sweep_done(struct sweep *sweep) {
    memory_free(sweep->all);
    memory_free(sweep->active);
}

static void activate(struct sweep *sweep, const struct backup_coverage *coverage) {
    size_t idx = sweep->active_count++;
    for (; idx > 0 && start_ts(&sweep->active[idx - 1]) > start_ts(coverage); idx--)
        sweep->active[idx] = sweep->active[idx - 1];
    sweep->active[idx] = *coverage;
}

static bool sweep_next(struct sweep *sweep) {
    if (sweep->started && sweep->end.len == 0) return false;
    sweep->started = true;
    sweep->begin = sweep->end;
    while (sweep->next_idx < sweep->count &&
           slice_equal(sweep->all[sweep->next_idx].begin, sweep->begin))
        activate(sweep, &sweep->all[sweep->next_idx++]);
    sweep->end = sweep->next_idx < sweep->count ? sweep->all[sweep->next_idx].begin : SLICE_EMPTY;
    size_t kept = 0;
    for (size_t i = 0; i < sweep->active_count; i++) {
        struct slice end = sweep->active[i].end;
        if (!backup_is_before_end(sweep->begin, end)) continue;
        if (end.len > 0 && backup_is_before_end(end, sweep->end)) sweep->end = end;
        sweep->active[kept++] = sweep->active[i];
    }
    sweep->active_count = kept;
    return true;
}

/* Windows are added in the order of their first moments, which are above 0. */
static void add_window(struct backup_windows *windows, struct backup_window window) {
    struct backup_window *last = windows->count ? &windows->items[windows->count - 1] : NULL;
    if (last && window.first_ts - 1 <= last->last_ts) {
        last->last_ts = max_u64(last->last_ts, window.last_ts);
        return;
    }
    MEMORY_RESERVE(windows->items, windows->cap, windows->count + 1);
    windows->items[windows->count++] = window;
}

static struct backup_windows segment_windows(const struct sweep *sweep) {
    struct backup_windows windows = {0};
    uint64_t reach_ts = 0; /* of all that have started */
    for (size_t i = 0; i < sweep->active_count; i++) {
        const struct backup_coverage *coverage = &sweep->active[i];
        reach_ts = max_u64(reach_ts, coverage->until_ts);
        bool continues =
            windows.count > 0 && coverage->after_ts <= windows.items[windows.count - 1].last_ts;
        if (backup_is_base(coverage) || continues)
            add_window(&windows, (struct backup_window){start_ts(coverage), reach_ts});
    }
    return windows;
}

static struct backup_windows intersect_take(struct backup_windows a, struct backup_windows b) {
    struct backup_windows both = {0};
    for (size_t i = 0, j = 0; i < a.count && j < b.count;) {
        struct backup_window common = {max_u64(a.items[i].first_ts, b.items[j].first_ts),
                                       min_u64(a.items[i].last_ts, b.items[j].last_ts)};
        if (common.first_ts <= common.last_ts) add_window(&both, common);
        i += a.items[i].last_ts == common.last_ts;
        j += b.items[j].last_ts == common.last_ts;
    }
    memory_free(a.items);
    memory_free(b.items);
    return both;
}

struct backup_windows backup_catalog_windows(const struct backup_catalog *catalog) {
    struct backup_windows windows = {0};
    add_window(&windows, (struct backup_window){1, UINT64_MAX});
    struct sweep sweep = sweep_make(catalog);
    while (windows.count > 0 && sweep_next(&sweep))
        windows = intersect_take(windows, segment_windows(&sweep));
    sweep_done(&sweep);
    return windows;
}

uint64_t backup_catalog_newest_moment(const struct backup_catalog *catalog) {
    struct backup_windows windows = backup_catalog_windows(catalog);
    uint64_t ts = windows.count ? windows.items[windows.count - 1].last_ts : 0;
    memory_free(windows.items);
    return ts;
}

static struct backup_chain segment_chain(const struct sweep *sweep, uint64_t at_ts) {
    struct backup_chain chain = {0};
    uint64_t reach_ts = 0; /* of all that have started */
    for (size_t i = 0; i < sweep->active_count; i++) {
        const struct backup_coverage *coverage = &sweep->active[i];
        if (backup_is_base(coverage)) {
            if (coverage->until_ts > at_ts) continue;
            chain.base_ts = coverage->until_ts;
        }
        reach_ts = max_u64(reach_ts, coverage->until_ts);
        if (coverage->after_ts <= chain.reach_ts) chain.reach_ts = reach_ts;
    }
    return chain;
}

struct backup_chains backup_catalog_chains(const struct backup_catalog *catalog, uint64_t at_ts) {
    struct backup_chains chains = {0};
    struct sweep sweep = sweep_make(catalog);
    while (sweep_next(&sweep)) {
        struct backup_chain chain = segment_chain(&sweep, at_ts);
        struct backup_chain *last = chains.count ? &chains.items[chains.count - 1] : NULL;
        if (last && last->base_ts == chain.base_ts && last->reach_ts == chain.reach_ts) continue;
        if (last) last->end = chain.begin = arena_copy(&chains.keys, sweep.begin);
        MEMORY_RESERVE(chains.items, chains.cap, chains.count + 1);
        chains.items[chains.count++] = chain;
    }
    sweep_done(&sweep);
    return chains;
}

const struct backup_chain *backup_chains_find(const struct backup_chains *chains,
                                              struct slice key) {
    size_t low = 0, high = chains->count - 1;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (slice_compare(key, chains->items[middle].end) < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return &chains->items[low];
}

void backup_chains_done(struct backup_chains *chains) {
    memory_free(chains->items);
    arena_done(&chains->keys);
    *chains = (struct backup_chains){0};
}
