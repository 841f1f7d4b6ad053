/* Any bytes as the file placement-members: what is accepted is the one spelling of its content. */
#include <inttypes.h>

#include "base/address.h"
#include "base/assert.h"
#include "rpc/placement/placement_client_internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    uint64_t cluster_id;
    struct slice addresses;
    struct buf again = {0};
    if (!placement_roster_parse(slice_make(data, size), &cluster_id, &addresses)) return 0;
    ASSERT(!address_list_problem(addresses));
    buf_printf(&again, "%016" PRIx64 " ", cluster_id);
    buf_append(&again, addresses);
    ASSERT(slice_equal(slice_from_buf(&again), slice_make(data, size)));
    buf_done(&again);
    return 0;
}
