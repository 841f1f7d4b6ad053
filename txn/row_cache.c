#include "txn/row_cache.h"

#include "base/containers/list.h"
#include "base/memory.h"

struct row {
    struct bytesmap_node node;
    size_t value_len;
    uint8_t bytes[]; /* value ‖ key */
};

void txn_row_cache_clear(struct txn_row_cache *cache) {
    struct bytesmap_node *node = bytesmap_next(&cache->rows, NULL);
    while (node) {
        struct bytesmap_node *next = bytesmap_next(&cache->rows, node);
        memory_free(CONTAINER_OF(node, struct row, node));
        node = next;
    }
    bytesmap_done(&cache->rows);
    *cache = (struct txn_row_cache){0};
}

bool txn_row_cache_get(const struct txn_row_cache *cache, struct slice key,
                       struct slice *ret_value) {
    struct bytesmap_node *node = bytesmap_get(&cache->rows, key);
    if (!node) return false;
    const struct row *row = CONTAINER_OF(node, struct row, node);
    *ret_value = slice_make(row->bytes, row->value_len);
    return true;
}

void txn_row_cache_put(struct txn_row_cache *cache, struct slice key, struct slice value) {
    txn_row_cache_remove(cache, key);
    if (key.len + value.len > TXN_ROW_CACHE_ROW_BYTES_MAX) return;
    if (cache->rows.count == TXN_ROW_CACHE_ROWS_MAX) txn_row_cache_clear(cache);
    struct row *row = memory_alloc(sizeof(*row) + value.len + key.len);
    row->value_len = value.len;
    memcpy(row->bytes, value.data, value.len);
    memcpy(row->bytes + value.len, key.data, key.len);
    bytesmap_put(&cache->rows, &row->node, slice_make(row->bytes + value.len, key.len));
}

void txn_row_cache_remove(struct txn_row_cache *cache, struct slice key) {
    struct bytesmap_node *node = bytesmap_remove(&cache->rows, key);
    if (node) memory_free(CONTAINER_OF(node, struct row, node));
}
