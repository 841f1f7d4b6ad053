/* A cluster can be born with settings on, and the status tells when it needs spread-leases. */
#include "placement/report/status_print.h"
#include "placement/state/policy.h"
#include "tests/placement/harness/calls.h"

#define MIB (UINT64_C(1) << 20)

TestSuite(placement_birth, .init = calls_begin_unborn, .fini = calls_end);

static bool nodes_hear_of_spreading(void) {
    struct cluster_settings heard = {0};
    settings_set_list(&heard,
                      call_heartbeat((struct placement_heartbeat_request){.node_id = 1}).settings);
    return heard.spread_leases;
}

static void elect_another_leader(void) {
    transfer_lead_to(follower(0));
    group_run(&group, 100000);
}

static void set_spreading(struct slice value) {
    struct result result;
    call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_SETTING_SET,
                                                .key = TEXT(SETTING_SPREAD_LEASES),
                                                .value = value},
               &result);
    cr_assert_eq(settled(&result), STATUS_OK);
}

Test(placement_birth, a_leader_turns_on_the_switches_that_nobody_has_set) {
    group_give_birth(&group, 3);
    for (uint32_t i = 0; i < 3; i++)
        group.members[i].driver->config.turns_switches_on = true;
    elect_another_leader();
    cr_assert(nodes_hear_of_spreading() && group_status(&group).spread_leases);
    cr_assert(placement_policy_may_be_large(&driver->state));
    set_spreading(TEXT("off"));
    elect_another_leader();
    cr_assert_not(nodes_hear_of_spreading());
    set_spreading(SLICE_EMPTY);
    cr_assert(nodes_hear_of_spreading());
}

static bool backup_may(enum access_permission permission) {
    return driver->state.policy && access_allows_span(driver->state.policy, TEXT("backup"),
                                                      permission, SLICE_EMPTY, SLICE_EMPTY);
}

Test(placement_birth, the_backup_user_may_only_back_up_and_is_added_once) {
    driver->config.has_backup_user = true;
    announce_founders(PLACEMENT_COMMAND_VERSION);
    group_give_birth(&group, 3);
    cr_assert(backup_may(ACCESS_BACKUP));
    cr_assert_not(backup_may(ACCESS_READ) || backup_may(ACCESS_WRITE) || backup_may(ACCESS_ADMIN) ||
                  backup_may(ACCESS_MONITOR));
    commit_command((struct placement_command){
        .kind = PLACEMENT_ACCESS, .access = {.kind = ACCESS_USER_REMOVE, .user = TEXT("backup")}});
    group_run(&group, 100000);
    cr_assert_not(backup_may(ACCESS_BACKUP));
}

static bool last_range_stands_out(struct placement_load first, struct placement_load last) {
    const struct placement_load loads[] = {first, last};
    for (uint32_t i = 0; i < 2; i++) {
        const struct placement_replica_report told = {.range_id = i + 1,
                                                      .epoch = {1, 1},
                                                      .term = 1,
                                                      .leads = true,
                                                      .data_bytes = loads[i].data_bytes,
                                                      .writes_per_s =
                                                          (uint32_t)loads[i].writes_per_s};
        cr_assert_eq(group_report(&group, 1, &told, 1, false).status, STATUS_OK);
    }
    const struct placement_status status = group_status(&group);
    cJSON *json = placement_status_json(&status);
    const cJSON *range = cJSON_GetObjectItem(json, "last_range");
    cr_assert_eq(status.last_range.range_id, 2);
    const bool stands_out = cJSON_IsTrue(cJSON_GetObjectItem(range, "large")) ||
                            cJSON_IsTrue(cJSON_GetObjectItem(range, "busy"));
    cJSON_Delete(json);
    return stands_out;
}

Test(placement_birth, the_last_range_is_compared_with_the_others) {
    const struct placement_load idle = {0};
    const struct placement_load small = {100 * MIB, 100};
    const struct placement_load large = {1000 * MIB, 100};
    const struct placement_load busy = {100 * MIB, 1000};
    group_give_birth(&group, 3);
    cr_assert(last_range_stands_out(small, large));
    cr_assert(last_range_stands_out(small, busy));
    cr_assert_not(last_range_stands_out(idle, small));
    cr_assert_not(last_range_stands_out(large, large));
    cr_assert_not(last_range_stands_out(busy, busy));
}
