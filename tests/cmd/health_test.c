/* `admin status --check` passes only once a restarted server has shown that it is caught up. */
#include <criterion/criterion.h>

#include "cmd/admin/way_out.h"
#include "placement/report/health.h"

static struct placement_report_node nodes[2];
static struct placement_report status;

static void begin(void) {
    for (size_t i = 0; i < 2; i++)
        nodes[i] = (struct placement_report_node){
            .id = i + 1, .name = "", .address = "", .state = "up", .unfit = "", .alive = true};
    status = (struct placement_report){.born = true,
                                       .nodes = nodes,
                                       .node_count = 2,
                                       .role = "primary",
                                       .successor = "",
                                       .standby = {.stopped = "", .stalled = ""}};
}

TestSuite(admin_health, .init = begin);

static bool is_healthy(void) {
    struct placement_health health = {0};
    placement_health_judge(&health, &status, 0);
    bool healthy = health.healthy;
    placement_health_done(&health);
    return healthy;
}

static void first_node_tells(struct range_lag lag) {
    admin_mark_followers(&status, &(struct rpc_node_status){.lags = &lag, .lag_count = 1});
}

Test(admin_health, confirmed_followers_are_healthy) {
    first_node_tells((struct range_lag){.node_id = 2});
    cr_assert(is_healthy());
}

Test(admin_health, waits_for_a_follower_that_its_leader_has_not_confirmed) {
    first_node_tells((struct range_lag){.node_id = 2, .unconfirmed = 1});
    cr_assert_not(is_healthy());
}

Test(admin_health, waits_for_the_report_of_a_new_process) {
    nodes[0].unreported = true;
    cr_assert_not(is_healthy());
}

Test(admin_health, waits_for_a_member_that_is_behind) {
    const struct placement_member_status member = {
        .voter = true, .alive = true, .behind_entries = 100};
    cJSON *json = json_object();
    placement_report_count_members(
        &status, &(struct placement_member_list){.serves = true, .count = 1, .members = &member},
        json);
    cJSON_Delete(json);
    cr_assert_not(is_healthy());
}
