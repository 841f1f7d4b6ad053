/* The promotions that an operator has overridden by reopening the cluster that they had closed.
 * Their backups stay closed, but that proof never closes the cluster again. Since cluster version
 * 9.
 *
 *   count u8, not 0 ‖ (backup id u64 ‖ successor u64)*, the oldest first */
#ifndef FLOTILLA_PLACEMENT_STATE_REOPENINGS_H
#define FLOTILLA_PLACEMENT_STATE_REOPENINGS_H

#include "base/codec.h"

#define PLACEMENT_REOPENINGS_MAX 32U

struct placement_promotion {
    uint64_t backup_id; /* that it has closed */
    uint64_t successor; /* the cluster that it has promoted */
};

/* Zeroed is empty. */
struct placement_reopenings {
    uint32_t count;
    struct placement_promotion overridden[PLACEMENT_REOPENINGS_MAX];
};

bool placement_reopenings_has(const struct placement_reopenings *reopenings,
                              struct placement_promotion promotion);
/* A full list forgets its oldest. */
void placement_reopenings_add(struct placement_reopenings *reopenings,
                              struct placement_promotion promotion);

/* An empty list has no bytes, so the caller's format says whether there is one to decode. */
void placement_reopenings_encode(struct buf *out, const struct placement_reopenings *reopenings);
/* A failure sticks to the decoder. */
void placement_reopenings_decode(struct decoder *in, struct placement_reopenings *reopenings);

#endif
