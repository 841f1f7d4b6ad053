/* Nothing is allowed that no grant allows. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/access/access_rows.h"
#include "tests/base/access_policies.h"

#define S slice_from_text
#define CHANGE(...) policy_change(&policy, (struct access_change){.kind = __VA_ARGS__})

static struct access_policy *policy;

static void setup(void) {
    policy_allow(&policy, "ada", ACCESS_READ | ACCESS_WRITE, "b");
}

static void teardown(void) {
    access_policy_unref(policy);
}

TestSuite(access, .init = setup, .fini = teardown);

static bool may(const char *user, enum access_permission permission, const char *key) {
    return access_allows_key(policy, S(user), permission, S(key));
}

static bool scans(const char *start, const char *end) {
    return access_allows_span(policy, S("ada"), ACCESS_READ, S(start), S(end));
}

Test(access, a_grant_is_for_its_user_permissions_and_prefix) {
    cr_assert(may("ada", ACCESS_READ, "b") && may("ada", ACCESS_WRITE, "b\xff"));
    cr_assert(!may("ada", ACCESS_ADMIN, "b"));
    cr_assert(!may("ada", ACCESS_READ, "a") && !may("ada", ACCESS_READ, "c"));
    cr_assert(!may("ad", ACCESS_READ, "b") && !may("adam", ACCESS_READ, "b"));
    cr_assert(!may("", ACCESS_READ, "b"));
}

Test(access, a_span_is_covered_without_a_gap) {
    policy_allow(&policy, "ada", ACCESS_READ, "c");
    policy_allow(&policy, "ada", ACCESS_WRITE, "d");
    policy_allow(&policy, "ada", ACCESS_READ, "e");
    policy_allow(&policy, "ada", ACCESS_READ, "\xff");
    cr_assert(scans("b", "c") && scans("b1", "d") && scans("\xff", ""));
    cr_assert(!scans("b", "d\x01") && !scans("b", "e1") && !scans("a", "c"));
    cr_assert(!scans("b", "") && !scans("", ""));
    policy_allow(&policy, "ada", ACCESS_READ, "");
    cr_assert(scans("", ""));
}

Test(access, what_is_built_in_stays) {
    cr_assert(access_allows_key(NULL, S("root"), ACCESS_ADMIN, S("")));
    cr_assert(!access_allows_key(NULL, S("monitor"), ACCESS_MONITOR, S("")));
    cr_assert(may("monitor", ACCESS_MONITOR, "") && !may("monitor", ACCESS_READ, "b"));
    cr_assert_eq(CHANGE(ACCESS_USER_REMOVE, .user = S("root")), STATUS_INVALID);
    cr_assert_eq(CHANGE(ACCESS_ROLE_GRANT, .role = S("monitor"), .permissions = 1), STATUS_INVALID);
    cr_assert(!CHANGE(ACCESS_USER_GRANT, .user = S("ada"), .role = S("root")));
    cr_assert(may("ada", ACCESS_BACKUP, ""));
}

Test(access, a_name_that_returns_inherits_nothing) {
    cr_assert(!CHANGE(ACCESS_USER_REMOVE, .user = S("ada")));
    cr_assert(!CHANGE(ACCESS_USER_ADD, .user = S("ada")));
    cr_assert(!may("ada", ACCESS_READ, "b"));
    cr_assert(!CHANGE(ACCESS_USER_GRANT, .user = S("ada"), .role = S("ada")));
    cr_assert(may("ada", ACCESS_READ, "b"));
    cr_assert(!CHANGE(ACCESS_ROLE_REMOVE, .role = S("ada")));
    cr_assert(!CHANGE(ACCESS_ROLE_ADD, .role = S("ada")));
    cr_assert_eq(access_rows_of(policy, ACCESS_ROW_MEMBER, S("ada")).count, 0);
    cr_assert_eq(access_rows_of(policy, ACCESS_ROW_GRANT, S("ada")).count, 0);
}

/* Users and roles have names of their own: ada is in the role bob, and bob in the role ada. */
Test(access, a_removal_takes_its_own_rows_and_no_others) {
    policy_allow(&policy, "bob", ACCESS_READ, "c");
    cr_assert(!CHANGE(ACCESS_USER_GRANT, .user = S("ada"), .role = S("bob")));
    cr_assert(!CHANGE(ACCESS_USER_GRANT, .user = S("bob"), .role = S("ada")));
    cr_assert(!CHANGE(ACCESS_ROLE_REMOVE, .role = S("bob")));
    policy_allow(&policy, "bob", ACCESS_READ, "d");
    cr_assert(!may("ada", ACCESS_READ, "d") && !may("bob", ACCESS_READ, "c"));
    cr_assert(may("ada", ACCESS_READ, "b") && may("bob", ACCESS_READ, "b"));
    cr_assert(!CHANGE(ACCESS_USER_REMOVE, .user = S("ada")));
    cr_assert(!may("ada", ACCESS_READ, "b") && may("bob", ACCESS_READ, "b"));
}

static enum status revoke_on(const char *prefix, uint32_t permissions) {
    return CHANGE(ACCESS_ROLE_REVOKE, .role = S("ada"), .prefix = S(prefix),
                  .permissions = permissions);
}

Test(access, a_revocation_takes_something_or_fails) {
    cr_assert_eq(revoke_on("b1", ACCESS_WRITE), STATUS_NOT_FOUND);
    cr_assert_eq(revoke_on("b", ACCESS_WRITE), STATUS_OK);
    cr_assert_eq(revoke_on("b", ACCESS_WRITE), STATUS_NOT_FOUND);
    cr_assert(may("ada", ACCESS_READ, "b") && !may("ada", ACCESS_WRITE, "b"));
    cr_assert_eq(revoke_on("b", ACCESS_READ), STATUS_OK);
    cr_assert(!may("ada", ACCESS_READ, "b"));
    cr_assert_eq(CHANGE(ACCESS_USER_REVOKE, .user = S("ada"), .role = S("root")), STATUS_NOT_FOUND);
}

Test(access, mistakes_are_refused) {
    cr_assert_eq(CHANGE(ACCESS_USER_ADD, .user = S("ada")), STATUS_EXISTS);
    cr_assert_eq(CHANGE(ACCESS_USER_ADD, .user = S("a b")), STATUS_INVALID);
    cr_assert_eq(CHANGE(ACCESS_USER_PASSWORD, .user = S("bob")), STATUS_NOT_FOUND);
    cr_assert_eq(CHANGE(ACCESS_USER_PASSWORD, .user = S("ada"), .verifier = S("x")),
                 STATUS_INVALID);
    cr_assert_eq(CHANGE(ACCESS_USER_GRANT, .user = S("ada"), .role = S("x")), STATUS_NOT_FOUND);
    cr_assert_eq(CHANGE(ACCESS_ROLE_GRANT, .role = S("ada"), .permissions = 32), STATUS_INVALID);
    cr_assert_eq(CHANGE(0), STATUS_INVALID);
}

/* Returns how many grants of the longest prefixes the role has taken. */
static unsigned fill_role(const char *role) {
    char prefix[ACCESS_PREFIX_BYTES_MAX + 1];
    for (unsigned count = 0;; count++) {
        snprintf(prefix, sizeof(prefix), "%0256u", count);
        enum status status =
            CHANGE(ACCESS_ROLE_GRANT, .role = S(role), .prefix = S(prefix), .permissions = 1);
        if (status == STATUS_TOO_LARGE) return count;
        cr_assert_eq(status, STATUS_OK);
    }
}

Test(access, roles_grants_and_bytes_are_bounded) {
    char role[16];
    unsigned roles = 1;
    do {
        snprintf(role, sizeof(role), "r%u", ++roles);
        cr_assert(!CHANGE(ACCESS_ROLE_ADD, .role = S(role)));
        cr_assert_eq(CHANGE(ACCESS_USER_GRANT, .user = S("ada"), .role = S(role)),
                     roles <= ACCESS_USER_ROLES_MAX ? STATUS_OK : STATUS_TOO_LARGE);
    } while (fill_role(role) == ACCESS_ROLE_GRANTS_MAX);
    cr_assert_lt(ACCESS_POLICY_BYTES_MAX - access_policy_bytes(policy).len, 300);
    cr_assert(!CHANGE(ACCESS_ROLE_REMOVE, .role = S("r2")));
}

Test(access, the_public_copy_has_no_salt) {
    const struct access_verifier verifier = {.public_key = "key", .salt = "the salt"};
    struct buf bytes = {0};
    cr_assert(!CHANGE(ACCESS_USER_PASSWORD, .user = S("ada"),
                      .verifier = slice_make(&verifier, sizeof(verifier))));
    access_policy_encode_public(&bytes, policy);
    cr_assert_null(memmem(bytes.data, bytes.len, "the salt", 8));
    access_policy_unref(policy);
    cr_assert_eq(access_policy_decode(slice_make(bytes.data, bytes.len - 1), &policy),
                 STATUS_CORRUPTION);
    cr_assert_eq(access_policy_decode(slice_from_buf(&bytes), &policy), STATUS_OK);
    cr_assert(slice_has_prefix(access_verifier_of(policy, S("ada")), S("key")));
    cr_assert(may("ada", ACCESS_READ, "b"));
    buf_done(&bytes);
}
