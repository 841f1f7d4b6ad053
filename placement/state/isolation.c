#include "placement/state/isolation.h"

#include "base/assert.h"
#include "base/memory.h"
#include "placement/limits.h"

void placement_isolations_done(struct placement_isolations *list) {
    for (uint32_t i = 0; i < list->count; i++) {
        buf_done(&list->items[i].prefix);
        buf_done(&list->items[i].end);
    }
    memory_free(list->items);
    *list = (struct placement_isolations){0};
}

bool placement_isolation_is_valid(struct slice prefix) {
    struct buf end = {0};
    const bool has_end = buf_assign_prefix_end(&end, prefix);
    buf_done(&end);
    return has_end && prefix.len <= PLACEMENT_KEY_BYTES_MAX;
}

static struct slice prefix_at(const struct placement_isolations *list, uint32_t at) {
    return slice_from_buf(&list->items[at].prefix);
}

/* The first one that ends after the key; `count`: none does. */
static uint32_t first_after(const struct placement_isolations *list, struct slice key) {
    uint32_t at = 0;
    while (at < list->count && slice_compare(slice_from_buf(&list->items[at].end), key) <= 0)
        at++;
    return at;
}

const struct placement_isolation *
placement_isolations_overlap(const struct placement_isolations *list, struct slice prefix) {
    const uint32_t at = first_after(list, prefix);
    if (at == list->count) return NULL;
    const struct slice other = prefix_at(list, at);
    return slice_has_prefix(prefix, other) || slice_has_prefix(other, prefix) ? &list->items[at]
                                                                              : NULL;
}

enum status placement_isolations_add(struct placement_isolations *list, struct slice prefix) {
    const uint32_t at = first_after(list, prefix);
    if (placement_isolations_overlap(list, prefix))
        return slice_equal(prefix_at(list, at), prefix) ? STATUS_OK : STATUS_MISMATCH;
    if (list->count == PLACEMENT_ISOLATIONS_MAX) return STATUS_TOO_LARGE;
    list->items = memory_realloc(list->items, (list->count + 1) * sizeof(list->items[0]));
    memmove(&list->items[at + 1], &list->items[at], (list->count - at) * sizeof(list->items[0]));
    list->items[at] = (struct placement_isolation){.prefix = buf_from_slice(prefix)};
    ASSERT(buf_assign_prefix_end(&list->items[at].end, prefix));
    list->count++;
    return STATUS_OK;
}

enum status placement_isolations_remove(struct placement_isolations *list, struct slice prefix) {
    const uint32_t at = first_after(list, prefix);
    if (at == list->count || !slice_equal(prefix_at(list, at), prefix)) return STATUS_NOT_FOUND;
    buf_done(&list->items[at].prefix);
    buf_done(&list->items[at].end);
    list->count--;
    memmove(&list->items[at], &list->items[at + 1], (list->count - at) * sizeof(list->items[0]));
    return STATUS_OK;
}

uint32_t placement_isolations_number(const struct placement_isolations *list, struct slice key) {
    const uint32_t at = first_after(list, key);
    return at < list->count && slice_has_prefix(key, prefix_at(list, at)) ? at + 1 : 0;
}

struct slice placement_isolations_border(const struct placement_isolations *list,
                                         struct slice key) {
    const uint32_t at = first_after(list, key);
    if (at == list->count) return SLICE_EMPTY;
    return slice_has_prefix(key, prefix_at(list, at)) ? slice_from_buf(&list->items[at].end)
                                                      : prefix_at(list, at);
}

uint64_t placement_isolations_stamp(const struct placement_isolations *list) {
    uint64_t stamp = 0;
    for (uint32_t i = 0; i < list->count; i++)
        stamp = checksum64_seeded(prefix_at(list, i), stamp) | 1;
    return stamp;
}

void placement_isolations_encode(struct buf *out, const struct placement_isolations *list) {
    ASSERT_CMP(list->count, >, 0);
    encode_varint(out, list->count);
    for (uint32_t i = 0; i < list->count; i++)
        encode_bytes(out, prefix_at(list, i));
}

void placement_isolations_decode(struct decoder *in, struct placement_isolations *list) {
    const uint64_t count = decode_varint(in);
    if (count == 0) in->failed = true;
    for (uint64_t i = 0; i < count && !in->failed; i++) {
        const struct slice prefix = decode_bytes(in);
        if (!placement_isolation_is_valid(prefix) || placement_isolations_overlap(list, prefix) ||
            placement_isolations_add(list, prefix))
            in->failed = true;
    }
}

void placement_isolations_check(const struct placement_isolations *list) {
    ASSERT_CMP(list->count, <=, PLACEMENT_ISOLATIONS_MAX);
    for (uint32_t i = 1; i < list->count; i++)
        ASSERT(slice_compare(slice_from_buf(&list->items[i - 1].end), prefix_at(list, i)) <= 0);
}
