/* Members of placement that come and go, on real drivers and a bad network. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/log.h"
#include "placement/driver.h"
#include "raft/membership/id_set.h"
#include "tests/placement/harness/group.h"
#include "tests/seeds.h"

static struct group group;

static void setup(void) {
    log_set_level(LOG_NONE);
}

TestSuite(placement_members, .init = setup);

static void begin(uint32_t members, uint64_t seed) {
    struct placement_config config;
    placement_config_defaults(&config);
    config.replication_factor = 1;
    group_init(&group, members, seed, &config);
    cr_assert(group_wait_leader(&group));
}

static const struct placement_member_status *member_status(uint64_t member_id) {
    struct placement_member_list list;
    struct group_member *leader = group_wait_leader(&group);
    cr_assert(leader);
    placement_driver_members(leader->driver, group.now_us, &list);
    for (uint32_t i = 0; i < list.count; i++)
        if (list.members[i].member_id == member_id) return &list.members[i];
    return NULL;
}

static bool votes(uint64_t member_id) {
    const struct placement_member_status *status = member_status(member_id);
    return status && status->voter;
}

static uint32_t voter_count(void) {
    return group_wait_leader(&group)->driver->conf.voters.count;
}

/* Joins, and says where it is. */
static struct group_member *join(uint32_t place) {
    struct group_member *member = NULL;
    for (uint32_t i = 0; i < 1000 && !member; i++) {
        member = group_join(&group);
        if (!member) group_run(&group, 10000);
    }
    cr_assert(member);
    for (uint32_t i = 0; i < 1000; i++) {
        if (group_announce(&group, (uint32_t)member->id - 1, place)) return member;
        group_run(&group, 10000);
    }
    cr_assert_fail("nobody hears member %u", (unsigned)member->id);
    return NULL;
}

static enum status remove_member(uint64_t member_id, bool force) {
    struct slice text;
    group.members_change = true;
    return placement_driver_remove_member(group_wait_leader(&group)->driver, member_id, force,
                                          group.now_us, &text);
}

/* From one member to three, without a command: the second listens until the third is there. */
Test(placement_members, one_grows_to_three) {
    begin(1, 1);
    cr_assert(group_announce(&group, 0, 1));
    uint64_t cluster_id = group_status(&group).cluster_id;
    (void)join(2);
    group_run(&group, 500000);
    cr_assert(votes(1));
    cr_assert_not(votes(2));
    cr_assert(member_status(2)->learner);
    (void)join(3);
    group_run(&group, 500000);
    cr_assert_eq(voter_count(), 3);
    /* The founder can be lost now, and nothing that was promised with it. */
    group_crash(&group, 0);
    cr_assert(group_wait_leader(&group));
    cr_assert_eq(group_status(&group).cluster_id, cluster_id);
    group_start(&group, 0);
    group_run(&group, 500000);
    cr_assert_eq(voter_count(), 3);
    group_done(&group);
}

/* A directory that was lost comes back empty at the same address: as somebody new, who takes the
 * old one's place in one step. The old one's vote is not given twice. */
Test(placement_members, a_lost_directory_is_replaced_by_a_new_member) {
    begin(3, 2);
    for (uint32_t i = 0; i < 3; i++)
        cr_assert(group_announce(&group, i, i + 1));
    struct group_join result;
    struct placement_join_request taken = {.address = SLICE_LITERAL("10.1.0.2:7001"),
                                           .uuid = {{99}},
                                           .command_version = PLACEMENT_COMMAND_VERSION};
    cr_assert_not(group_ask_join(&group, &taken, &result));
    cr_assert_eq(result.status, STATUS_EXISTS, "%s", result.text);
    group_crash(&group, 1);
    group_run(&group, 1500000);
    struct group_member *newcomer = join(2);
    cr_assert_eq(newcomer->id, 4);
    group_run(&group, 1000000);
    cr_assert(votes(4));
    cr_assert_null(member_status(2));
    cr_assert_eq(voter_count(), 3);
    /* Should the old one come back after all, it is nobody. */
    group_start(&group, 1);
    group_run(&group, 1000000);
    cr_assert_neq(group_wait_leader(&group)->id, 2);
    cr_assert_not(group_announce(&group, 1, 9));
    cr_assert_eq(voter_count(), 3);
    group_done(&group);
}

/* The leading member hands over, then goes; whoever stands by takes its place. */
Test(placement_members, the_leader_can_be_removed) {
    begin(3, 3);
    for (uint32_t i = 0; i < 3; i++)
        cr_assert(group_announce(&group, i, i + 1));
    (void)join(4);
    group_run(&group, 500000);
    cr_assert_not(votes(4));
    uint64_t leader = group_wait_leader(&group)->id;
    cr_assert_eq(remove_member(leader, false), STATUS_OK);
    group_run(&group, 1500000);
    cr_assert_null(member_status(leader));
    cr_assert(votes(4));
    cr_assert_eq(voter_count(), 3);
    group_done(&group);
}

/* What would leave placement without a majority is refused. */
Test(placement_members, the_majority_is_not_removed) {
    begin(3, 4);
    for (uint32_t i = 0; i < 3; i++)
        cr_assert(group_announce(&group, i, i + 1));
    uint64_t leader = group_wait_leader(&group)->id;
    uint64_t dead = leader % 3 + 1, last = dead % 3 + 1;
    group_crash(&group, (uint32_t)dead - 1);
    group_run(&group, 1500000);
    cr_assert_eq(remove_member(last, false), STATUS_INVALID);
    cr_assert_eq(remove_member(77, false), STATUS_NOT_FOUND);
    cr_assert_eq(remove_member(dead, false), STATUS_OK);
    group_run(&group, 500000);
    cr_assert_eq(voter_count(), 2);
    (void)join(5);
    group_run(&group, 500000);
    cr_assert_eq(voter_count(), 3);
    group_done(&group);
}

/* A clean stop leaves nobody waiting for an election. */
Test(placement_members, a_leader_that_stops_hands_over_at_once) {
    begin(3, 5);
    group_run(&group, 300000);
    struct group_member *leader = group_wait_leader(&group);
    cr_assert(placement_driver_hand_over(leader->driver, group.now_us));
    group_run(&group, 50000);
    cr_assert(group_leader(&group));
    cr_assert_neq(group_leader(&group), leader);
    cr_assert_not(placement_driver_hand_over(leader->driver, group.now_us));
    group_done(&group);
}

/* ---- everything at random ---- */

struct answers {
    uint64_t last, given;
};

static void check_answer(void *ctx, enum status status, uint64_t first, uint32_t count) {
    struct answers *answers = ctx;
    if (status) return;
    cr_assert_gt(first, answers->last);
    answers->last = first + count - 1;
    answers->given++;
}

/* Whether one that votes may be lost for good. Who loses disks while members are being removed
 * loses the majority in the end, whatever the program does. */
static bool may_lose_one(void) {
    struct group_member *leader = group_leader(&group);
    uint32_t alive = 0;
    if (!leader) return false;
    const struct placement_driver *driver = leader->driver;
    const struct raft_id_set *ids = &driver->conf.voters;
    for (uint32_t i = 0; i < driver->state.members.count; i++)
        if (driver->state.members.items[i].fate > PLACEMENT_MEMBER_REPLACED) return false;
    if (driver->conf.voters_outgoing.count > 0 || raft_conf_change_pending(driver->raft))
        return false;
    for (uint32_t i = 0; i < ids->count; i++)
        alive += group.members[ids->ids[i] - 1].driver != NULL && !group.cut[ids->ids[i]];
    return alive > ids->count / 2 + 1;
}

static uint64_t lost_us; /* a disk, last */

static void change_members(uint64_t dice, uint32_t *places) {
    struct group_member *leader = group_leader(&group);
    if (!leader) return;
    if (dice < 2 && group.count < GROUP_MEMBERS_MAX) (void)group_join(&group);
    uint32_t who = (uint32_t)prng_below(&group.prng, group.count);
    if (dice == 2 && group.now_us > lost_us + 400000) (void)remove_member(who + 1, false);
    /* A disk is lost for good, and comes back empty at the same place. */
    if (dice == 3 && may_lose_one() && places[who] && group.members[who].driver &&
        group.count < GROUP_MEMBERS_MAX) {
        group_crash(&group, who);
        lost_us = group.now_us;
        struct group_member *newcomer = group_join(&group);
        if (newcomer) places[newcomer->id - 1] = places[who];
        places[who] = 0;
    }
}

/* Joins, removals, lost disks, crashes, cuts and loss together: whoever answers, timestamps only
 * grow; and when all is well again the group serves and knows what it had promised. */
Test(placement_members, keep_promises_while_they_come_and_go) {
    for (uint64_t seed = 1; seed <= 60; seed += SWEEP_STRIDE) {
        uint32_t places[GROUP_MEMBERS_MAX + 1] = {0};
        begin(seed % 2 ? 3 : 1, seed);
        struct answers answers = {0};
        lost_us = 0;
        struct placement_register_request request = group_node(1);
        uint64_t cluster_id = group_register(&group, &request).cluster_id;
        for (uint32_t i = 0; i < GROUP_MEMBERS_MAX; i++)
            places[i] = i + 1;
        group.loss_percent = 3;
        group.repeat_percent = 3;
        group.delay_us_max = 5000;
        for (uint32_t step = 0; step < 500; step++) {
            uint64_t dice = prng_below(&group.prng, 100);
            uint32_t who = (uint32_t)prng_below(&group.prng, group.count);
            if (dice < 4) change_members(dice, places);
            if (dice >= 4 && dice < 7 && group.members[who].driver) group_crash(&group, who);
            if (dice >= 7 && dice < 30 && !group.members[who].driver && places[who])
                group_start(&group, who);
            if (dice == 30) group.cut[who + 1] = true;
            if (dice > 30 && dice < 40) group.cut[who + 1] = false;
            if (dice >= 40 && dice < 60 && places[who] && group.members[who].driver)
                (void)group_announce(&group, who, places[who]);
            for (uint32_t i = 0; i < group.count; i++)
                if (group.members[i].driver)
                    placement_driver_timestamps(group.members[i].driver, 5, group.now_us,
                                                check_answer, &answers);
            group_run(&group, prng_below(&group.prng, 40000));
        }
        group.loss_percent = 0;
        for (uint32_t i = 0; i < group.count; i++) {
            group.cut[i + 1] = false;
            if (!group.members[i].driver && places[i]) group_start(&group, i);
        }
        group_run(&group, 3000000);
        cr_assert_gt(answers.given, 20, "seed %lu", (unsigned long)seed);
        cr_assert(group_wait_leader(&group), "seed %lu", (unsigned long)seed);
        group_start_again(&request);
        struct group_registration again = group_register(&group, &request);
        cr_assert_eq(again.status, STATUS_OK);
        cr_assert_eq(again.node_id, 1);
        cr_assert_eq(again.cluster_id, cluster_id);
        group_done(&group);
    }
}
