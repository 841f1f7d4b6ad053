/* A range that is kept whole is split only when that adds capacity. */
#include <criterion/criterion.h>

#include "tests/placement/plan/plan_cases.h"

TestSuite(plan_relieve, .fini = given_done);

/* Each node has one worker, and all but the leader's are idle. */
static void give_saturated(const char *nodes) {
    give(PLAN_HOT, nodes, "123");
    for (uint32_t i = 0; i < given.view.node_count; i++) {
        given.nodes[i].workers = 1;
        given.nodes[i].idle_workers = i > 0;
    }
    given.ranges[0].writes_per_s = 900;
    given.ranges[0].kept_whole = given.ranges[0].worker_saturated = true;
}

static bool splits_within(uint32_t seconds) {
    for (uint32_t i = 0; i < seconds; i++)
        if (strcmp(planned(), "1:S") == 0) return true;
    return false;
}

Test(plan_relieve, two_idle_workers_must_be_able_to_take_a_part) {
    static const char *const useless[] = {"uuu", "uuuu", "uuuua", "uuuur", "uuuuo"};
    for (size_t i = 0; i < COUNT(useless); i++) {
        give_saturated(useless[i]);
        cr_assert_not(splits_within(60), "%s", useless[i]);
    }
    give_saturated("uuuuu");
    cr_assert(splits_within(60));
}

Test(plan_relieve, workers_of_the_same_node_count_if_it_has_cpu_time_for_them) {
    give_saturated("uuu");
    given.nodes[0].workers = 3;
    given.nodes[0].idle_workers = 2;
    given.nodes[0].cpu_percent = 95;
    cr_assert_not(splits_within(60));
    given.nodes[0].cpu_percent = 40;
    cr_assert(splits_within(1));
}

Test(plan_relieve, followers_count_for_reads) {
    give_saturated("uuu");
    given.ranges[0].reads_per_s = 5000;
    cr_assert(splits_within(60));
}

Test(plan_relieve, a_node_that_uses_up_its_quota_is_saturated) {
    give_saturated("uuuuu");
    given.ranges[0].worker_saturated = false;
    cr_assert_not(splits_within(60));
    given.nodes[0].cpu_percent = 95;
    cr_assert(splits_within(60));
}

Test(plan_relieve, bursts_split_nothing) {
    give_saturated("uuuuu");
    for (uint32_t i = 0; i < 10; i++) {
        given.ranges[0].worker_saturated = i % 2 == 0;
        cr_assert_not(splits_within(20));
    }
}

Test(plan_relieve, an_idle_range_is_not_split_for_the_load_of_others) {
    give_saturated("uuuuu");
    given.ranges[0].writes_per_s = 5;
    cr_assert_not(splits_within(60));
}
