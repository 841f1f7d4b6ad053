/* Ids for the ranges that nodes split off, as heartbeats ask for them. */
#include <criterion/criterion.h>

#include "base/log.h"
#include "placement/driver.h"
#include "raft/internal.h"
#include "tests/placement/harness/group.h"

static struct group group;

static void setup(void) {
    log_set_level(LOG_NONE);
}

static void teardown(void) {
    group_done(&group);
}

TestSuite(placement_range_ids, .init = setup, .fini = teardown);

/* The answer to the node's heartbeat; count 0: none now. */
static struct placement_heartbeat_reply ask(uint64_t number, uint32_t wanted) {
    struct placement_heartbeat_reply reply;
    struct placement_heartbeat_request request = {.cluster_id = group_status(&group).cluster_id,
                                                  .node_id = number,
                                                  .incarnation = group_node(number).incarnation,
                                                  .complete = true,
                                                  .range_ids_wanted = wanted};
    placement_driver_heartbeat(group_leader(&group)->driver, &request, group.now_us, &reply);
    return reply;
}

static uint64_t take(uint64_t number, uint32_t wanted, uint64_t last) {
    for (uint32_t i = 0; i < 200; i++) {
        struct placement_heartbeat_reply reply = ask(number, wanted);
        if (reply.status == STATUS_OK && reply.range_ids_count > 0) {
            cr_assert_gt(reply.range_ids_first, last, "an id was given twice");
            cr_assert_leq(reply.range_ids_count, wanted);
            return reply.range_ids_first + reply.range_ids_count - 1;
        }
        group_run(&group, 20000);
    }
    cr_assert(false, "no ids came");
    return 0;
}

/* Ids come with the second answer at the latest, soon, and are never anybody else's: over restarts,
 * power cuts and changes of the leading member. */
Test(placement_range_ids, never_repeat) {
    group_init(&group, 3, 11, NULL);
    group_give_birth(&group, 2);
    uint64_t last = 1; /* the range of the birth */
    for (uint32_t i = 0; i < 40; i++) {
        last = take(i % 2 + 1, 1 + i * 7 % 300, last);
        if (i % 4 > 0) continue;
        uint32_t leader = (uint32_t)group_wait_leader(&group)->id - 1;
        if (i % 8 > 0)
            group_crash(&group, leader);
        else
            group_stop(&group, leader);
        group_run(&group, 1000000);
        group_start(&group, leader);
    }
}

/* Batches run out within one leadership: evenly or with a remainder, and while the next one is on
 * its way through the log or already there. */
Test(placement_range_ids, never_repeat_over_the_end_of_a_batch) {
    static const uint32_t sizes[] = {PLACEMENT_RANGE_IDS_MAX, PLACEMENT_RANGE_IDS_MAX - 1, 700};
    group_init(&group, 3, 13, NULL);
    group_give_birth(&group, 1);
    uint64_t last = 1;
    for (uint32_t i = 0; i < 6; i++) {
        for (uint64_t until = last + 3 * PLACEMENT_RANGE_IDS_BATCH; last < until;) {
            last = take(1, sizes[i / 2], last);
            if (i % 2) group_run(&group, 20000);
        }
    }
}

/* A node with enough ids, one that stops, and a cluster that isn't born get none. */
Test(placement_range_ids, are_given_to_who_needs_them) {
    group_init(&group, 1, 12, NULL);
    cr_assert_eq(ask(1, 10).range_ids_count, 0);
    group_give_birth(&group, 1);
    uint64_t last = take(1, 10, 1);
    cr_assert_eq(ask(1, 0).range_ids_count, 0);
    cr_assert_eq(take(1, 10, last), last + 10);
    cr_assert_eq(take(1, UINT32_MAX, last), last + 10 + PLACEMENT_RANGE_IDS_MAX);
}

/* As when too much is uncommitted. */
static void drop_proposals(bool drop) {
    struct raft *raft = group_wait_leader(&group)->driver->raft;
    raft->uncommitted_bytes = drop ? 2 * raft->config.uncommitted_bytes_max : 0;
}

Test(placement_range_ids, a_dropped_proposal_is_made_again) {
    group_init(&group, 1, 14, NULL);
    group_give_birth(&group, 1);
    drop_proposals(true);
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(ask(1, 10).range_ids_count, 0);
        group_settle(&group);
    }
    drop_proposals(false);
    cr_assert_eq(ask(1, 10).range_ids_count, 0);
    group_settle(&group);
    cr_assert_eq(ask(1, 10).range_ids_count, 10);
}

Test(placement_range_ids, a_dropped_birth_is_proposed_again) {
    struct placement_register_request request = group_node(1);
    group_init(&group, 1, 15, NULL);
    cr_assert_eq(group_register(&group, &request).status, STATUS_OK);
    for (int drop = 1; drop >= 0; drop--) {
        drop_proposals(drop);
        group_beat(&group, 1);
        group_run(&group, GROUP_STEP_US);
        cr_assert_eq(group_status(&group).born, !drop);
    }
}
