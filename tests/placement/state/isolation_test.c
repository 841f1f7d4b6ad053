/* Isolated prefixes cut the keys beside the rules, and keep the rule that covers them. */
#include <criterion/criterion.h>

#include "base/prng.h"
#include "placement/state/options.h"
#include "tests/placement/harness/tables.h"

static struct placement_option_set options;

static void tear_down(void) {
    placement_options_check(&options);
    placement_options_done(&options);
}

TestSuite(placement_isolation, .fini = tear_down);

static enum status add(const char *prefix) {
    return placement_isolations_add(&options.isolations, slice_from_text(prefix));
}

static bool has_border(const char *start, const char *border) {
    return reads(placement_options_border(&options, slice_from_text(start), SLICE_EMPTY), border);
}

Test(placement_isolation, prefixes_do_not_overlap_and_are_bounded) {
    cr_assert_eq(add("issuer/7/"), STATUS_OK);
    cr_assert_eq(add("issuer/7/"), STATUS_OK);
    cr_assert_eq(add("issuer/"), STATUS_MISMATCH);
    cr_assert_eq(add("issuer/7/row"), STATUS_MISMATCH);
    cr_assert_eq(placement_isolations_remove(&options.isolations, TEXT("issuer/")),
                 STATUS_NOT_FOUND);
    cr_assert_eq(placement_isolations_remove(&options.isolations, TEXT("issuer/7/")), STATUS_OK);
    for (uint32_t i = 0; i <= PLACEMENT_ISOLATIONS_MAX; i++)
        cr_assert_eq(add((char[]){(char)('A' + i), 0}),
                     i < PLACEMENT_ISOLATIONS_MAX ? STATUS_OK : STATUS_TOO_LARGE);
}

Test(placement_isolation, a_prefix_has_borders_within_its_rule_and_keeps_its_replicas) {
    struct placement_rule rule = {.start = TEXT("issuer/"), .end = TEXT("issuer0"), .replicas = 5};
    cr_assert_eq(add("issuer/7/"), STATUS_OK);
    cr_assert_eq(placement_options_set_rule(&options, &rule), STATUS_OK);
    cr_assert(has_border("", "issuer/") && has_border("issuer/", "issuer/7/"));
    cr_assert(has_border("issuer/7/", "issuer/70") && has_border("issuer/70", "issuer0"));
    cr_assert(has_border("issuer0", ""));
    cr_assert_eq(placement_options_replicas(&options, 3, TEXT("issuer/7/"), TEXT("issuer/70")), 5);
    rule.replicas = 7;
    cr_assert_eq(placement_options_set_rule(&options, &rule), STATUS_OK);
    cr_assert_eq(placement_options_replicas(&options, 3, TEXT("issuer/7/"), TEXT("issuer/70")), 7);
}

static struct slice draw(struct prng *prng, uint8_t bytes[3]) {
    static const uint8_t letters[] = {0, 'a', 'b', 0xfe, 0xff};
    for (size_t i = 0; i < 3; i++)
        bytes[i] = letters[prng_below(prng, sizeof(letters))];
    return slice_make(bytes, prng_between(prng, 1, 3));
}

static void expect_number_of(const struct placement_isolations *list, struct slice key) {
    uint32_t number = 0;
    for (uint32_t i = 0; i < list->count; i++)
        if (slice_has_prefix(key, slice_from_buf(&list->items[i].prefix))) number = i + 1;
    cr_assert_eq(placement_isolations_number(list, key), number);
}

Test(placement_isolation, any_list_is_decoded_as_it_was_and_finds_the_prefix_of_each_key) {
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct placement_option_set decoded = {0};
        struct buf encoded = {0};
        struct prng prng;
        uint8_t bytes[3];
        prng_init(&prng, seed);
        for (uint64_t i = 0; i < seed % 12; i++) {
            const struct slice prefix = draw(&prng, bytes);
            if (placement_isolation_is_valid(prefix))
                cr_assert_neq(placement_isolations_add(&options.isolations, prefix),
                              STATUS_TOO_LARGE);
        }
        placement_options_encode(&encoded, &options);
        struct decoder in = decoder_make(slice_from_buf(&encoded));
        placement_options_decode(&in, &decoded);
        cr_assert(decoder_finished(&in));
        cr_assert_eq(placement_isolations_stamp(&decoded.isolations),
                     placement_isolations_stamp(&options.isolations));
        for (uint32_t i = 0; i < 50; i++)
            expect_number_of(&decoded.isolations, draw(&prng, bytes));
        placement_options_done(&decoded);
        buf_done(&encoded);
        tear_down();
    }
}
