/* Any bytes as a timer, as a hold's end, as stretches, and as the name of a row: what was decoded
 * encodes to the same. */
#include "base/assert.h"
#include "leases/rows.h"
#include "txn/reserved.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct arena arena = {0};
    struct slice bytes = slice_make(data, size), suffix;
    struct lease_timer timer;
    struct lease_hold_end end;
    struct lease_stretches stretches;
    struct lease_name name;
    if (lease_timer_decode(bytes, &arena, &timer))
        ASSERT(slice_equal(lease_timer_encode(&arena, &timer), bytes));
    if (lease_hold_end_decode(bytes, &end))
        ASSERT(slice_equal(lease_hold_end_encode(&arena, &end), bytes));
    if (lease_stretches_decode(bytes, &stretches))
        ASSERT(slice_equal(lease_stretches_encode(&arena, &stretches), bytes));
    if (size > 0 && size <= TXN_RESERVED_NAME_BYTES_MAX) {
        struct slice key = txn_reserved_key(&arena, bytes);
        if (lease_row_parse(key, &name, &suffix))
            ASSERT(slice_equal(lease_row_key(&arena, (enum lease_row)data[0], name, suffix), key));
    }
    arena_done(&arena);
    return 0;
}
