/* Nodes that a person has declared lost (unsafe recovery). This node takes no frame from them,
 * ever: their logs may contradict what the survivors have committed since.
 *
 * STORAGE_META, key 0x00 ‖ 'f' ‖ node id (8, BE); no value. */
#include "range/node/internal.h"

#include "storage/engine_impl.h"

#define PREFIX SLICE_LITERAL("\0f")
#define PREFIX_END SLICE_LITERAL("\0g")

static void remember(struct range_fence *fence, uint64_t node_id) {
    fence->node_ids[atomic_load(&fence->count)] = node_id;
    atomic_fetch_add(&fence->count, 1);
}

enum status range_fence_open(struct range_fence *fence, struct storage_engine *engine,
                             struct buf *error) {
    struct storage_iterator *rows =
        storage_iterator_new(engine, NULL, STORAGE_META, PREFIX, PREFIX_END);
    for (storage_iterator_seek_first(rows); storage_iterator_valid(rows);
         storage_iterator_next(rows)) {
        struct decoder in = decoder_make(storage_iterator_key(rows));
        (void)decode_fixed(&in, PREFIX.len); /* the iterator's bounds have checked it */
        uint64_t node_id = decode_u64_be(&in);
        if (!decoder_finished(&in) || atomic_load(&fence->count) == RANGE_FENCED_MAX) break;
        remember(fence, node_id);
    }
    enum status status =
        storage_iterator_valid(rows) ? STATUS_CORRUPTION : storage_iterator_status(rows);
    storage_iterator_free(rows);
    if (status != STATUS_OK)
        buf_printf(error, "the list of lost nodes cannot be read: %s; replace this node",
                   status_text(status));
    return status;
}

enum status range_fence_add(struct range_fence *fence, struct storage_engine *engine,
                            uint64_t node_id) {
    if (range_fence_has(fence, node_id)) return STATUS_OK;
    if (atomic_load(&fence->count) == RANGE_FENCED_MAX) return STATUS_TOO_LARGE;
    struct buf key = buf_from_slice(PREFIX);
    encode_u64_be(&key, node_id);
    struct storage_batch *batch = storage_batch_new(engine);
    storage_batch_put(batch, STORAGE_META, slice_from_buf(&key), SLICE_EMPTY);
    enum status status = storage_write(engine, batch, STORAGE_SYNCED);
    storage_batch_free(batch);
    buf_done(&key);
    if (status == STATUS_OK) remember(fence, node_id);
    return status;
}

bool range_fence_has(const struct range_fence *fence, uint64_t node_id) {
    uint32_t count = atomic_load(&fence->count);
    for (uint32_t i = 0; i < count; i++)
        if (fence->node_ids[i] == node_id) return true;
    return false;
}

bool range_fence_takes_majority(const struct range_fence *fence,
                                const struct range_descriptor *descriptor) {
    int incoming = 0, outgoing = 0; /* surviving voters less lost ones */
    if (atomic_load(&fence->count) == 0) return false;
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        const struct range_replica_ref *ref = &descriptor->replicas[i];
        int vote = range_fence_has(fence, ref->node_id) ? -1 : 1;
        if (range_replica_stays_voter(ref)) incoming += vote;
        if (ref->role != RANGE_LEARNER && ref->role != RANGE_VOTER_INCOMING) outgoing += vote;
    }
    return incoming <= 0 || outgoing <= 0;
}

bool range_fence_keep_survivors(const struct range_fence *fence,
                                struct range_descriptor *descriptor) {
    struct range_replica_ref *refs = descriptor->replicas;
    for (uint32_t i = 0; i < descriptor->replica_count; i++)
        if (refs[i].role != RANGE_VOTER_OUTGOING && !range_fence_has(fence, refs[i].node_id))
            return false;
    for (uint32_t i = 0; i < descriptor->replica_count; i++)
        if (!range_fence_has(fence, refs[i].node_id)) refs[i].role = RANGE_VOTER;
    return true;
}

bool range_fence_strands(const struct range_fence *fence, const struct range_descriptor *before,
                         const struct range_descriptor *after) {
    uint32_t survivors = 0;
    for (uint32_t i = 0; i < before->replica_count; i++)
        survivors += !range_fence_has(fence, before->replicas[i].node_id);
    for (uint32_t i = 0; i < after->replica_count; i++)
        if (after->replicas[i].role != RANGE_VOTER_OUTGOING &&
            !range_fence_has(fence, after->replicas[i].node_id))
            return false;
    return survivors == 1;
}
