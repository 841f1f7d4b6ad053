/* How a router reads pages of an export, and the bytes of its rows. */
#include "router/export.h"

#include "router/watch.h"
#include "tests/range/harness/router_wire.h"
#include "txn/reserved.h"

static struct router_export *export;
static struct router_export_result result;

static void start(void) {
    wire_start();
    export =
        router_export_new(wire.router, &(struct router_export_config){.end = S("k"), .until = 50});
}

static void stop(void) {
    router_export_free(export);
    wire_done();
}

TestSuite(router_export, .init = start, .fini = stop, .timeout = 60);

static enum router_export_state poll_export(void) {
    enum router_export_state state = router_export_poll(export, wire.now_us, &result);
    wire_step();
    return state;
}

/* Each letter is a key. */
static struct slice rows_of(const char *keys) {
    struct buf rows = {0};
    for (; *keys; keys++)
        range_export_row_encode(&rows, &(struct range_export_row){.kind = RANGE_EXPORT_PUT,
                                                                  .key = slice_make(keys, 1),
                                                                  .ts = 9});
    struct slice kept = arena_copy(&wire.arena, slice_from_buf(&rows));
    buf_done(&rows);
    return kept;
}

#define PAGE(...)                               \
    ((struct range_reply){.kind = RANGE_EXPORT, \
                          .export = &(struct range_export_answer){__VA_ARGS__}})

Test(router_export, goes_on_within_a_key_and_in_the_next_range_at_its_owners_pace) {
    cr_assert_eq(poll_export(), ROUTER_EXPORT_WAITING);
    wire_reply(TAKE(1), PAGE(.rows = rows_of("ab"), .next_key = S("b"), .within = S("place")));
    NOTHING_SENT();
    cr_assert_eq(poll_export(), ROUTER_EXPORT_PAGE);
    REPLY(TAKE(1), NOT_LEADER, .leader_node = 2);
    const struct sent *sent = TAKE(2);
    SAME(sent->request.start, "b");
    SAME(sent->request.end, "g");
    SAME(sent->request.export->within, "place");
    wire_reply(sent, PAGE(.rows = rows_of("c")));
    cr_assert(slice_equal(result.rows, rows_of("ab")));
    cr_assert_eq(poll_export(), ROUTER_EXPORT_PAGE);
    SAME(result.next_key, "g");
    sent = TAKE(1);
    SAME(sent->request.end, "k");
    SAME(sent->request.export->within, "");
    wire_reply(sent, PAGE(.rows = rows_of("h")));
    cr_assert_eq(poll_export(), ROUTER_EXPORT_PAGE);
    cr_assert_eq(poll_export(), ROUTER_EXPORT_DONE);
    NOTHING_SENT();
}

Test(router_export, outlasts_its_deadlines_and_says_why_it_waits) {
    for (int i = 0; i < 20; i++) {
        cr_assert_eq(poll_export(), ROUTER_EXPORT_WAITING);
        wire_pass(60000 * MS);
    }
    cr_assert_gt(result.why.len, 0);
}

Test(router_export, resumes_at_a_reserved_key) {
    struct slice key = txn_reserved_key(&wire.arena, S("lease"));
    router_export_free(export);
    export =
        router_export_new(wire.router, &(struct router_export_config){.start = key, .until = 50});
    cr_assert_eq(poll_export(), ROUTER_EXPORT_WAITING);
    cr_assert(slice_equal(TAKE(1)->request.start, key));
}

Test(router_export, fails_for_good_when_history_is_gone) {
    poll_export();
    wire_reply(TAKE(1), PAGE(.compacted = 7));
    cr_assert_eq(poll_export(), ROUTER_EXPORT_FAILED);
    cr_assert_eq(result.compacted, 7);
}

Test(router_export, fails_for_good_without_the_permission) {
    poll_export();
    REPLY(TAKE(1), DENIED, .text = S("no"));
    cr_assert_eq(poll_export(), ROUTER_EXPORT_FAILED);
    cr_assert(result.denied);
}

Test(router_export, asks_a_standby_again_only_during_its_promotion) {
    poll_export();
    REPLY(TAKE(1), INVALID, .reason = REASON_STANDBY, .text = S("a standby"));
    cr_assert_eq(poll_export(), ROUTER_EXPORT_FAILED);
    router_export_free(export);
    export = router_export_new(wire.router, &(struct router_export_config){
                                                .end = S("k"), .until = 50, .in_promotion = true});
    poll_export();
    REPLY(TAKE(1), INVALID, .reason = REASON_STANDBY, .text = S("a standby"));
    cr_assert_eq(poll_export(), ROUTER_EXPORT_WAITING);
    wire_pass(1000 * MS);
    poll_export();
    wire_reply(TAKE(1), PAGE(.rows = rows_of("a")));
    cr_assert_eq(poll_export(), ROUTER_EXPORT_PAGE);
}

Test(router_export, refuses_rows_that_are_out_of_order_or_of_other_keys) {
    poll_export();
    const struct sent *sent = TAKE(1);
    cr_assert_eq(wire_try(sent, PAGE(.rows = rows_of("ba"))), STATUS_CORRUPTION);
    cr_assert_eq(wire_try(sent, PAGE(.rows = rows_of("aa"))), STATUS_CORRUPTION);
    cr_assert_eq(wire_try(sent, PAGE(.rows = rows_of("ag"))), STATUS_CORRUPTION);
    cr_assert_eq(wire_try(sent, PAGE(.next_key = S("h"))), STATUS_CORRUPTION);
}

/* ---- following ---- */

static bool take_rows(void *ctx, struct slice rows) {
    *(size_t *)ctx += rows.len;
    return true;
}

static void ignore(void *ctx, uint64_t number) {}

Test(router_export, a_follower_keeps_its_place_within_a_key_and_pauses_when_it_has_caught_up) {
    const struct router_watch_events events = {
        .exported = take_rows, .progress = ignore, .wake_at = ignore};
    size_t bytes = 0;
    struct router_watch *watch = router_watch_new(
        wire.router, &(struct router_interval){S("a"), S("c")}, 1, 5, false, &events, &bytes);
    router_watch_turn(watch, wire.now_us);
    wire_step();
    struct range_watch_answer answer = {
        .position = {5, 9, S("a"), 5, S("place")}, .exports = true, .rows = rows_of("a")};
    REPLY(TAKE(1), OK, .kind = RANGE_WATCH, .watch = &answer);
    const struct sent *sent = TAKE(1);
    SAME(sent->request.watch->position.within, "place");
    answer.position = (struct range_watch_position){.after = 9};
    answer.rows = rows_of("b");
    REPLY(sent, OK, .kind = RANGE_WATCH, .watch = &answer);
    cr_assert_eq(bytes, rows_of("ab").len);
    NOTHING_SENT();
    wire_pass(100 * MS);
    router_watch_turn(watch, wire.now_us);
    wire_step();
    cr_assert_eq(TAKE(1)->request.watch->position.after, 9);
    router_watch_free(watch);
}

/* ---- bytes ---- */

Test(router_export, rows_come_back_from_their_bytes_and_no_part_of_them_passes_for_one) {
    struct prng prng;
    struct buf bytes = {0};
    prng_init(&prng, 1);
    for (int i = 0; i < 300; i++) {
        struct range_export_row again, row = {.kind = (uint8_t)prng_below(&prng, 6)};
        row.key = wire_bytes('k', prng_between(&prng, 1, 9000));
        row.ts = prng_next(&prng) | 1;
        if (row.kind == RANGE_EXPORT_RECORD) row.id = wire_bytes('i', prng_between(&prng, 1, 65));
        row.value = wire_bytes('v', prng_between(&prng, 1, 9000));
        buf_clear(&bytes);
        range_export_row_encode(&bytes, &row);
        struct decoder in = decoder_make(slice_from_buf(&bytes));
        cr_assert(range_export_row_decode(&in, &again) && decoder_finished(&in));
        cr_assert(again.kind == row.kind && slice_equal(again.value, row.value));
        cr_assert_eq(range_export_row_compare(&again, &row), 0);
        in = decoder_make(slice_make(bytes.data, prng_between(&prng, 1, bytes.len - 1)));
        cr_assert(!range_export_row_decode(&in, &again) && in.failed);
    }
    buf_done(&bytes);
}
