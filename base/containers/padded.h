/* Padded bytes begin with 4,096 bytes 0xff, as reserved keys do (txn/reserved.h). The process keeps
 * *slots* that have this padding already. Bytes in a slot are made, copied, compared and hashed by
 * their tails alone, because their address proves the rest. To all other code they are a slice like
 * any other, so no result depends on whether a slot was free. Threads: any. */
#ifndef FLOTILLA_BASE_CONTAINERS_PADDED_H
#define FLOTILLA_BASE_CONTAINERS_PADDED_H

#include "base/slice.h"

#define PADDING_BYTES 4096U
#define PADDED_TAIL_BYTES_MAX                                          \
    192U /* an odd number of cache lines, so tails fill all cache sets \
          */
#define PADDED_SLOT_BYTES (PADDING_BYTES + PADDED_TAIL_BYTES_MAX)
#define PADDED_SLOTS 4096U /* they take memory from their first use on: 17 MB at most */

/* Only for the functions below. */
extern uint8_t padded_slots[PADDED_SLOTS][PADDED_SLOT_BYTES];
extern const uint8_t padded_padding[PADDING_BYTES + 1]; /* with a zero behind it */

/* The slots of one owner. A zeroed chain is empty. */
struct padded_chain {
    uint32_t first, last;
};

/* A slot with its padding, to which the caller writes a tail of so many bytes. NULL: the tail is
 * too long, or all slots are taken. */
uint8_t *padded_take(struct padded_chain *chain, size_t tail_bytes);
void padded_give_back(struct padded_chain *chain);

/* So many of the first bytes are padding by their address: all 4,096 or none. */
static inline size_t padded_known_bytes(struct slice bytes) {
    if (bytes.len < PADDING_BYTES) return 0;
    uintptr_t offset = (uintptr_t)bytes.data - (uintptr_t)padded_slots;
    bool in_slot = offset < sizeof(padded_slots) && offset % PADDED_SLOT_BYTES == 0;
    return in_slot || bytes.data == padded_padding ? PADDING_BYTES : 0;
}

static inline bool padded_is(struct slice bytes) {
    return bytes.len >= PADDING_BYTES && (padded_known_bytes(bytes) > 0 ||
                                          memcmp(bytes.data, padded_padding, PADDING_BYTES) == 0);
}

static inline struct slice padded_tail(struct slice padded) {
    return slice_make(padded.data + PADDING_BYTES, padded.len - PADDING_BYTES);
}

#endif
