/* When a lane lets its next group leave. */
#include "router/coordinator/batch/lane.h"
#include "tests/range/harness/router_fake.h"

#define WRITES 30U

static struct fake fake;
static struct router_lanes lanes;
static struct router_lane_place places[WRITES];

static void tear_down(void) {
    for (uint32_t i = 0; i < WRITES; i++)
        router_lane_leave(&places[i]);
    router_lanes_done(&lanes);
    fake_done(&fake);
}

TestSuite(router_lane, .fini = tear_down);

/* Returns how many writes wait when a group is due, while 16 are under way; 0: none ever is. */
static uint32_t waiting_when_due(bool sparse) {
    fake_start_warm(&fake, 1);
    fake.router->config.lone_writes_max = 16;
    router_lanes_init(&lanes, fake.router, NULL);
    const struct router_call call = {.router = fake.router};
    struct txn_op op = {.kind = TXN_OP_INSERT, .key = SLICE_LITERAL("a")};
    const struct txn_command command = {.op_count = 1, .ops = &op};
    for (uint32_t i = 0; i < WRITES; i++) {
        cr_assert_eq(router_lane_enter(&lanes, &places[i], &call, &command),
                     i >= 16 ? ROUTER_ALONE_NO_CAUSE : ROUTER_ALONE_QUIET);
        places[i].lane->sparse = sparse;
        if (!list_empty(&lanes.due)) return lanes.waiting;
    }
    return 0;
}

Test(router_lane, a_group_waits_for_the_one_before_it) {
    cr_assert_eq(waiting_when_due(false), 0);
}

Test(router_lane, writes_of_two_equally_hot_keys_stay_in_one_lane) {
    static const struct coordinator_sleep_lines turns;
    fake_start_warm(&fake, 1);
    router_lanes_init(&lanes, fake.router, &turns);
    const struct router_call call = {.router = fake.router};
    const struct txn_op both[] = {{.kind = TXN_OP_PUT, .key = SLICE_LITERAL("a")},
                                  {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("z")}};
    for (uint32_t i = 0; i < WRITES; i++) {
        struct txn_op ops[] = {both[i % 2], both[1 - i % 2]};
        const struct txn_command command = {.op_count = 2, .ops = ops};
        cr_assert_eq(router_lane_enter(&lanes, &places[i], &call, &command),
                     i > 0 ? ROUTER_ALONE_NO_CAUSE : ROUTER_ALONE_QUIET);
        cr_assert_eq(places[i].lane, places[0].lane);
    }
}

Test(router_lane, a_sparse_group_leaves_with_a_third_of_the_writes) {
    cr_assert_eq(waiting_when_due(true), 7);
}
