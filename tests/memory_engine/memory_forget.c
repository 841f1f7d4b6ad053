/* Forgetting in memory: what compactions do to the tables of the real engine, at moments that a
 * seed decides. Like those it looks only at what is durable, and not at snapshots. */
#include "base/memory.h"
#include "storage/mvcc.h"
#include "tests/memory_engine/memory_internal.h"

#define LOOK_ONE_WRITE_IN 4u
#define ROWS_PER_LOOK_MAX 64u
#define SEED 0xf0e6e7u

void memory_forgetting_init(struct memory_forgetting *forgetting) {
    *forgetting = (struct memory_forgetting){0};
    storage_forget_map_init(&forgetting->map);
    prng_init(&forgetting->prng, SEED);
}

void memory_forgetting_done(struct memory_forgetting *forgetting) {
    storage_forget_map_done(&forgetting->map);
    for (int family = 0; family < STORAGE_FAMILY_COUNT; family++)
        buf_done(&forgetting->from[family]);
}

void memory_engine_seed(struct storage_engine *base, uint64_t seed) {
    struct memory_engine *engine = memory_engine_of(base);
    memory_lock(engine);
    prng_init(&engine->forgetting.prng, seed);
    memory_unlock(engine);
}

/* Only what is durable is in a table that could be rewritten. */
static bool is_settled(const struct memory_engine *engine, const struct memory_node *node) {
    return !node->newest->deleted && node->newest->sequence <= engine->synced;
}

/* Looks at `most` rows from `from` on, below `end` (empty: no end); returns where it stopped. */
static const struct memory_node *forget_rows(struct memory_engine *engine,
                                             enum storage_family family, struct slice from,
                                             struct slice end, size_t most) {
    struct memory_table *table = &engine->tables[family];
    struct storage_forget_judge judge;
    storage_forget_judge_init(&judge, &engine->forgetting.map, family);
    struct memory_node *node = memory_table_first_from(table, from);
    for (size_t i = 0; node && i < most; i++, node = memory_table_next(node)) {
        struct slice key = memory_node_key(node);
        if (end.len > 0 && slice_compare(key, end) >= 0) break;
        if (!is_settled(engine, node)) continue;
        struct slice value = slice_make(node->newest->data, node->newest->len);
        if (storage_forget_judge_drops(&judge, key, value)) memory_table_drop(table, node);
    }
    storage_forget_judge_done(&judge);
    return node;
}

static void look(struct memory_engine *engine, enum storage_family family) {
    struct memory_forgetting *forgetting = &engine->forgetting;
    if (forgetting->open_iterators[family] > 0) return;
    struct buf *from = &forgetting->from[family];
    size_t most = 1 + prng_below(&forgetting->prng, ROWS_PER_LOOK_MAX);
    const struct memory_node *next =
        forget_rows(engine, family, slice_from_buf(from), SLICE_EMPTY, most);
    buf_assign(from, next ? memory_node_key(next) : SLICE_EMPTY);
}

void memory_forget_now_and_then(struct memory_engine *engine) {
    struct memory_forgetting *forgetting = &engine->forgetting;
    if (!forgetting->wanted || prng_below(&forgetting->prng, LOOK_ONE_WRITE_IN) != 0) return;
    look(engine, STORAGE_DATA);
    look(engine, STORAGE_META);
}

void memory_set_safe_point(struct storage_engine *base, struct slice start, struct slice end,
                           struct storage_safe_point point) {
    struct memory_engine *engine = memory_engine_of(base);
    storage_forget_map_set(&engine->forgetting.map, start, end, point);
    memory_lock(engine);
    engine->forgetting.wanted = true;
    memory_unlock(engine);
}

uint32_t memory_engine_reclaims(struct storage_engine *base, enum storage_family family) {
    struct memory_engine *engine = memory_engine_of(base);
    memory_lock(engine);
    uint32_t count = engine->forgetting.reclaims[family];
    memory_unlock(engine);
    return count;
}

enum status memory_reclaim(struct storage_engine *base, const struct storage_span *span) {
    struct memory_engine *engine = memory_engine_of(base);
    memory_lock(engine);
    engine->forgetting.reclaims[span->family]++;
    bool busy = engine->forgetting.open_iterators[span->family] > 0;
    if (!busy) /* all of the span: nowhere to go on */
        (void)forget_rows(engine, span->family, span->begin, span->end, SIZE_MAX);
    memory_unlock(engine);
    return busy ? STATUS_BUSY : STATUS_OK;
}

/* ---- erasures, which are over when they have begun ---- */

static enum status purge(struct storage_engine *base, const struct storage_erasure *erasure) {
    struct memory_engine *engine = memory_engine_of(base);
    memory_lock(engine);
    enum status status = memory_sync(engine);
    memory_unlock(engine);
    if (status == STATUS_OK) status = memory_reclaim(base, &(struct storage_span){STORAGE_DATA});
    if (status == STATUS_OK) status = memory_reclaim(base, &(struct storage_span){STORAGE_META});
    return status;
}

enum status memory_erase_begin(struct storage_engine *base, const struct storage_erasure *erasure) {
    struct memory_engine *engine = memory_engine_of(base);
    const _Atomic bool stopping = false;
    const struct storage_erase_host host = {base, &engine->forgetting.map, &stopping, purge};
    struct storage_erase_result result;
    if (storage_erase_run(&host, erasure, &result) == STATUS_BUSY) return STATUS_BUSY;
    memory_lock(engine);
    engine->forgetting.erasure_id = erasure->id;
    engine->forgetting.erased = result;
    memory_unlock(engine);
    return STATUS_OK;
}

void memory_erase_result(struct storage_engine *base, uint64_t id,
                         struct storage_erase_result *ret_result) {
    struct memory_engine *engine = memory_engine_of(base);
    memory_lock(engine);
    if (engine->forgetting.erasure_id == id) *ret_result = engine->forgetting.erased;
    memory_unlock(engine);
}
