/* Any bytes as a short key and as a long one: each form leads back to the other, so no two stored
 * keys mean the same row. */
#include "base/assert.h"
#include "storage/limits.h"
#include "storage/short_keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct slice input = slice_make(data, size);
    struct buf long_key = {0};
    struct buf short_key = {0};
    for (enum storage_family family = 0; family < STORAGE_FAMILY_COUNT; family++) {
        if (storage_key_expand(family, input, &long_key)) {
            ASSERT_CMP(long_key.len, <=, STORAGE_KEY_BYTES_MAX);
            storage_key_shorten(family, slice_from_buf(&long_key), &short_key);
            ASSERT(slice_equal(slice_from_buf(&short_key), input));
        }
        if (size > STORAGE_KEY_BYTES_MAX || !storage_key_has_run(family, input)) continue;
        storage_key_shorten(family, input, &short_key);
        ASSERT(storage_key_expand(family, slice_from_buf(&short_key), &long_key));
        ASSERT(slice_equal(slice_from_buf(&long_key), input));
    }
    buf_done(&long_key);
    buf_done(&short_key);
    return 0;
}
