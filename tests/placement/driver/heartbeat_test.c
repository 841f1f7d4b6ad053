/* What a heartbeat may say, and what its answer holds. */
#include "tests/placement/harness/calls.h"

#define BEAT(...) call_heartbeat((struct placement_heartbeat_request){__VA_ARGS__})

TestSuite(placement_heartbeat, .init = calls_begin, .fini = calls_end);

static struct placement_replica_report as_born(uint64_t range_id, uint64_t node_id) {
    const struct placement_descriptor *descriptor = &driver->state.ranges[range_id - 1].descriptor;
    return (struct placement_replica_report){
        .range_id = range_id,
        .replica_id = placement_descriptor_on_node(descriptor, node_id)->replica_id,
        .epoch = {1, 1},
        .term = 1};
}

static struct placement_heartbeat_reply tell(uint64_t node_id,
                                             struct placement_replica_report report) {
    return BEAT(.node_id = node_id, .report_count = 1, .reports = &report);
}

static bool is_eager(struct placement_heartbeat_reply reply) {
    return reply.next_heartbeat_ms < driver->config.node_heartbeat_ms;
}

static void make_replicas(void) {
    for (uint64_t node_id = 1; node_id <= 3; node_id++) {
        tell(node_id, as_born(1, node_id));
        tell(node_id, as_born(2, node_id));
    }
    group_settle(&group);
    cr_assert_eq(driver->state.unconfirmed, 0);
}

Test(placement_heartbeat, a_malformed_report_leaves_no_trace) {
    const struct placement_replica_report bad[] = {
        {.epoch = {1, 1}},
        {.range_id = 1, .epoch = {0, 1}},
        {.range_id = 1, .epoch = {1, 0}},
        {.range_id = 1, .epoch = {1, 1}, .leads = true},
        {.range_id = 1, .epoch = {1, 1}, .descriptor = &driver->state.ranges[1].descriptor},
        {.range_id = 1,
         .epoch = {1, 1},
         .descriptor = &(struct placement_descriptor){.range_id = 1}},
    };
    for (size_t i = 0; i < COUNT(bad); i++) {
        const struct placement_replica_report both[] = {as_born(2, 1), bad[i]};
        cr_assert_eq(BEAT(.node_id = 1, .report_count = 2, .reports = both).status, STATUS_INVALID);
    }
    cr_assert_eq(BEAT(.node_id = 1, .report_count = PLACEMENT_REPORTS_MAX + 1).status,
                 STATUS_INVALID);
    cr_assert_not(placement_view_holds(&driver->view, 2, 1));
    cr_assert_eq(tell(1, (struct placement_replica_report){.range_id = 1, .epoch = {1, 1}}).status,
                 STATUS_OK);
}

Test(placement_heartbeat, who_may_not_speak_is_told_to_stop_or_to_register) {
    uint64_t later = placement_incarnation(2, 0);
    commit_node_state(3, PLACEMENT_NODE_GONE);
    cr_assert_eq(BEAT(.node_id = 1, .cluster_id = 2, .incarnation = later).status, STATUS_MISMATCH);
    cr_assert_eq(BEAT(.node_id = 1, .incarnation = placement_incarnation(1, 9)).status,
                 STATUS_EXISTS);
    cr_assert_eq(BEAT(.node_id = 1, .incarnation = later).status, STATUS_NOT_FOUND);
    cr_assert_eq(BEAT(.node_id = 3).status, STATUS_MISMATCH);
    cr_assert_eq(BEAT(.node_id = 3, .incarnation = later).status, STATUS_MISMATCH);
    cr_assert_eq(BEAT(.node_id = 4).status, STATUS_MISMATCH);
    driver->state.next_node_id = 5; /* as after a restore */
    cr_assert_eq(BEAT(.node_id = 4).status, STATUS_NOT_FOUND);
    cr_assert_eq(BEAT(.node_id = 0).status, STATUS_MISMATCH);
}

static uint32_t drained_in_map(void) {
    struct placement_range_map map;
    cr_assert_eq(
        placement_driver_ranges(driver, group.now_us, &(struct placement_ranges_query){0}, &map),
        STATUS_OK);
    return map.unfit.drained_count;
}

Test(placement_heartbeat, nodes_and_routers_hear_who_is_drained) {
    commit_node_state(2, PLACEMENT_NODE_DRAINING);
    commit_node_state(3, PLACEMENT_NODE_REMOVING);
    const struct placement_unfit unfit = BEAT(.node_id = 1).unfit;
    cr_assert(unfit.drained_count == 2 && unfit.drained_ids[0] == 2 && unfit.drained_ids[1] == 3);
    cr_assert(unfit.count == 0 && drained_in_map() == 2);
}

Test(placement_heartbeat, a_forgotten_node_leaves_the_address_book) {
    uint64_t version = BEAT(.node_id = 1).address_book_version;
    commit_node_state(2, PLACEMENT_NODE_DRAINING);
    cr_assert_eq(BEAT(.node_id = 1, .address_book_version = version).node_count, 0);
    commit_node_state(2, PLACEMENT_NODE_GONE);
    struct placement_heartbeat_reply reply = BEAT(.node_id = 1, .address_book_version = version);
    cr_assert(reply.node_count == 2 && reply.nodes[1].node_id == 3 &&
              reply.range_version == CLUSTER_VERSION_OLDEST);
    cr_assert_eq(reply.nodes[1].incarnation, group_node(3).incarnation);
    cr_assert(group_status(&group).node_count == 2 && group_status(&group).registered_nodes == 2);
}

Test(placement_heartbeat, only_the_replica_of_the_birth_is_confirmed_and_only_once) {
    struct placement_replica_report other = as_born(1, 3);
    uint64_t before = last_index();
    other.replica_id = 9;
    tell(3, other);
    other.range_id = UINT64_C(1) << 36;
    tell(3, other);
    cr_assert_eq(last_index(), before);
    for (int i = 0; i < 2; i++) {
        tell(3, as_born(2, 3));
        group_settle(&group);
        cr_assert_eq(last_index(), before + 1);
    }
    cr_assert_eq(driver->state.unconfirmed, 5);
}

Test(placement_heartbeat, a_dropped_confirmation_asks_for_all_reports_again) {
    fill_log();
    struct placement_heartbeat_reply reply = tell(3, as_born(1, 3));
    cr_assert(reply.want_complete);
    cr_assert_eq(reply.create_count, 0);
}

Test(placement_heartbeat, no_replica_is_created_that_is_there_or_whose_range_has_changed) {
    struct placement_replica_report changed = as_born(2, 1);
    cr_assert_eq(BEAT(.node_id = 3).create_count, 2);
    cr_assert_eq(tell(3, as_born(1, 3)).create_count, 1);
    changed.epoch.conf_version++;
    tell(1, changed);
    cr_assert_eq(BEAT(.node_id = 3).create_count, 0);
}

Test(placement_heartbeat, no_replica_is_created_of_a_range_that_was_merged_away) {
    struct placement_descriptor merged = driver->state.ranges[0].descriptor;
    merged.end.len = 0;
    merged.epoch.span_version++;
    call_as_leader(1, &merged);
    cr_assert_eq(BEAT(.node_id = 3).create_count, 0);
    tell(1, as_born(2, 1)); /* late */
    cr_assert_eq(BEAT(.node_id = 3).create_count, 0);
}

Test(placement_heartbeat, a_node_that_leaves_is_given_nothing) {
    struct result result;
    call_as_leader(3, &driver->state.ranges[0].descriptor);
    call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_OPERATOR_ADD,
                                                .key = TEXT("split"),
                                                .range_id = 1},
               &result);
    BEAT(.node_id = 3, .range_ids_wanted = 1);
    group_settle(&group);
    struct placement_heartbeat_reply reply = BEAT(.node_id = 3, .range_ids_wanted = 1);
    cr_assert(reply.create_count && reply.range_ids_count && reply.order_count);
    reply = BEAT(.node_id = 3, .range_ids_wanted = 1, .leaving = true);
    cr_assert(!reply.create_count && !reply.range_ids_count && !reply.order_count);
}

Test(placement_heartbeat, a_node_comes_back_soon_only_while_something_waits) {
    cr_assert(is_eager(BEAT(.node_id = 3)), "creations");
    cr_assert(is_eager(tell(1, as_born(2, 1))), "its own creation waits for the others");
    make_replicas();
    cr_assert_not(is_eager(BEAT(.node_id = 1)));
    cr_assert(is_eager(BEAT(.node_id = 1, .range_ids_wanted = 1)));
    group_settle(&group);
    cr_assert_not(is_eager(BEAT(.node_id = 1, .range_ids_wanted = 1)));
    transfer_lead_to(follower(0));
    struct placement_heartbeat_reply reply = BEAT(.node_id = 1, .complete = true, .more = true);
    cr_assert(is_eager(reply) && !reply.want_complete);
    reply = BEAT(.node_id = 1, .complete = true, .part = 1);
    cr_assert(!is_eager(reply) && !reply.want_complete);
}

Test(placement_heartbeat, a_newer_descriptor_is_wanted_of_the_leader_only) {
    struct placement_replica_report report = as_born(2, 1);
    make_replicas();
    report.leads = true;
    cr_assert_eq(tell(1, report).wanted_count, 0);
    report.epoch.span_version++;
    struct placement_heartbeat_reply reply = tell(1, report);
    cr_assert(reply.wanted_count == 1 && reply.wanted[0] == 2 && is_eager(reply));
    report.leads = false;
    cr_assert_eq(tell(2, report).wanted_count, 0);
}

Test(placement_heartbeat, range_ids_are_asked_for_once_and_used_to_the_last) {
    uint64_t before = last_index(), next = driver->state.next_range_id;
    BEAT(.node_id = 1, .range_ids_wanted = 1);
    BEAT(.node_id = 2, .range_ids_wanted = 1);
    group_settle(&group);
    for (; next < driver->state.next_range_id; next += PLACEMENT_RANGE_IDS_MAX) {
        struct placement_heartbeat_reply reply = BEAT(.node_id = 1, .range_ids_wanted = UINT32_MAX);
        cr_assert(reply.range_ids_first == next &&
                  reply.range_ids_count == PLACEMENT_RANGE_IDS_MAX);
    }
    cr_assert_eq(last_index(), before + 1);
    cr_assert_eq(BEAT(.node_id = 1, .range_ids_wanted = 1).range_ids_count, 0);
    cr_assert_eq(last_index(), before + 2);
}

Test(placement_heartbeat, answers_do_not_grow_with_the_ranges) {
    enum { RANGES = 520 };
    static struct placement_replica_report reports[RANGES];
    struct result result;
    group_reset(&group, 1, 1, RANGES);
    group_give_birth(&group, 1);
    driver = group.members[0].driver;
    cr_assert_eq(BEAT(.node_id = 1).create_count, PLACEMENT_CREATES_MAX);
    for (uint32_t i = 0; i < RANGES; i++)
        reports[i] = (struct placement_replica_report){
            .range_id = i + 1, .epoch = {2, 1}, .term = 1, .leads = true};
    cr_assert_eq(group_report(&group, 1, reports, RANGES, true).wanted_count, PLACEMENT_WANTED_MAX);
    group_run(&group, 300000);
    for (uint64_t id = 1; id <= PLACEMENT_ORDERS_MAX + 1; id++)
        cr_assert_eq(planner_add(driver->planning.planner, &driver->planning.survey.view, id,
                                 &(struct plan_step){.kind = PLAN_STEP_SPLIT}, 1, SLICE_EMPTY,
                                 false, &driver->text, &result.id),
                     STATUS_OK);
    cr_assert_eq(BEAT(.node_id = 1).order_count, PLACEMENT_ORDERS_MAX);
    struct placement_range_map map;
    cr_assert_eq(placement_driver_ranges(driver, group.now_us,
                                         &(struct placement_ranges_query){.limit = RANGES}, &map),
                 STATUS_OK);
    cr_assert(map.range_count == PLACEMENT_PAGE_RANGES && map.more);
}

/* The memory of one answer is used for the next. */
Test(placement_heartbeat, answers_do_not_pile_up) {
    const void *at[3][4];
    for (int call = 0; call < 4; call++) {
        for (int i = 0; i < 3; i++) {
            struct placement_range_map map;
            struct placement_status status;
            struct placement_member_list list;
            if (call == 0) {
                at[i][call] = BEAT(.node_id = 1).nodes;
            } else if (call == 1) {
                cr_assert_not(placement_driver_ranges(driver, group.now_us,
                                                      &(struct placement_ranges_query){0}, &map));
                at[i][call] = map.nodes;
            } else if (call == 2) {
                placement_driver_status(driver, group.now_us, &status);
                at[i][call] = status.nodes;
            } else {
                placement_driver_members(driver, group.now_us, &list);
                at[i][call] = list.members;
            }
        }
        cr_assert_eq(at[1][call], at[2][call], "call %d", call);
    }
}

Test(placement_heartbeat, the_status_has_the_load_at_leaders_and_counts_voters_by_rule) {
    struct placement_replica_report report = as_born(1, 2);
    report.leads = true;
    report.writes_per_s = 5;
    report.reads_per_s = 7;
    BEAT(.node_id = 2, .report_count = 1, .reports = &report, .figures.data_bytes = 11);
    commit_command((struct placement_command){.kind = PLACEMENT_RULE_SET,
                                              .rule = {.start = TEXT("m"), .replicas = 5}});
    struct placement_status status = group_status(&group);
    cr_assert(status.nodes[1].writes_per_s == 5 && status.nodes[1].reads_per_s == 7);
    cr_assert(status.nodes[1].leaders == 1 && status.nodes[1].figures.data_bytes == 11);
    cr_assert(status.nodes[0].leaders == 0 && status.nodes[0].writes_per_s == 0);
    cr_assert_eq(status.ranges_under_replicated, 1);
    transfer_lead_to(follower(0));
    group_beat(&group, 1);
    group_beat(&group, 3);
    group_run(&group, 300000);
    status = group_status(&group);
    cr_assert(status.unreported_node == 2 && !status.nodes[1].alive && status.problem_count > 0);
}

Test(placement_heartbeat, the_status_follows_who_beats_and_who_leaves) {
    transfer_lead_to(follower(0));
    call_as_leader(1, &driver->state.ranges[0].descriptor);
    BEAT(.node_id = 2, .leaving = true);
    struct placement_status status = group_status(&group);
    cr_assert(status.nodes[0].alive && !status.nodes[1].alive && status.ranges_without_leader == 1);
    placement_driver_status(driver, group.now_us + driver->config.silence_ms * 1000, &status);
    cr_assert(status.nodes[0].down);
}

/* No round of planning has to pass first. */
Test(placement_heartbeat, what_a_node_reported_before_its_restart_does_not_count) {
    struct placement_status status;
    for (uint64_t node_id = 1; node_id <= 3; node_id++)
        BEAT(.node_id = node_id, .complete = true);
    make_replicas();
    driver->planning.survey.view.complete = true;
    placement_view_registered(&driver->view, 2, driver->now_us);
    placement_driver_status(driver, driver->now_us, &status);
    cr_assert(!status.complete && status.nodes[1].unreported && !status.nodes[0].unreported);
    cr_assert_eq(status.nodes[1].behind_entries, UINT64_MAX);
    BEAT(.node_id = 2, .complete = true);
    placement_driver_status(driver, driver->now_us, &status);
    cr_assert(status.complete && !status.nodes[1].unreported);
}
