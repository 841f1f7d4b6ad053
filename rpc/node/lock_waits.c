#include "rpc/node/lock_waits.h"

#include "base/memory.h"
#include "rpc/security/viewer.h"

static struct rpc_lock_wait copy_of(const struct range_contention *wait) {
    struct rpc_lock_wait copy = {.wait = *wait};
    struct slice *const parts[] = {&copy.wait.waiter, &copy.wait.key, &copy.wait.holder,
                                   &copy.wait.anchor};
    const size_t count = sizeof(parts) / sizeof(parts[0]);
    for (size_t i = 0; i < count; i++) {
        if (parts[i]->len > RPC_LOCK_WAIT_KEY_BYTES_MAX)
            parts[i]->len = RPC_LOCK_WAIT_KEY_BYTES_MAX;
        buf_append(&copy.bytes, *parts[i]);
    }
    for (size_t i = 0, at = 0; i < count; at += parts[i++]->len)
        *parts[i] = parts[i]->len ? slice_make(copy.bytes.data + at, parts[i]->len) : SLICE_EMPTY;
    return copy;
}

static struct rpc_lock_wait *shortest_of(const struct rpc_lock_waits *waits) {
    struct rpc_lock_wait *shortest = waits->items;
    for (uint32_t i = 1; i < waits->count; i++)
        if (waits->items[i].wait.waited_us < shortest->wait.waited_us) shortest = &waits->items[i];
    return shortest;
}

void rpc_lock_waits_add(struct rpc_lock_waits *waits, const struct range_contention *wait) {
    waits->total++;
    if (waits->count < RPC_LOCK_WAITS_MAX) {
        MEMORY_RESERVE(waits->items, waits->cap, waits->count + 1);
        waits->items[waits->count++] = copy_of(wait);
        return;
    }
    struct rpc_lock_wait *shortest = shortest_of(waits);
    if (shortest->wait.waited_us >= wait->waited_us) return;
    buf_done(&shortest->bytes);
    *shortest = copy_of(wait);
}

void rpc_lock_waits_done(struct rpc_lock_waits *waits) {
    for (uint32_t i = 0; i < waits->count; i++)
        buf_done(&waits->items[i].bytes);
    memory_free(waits->items);
    *waits = (struct rpc_lock_waits){0};
}

struct range_contention rpc_lock_wait_redact(const struct rpc_viewer *viewer,
                                             const struct range_contention *wait) {
    struct range_contention seen = *wait;
    seen.key = rpc_viewer_redact(viewer, wait->key);
    seen.anchor = rpc_viewer_redact(viewer, wait->anchor);
    return seen;
}
