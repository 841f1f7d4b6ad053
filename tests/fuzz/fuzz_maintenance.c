/* Any bytes as a request of range/maintenance.h, as each of its replies, as a record of the
 * fence, as an answer or a verdict of a comparison, and as a backup of placement. */
#include "base/assert.h"
#include "base/memory.h"
#include "placement/state/backup.h"
#include "range/erasure.h"
#include "range/formats/verdict.h"
#include "range/node/internal.h"
#include "range/unsafe_plan.h"
#include "tests/memory_engine/memory_engine.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_fence(struct slice key, struct buf *error) {
    struct range_fence *fence = MEMORY_NEW(struct range_fence);
    struct storage_engine *engine = memory_engine_new();
    struct storage_batch *batch = storage_batch_new(engine);
    storage_batch_put(batch, STORAGE_META, key, SLICE_EMPTY);
    ASSERT(!storage_write(engine, batch, STORAGE_SYNCED));
    if (range_fence_open(fence, engine, error)) ASSERT(fence->count == 0);
    storage_batch_free(batch);
    storage_close(engine);
    memory_free(fence);
}

static void read_comparison(struct slice bytes) {
    struct range_answer answer;
    struct range_verdict verdict;
    struct range_compared compared = {0};
    if (!range_answer_decode(bytes, &answer)) ASSERT(answer.state <= RANGE_CHECKSUM_UNREADABLE);
    if (range_verdict_decode(bytes, &verdict)) return;
    range_verdict_note(&verdict, &compared);
    ASSERT(compared.damaged_ms != 0 || compared.unreadable_node == 0);
    ASSERT(compared.damaged_ms != 0 || compared.odd_node == 0);
}

static void read_erasure(struct slice bytes) {
    struct storage_erase_result result;
    struct range_erasure_node node;
    struct range_erasure_replicas replicas = {0};
    struct buf again = {0};
    if (!range_erasure_result_decode(bytes, &result)) {
        range_erasure_result_encode(&again, &result);
        ASSERT(slice_equal(slice_from_buf(&again), bytes));
    }
    if (!range_erasure_node_decode(bytes, 1, &replicas, &node)) ASSERT(replicas.count < bytes.len);
    range_erasure_replicas_done(&replicas);
    buf_done(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct slice bytes = slice_make(data, size);
    const struct range_unsafe_loss loss = {.node_ids = (uint64_t[]){2, 3}, .count = 2};
    struct range_maintenance request;
    struct range_checksum checksum = {0};
    struct range_survivors survivors = {0};
    struct buf parts = {0};
    struct placement_backup backup = {.parts = size % 2 ? &parts : NULL};
    struct buf error = {0};
    size_t count;
    if (!range_maintenance_decode(bytes, &request)) ASSERT(request.floor <= RANGE_FLOOR_MAX);
    if (!range_checksum_decode(bytes, &checksum))
        ASSERT((checksum.state == RANGE_CHECKSUM_UNKNOWN) == (checksum.descriptor.range_id == 0));
    if (!range_survivors_decode(bytes, 1, &survivors))
        memory_free(range_unsafe_plan(&survivors, &loss, &count));
    if (!placement_backup_decode(bytes, &backup, &error)) placement_state_check(&backup.state);
    read_comparison(bytes);
    read_erasure(bytes);
    if (size > 0) read_fence(bytes, &error);
    placement_state_done(&backup.state);
    buf_done(&parts);
    range_survivors_done(&survivors);
    range_descriptor_done(&checksum.descriptor);
    buf_done(&error);
    return 0;
}
