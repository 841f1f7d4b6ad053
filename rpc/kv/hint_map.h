/* What a client remembers of its hints: spans of keys that do not overlap, each with a node.
 *
 * Threads: one at a time. */
#ifndef FLOTILLA_RPC_KV_HINT_MAP_H
#define FLOTILLA_RPC_KV_HINT_MAP_H

#include "rpc/kv/hint.h"

/* Beyond either bound, a new span takes the place of others. */
#define KV_HINT_MAP_SPANS_MAX 16384u
#define KV_HINT_MAP_BYTES_MAX (4u * 1024u * 1024u) /* of the spans' bounds */

/* Zeroed, it is empty. */
struct kv_hint_map {
    struct kv_hint_span **spans; /* in key order */
    size_t count, cap;
    size_t bytes;
    size_t evictions; /* so far; it chooses the next one */
};

void kv_hint_map_done(struct kv_hint_map *map); /* it is empty afterwards */
/* Copies the span, and drops those that overlap it. A hint that makes no sense is ignored. */
void kv_hint_map_put(struct kv_hint_map *map, const struct kv_hint *hint);
uint64_t kv_hint_map_find(const struct kv_hint_map *map, struct slice key); /* a node; 0: none */
void kv_hint_map_forget(struct kv_hint_map *map, uint64_t node_id);

#endif
