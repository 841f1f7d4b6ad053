#include "txn/locks/open_parts.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "txn/locks/lock_table.h"

static struct slice name_of(struct txn_short_key key, const struct txn_id *id, struct buf *name) {
    buf_clear(name);
    buf_append(name, slice_make(id->bytes, sizeof(id->bytes)));
    encode_u8(name, key.prefixed);
    buf_append(name, key.rest);
    return slice_from_buf(name);
}

struct txn_open_part *txn_open_part_find(struct txn_locks *locks, struct slice key,
                                         const struct txn_id *id, struct buf *scratch) {
    struct slice name = name_of(txn_key_shorten(key), id, scratch);
    mutex_lock(&locks->mutex);
    struct bytesmap_node *node = bytesmap_get(&locks->parts, name);
    mutex_unlock(&locks->mutex);
    return node ? CONTAINER_OF(node, struct txn_open_part, by_name) : NULL;
}

struct txn_open_part *txn_open_part_new(struct txn_locks *locks, struct slice key,
                                        const struct txn_id *id) {
    struct txn_short_key stripped = txn_key_shorten(key);
    struct buf name = {0};
    size_t len = name_of(stripped, id, &name).len;
    struct txn_open_part *part = memory_alloc(sizeof(*part) + len);
    *part = (struct txn_open_part){.id = *id, .key = stripped};
    memcpy(part->name, name.data, len);
    part->key.rest.data = part->name + len - stripped.rest.len;
    buf_done(&name);
    mutex_lock(&locks->mutex);
    bytesmap_put(&locks->parts, &part->by_name, slice_make(part->name, len));
    mutex_unlock(&locks->mutex);
    return part;
}

void txn_open_part_free(struct txn_locks *locks, struct txn_open_part *part) {
    ASSERT(!part->changed);
    mutex_lock(&locks->mutex);
    while (part->lock_count > 0)
        txn_lock_entry_free(locks, entry_of(part->locks[0]));
    ASSERT(bytesmap_remove(&locks->parts, part->by_name.key));
    mutex_unlock(&locks->mutex);
    buf_done(&part->hashed.first_bytes);
    buf_done(&part->record);
    memory_free(part->locks);
    memory_free(part);
}

void txn_open_parts_list(struct txn_locks *locks, struct slice start, struct slice end,
                         struct buf *out) {
    mutex_lock(&locks->mutex);
    for (struct bytesmap_node *node = NULL; (node = bytesmap_next(&locks->parts, node));) {
        const struct txn_open_part *part = CONTAINER_OF(node, struct txn_open_part, by_name);
        if (compare_key(part->key, start) >= 0 && (end.len == 0 || compare_key(part->key, end) < 0))
            buf_append(out, slice_make((const void *)&part, sizeof(const struct txn_open_part *)));
    }
    mutex_unlock(&locks->mutex);
}

void txn_open_part_add(struct txn_locks *locks, struct txn_open_part *part,
                       const struct txn_lock *lock) {
    struct lock_entry *entry = txn_lock_entry_new(locks, lock, part);
    MEMORY_RESERVE(part->locks, part->lock_cap, part->lock_count + 1);
    entry->slot = (uint32_t)part->lock_count;
    part->locks[part->lock_count++] = &entry->lock;
}

void txn_open_part_publish(struct txn_locks *locks, struct txn_open_part *part, size_t first_slot) {
    if (first_slot == part->lock_count) return;
    mutex_lock(&locks->mutex);
    txn_locks_sort_part(locks, part);
    if (first_slot > 0 || !txn_hashed_add(locks, part))
        for (size_t slot = first_slot; slot < part->lock_count; slot++)
            txn_lock_entry_sort(locks, entry_of(part->locks[slot]));
    mutex_unlock(&locks->mutex);
}

void txn_open_part_unpack(struct txn_locks *locks, struct txn_open_part *part) {
    mutex_lock(&locks->mutex);
    txn_locks_sort_part(locks, part);
    while (part->lock_count > 0)
        entry_of(part->locks[--part->lock_count])->part = NULL;
    mutex_unlock(&locks->mutex);
}
