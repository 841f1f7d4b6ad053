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

const struct placement_isolation *
placement_isolations_overlap(const struct placement_isolations *list, struct slice prefix) {
    for (uint32_t i = 0; i < list->count; i++)
        if (slice_has_prefix(prefix, prefix_at(list, i)) ||
            slice_has_prefix(prefix_at(list, i), prefix))
            return &list->items[i];
    return NULL;
}

enum status placement_isolations_add(struct placement_isolations *list, struct slice prefix) {
    const struct placement_isolation *other = placement_isolations_overlap(list, prefix);
    if (other) return other->prefix.len == prefix.len ? STATUS_OK : STATUS_MISMATCH;
    if (list->count == PLACEMENT_ISOLATIONS_MAX) return STATUS_TOO_LARGE;
    list->items = memory_realloc(list->items, (list->count + 1) * sizeof(list->items[0]));
    struct placement_isolation *added = &list->items[list->count++];
    *added = (struct placement_isolation){.prefix = buf_from_slice(prefix)};
    ASSERT(buf_assign_prefix_end(&added->end, prefix));
    return STATUS_OK;
}

enum status placement_isolations_remove(struct placement_isolations *list, struct slice prefix) {
    const uint32_t number = placement_isolations_number(list, prefix);
    if (number == 0 || !slice_equal(prefix_at(list, number - 1), prefix)) return STATUS_NOT_FOUND;
    struct placement_isolation *removed = &list->items[number - 1];
    buf_done(&removed->prefix);
    buf_done(&removed->end);
    memmove(removed, removed + 1, (list->count - number) * sizeof(*removed));
    list->count--;
    return STATUS_OK;
}

uint32_t placement_isolations_number(const struct placement_isolations *list, struct slice key) {
    for (uint32_t i = 0; i < list->count; i++)
        if (slice_has_prefix(key, prefix_at(list, i))) return i + 1;
    return 0;
}

struct slice placement_isolations_border(const struct placement_isolations *list,
                                         struct slice key) {
    struct slice border = SLICE_EMPTY;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct slice prefix = prefix_at(list, i);
        if (slice_has_prefix(key, prefix)) return slice_from_buf(&list->items[i].end);
        if (slice_compare(prefix, key) > 0 &&
            (border.len == 0 || slice_compare(prefix, border) < 0))
            border = prefix;
    }
    return border;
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
    for (uint32_t i = 0; i < list->count; i++)
        ASSERT(placement_isolations_overlap(list, prefix_at(list, i)) == &list->items[i]);
}
