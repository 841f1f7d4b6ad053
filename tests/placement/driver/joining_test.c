/* What members and people ask about the group itself. */
#include "placement/service/service.h"
#include "tests/placement/harness/calls.h"

#define JOIN(...) \
    (call_join((struct placement_join_request){__VA_ARGS__}, &result), settled(&result))

static struct result result;
static struct slice text;

TestSuite(placement_joining, .init = calls_begin_unborn, .fini = calls_end);

static enum status remove_member(uint64_t id, bool force) {
    text = SLICE_EMPTY;
    enum status status = placement_driver_remove_member(driver, id, force, group.now_us, &text);
    cr_assert_eq(status != STATUS_OK, text.len > 0);
    group_settle(&group);
    return status;
}

static enum status transfer(uint64_t id) {
    text = SLICE_EMPTY;
    enum status status = placement_driver_transfer_lead(driver, id, group.now_us, &text);
    cr_assert_eq(status != STATUS_OK, text.len > 0);
    return status;
}

/* Zeros: it is not listed. */
static struct placement_member_status listed(uint64_t id) {
    struct placement_member_list list;
    placement_driver_members(driver, group.now_us, &list);
    for (uint32_t i = 0; i < list.count; i++)
        if (list.members[i].member_id == id) return list.members[i];
    return (struct placement_member_status){0};
}

static void add_learner(void) {
    announce_founders(PLACEMENT_COMMAND_VERSION);
    cr_assert(group_join(&group) && group_announce(&group, 3, 4));
    group_run(&group, 300000);
    cr_assert(listed(4).learner && listed(4).alive);
}

static void append_entries(int count) {
    for (int i = 0; i < count; i++)
        commit_command((struct placement_command){.kind = PLACEMENT_EXTEND, .timestamp_bound = 1});
}

Test(placement_joining, malformed_and_foreign_requests_are_refused_for_good) {
    cr_assert_eq(JOIN(.name = TEXT("no-uuid")), STATUS_INVALID);
    cr_assert_eq(JOIN(.uuid = {{9}}, .address = TEXT("no-port")), STATUS_INVALID);
    cr_assert_eq(JOIN(.uuid = {{9}}, .name = TEXT("a b")), STATUS_INVALID);
    cr_assert_eq(JOIN(.uuid = {{9}}, .name = letters(PLACEMENT_MEMBER_NAME_BYTES_MAX + 1)),
                 STATUS_INVALID);
    cr_assert_eq(result.retry_after_ms, 0);
    cr_assert_eq(JOIN(.uuid = {{9}}, .cluster_id = 2), STATUS_MISMATCH);
    cr_assert_eq(result.retry_after_ms, 0);
    cr_assert_eq(JOIN(.uuid = {{9}}, .cluster_id = driver->state.cluster_id,
                      .name = letters(PLACEMENT_MEMBER_NAME_BYTES_MAX)),
                 STATUS_OK);
    cr_assert(result.id == 4 && result.cluster_id == driver->state.cluster_id);
    cr_assert_eq(listed(4).name.len, PLACEMENT_MEMBER_NAME_BYTES_MAX);
}

Test(placement_joining, an_id_belongs_to_one_directory) {
    struct result first;
    call_join((struct placement_join_request){.member_id = 1, .uuid = {{1}}}, &first);
    cr_assert_eq(JOIN(.member_id = 1, .uuid = {{9}}), STATUS_MISMATCH);
    cr_assert_eq(first.id, 1);
    cr_assert_eq(JOIN(.member_id = 2, .uuid = {{1}}), STATUS_MISMATCH);
    cr_assert_eq(JOIN(.member_id = 4, .uuid = {{9}}), STATUS_MISMATCH);
    cr_assert_eq(JOIN(.uuid = {{1}}), STATUS_OK);
    cr_assert_eq(result.id, 1);
}

Test(placement_joining, joins_are_bounded_and_answered_in_order) {
    struct result results[PLACEMENT_JOINS_MAX];
    announce_founders(PLACEMENT_COMMAND_VERSION);
    for (uint8_t i = 0; i < PLACEMENT_JOINS_MAX; i++)
        call_join((struct placement_join_request){.uuid = {{9, i}}}, &results[i]);
    cr_assert_eq(JOIN(.uuid = {{8}}), STATUS_BUSY);
    cr_assert_gt(result.retry_after_ms, 0);
    for (uint32_t i = 0; i < PLACEMENT_JOINS_MAX; i++) {
        if (i + 4 <= PLACEMENT_MEMBER_RECORDS_MAX)
            cr_assert_eq(results[i].id, i + 4);
        else
            cr_assert_eq(results[i].status, STATUS_TOO_LARGE);
    }
    cr_assert_eq(JOIN(.uuid = {{1}}), STATUS_OK, "who is a member needs no room");
    cr_assert(reads(listed(1).address, "member:1"));
    group_run(&group, 100000);
    cr_assert(listed(4).member_id && !listed(4).learner, "it has no address");
}

Test(placement_joining, an_address_is_taken_over_only_after_a_long_silence) {
    uint64_t id = follower(0)->id;
    cr_assert_eq(JOIN(.member_id = id, .uuid = {{1}}, .address = TEXT("here:1")), STATUS_OK);
    group.cut[id] = true;
    group_run(&group, 500000);
    cr_assert_eq(JOIN(.uuid = {{9}}, .address = TEXT("here:1")), STATUS_EXISTS);
    cr_assert_gt(result.retry_after_ms, 0);
    group_run(&group, 600000);
    cr_assert_eq(JOIN(.uuid = {{9}}, .address = TEXT("here:1")), STATUS_OK);
    group_run(&group, 200000);
    cr_assert(listed(id).voter && listed(id).fate == PLACEMENT_MEMBER_REPLACED &&
              !listed(id).address.len);
    cr_assert_eq(listed(4).behind_entries, UINT64_MAX);
}

Test(placement_joining, frames_are_taken_from_members_and_possible_newcomers) {
    cr_assert_eq(JOIN(.uuid = {{9}}), STATUS_OK);
    cr_assert(placement_driver_knows_member(driver, 4));
    cr_assert_eq(remove_member(4, false), STATUS_OK);
    group_run(&group, 200000);
    cr_assert_not(placement_driver_knows_member(driver, 4));
    cr_assert_not(placement_driver_knows_member(driver, 5));
    cr_assert_not(placement_driver_knows_member(follower(0)->driver, 4));
    cr_assert(placement_driver_knows_member(follower(0)->driver, 5));
    cr_assert_eq(JOIN(.uuid = {{9}}), STATUS_OK);
    cr_assert_eq(result.id, 5);
}

static bool version_has_grown(void) {
    static uint64_t seen;
    uint64_t before = seen;
    seen = placement_driver_members_version(driver);
    return seen > before;
}

Test(placement_joining, the_version_follows_leader_records_and_configuration) {
    cr_assert(version_has_grown());
    append_entries(1);
    cr_assert_not(version_has_grown());
    cr_assert_eq(JOIN(.uuid = {{9}}, .address = TEXT("here:1")), STATUS_OK);
    cr_assert(version_has_grown() && !listed(4).learner);
    group_run(&group, 100000);
    cr_assert(version_has_grown() && listed(4).learner);
    cr_assert_eq(transfer(follower(0)->id), STATUS_OK);
    group_settle(&group);
    cr_assert(version_has_grown());
}

Test(placement_joining, a_snapshot_brings_members_and_survives_a_crash) {
    struct group_member *late = follower(0);
    uint64_t version = placement_driver_members_version(late->driver);
    driver->config.log_entries_kept = 2;
    group.cut[late->id] = true;
    cr_assert_eq(JOIN(.uuid = {{9}}, .address = TEXT("here:1")), STATUS_OK);
    group_run(&group, 60000);
    append_entries(10);
    group.cut[late->id] = false;
    group.snapshots_to_lose = 1;
    group_run(&group, 300000);
    cr_assert_gt(placement_driver_members_version(late->driver), version);
    group_stop(&group, (uint32_t)late->id - 1);
    memory_engine_crash(late->engine, 0);
    group_start(&group, (uint32_t)late->id - 1);
    driver = late->driver;
    cr_assert(listed(4).learner && reads(listed(4).address, "here:1"));
}

Test(placement_joining, the_clock_that_was_heard_longest_ago_makes_room) {
    for (uint64_t id = 100; id <= 100 + RAFT_REPLICAS_MAX; id++) {
        placement_driver_set_now(driver, ++group.now_us);
        placement_driver_hear_member(driver, id, 1);
        placement_driver_hear_member(driver, id, id);
    }
    cr_assert_null(placement_driver_member_clock(driver, 100));
    for (uint64_t id = 101; id <= 100 + RAFT_REPLICAS_MAX; id++)
        cr_assert_eq(placement_driver_member_clock(driver, id)->wall_ms, id);
}

Test(placement_joining, a_removal_that_costs_the_majority_needs_force) {
    uint64_t needed = follower(1)->id;
    cr_assert_eq(remove_member(needed, true), STATUS_NOT_FOUND);
    announce_founders(PLACEMENT_COMMAND_VERSION);
    group.cut[follower(0)->id] = true;
    group_run(&group, 400000);
    cr_assert_eq(remove_member(needed, false), STATUS_INVALID);
    cr_assert_eq(listed(needed).fate, PLACEMENT_MEMBER_STAYS);
    cr_assert_eq(remove_member(needed, true), STATUS_OK);
    cr_assert_eq(listed(needed).fate, PLACEMENT_MEMBER_FORCED);
    group_run(&group, 60000);
    cr_assert_not(listed(needed).voter);
}

Test(placement_joining, the_last_member_that_stays_is_never_removed) {
    announce_founders(PLACEMENT_COMMAND_VERSION);
    cr_assert_eq(remove_member(1, false), STATUS_OK);
    cr_assert_eq(listed(1).fate, PLACEMENT_MEMBER_REMOVED);
    cr_assert_eq(remove_member(2, false), STATUS_OK);
    cr_assert_eq(remove_member(3, true), STATUS_INVALID);
}

Test(placement_joining, no_step_is_planned_from_records_that_are_about_to_change) {
    cr_assert_eq(JOIN(.uuid = {{9}}, .address = TEXT("here:1")), STATUS_OK);
    group.cut[driver->config.member_id] = true;
    cr_assert_eq(remove_member(4, false), STATUS_OK);
    uint64_t before = last_index();
    group_run(&group, 100000);
    cr_assert_eq(last_index(), before);
}

Test(placement_joining, the_lead_goes_only_to_a_voter_that_is_heard) {
    add_learner();
    group.cut[follower(0)->id] = true;
    group_run(&group, 400000);
    cr_assert_eq(transfer(4), STATUS_INVALID);
    cr_assert_eq(transfer(follower(0)->id), STATUS_INVALID);
    cr_assert_eq(transfer(driver->config.member_id), STATUS_OK);
    cr_assert(placement_driver_may_answer(driver));
    driver = follower(1)->driver;
    cr_assert_eq(transfer(1), STATUS_NOT_LEADER);
}

Test(placement_joining, a_stopping_leader_passes_over_a_silent_member) {
    transfer_lead_to(&group.members[0]);
    group.cut[2] = true;
    group_run(&group, 400000);
    cr_assert(!listed(2).alive && listed(3).alive && listed(1).leads && !listed(3).leads);
    cr_assert(placement_driver_hand_over(driver, group.now_us));
    group_settle(&group);
    cr_assert_eq(raft_leader(driver->raft), 3);
}

Test(placement_joining, a_stopping_leader_passes_over_a_member_that_is_behind) {
    transfer_lead_to(&group.members[0]);
    group.cut[2] = true;
    append_entries(17);
    cr_assert(listed(2).behind_entries == 17 && listed(3).behind_entries == 0);
    cr_assert(placement_driver_hand_over(driver, group.now_us));
    group_settle(&group);
    cr_assert_eq(raft_leader(driver->raft), 3);
    cr_assert(!listed(3).alive && listed(1).behind_entries == UINT64_MAX, "only a leader knows");
}

Test(placement_joining, a_stopping_member_takes_no_lead) {
    cr_assert_not(placement_driver_hand_over(follower(0)->driver, group.now_us));
    cr_assert_eq(transfer(follower(0)->id), STATUS_OK);
    group_run(&group, 50000);
    cr_assert_neq(raft_role(follower(0)->driver->raft), RAFT_LEADER);
}
