#include "txn/last_writes.h"

#include <stdatomic.h>

#include "base/assert.h"
#include "base/memory.h"

#define SLOT_HASH_BITS 32U

static _Atomic uint64_t *slot_of(const struct txn_last_writes *writes, uint64_t key_hash) {
    return &writes->slots[(key_hash >> SLOT_HASH_BITS) * writes->count >> SLOT_HASH_BITS];
}

void txn_last_writes_init(struct txn_last_writes *writes, size_t bytes) {
    writes->count = bytes / sizeof(*writes->slots);
    ASSERT_CMP(writes->count, >, 0);
    writes->slots = memory_zalloc(writes->count * sizeof(*writes->slots));
}

void txn_last_writes_done(struct txn_last_writes *writes) {
    memory_free((void *)writes->slots);
}

/* No order is needed: a key is written and asked for by the one worker that has its replica. */
void txn_last_writes_note(struct txn_last_writes *writes, struct txn_last_write write) {
    _Atomic uint64_t *slot = slot_of(writes, write.key_hash);
    uint64_t ts = atomic_load_explicit(slot, memory_order_relaxed);
    while (ts < write.commit_ts)
        if (atomic_compare_exchange_weak(slot, &ts, write.commit_ts)) break;
}

uint64_t txn_last_writes_ts(const struct txn_last_writes *writes, uint64_t key_hash) {
    return atomic_load_explicit(slot_of(writes, key_hash), memory_order_relaxed);
}
