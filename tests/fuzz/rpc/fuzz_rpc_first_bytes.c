/* Any bytes as a client's first: a verdict does not depend on how many of them have come. */
#include "base/assert.h"
#include "rpc/grpc/server/first_bytes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    enum rpc_first_bytes whole = rpc_first_bytes_classify(slice_make(data, size));
    for (size_t len = 0; len <= size; len++) {
        enum rpc_first_bytes part = rpc_first_bytes_classify(slice_make(data, len));
        if (part == RPC_FIRST_BYTES_TOO_FEW)
            ASSERT_CMP(len, <, RPC_FIRST_BYTES_MAX);
        else
            ASSERT(part == whole);
    }
    return 0;
}
