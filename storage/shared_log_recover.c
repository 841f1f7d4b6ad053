/* Turns the records of all shared logs into rows of their own, in one batch. */
#include "storage/shared_log.h"

#include "base/codec.h"
#include "base/containers/arena.h"
#include "base/containers/hashmap.h"
#include "storage/shared_log_rows.h"

struct member {
    struct idmap_node by_group;
    struct raft_log log;
    uint8_t id;
    uint64_t position;
};

struct recovery {
    struct storage_engine *engine;
    struct storage_batch *batch;
    struct arena arena;
    struct idmap members;
};

struct row {
    struct decoder key; /* behind the prefix */
    struct decoder value;
};

static enum status take_marker(struct recovery *recovery, struct row *row) {
    struct member *member = ARENA_NEW_ARRAY(&recovery->arena, struct member, 1);
    uint64_t group = decode_u64_be(&row->key);
    uint8_t version = decode_u8(&row->value);
    if (!row->value.failed && version != SHARED_LOG_VERSION) return STATUS_UNSUPPORTED;
    *member = (struct member){.id = decode_u8(&row->value)};
    member->position = decode_u64(&row->value);
    if (!decoder_finished(&row->key) || !decoder_finished(&row->value)) return STATUS_CORRUPTION;
    idmap_put(&recovery->members, &member->by_group, group);
    return raft_log_open(&member->log, recovery->engine, group);
}

static enum status take_records(struct recovery *recovery, struct row *row) {
    uint8_t id = decode_u8(&row->key);
    uint64_t end = decode_u64_be(&row->key) + decoder_left(&row->value);
    if (!decoder_finished(&row->key)) return STATUS_CORRUPTION;
    while (decoder_left(&row->value) > 0) {
        uint64_t position = end - decoder_left(&row->value);
        struct idmap_node *node = idmap_get(&recovery->members, decode_varint(&row->value));
        uint64_t index = decode_varint(&row->value);
        struct slice entry = decode_bytes(&row->value);
        if (row->value.failed || index == UINT64_MAX) return STATUS_CORRUPTION;
        if (!node) continue;
        struct member *member = CONTAINER_OF(node, struct member, by_group);
        if (member->id != id || position < member->position) continue; /* S1 */
        if (index <= member->log.last_index) continue; /* it is cut, or has its row already */
        if (index != member->log.last_index + 1) return STATUS_CORRUPTION;
        raft_log_append(&member->log, recovery->batch, index, entry);
    }
    return STATUS_OK;
}

/* Hands each row with the prefix to `take`, and deletes it. */
static enum status take_rows(struct recovery *recovery, struct slice prefix, struct slice end,
                             enum status (*take)(struct recovery *recovery, struct row *row)) {
    struct storage_iterator *iterator =
        storage_iterator_new(recovery->engine, NULL, STORAGE_RAFT, prefix, end);
    enum status status = STATUS_OK;
    storage_iterator_seek_first(iterator);
    while (status == STATUS_OK && storage_iterator_valid(iterator)) {
        struct slice key = storage_iterator_key(iterator);
        struct row row = {decoder_make(key), decoder_make(storage_iterator_value(iterator))};
        (void)decode_fixed(&row.key, prefix.len); /* the bounds have checked it */
        status = take(recovery, &row);
        storage_batch_delete(recovery->batch, STORAGE_RAFT, key);
        storage_iterator_next(iterator);
    }
    if (status == STATUS_OK) status = storage_iterator_status(iterator);
    storage_iterator_free(iterator);
    return status;
}

enum status shared_log_recover(struct storage_engine *engine) {
    struct recovery recovery = {.engine = engine, .batch = storage_batch_new(engine)};
    arena_init(&recovery.arena, 0);
    enum status status = take_rows(&recovery, SLICE_LITERAL(SHARED_LOG_MARKERS_BEGIN),
                                   SLICE_LITERAL(SHARED_LOG_MARKERS_END), take_marker);
    if (status == STATUS_OK)
        status = take_rows(&recovery, SLICE_LITERAL(SHARED_LOG_ROWS_BEGIN),
                           SLICE_LITERAL(SHARED_LOG_ROWS_END), take_records);
    if (status == STATUS_OK && storage_batch_count(recovery.batch) > 0)
        status = storage_write(engine, recovery.batch, STORAGE_BUFFERED);
    idmap_done(&recovery.members);
    arena_done(&recovery.arena);
    storage_batch_free(recovery.batch);
    return status;
}
