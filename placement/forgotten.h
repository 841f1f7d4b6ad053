/* How a running node learns that it was forgotten, as at the end of a decommission. */
#ifndef FLOTILLA_PLACEMENT_FORGOTTEN_H
#define FLOTILLA_PLACEMENT_FORGOTTEN_H

#include <string.h>

#include "base/slice.h"

/* A refused heartbeat has only a status, which other refusals share, and a sentence. These words
 * of it are therefore part of the protocol between releases, and must not change. */
#define PLACEMENT_FORGOTTEN_WORDS "was removed from the cluster for good"

static inline bool placement_says_forgotten(struct slice refusal) {
    const struct slice words = SLICE_LITERAL(PLACEMENT_FORGOTTEN_WORDS);
    return refusal.len > 0 && memmem(refusal.data, refusal.len, words.data, words.len) != NULL;
}

#endif
