/* Any bytes as an HTTP/2 client's: the verdict does not depend on where they are cut. */
#include "base/assert.h"
#include "rpc/security/header_limit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct header_limit *whole = header_limit_new(), *bytewise = header_limit_new();
    int expected = header_limit_scan(whole, slice_make(data, size)), total = 0;
    for (size_t i = 0; i < size; i++) {
        int blocks = header_limit_scan(bytewise, slice_make(data + i, 1));
        total = blocks < 0 ? blocks : total + blocks;
    }
    ASSERT_CMP(total, ==, expected);
    header_limit_free(whole);
    header_limit_free(bytewise);
    return 0;
}
