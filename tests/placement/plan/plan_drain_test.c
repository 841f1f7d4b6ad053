/* Nodes that a person drains or removes. */
#include <criterion/criterion.h>

#include "plan_fixture.h"

static struct cluster cluster;

static void setup(void) {
    cluster_begin(&cluster, 5, 50, 3);
}

static void teardown(void) {
    cluster_end(&cluster);
}

TestSuite(plan_drain, .init = setup, .fini = teardown);

Test(plan_drain, a_drained_node_leads_nothing_and_keeps_its_replicas) {
    cluster_node(&cluster, 2)->state = PLAN_NODE_DRAINING;
    cr_assert_lt(cluster_settle(&cluster, 50), 50);
    cr_assert_eq(cluster_leaders_on(&cluster, 2), 0);
    cr_assert_eq(cluster_replicas_on(&cluster, 2), 30);
    cr_assert_eq(cluster.moves, 0);
    cluster_node(&cluster, 2)->state = PLAN_NODE_UP;
    cr_assert_lt(cluster_settle(&cluster, 50), 50);
    cr_assert_geq(cluster_leaders_on(&cluster, 2), 9);
}

Test(plan_drain, a_removed_node_is_emptied) {
    cluster_node(&cluster, 2)->state = PLAN_NODE_REMOVING;
    cr_assert_lt(cluster_settle(&cluster, 200), 200);
    cr_assert_eq(cluster_replicas_on(&cluster, 2), 0);
    cr_assert_eq(cluster.moves, 30);
}

/* The last node of a zone can be retired, too. */
Test(plan_drain, a_removed_node_is_emptied_although_its_zone_has_no_other) {
    cluster_node(&cluster, 1)->places[0] = cluster_node(&cluster, 2)->places[0] = 1;
    cluster_node(&cluster, 3)->places[0] = cluster_node(&cluster, 4)->places[0] = 2;
    cluster_node(&cluster, 5)->places[0] = 3;
    cluster_settle(&cluster, 200);
    cluster_node(&cluster, 5)->state = PLAN_NODE_REMOVING;
    cluster_settle(&cluster, 200);
    cr_assert_eq(cluster_replicas_on(&cluster, 5), 0);
}

/* A drain that stands still in silence is the worst of both (cockroach#18029). */
Test(plan_drain, says_why_a_replica_cannot_leave) {
    cluster_end(&cluster);
    cluster_begin(&cluster, 3, 9, 3);
    cluster_node(&cluster, 2)->state = PLAN_NODE_REMOVING;
    cluster_settle(&cluster, 20);
    cr_assert_eq(cluster_leaders_on(&cluster, 2), 0);
    cr_assert_eq(cluster_replicas_on(&cluster, 2), 9);
    cr_assert(cluster_says(&cluster, "cannot leave"));
}

/* While another replica is away, the one on the removed node is needed. */
Test(plan_drain, waits_for_the_other_replicas) {
    cluster_kill(&cluster, 3);
    cluster_node(&cluster, 2)->state = PLAN_NODE_REMOVING;
    for (uint32_t i = 0; i < 30; i++) {
        cluster_round(&cluster);
        cluster_obey(&cluster);
    }
    for (uint64_t i = 1; i <= 50; i++)
        cr_assert(!cluster_has(&cluster, i, 3) || !cluster_has(&cluster, i, 4) ||
                  cluster_has(&cluster, i, 2) || cluster_has(&cluster, i, 5));
    cr_assert(cluster_says(&cluster, "waits for its other replicas"));
}

/* A drain must not stand still in silence. */
Test(plan_drain, says_when_nobody_else_may_lead) {
    for (uint32_t i = 0; i < cluster.view.node_count; i++)
        cluster.nodes[i].state = PLAN_NODE_DRAINING;
    cluster_round(&cluster);
    cr_assert(cluster_says(&cluster, "cannot move its leader"));
}

Test(plan_drain, says_that_it_is_paused) {
    cluster.view.settings.paused = 1u << PLAN_DRAIN;
    cluster_round(&cluster);
    cr_assert(!cluster_says(&cluster, "resume drain"));
    cluster_node(&cluster, 2)->state = PLAN_NODE_DRAINING;
    cluster_round(&cluster);
    cr_assert(cluster_says(&cluster, "resume drain"));
}

Test(plan_drain, warns_when_a_quorum_needs_the_node) {
    cluster_node(&cluster, 2)->state = PLAN_NODE_DRAINING;
    cluster_settle(&cluster, 20);
    cr_assert(!cluster_says(&cluster, "loses its quorum"));
    cluster_kill(&cluster, 3);
    cluster_round(&cluster);
    cr_assert(cluster_says(&cluster, "loses its quorum"));
}

Test(plan_drain, warns_when_a_quorum_needs_one_of_two_drained_nodes) {
    cluster_node(&cluster, 2)->state = cluster_node(&cluster, 3)->state = PLAN_NODE_DRAINING;
    cluster_round(&cluster);
    cr_assert(cluster_says(&cluster, "undrain all but one"));
}

Test(plan_drain, warns_of_a_quorum_while_it_is_paused) {
    cluster.view.settings.paused = 1u << PLAN_DRAIN;
    cluster_node(&cluster, 2)->state = cluster_node(&cluster, 3)->state = PLAN_NODE_DRAINING;
    cluster_round(&cluster);
    cr_assert(cluster_says(&cluster, "undrain all but one"));
    uint64_t cursor = 0;
    for (const struct plan_operator *next; (next = planner_next(cluster.planner, &cursor));)
        cr_assert_neq(next->scheduler, PLAN_DRAIN);
}

Test(plan_drain, leaves_the_leader_of_a_damaged_range_to_a_person) {
    for (uint32_t i = 0; i < cluster.view.range_count; i++)
        cluster.ranges[i].damaged = true;
    cluster_node(&cluster, 2)->state = PLAN_NODE_DRAINING;
    cluster_round(&cluster);
    cr_assert(cluster_says(&cluster, "its leader is moved only by hand"));
    cr_assert_eq(planner_operator_count(cluster.planner), 0);
}

static void refuse_operator_of_first_range(enum plan_scheduler scheduler) {
    const struct plan_operator *operator_ = planner_operator(cluster.planner, 1);
    cr_assert(operator_ && operator_->scheduler == scheduler);
    cr_assert_eq(planner_end(cluster.planner, operator_->operator_id, PLAN_REFUSED,
                             SLICE_LITERAL("not today")),
                 STATUS_OK);
}

/* A person's mistake holds nobody up, a rule's failure no drain, and a drain's own is reported. */
Test(plan_drain, backs_off_only_after_its_own_failure) {
    struct buf error = {0};
    uint64_t id;
    const struct plan_step split = {.kind = PLAN_STEP_SPLIT};
    cluster_round(&cluster);
    cr_assert_eq(
        planner_add(cluster.planner, &cluster.view, 1, &split, 1, SLICE_EMPTY, false, &error, &id),
        STATUS_OK);
    refuse_operator_of_first_range(PLAN_BY_HAND);
    cluster_spread(&cluster, 0, 5);
    cluster.rules[0].leader_level = 1;
    cluster.rules[0].leader_place = 2;
    cluster_round(&cluster);
    refuse_operator_of_first_range(PLAN_RULES);
    cluster_round(&cluster);
    cr_assert_null(planner_operator(cluster.planner, 1));
    cluster_node(&cluster, 1)->state = PLAN_NODE_DRAINING;
    cluster_round(&cluster);
    refuse_operator_of_first_range(PLAN_DRAIN);
    cluster_round(&cluster);
    cr_assert_null(planner_operator(cluster.planner, 1));
    cr_assert(cluster_says(&cluster, "retried after 60 s: not today"));
}

/* A decommission shows the problems of its node only. */
Test(plan_drain, a_lost_quorum_is_a_problem_of_the_removed_node) {
    uint32_t count, total, found = 0;
    cluster_kill(&cluster, 2);
    cluster_kill(&cluster, 3);
    cluster_node(&cluster, 2)->state = PLAN_NODE_REMOVING;
    cluster_round(&cluster);
    const struct plan_problem *problems = planner_problems(cluster.planner, &count, &total);
    for (uint32_t i = 0; i < count; i++)
        found += problems[i].node_id == 2 && problems[i].range_id == 1;
    cr_assert_eq(found, 1);
}
