/* What operators are told of the cluster: late nodes, lost voters, who is behind. */
#include <criterion/criterion.h>

#include "base/log.h"
#include "placement/report/stalls.h"
#include "placement/report/status_print.h"
#include "tests/placement/harness/group.h"

static struct group group;

static void setup(void) {
    log_set_level(LOG_NONE);
    group_init(&group, 1, 1, NULL);
}

static void teardown(void) {
    group_done(&group);
}

TestSuite(placement_status, .init = setup, .fini = teardown);

static struct placement_replica_report applied_report(uint64_t range_id, uint64_t index,
                                                      bool leads) {
    return (struct placement_replica_report){.range_id = range_id,
                                             .replica_id = 1,
                                             .epoch = {1, 1},
                                             .term = 6,
                                             .leads = leads,
                                             .applied_index = index};
}

/* A rolling restart waits for the restarted node to have caught up: what is not known must not pass
 * for "not behind", and the worst range counts. */
Test(placement_status, the_status_says_how_far_behind_a_node_is) {
    group_reset(&group, 3, 3, 2);
    group_give_birth(&group, 3);
    struct placement_replica_report led[] = {applied_report(1, 100, true),
                                             applied_report(2, 200, true)};
    cr_assert_eq(group_status(&group).nodes[1].behind_entries, 0, "no range has a leader yet");
    cr_assert_eq(group_report(&group, 1, led, 2, true).status, STATUS_OK);
    cr_assert_eq(group_status(&group).nodes[0].behind_entries, 0);
    cr_assert_eq(group_status(&group).nodes[1].behind_entries, UINT64_MAX, "it has not reported");
    struct placement_replica_report follows[] = {applied_report(1, 90, false),
                                                 applied_report(2, 150, false)};
    cr_assert_eq(group_report(&group, 2, follows, 2, true).status, STATUS_OK);
    cr_assert_eq(group_status(&group).nodes[1].behind_entries, 50);
    struct placement_replica_report caught_up = applied_report(2, 230, false);
    cr_assert_eq(group_report(&group, 2, &caught_up, 1, false).status, STATUS_OK);
    cr_assert_eq(group_status(&group).nodes[1].behind_entries, 10, "range 1 still is");
    cr_assert_eq(group_status(&group).nodes[2].behind_entries, UINT64_MAX);
}

/* The leader applies 1,000 entries a second, and reports that half a second after node 2. */
static uint64_t lag_after_a_second(uint64_t second, uint64_t own_index) {
    struct placement_replica_report follows = applied_report(1, own_index, false);
    struct placement_replica_report led = applied_report(1, (second * 1000) + 500, true);
    group_run(&group, 500000);
    cr_assert_eq(group_report(&group, 2, &follows, 1, true).status, STATUS_OK);
    group_run(&group, 500000);
    cr_assert_eq(group_report(&group, 1, &led, 1, true).status, STATUS_OK);
    return group_status(&group).nodes[1].behind_entries;
}

Test(placement_status, a_node_that_keeps_up_under_load_is_not_behind) {
    group_reset(&group, 3, 3, 1);
    group_give_birth(&group, 3);
    cr_assert_eq(lag_after_a_second(1, 1000), 500, "nothing shows yet that it keeps up");
    for (uint64_t second = 2; second <= 8; second++)
        cr_assert_eq(lag_after_a_second(second, second * 1000), 0);
    cr_assert_eq(lag_after_a_second(9, 8000), 500);
    cr_assert_eq(lag_after_a_second(10, 8000), 1500);
    cr_assert_eq(lag_after_a_second(11, 11000), 0);
}

/* Of node 2 alone: what is printed of another node must not pass for it. */
static void expect_printed(const char *in_text, const char *in_json) {
    struct placement_status status = group_status(&group);
    struct buf text = {0}, json = {0};
    status.nodes++;
    status.node_count = 1;
    placement_status_print(&status, &text);
    json_print_take(&json, placement_status_json(&status));
    buf_append_byte(&text, 0);
    buf_append_byte(&json, 0);
    cr_assert(strstr((char *)text.data, in_text), "%s", (char *)text.data);
    cr_assert(strstr((char *)json.data, in_json), "%s", (char *)json.data);
    buf_done(&text);
    buf_done(&json);
}

static void expect_no_figures(void) {
    expect_printed("  -     -     -         -        -\n",
                   "\"behind_entries\":null,\"data_bytes\":null,\"disk_free_bytes\":null,"
                   "\"disk_bytes\":null,\"writes_per_s\":null,\"reads_per_s\":null");
}

/* Protects operators from old figures that look like present ones: a node is alive while it is
 * heard in time, late, then down; what it said last is unknown from the moment it is late. */
Test(placement_status, the_status_of_a_silent_node_is_not_what_it_said_last) {
    group_reset(&group, 3, 3, 2);
    group_give_birth(&group, 3);
    struct placement_replica_report led = applied_report(1, 100, true),
                                    follows = applied_report(1, 90, false);
    struct placement_heartbeat_request sized = {
        .cluster_id = group_status(&group).cluster_id,
        .node_id = 2,
        .incarnation = group_node(2).incarnation,
        .complete = true,
        .figures = {.capacity_bytes = 2000000000000,
                    .available_bytes = 1500000000000,
                    .data_bytes = 3140000},
        .report_count = 1,
        .reports = &follows,
    };
    struct placement_heartbeat_reply reply;
    placement_driver_heartbeat(group_wait_leader(&group)->driver, &sized, group.now_us, &reply);
    cr_assert_eq(group_report(&group, 1, &led, 1, true).status, STATUS_OK);
    struct placement_node_status node = group_status(&group).nodes[1];
    cr_assert(node.alive && !node.down && node.behind_entries == 10);
    expect_printed(" 10  3.1MB  1.5TB ",
                   "\"data_bytes\":3140000,\"disk_free_bytes\":1500000000000");

    group.now_us += 2001 * 1000;
    cr_assert_eq(group_report(&group, 1, &led, 1, false).status, STATUS_OK);
    node = group_status(&group).nodes[1];
    cr_assert(!node.alive && !node.down && node.behind_entries == UINT64_MAX);
    expect_printed("LATE          2        0 ", "\"alive\":false,\"down\":false");
    expect_no_figures();

    group.now_us += 1000 * 1000;
    node = group_status(&group).nodes[1];
    cr_assert(!node.alive && node.down && node.behind_entries == UINT64_MAX);
    expect_printed("node 2 was last heard from 3.0 s ago", "\"seen_ms_ago\":3001");
    expect_printed(" DOWN ", "\"alive\":false,\"down\":true");
    expect_no_figures();

    placement_driver_heartbeat(group_wait_leader(&group)->driver, &sized, group.now_us, &reply);
    expect_printed(" 3.1MB ", "\"data_bytes\":3140000");
    sized.figures.data_bytes = 0;
    placement_driver_heartbeat(group_wait_leader(&group)->driver, &sized, group.now_us, &reply);
    expect_printed(" -  1.5TB", "\"data_bytes\":0");
    sized.leaving = true; /* heard from just now, and down all the same */
    placement_driver_heartbeat(group_wait_leader(&group)->driver, &sized, group.now_us, &reply);
    expect_no_figures();
}

/* Range 1 as it became: node 3 is replaced by node 4, which is `role`. */
static struct placement_descriptor replaced(uint64_t conf_version, enum placement_role role) {
    struct placement_descriptor descriptor = {.range_id = 1,
                                              .epoch = {conf_version, 1},
                                              .joint = role > PLACEMENT_LEARNER,
                                              .next_replica_id = 5,
                                              .replica_count = 3};
    for (uint32_t i = 0; i < 2; i++)
        descriptor.replicas[i] = (struct placement_replica){i + 1, i + 1, PLACEMENT_VOTER};
    descriptor.replicas[2] = (struct placement_replica){4, 4, role};
    return descriptor;
}

static void beat_changed(const struct placement_descriptor *descriptor) {
    struct placement_replica_report report = applied_report(1, 100, true);
    report.epoch = descriptor->epoch;
    cr_assert_eq(group_report(&group, 1, &report, 1, true).wanted_count, 1,
                 "the leader is asked for it");
    report.descriptor = descriptor;
    cr_assert_eq(group_report(&group, 1, &report, 1, false).wanted_count, 0);
}

/* A lost node is replaced: the operator sees the range lack a voter until the new one votes, the
 * nodes' replicas are counted by the new descriptor, and replicas that the lost node never made are
 * neither waited for nor ordered from it when it comes. */
Test(placement_status, the_status_follows_replaced_replicas) {
    group_reset(&group, 3, 4, 1);
    group_give_birth(&group, 4);
    cr_assert_eq(group_status(&group).replicas_unconfirmed, 3);
    cr_assert_eq(group_status(&group).ranges_under_replicated, 0);
    struct placement_descriptor learner = replaced(3, PLACEMENT_LEARNER),
                                joint = replaced(4, PLACEMENT_VOTER_INCOMING),
                                voter = replaced(5, PLACEMENT_VOTER);
    beat_changed(&learner);
    struct placement_status status = group_status(&group);
    cr_assert_eq(status.ranges_under_replicated, 1);
    cr_assert_eq(status.ranges_with_learners, 1);
    cr_assert_eq(status.replicas_unconfirmed, 0);
    cr_assert(status.nodes[3].replicas == 1 && status.nodes[2].replicas == 0);
    cr_assert_eq(status.nodes[2].behind_entries, 0, "it holds nothing that could be behind");
    (void)group_report(&group, 3, NULL, 0, true); /* the first complete report */
    cr_assert_eq(group_report(&group, 3, NULL, 0, true).create_count, 0);
    beat_changed(&joint);
    status = group_status(&group);
    cr_assert(status.ranges_joint == 1 && status.ranges_under_replicated == 0);
    beat_changed(&voter);
    status = group_status(&group);
    cr_assert(status.ranges_joint == 0 && status.ranges_under_replicated == 0);
    cr_assert_eq(status.ranges_with_learners, 0);
    group_run(&group, 10000000);
    (void)group_report(&group, 1, NULL, 0, false);
    (void)group_report(&group, 2, NULL, 0, false);
    cr_assert_eq(group_status(&group).ranges_under_replicated, 1, "node 4 has fallen silent");
}

Test(placement_status, a_refused_give_back_is_a_warning_and_an_overdue_hold_is_not) {
    struct placement_node_status node = {.alive = true};
    node.figures.stalls.by_cause[STALL_EXPIRY].ms = 3600000;
    node.figures.stalls.by_cause[STALL_REFUSED_HOLDS].ms = 3600000;
    cJSON *object = cJSON_CreateObject();
    placement_stalls_add_json(&node, object);
    const cJSON *expiry = cJSON_GetObjectItem(object, "stalls")->child;
    cr_assert(cJSON_IsTrue(cJSON_GetObjectItem(expiry, "unhealthy")));
    cr_assert(cJSON_IsFalse(cJSON_GetObjectItem(expiry->next, "unhealthy")));
    cJSON_Delete(object);
}
