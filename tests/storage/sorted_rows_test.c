/* Sorting a batch keeps the order of one key's operations, whatever their sizes. */
#include "base/prng.h"
#include "tests/storage/harness.h"

#define KEYS 200U

ENGINE_TEST(the_last_operation_on_a_key_counts) {
    static const uint8_t zeros[1100];
    struct buf value = {0};
    struct prng prng;
    prng_init(&prng, 1);
    size_t lens[KEYS] = {0}; /* 0: absent */
    for (unsigned round = 0; round < 8; round++) {
        storage_batch_clear(harness->batch);
        for (unsigned i = 0; i < 1000; i++) {
            uint8_t key = (uint8_t)prng_below(&prng, KEYS);
            size_t len_max = round % 2 == 0 ? 1000 : sizeof(zeros);
            lens[key] = prng_below(&prng, 4) == 0 ? 0 : prng_between(&prng, 900, len_max);
            if (lens[key] == 0)
                storage_batch_delete(harness->batch, STORAGE_META, slice_make(&key, 1));
            else
                storage_batch_put(harness->batch, STORAGE_META, slice_make(&key, 1),
                                  slice_make(zeros, lens[key]));
        }
        cr_assert_eq(storage_batch_count(harness->batch), 1000);
        cr_assert_eq(storage_write(harness->engine, harness->batch, STORAGE_SYNCED), STATUS_OK);
        if (round == 7) harness_reopen(harness);
        for (uint8_t key = 0; key < KEYS; key++) {
            enum status status =
                storage_get(harness->engine, NULL, STORAGE_META, slice_make(&key, 1), &value);
            cr_assert(lens[key] == 0 ? status == STATUS_NOT_FOUND
                                     : status == STATUS_OK && value.len == lens[key]);
        }
    }
    buf_done(&value);
}
