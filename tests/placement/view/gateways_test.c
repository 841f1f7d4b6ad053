#include "placement/view/gateways.h"

#include <criterion/criterion.h>
#include <stdio.h>

#define SECOND_US UINT64_C(1000000)
#define LONG_US (3600 * SECOND_US)

static struct placement_gateways gateways;

static void hear(unsigned port, uint64_t now_s) {
    struct placement_gateway gateway = {.member_id = port, .heard_us = now_s * SECOND_US};
    cr_assert_gt(snprintf(gateway.address, sizeof(gateway.address), "db:%04u", port), 0);
    placement_gateways_hear(&gateways, &gateway);
}

Test(placement_gateways, a_silent_gateway_outlasts_a_restart_and_then_goes) {
    hear(3, 1);
    hear(1, 1);
    for (uint64_t now_s = 1; now_s <= 61; now_s++) {
        hear(2, now_s);
        cr_assert_eq(gateways.count, 3);
        cr_assert(placement_gateways_are_complete(&gateways, LONG_US));
    }
    for (uint32_t i = 0; i < 3; i++)
        cr_assert_eq(gateways.items[i].member_id, i + 1);
    hear(3, 62);
    cr_assert_eq(gateways.count, 2);
    cr_assert_str_eq(gateways.items[0].address, "db:0002");
}

/* Either would otherwise tell the first gateway that it is the only one. */
Test(placement_gateways, a_new_leader_and_one_that_was_cut_off_gather_first) {
    hear(1, 1);
    hear(2, 1);
    cr_assert_not(placement_gateways_are_complete(&gateways, 2 * SECOND_US));
    cr_assert(placement_gateways_are_complete(&gateways, 3 * SECOND_US));
    hear(1, 100);
    cr_assert_not(placement_gateways_are_complete(&gateways, LONG_US));
    hear(1, 103);
    cr_assert(placement_gateways_are_complete(&gateways, LONG_US));
}

Test(placement_gateways, a_full_list_keeps_those_that_it_has) {
    for (unsigned port = PLACEMENT_GATEWAYS_MAX + 1; port > 0; port--)
        hear(port, 1);
    cr_assert_eq(gateways.count, PLACEMENT_GATEWAYS_MAX);
    cr_assert_eq(gateways.items[0].member_id, 2);
    hear(2, 50);
    hear(1, 70);
    cr_assert_eq(gateways.count, 2);
}
