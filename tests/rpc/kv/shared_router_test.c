/* Which node gets a program's writes across ranges. */
#include "rpc/kv/shared_router.h"

#include <criterion/criterion.h>

#define CROWD (KV_SHARED_ROUTER_LONE_WRITES + 1)

static struct kv_shared_router sharing(uint64_t node_id) {
    struct kv_shared_router shared = {.open = CROWD};
    cr_assert_eq(kv_shared_router_choose(&shared, node_id, 0, 0), node_id);
    return shared;
}

Test(kv_shared_router, few_writes_go_to_their_leaders) {
    struct kv_shared_router shared = {.open = KV_SHARED_ROUTER_LONE_WRITES};
    for (uint64_t leader = 1; leader <= 3; leader++)
        cr_assert_eq(kv_shared_router_choose(&shared, leader, 0, 0), leader);
}

Test(kv_shared_router, a_crowd_shares_the_first_known_leader_until_that_is_full) {
    struct kv_shared_router shared = {.open = CROWD};
    cr_assert_eq(kv_shared_router_choose(&shared, 0, 0, 0), 0);
    cr_assert_eq(kv_shared_router_choose(&shared, 2, 0, 0), 2);
    for (shared.open = 1; shared.open <= KV_SHARED_ROUTER_WRITES_MAX; shared.open++)
        cr_assert_eq(kv_shared_router_choose(&shared, shared.open % 4, 0, 0), 2);
    cr_assert_eq(kv_shared_router_choose(&shared, 3, 0, 0), 3);
}

Test(kv_shared_router, a_node_that_answers_is_kept_for_one_period) {
    struct kv_shared_router shared = sharing(2);
    for (uint64_t now_us = 0; now_us < KV_SHARED_ROUTER_PERIOD_US; now_us += 1000) {
        cr_assert_eq(kv_shared_router_choose(&shared, 3, 0, now_us), 2);
        kv_shared_router_note_answer(&shared, 2, now_us);
        kv_shared_router_leave(&shared, 1, 0);
    }
    cr_assert_eq(kv_shared_router_choose(&shared, 3, 0, KV_SHARED_ROUTER_PERIOD_US), 3);
}

Test(kv_shared_router, a_node_that_is_silent_or_fails_is_left) {
    struct kv_shared_router silent = sharing(2), failing = sharing(2);
    kv_shared_router_note_answer(&silent, 1, KV_SHARED_ROUTER_PATIENCE_US - 1);
    cr_assert_eq(kv_shared_router_choose(&silent, 3, 0, KV_SHARED_ROUTER_PATIENCE_US), 3);
    kv_shared_router_leave(&failing, 2, 0);
    kv_shared_router_note_answer(&failing, 2, 1);
    cr_assert_eq(kv_shared_router_choose(&failing, 3, 0, 1), 3);
}
