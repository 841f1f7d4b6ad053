/* Users and roles as replicated state. */
#include <criterion/criterion.h>

#include "base/access/access_rows.h"
#include "tests/placement/harness/calls.h"
#include "tests/placement/harness/same_state.h"

#define ADA SLICE_LITERAL("ada")

TestSuite(placement_access, .init = calls_begin, .fini = calls_end);

static struct result result;

static enum status change(enum access_change_kind kind, struct slice user, struct slice role) {
    call_admin(
        (struct placement_admin_request){.what = PLACEMENT_ADMIN_ACCESS_CHANGE,
                                         .access = {.kind = kind, .user = user, .role = role}},
        &result);
    return settled(&result);
}

Test(placement_access, every_member_stores_a_change) {
    announce_founders(PLACEMENT_COMMAND_VERSION);
    cr_assert_eq(change(ACCESS_USER_ADD, ADA, SLICE_EMPTY), STATUS_OK);
    cr_assert_eq(change(ACCESS_USER_ADD, ADA, SLICE_EMPTY), STATUS_EXISTS);
    cr_assert_eq(change(ACCESS_USER_GRANT, ADA, SLICE_LITERAL("monitor")), STATUS_OK);
    cr_assert_str_eq(result.text,
                     "{\"users\":[{\"name\":\"ada\",\"password\":false,\"roles\":[\"monitor\"]}]}");
    group_run(&group, 200000);
    for (uint32_t i = 0; i < group.count; i++) {
        const struct group_member *member = &group.members[i];
        cr_assert(access_allows_key(placement_driver_policy(member->driver), ADA, ACCESS_MONITOR,
                                    SLICE_EMPTY));
        assert_state_is_stored(&member->driver->state, member->engine);
    }
}

Test(placement_access, nonsense_never_enters_the_log) {
    announce_founders(PLACEMENT_COMMAND_VERSION);
    uint64_t before = last_index();
    cr_assert_eq(change(99, ADA, SLICE_EMPTY), STATUS_INVALID);
    cr_assert_eq(last_index(), before);
}

/* Another may lead by then, and have revoked something. */
Test(placement_access, a_policy_is_current_only_under_the_lease) {
    cr_assert(placement_driver_is_current(driver, group.now_us));
    cr_assert(!placement_driver_is_current(follower(0)->driver, group.now_us));
    cr_assert(!placement_driver_is_current(driver, group.now_us + 1000000));
}
