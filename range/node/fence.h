/* Nodes that a person has declared lost (unsafe recovery). This node takes no frame from them,
 * ever: their logs may contradict what the survivors have committed since.
 *
 * STORAGE_META, key 0x00 ‖ 'f' ‖ node id (8, BE); no value. */
#ifndef FLOTILLA_RANGE_FENCE_H
#define FLOTILLA_RANGE_FENCE_H

#include <stdatomic.h>

#include "range/descriptor.h"
#include "storage/engine.h"

#define RANGE_FENCED_MAX 4096u

/* Only grows. One thread adds, any thread reads. */
struct range_fence {
    _Atomic uint32_t count;
    uint64_t node_ids[RANGE_FENCED_MAX];
};

/* CORRUPTION, IO, with a sentence. */
enum status range_fence_open(struct range_fence *fence, struct storage_engine *engine,
                             struct buf *error) MUST_CHECK;
/* Durable on return; twice is harmless. TOO_LARGE, IO. */
enum status range_fence_add(struct range_fence *fence, struct storage_engine *engine,
                            uint64_t node_id) MUST_CHECK;
bool range_fence_has(const struct range_fence *fence, uint64_t node_id);
/* Whether this change of replicas would leave the range to lost nodes, and delete its last copy. */
bool range_fence_strands(const struct range_fence *fence, const struct range_descriptor *before,
                         const struct range_descriptor *after);
/* Whether the voters of a half of its configuration have no majority without lost nodes. */
bool range_fence_takes_majority(const struct range_fence *fence,
                                const struct range_descriptor *descriptor);
/* If all that survives of a joint configuration is outgoing, makes that voters, and says so. */
bool range_fence_keep_survivors(const struct range_fence *fence,
                                struct range_descriptor *descriptor);

#endif
