/* Bulk installation: one synced write, here. */
#include "base/memory.h"
#include "tests/memory_engine/memory_internal.h"

struct memory_ingest {
    struct storage_ingest base;
    struct memory_engine *engine;
    struct memory_batch *cleared, *added;
    bool spoilt;                /* as it was last placed */
    struct storage_table table; /* with a number: it is kept */
    struct list_node in_kept;
};

static void release(struct memory_ingest *ingest) {
    memory_batch_free(&ingest->cleared->base);
    memory_batch_free(&ingest->added->base);
    memory_free(ingest);
}

static struct memory_ingest *find_kept(struct memory_engine *engine, struct storage_table table) {
    LIST_FOR_EACH (node, &engine->kept) {
        struct memory_ingest *ingest = CONTAINER_OF(node, struct memory_ingest, in_kept);
        if (ingest->table.owner == table.owner &&
            (table.number == 0 || ingest->table.number == table.number))
            return ingest;
    }
    return NULL;
}

enum status memory_ingest_new(struct storage_engine *base, struct storage_ingest **ret_ingest) {
    struct memory_engine *engine = memory_engine_of(base);
    memory_lock(engine);
    enum status status = engine->write_failure;
    if (status == STATUS_OK) engine->open_ingests++;
    memory_unlock(engine);
    if (status != STATUS_OK) return status;
    struct memory_ingest *ingest = MEMORY_NEW(struct memory_ingest);
    ingest->base.ops = base->ops;
    ingest->engine = engine;
    ingest->cleared = memory_batch_of(memory_batch_new(base));
    ingest->added = memory_batch_of(memory_batch_new(base));
    *ret_ingest = &ingest->base;
    return STATUS_OK;
}

enum status memory_ingest_add(struct storage_ingest *base, enum storage_family family,
                              struct slice key, struct slice value) {
    struct memory_ingest *ingest = CONTAINER_OF(base, struct memory_ingest, base);
    memory_lock(ingest->engine);
    enum status status = memory_take_fault(
        ingest->engine, MEMORY_ENGINE_WRITE); /* the staging file may fail as well */
    memory_unlock(ingest->engine);
    if (status == STATUS_OK) memory_batch_put(&ingest->added->base, family, key, value);
    return status;
}

static void check_added_in_spans(const struct memory_batch *added, const struct storage_span *spans,
                                 size_t span_count) {
    const uint8_t *at = added->operations.data;
    for (size_t i = 0; i < added->count; i++) {
        struct memory_operation operation;
        memcpy(&operation, at, sizeof(operation));
        struct slice key = slice_make(at + sizeof(operation), operation.key_len);
        at = key.data + key.len + operation.value_len;
        bool inside = false;
        for (size_t j = 0; j < span_count && !inside; j++)
            inside = operation.family == (uint8_t)spans[j].family &&
                     memory_span_contains(&spans[j], key);
        ASSERT(inside);
    }
}

enum status memory_ingest_prepare(struct storage_ingest *base, const struct storage_span *spans,
                                  size_t span_count) {
    struct memory_ingest *ingest = CONTAINER_OF(base, struct memory_ingest, base);
    if (span_count > 0) check_added_in_spans(ingest->added, spans, span_count);
    for (size_t i = 0; i < span_count; i++)
        memory_batch_delete_range(&ingest->cleared->base, spans[i].family, spans[i].begin,
                                  spans[i].end);
    memory_lock(ingest->engine);
    enum status status = memory_take_fault(ingest->engine, MEMORY_ENGINE_WRITE);
    memory_unlock(ingest->engine);
    return status;
}

void memory_engine_spoil(struct storage_engine *base, enum memory_engine_spoiling how,
                         uint64_t pattern) {
    struct memory_engine *engine = memory_engine_of(base);
    memory_lock(engine);
    engine->spoiling = how;
    engine->spoil_pattern = pattern;
    memory_unlock(engine);
}

static bool suffers(const struct memory_ingest *ingest, enum memory_engine_spoiling how) {
    return ingest->spoilt && ingest->engine->spoiling == how;
}

static void place(struct memory_ingest *ingest) {
    struct memory_engine *engine = ingest->engine;
    ingest->spoilt = engine->spoil_pattern & 1;
    engine->spoil_pattern >>= 1;
    if (!suffers(ingest, MEMORY_ENGINE_KEEPS_OLD_ROWS)) memory_apply(engine, ingest->cleared);
    if (!suffers(ingest, MEMORY_ENGINE_LOSES_ALL)) memory_apply(engine, ingest->added);
    if (!ingest->base.any) return;
    struct memory_table *table = &engine->tables[ingest->base.last_family];
    struct slice last = slice_from_buf(&ingest->base.last_key);
    if (suffers(ingest, MEMORY_ENGINE_LOSES_LAST_ROW))
        memory_table_delete(table, last, engine->sequence);
    if (suffers(ingest, MEMORY_ENGINE_CHANGES_LAST_VALUE))
        memory_table_put(table, last, SLICE_LITERAL("\1spoilt"), engine->sequence);
}

/* A compaction may come before each check. */
static enum status place_until_accepted(struct memory_ingest *ingest) {
    for (;;) {
        memory_forget_now_and_then(ingest->engine);
        memory_unlock(ingest->engine);
        enum status status = ingest->base.check(ingest->base.check_ctx);
        memory_lock(ingest->engine);
        if (status != STATUS_MISMATCH) return status;
        place(ingest);
    }
}

enum status memory_ingest_install(struct storage_ingest *base, struct storage_batch *batch) {
    struct memory_ingest *ingest = CONTAINER_OF(base, struct memory_ingest, base);
    struct memory_engine *engine = ingest->engine;
    memory_lock(engine);
    enum status status = memory_begin_write(engine);
    if (status == STATUS_OK) {
        place(ingest);
        memory_apply(engine, memory_batch_of(batch));
        status = memory_sync(engine);
        const uint32_t cold_per_mille = engine->cache.cold_per_mille;
        if (base->expects_batch) engine->cache.cold_per_mille = 0; /* it is in the page cache */
        if (status == STATUS_OK && base->check) status = place_until_accepted(ingest);
        engine->cache.cold_per_mille = cold_per_mille;
        if (status != STATUS_OK) engine->write_failure = status;
        /* The real engine does this when it is opened again. */
        if (status != STATUS_OK && ingest->spoilt) place(ingest);
        memory_prune(engine);
    }
    memory_unlock(engine);
    return status;
}

void memory_ingest_free(struct storage_ingest *base) {
    struct memory_ingest *ingest = CONTAINER_OF(base, struct memory_ingest, base);
    memory_lock(ingest->engine);
    ingest->engine->open_ingests--;
    bool is_kept = ingest->table.number > 0 && base->prepared;
    base->any = false; /* its last key is gone */
    if (is_kept) list_push_back(&ingest->engine->kept, &ingest->in_kept);
    memory_unlock(ingest->engine);
    if (!is_kept) release(ingest);
}

enum status memory_ingest_keep(struct storage_ingest *base, struct storage_table table,
                               bool is_plain) {
    struct memory_ingest *ingest = CONTAINER_OF(base, struct memory_ingest, base);
    memory_lock(ingest->engine);
    bool is_free = !find_kept(ingest->engine, table);
    memory_unlock(ingest->engine);
    if (is_free) ingest->table = table;
    return is_free ? STATUS_OK : STATUS_EXISTS;
}

enum status memory_kept_install(struct storage_engine *base, struct storage_table table) {
    struct memory_engine *engine = memory_engine_of(base);
    memory_lock(engine);
    struct memory_ingest *ingest = find_kept(engine, table);
    memory_unlock(engine);
    if (!ingest) return STATUS_NOT_FOUND;
    struct storage_batch *nothing = memory_batch_new(base);
    enum status status = memory_ingest_install(&ingest->base, nothing);
    memory_batch_free(nothing);
    return status;
}

void memory_kept_drop(struct storage_engine *base, struct storage_table table) {
    struct memory_engine *engine = memory_engine_of(base);
    memory_lock(engine);
    for (struct memory_ingest *ingest; (ingest = find_kept(engine, table));) {
        list_remove(&ingest->in_kept);
        release(ingest);
    }
    memory_unlock(engine);
}

size_t memory_engine_kept_tables(struct storage_engine *base) {
    struct memory_engine *engine = memory_engine_of(base);
    memory_lock(engine);
    size_t count = 0;
    LIST_FOR_EACH (node, &engine->kept)
        count++;
    memory_unlock(engine);
    return count;
}

void memory_kept_done(struct memory_engine *engine) {
    for (struct list_node *node; (node = list_pop_front(&engine->kept));)
        release(CONTAINER_OF(node, struct memory_ingest, in_kept));
}
