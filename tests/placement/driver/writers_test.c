/* Placement's lead follows the nodes that take timestamps, and stays where it is otherwise. */
#include "tests/placement/harness/calls.h"

#define SECOND_US UINT64_C(1000000)
#define NEAR_US 200U
#define FAR_US 5200U

/* Node n shares a zone with the member `zone_of[n]`; the first is that of the first leader. */
static uint64_t zone_of[4];
static uint32_t far_us;

static void announce_at(const char *const addresses[3]) {
    for (uint8_t id = 3; id > 0; id--) {
        struct result result;
        call_join((struct placement_join_request){.member_id = id,
                                                  .uuid = {{id}},
                                                  .command_version = PLACEMENT_COMMAND_VERSION,
                                                  .address = slice_from_text(addresses[id - 1])},
                  &result);
        cr_assert_eq(settled(&result), STATUS_OK);
    }
}

static void set_up(void) {
    calls_begin();
    announce_at((const char *[]){"a:7001", "b:7001", "c:7001"});
    zone_of[1] = driver->config.member_id;
    zone_of[2] = follower(0)->id;
    zone_of[3] = follower(1)->id;
    far_us = FAR_US;
}

TestSuite(placement_writers, .init = set_up, .fini = calls_end);

static void beat(uint64_t node_id, uint32_t timestamps_per_s) {
    struct placement_heartbeat_request request = {.node_id = node_id};
    request.figures.timestamps_per_s = timestamps_per_s;
    request.figures.distance_count = 3;
    for (uint32_t i = 0; i < 3; i++)
        request.figures.distances[i] = (struct placement_distance){
            .member_id = i + 1, .round_trip_us = zone_of[node_id] == i + 1 ? NEAR_US : far_us};
    (void)call_heartbeat(request); /* refused during a transfer, and then the next one counts */
}

struct rates {
    uint32_t of_node[3];
};

/* Returns the node beside the member that leads afterwards. */
static uint64_t write_for(uint32_t seconds, struct rates rates) {
    for (uint32_t i = 0; i < 2 * seconds; i++) {
        for (uint64_t node_id = 1; node_id <= 3; node_id++)
            beat(node_id, rates.of_node[node_id - 1]);
        group_run(&group, SECOND_US / 2);
        driver = group_wait_leader(&group)->driver;
    }
    uint64_t node_id = 1;
    while (zone_of[node_id] != driver->config.member_id)
        node_id++;
    return node_id;
}

static void set(const char *key, const char *value) {
    struct placement_command command = {.kind = PLACEMENT_SETTING_SET};
    command.setting.key = slice_from_text(key);
    command.setting.value = slice_from_text(value);
    commit_command(command);
}

static uint32_t moves_told(void) {
    uint32_t count = 0;
    for (uint64_t i = 0; i < driver->events.count; i++)
        count += strcmp(driver->events.ring[i].kind, "placement_lead_moved") == 0;
    return count;
}

static const struct rates mostly_second = {{100, 800, 100}};

Test(placement_writers, the_lead_goes_to_them_after_a_while_and_its_new_holder_says_why) {
    cr_assert_eq(write_for(28, mostly_second), 1);
    cr_assert_eq(write_for(4, mostly_second), 2);
    cr_assert_eq(moves_told(), 1);
    uint64_t term = driver->serving_term;
    cr_assert_eq(write_for(65, mostly_second), 2);
    cr_assert_eq(driver->serving_term, term);
    transfer_lead_to(follower(0));
    cr_assert_eq(moves_told(), 0, "a later leader does not tell it again");
}

Test(placement_writers, a_small_gain_moves_nothing) {
    set("follow-writers-after", "2s");
    cr_assert_eq(write_for(5, (struct rates){{350, 450, 200}}), 1, "the writers are everywhere");
    cr_assert_eq(write_for(5, (struct rates){{0, 4, 0}}), 1, "hardly anybody writes");
    far_us = NEAR_US + 900;
    cr_assert_eq(write_for(5, (struct rates){{0, 1000, 0}}), 1, "all members are near");
}

Test(placement_writers, a_member_on_the_same_host_is_no_nearer_however_it_is_measured) {
    set("follow-writers-after", "2s");
    announce_at((const char *[]){"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"});
    uint64_t term = driver->serving_term;
    cr_assert_eq(write_for(10, mostly_second), 1);
    cr_assert_eq(driver->serving_term, term);
}

Test(placement_writers, writers_that_come_and_go_are_not_followed) {
    set("follow-writers-after", "5s");
    uint64_t term = driver->serving_term;
    for (int i = 0; i < 4; i++) {
        cr_assert_eq(write_for(4, mostly_second), 1);
        cr_assert_eq(write_for(4, (struct rates){{100, 100, 800}}), 1);
    }
    cr_assert_eq(driver->serving_term, term);
}

Test(placement_writers, the_setting_switches_it_off) {
    set("follow-writers-after", "0s");
    cr_assert_eq(write_for(35, mostly_second), 1);
}

Test(placement_writers, an_operators_choice_stands_until_it_is_taken_back) {
    set("follow-writers-after", "2s");
    transfer_lead_to(follower(1));
    cr_assert_eq(write_for(10, mostly_second), 3);
    set("keep-lead", "0");
    cr_assert_eq(write_for(5, mostly_second), 2);
}

Test(placement_writers, neither_a_draining_node_nor_a_silent_member_attracts_it) {
    set("follow-writers-after", "2s");
    commit_node_state(2, PLACEMENT_NODE_DRAINING);
    cr_assert_eq(write_for(5, mostly_second), 1);
    commit_node_state(2, PLACEMENT_NODE_UP);
    group.cut[zone_of[2]] = true;
    uint64_t term = driver->serving_term;
    cr_assert_eq(write_for(5, mostly_second), 1);
    cr_assert_eq(driver->serving_term, term);
}
