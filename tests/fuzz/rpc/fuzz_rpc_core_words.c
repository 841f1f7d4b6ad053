/* Any bytes as the text of a failed call, as a proxy may send them: rewording never leaves the
 * caller without a text, and writes nothing unless it says so. */
#include "base/assert.h"
#include "rpc/grpc/compat/compat.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct buf out = {0};
    bool reworded = rpc_core_reword(slice_make(data, size), &out);
    ASSERT(reworded == (out.len > 0));
    buf_done(&out);
    return 0;
}
