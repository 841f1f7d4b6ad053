/* Leases and holds that do not end when their time is up are reported, and no others. */
#include "range/activity.h"
#include "tests/leases/rig.h"

static void start(void) {
    rig_start(1);
    cr_assert_eq(rig_put("free", "10", 0), TXN_DONE);
}

TestSuite(overdue, .init = start, .fini = rig_done);

static bool is_reported(enum stall_cause cause) {
    for (uint32_t node = 1; node <= RIG_NODES; node++)
        if (range_store_stalls(cluster_store(rig.cluster, node)).by_cause[cause].ms > 0)
            return true;
    return false;
}

static void reserve(void) {
    struct txn_op op = {.kind = TXN_OP_ADD, .key = S("free"), .delta = -3, .maximum = 1000};
    const struct txn_command command = {.op_count = 1, .ops = &op};
    EXPECT(DONE, HOLD_RESERVE, .id = 7, .ttl_ms = 1000, .command = &command);
}

Test(overdue, not_a_lease_that_is_renewed) {
    EXPECT(DONE, GRANT, .id = 1, .ttl_ms = 3000);
    for (int i = 0; i < 40; i++) {
        rig_run_ms(1000);
        EXPECT(DONE, KEEP_ALIVE, .id = 1);
        cr_assert_not(is_reported(STALL_EXPIRY));
    }
}

Test(overdue, a_hold_whose_key_cannot_be_written) {
    reserve();
    rig.reaping.silent_range = 1;
    rig_run_ms(25000);
    cr_assert_not(is_reported(STALL_EXPIRY));
    rig_run_ms(10000);
    cr_assert(is_reported(STALL_EXPIRY));
    rig.reaping.silent_range = 0;
    rig_run_ms(15000);
    cr_assert_str_eq(rig_get("free"), "10");
    cr_assert_not(is_reported(STALL_EXPIRY));
}

Test(overdue, a_lease_whose_own_range_is_not_reached) {
    EXPECT(DONE, GRANT, .id = 1, .ttl_ms = 5000);
    rig_run_ms(3000);
    rig.reaping.silent_range = RIG_LAST_RANGE;
    rig_run_ms(35000);
    cr_assert(is_reported(STALL_EXPIRY));
}

Test(overdue, a_hold_whose_give_back_was_refused) {
    reserve();
    cr_assert_eq(rig_put("free", "many", 0), TXN_DONE);
    rig_run_ms(35000);
    cr_assert(is_reported(STALL_REFUSED_HOLDS) && !is_reported(STALL_EXPIRY));
    cr_assert_eq(rig_put("free", "7", 0), TXN_DONE);
    EXPECT(DONE, HOLD_RELEASE, .id = 7);
    rig_run_ms(3000);
    cr_assert_not(is_reported(STALL_REFUSED_HOLDS));
}
