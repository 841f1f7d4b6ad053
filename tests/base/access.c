/* Nothing is allowed that no grant allows. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/access/access_grant.h"
#include "base/access/access_parts.h"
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

Test(access, forcing_lies_between_the_other_permissions_of_a_ledger) {
    const char *shop = "@ledger:shop/";
    policy_allow(&policy, "till", ACCESS_LEDGER, shop);
    policy_allow(&policy, "cards", ACCESS_LEDGER_FORCE, shop);
    policy_allow(&policy, "boss", ACCESS_LEDGER_ADMIN, shop);
    policy_allow(&policy, "loader", ACCESS_WRITE, shop);
    cr_assert(may("cards", ACCESS_LEDGER_FORCE, shop) && may("cards", ACCESS_LEDGER, shop));
    cr_assert(!may("cards", ACCESS_LEDGER_ADMIN, shop) && !may("cards", ACCESS_MONITOR, shop));
    cr_assert(may("boss", ACCESS_LEDGER_FORCE, shop) && may("loader", ACCESS_LEDGER_FORCE, shop));
    cr_assert(!may("till", ACCESS_LEDGER_FORCE, shop) &&
              !may("monitor", ACCESS_LEDGER_FORCE, shop));
    cr_assert_eq(CHANGE(ACCESS_ROLE_GRANT, .role = S("till"), .prefix = S(shop),
                        .permissions = ACCESS_MONITOR),
                 STATUS_INVALID);
    cr_assert_eq(CHANGE(ACCESS_ROLE_GRANT, .role = S("till"), .permissions = ACCESS_LEDGER_FORCE),
                 STATUS_INVALID);
    cr_assert(!CHANGE(ACCESS_ROLE_REVOKE, .role = S("cards"), .prefix = S(shop),
                      .permissions = ACCESS_LEDGER_FORCE));
    cr_assert(!may("cards", ACCESS_READ, shop));
}

Test(access, a_tuples_grant_ends_where_its_last_string_would_go_on) {
    const struct slice ada = S("ada");
    const struct slice tuple = SLICE_LITERAL("\2t\0");
    const struct slice end = SLICE_LITERAL("\2t\0\xff");
    struct access_change change = {.kind = ACCESS_ROLE_GRANT,
                                   .role = ada,
                                   .prefix = tuple,
                                   .permissions = ACCESS_READ | ACCESS_WRITE | ACCESS_OF_TUPLE};
    struct buf bytes = {0};
    access_change_encode(&bytes, &change);
    struct decoder in = decoder_make(slice_from_buf(&bytes));
    access_change_decode(&in, &change);
    cr_assert(!policy_change(&policy, change));
    cr_assert(
        !CHANGE(ACCESS_ROLE_REVOKE, .role = ada, .prefix = tuple, .permissions = ACCESS_WRITE));
    buf_clear(&bytes);
    access_policy_encode_whole(&bytes, policy);
    access_policy_unref(policy);
    cr_assert(!access_policy_decode(slice_from_buf(&bytes), &policy));
    buf_done(&bytes);
    cr_assert(access_allows_span(policy, ada, ACCESS_READ, tuple, end));
    cr_assert(!access_allows_span(policy, ada, ACCESS_READ, tuple, SLICE_LITERAL("\2t\1")));
    cr_assert(!access_allows_key(policy, ada, ACCESS_READ, end));
    cr_assert(!access_allows_some_key(policy, ada, ACCESS_MONITOR));
    cr_assert_eq(
        CHANGE(ACCESS_ROLE_GRANT, .role = ada, .prefix = tuple, .permissions = ACCESS_WRITE),
        STATUS_EXISTS);
    cr_assert_eq(CHANGE(ACCESS_ROLE_GRANT, .role = ada, .prefix = S("@ledger:"),
                        .permissions = ACCESS_READ | ACCESS_OF_TUPLE),
                 STATUS_INVALID);
    cr_assert(
        !CHANGE(ACCESS_ROLE_REVOKE, .role = ada, .prefix = tuple, .permissions = ACCESS_READ));
    cr_assert_eq(access_rows_of(policy, ACCESS_ROW_GRANT, ada).count, 1);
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
    cr_assert_eq(CHANGE(ACCESS_ROLE_GRANT, .role = S("ada"), .permissions = 64), STATUS_INVALID);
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

Test(access, roles_and_grants_are_bounded) {
    char role[16];
    for (unsigned roles = 2; roles <= ACCESS_USER_ROLES_MAX + 1; roles++) {
        snprintf(role, sizeof(role), "r%u", roles);
        cr_assert(!CHANGE(ACCESS_ROLE_ADD, .role = S(role)));
        cr_assert_eq(CHANGE(ACCESS_USER_GRANT, .user = S("ada"), .role = S(role)),
                     roles <= ACCESS_USER_ROLES_MAX ? STATUS_OK : STATUS_TOO_LARGE);
        cr_assert_eq(fill_role(role), ACCESS_ROLE_GRANTS_MAX);
    }
    cr_assert(!CHANGE(ACCESS_ROLE_REMOVE, .role = S("r2")));
}

Test(access, the_public_copy_has_no_salt) {
    const struct access_verifier verifier = {.public_key = "key", .salt = "the salt"};
    struct buf bytes = {0};
    cr_assert(!CHANGE(ACCESS_USER_PASSWORD, .user = S("ada"),
                      .verifier = slice_make(&verifier, sizeof(verifier))));
    access_policy_encode_whole(&bytes, policy);
    cr_assert_eq(bytes.len, access_policy_whole_bytes(policy));
    buf_clear(&bytes);
    for (uint32_t part = 0; part < ACCESS_PARTS; part++)
        access_part_encode(&bytes, policy, part, false);
    cr_assert_null(memmem(bytes.data, bytes.len, "the salt", 8));
    buf_clear(&bytes);
    access_policy_encode_whole(&bytes, policy);
    access_policy_unref(policy);
    cr_assert_eq(access_policy_decode(slice_make(bytes.data, bytes.len - 1), &policy),
                 STATUS_CORRUPTION);
    cr_assert_eq(access_policy_decode(slice_from_buf(&bytes), &policy), STATUS_OK);
    cr_assert(slice_has_prefix(access_verifier_of(policy, S("ada")), S("key")));
    cr_assert(may("ada", ACCESS_READ, "b"));
    buf_done(&bytes);
}

Test(access, a_retired_name_is_taken_only_on_purpose) {
    const size_t bytes = access_policy_whole_bytes(policy);
    cr_assert(!CHANGE(ACCESS_USER_RETIRE, .user = S("ada")));
    cr_assert_lt(access_policy_whole_bytes(policy), bytes, "a full policy can lose a user");
    cr_assert_not(access_has_user(policy, S("ada")) || may("ada", ACCESS_READ, "b"));
    cr_assert_eq(CHANGE(ACCESS_USER_RETIRE, .user = S("ada")), STATUS_NOT_FOUND);
    cr_assert(!CHANGE(ACCESS_ROLE_REMOVE, .role = S("ada")));
    cr_assert_eq(CHANGE(ACCESS_USER_ADD, .user = S("ada")), STATUS_INVALID);
    cr_assert(!CHANGE(ACCESS_USER_REUSE, .user = S("ada")));
    cr_assert_eq(CHANGE(ACCESS_USER_REUSE, .user = S("ada")), STATUS_EXISTS);
    cr_assert(!CHANGE(ACCESS_USER_RETIRE, .user = S("ada")));
    cr_assert(!CHANGE(ACCESS_USER_REMOVE, .user = S("ada")));
    cr_assert(!CHANGE(ACCESS_USER_ADD, .user = S("ada")));
}

Test(access, routers_get_no_retired_name) {
    struct access_policy *copy = NULL;
    struct buf bytes = {0};
    cr_assert(!CHANGE(ACCESS_USER_RETIRE, .user = S("ada")));
    for (uint32_t part = 0; (part = access_next_part(policy, part, 0)) < ACCESS_PARTS; part++)
        access_part_encode(&bytes, policy, part, false);
    cr_assert_eq(access_parts_decode(slice_from_buf(&bytes), &copy), STATUS_OK);
    cr_assert_eq(access_rows_of(copy, ACCESS_ROW_REMOVED, S("ada")).count, 0);
    cr_assert_eq(access_policy_summary(copy).checksum, access_policy_summary(policy).checksum);
    access_policy_unref(copy);
    buf_done(&bytes);
}

Test(access, a_change_leaves_a_shared_policy_as_it_was) {
    struct access_policy *before = access_policy_ref(policy);
    cr_assert(!CHANGE(ACCESS_AUDIT_ADD, .prefix = S("b")));
    cr_assert(!CHANGE(ACCESS_ROLE_REMOVE, .role = S("ada")));
    cr_assert(access_allows_key(before, S("ada"), ACCESS_READ, S("b")));
    cr_assert(access_audit_rules(before).count == 0 && access_audit_rules(policy).count == 1);
    access_policy_unref(before);
}

/* Returns how many bytes that took. */
static size_t catch_up(struct access_policy **copy) {
    struct buf parts = {0};
    access_parts_encode(&parts, policy, access_policy_summary(*copy).revision);
    cr_assert_eq(access_parts_decode(slice_from_buf(&parts), copy), STATUS_OK);
    cr_assert_eq(access_policy_summary(*copy).checksum, access_policy_summary(policy).checksum);
    size_t len = parts.len;
    buf_done(&parts);
    return len;
}

/* The names are as long as UUIDs, and every user has a password. 50,000 such fit with room. */
Test(access, a_change_among_many_tenants_is_small) {
    const struct access_verifier verifier = {.public_key = "key"};
    struct access_policy *copy = NULL;
    char name[40];
    char prefix[50];
    for (unsigned i = 0; i < 10000; i++) {
        snprintf(name, sizeof(name), "t-%036u", i);
        snprintf(prefix, sizeof(prefix), "tenants/%036u/", i);
        policy_allow(&policy, name, ACCESS_READ, prefix);
        cr_assert(!CHANGE(ACCESS_USER_PASSWORD, .user = S(name),
                          .verifier = slice_make(&verifier, sizeof(verifier))));
    }
    cr_assert_lt(access_policy_summary(policy).parts_bytes * 5, ACCESS_PARTS_BYTES_MAX / 10 * 8);
    cr_assert_gt(catch_up(&copy), 10000 * 150);
    cr_assert(access_allows_key(copy, S(name), ACCESS_READ, S(prefix)));
    cr_assert(!CHANGE(ACCESS_ROLE_REMOVE, .role = S(name)));
    cr_assert_lt(catch_up(&copy), 4096);
    cr_assert(!access_allows_key(copy, S(name), ACCESS_READ, S(prefix)));
    cr_assert_eq(catch_up(&copy), 0);
    access_policy_unref(copy);
}

Test(access, rows_in_another_part_are_refused) {
    struct buf rows = {0};
    struct buf parts = {0};
    access_row_encode(&rows, &(struct access_row){.kind = ACCESS_ROW_USER, .name = S("bob")});
    for (uint32_t offset = 2; offset-- > 0;) {
        buf_clear(&parts);
        encode_varint(&parts, checksum64(S("bob")) % ACCESS_PARTS + offset);
        encode_varint(&parts, 100);
        encode_bytes(&parts, slice_from_buf(&rows));
        cr_assert_eq(access_parts_decode(slice_from_buf(&parts), &policy),
                     offset ? STATUS_CORRUPTION : STATUS_OK);
        cr_assert_eq(access_has_user(policy, S("bob")), offset == 0);
    }
    buf_done(&rows);
    buf_done(&parts);
}
