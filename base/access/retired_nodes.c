#include "base/access/retired_nodes.h"

#include "base/codec.h"
#include "base/memory.h"
#include "base/numbers.h"

/* The first entry whose hash is not below `name_hash`. */
static uint32_t position(const struct retired_nodes *retired, uint64_t name_hash) {
    uint32_t low = 0, high = retired->count;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (retired->items[middle].name_hash < name_hash)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void retired_nodes_add(struct retired_nodes *retired, struct retired_node node) {
    const uint32_t at = position(retired, node.name_hash);
    if (at < retired->count && retired->items[at].name_hash == node.name_hash) {
        retired->items[at].issued_s = max_u64(retired->items[at].issued_s, node.issued_s);
        return;
    }
    MEMORY_RESERVE(retired->items, retired->cap, retired->count + 1);
    memmove(&retired->items[at + 1], &retired->items[at], (retired->count - at) * sizeof(node));
    retired->items[at] = node;
    retired->count++;
}

bool retired_nodes_have(const struct retired_nodes *retired, struct slice name, int64_t issued_s) {
    if (retired->count == 0) return false;
    const uint64_t name_hash = checksum64(name);
    const uint32_t at = position(retired, name_hash);
    if (at == retired->count || retired->items[at].name_hash != name_hash) return false;
    return issued_s < 0 || (uint64_t)issued_s <= retired->items[at].issued_s;
}

uint64_t retired_nodes_checksum(const struct retired_nodes *retired) {
    if (retired->count == 0) return 0;
    return checksum64(slice_make(retired->items, retired->count * sizeof(*retired->items)));
}

void retired_nodes_assign(struct retired_nodes *to, const struct retired_nodes *from) {
    to->count = 0;
    for (uint32_t i = 0; i < from->count; i++)
        retired_nodes_add(to, from->items[i]);
}

void retired_nodes_done(struct retired_nodes *retired) {
    memory_free(retired->items);
    *retired = (struct retired_nodes){0};
}
