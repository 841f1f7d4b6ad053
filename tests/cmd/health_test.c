/* `admin status --check` passes only once a restarted server has shown that it is caught up. */
#include <criterion/criterion.h>

#include "cmd/admin/admin.h"
#include "cmd/admin/way_out.h"

static cJSON *status;

static void begin(void) {
    status = cJSON_Parse(
        "{\"born\":true,\"nodes\":[{\"id\":1,\"alive\":true},{\"id\":2,\"alive\":true}]}");
}

static void end(void) {
    cJSON_Delete(status);
}

TestSuite(admin_health, .init = begin, .fini = end);

static bool is_healthy(void) {
    struct admin_last_look last = {0};
    struct buf lines = {0};
    admin_judge_health(status, 0, &last, &lines);
    cJSON_Delete(last.findings);
    buf_done(&lines);
    return cJSON_IsTrue(admin_item(status, "healthy"));
}

static void first_node_tells(struct range_lag lag) {
    admin_add_way_out(admin_item(status, "nodes")->child,
                      &(struct rpc_node_status){.lags = &lag, .lag_count = 1});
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
    json_add_bool(admin_item(status, "nodes")->child, "unreported", true);
    cr_assert_not(is_healthy());
}

Test(admin_health, waits_for_a_member_that_is_behind) {
    const struct placement_member_status member = {
        .voter = true, .alive = true, .behind_entries = 100};
    admin_count_members(
        status, &(struct placement_member_list){.serves = true, .count = 1, .members = &member});
    cr_assert_not(is_healthy());
}
