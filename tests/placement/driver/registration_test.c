/* Registration and birth in rare orders of events. */
#include <stdio.h>

#include "tests/placement/harness/calls.h"

static struct result result;

TestSuite(placement_registration, .init = calls_begin_unborn, .fini = calls_end);

static enum status ask(struct placement_register_request request) {
    call_register(request, &result);
    return settled(&result);
}

static void register_nodes(uint64_t count) {
    for (uint64_t id = 1; id <= count; id++) {
        cr_assert_eq(ask(group_node(id)), STATUS_OK);
        cr_assert(result.id == id && result.cluster_id == driver->state.cluster_id);
    }
}

Test(placement_registration, what_is_malformed_is_refused_for_good) {
    struct placement_register_request bad[9], good = group_node(1);
    char longest[PLACEMENT_VERSION_BYTES_MAX + 1];
    (void)snprintf(longest, sizeof(longest), "%0*d/cluster-10",
                   (int)(sizeof(longest) - sizeof("/cluster-10")), 7);
    good.version = slice_from_text(longest);
    for (size_t i = 0; i < COUNT(bad); i++)
        bad[i] = good;
    bad[0].version = letters(PLACEMENT_VERSION_BYTES_MAX + 1);
    bad[1].version = TEXT("1\n");
    bad[2].name = letters(PLACEMENT_NAME_BYTES_MAX + 1);
    bad[3].labels = TEXT("zone");
    bad[4].incarnation = 0;
    bad[5].range_version = 0;
    bad[6].uuid = (struct placement_uuid){0};
    bad[7].node_id = 1;
    bad[8].address = SLICE_EMPTY;
    for (size_t i = 0; i < COUNT(bad); i++) {
        cr_assert_eq(ask(bad[i]), STATUS_INVALID, "request %zu", i);
        cr_assert_eq(result.retry_after_ms, 0);
    }
    cr_assert_eq(ask(good), STATUS_OK);
}

Test(placement_registration, only_another_process_of_the_directory_must_wait) {
    struct placement_register_request copy = group_node(1);
    struct result first, again, other;
    group_start_again(&copy);
    call_register(group_node(1), &first);
    call_register(group_node(2), &other);
    call_register(group_node(1), &again);
    cr_assert_eq(ask(copy), STATUS_EXISTS);
    cr_assert_gt(result.retry_after_ms, 0);
    cr_assert(first.id == 1 && again.id == 1 && other.id == 2);
}

Test(placement_registration, the_same_process_may_change_its_address) {
    struct placement_register_request moved = group_node(1);
    register_nodes(1);
    uint64_t book_version = driver->state.book_version;
    moved.address = TEXT("elsewhere:1");
    cr_assert_eq(ask(moved), STATUS_OK);
    cr_assert_gt(driver->state.book_version, book_version);
    cr_assert(reads(group_status(&group).nodes[0].address, "elsewhere:1"));
}

Test(placement_registration, a_refusal_says_when_the_other_counts_as_down) {
    struct placement_register_request copy = group_node(1), successor = group_node(3);
    group_run(&group, 200000);
    register_nodes(2);
    group_run(&group, 1000000);
    group_start_again(&copy);
    copy.address = TEXT("elsewhere:1");
    successor.address = group_node(2).address;
    cr_assert_eq(ask(copy), STATUS_EXISTS);
    cr_assert_eq(result.retry_after_ms, 2001);
    cr_assert_eq(ask(successor), STATUS_EXISTS);
    cr_assert_eq(result.retry_after_ms, 2001);
    group_run(&group, 2001000);
    cr_assert_eq(ask(copy), STATUS_OK);
    cr_assert_eq(ask(successor), STATUS_OK);
}

Test(placement_registration, a_forgotten_node_frees_its_address_at_once) {
    struct placement_register_request successor = group_node(2);
    register_nodes(1);
    commit_node_state(1, PLACEMENT_NODE_GONE);
    successor.address = group_node(1).address;
    cr_assert_eq(ask(successor), STATUS_OK);
}

Test(placement_registration, a_name_that_was_taken_meanwhile_is_refused_when_applied) {
    struct placement_register_request first = group_node(1), second = group_node(2);
    struct result winner;
    announce_founders(PLACEMENT_COMMAND_VERSION);
    first.name = second.name = TEXT("twin");
    call_register(first, &winner);
    cr_assert_eq(ask(second), STATUS_EXISTS);
    cr_assert(winner.id == 1 && driver->state.node_count == 1 && driver->view.nodes.count == 1);
}

Test(placement_registration, a_node_is_unfit_only_while_its_directory_is_an_old_one) {
    struct placement_register_request request = group_node(1);
    register_nodes(1);
    request.cluster_id = 2;
    cr_assert_eq(ask(request), STATUS_MISMATCH);
    cr_assert_not(group_status(&group).nodes[0].set_back);
    call_heartbeat((struct placement_heartbeat_request){.node_id = 1, .synced_sequence = 9});
    call_heartbeat((struct placement_heartbeat_request){.node_id = 1, .synced_sequence = 3});
    request.cluster_id = 0;
    cr_assert_eq(ask(request), STATUS_OK, "the same process asks again");
    group_start_again(&request);
    request.synced_sequence = 8;
    cr_assert_eq(ask(request), STATUS_MISMATCH);
    cr_assert(group_status(&group).nodes[0].set_back);
    request.synced_sequence = 9;
    cr_assert_eq(ask(request), STATUS_OK);
    cr_assert_not(group_status(&group).nodes[0].set_back);
}

/* The network may deliver the registration of a dead process after that of its successor. */
Test(placement_registration, a_late_registration_leaves_the_running_process_fit) {
    struct placement_register_request late = group_node(1), running = late;
    group_start_again(&running);
    cr_assert_eq(ask(running), STATUS_OK);
    cr_assert_eq(ask(late), STATUS_MISMATCH);
    call_heartbeat(
        (struct placement_heartbeat_request){.node_id = 1, .incarnation = running.incarnation});
    cr_assert_not(group_status(&group).nodes[0].set_back);
}

Test(placement_registration, a_new_process_is_alive_and_has_to_report_anew) {
    register_nodes(1);
    cr_assert(group_status(&group).nodes[0].alive);
    call_heartbeat(
        (struct placement_heartbeat_request){.node_id = 1, .complete = true, .leaving = true});
    register_nodes(1);
    cr_assert(group_status(&group).nodes[0].alive);
    cr_assert(group_report(&group, 1, NULL, 0, false).want_complete);
}

Test(placement_registration, birth_takes_one_entry_at_once_and_no_forgotten_node) {
    register_nodes(4);
    group_beat(&group, 1);
    commit_node_state(1, PLACEMENT_NODE_GONE);
    uint64_t before = last_index();
    for (uint64_t id = 2; id <= 4; id++) {
        cr_assert_not(driver->state.born);
        struct placement_heartbeat_reply reply =
            call_heartbeat((struct placement_heartbeat_request){
                .node_id = id, .complete = true, .range_ids_wanted = 1});
        cr_assert_eq(reply.next_heartbeat_ms, PLACEMENT_EAGER_HEARTBEAT_MS);
        group_settle(&group);
    }
    cr_assert(driver->state.born);
    cr_assert_eq(last_index(), before + 1);
    cr_assert_null(placement_descriptor_on_node(&driver->state.ranges[0].descriptor, 1));
    cr_assert_eq(group_status(&group).nodes_waiting, 0);
}

Test(placement_registration, there_is_no_backup_before_the_birth) {
    call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_BACKUP}, &result);
    cr_assert_eq(result.status, STATUS_INVALID);
}

Test(placement_registration, the_clock_needs_no_witness_before_the_birth) {
    group.wall_ms += 86400000;
    call_timestamps(1, &result);
    cr_assert_eq(settled(&result), STATUS_OK);
    cr_assert_eq(result.id >> PLACEMENT_TIMESTAMP_COUNTER_BITS, group.wall_ms);
}

/* ---- certificates ---- */

static enum status ask_certified(uint64_t directory, const char *certified, const char *name) {
    struct placement_register_request request = group_node(directory);
    request.certified = slice_from_text(certified);
    request.name = slice_from_text(name);
    return ask(request);
}

Test(placement_registration, a_certificate_with_an_id_gets_that_id_or_none) {
    struct result before;
    cr_assert_eq(ask_certified(2, "2", ""), STATUS_UNAVAILABLE);
    call_register(group_node(1), &before);
    cr_assert_eq(ask_certified(2, "1", ""), STATUS_UNAVAILABLE, "id 1 is on its way to another");
    cr_assert_eq(settled(&before), STATUS_OK);
    cr_assert_eq(ask_certified(2, "1", ""), STATUS_MISMATCH);
    cr_assert(ask_certified(2, "2", "") == STATUS_OK && result.id == 2);
    cr_assert_eq(ask_certified(1, "2", ""), STATUS_MISMATCH);
    cr_assert_eq(ask_certified(1, "1", ""), STATUS_OK);
}

Test(placement_registration, a_certificate_with_a_name_is_one_nodes) {
    announce_founders(PLACEMENT_COMMAND_VERSION);
    cr_assert_eq(ask_certified(1, "oak", "elm"), STATUS_MISMATCH);
    cr_assert_eq(ask_certified(1, "oak", "oak"), STATUS_OK);
    commit_command((struct placement_command){.kind = PLACEMENT_NODE_SET,
                                              .node = {1, PLACEMENT_NODE_NAME, TEXT("elm")}});
    cr_assert_eq(ask_certified(1, "elm", "elm"), STATUS_MISMATCH);
    cr_assert_eq(ask_certified(2, "oak", "oak"), STATUS_MISMATCH);
    cr_assert_eq(ask_certified(1, "oak", "oak"), STATUS_OK);
}

Test(placement_registration, heartbeats_need_the_nodes_own_certificate) {
    register_nodes(2);
    struct placement_heartbeat_request request = {.node_id = 1, .certified = TEXT("2")};
    cr_assert_eq(call_heartbeat(request).status, STATUS_MISMATCH);
    request.certified = TEXT("1");
    cr_assert_eq(call_heartbeat(request).status, STATUS_OK);
}
