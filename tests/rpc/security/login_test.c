/* Passwords, tokens and the throttle. tests/cluster/security/users_test.py has them on real
 * servers. */
#include <criterion/criterion.h>

#include "base/codec.h"
#include "rpc/security/login/login_throttle.h"
#include "rpc/security/login/password.h"
#include "rpc/security/login/token.h"
#include "tests/base/access_policies.h"

#define ADA SLICE_LITERAL("ada")
#define PASSWORD SLICE_LITERAL("correct horse")

static struct access_policy *policy;
static struct access_verifier verifier;
static struct token_cache cache;
static struct secret token;
static struct rpc_token_claims claims;

static void set_password(void) {
    verifier = password_verifier_new(PASSWORD);
    cr_assert(!policy_change(
        &policy, (struct access_change){.kind = ACCESS_USER_PASSWORD,
                                        .user = ADA,
                                        .verifier = slice_make(&verifier, sizeof(verifier))}));
}

static bool verifies(void) {
    return token_verify(&cache, policy, slice_from_secret(&token), &claims);
}

static void setup(void) {
    policy_allow(&policy, "ada", ACCESS_READ, "");
    set_password();
    token_cache_init(&cache);
    token = password_login(ADA, PASSWORD, &verifier, 1234);
    cr_assert(verifies());
}

static void teardown(void) {
    secret_done(&token);
    token_cache_done(&cache);
    access_policy_unref(policy);
}

TestSuite(login, .init = setup, .fini = teardown);

Test(login, only_the_password_gives_a_token) {
    cr_assert_str_eq(claims.principal.name, "ada");
    cr_assert_eq(claims.not_after_s, 1234);
    cr_assert_eq(password_login(ADA, SLICE_LITERAL("correct house"), &verifier, 1).len, 0);
    cr_assert_eq(password_login(ADA, SLICE_EMPTY, &(struct access_verifier){0}, 1).len, 0);
}

Test(login, no_digit_of_a_token_can_change) {
    for (size_t i = 0; i < token.len; i++) {
        uint8_t digit = token.data[i];
        token.data[i] = digit == '1' ? '2' : '1';
        cr_assert(!verifies(), "digit %zu", i);
        token.data[i] = digit;
    }
    while (token.len > 0) {
        token.len--;
        cr_assert(!verifies());
    }
}

/* The cache is indexed by a checksum, so only such a forgery is compared with the real token. */
Test(login, a_forgery_with_the_checksum_of_a_cached_token_is_refused) {
    const size_t digits = 6;
    const uint16_t checksum = (uint16_t)checksum64(slice_from_secret(&token));
    for (size_t at = 0; at < token.len; at += digits) {
        struct buf forged = buf_from_slice(slice_from_secret(&token));
        uint8_t *window = forged.data + (at + digits < token.len ? at : token.len - digits);
        uint32_t attempt = 0;
        do {
            for (size_t i = 0; i < digits; i++)
                window[i] = (uint8_t) "0123456789ABCDEF"[attempt >> (4 * i) & 15];
            attempt++;
        } while ((uint16_t)checksum64(slice_from_buf(&forged)) != checksum ||
                 slice_equal(slice_from_buf(&forged), slice_from_secret(&token)));
        cr_assert(!token_verify(&cache, policy, slice_from_buf(&forged), &claims), "at %zu", at);
        buf_done(&forged);
    }
}

Test(login, a_user_cannot_sign_for_another) {
    secret_done(&token);
    token = password_login(SLICE_LITERAL("root"), PASSWORD, &verifier, 1234);
    cr_assert(token.len && !verifies());
}

Test(login, a_new_password_voids_a_cached_token) {
    set_password();
    cr_assert(!token_holds(policy, &claims) && !verifies());
}

static struct login_throttle throttle;

static unsigned take_all(const char *address, uint64_t now_us) {
    unsigned count = 0;
    while (count < 100 &&
           login_throttle_take(&throttle, login_throttle_bucket(&throttle, address), now_us))
        count++;
    return count;
}

Test(login_throttle, a_host_has_a_burst_and_then_one_a_second) {
    cr_assert_eq(take_all("ipv4:10.0.0.1:1000", 0), LOGIN_THROTTLE_BURST);
    cr_assert_eq(take_all("ipv4:10.0.0.1:1001", 999999), 0);
    cr_assert_eq(take_all("ipv4:10.0.0.1:1002", 1000000), 1);
    cr_assert_eq(take_all("ipv4:10.0.0.2:1000", 1000000), LOGIN_THROTTLE_BURST);
    login_throttle_refund(&throttle, login_throttle_bucket(&throttle, "ipv4:10.0.0.1:1002"));
    cr_assert_eq(take_all("ipv4:10.0.0.1:1003", 1000000), 1);
    cr_assert_eq(take_all("ipv4:10.0.0.1:1004", 99000000), LOGIN_THROTTLE_BURST);
}

Test(login_throttle, an_ipv6_network_is_one_host) {
    cr_assert_eq(take_all("ipv6:[2001:db8::1]:1000", 0), LOGIN_THROTTLE_BURST);
    cr_assert_eq(take_all("ipv6:%5B2001:db8::f:2%5D:1000", 0), 0);
    cr_assert_eq(take_all("ipv6:[2001:db8:0:1::1]:1000", 0), LOGIN_THROTTLE_BURST);
}
