/* What is lost is replaced, and nothing else is. */
#include <criterion/criterion.h>

#include "placement/plan/view.h"
#include "plan_fixture.h"

static struct cluster cluster;

static void setup(void) {
    cluster_begin(&cluster, 7, 70, 3);
}

static void teardown(void) {
    cluster_end(&cluster);
}

TestSuite(plan_repair, .init = setup, .fini = teardown);

static void run_for(uint32_t seconds) {
    for (uint32_t i = 0; i < seconds; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
    }
}

Test(plan_repair, a_lost_node_is_replaced_after_a_while) {
    cluster_kill(&cluster, 3);
    run_for(599);
    cr_assert_eq(cluster.moves, 0);
    run_for(120);
    cr_assert_eq(cluster_replicas_on(&cluster, 3), 0);
    cr_assert_eq(cluster.moves, 30);
    for (uint64_t i = 1; i <= 70; i++)
        cr_assert_eq(cluster_range(&cluster, i)->replica_count, 3);
}

/* A new replica is a copy of the leader, which may be the damaged one. */
Test(plan_repair, a_damaged_range_is_left_to_a_person) {
    for (uint64_t i = 1; i <= 70; i++)
        cluster_range(&cluster, i)->damaged = true;
    cluster_kill(&cluster, 3);
    run_for(720);
    cr_assert_eq(cluster.moves, 0);
    uint32_t count, total;
    const struct plan_problem *problems = planner_problems(cluster.planner, &count, &total);
    cr_assert_eq(count, 30);
    cr_assert_not_null(strstr(problems[0].text, "is damaged"));
    for (uint64_t i = 1; i <= 70; i++)
        cluster_range(&cluster, i)->damaged = false;
    run_for(120);
    cr_assert_eq(cluster_replicas_on(&cluster, 3), 0);
}

static void damage_all(void) {
    for (uint32_t i = 0; i < cluster.view.range_count; i++)
        cluster.ranges[i].damaged = true;
}

static void run_until_an_operator_begins(void) {
    for (uint32_t i = 0; i < 1000 && planner_operator_count(cluster.planner) == 0; i++)
        cluster_round(&cluster);
    cr_assert_gt(planner_operator_count(cluster.planner), 0);
}

/* The replica that is about to go may be the only whole one. */
Test(plan_repair, damage_ends_the_moves_that_are_under_way) {
    cluster_node(&cluster, 3)->state = PLAN_NODE_REMOVING;
    cluster_kill(&cluster, 3);
    run_until_an_operator_begins();
    damage_all();
    run_for(10);
    cr_assert_eq(cluster.moves, 0);
    uint64_t cursor = 0;
    uint32_t moves = 0;
    for (const struct plan_ended *ended; (ended = planner_ended(cluster.planner, &cursor));) {
        if (ended->operator_.steps[0].kind != PLAN_STEP_MOVE) continue;
        cr_assert_not_null(strstr(ended->why, "is damaged"), "%s", ended->why);
        moves++;
    }
    cr_assert_gt(moves, 0);
}

Test(plan_repair, damage_of_its_neighbour_ends_a_merge) {
    cluster.view.settings.merge_bytes = UINT64_MAX / 2;
    cluster.view.settings.merge_after_ms = 0;
    cluster_range(&cluster, 1)->span_version = cluster_range(&cluster, 2)->span_version = 2;
    run_until_an_operator_begins();
    uint64_t cursor = 0;
    const struct plan_operator *merge = planner_next(cluster.planner, &cursor);
    uint64_t range_id = merge->range_id;
    cr_assert_eq(merge->scheduler, PLAN_MERGE);
    cluster_range(&cluster, merge->neighbour_range_id)->damaged = true;
    cluster_round(&cluster);
    merge = planner_operator(cluster.planner, range_id);
    cr_assert(!merge || merge->operator_id != cursor);
}

Test(plan_repair, a_person_moves_a_replica_of_a_damaged_range) {
    const struct plan_step step = {.kind = PLAN_STEP_MOVE, .to = 7, .from = 2};
    struct buf error = {0};
    uint64_t operator_id;
    damage_all();
    cluster_round(&cluster);
    cr_assert_eq(planner_add(cluster.planner, &cluster.view, 1, &step, 1, SLICE_EMPTY, false,
                             &error, &operator_id),
                 STATUS_OK);
    run_for(2);
    cr_assert(cluster_has(&cluster, 1, 7));
}

/* The most expensive mistake: copying a node's data away because it was restarted. */
Test(plan_repair, a_node_that_restarts_is_waited_for) {
    for (uint32_t i = 0; i < 5; i++) {
        cluster_kill(&cluster, 3);
        run_for(500);
        cluster_node(&cluster, 3)->alive = true;
        cluster_node(&cluster, 3)->started_ms_ago = 0;
        run_for(200);
    }
    cr_assert_eq(cluster.moves, 0);
}

/* It comes back while it is being replaced: what has not begun is not done. */
Test(plan_repair, a_node_that_is_back_is_repaired_no_more) {
    cluster_kill(&cluster, 3);
    for (uint32_t i = 0; i < 601; i++)
        cluster_round(&cluster);
    cr_assert_gt(planner_operator_count(cluster.planner), 0);
    cluster_node(&cluster, 3)->alive = true;
    cluster_round(&cluster);
    cr_assert_eq(cluster.moves, 0);
    uint64_t cursor = 0;
    const struct plan_operator *operator_;
    while ((operator_ = planner_next(cluster.planner, &cursor)))
        cr_assert_neq(operator_->scheduler, PLAN_REPAIR);
}

/* Right after placement's leader has changed, every node that has not reported looks lost. */
Test(plan_repair, nothing_is_planned_from_an_incomplete_view) {
    cluster_kill(&cluster, 3);
    cluster_node(&cluster, 3)->silent_ms = 3600000;
    cluster.view.complete = false;
    run_for(10);
    cr_assert_eq(cluster.moves + cluster.transfers, 0);
    cr_assert(cluster_says(&cluster, "reported"));
    cluster.view.complete = true;
    run_for(10);
    cr_assert_gt(cluster.moves, 0);
}

/* One zone of three is dark: copying a third of all data would hurt those that are left. */
Test(plan_repair, after_mass_loss_a_person_decides) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 9, 90, 3);
    cluster_spread(&cluster, 0, 3);
    for (uint64_t node = 1; node <= 7; node += 3)
        cluster_kill(&cluster, node);
    run_for(3600);
    cr_assert_eq(cluster.moves, 0);
    cr_assert(cluster_says(&cluster, "3 of 9 nodes were lost at once"));
    cluster_node(&cluster, 1)->state = PLAN_NODE_REMOVING;
    run_for(600);
    cr_assert_eq(cluster_replicas_on(&cluster, 1), 0);
    cr_assert_eq(cluster_replicas_on(&cluster, 4), 30);
    cluster_node(&cluster, 4)->alive = cluster_node(&cluster, 7)->alive = true;
    run_for(10);
    cr_assert_not(cluster_says(&cluster, "lost at once"));
}

/* Zones are not always of the same size: three of eleven nodes are one zone of three. */
Test(plan_repair, a_whole_zone_of_three_is_a_mass_loss) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 11, 110, 3);
    cluster_spread(&cluster, 0, 3);
    run_for(200);
    uint64_t moves = cluster.moves;
    for (uint64_t node = 3; node <= 9; node += 3)
        cluster_kill(&cluster, node);
    run_for(1200);
    cr_assert_eq(cluster.moves, moves);
    cr_assert(cluster_says(&cluster, "3 of 11 nodes were lost at once"));
}

Test(plan_repair, two_nodes_of_seven_are_replaced) {
    cluster_kill(&cluster, 3);
    run_for(590);
    cluster_kill(&cluster, 6);
    run_for(800);
    cr_assert_eq(cluster_replicas_on(&cluster, 3) + cluster_replicas_on(&cluster, 6), 0);
}

/* One that is dead and one that starts again are two of five, and no disaster. */
Test(plan_repair, a_restart_beside_a_dead_node_is_no_mass_loss) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 5, 50, 3);
    cluster_kill(&cluster, 3);
    run_for(300);
    cluster_kill(&cluster, 4);
    run_for(20);
    cr_assert(cluster_says(&cluster, "2 of 5 nodes were lost at once"));
    cluster_node(&cluster, 4)->alive = true;
    run_for(500);
    cr_assert_eq(cluster_replicas_on(&cluster, 3), 30);
    run_for(400);
    cr_assert_eq(cluster_replicas_on(&cluster, 3), 0);
}

/* It was replaced because it was away, and not because others are better places. */
Test(plan_repair, a_node_that_is_back_is_not_left_empty) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 4, 40, 3);
    cluster_kill(&cluster, 3);
    run_for(1200);
    cr_assert_eq(cluster_replicas_on(&cluster, 3), 0);
    cluster_node(&cluster, 3)->alive = true;
    run_for(600);
    cr_assert_gt(cluster_replicas_on(&cluster, 3), 25);
}

/* Two of three replicas are away: nothing can be done from here, and it says so. */
Test(plan_repair, ranges_without_majority_are_told) {
    cluster_kill(&cluster, 3);
    cluster_kill(&cluster, 4);
    for (uint32_t i = 0; i < 70; i++)
        if (cluster_has(&cluster, i + 1, 3) && cluster_has(&cluster, i + 1, 4))
            cluster.ranges[i].leader = PLAN_NOWHERE;
    run_for(5);
    cr_assert(cluster_says(&cluster, "1 of 3 voters answer, no majority"));
}

/* Unsafe recovery drops the replica that repair is replacing, so the leader refuses the move. */
Test(plan_repair, a_rest_ends_when_the_lost_replica_is_gone) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 4, 1, 3);
    cluster_kill(&cluster, 3);
    cluster_node(&cluster, 3)->state = PLAN_NODE_REMOVING;
    cluster_round(&cluster);
    cr_assert_eq(planner_end(cluster.planner, planner_operator(cluster.planner, 1)->operator_id,
                             PLAN_REFUSED, SLICE_LITERAL("nothing to move")),
                 STATUS_OK);
    run_for(2);
    cr_assert(cluster_says(&cluster, "will be retried"));
    cluster_range(&cluster, 1)->replica_count = 2;
    run_for(1);
    cr_assert(cluster_has(&cluster, 1, 4));
}

/* Of five replicas two are dead, and there is one new node: enough for either, but not for more. */
Test(plan_repair, one_spare_node_stands_in_for_one_dead_node) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 6, 1, 5);
    const struct plan_range *range = cluster_range(&cluster, 1);
    cr_assert_eq(plan_shortage_without(&cluster.view, range, 0), 0);
    cluster_kill(&cluster, 4);
    cluster_kill(&cluster, 5);
    cr_assert_eq(plan_shortage_without(&cluster.view, range, 0), 2);
    cr_assert_eq(plan_shortage_without(&cluster.view, range, 3), 0);
    cluster_node(&cluster, 4)->state = PLAN_NODE_REMOVING;
    cr_assert_eq(plan_shortage_without(&cluster.view, range, 4), 1);
}

/* The range that stands still when one more node fails comes first. */
Test(plan_repair, the_most_endangered_range_comes_first) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 9, 90, 5);
    cluster.view.settings.moves_max = 1;
    cluster_kill(&cluster, 3);
    cluster_kill(&cluster, 4);
    cluster_node(&cluster, 3)->silent_ms = cluster_node(&cluster, 4)->silent_ms = 600000;
    cluster_round(&cluster);
    uint64_t cursor = 0;
    const struct plan_operator *operator_ = planner_next(cluster.planner, &cursor);
    while (operator_ && operator_->scheduler != PLAN_REPAIR)
        operator_ = planner_next(cluster.planner, &cursor);
    cr_assert(operator_);
    cr_assert(cluster_has(&cluster, operator_->range_id, 3));
    cr_assert(cluster_has(&cluster, operator_->range_id, 4));
}

Test(plan_repair, the_number_of_replicas_follows_the_rule) {
    cluster.rules[0].replicas = 5;
    cr_assert_lt(cluster_settle(&cluster, 200), 200);
    for (uint64_t i = 1; i <= 70; i++)
        cr_assert_eq(cluster_range(&cluster, i)->replica_count, 5);
    cluster.rules[0].replicas = 3;
    cr_assert_lt(cluster_settle(&cluster, 200), 200);
    for (uint64_t i = 1; i <= 70; i++)
        cr_assert_eq(cluster_range(&cluster, i)->replica_count, 3);
}

Test(plan_repair, says_why_a_replica_has_no_new_place) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 4, 12, 3);
    cluster_node(&cluster, 4)->available_bytes = 100000 * CLUSTER_MIB;
    cluster_kill(&cluster, 1);
    cluster_node(&cluster, 1)->silent_ms = 600000;
    run_for(5);
    cr_assert(cluster_says(&cluster, "over 85% full"));
}

/* What is on its way to a node needs its room as well: two replicas do not both go where one fits.
 */
Test(plan_repair, replicas_on_their_way_take_room) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 4, 12, 3);
    cluster_node(&cluster, 4)->available_bytes = 150100 * CLUSTER_MIB; /* 85% are 100 MiB away */
    cluster_kill(&cluster, 1);
    cluster_node(&cluster, 1)->silent_ms = 600000;
    cluster_round(&cluster);
    uint64_t cursor = 0;
    uint32_t coming = 0;
    const struct plan_operator *operator_;
    while ((operator_ = planner_next(cluster.planner, &cursor)))
        if (operator_->steps[0].kind == PLAN_STEP_MOVE && operator_->steps[0].to == 4) coming++;
    cr_assert_eq(coming, 1);
}

/* Every move passes through one. */
Test(plan_repair, a_joint_configuration_is_no_lost_quorum) {
    for (uint32_t i = 0; i < cluster.ranges[0].replica_count; i++)
        cluster.ranges[0].replicas[i].role = PLAN_CHANGING;
    cluster_round(&cluster);
    cr_assert(!cluster_says(&cluster, "is unavailable"));
}
