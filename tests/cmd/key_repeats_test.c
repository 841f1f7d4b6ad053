/* Repeated keys are counted exactly, or within bounds that the count states. */
#include "cmd/rows/key_repeats.h"

#include <criterion/criterion.h>

#include "base/prng.h"

#define REMEMBERED 64U

Test(key_repeats, random_keys_are_counted_within_the_stated_bounds) {
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t choices = 1; choices <= 256; choices++) {
        struct key_repeats keys = {.remembered_max = REMEMBERED};
        bool seen[256] = {false};
        uint64_t repeated = 0;
        for (int row = 0; row < 500; row++) {
            uint8_t key = (uint8_t)prng_below(&prng, choices);
            repeated += seen[key];
            seen[key] = true;
            key_repeats_add(&keys, slice_make(&key, 1));
        }
        cr_assert_leq(keys.cap, REMEMBERED);
        key_repeats_finish(&keys);
        cr_assert(keys.repeated <= repeated && repeated <= keys.repeated + keys.unchecked);
        cr_assert(choices > REMEMBERED / 2 || keys.unchecked == 0);
    }
}

Test(key_repeats, sorted_keys_are_counted_exactly_at_any_size) {
    struct key_repeats keys = {.remembered_max = REMEMBERED};
    for (int row = 0; row < 500; row++)
        key_repeats_add(&keys, slice_make(&(uint8_t){(uint8_t)(row / 2)}, 1));
    key_repeats_finish(&keys);
    cr_assert(keys.repeated == 250 && keys.unchecked == 0);
}
