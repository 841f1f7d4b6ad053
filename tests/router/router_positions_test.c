/* A watch in the router: where each piece goes on, when it asks, and what its owner hears. */
#include "router/watch.h"
#include "router/watching/watching.h"
#include "tests/range/harness/router_wire.h"

static struct owner {
    struct router_watch *watch;
    uint64_t due_us, progress, compacted;
    uint32_t events, reports;
    bool full, over;
} owner;

static void stop(void) {
    router_watch_free(owner.watch);
    owner = (struct owner){0};
    wire_done();
}

TestSuite(router_positions, .init = wire_start, .fini = stop);

static bool on_changed(void *ctx, const struct range_event *events, uint32_t count) {
    cr_assert(count > 0 && !owner.over);
    if (!owner.full) owner.events += count;
    return !owner.full;
}

static void on_progress(void *ctx, uint64_t version) {
    cr_assert(!owner.over && (owner.reports == 0 || version > owner.progress));
    owner.reports++;
    owner.progress = version;
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    cr_assert(!owner.over && why.len > 0);
    owner.over = true;
    owner.compacted = compacted;
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    cr_assert(!owner.over && at_us < owner.due_us);
    owner.due_us = at_us;
}

static void turn(void) {
    owner.due_us = UINT64_MAX;
    router_watch_turn(owner.watch, wire.now_us);
    wire_step();
}

/* Each two letters of `bounds` are an interval. Rounds are left to router_ordered_test.c. */
static void begin(const char *bounds, uint64_t after) {
    static const struct router_watch_events events = {
        .changed = on_changed, .progress = on_progress, .over = on_over, .wake_at = on_wake_at};
    struct router_interval intervals[4];
    uint32_t count = 0;
    for (; *bounds; bounds += 2)
        intervals[count++] =
            (struct router_interval){wire_bytes(bounds[0], 1), wire_bytes(bounds[1], 1)};
    owner.watch = router_watch_new(wire.router, intervals, count, after, true, &events, NULL);
    owner.watch->rounds.begun_us = 1;
    owner.watch->rounds.idle_us = owner.watch->rounds.shared_us = UINT64_MAX;
    turn();
}

#define ANSWER(sent, ...) \
    REPLY(sent, OK, .kind = RANGE_WATCH, .watch = &(struct range_watch_answer){__VA_ARGS__})

static void give_event(const struct sent *sent, uint64_t version) {
    const struct range_event event = {.key = sent->request.start, .version = version};
    ANSWER(sent, .position.after = version, .events = &event, .event_count = 1);
}

static struct sent *take_question(const char *bounds, struct range_watch_position expected) {
    struct sent *sent = TAKE(1);
    const struct range_watch_position *at = &sent->request.watch->position;
    cr_assert(slice_equal(sent->request.start, wire_bytes(bounds[0], 1)));
    cr_assert(slice_equal(sent->request.end, wire_bytes(bounds[1], 1)));
    cr_assert(at->after == expected.after && at->until == expected.until);
    cr_assert(slice_equal(at->key, expected.key) && at->key_after == expected.key_after);
    cr_assert(sent->request.watch->previous_values);
    return sent;
}

#define ASKED(bounds, ...) take_question(bounds, (struct range_watch_position){__VA_ARGS__})

Test(router_positions, an_interval_is_cut_where_ranges_end) {
    begin("hx", 10);
    struct sent *left = ASKED("hp", .after = 10), *right = ASKED("px", .after = 10);
    give_event(left, 20);
    ASKED("hp", .after = 20);
    cr_assert(owner.due_us <= wire.now_us);
    turn();
    cr_assert_eq(owner.progress, 10);
    give_event(right, 30);
    wire_pass(ROUTER_WATCH_PROGRESS_US);
    turn();
    cr_assert_eq(owner.progress, 20);
    cr_assert_eq(owner.events, 2);
}

Test(router_positions, a_split_divides_a_position_among_the_halves) {
    const struct range_watch_position cases[][3] = {
        /* the whole, the left, the right */
        {{10, 20, S("c"), 15}, {10, 20, S("c"), 15}, {10, 20, S("d"), 10}},
        {{10, 20, S("d"), 15}, {.after = 20}, {10, 20, S("d"), 15}},
        {{10, 20, S("e"), 15}, {.after = 20}, {10, 20, S("e"), 15}},
    };
    for (int i = 0; i < 3; i++) {
        stop();
        wire_start();
        begin("bf", 10);
        ANSWER(TAKE(1), .position = cases[i][0]);
        turn();
        REPLY(take_question("bf", cases[i][0]), STALE_EPOCH,
              .descriptor = wire_range(1, "", "d", 6), .sibling = wire_range(4, "d", "g", 6));
        struct sent *left = take_question("bd", cases[i][1]);
        cr_assert_eq(left->request.timeout_us, 1); /* the right half is not watched meanwhile */
        give_event(left, 30);
        ASKED("bd", .after = 30);
        cr_assert(owner.due_us <= wire.now_us);
        turn();
        take_question("df", cases[i][2]);
    }
}

Test(router_positions, a_question_owns_its_position) {
    char key[] = "q";
    const struct range_watch_question question = {.position = {10, 20, S(key), 15}};
    SUBMIT(.op = ROUTER_WATCH, .start = S("p"), .watch = &question);
    key[0] = 'z';
    REPLY(TAKE(1), NOT_LEADER, .leader_node = 2);
    struct sent *sent = TAKE(2);
    SAME(sent->request.watch->position.key, "q");
    give_event(sent, 20);
}

Test(router_positions, events_outside_the_piece_or_of_no_new_version_are_corrupt) {
    const struct range_event events[] = {{.key = S("a"), .version = 20},
                                         {.key = S("g"), .version = 20},
                                         {.key = S("c"), .version = 20, .previous_version = 20}};
    begin("bk", 10);
    struct sent *sent = TAKE(1);
    for (int i = 0; i < 3; i++) {
        const struct range_watch_answer answer = {.events = &events[i], .event_count = 1};
        cr_assert_eq(wire_try(sent, (struct range_reply){.kind = RANGE_WATCH, .watch = &answer}),
                     STATUS_CORRUPTION);
    }
}

Test(router_positions, a_quiet_range_is_asked_rarely_until_something_happens) {
    begin("bf", 10);
    for (int i = 0; i < 3; i++) {
        struct sent *sent = TAKE(1);
        cr_assert_eq(sent->request.timeout_us, i == 0 ? 1000 * MS : 16000 * MS);
        ANSWER(sent, .position.after = 10);
    }
    give_event(TAKE(1), 20);
    cr_assert_eq(TAKE(1)->request.timeout_us, 1000 * MS);
}

Test(router_positions, now_is_one_timestamp_for_all_pieces_and_the_first_progress) {
    begin("bfhk", RANGE_WATCH_FROM_NOW);
    struct sent *read = TAKE(1);
    NOTHING_SENT();
    cr_assert(read->request.kind == RANGE_SCAN && read->request.at == RANGE_AT_NOW);
    wire_ok(read);
    turn();
    cr_assert(owner.reports == 1 && owner.progress == wire.as_of);
    ASKED("bf", .after = wire.as_of);
    ASKED("hk", .after = wire.as_of);
}

Test(router_positions, progress_waits_for_every_piece_and_is_told_when_it_grows) {
    begin("bfhk", 10);
    struct sent *left = TAKE(1), *right = TAKE(1);
    cr_assert_eq(owner.reports, 0);
    give_event(left, 50);
    TAKE(1);
    turn();
    cr_assert(owner.reports == 1 && owner.progress == 10);
    for (int i = 0; i < 2; i++) {
        ANSWER(i == 0 ? right : TAKE(1), .position.after = 30);
        cr_assert_eq(owner.due_us, wire.now_us + ROUTER_WATCH_PROGRESS_US);
        wire_pass(ROUTER_WATCH_PROGRESS_US);
        turn();
        cr_assert(owner.reports == 2 && owner.progress == 30);
    }
}

Test(router_positions, events_without_room_come_again_after_the_hold) {
    begin("bf", 10);
    cr_assert_eq(owner.reports, 0);
    router_watch_hold(owner.watch, false);
    cr_assert_eq(owner.due_us, UINT64_MAX);
    owner.full = true;
    give_event(TAKE(1), 20);
    turn();
    NOTHING_SENT();
    router_watch_hold(owner.watch, true);
    cr_assert_eq(owner.due_us, UINT64_MAX);
    router_watch_hold(owner.watch, false);
    cr_assert(owner.due_us <= wire.now_us);
    turn();
    ASKED("bf", .after = 10);
}

Test(router_positions, failures_in_a_row_are_followed_by_growing_pauses) {
    begin("bf", 10);
    for (int round = 0; round < 2; round++) {
        for (uint64_t us = 2 * MS; us <= 8 * MS; us *= 2) {
            REPLY(TAKE(1), BUSY, .retry_after_us = 90000 * MS);
            uint64_t due_us = owner.due_us;
            cr_assert(due_us > wire.now_us + us / 2 && due_us <= wire.now_us + us + 1);
            turn();
            NOTHING_SENT();
            cr_assert_eq(owner.due_us, due_us);
            wire_pass(due_us - wire.now_us);
            turn();
        }
        ANSWER(TAKE(1), .position.after = 10);
        turn();
    }
}

Test(router_positions, a_timeout_is_followed_by_the_next_question_at_once) {
    begin("bf", 10);
    REPLY(TAKE(1), TIMEOUT);
    wire_pass(4000 * MS);
    cr_assert(owner.due_us <= wire.now_us);
    turn();
    ASKED("bf", .after = 10);
}

Test(router_positions, an_invalid_question_ends_the_watch) {
    begin("bf", 10);
    REPLY(TAKE(1), INVALID, .text = S("no"));
    cr_assert(owner.over && owner.compacted == 0);
}

/* Events of another range once came after the end, and that range was asked on. */
Test(router_positions, nothing_follows_the_end) {
    begin("bfhkqx", 10);
    give_event(TAKE(1), 20);
    ANSWER(TAKE(1), .compacted = true, .position.after = 15);
    cr_assert_eq(owner.compacted, 15);
    give_event(TAKE(1), 30);
    REPLY(TAKE(1), INVALID, .text = S("no"));
    turn();
    router_watch_hold(owner.watch, true);
    router_watch_hold(owner.watch, false);
    NOTHING_SENT();
}

Test(router_positions, answers_for_a_freed_watch_are_dropped) {
    begin("bfhk", 10);
    router_watch_free(owner.watch);
    owner.watch = NULL;
    give_event(TAKE(1), 20);
    give_event(TAKE(1), 20);
    cr_assert_eq(owner.events, 0);
    NOTHING_SENT();
}

Test(router_positions, a_piece_is_cut_once_and_keeps_its_position_while_held) {
    begin("bk", 10);
    struct sent *left = TAKE(1), *right = TAKE(1);
    give_event(left, 20);
    router_watch_hold(owner.watch, true);
    ANSWER(right, .position.after = 10);
    ANSWER(TAKE(1), .position = {20, 30, S("c"), 25});
    router_watch_hold(owner.watch, false);
    turn();
    ASKED("bg", 20, 30, S("c"), 25);
    ASKED("gk", .after = 10);
    NOTHING_SENT();
}

Test(router_positions, a_question_without_an_end_ends_with_its_range) {
    const struct range_watch_question question = {0};
    SUBMIT(.op = ROUTER_WATCH, .start = S("h"), .watch = &question);
    SAME(TAKE(1)->request.end, "p");
}
