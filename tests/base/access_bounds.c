/* A user sees no bound that it may not list, and can still route by what it sees. */
#include "base/access/access_bounds.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "tests/base/access_policies.h"

#define S slice_from_text
#define KEYS 200U

static struct access_policy *policy;
static struct arena arena;

static void teardown(void) {
    access_policy_unref(policy);
    arena_done(&arena);
}

TestSuite(access_bounds, .fini = teardown);

static bool shows(const char *user, const char *start, const char *end, struct slice shown_start,
                  struct slice shown_end) {
    const struct access_bounds shown =
        access_bounds_show(&(struct access_lister){policy, S(user)}, 7,
                           (struct access_bounds){S(start), S(end)}, &arena);
    return slice_equal(shown.start, shown_start) && slice_equal(shown.end, shown_end);
}

Test(access_bounds, only_bounds_that_may_be_listed_are_shown) {
    policy_allow(&policy, "bob", ACCESS_BACKUP, "bob/");
    policy_allow(&policy, "bob", ACCESS_WRITE, "ann/");
    policy_allow(&policy, "eye", ACCESS_MONITOR, "");
    policy_allow(&policy, "boss", ACCESS_ADMIN, "");
    cr_assert(shows("boss", "ann/1", "ann/2", S("ann/1"), S("ann/2")));
    cr_assert(shows("eye", "ann/1", "ann/2", S("redacted/7"), S("redacted/7/")));
    cr_assert(shows("eye", "", "ann/2", S(""), S("redacted")));
    cr_assert(shows("eye", "", "", S(""), S("")));
    cr_assert(shows("bob", "ann/1", "ann/2", SLICE_LITERAL("\0redacted/7"),
                    SLICE_LITERAL("\0redacted/7/")));
    cr_assert(shows("bob", "ann/2", "bob/5", S("bob.\xff\xffredacted/7"), S("bob/5")));
    cr_assert(shows("bob", "bob/5", "cat/1", S("bob/5"), S("bob0redacted")));
    cr_assert(shows("bob", "bob/", "bob0", S("bob/"), S("bob0")));
    const struct access_lister bob = {policy, S("bob")};
    cr_assert(access_bounds_may_find(&bob, S("bob/1")) && access_bounds_may_find(&bob, S("bob0")));
    cr_assert(!access_bounds_may_find(&bob, S("ann/1")) &&
              !access_bounds_may_find(&bob, S("bob1")));
}

/* All keys of up to three of five bytes, ascending. */
static void list_keys(struct buf *key, struct slice *keys, uint32_t *count) {
    keys[(*count)++] = arena_copy(&arena, slice_from_buf(key));
    for (const char *byte = "\1abs\xff"; key->len < 3 && *byte; byte++) {
        buf_append_byte(key, (uint8_t)*byte);
        list_keys(key, keys, count);
        key->len--;
    }
}

static bool has(struct access_bounds span, struct slice key) {
    return slice_compare(span.start, key) <= 0 &&
           (span.end.len == 0 || slice_compare(key, span.end) < 0);
}

static void check_bound(const struct access_lister *lister, struct slice bound,
                        struct slice shown) {
    if (access_allows_key(policy, lister->user, ACCESS_READ, bound))
        cr_assert(slice_equal(shown, bound));
    else if (!access_bounds_may_find(lister, bound))
        cr_assert(memmem(shown.data, shown.len, "redacted", strlen("redacted")));
}

static void check_map(const struct access_lister *lister, struct prng *prng,
                      const struct slice *keys, uint32_t count) {
    struct access_bounds shown[KEYS];
    uint32_t ranges = 0;
    for (uint32_t first = 0, end; first < count; first = end, ranges++) {
        end = first + 1 + (uint32_t)prng_below(prng, 30);
        const struct access_bounds span = {keys[first], end < count ? keys[end] : SLICE_EMPTY};
        const struct access_bounds own = access_bounds_show(lister, ranges + 1, span, &arena);
        check_bound(lister, span.start, own.start);
        if (span.end.len > 0) check_bound(lister, span.end, own.end);
        cr_assert(has(own, own.start));
        cr_assert(access_bounds_may_find(lister, own.start) ||
                  access_bounds_stand_in_of(own.start) == ranges + 1);
        for (uint32_t i = 0; i < count; i++)
            if (access_bounds_may_find(lister, keys[i]) && has(own, keys[i]) != has(span, keys[i]))
                cr_assert_fail("key %u is routed wrongly", i);
        for (uint32_t i = 0; i < ranges; i++)
            if (has(shown[i], own.start) || has(own, shown[i].start)) cr_assert_fail("overlap");
        shown[ranges] = own;
    }
}

Test(access_bounds, any_map_stays_a_map_of_the_users_keys) {
    struct slice keys[KEYS];
    struct buf key = {0};
    struct prng prng;
    uint32_t count = 0;
    list_keys(&key, keys, &count);
    prng_init(&prng, 1);
    for (uint32_t round = 0; round < 200; round++) {
        for (uint32_t i = 0; i <= round % 6; i++) {
            buf_assign(&key, keys[1 + prng_below(&prng, count - 1)]);
            policy_allow(&policy, "bob", ACCESS_READ, buf_text(&key));
        }
        check_map(&(struct access_lister){policy, S("bob")}, &prng, keys, count);
        access_policy_unref(policy);
        policy = NULL;
    }
    buf_done(&key);
}
