/* Ranges that begin at reserved keys: when they are made, and what routers see of them. */
#include "tests/range/harness/router_wire.h"
#include "tests/range/harness/solo.h"
#include "txn/reserved.h"

SOLO_SUITE(range_spread);
TestSuite(router_spread, .init = wire_start, .fini = wire_done, .timeout = 60);

static struct slice reserved(const char *name) {
    return txn_reserved_key(&solo.arena, S(name));
}

static struct slice end_of(uint64_t range_id) {
    return slice_from_buf(&solo_replica(range_id)->descriptor.end);
}

static const struct range_reply *split_at(struct slice key) {
    return solo_ask(
        (struct range_request){.kind = RANGE_SPLIT, .range_id = SOLO_RIGHT, .split_key = key});
}

static struct range_request put(struct slice key, size_t value_bytes) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = key, .value = S(solo_text('v', value_bytes))};
    return solo_command((struct txn_command){.reserved = true, .op_count = 1, .ops = &op});
}

/* ---- splits ---- */

Test(range_spread, a_split_needs_the_setting) {
    solo_start();
    SOLO_EXPECT(split_at(reserved("t")), RANGE_REPLY_INVALID);
    solo.store->settings.spread_leases = true;
    SOLO_EXPECT(split_at(reserved("C")), RANGE_REPLY_INVALID);
    SOLO_EXPECT(split_at(S(solo_text('z', TXN_KEY_BYTES_MAX + 1))), RANGE_REPLY_INVALID);
    static const uint8_t longest[TXN_RESERVED_NAME_BYTES_MAX] = {'t'};
    struct slice key = txn_reserved_key(&solo.arena, slice_make(longest, sizeof(longest)));
    SOLO_EXPECT(split_at(key), RANGE_REPLY_OK);
    cr_assert_eq(solo_open(), STATUS_OK);
    cr_assert(slice_equal(end_of(SOLO_RIGHT), key));
}

static void measure_for(uint64_t us) {
    for (uint64_t passed_us = 0; passed_us < us; passed_us += SOLO_TICK_US) {
        solo_run_us(SOLO_TICK_US);
        while (range_store_work(solo.store)) {
        }
    }
}

Test(range_spread, a_large_range_is_cut_once_the_setting_is_on) {
    solo.config.split_bytes = 1U << 20;
    solo_start();
    for (unsigned i = 0; i < 40; i++)
        solo_write(put(reserved(solo_key('t', i)), 64U << 10));
    measure_for(5 * SOLO_SECOND_US);
    cr_assert_eq(end_of(SOLO_RIGHT).len, 0);
    cr_assert(solo_status(SOLO_RIGHT).oversized);
    solo.store->settings.spread_leases = true;
    measure_for(10 * SOLO_SECOND_US);
    cr_assert(txn_key_is_reserved(end_of(SOLO_RIGHT)));
    cr_assert_lt(solo_status(SOLO_RIGHT).approximate_bytes, solo.config.split_bytes);
    cr_assert_gt(solo_status(SOLO_RIGHT).approximate_bytes, solo.config.split_bytes / 4);
}

/* ---- the router ---- */

/* Range 3 ends at a reserved key, and range 4 behind it is led by node 2. */
static struct slice map_a_reserved_bound(void) {
    struct slice key = txn_reserved_key(&wire.arena, S("o"));
    struct range_descriptor left = *wire_range(3, "p", "", 6), right = *wire_range(4, "p", "", 6);
    left.end = right.start = (struct buf){.data = (uint8_t *)key.data, .len = key.len};
    wire_map(&left, 1);
    wire_map(&right, 2);
    return key;
}

Test(router_spread, a_scan_of_users_needs_no_range_behind_their_keys) {
    map_a_reserved_bound();
    for (unsigned reverse = 0; reverse < 2; reverse++) {
        struct result *result =
            SUBMIT(.op = ROUTER_SCAN, .start = S("x"), .reverse = reverse, .narrowed = true);
        const struct sent *sent = TAKE(1);
        cr_assert(sent->request.range_id == 3 && sent->request.end.len == 0);
        wire_ok(sent);
        cr_assert(result->done && result->reply.code == ROUTER_OK && !result->reply.more);
    }
}

Test(router_spread, a_scan_of_all_rows_goes_on_behind_them) {
    struct slice bound = map_a_reserved_bound();
    struct result *result = SUBMIT(.op = ROUTER_SCAN, .start = S("x"));
    wire_ok(TAKE(1));
    const struct sent *sent = TAKE(2);
    cr_assert(sent->request.reserved && slice_equal(sent->request.start, bound));
    wire_ok(sent);
    cr_assert(result->done && result->reply.code == ROUTER_OK);
}
