/* A node finds the ranges that commit together, and gives them one worker. */
#include "range/stats/internal.h"
#include "tests/range/harness/script.h"

static void setup(void) {
    script_init();
    script_elect(script_create(script_range(2, "c", "e", "v")));
    script_elect(script_create(script_range(3, "e", "g", "v")));
    script_elect(script_create(script_range(4, "m", "p", "v")));
}

TestSuite(range_partners, .init = setup, .fini = script_done, .timeout = 60);

static void note(uint64_t range_id, const struct txn_part *part, unsigned times) {
    for (unsigned i = 0; i < times; i++)
        range_partners_note(script_find(range_id), &(struct txn_command){.part = part});
}

static void prewrite(uint64_t range_id, const char *anchor, unsigned times) {
    note(range_id, &(struct txn_part){.phase = TXN_PREWRITE, .anchor = slice_from_text(anchor)},
         times);
}

/* Ends the window. */
static void expect_partners(uint64_t first, uint64_t second) {
    script_jump(SECOND_US);
    const uint64_t *found = script_find(2)->partners->range_ids;
    cr_assert(found[0] == first && found[1] == second, "%d and %d", (int)found[0], (int)found[1]);
}

static void expect_told(uint64_t first, uint64_t second) {
    script_jump(SECOND_US);
    struct range_status status = solo_status(2);
    cr_assert(status.partners[0] == first && status.partners[1] == second, "%d and %d",
              (int)status.partners[0], (int)status.partners[1]);
}

static void commit_together_for(unsigned seconds) {
    for (unsigned i = 0; i < seconds; i++) {
        prewrite(2, "e", 150);
        prewrite(3, "c", 150);
        script_jump(SECOND_US);
    }
}

Test(range_partners, both_sides_count_and_the_busiest_comes_first) {
    prewrite(2, "e", 20);
    note(2,
         &(struct txn_part){.phase = TXN_PREWRITE,
                            .anchor = SLICE_LITERAL("d"),
                            .other_count = 1,
                            .others = BYTES(1, 'n')},
         30);
    expect_partners(4, 3);
    expect_partners(0, 0);
}

Test(range_partners, rare_commits_and_keys_of_no_other_replica_here_do_not_count) {
    prewrite(2, "e", 9);
    prewrite(2, "d", 60);
    prewrite(2, "g", 20);
    expect_partners(0, 0);
    prewrite(2, "e", 20);
    note(2, NULL, 400);
    expect_partners(0, 0);
}

/* Placement would gather the leaders of all ranges that happen to share this node. */
Test(range_partners, a_range_that_commits_all_over_the_cluster_has_none) {
    prewrite(2, "e", 20);
    prewrite(2, "g", 60);
    expect_partners(0, 0);
    prewrite(2, "e", 20);
    expect_partners(0, 0);
    prewrite(2, "e", 200);
    expect_partners(3, 0);
}

Test(range_partners, a_group_counts_for_its_members) {
    struct txn_part part = {.phase = TXN_PREWRITE, .anchor = SLICE_LITERAL("e"), .members = 30};
    range_partners_note(script_find(2), &(struct txn_command){.part = &part, .op_count = 20});
    part.anchor = SLICE_LITERAL("m");
    range_partners_note(script_find(2), &(struct txn_command){.part = &part, .op_count = 2});
    expect_partners(3, 0);
}

/* Placement keeps a partner for a minute, so chance meetings would add up to sets. */
Test(range_partners, placement_hears_only_of_those_of_two_windows_in_a_row) {
    prewrite(2, "e", 20);
    expect_told(0, 0);
    prewrite(2, "m", 20);
    expect_told(0, 0);
    prewrite(2, "e", 30);
    prewrite(2, "m", 20);
    expect_told(4, 0);
    prewrite(2, "e", 30);
    prewrite(2, "m", 20);
    expect_told(3, 4);
    expect_told(0, 0);
}

Test(range_partners, one_joins_the_worker_of_the_other) {
    commit_together_for(2);
    cr_assert(script_find(2)->worker->index == 0 && script_find(3)->worker->index == 0);
}

Test(range_partners, they_part_only_when_one_worker_is_not_enough) {
    commit_together_for(2);
    for (uint64_t per_s = 5000; per_s <= 15000; per_s += 10000) {
        for (unsigned second = 0; second < 200; second++) {
            script_find(2)->figures.writes_total += per_s;
            script_find(3)->figures.writes_total += per_s;
            commit_together_for(1);
        }
        cr_assert_eq(script_find(2)->worker == script_find(3)->worker, per_s == 5000);
    }
}

Test(range_partners, they_part_at_any_rate_if_their_worker_is_saturated) {
    solo.config.workers = 3;
    script_restart();
    script_elect(script_find(2));
    script_elect(script_find(3));
    for (uint64_t percent = 10; percent <= 90; percent += 80) {
        for (unsigned second = 0; second < 200; second++) {
            for (uint64_t id = 2; id <= 3; id++) {
                script_find(id)->figures.writes_total += 1000;
                script_find(id)->worker->worked_total_us += percent * SECOND_US / 200;
            }
            commit_together_for(1);
        }
        cr_assert_eq(script_find(2)->worker == script_find(3)->worker, percent == 10);
    }
}
