/* The start of a member or node whose directory may be a copy. The test plays the other members. */
#include "tests/placement/harness/calls.h"
#include "tests/placement/harness/same_state.h"

#define INCARNATION placement_incarnation(5, 1)

/* What answers at an address, and what it knows of member 1. */
struct other {
    const char *address;
    struct placement_member_list list;
    struct placement_member_status of_newcomer;
};

#define ROUND(...) run_round((const struct other[]){__VA_ARGS__, {0}})

static uint64_t found_ids; /* bits */

static void setup(void) {
    calls_begin();
    announce_founders(PLACEMENT_COMMAND_VERSION);
    group_run(&group, 200000);
}

TestSuite(placement_copies, .init = setup, .fini = calls_end);

static void restart_at(const char *address, const char *contacts) {
    group_stop(&group, 0);
    group_start(&group, 0);
    driver = group.members[0].driver;
    placement_driver_arrive(driver,
                            &(struct placement_newcomer){INCARNATION, slice_from_text(address),
                                                         slice_from_text(contacts)});
}

static void found(void *ctx, uint64_t member_id, const char *address) {
    found_ids |= UINT64_C(1) << member_id;
}

static enum status run_round(const struct other *others) {
    for (const char *address; (address = placement_driver_next_to_ask(driver)) != NULL;) {
        for (const struct other *other = others; other->address; other++) {
            struct placement_member_list list = other->list;
            struct placement_member_status members[] = {other->of_newcomer,
                                                        {.member_id = list.self, .voter = true}};
            members[0].member_id = 1;
            if (!list.cluster_id) list.cluster_id = driver->state.cluster_id;
            list.members = members;
            list.count = 2;
            if (strcmp(address, other->address) == 0)
                placement_driver_take_list(driver, address, &list);
        }
    }
    struct buf why = {0};
    found_ids = 0;
    enum status status = placement_driver_judge_arrival(driver, found, NULL, &why);
    cr_assert_eq(status != STATUS_OK, why.len > 0);
    buf_done(&why);
    return status;
}

/* An honest restart needs nobody, and takes neither itself nor a stranger for a rival. */
Test(placement_copies, a_member_at_its_address_takes_part) {
    restart_at("member:1", "new:1");
    cr_assert_eq(ROUND({"member:1", {.self = 1, .incarnation = INCARNATION}},
                       {"member:2", {.cluster_id = 2, .self = 1}},
                       {"new:1", {.self = 1, .moved = true}}),
                 STATUS_OK);
    cr_assert_eq(found_ids, 0);
}

/* A snapshot has the newest count of starts, and only its log gives it away. */
Test(placement_copies, a_directory_that_lacks_entries_or_starts_is_refused) {
    restart_at("member:1", "");
    cr_assert_eq(ROUND({"member:2", {.self = 2}, {.durable_index = last_index() + 1}}),
                 STATUS_MISMATCH);
    cr_assert_eq(ROUND({"member:2", {.self = 2}, {.incarnation = INCARNATION - 1}}),
                 STATUS_MISMATCH);
    cr_assert_eq(
        ROUND({"member:2",
               {.self = 2},
               {.durable_index = last_index(), .incarnation = placement_incarnation(4, 9)}}),
        STATUS_OK);
}

/* The copy cannot reach its original, but the others can. */
Test(placement_copies, a_moved_member_waits_until_its_predecessor_is_missed) {
    restart_at("new:1", "");
    cr_assert_eq(ROUND({"member:2", {.self = 2, .leader = 1}}), STATUS_UNAVAILABLE);
    cr_assert_eq(ROUND({"member:2", {.self = 2, .leader = 3}}), STATUS_UNAVAILABLE);
    cr_assert_eq(ROUND({"member:2", {.self = 2, .leader = 2}, {.alive = true}}),
                 STATUS_UNAVAILABLE);
    cr_assert_eq(ROUND({"member:2", {.self = 2, .leader = 2}}), STATUS_OK);
}

/* A waiting copy must not slip in while the original's members start one after another. */
Test(placement_copies, a_group_that_starts_later_gets_time_to_become_complete) {
    restart_at("new:1", "");
    cr_assert_eq(ROUND({0}), STATUS_UNAVAILABLE);
    cr_assert_eq(ROUND({"member:2", {.self = 2}}), STATUS_UNAVAILABLE);
    placement_driver_set_now(driver, group.now_us + 31000000);
    cr_assert_eq(ROUND({"member:2", {.self = 2}}), STATUS_OK);
}

Test(placement_copies, a_moved_majority_leaves_the_recorded_addresses_alone) {
    const struct other self = {"new:1", {.self = 1, .incarnation = INCARNATION, .moved = true}};
    restart_at("new:1", "new:1,new:2");
    cr_assert_eq(ROUND(self, {"member:3", {.self = 3}}), STATUS_UNAVAILABLE);
    cr_assert_eq(ROUND(self, {"member:3", {.self = 3}}, {"new:2", {.self = 2, .moved = true}}),
                 STATUS_OK);
    cr_assert_eq(found_ids, 1 << 2);
    cr_assert_eq(placement_driver_member_address(driver, 3).len, 0);
}

Test(placement_copies, a_member_follows_to_a_site_only_if_it_has_not_run_on) {
    restart_at("new:1", "new:2");
    uint64_t applied = driver->applied.index;
    cr_assert_eq(ROUND({"new:2", {.self = 2, .site = placement_site(applied, 1)}}),
                 STATUS_MISMATCH);
    cr_assert_eq(ROUND({"new:2", {.self = 2, .site = placement_site(applied + 1, 1)}}), STATUS_OK);
}

/* Crashes can make a group relocate twice, and leave a member at the first of the two sites. */
Test(placement_copies, members_of_an_interrupted_move_come_together) {
    commit_command(
        (struct placement_command){.kind = PLACEMENT_RELOCATE, .site = placement_site(9, 1)});
    group_run(&group, 200000);
    restart_at("new:1", "new:2");
    cr_assert_eq(ROUND({"new:2", {.self = 2, .applied_index = 8}}), STATUS_UNAVAILABLE);
    restart_at("new:1", "new:2");
    cr_assert_eq(ROUND({"new:2", {.self = 2, .site = placement_site(9, 1)}}), STATUS_OK);
    cr_assert_eq(ROUND({"new:2", {.self = 2, .site = placement_site(1000, 1)}}), STATUS_OK);
    cr_assert_eq(found_ids, 1 << 2);
}

Test(placement_copies, a_running_member_does_not_link_its_group_with_a_copy) {
    restart_at("member:1", "new:2");
    cr_assert_eq(ROUND({0}), STATUS_OK);
    cr_assert_eq(ROUND({"new:2", {.self = 2, .site = placement_site(1000, 1)}}), STATUS_OK);
    cr_assert_eq(found_ids, 0);
}

/* Through any starts, lost answers and moves, the one directory is taken and no other is. */
Test(placement_copies, a_node_continues_its_predecessor) {
    struct placement_register_request node = group_node(1);
    struct prng prng;
    struct buf version = {0};
    prng_init(&prng, 1);
    node.range_version = placement_program_announce(
        (struct placement_program){node.version, CLUSTER_VERSION_NEWEST}, &version);
    node.version = slice_from_buf(&version);
    for (int i = 0; i < 40; i++) {
        uint32_t listed = 0;
        if (prng_below(&prng, 3) == 0) {
            commit_command(
                (struct placement_command){.kind = PLACEMENT_RELOCATE, .site = prng_next(&prng)});
            (void)placement_driver_addresses(driver, &listed);
            cr_assert_eq(listed, 0);
        }
        if (prng_below(&prng, 2) == 0) node.predecessor = node.incarnation;
        group_start_again(&node);
        struct placement_register_request fork = node;
        fork.predecessor ^= 2;
        cr_assert_eq(group_register(&group, &fork).status, STATUS_MISMATCH);
        cr_assert_eq(group_register(&group, &node).status, STATUS_OK);
        cr_assert(placement_driver_addresses(driver, &listed) && listed > 0);
        assert_state_is_stored(&driver->state, driver->engine);
    }
    buf_done(&version);
}

Test(placement_copies, a_restore_excuses_a_fork_only_until_the_node_has_registered) {
    struct placement_register_request fork = group_node(1);
    struct buf version = {0}, why = {0};
    fork.range_version = placement_program_announce(
        (struct placement_program){fork.version, CLUSTER_VERSION_NEWEST}, &version);
    fork.version = slice_from_buf(&version);
    fork.predecessor = fork.incarnation ^ 2;
    group_start_again(&fork);
    struct placement_state *state = &driver->state;
    state->next_node_id += 1000; /* as a restore does */
    cr_assert_eq(placement_state_check_registration(state, &fork, 0, &why), STATUS_MISMATCH);
    state->nodes[0].unconfirmed = true;
    cr_assert_eq(placement_state_check_registration(state, &fork, 0, &why), STATUS_OK);
    buf_done(&version);
    buf_done(&why);
}
