/* Any bytes as a replica record, tombstones included: what was decoded encodes to the same bytes,
 * and its summary of removed keys can be used. Likewise as a stored measure. */
#include "base/assert.h"
#include "range/formats/record.h"
#include "range/size/internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_measure(struct slice row) {
    struct range_replica_size size = {0};
    struct range_replica replica = {.size = &size, .descriptor.epoch.span_version = 1};
    range_size_take_row(&replica, row);
    ASSERT_CMP(size.knowledge, <=, RANGE_SIZE_MEASURED);
    ASSERT_CMP(size.measure.between_groups.key.len + size.measure.between_keys.key.len, <=,
               row.len);
    range_measure_done(&size.measure);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct range_replica_record record;
    struct buf again = {0};
    try_measure(slice_make(data, size));
    if (range_replica_record_decode(slice_make(data, size), &record) != STATUS_OK) return 0;
    range_replica_record_encode(&again, &record);
    ASSERT(slice_equal(slice_from_buf(&again), slice_make(data, size)));
    struct range_state joined = {0};
    const struct range_forgotten_keys keys = {SLICE_LITERAL("b"), SLICE_LITERAL("y")};
    range_state_join_forgotten(&joined, &record.range_state);
    ASSERT(range_forgotten_newest(&joined.forgotten, keys) >=
           range_forgotten_newest(&record.range_state.forgotten, keys));
    range_descriptor_done(&record.descriptor);
    buf_done(&again);
    return 0;
}
