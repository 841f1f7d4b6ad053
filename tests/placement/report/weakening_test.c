/* What the admin commands warn of, and what --keep makes of a whole. */
#include "placement/report/weakening.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "placement/report/amend.h"

#define S(text) SLICE_LITERAL(text)
#define RULE(start_, end_, ...)                         \
    (struct placement_rule) {                           \
        .start = S(start_), .end = S(end_), __VA_ARGS__ \
    }
#define LEVELS S("region,zone,rack,host")

/* Frees the weakening, and returns whether it endangers data. */
static bool expect_take(struct placement_weakening *weakening, const char *sentences) {
    cr_expect_str_eq(buf_text(&weakening->sentences), sentences);
    buf_done(&weakening->sentences);
    return weakening->endangers_data;
}

static void expect_rule(struct placement_rule old, struct placement_rule rule,
                        const char *sentences) {
    const struct placement_rule rules[] = {old, RULE("x", "y", 3)};
    const struct placement_layout layout = {rules, 2, 5, LEVELS};
    struct placement_weakening weakening = {0};
    placement_weigh_rule(&layout, &rule, &weakening);
    cr_expect_eq(expect_take(&weakening, sentences), sentences[0] != 0);
}

Test(placement_weakening, a_rule_is_weighed_for_each_part_of_its_old_and_new_span) {
    expect_rule(RULE("b", "d", 7), RULE("b", "c", 7),
                "the keys [\"c\", \"d\") go from 7 replicas to 5\n");
    expect_rule(RULE("b", "d", 3), RULE("b", "e", 3),
                "the keys [\"d\", \"e\") go from 5 replicas to 3\n");
    expect_rule(RULE("b", "d", 3), RULE("y", "", 3),
                "the keys [\"y\", \"\") go from 5 replicas to 3\n");
    expect_rule(RULE("b", "d", 3, .replicas_in = S("region=eu")), RULE("b", "", 0),
                "replicas of the keys [\"b\", \"d\") may leave region=eu\n");
    expect_rule(RULE("b", "d", 3), RULE("b", "", 0), "");
    expect_rule(RULE("b", "d", 3), RULE("b", "c", 5, .replicas_in = S("region=eu")), "");
}

Test(placement_weakening, a_location_is_left_unless_the_new_rule_implies_it) {
    const struct placement_rule all = RULE("b", "d", 3, .replicas_in = S("zone=a"));
    const struct placement_rule led = RULE("b", "d", 3, .leader_in = S("zone=a"));
    const struct placement_rule followers =
        RULE("b", "d", 3, .replicas_in = S("zone=a"), .leader_in = S("zone=b"), true);
    const struct placement_rule racks = RULE("b", "d", 3, .spread_over = S("rack"));
    expect_rule(all, led, "replicas of the keys [\"b\", \"d\") may leave zone=a\n");
    expect_rule(all, followers, "replicas of the keys [\"b\", \"d\") may leave zone=a\n");
    expect_rule(led, followers, "the leaders of the keys [\"b\", \"d\") may leave zone=a\n");
    expect_rule(led, all, "");
    expect_rule(followers, followers, "");
    expect_rule(racks, all, "");
    expect_rule(RULE("b", "d", 3), racks, "replicas of the keys [\"b\", \"d\") may share a host\n");
    expect_rule(racks, RULE("b", "d", 3, .spread_over = S("zone")),
                "replicas of the keys [\"b\", \"d\") may share a rack\n");
    expect_rule(racks, RULE("b", "d", 3, .spread_over = S("host")), "");
}

Test(placement_weakening, a_level_with_a_place_for_each_replica_gives_up_no_narrower_one) {
    const struct slice labels[] = {S("zone=a,rack=1"), S("zone=b,rack=1"), S("zone=c,rack=1")};
    const struct placement_rule rule = RULE("b", "d", 3, .spread_over = S("zone"));
    struct placement_layout layout = {.replication_factor = 3, .levels = LEVELS, .labels = labels};
    for (layout.node_count = 2; layout.node_count <= 3; layout.node_count++) {
        struct placement_weakening weakening = {0};
        placement_weigh_rule(&layout, &rule, &weakening);
        expect_take(&weakening, layout.node_count == 3
                                    ? ""
                                    : "replicas of the keys [\"b\", \"d\") may share a rack\n");
    }
}

Test(placement_weakening, a_rule_that_will_be_refused_weakens_nothing) {
    expect_rule(RULE("b", "d", 7), RULE("b", "", 3), "");
    expect_rule(RULE("b", "d", 7), RULE("b", "a", 3), "");
    expect_rule(RULE("b", "d", 7), RULE("b", "d", 4), "");
    expect_rule(RULE("b", "d", 7), RULE("c", "", 0), "");
}

#define KEYS 8U

/* Key 0 is the empty one, and KEYS stands for no end. */
static struct slice key_of(uint64_t number) {
    return slice_make(&"-abcdefg"[number % KEYS], number % KEYS > 0);
}

static struct placement_rule draw_rule(struct prng *prng, uint64_t *ret_start, uint64_t *ret_end) {
    *ret_start = prng_below(prng, KEYS);
    *ret_end = *ret_start + 1 + prng_below(prng, KEYS - *ret_start);
    return (struct placement_rule){key_of(*ret_start), key_of(*ret_end),
                                   (uint32_t)prng_below(prng, 4) * 2 + 1};
}

static uint32_t replicas_of(const struct placement_option_set *options, uint64_t key) {
    const struct placement_rule *rule = placement_options_rule(options, key_of(key));
    return rule ? rule->replicas : 5;
}

/* Against the state's own rules, key by key. */
Test(placement_weakening, warns_exactly_if_a_key_loses_replicas_and_knows_the_most_in_a_span) {
    struct placement_option_set options = {0};
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t round = 0; round < 5000; round++) {
        struct placement_rule rules[KEYS];
        for (uint32_t i = 0; i < options.rule_count; i++)
            rules[i] = options.rules[i].rule;
        const struct placement_layout layout = {rules, options.rule_count, 5, LEVELS};
        uint64_t start, end;
        struct placement_rule rule = draw_rule(&prng, &start, &end);
        if (prng_below(&prng, 3) == 0) rule.replicas = 0;
        uint32_t before[KEYS], most = 0;
        for (uint64_t key = 0; key < KEYS; key++) {
            before[key] = replicas_of(&options, key);
            if (key >= start && key < end && before[key] > most) most = before[key];
        }
        cr_assert_eq(placement_layout_replicas_in(&layout, &rule), most, "round %u", round);
        struct placement_weakening weakening = {0};
        placement_weigh_rule(&layout, &rule, &weakening);
        (void)!placement_options_set_rule(&options, &rule); /* a refusal changes no key */
        bool loses = false;
        for (uint64_t key = 0; key < KEYS; key++)
            loses |= replicas_of(&options, key) < before[key];
        cr_assert_eq(weakening.endangers_data, loses, "round %u", round);
        buf_done(&weakening.sentences);
    }
    placement_options_done(&options);
}

/* `key` NULL: the change is one of labels. */
static bool expect_text(const char *key, const char *was, const char *will_be,
                        const char *sentences) {
    const struct placement_rule rule = RULE("b", "d", 3, .replicas_in = S("region=eu"));
    const struct slice labels = S("zone=a");
    const struct placement_layout layout = {&rule, 1, 3, LEVELS, &labels, 1};
    const struct placement_text_change change = {slice_from_text(was), slice_from_text(will_be)};
    struct placement_weakening weakening = {0};
    if (key)
        placement_weigh_setting(&layout, slice_from_text(key), change, &weakening);
    else
        placement_weigh_labels(&layout, change, &weakening);
    return expect_take(&weakening, sentences);
}

Test(placement_weakening, labels_matter_if_a_rule_or_a_level_relies_on_them) {
    cr_expect(
        expect_text(NULL, "region=eu", "region=us",
                    "the rule of [\"b\", \"d\") relies on region=eu, which the node loses\n"));
    cr_expect(expect_text(NULL, "region=us", "region=eu",
                          "the keys [\"b\", \"d\") belong in region=eu, and may move to this node, "
                          "which was in region=us\n"));
    cr_expect(
        expect_text(NULL, "zone=a", "rack=7",
                    "placement no longer knows the node's zone, so replicas may share one\n"));
    cr_expect_not(expect_text(NULL, "zone=a,owner=ada", "zone=b,region=eu", ""));
    cr_expect_not(expect_text(NULL, "zone=a", "nonsense", ""));
}

Test(placement_weakening, settings) {
    cr_expect(expect_text("levels", "zone,row", "row", "replicas may share a zone\n"));
    cr_expect_not(expect_text("levels", "zone,row", "", ""));
    cr_expect_not(expect_text("paused", "hot", "repair",
                              "lost replicas are no longer replaced\nthis also resumes hot\n"));
    cr_expect_not(expect_text("paused", "all", "none", ""));
    cr_expect(expect_text("retention", "0s", "", "older versions may be deleted for good\n"));
    cr_expect_not(expect_text("retention", "1h", "0s", ""));
    cr_expect(expect_text("request-window", "", "1h", "a late retry may be applied twice\n"));
    cr_expect(expect_text("request-window", "24h", "", "a late retry may be applied twice\n"));
    cr_expect_not(expect_text("request-window", "20m", "", ""));
    cr_expect_not(expect_text("request-window", "", "", ""));
    cr_expect_not(expect_text("retention", "10m", "", ""));
    cr_expect_not(expect_text("moves", "64", "1", ""));
    cr_expect_not(expect_text("nonsense", "", "1", ""));
}

Test(placement_weakening, a_limit_that_is_left_out_is_lost) {
    struct placement_weakening weakening = {0};
    placement_weigh_limits((struct access_limits){10, 20}, (struct access_limits){99, 0},
                           &weakening);
    cr_expect(weakening.drops_a_part);
    cr_expect_not(expect_take(&weakening, "the user loses the limit of 20 bytes/s\n"));
}

/* ---- --keep ---- */

Test(placement_amend, labels_are_replaced_added_and_removed_singly) {
    struct buf labels = buf_from_slice(S("region=eu,zone=a,rack=7"));
    placement_amend_labels(&labels, S("zone=b-,rack-,host=h,absent-"));
    cr_expect_str_eq(buf_text(&labels), "region=eu,zone=b-,host=h");
    buf_done(&labels);
}

Test(placement_amend, a_level_takes_its_usual_place_or_is_refused) {
    struct buf levels = buf_from_slice(S("zone,row,host")), why = {0};
    cr_expect_eq(placement_amend_levels(&levels, S("row,region,rack,zone-"), &why), STATUS_OK);
    cr_expect_str_eq(buf_text(&levels), "region,row,rack,host");
    cr_expect_eq(placement_amend_levels(&levels, S("hall"), &why), STATUS_INVALID);
    cr_expect_eq(placement_amend_levels(&levels, S("region-,row-,rack-,host-"), &why),
                 STATUS_INVALID);
    buf_done(&levels);
    buf_done(&why);
}

Test(placement_amend, pauses_go_one_way) {
    struct placement_pause_change change;
    struct buf why = {0};
    cr_assert_eq(placement_amend_pauses(S("hot-,merge-"), &why, &change), STATUS_OK);
    cr_expect(change.resumes && __builtin_popcount(change.schedulers) == 2);
    cr_expect_eq(placement_amend_pauses(S("hot,merge-"), &why, &change), STATUS_INVALID);
    cr_expect_eq(placement_amend_pauses(S("none"), &why, &change), STATUS_INVALID);
    cr_expect_eq(placement_amend_pauses(S("cold"), &why, &change), STATUS_INVALID);
    buf_done(&why);
}

static void expect_amended(struct placement_rule rule, struct placement_rule_parts named,
                           const char *said) {
    const struct placement_rule old = RULE("b", "d", 3, S("zone"), S("zone=b"), S("zone=a"), true);
    struct buf text = {0};
    placement_amend_rule(&rule, named, &old);
    placement_say_rule(&rule, &text);
    cr_expect_str_eq(buf_text(&text), said);
    buf_done(&text);
}

Test(placement_amend, a_rule_keeps_the_parts_that_are_not_named) {
    expect_amended(
        RULE("b", "", 5), (struct placement_rule_parts){.replicas_in = true},
        "[\"b\", \"d\"): 5 replicas, spread over zone, followers in zone=b, led in zone=a");
    expect_amended(
        RULE("b", "", 3),
        (struct placement_rule_parts){.end = true, .spread_over = true, .followers_in = true},
        "[\"b\", \"\"): 3 replicas, led in zone=a");
    expect_amended(RULE("b", "", 3, .replicas_in = S("zone=c")),
                   (struct placement_rule_parts){.replicas_in = true, .leader_in = true},
                   "[\"b\", \"d\"): 3 replicas, spread over zone, all in zone=c");
}
