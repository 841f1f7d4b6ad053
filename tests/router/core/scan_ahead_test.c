/* Scans that ask ahead: how many requests and round trips they take, and that they return what a
 * scan of one range after the other would. Each letter begins a range, and its rows begin with it.
 */
#include "router/core/scan_ahead.h"

#include "base/prng.h"
#include "tests/range/harness/router_wire.h"

#define FIRST '!'
#define RANGES 90U
#define ROWS_MAX 12U
#define SCAN(...) \
    SUBMIT(.op = ROUTER_SCAN, .start = S(bounds[0]), .end = S(bounds[RANGES]), __VA_ARGS__)

static char bounds[RANGES + 1][2];
static char keys[RANGES][ROWS_MAX][3];
static uint32_t rows_of[RANGES];
static size_t value_bytes_of[RANGES];
static uint32_t silent, refusing; /* ranges; RANGES: none */
static uint32_t trips, widest;

static void set_up(void) {
    wire_restart_empty((struct router_config){0});
    silent = refusing = RANGES;
    trips = widest = 0;
    for (uint32_t i = 0; i <= RANGES; i++)
        bounds[i][0] = (char)(FIRST + i);
    for (uint32_t i = 0; i < RANGES; i++) {
        wire_map(wire_range(i + 1, bounds[i], bounds[i + 1], 5), 1);
        rows_of[i] = 1;
        value_bytes_of[i] = 1;
        for (uint32_t row = 0; row < ROWS_MAX; row++) {
            keys[i][row][0] = bounds[i][0];
            keys[i][row][1] = (char)('a' + row);
        }
    }
}

TestSuite(scan_ahead, .init = set_up, .fini = wire_done);

static struct range_reply page_for(const struct sent *sent) {
    const struct range_request *request = &sent->request;
    struct range_reply reply = wire_success(sent);
    size_t bytes = 0;
    reply.rows = ARENA_NEW_ARRAY(&wire.arena, struct range_row, (size_t)RANGES * ROWS_MAX);
    for (uint32_t i = 0; i < RANGES * ROWS_MAX && !reply.more; i++) {
        const uint32_t at = request->reverse ? RANGES * ROWS_MAX - 1 - i : i, range = at / ROWS_MAX;
        const struct slice key = S(keys[range][at % ROWS_MAX]);
        if (at % ROWS_MAX >= rows_of[range] || slice_compare(key, request->start) < 0 ||
            slice_compare(key, request->end) >= 0)
            continue;
        bytes += RANGE_ROW_BYTES + key.len + value_bytes_of[range];
        reply.more = reply.row_count == request->row_limit ||
                     (reply.row_count > 0 && bytes > request->byte_limit);
        if (reply.more)
            reply.resume = request->reverse ? reply.rows[reply.row_count - 1].key : key;
        else
            reply.rows[reply.row_count++] = (struct range_row){
                .key = key, .value = wire_bytes('v', value_bytes_of[range]), .version = 1};
    }
    return reply;
}

static void answer(const struct sent *sent) {
    const uint64_t range = sent->request.range_id - 1;
    cr_assert(sent == wire.sent[0] || sent->request.at == wire.as_of);
    if (range == refusing)
        REPLY(sent, DENIED);
    else if (range != silent)
        wire_reply(sent, page_for(sent));
}

/* Answers what is under way. False: that was nothing. */
static bool round_trip(void) {
    const uint32_t count = wire.sent_count - wire.taken;
    for (uint32_t i = 0; i < count; i++)
        answer(TAKE(1));
    trips += count > 0;
    if (count > widest) widest = count;
    return count > 0;
}

static void serve(void) {
    while (round_trip()) {
    }
}

/* The page has the first rows of the span, and goes on just behind them. */
static void expect_rows(const struct result *scan, bool reverse, uint32_t count) {
    ENDED(scan, OK, "");
    cr_assert_eq(scan->reply.row_count, count);
    uint32_t seen = 0;
    for (uint32_t i = 0; i < RANGES * ROWS_MAX; i++) {
        const uint32_t at = reverse ? RANGES * ROWS_MAX - 1 - i : i, range = at / ROWS_MAX;
        if (at % ROWS_MAX >= rows_of[range]) continue;
        const bool lies_behind = strcmp(keys[range][at % ROWS_MAX], scan->text) >= 0;
        cr_assert_eq(scan->reply.more && lies_behind != reverse, seen >= count);
        if (seen < count) cr_assert_eq(scan->keys[seen], bounds[range][0]);
        seen++;
    }
}

Test(scan_ahead, sparse_ranges_take_few_round_trips_and_one_request_each) {
    for (int reverse = 0; reverse < 2; reverse++) {
        set_up();
        struct result *scan = SCAN(.reverse = reverse);
        serve();
        expect_rows(scan, reverse, RANGES);
        cr_assert_eq(wire.sent_count, RANGES);
        cr_assert_leq(trips, 8);
        cr_assert_leq(widest, ROUTER_SCAN_AHEAD_MAX);
    }
}

Test(scan_ahead, even_ranges_are_asked_only_as_far_as_the_page_reaches) {
    for (uint32_t limit = 1; limit <= 10 * ROWS_MAX; limit++) {
        set_up();
        for (uint32_t i = 1; i < RANGES; i++)
            rows_of[i] = ROWS_MAX;
        struct result *scan = SCAN(.row_limit = limit);
        serve();
        expect_rows(scan, false, limit);
        cr_assert_eq(wire.sent_count, 1 + (limit - 1 + ROWS_MAX - 1) / ROWS_MAX, "%u", limit);
    }
}

Test(scan_ahead, a_silent_or_refusing_range_behind_the_page_does_not_matter) {
    memset(rows_of, 0, 20 * sizeof(*rows_of));
    silent = 21;
    refusing = 22;
    struct result *scan = SCAN(.row_limit = 1);
    serve();
    expect_rows(scan, false, 1);
    cr_assert_gt(wire.sent_count, refusing);
    wire_pass(ROUTER_ATTEMPT_TIMEOUT_US_DEFAULT * 2);
    cr_assert_eq(wire.router->outstanding, 0);
    NOTHING_SENT();
}

Test(scan_ahead, a_range_that_it_needs_ends_it_as_if_it_had_asked_in_turn) {
    refusing = 20;
    struct result *scan = SCAN(.reverse = false);
    serve();
    cr_assert(scan->done && scan->reply.code == ROUTER_DENIED);
    set_up();
    silent = 20;
    wire.timeout_us = MS;
    scan = SCAN(.reverse = false);
    serve();
    wire_pass(MS);
    expect_rows(scan, false, silent);
}

Test(scan_ahead, it_asks_for_no_more_bytes_than_its_page_has_left) {
    const uint32_t byte_limit = 100000;
    for (uint32_t i = 0; i < RANGES; i++)
        value_bytes_of[i] = byte_limit / 20;
    struct result *scan = SCAN(.byte_limit = byte_limit);
    serve();
    expect_rows(scan, false, 19);
    cr_assert_leq(wire.sent_count, 20);
}

Test(scan_ahead, uneven_ranges_that_merge_meanwhile_give_the_same_rows) {
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        set_up();
        uint32_t total = 0;
        for (uint32_t i = 0; i < RANGES; i++) {
            rows_of[i] = (uint32_t)prng_between(&prng, 0, prng_next(&prng) % 4 ? 2 : ROWS_MAX);
            value_bytes_of[i] = prng_next(&prng) % 16 ? 1 : 30000;
            total += rows_of[i];
        }
        const uint32_t limit = (uint32_t)prng_between(&prng, 1, total);
        struct result *scan = SCAN(.row_limit = limit, .reverse = seed % 2);
        for (uint64_t version = 6; round_trip(); version++) {
            const uint32_t first = (uint32_t)prng_between(&prng, 0, RANGES - 3);
            struct route *left = route_cache_find(&wire.router->cache, S(bounds[first]));
            struct route *right = route_cache_find(&wire.router->cache, S(bounds[first + 2]));
            const char *start = bounds[left->descriptor.start.data[0] - FIRST];
            const char *end = bounds[right->descriptor.end.data[0] - FIRST];
            wire_map(wire_range(left->descriptor.range_id, start, end, version), 1);
        }
        expect_rows(scan, seed % 2, limit);
    }
}

Test(scan_ahead, a_scan_that_meets_a_standby_midway_asks_ahead_only_once_it_has_a_timestamp) {
    struct result *scan = SCAN(.per_range = true);
    for (int i = 0; i < 3; i++) {
        const struct sent *sent = TAKE(1);
        wire_reply(sent, page_for(sent));
    }
    REPLY(TAKE(1), INVALID, .reason = REASON_STANDBY, .text = S("a standby"));
    const struct sent *again = TAKE(1);
    cr_assert_eq(again->request.at, RANGE_AT_NOW);
    NOTHING_SENT();
    wire_reply(again, page_for(again));
    serve();
    expect_rows(scan, false, RANGES);
    cr_assert_gt(widest, 1);
}
