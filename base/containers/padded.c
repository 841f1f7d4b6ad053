/* Free slots form a stack, so the fewest are ever touched. Slots are numbered from 1. */
#include "base/containers/padded.h"

#include <sanitizer/asan_interface.h>
#include <stdalign.h>
#include <stdatomic.h>

alignas(64) uint8_t padded_slots[PADDED_SLOTS][PADDED_SLOT_BYTES];
__extension__ const uint8_t padded_padding[PADDING_BYTES + 1] = {[0 ... PADDING_BYTES - 1] = 0xff};

static _Atomic uint32_t next_of[PADDED_SLOTS + 1]; /* in the stack, or in a chain */
static _Atomic uint32_t used_count;
/* The top slot, and above it a count of changes: a slot that has left and come back is no longer
 * the same top. */
static _Atomic uint64_t free_top;

static uint32_t next(uint32_t slot) {
    return atomic_load_explicit(&next_of[slot], memory_order_relaxed);
}

static void set_next(uint32_t slot, uint32_t to) {
    atomic_store_explicit(&next_of[slot], to, memory_order_relaxed);
}

static uint64_t top_after(uint64_t top, uint32_t slot) {
    return (((top >> 32) + 1) << 32) | slot;
}

static uint32_t take_unused(void) {
    uint32_t count = atomic_load(&used_count);
    do {
        if (count == PADDED_SLOTS) return 0;
    } while (!atomic_compare_exchange_weak(&used_count, &count, count + 1));
    memset(padded_slots[count], 0xff, PADDING_BYTES);
    return count + 1;
}

static uint32_t take_free(void) {
    uint64_t top = atomic_load(&free_top);
    while ((uint32_t)top != 0 &&
           !atomic_compare_exchange_weak(&free_top, &top, top_after(top, next((uint32_t)top)))) {
    }
    return (uint32_t)top;
}

uint8_t *padded_take(struct padded_chain *chain, size_t tail_bytes) {
    if (tail_bytes > PADDED_TAIL_BYTES_MAX) return NULL;
    uint32_t slot = take_free();
    if (slot == 0) slot = take_unused();
    if (slot == 0) return NULL;
    set_next(slot, chain->first);
    chain->first = slot;
    if (chain->last == 0) chain->last = slot;
    ASAN_UNPOISON_MEMORY_REGION(padded_slots[slot - 1], PADDING_BYTES + tail_bytes);
    return padded_slots[slot - 1];
}

void padded_give_back(struct padded_chain *chain) {
    if (chain->first == 0) return;
    for (uint32_t slot = chain->first; slot != 0; slot = next(slot))
        ASAN_POISON_MEMORY_REGION(padded_slots[slot - 1], PADDED_SLOT_BYTES);
    uint64_t top = atomic_load(&free_top);
    do {
        set_next(chain->last, (uint32_t)top);
    } while (!atomic_compare_exchange_weak(&free_top, &top, top_after(top, chain->first)));
    *chain = (struct padded_chain){0};
}
