/* Keeps long scans from displacing the engine's cached blocks.
 *
 * A *pass* is a chain of pages, each of which begins where the last one ended. It may fill an
 * eighth of the cache, and whatever room is free. Its further pages bypass the cache. Only pages
 * from the disk pool count, so each repetition of a scan caches another part of it. That does not
 * hold where the pool also reads cached pages: ahead of a long scan, or beside writers.
 *
 * A chain breaks where other nodes serve the ranges in between. So the pages that continue a chain
 * are also added up by their snapshot. The first page of a chain is always cached.
 *
 * The sums are hints: a collision or a race loses one, which lets a pass fill its share again. */
#include "range/caches/caches.h"

#include "base/containers/hashmap.h"
#include "base/memory.h"
#include "base/numbers.h"

#define SLOTS 1024U
#define PASS_SHARE 8U
#define FREE_SHARE 4U /* the cache has room while more than this is free */
#define TAG_MASK (~(uint64_t)UINT32_MAX)

struct range_passes {
    struct storage_engine *engine;
    _Atomic uint64_t slots[SLOTS]; /* the upper half of a hash, and the steps read from the disk */
};

struct range_passes *range_passes_new(struct storage_engine *engine) {
    struct range_passes *passes = MEMORY_NEW(struct range_passes);
    passes->engine = engine;
    return passes;
}

void range_passes_free(struct range_passes *passes) {
    memory_free(passes);
}

static uint64_t steps_of(const struct range_passes *passes, uint64_t hash) {
    const uint64_t slot = atomic_load(&passes->slots[hash % SLOTS]);
    return (slot & TAG_MASK) == (hash & TAG_MASK) ? slot & ~TAG_MASK : 0;
}

static void set_steps(struct range_passes *passes, uint64_t hash, uint64_t steps) {
    atomic_store(&passes->slots[hash % SLOTS], (hash & TAG_MASK) | min_u64(steps, UINT32_MAX));
}

static uint64_t snapshot_hash(uint64_t at) {
    return bytesmap_hash(slice_make(&at, sizeof(at)));
}

bool range_passes_bypass_cache(const struct range_passes *passes, struct range_pass_page page) {
    uint64_t steps = steps_of(passes, bytesmap_hash(page.from));
    if (steps == 0) return false;
    if (page.at > 0) steps = max_u64(steps, steps_of(passes, snapshot_hash(page.at)));
    const struct storage_cache_use cache = storage_cache_use(passes->engine);
    return steps * MVCC_STEP_BYTES > cache.capacity_bytes / PASS_SHARE &&
           cache.used_bytes > cache.capacity_bytes - cache.capacity_bytes / FREE_SHARE;
}

void range_passes_note(struct range_passes *passes, struct range_pass_page page, struct slice next,
                       uint64_t disk_steps) {
    const uint64_t from = bytesmap_hash(page.from);
    const uint64_t before = steps_of(passes, from);
    if (before > 0) {
        set_steps(passes, from, 0); /* a later scan from there begins anew */
        const uint64_t snapshot = snapshot_hash(page.at);
        if (page.at > 0) set_steps(passes, snapshot, steps_of(passes, snapshot) + disk_steps);
    }
    if (next.len > 0 && before + disk_steps > 0)
        set_steps(passes, bytesmap_hash(next), before + disk_steps);
}
