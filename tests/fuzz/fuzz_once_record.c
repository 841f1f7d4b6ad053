/* Any bytes as the record of an idempotency key: what was decoded encodes to the same. */
#include "base/assert.h"
#include "range/erasure.h"
#include "router/once/record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct arena arena = {0};
    struct slice bytes = slice_make(data, size);
    struct router_once_record record;
    const bool has_result =
        range_erasure_has_result(router_once_row_key(&arena, SLICE_EMPTY, SLICE_EMPTY), bytes);
    if (router_once_record_decode(bytes, &record)) {
        ASSERT(slice_equal(router_once_record_encode(&arena, &record), bytes));
        ASSERT(has_result == (record.result.len > 0));
    }
    arena_done(&arena);
    return 0;
}
