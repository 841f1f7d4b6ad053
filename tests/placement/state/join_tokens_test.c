/* Join tokens are spent once, expire, are bounded, and cost the log nothing when refused. */
#include <criterion/criterion.h>

#include "tests/placement/harness/calls.h"
#include "tests/placement/harness/same_state.h"

#define LIFETIME_MS 60000u

static void set_up(void) {
    calls_begin();
    announce_founders(PLACEMENT_COMMAND_VERSION);
}

TestSuite(join_tokens, .init = set_up, .fini = calls_end);

static void answered(void *ctx, const struct placement_admin_reply *reply) {
    *(struct result *)ctx = (struct result){.answered = true, .status = reply->status};
}

/* `request` 0: adds the token. */
static void begin(uint8_t secret, uint8_t request, struct result *result) {
    const struct placement_join_token token = {.secret_digest[PLACEMENT_DIGEST_BYTES - 1] = secret,
                                               .expires_ms = group.wall_ms + LIFETIME_MS,
                                               .spent = request != 0,
                                               .request_digest[PLACEMENT_DIGEST_BYTES - 1] =
                                                   request};
    *result = (struct result){0};
    placement_driver_join_token(driver, &token, group.now_us, answered, result);
}

static enum status spend(uint8_t secret, uint8_t request) {
    struct result result;
    begin(secret, request, &result);
    return settled(&result);
}

static enum status add(uint8_t secret) {
    return spend(secret, 0);
}

Test(join_tokens, of_two_requests_at_once_one_wins_and_may_ask_the_next_leader_again) {
    struct result first, second;
    cr_assert_eq(add(7), STATUS_OK);
    begin(7, 1, &first);
    begin(7, 2, &second);
    cr_expect_eq(settled(&first), STATUS_OK);
    cr_expect_eq(settled(&second), STATUS_NOT_FOUND);
    assert_state_is_stored(&driver->state, driver->engine);
    struct group_member *next = follower(0);
    transfer_lead_to(next);
    driver = next->driver;
    cr_expect_eq(spend(7, 2), STATUS_NOT_FOUND);
    cr_expect_eq(spend(7, 1), STATUS_OK);
}

Test(join_tokens, a_guess_does_not_enter_the_log) {
    cr_assert_eq(add(7), STATUS_OK);
    uint64_t before = last_index();
    cr_expect_eq(spend(8, 1), STATUS_NOT_FOUND);
    cr_expect_eq(last_index(), before);
}

Test(join_tokens, expire_and_then_make_room) {
    for (uint8_t secret = 0; secret < PLACEMENT_JOIN_TOKENS_MAX; secret++)
        cr_assert_eq(add(secret), STATUS_OK);
    cr_expect_eq(add(255), STATUS_TOO_LARGE);
    group.wall_ms += LIFETIME_MS;
    cr_expect_eq(spend(7, 1), STATUS_NOT_FOUND);
    cr_expect_eq(add(255), STATUS_OK);
    cr_expect_eq(driver->state.join_tokens.count, 1);
}
