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
    solo.session.reads_reasons = true;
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

/* ---- released routers ---- */

/* SOLO_RIGHT ends at the reserved key "o". Returns the range behind it. */
static uint64_t spread(void) {
    solo.session.reads_reasons = true;
    solo_start();
    solo_write(solo_put("q", "1"));
    solo_write(put(reserved("C"), 1));
    solo_write(put(reserved("t"), 1));
    solo.store->settings.spread_leases = true;
    const struct range_reply *reply = split_at(reserved("o"));
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert(slice_equal(slice_from_buf(&reply->sibling->start), reserved("o")));
    solo.session.reads_reasons = false;
    return reply->sibling->range_id;
}

static void expect_upgrade(struct range_request request) {
    const struct range_reply *reply = solo_ask(request);
    SOLO_EXPECT(reply, RANGE_REPLY_INVALID);
    cr_assert(memmem(reply->text.data, reply->text.len, "upgrade", strlen("upgrade")));
}

static const struct range_reply *answer_to(struct range_request request) {
    const struct range_reply *reply = solo_ask(request);
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    return reply;
}

Test(range_spread, a_released_router_is_told_no_reserved_bound) {
    spread();
    struct range_request stale = put(reserved("t"), 1);
    stale.epoch = solo_replica(SOLO_RIGHT)->descriptor.epoch;
    stale.epoch.span_version--;
    const struct range_reply *reply = solo_ask(stale);
    SOLO_EXPECT(reply, RANGE_REPLY_STALE_EPOCH);
    cr_assert(reply->descriptor->end.len == 0 && !reply->sibling);
    reply = answer_to((struct range_request){.kind = RANGE_DESCRIBE, .range_id = SOLO_RIGHT});
    cr_assert_eq(reply->descriptor->end.len, 0);
    solo_depose(SOLO_RIGHT);
    reply = solo_ask(solo_put("q", "2"));
    SOLO_EXPECT(reply, RANGE_REPLY_NOT_LEADER);
    cr_assert_eq(reply->descriptor->end.len, 0);
    solo_elect(SOLO_RIGHT);
    reply = split_at(S("x"));
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert(reply->descriptor->end.len == 1 && reply->sibling->end.len == 0);
}

Test(range_spread, a_released_router_reads_and_watches_users_keys_to_the_end) {
    spread();
    cr_assert_eq(answer_to(solo_scan("p", ""))->row_count, 1);
    struct range_request watch = solo_watch("p", "", 1);
    watch.timeout_us = SOLO_TICK_US;
    cr_assert_eq(answer_to(watch)->watch->event_count, 1);
    struct slice compaction = reserved("C");
    struct range_request get = solo_get("q", RANGE_READ_LINEARIZABLE);
    get.keys = &compaction;
    get.reserved = true;
    cr_assert_gt(answer_to(get)->rows[0].version, 0);
    solo_write(put(compaction, 2));
}

Test(range_spread, a_released_router_never_passes_over_the_rows_beyond) {
    uint64_t hidden = spread();
    struct slice timer = reserved("t");
    struct range_request request = solo_get("q", RANGE_READ_LINEARIZABLE);
    request.keys = &timer;
    request.reserved = true;
    expect_upgrade(request);
    request = solo_scan("p", "");
    request.reserved = true;
    expect_upgrade(request);
    request.read_mode = RANGE_READ_STALE;
    request.end = reserved("u");
    expect_upgrade(request);
    request.end = reserved("o");
    cr_assert_eq(answer_to(request)->row_count, 2);
    request = solo_scan("p", "");
    request.kind = RANGE_EXPORT;
    request.export = &(struct range_export_question){.until = 1};
    expect_upgrade(request);
    request.kind = RANGE_IMPORT;
    expect_upgrade(request);
    request = solo_watch("p", "", 1);
    request.watch = &(struct range_watch_question){.position.after = 1, .exports = true};
    expect_upgrade(request);
    expect_upgrade(put(timer, 1));
    const struct txn_part check = {.phase = TXN_CHECK, .id = {{1}}, .anchor = S("q"), .key = timer};
    expect_upgrade(solo_command((struct txn_command){.part = &check}));
    expect_upgrade((struct range_request){.kind = RANGE_DESCRIBE, .range_id = hidden});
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
