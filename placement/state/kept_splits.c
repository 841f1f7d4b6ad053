#include "placement/state/kept_splits.h"

#include "base/assert.h"
#include "base/memory.h"
#include "placement/limits.h"

void placement_kept_splits_done(struct placement_kept_splits *list) {
    for (uint32_t i = 0; i < list->count; i++)
        buf_done(&list->items[i].key);
    memory_free(list->items);
    *list = (struct placement_kept_splits){0};
}

bool placement_kept_split_is_valid(struct slice key) {
    return key.len > 0 && key.len <= PLACEMENT_KEY_BYTES_MAX;
}

/* Where the key is, or would be. */
static uint32_t position_of(const struct placement_kept_splits *list, struct slice key) {
    uint32_t low = 0;
    uint32_t high = list->count;
    while (low < high) {
        const uint32_t middle = low + ((high - low) / 2);
        if (slice_compare(slice_from_buf(&list->items[middle].key), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The key is not in the list. False: the list is full. */
static bool insert(struct placement_kept_splits *list, struct slice key, uint64_t until_ms) {
    if (list->count == PLACEMENT_KEPT_SPLITS_MAX ||
        list->key_bytes + key.len > PLACEMENT_KEPT_SPLITS_BYTES_MAX)
        return false;
    const uint32_t at = position_of(list, key);
    list->items = memory_realloc(list->items, (list->count + 1) * sizeof(list->items[0]));
    memmove(&list->items[at + 1], &list->items[at], (list->count - at) * sizeof(list->items[0]));
    list->items[at] = (struct placement_kept_split){buf_from_slice(key), until_ms};
    list->count++;
    list->key_bytes += key.len;
    return true;
}

enum status placement_kept_splits_change(struct placement_kept_splits *list,
                                         const struct placement_split_change *change) {
    ASSERT(placement_kept_split_is_valid(change->key));
    uint32_t left = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        struct placement_kept_split *item = &list->items[i];
        if (item->until_ms > change->now_ms &&
            !slice_equal(slice_from_buf(&item->key), change->key)) {
            list->items[left++] = *item;
            continue;
        }
        list->key_bytes -= item->key.len;
        buf_done(&item->key);
    }
    list->count = left;
    if (change->until_ms <= change->now_ms) return STATUS_OK;
    return insert(list, change->key, change->until_ms) ? STATUS_OK : STATUS_TOO_LARGE;
}

uint64_t placement_kept_splits_rest_ms(const struct placement_kept_splits *list, struct slice key,
                                       uint64_t now_ms) {
    const uint32_t at = position_of(list, key);
    if (at == list->count || !slice_equal(slice_from_buf(&list->items[at].key), key)) return 0;
    return list->items[at].until_ms > now_ms ? list->items[at].until_ms - now_ms : 0;
}

bool placement_kept_splits_are_half_full(const struct placement_kept_splits *list,
                                         uint64_t now_ms) {
    uint64_t count = 0;
    uint64_t key_bytes = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        if (list->items[i].until_ms <= now_ms) continue;
        count++;
        key_bytes += list->items[i].key.len;
    }
    return 2 * count >= PLACEMENT_KEPT_SPLITS_MAX ||
           2 * key_bytes >= PLACEMENT_KEPT_SPLITS_BYTES_MAX;
}

void placement_kept_splits_encode(struct buf *out, const struct placement_kept_splits *list) {
    ASSERT_CMP(list->count, >, 0);
    encode_varint(out, list->count);
    for (uint32_t i = 0; i < list->count; i++) {
        encode_bytes(out, slice_from_buf(&list->items[i].key));
        encode_varint(out, list->items[i].until_ms);
    }
}

void placement_kept_splits_decode(struct decoder *in, struct placement_kept_splits *list) {
    const uint64_t count = decode_varint(in);
    if (count == 0) in->failed = true;
    for (uint64_t i = 0; i < count && !in->failed; i++) {
        const struct slice key = decode_bytes(in);
        const uint64_t until_ms = decode_varint(in);
        if (!placement_kept_split_is_valid(key) || until_ms == 0 ||
            position_of(list, key) != list->count || !insert(list, key, until_ms))
            in->failed = true;
    }
}
