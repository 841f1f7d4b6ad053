/* The list of kept splits is bounded, forgets what has expired, and stays within its cluster. */
#include <criterion/criterion.h>

#include "base/prng.h"
#include "placement/state/configuration.h"
#include "placement/state/settings.h"
#include "tests/placement/harness/tables.h"

static struct placement_state state;

static void tear_down(void) {
    placement_options_done(&state.options);
}

TestSuite(placement_kept_splits, .fini = tear_down);

static enum status change(struct placement_split_change wanted) {
    return placement_kept_splits_change(&state.options.splits, &wanted);
}

static enum status keep_number(uint32_t number, uint64_t now_ms) {
    return change(
        (struct placement_split_change){slice_make(&number, sizeof(number)), now_ms, now_ms + 10});
}

Test(placement_kept_splits, a_full_list_takes_renewals_and_makes_room_as_splits_expire) {
    for (uint32_t i = 0; i < PLACEMENT_KEPT_SPLITS_MAX; i++)
        cr_assert_eq(keep_number(i, 0), STATUS_OK);
    cr_assert_eq(keep_number(PLACEMENT_KEPT_SPLITS_MAX, 9), STATUS_TOO_LARGE);
    cr_assert_eq(keep_number(7, 9), STATUS_OK);
    cr_assert_eq(keep_number(PLACEMENT_KEPT_SPLITS_MAX, 10), STATUS_OK);
    cr_assert_eq(state.options.splits.count, 2);
}

Test(placement_kept_splits, long_keys_fill_the_list_sooner) {
    uint8_t key[PLACEMENT_KEY_BYTES_MAX] = {0};
    while (change((struct placement_split_change){slice_make(key, sizeof(key)), 0, 1}) == STATUS_OK)
        key[0]++;
    cr_assert_eq(key[0], PLACEMENT_KEPT_SPLITS_BYTES_MAX / sizeof(key));
}

Test(placement_kept_splits, the_last_word_on_each_key_counts_and_is_read_back) {
    uint64_t until_ms[8] = {0};
    struct prng prng;
    prng_init(&prng, 1);
    for (uint64_t now_ms = 1; now_ms < 2000; now_ms++) {
        uint8_t key = (uint8_t)prng_below(&prng, COUNT(until_ms));
        until_ms[key] = now_ms + prng_below(&prng, 12);
        cr_assert_eq(
            change((struct placement_split_change){slice_make(&key, 1), now_ms, until_ms[key]}),
            STATUS_OK);
        struct buf bytes = {0};
        struct placement_option_set read = {0};
        placement_options_encode(&bytes, &state.options);
        struct decoder in = decoder_make(slice_from_buf(&bytes));
        placement_options_decode(&in, &read);
        cr_assert(decoder_finished(&in));
        for (key = 0; key < (uint8_t)COUNT(until_ms); key++)
            cr_assert_eq(placement_kept_splits_rest_ms(&read.splits, slice_make(&key, 1), now_ms),
                         until_ms[key] > now_ms ? until_ms[key] - now_ms : 0);
        placement_options_done(&read);
        buf_done(&bytes);
    }
}

Test(placement_kept_splits, splits_and_verdicts_reach_no_other_cluster) {
    struct buf before = {0};
    struct buf after = {0};
    placement_configuration_encode(&before, &state, SLICE_EMPTY);
    cr_assert_eq(keep_number(1, 0), STATUS_OK);
    cr_assert_eq(placement_options_set(&state.options, PLACEMENT_VERDICTS_KEY, TEXT("3:2")),
                 STATUS_OK);
    placement_configuration_encode(&after, &state, SLICE_EMPTY);
    cr_assert(slice_equal(slice_from_buf(&before), slice_from_buf(&after)));
    buf_done(&before);
    buf_done(&after);
}

Test(placement_kept_splits, a_standby_keeps_its_own_when_it_adopts_settings) {
    struct placement_configuration merged = {0};
    cr_assert_eq(keep_number(1, 0), STATUS_OK);
    placement_configuration_adopt(&merged, &state);
    cr_assert_eq(state.options.splits.count, 1);
    placement_configuration_done(&merged);
}
