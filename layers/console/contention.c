#include "layers/console/contention.h"

#include <stdlib.h>

#include "base/memory.h"
#include "rpc/node/lock_wait_print.h"

#define BLOCKERS_MAX 50U

struct row {
    uint64_t node_id;
    const struct range_contention *wait;
};

struct rows {
    struct row *items;
    size_t count, cap;
    uint64_t waiting, nodes_missing;
};

static void gather(struct rows *rows, const struct console_node *node) {
    rows->nodes_missing += !node->tells_waits;
    rows->waiting += node->waits.total;
    for (uint32_t i = 0; i < node->waits.count; i++) {
        MEMORY_RESERVE(rows->items, rows->cap, rows->count + 1);
        rows->items[rows->count++] = (struct row){node->by_id.id, &node->waits.items[i].wait};
    }
}

/* Never by key: the order would tell of keys that are redacted. */
static int longest_first(const void *left, const void *right) {
    const struct row *a = left, *b = right;
    return (a->wait->waited_us < b->wait->waited_us) - (a->wait->waited_us > b->wait->waited_us);
}

void console_find_blockers(const struct console_collector *collector,
                           const struct rpc_viewer *viewer, struct rpc_blockers *blockers) {
    for (struct idmap_node *at = NULL; (at = idmap_next(&collector->nodes, at)) != NULL;) {
        const struct console_node *node = CONTAINER_OF(at, struct console_node, by_id);
        for (uint32_t i = 0; i < node->waits.count; i++) {
            const struct range_contention seen =
                rpc_lock_wait_redact(viewer, &node->waits.items[i].wait);
            rpc_blockers_add(blockers, at->id, &seen);
        }
    }
    rpc_blockers_find(blockers);
}

void console_add_contention(const struct console_collector *collector,
                            const struct rpc_viewer *viewer, struct placement_page page,
                            cJSON *object) {
    struct rows rows = {0};
    for (struct idmap_node *at = NULL; (at = idmap_next(&collector->nodes, at)) != NULL;)
        gather(&rows, CONTAINER_OF(at, struct console_node, by_id));
    if (rows.count > 0) qsort(rows.items, rows.count, sizeof(rows.items[0]), longest_first);
    json_add_u64(object, "total", rows.count);
    json_add_u64(object, "waiting", rows.waiting);
    json_add_u64(object, "nodes_missing", rows.nodes_missing);
    cJSON *list = json_add_array(object, "waits");
    for (uint64_t i = page.offset; i < rows.count && placement_page_has(page, i); i++) {
        const struct range_contention seen = rpc_lock_wait_redact(viewer, rows.items[i].wait);
        rpc_lock_wait_add_json(rows.items[i].node_id, &seen, list);
    }
    memory_free(rows.items);
    struct rpc_blockers blockers = {0};
    console_find_blockers(collector, viewer, &blockers);
    rpc_blockers_add_json(&blockers, BLOCKERS_MAX, object);
    rpc_blockers_done(&blockers);
}
