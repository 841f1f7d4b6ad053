/* The memory of the leaders' tables (read/table.h), which the engine's block cache lends them.
 *
 * While the block cache has room to spare, any row that is read may enter. After that, only a row
 * that has missed twice within a short time does, as the doorkeeper of TinyLFU has it (Einziger et
 * al., 2017). So one pass over all data displaces neither rows nor blocks. */
#include "range/caches/caches.h"

#include "base/assert.h"
#include "base/containers/hashmap.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "range/metrics.h"

#define STEPS 16U /* in which the loan reaches its most */
#define BYTES_PER_MARK 1024U
#define MARKS_MIN 64U
#define MARK_SHIFT 48U
#define PLENTY_SHARE 4U /* the block cache has room to spare while more than this is free */
#define SHORT_SHARE                                                                              \
    32U                /* while rows want to enter, the tables keep this part of their most free \
                        */
#define ENTRY_SHARE 8U /* no row or page takes more than this part of it */

struct range_row_room {
    _Atomic uint64_t used_bytes;
    _Atomic uint64_t lent_bytes;   /* by the block cache */
    _Atomic uint64_t most_bytes;   /* that it would lend */
    _Atomic uint64_t asked_bytes;  /* by the largest fill since the last plan */
    _Atomic uint64_t wanted_bytes; /* free, for the fills until the next one */
    _Atomic bool has_plenty;       /* of room, so that nothing would have to make way for a row */
    uint64_t step_bytes;
    /* Parts of the hashes of keys that have missed. Each stays until another takes its place. */
    size_t mark_count;
    _Atomic uint16_t marks[];
};

struct range_row_room *range_row_room_new(uint64_t most_bytes, bool is_lent) {
    const size_t mark_count = max_u64(most_bytes / BYTES_PER_MARK, MARKS_MIN);
    struct range_row_room *room = memory_zalloc(sizeof(*room) + mark_count * sizeof(*room->marks));
    room->most_bytes = most_bytes;
    room->lent_bytes = is_lent ? most_bytes : 0;
    room->step_bytes = max_u64(most_bytes / STEPS, 1);
    room->mark_count = mark_count;
    return room;
}

void range_row_room_free(struct range_row_room *room) {
    ASSERT_CMP(atomic_load(&room->used_bytes), ==, 0);
    memory_free(room);
}

/* ---- for the tables ---- */

bool range_row_room_has_plenty(const struct range_row_room *room) {
    return atomic_load_explicit(&room->has_plenty, memory_order_relaxed);
}

bool range_row_room_wants(struct range_row_room *room, struct slice key) {
    if (range_row_room_has_plenty(room)) return true;
    const uint64_t hash = bytesmap_hash(key);
    const uint16_t mark = (uint16_t)(hash >> MARK_SHIFT) | 1U;
    _Atomic uint16_t *place = &room->marks[hash % room->mark_count];
    if (atomic_load_explicit(place, memory_order_relaxed) == mark) return true;
    atomic_store_explicit(place, mark, memory_order_relaxed);
    return false;
}

bool range_row_room_fits(const struct range_row_room *room, uint64_t bytes) {
    const uint64_t most_bytes = atomic_load(&room->most_bytes);
    return bytes <= most_bytes / ENTRY_SHARE &&
           atomic_load(&room->used_bytes) + bytes <=
               min_u64(atomic_load(&room->lent_bytes), most_bytes);
}

bool range_row_room_has(struct range_row_room *room, uint64_t bytes) {
    if (bytes > atomic_load(&room->most_bytes) / ENTRY_SHARE) return false;
    if (atomic_load(&room->asked_bytes) < bytes) atomic_store(&room->asked_bytes, bytes);
    return range_row_room_fits(room, bytes);
}

void range_row_room_change(struct range_row_room *room, int64_t bytes) {
    if (bytes == 0) return;
    atomic_fetch_add(&room->used_bytes, (uint64_t)bytes);
    metric_add(&metric_range_newest_rows_bytes, bytes);
}

bool range_row_room_is_short(const struct range_row_room *room) {
    const uint64_t most_bytes = atomic_load(&room->most_bytes);
    const uint64_t wanted_bytes = atomic_load(&room->wanted_bytes);
    return atomic_load(&room->used_bytes) + wanted_bytes > most_bytes;
}

/* ---- for the lender ---- */

uint64_t range_row_room_plan(struct range_row_room *room, uint64_t most_bytes,
                             struct storage_engine *engine) {
    const uint64_t asked_bytes = atomic_exchange(&room->asked_bytes, 0);
    const uint64_t used_bytes = atomic_load(&room->used_bytes);
    const uint64_t lent_bytes = atomic_load(&room->lent_bytes);
    atomic_store(&room->most_bytes, most_bytes);
    atomic_store(&room->wanted_bytes,
                 asked_bytes > 0 ? max_u64(asked_bytes, most_bytes / SHORT_SHARE) : 0);
    if (asked_bytes > 0) {
        const struct storage_cache_use cache = storage_cache_use(engine);
        const uint64_t plenty_bytes = cache.capacity_bytes / PLENTY_SHARE;
        atomic_store(&room->has_plenty, cache.used_bytes + plenty_bytes < cache.capacity_bytes &&
                                            used_bytes + room->step_bytes < most_bytes);
    }
    const uint64_t needed_bytes = used_bytes + asked_bytes;
    if (needed_bytes == 0) return 0;
    const bool is_enough = needed_bytes + room->step_bytes / 2 <= lent_bytes;
    const bool is_lavish = needed_bytes + 2 * room->step_bytes < lent_bytes;
    const uint64_t planned = is_enough && !is_lavish ? lent_bytes : needed_bytes + room->step_bytes;
    return max_u64(min_u64(planned, most_bytes), used_bytes);
}

void range_row_room_set_lent(struct range_row_room *room, uint64_t bytes) {
    atomic_store(&room->lent_bytes, bytes);
}
