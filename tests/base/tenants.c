/* Users' limits, from the policy to the wait of a request, and who is the busiest. */
#include "base/resources/tenants.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "base/access/access_change.h"
#include "base/access/access_limits.h"
#include "base/access/access_rows.h"

#define SECOND_US UINT64_C(1000000)
#define ADA SLICE_LITERAL("ada")

static struct access_policy *policy;
static struct tenants *tenants;
static struct tenant *ada;

/* Through its encoding, as placement's log would pass it. */
static enum status change(struct access_change asked) {
    struct buf error = {0}, bytes = {0};
    struct access_change decoded;
    access_change_encode(&bytes, &asked);
    struct decoder in = decoder_make(slice_from_buf(&bytes));
    access_change_decode(&in, &decoded);
    cr_assert(decoder_finished(&in));
    enum status status = access_policy_change(&policy, &decoded, &error);
    tenants_set_policy(tenants, policy);
    buf_done(&error);
    buf_done(&bytes);
    return status;
}

static enum status limit(struct slice user, struct access_limits limits) {
    struct buf bytes = {0};
    access_limits_encode(&bytes, limits);
    enum status status = change((struct access_change){
        .kind = ACCESS_USER_LIMIT, .user = user, .limits = slice_from_buf(&bytes)});
    buf_done(&bytes);
    return status;
}

static uint64_t wait_us(struct tenant *tenant, uint64_t bytes, uint64_t now_us) {
    return tenant_admit(tenant, &(struct tenant_request){.bytes = bytes, .now_us = now_us}).wait_us;
}

static void set_up(void) {
    policy = access_policy_new();
    tenants = tenants_new();
    ada = tenant_join(tenants, ADA);
    cr_assert_eq(change((struct access_change){.kind = ACCESS_USER_ADD, .user = ADA}), STATUS_OK);
}

static void tear_down(void) {
    tenant_leave(ada);
    tenants_free(tenants);
    access_policy_unref(policy);
}

TestSuite(tenants, .init = set_up, .fini = tear_down);

Test(tenants, a_limit_holds_however_often_it_refuses) {
    cr_assert_eq(limit(ADA, (struct access_limits){.requests_per_s = 100}), STATUS_OK);
    uint64_t passed = 0;
    for (uint64_t now_us = SECOND_US; now_us < 11 * SECOND_US; now_us += 500)
        passed += wait_us(ada, 1, now_us) == 0;
    cr_assert_eq(passed, 1100, "%lu", passed); /* one second was saved up */
    cr_assert_eq(change((struct access_change){.kind = ACCESS_USER_LIMIT, .user = ADA}), STATUS_OK);
    for (uint32_t i = 0; i < 1000; i++)
        cr_assert_eq(wait_us(ada, 1, 11 * SECOND_US), 0);
}

Test(tenants, a_large_request_passes_and_later_ones_pay_for_it) {
    cr_assert_eq(limit(ADA, (struct access_limits){.bytes_per_s = 1000}), STATUS_OK);
    cr_assert_eq(wait_us(ada, 4000, SECOND_US), 0);
    tenant_charge(ada, 1000, SECOND_US);
    tenant_leave(ada); /* a new connection does not forgive the debt */
    ada = tenant_join(tenants, ADA);
    cr_assert_eq(wait_us(ada, 1, SECOND_US), 4 * SECOND_US);
    cr_assert_eq(wait_us(ada, 1, 5 * SECOND_US), 0);
}

Test(tenants, limits_go_with_their_user) {
    const struct access_limits some = {.requests_per_s = 1};
    cr_assert_eq(limit(SLICE_LITERAL("bob"), some), STATUS_NOT_FOUND);
    cr_assert_eq(limit(SLICE_LITERAL("root"), some), STATUS_INVALID);
    cr_assert_eq(
        change((struct access_change){.kind = ACCESS_USER_LIMIT, .user = ADA, .limits = ADA}),
        STATUS_INVALID);
    cr_assert_eq(limit(ADA, some), STATUS_OK);
    cr_assert_eq(access_limits_of(policy, ADA).requests_per_s, 1);
    cr_assert_eq(change((struct access_change){.kind = ACCESS_USER_REMOVE, .user = ADA}),
                 STATUS_OK);
    cr_assert_eq(access_limits_of(policy, ADA).requests_per_s, 0);
}

Test(tenants, the_busiest_are_named_until_they_rest) {
    struct tenant_load loads[2];
    char name[32];
    for (uint32_t host = 1; host <= TENANTS_IDLE_MAX + 10; host++) {
        cr_assert_gt(snprintf(name, sizeof(name), "host %u", host), 0);
        struct tenant *tenant = tenant_join(tenants, slice_from_text(name));
        cr_assert_eq(wait_us(tenant, host == 1 ? 1U << 30 : host == 500 ? 9000 : 10, SECOND_US), 0);
        tenant_leave(tenant);
    }
    for (uint32_t i = 0; i < 40; i++)
        cr_assert_eq(wait_us(ada, 0, SECOND_US), 0);
    cr_assert_eq(tenants_busiest(tenants, 3 * SECOND_US, loads, 2), 2);
    cr_assert_str_eq(loads[0].name, "ada"); /* the first hosts are forgotten */
    cr_assert_eq(loads[0].requests_per_s, 20);
    cr_assert_str_eq(loads[1].name, "host 500");
    cr_assert_eq(tenants_busiest(tenants, 3 * TENANT_SPAN_US, loads, 2), 0);
}
