/* What begins and ends with a leadership, and what a leader does unasked. */
#include "placement/driver/internal.h"
#include "placement/service/service.h"
#include "raft/message_codec.h"
#include "tests/placement/harness/calls.h"

#define DAY_MS 86400000u

static struct result registration, join, setting, timestamp;

static void setup(void) {
    calls_begin();
    announce_founders(PLACEMENT_COMMAND_VERSION);
}

TestSuite(placement_leadership, .init = setup, .fini = calls_end);

static void ask_for_changes(void) {
    call_register(group_node(4), &registration);
    call_join((struct placement_join_request){.uuid = {{9}}}, &join);
    call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_SETTING_SET,
                                                .key = TEXT("moves"),
                                                .value = TEXT("7")},
               &setting);
}

static void assert_all_wait(void) {
    cr_assert(!registration.answered && !join.answered && !setting.answered);
}

static void assert_all_told(enum status status) {
    cr_assert(registration.answered && join.answered && setting.answered);
    cr_assert(registration.status == status && join.status == status && setting.status == status);
    cr_assert_eq(registration.retry_after_ms > 0, status != STATUS_OK);
    cr_assert_eq(join.retry_after_ms > 0, status != STATUS_OK);
}

static void wait_for_timestamp(void) {
    group.wall_ms += 10000;
    call_timestamps(1, &timestamp);
    cr_assert_not(timestamp.answered);
}

static void lead_again(void) {
    struct group_member *first = group_leader(&group);
    transfer_lead_to(follower(0));
    transfer_lead_to(first);
}

Test(placement_leadership, who_waits_is_told_when_the_lead_is_lost) {
    group.cut[driver->config.member_id] = true;
    ask_for_changes();
    wait_for_timestamp();
    group_settle(&group);
    assert_all_wait();
    group_run(&group, 600000);
    assert_all_told(STATUS_UNAVAILABLE);
    cr_assert_eq(timestamp.status, STATUS_NOT_LEADER);
    cr_assert_eq(driver->serving_term, 0);
    cr_assert_null(driver->planning.planner);
}

Test(placement_leadership, who_waits_is_told_when_the_member_stops) {
    ask_for_changes();
    wait_for_timestamp();
    group_stop(&group, (uint32_t)driver->config.member_id - 1);
    assert_all_told(STATUS_SHUTDOWN);
    cr_assert_eq(timestamp.status, STATUS_SHUTDOWN);
}

Test(placement_leadership, nobody_gets_the_outcome_of_another_entry) {
    const struct placement_command command = {.kind = PLACEMENT_EXTEND};
    const struct placement_outcome outcome = {.status = STATUS_EXISTS, .text = &driver->text};
    uint64_t term = driver->serving_term, at = last_index();
    const struct raft_log_id others[] = {{.term = term, .index = at},
                                         {.term = term, .index = at + 4},
                                         {.term = term + 1, .index = at + 1},
                                         {.term = term + 1, .index = at + 2},
                                         {.term = term + 1, .index = at + 3}};
    ask_for_changes();
    for (size_t i = 0; i < COUNT(others); i++) {
        placement_driver_answer_waiter(driver, others[i], &outcome);
        placement_driver_answer_join(driver, others[i], &outcome);
        placement_driver_answer_admin(driver, others[i], &command, &outcome);
        assert_all_wait();
    }
    group_settle(&group);
    assert_all_told(STATUS_OK);
}

Test(placement_leadership, an_entry_that_commits_after_its_refusal_is_not_answered_again) {
    ask_for_changes();
    placement_driver_fail_waiters(driver, STATUS_UNAVAILABLE);
    placement_driver_fail_joins(driver, STATUS_UNAVAILABLE);
    placement_driver_fail_admin(driver, STATUS_UNAVAILABLE);
    group_settle(&group);
    assert_all_told(STATUS_UNAVAILABLE);
}

Test(placement_leadership, a_dropped_proposal_is_answered_at_once) {
    struct slice text;
    fill_log();
    ask_for_changes();
    assert_all_told(STATUS_UNAVAILABLE);
    cr_assert_eq(placement_driver_remove_member(driver, 1, true, group.now_us, &text),
                 STATUS_UNAVAILABLE);
}

/* A leader drops proposals during a transfer. This one fails before its target has the whole log,
 * so the term and the lease go on. */
Test(placement_leadership, its_own_dropped_proposals_are_made_again) {
    group.cut[follower(0)->id] = true;
    commit_node_state(2, PLACEMENT_NODE_DRAINING);
    call_heartbeat(
        (struct placement_heartbeat_request){.node_id = 1, .synced_sequence = 9, .leaving = true});
    wait_for_timestamp();
    cr_assert_eq(raft_transfer_leader(driver->raft, follower(0)->id), STATUS_OK);
    cr_assert(placement_driver_may_answer(driver));
    uint64_t before = last_index();
    group_settle(&group);
    cr_assert_eq(last_index(), before);
    group_run(&group, 400000);
    cr_assert_eq(driver->state.nodes[0].synced_sequence, 9);
    cr_assert_gt(driver->state.timestamp_bound >> PLACEMENT_TIMESTAMP_COUNTER_BITS, group.wall_ms);
}

Test(placement_leadership, a_follower_names_the_leader_to_everybody) {
    char address[] = "member:0";
    address[7] = (char)('0' + driver->config.member_id);
    group_run(&group, 100000);
    driver = follower(0)->driver;
    ask_for_changes();
    assert_all_told(STATUS_NOT_LEADER);
    cr_assert(strstr(registration.text, address) && strstr(join.text, address) &&
              strstr(setting.text, address));
    call_timestamps(1, &timestamp);
    cr_assert_eq(timestamp.status, STATUS_NOT_LEADER);
}

static bool is_served(int call) {
    struct placement_range_map map;
    struct placement_member_list list;
    struct slice text;
    switch (call) {
    case 0:
        call_register(group_node(4), &registration);
        return registration.status != STATUS_NOT_LEADER;
    case 1:
        call_join((struct placement_join_request){.uuid = {{9}}}, &join);
        return join.status != STATUS_NOT_LEADER;
    case 2:
        call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_NODES}, &setting);
        return setting.status != STATUS_NOT_LEADER;
    case 3:
        call_timestamps(1, &timestamp);
        return timestamp.id != 0;
    case 4:
        return call_heartbeat((struct placement_heartbeat_request){.node_id = 1}).status !=
               STATUS_NOT_LEADER;
    case 5:
        return placement_driver_ranges(driver, group.now_us, &(struct placement_ranges_query){0},
                                       &map) != STATUS_NOT_LEADER;
    case 6:
        return placement_driver_remove_member(driver, 1, false, group.now_us, &text) !=
               STATUS_NOT_LEADER;
    case 7:
        return placement_driver_transfer_lead(driver, 1, group.now_us, &text) != STATUS_NOT_LEADER;
    default:
        placement_driver_members(driver, group.now_us, &list);
        return list.serves;
    }
}

/* The call itself is the first to tell the time after a pause of the process. */
Test(placement_leadership, no_call_is_served_from_an_expired_lease) {
    for (int call = 0; call <= 8; call++) {
        cr_assert(placement_driver_may_answer(driver));
        group.now_us += driver->config.election_ticks * driver->config.tick_us;
        cr_assert_not(is_served(call), "call %d", call);
        group_run(&group, 100000);
    }
}

Test(placement_leadership, a_pause_of_all_members_causes_no_election) {
    uint64_t term = driver->serving_term;
    group.now_us += 5000000;
    placement_driver_run(driver, group.now_us);
    cr_assert_eq(placement_driver_next_us(driver), group.now_us + driver->config.tick_us);
    group_run(&group, 100000);
    cr_assert_eq(driver->serving_term, term);
}

Test(placement_leadership, ticks_do_not_drift_with_late_turns) {
    uint64_t due_us = placement_driver_next_us(driver);
    group.now_us = due_us + 7;
    placement_driver_run(driver, group.now_us);
    cr_assert_eq(placement_driver_next_us(driver), due_us + driver->config.tick_us);
}

Test(placement_leadership, serving_needs_an_applied_entry_of_the_present_term) {
    lead_again();
    driver->serving_term--;
    driver->applied.term--;
    cr_assert_not(placement_driver_may_answer(driver));
    placement_driver_run(driver, group.now_us);
    cr_assert_eq(driver->serving_term, 0);
    driver->applied.term++;
    placement_driver_run(driver, group.now_us);
    cr_assert(placement_driver_may_answer(driver));
}

Test(placement_leadership, a_second_lead_keeps_nothing_of_the_first) {
    const struct placement_heartbeat_request wants = {.node_id = 1, .range_ids_wanted = 1};
    call_heartbeat(wants);
    call_as_leader(1, &driver->state.ranges[0].descriptor);
    group_settle(&group);
    uint64_t next_range_id = driver->state.next_range_id, bound = driver->state.timestamp_bound;
    /* Proposals that another leader has overwritten. */
    driver->housekeeping_index = driver->range_ids.asked_index = last_index() + 1000;
    lead_again();
    cr_assert_leq(driver->housekeeping_index, driver->applied.index);
    cr_assert_eq(group_status(&group).ranges_without_leader, 2);
    cr_assert(call_heartbeat(wants).want_complete);
    group_settle(&group);
    cr_assert_eq(call_heartbeat(wants).range_ids_first, next_range_id);
    call_timestamps(1, &timestamp);
    cr_assert_gt(timestamp.id, bound);
}

Test(placement_leadership, a_version_of_the_map_counts_in_its_own_term_only) {
    struct placement_ranges_query query = {0};
    struct placement_range_map map;
    cr_assert_eq(placement_driver_ranges(driver, group.now_us, &query, &map), STATUS_OK);
    query.since = map.version;
    call_as_leader(1, &driver->state.ranges[0].descriptor);
    cr_assert_eq(placement_driver_ranges(driver, group.now_us, &query, &map), STATUS_OK);
    cr_assert_eq(map.range_count, 1);
    cr_assert_eq(map.node_count, 3);
    lead_again();
    cr_assert_eq(placement_driver_ranges(driver, group.now_us, &query, &map), STATUS_OK);
    cr_assert_eq(map.range_count, 2);
}

Test(placement_leadership, a_waiting_timestamp_needs_one_entry_and_no_tick) {
    uint64_t before = last_index();
    wait_for_timestamp();
    cr_assert_eq(settled(&timestamp), STATUS_OK);
    cr_assert_eq(last_index(), before + 1);
}

Test(placement_leadership, the_queue_of_timestamps_wraps_around) {
    struct result second;
    driver->queue_head = PLACEMENT_TIMESTAMP_QUEUE_MAX - 1;
    wait_for_timestamp();
    call_timestamps(PLACEMENT_TIMESTAMPS_MAX, &second);
    cr_assert_eq(settled(&second), STATUS_OK);
    cr_assert_eq(second.id, timestamp.id + 1);
}

Test(placement_leadership, only_new_synced_sequences_enter_the_log) {
    struct placement_heartbeat_request beat = {.node_id = 2, .synced_sequence = 5};
    call_heartbeat(beat);
    commit_node_state(2, PLACEMENT_NODE_GONE);
    uint64_t before = last_index();
    beat.node_id = 1;
    beat.leaving = true;
    for (int i = 0; i < 2; i++) {
        call_heartbeat(beat);
        group_settle(&group);
        cr_assert_eq(last_index(), before + 1);
    }
    call_heartbeat((struct placement_heartbeat_request){.node_id = 3, .synced_sequence = 5});
    group_run(&group, 50000);
    cr_assert_eq(driver->state.nodes[0].synced_sequence, 5);
    cr_assert_eq(driver->state.nodes[1].synced_sequence, 0);
    cr_assert_eq(driver->state.nodes[2].synced_sequence, 0, "not with every heartbeat");
}

Test(placement_leadership, the_clock_is_trusted_for_one_lead_only) {
    driver->config.trust_clock = true;
    lead_again();
    cr_assert(driver->wall.confirmed);
    lead_again();
    cr_assert_not(driver->wall.confirmed);
}

/* Three members and three nodes with replicas: four clocks are a majority. */
Test(placement_leadership, the_clocks_of_members_and_holders_confirm_a_jump) {
    call_register(group_node(4), &registration);
    cr_assert_eq(settled(&registration), STATUS_OK);
    transfer_lead_to(follower(0));
    group.wall_ms += DAY_MS;
    group_beat(&group, 4);
    group_run(&group, 200000);
    cr_assert_gt(group_status(&group).clock_ahead_ms, DAY_MS / 2);
    cr_assert_not(driver->clock_refused, "heartbeats may still come");
    group_run(&group, 3000000);
    cr_assert(driver->clock_refused);
    group_beat(&group, 1);
    group_run(&group, 200000);
    cr_assert_eq(group_status(&group).clock_ahead_ms, 0);
    cr_assert_not(driver->clock_refused);
    group.wall_ms += DAY_MS;
    group_beat(&group, 1);
    group_run(&group, 200000);
    cr_assert(driver->clock_refused, "within a lead the steady clock decides");
}

Test(placement_leadership, frames_must_be_whole_and_rightly_addressed) {
    uint64_t self = driver->config.member_id, other = follower(0)->id, third = follower(1)->id;
    const struct {
        uint8_t version;
        uint64_t from, to;
        int extra_bytes;
    } frames[] = {
        {PLACEMENT_FRAME_VERSION + 1, other, self}, {PLACEMENT_FRAME_VERSION, third, self},
        {PLACEMENT_FRAME_VERSION, other, third},    {PLACEMENT_FRAME_VERSION, other, self, 1},
        {PLACEMENT_FRAME_VERSION, other, self, -1}, {PLACEMENT_FRAME_VERSION, other, self}};
    group.now_us++;
    for (size_t i = 0; i < COUNT(frames); i++) {
        bool good = i + 1 == COUNT(frames);
        struct buf frame = {0};
        encode_u8(&frame, frames[i].version);
        encode_u64(&frame, 77);
        raft_encode_message(&frame, &(struct raft_message){.kind = RAFT_MSG_HEARTBEAT,
                                                           .from = frames[i].from,
                                                           .to = frames[i].to,
                                                           .term = driver->serving_term + 1});
        encode_u8(&frame, 0);
        frame.len -= (size_t)(1 - frames[i].extra_bytes);
        cr_assert_eq(placement_driver_message(driver, other, slice_from_buf(&frame), group.now_us),
                     good ? STATUS_OK : STATUS_CORRUPTION, "frame %zu", i);
        cr_assert_eq(placement_driver_member_clock(driver, other)->wall_ms == 77, good);
        cr_assert_eq(placement_driver_may_answer(driver), !good);
        buf_done(&frame);
    }
    cr_assert_eq(placement_driver_member_clock(driver, other)->heard_us, group.now_us);
}

Test(placement_leadership, nothing_is_changed_before_the_cluster_is_formed) {
    driver->state.cluster_id = 0;
    ask_for_changes();
    assert_all_told(STATUS_UNAVAILABLE);
}

/* It may have answered a heartbeat just before, and the leader's lease rests on that. */
Test(placement_leadership, a_restarted_member_does_not_vote_at_once) {
    struct group_member *member = follower(0);
    group_crash(&group, (uint32_t)member->id - 1);
    group_start(&group, (uint32_t)member->id - 1);
    placement_driver_set_now(
        member->driver, group.now_us + driver->config.election_ticks * driver->config.tick_us - 1);
    const struct raft_message vote = {.kind = RAFT_MSG_VOTE,
                                      .from = follower(1)->id,
                                      .to = member->id,
                                      .term = driver->serving_term + 1,
                                      .log = raft_last_id(driver->raft)};
    cr_assert_eq(raft_step(member->driver->raft, &vote), STATUS_OK);
    cr_assert_eq(raft_term(member->driver->raft), driver->serving_term);
}

Test(placement_leadership, the_cluster_is_surveyed_a_few_times_a_second) {
    group_run(&group, 1000000);
    cr_assert(driver->planning.survey.number >= 3 && driver->planning.survey.number <= 6);
}

Test(placement_leadership, a_replica_on_an_unknown_node_has_no_clock) {
    struct placement_descriptor descriptor = driver->state.ranges[0].descriptor;
    descriptor.epoch.conf_version++;
    descriptor.replicas[2].node_id = 9;
    transfer_lead_to(follower(0));
    call_as_leader(1, &descriptor);
    group_run(&group, 300000);
    cr_assert(driver->wall.confirmed);
}
