/* Ordered watches and rounds in the router: what is held back, for how long, and in what room. */
#include "router/watch.h"
#include "tests/range/harness/router_wire.h"

#define MIB (1U << 20)

static struct owner {
    struct router_watch *watch;
    uint64_t due_us, progress;
    struct buf told; /* key and version of each event, and <progress> behind each batch */
    size_t held_bytes, room_bytes;
    bool full, over;
} owner;

static void stop(void) {
    router_watch_free(owner.watch);
    buf_done(&owner.told);
    wire_done();
}

TestSuite(router_ordered, .init = wire_start, .fini = stop);

static bool on_committed(void *ctx, const struct range_event *events, uint32_t count,
                         uint64_t progress) {
    if (owner.full) return false;
    for (uint32_t i = 0; i < count; i++)
        buf_printf(&owner.told, "%c%lu ", events[i].key.data[0], events[i].version);
    buf_printf(&owner.told, "<%lu> ", progress);
    if (progress > 0) owner.progress = progress;
    return true;
}

static size_t on_holds(void *ctx, size_t bytes) {
    owner.held_bytes = bytes;
    return owner.room_bytes;
}

static void on_progress(void *ctx, uint64_t version) {
    cr_assert_gt(version, owner.progress);
    owner.progress = version;
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    cr_assert(compacted == 0 && why.len > 0);
    owner.over = true;
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    owner.due_us = at_us;
}

static void run_turns(void) {
    while (owner.due_us <= wire.now_us) {
        owner.due_us = UINT64_MAX;
        router_watch_turn(owner.watch, wire.now_us);
        wire_step();
    }
}

static void pass(uint64_t us) {
    run_turns();
    wire_pass(us);
    run_turns();
}

static const struct router_watch_events events = {.committed = on_committed,
                                                  .holds = on_holds,
                                                  .progress = on_progress,
                                                  .over = on_over,
                                                  .wake_at = on_wake_at};

/* Of the keys from "b" to `end`, after version 10. */
static void begin(const char *end) {
    owner.room_bytes = SIZE_MAX;
    owner.watch = router_watch_new(wire.router, &(struct router_interval){S("b"), S(end)}, 1, 10,
                                   false, &events, NULL);
    router_watch_set_ordered(owner.watch, 0);
    run_turns();
}

/* Each two characters of `list` are an event: its key, and the last digit of a version 1x. */
static void answer(const struct sent *sent, const char *list, uint64_t after, size_t value_bytes) {
    struct range_event told[8];
    uint32_t count = 0;
    for (; *list; list += 2)
        told[count++] = (struct range_event){.key = wire_bytes(list[0], 1),
                                             .version = 10 + (uint64_t)(list[1] - '0'),
                                             .value = wire_bytes('v', value_bytes)};
    const struct range_watch_answer watch = {
        .position.after = after, .events = told, .event_count = count};
    REPLY(sent, OK, .kind = RANGE_WATCH, .watch = &watch);
    run_turns();
}

static void close_all(const struct sent *sent, struct range_close_result result) {
    const struct range_close_result results[] = {result, result, result};
    cr_assert_eq(sent->request.kind, RANGE_CLOSE);
    const struct range_close_reply reply = {.count = sent->request.close->count,
                                            .results = results};
    REPLY(sent, OK, .kind = RANGE_CLOSE, .close = &reply);
    run_turns();
}

static void expect_told(const char *expected) {
    cr_assert_str_eq(buf_text(&owner.told), expected, "%s", buf_text(&owner.told));
    buf_clear(&owner.told);
}

Test(router_ordered, events_wait_for_the_other_ranges_which_one_request_closes) {
    begin("x");
    struct sent *left = TAKE(1), *middle = TAKE(1), *right = TAKE(1);
    answer(left, "c5b5c2", 15, 1);
    TAKE(1);
    expect_told("");
    pass(ROUTER_WATCH_ROUND_US_MIN);
    struct sent *close = TAKE(1);
    const struct range_close_request *request = close->request.close;
    cr_assert(request->least == 15 && request->count == 2);
    cr_assert_eq(request->questions[0].call_id, middle->request.call_id);
    cr_assert_eq(request->questions[1].call_id, right->request.call_id);
    close_all(close, (struct range_close_result){.closed = 14});
    expect_told("c12 <14> ");
    answer(right, "q5", 16, 1);
    answer(middle, "", 17, 1);
    expect_told("b15 c15 q15 <15> ");
    cr_assert_eq(owner.held_bytes, 0);
}

/* The ranges 2 and 3 are led by the nodes 2 and 3, and an event of range 1 waits for them. Both
 * claim in term 4. Node 2 witnesses range 3 in that term, and node 3 says `other` of range 2. */
static void witness(struct range_close_standing other) {
    wire_restart_empty((struct router_config){0});
    wire_map(wire_range(1, "", "g", 6), 1);
    wire_map(wire_range(2, "g", "p", 6), 2);
    wire_map(wire_range(3, "p", "", 6), 3);
    begin("x");
    struct sent *left = TAKE(1);
    TAKE(2);
    TAKE(3);
    answer(left, "c5", 15, 1);
    TAKE(1);
    pass(ROUTER_WATCH_ROUND_US_MIN);
    struct range_close_standing standings[] = {{4, 5, 3}, {4, 5, 3}};
    const struct range_close_result claim = {.closed = 10, .claims = true};
    const struct range_close_reply reply = {1, &claim, 2, standings};
    for (uint64_t node = 2; node <= 3; node++) {
        expect_told("");
        const struct sent *close = TAKE(node);
        cr_assert(close->request.close->issued && close->request.close->witnessed_count == 2);
        cr_assert_eq(close->request.close->witnessed[1], 3);
        REPLY(close, OK, .kind = RANGE_CLOSE, .close = &reply);
        run_turns();
        standings[0] = other;
    }
}

static void expect_round_with_probes(void) {
    expect_told("");
    pass(ROUTER_WATCH_ROUND_US_MIN);
    const struct sent *close = TAKE(2);
    NOTHING_SENT();
    cr_assert_eq(close->request.close->witnessed_count, 0);
    close_all(close, (struct range_close_result){.closed = 15});
    expect_told("c15 <15> ");
}

Test(router_ordered, the_nodes_of_a_round_witness_for_each_other) {
    witness((struct range_close_standing){3, 5, 3});
    expect_told("c15 <15> ");
}

Test(router_ordered, a_witness_in_a_higher_term_does_not_count) {
    witness((struct range_close_standing){5, 5, 3});
    expect_round_with_probes();
}

Test(router_ordered, a_witness_of_another_configuration_does_not_count) {
    witness((struct range_close_standing){4, 4, 3});
    expect_round_with_probes();
}

Test(router_ordered, a_node_without_the_replica_is_no_witness) {
    witness((struct range_close_standing){0});
    expect_round_with_probes();
}

Test(router_ordered, only_a_transaction_beyond_a_message_is_cut) {
    begin("k");
    struct sent *left = TAKE(1), *right = TAKE(1);
    answer(left, "b1b2", 12, MIB);
    answer(TAKE(1), "c3d3", 19, MIB);
    owner.full = true;
    answer(right, "h2h3", 19, MIB);
    owner.full = false;
    router_watch_hold(owner.watch, false);
    run_turns();
    expect_told("b11 <11> b12 h12 <12> c13 d13 <0> h13 <19> ");
}

Test(router_ordered, what_has_no_room_is_fetched_again) {
    begin("k");
    owner.room_bytes = 5000;
    struct sent *left = TAKE(1), *right = TAKE(1);
    answer(left, "b1b2b3c2c4c5", 19, 1000);
    cr_assert_leq(owner.held_bytes, 2500);
    NOTHING_SENT();
    answer(right, "h1h3", 19, 1);
    expect_told("b11 h11 <11> ");
    left = TAKE(1);
    right = TAKE(1);
    cr_assert(left->request.watch->position.after == 11 &&
              right->request.watch->position.after == 11);
    answer(left, "b2c2b3", 13, 1000);
    answer(right, "h3", 19, 1);
    expect_told("b12 c12 b13 h13 <13> ");
}

Test(router_ordered, a_transaction_beyond_all_bounds_is_told_in_parts_by_key) {
    begin("k");
    owner.room_bytes = 2500;
    router_watch_set_transaction_bytes_max(owner.watch, 2500);
    struct sent *left = TAKE(1);
    answer(TAKE(1), "h5", 19, 1000);
    TAKE(1); /* it is withdrawn */
    answer(left, "b5c5d5", 19, 1000);
    expect_told("");
    answer(TAKE(1), "b5c5d5", 15, 1000);
    expect_told("b15 c15 <0> ");
    answer(TAKE(1), "h5", 15, 1000);
    expect_told("d15 <0> h15 <15> ");
    cr_assert(!owner.over && owner.held_bytes == 0);
}

Test(router_ordered, ranges_of_another_worker_get_a_request_of_their_own) {
    begin("k");
    TAKE(1);
    TAKE(1);
    pass(ROUTER_WATCH_IDLE_US);
    const struct range_close_result results[] = {{.closed = 20}, {.worker = 1, .elsewhere = true}};
    REPLY(TAKE(1), OK, .kind = RANGE_CLOSE,
          .close = &(struct range_close_reply){.count = 2, .results = results});
    run_turns();
    close_all(TAKE(1), (struct range_close_result){.closed = 21});
    close_all(TAKE(1), (struct range_close_result){.closed = 22, .worker = 1});
    pass(ROUTER_WATCH_PROGRESS_US);
    cr_assert_eq(owner.progress, 21);
}

Test(router_ordered, idle_watches_share_a_budget_unless_they_are_hurried) {
    begin("c");
    TAKE(1);
    wire.router->watching.watch_count += 5000;
    pass(ROUTER_WATCH_IDLE_US);
    close_all(TAKE(1), (struct range_close_result){.closed = 20});
    pass(3000 * MS);
    NOTHING_SENT();
    router_watch_hurry(owner.watch, 30);
    run_turns();
    close_all(TAKE(1), (struct range_close_result){.closed = 30});
    cr_assert_eq(owner.progress, 30);
}

Test(router_ordered, a_silent_node_has_its_questions_asked_elsewhere) {
    begin("c");
    TAKE(1);
    pass(ROUTER_WATCH_IDLE_US);
    cr_assert_eq(TAKE(1)->request.kind, RANGE_CLOSE);
    pass(2 * (uint64_t)ROUTER_ATTEMPT_TIMEOUT_US_DEFAULT);
    cr_assert_eq(TAKE(2)->request.kind, RANGE_WATCH);
}

Test(router_ordered, a_round_brings_the_version_of_an_event) {
    begin("k");
    struct sent *left = TAKE(1);
    TAKE(1);
    answer(left, "c5", 15, 1);
    TAKE(1);
    pass(ROUTER_WATCH_ROUND_US_MIN);
    struct sent *close = TAKE(1);
    cr_assert(close->request.close->issued && close->request.close->least == 15);
    close_all(close, (struct range_close_result){.closed = 15});
    expect_told("c15 <15> ");
}

/* The owner may wait for a time that has yet to come. */
Test(router_ordered, a_round_brings_no_version_that_the_owner_has_named) {
    begin("c");
    TAKE(1);
    router_watch_hurry(owner.watch, 30);
    pass(ROUTER_WATCH_ROUND_US_MIN);
    const struct range_close_request *close = TAKE(1)->request.close;
    cr_assert(close->least == 30 && !close->issued);
}

static void ignore_progress(void *ctx, uint64_t version) {}
static void ignore_wake(void *ctx, uint64_t at_us) {}

/* Returns how many requests the watch sends in a turn. */
static uint32_t turn_of(struct router_watch *watch) {
    uint32_t before = wire.sent_count;
    router_watch_turn(watch, wire.now_us);
    wire_step();
    return wire.sent_count - before;
}

Test(router_ordered, wide_rounds_of_all_watches_keep_one_pace_and_narrow_ones_do_not_wait) {
    static const struct router_watch_events mute = {.progress = ignore_progress,
                                                    .wake_at = ignore_wake};
    static const char *const bounds[] = {"a", "b", "c", "d", "e"};
    enum { FIRST, JOINS, WAITS, WAITS_TOO, NARROW, WATCHES };
    struct router_watch *watches[WATCHES];
    for (uint64_t node = 1; node <= WIRE_NODES; node++) {
        struct range_descriptor *range = wire_range(10 + node, bounds[node - 1], bounds[node], 9);
        range->replicas[0].node_id = node == WIRE_NODES ? node : 1;
        wire_map(range, node);
    }
    for (uint32_t i = 0; i < WATCHES; i++) {
        const struct router_interval interval = {S("a"), S(i == NARROW ? "d" : "e")};
        watches[i] = router_watch_new(wire.router, &interval, 1, 10, false, &mute, NULL);
        cr_assert_eq(turn_of(watches[i]), i == NARROW ? 3 : 4);
        router_watch_hurry(watches[i], 30);
    }
    wire_pass(ROUTER_WATCH_ROUND_US_MIN);
    cr_assert(turn_of(watches[FIRST]) == 4 && turn_of(watches[JOINS]) == 4);
    wire_pass(ROUTER_WATCH_JOIN_US);
    cr_assert(turn_of(watches[WAITS]) == 0 && turn_of(watches[WAITS_TOO]) == 0);
    cr_assert_eq(turn_of(watches[NARROW]), 3);
    wire_pass(ROUTER_WATCH_NODE_COST_US - ROUTER_WATCH_JOIN_US);
    cr_assert_eq(turn_of(watches[WAITS]), 4);
    wire_pass(ROUTER_WATCH_JOIN_US);
    cr_assert_eq(turn_of(watches[WAITS_TOO]), 4, "a watch that comes late does not wait twice");
    for (uint32_t i = 0; i < WATCHES; i++)
        router_watch_free(watches[i]);
}

Test(router_ordered, only_an_idle_watch_leaves_a_long_question_at_its_node) {
    begin("c");
    struct sent *question = TAKE(1);
    pass(ROUTER_WATCH_IDLE_US);
    close_all(TAKE(1), (struct range_close_result){.closed = 11});
    answer(question, "", 12, 0);
    question = TAKE(1);
    cr_assert_eq(question->request.timeout_us, ROUTER_WATCH_WAIT_US_MAX);
    answer(question, "b3", 13, 1);
    cr_assert_eq(TAKE(1)->request.timeout_us, ROUTER_WATCH_WAIT_US_MIN);
}

/* Rounds pass over a scan, so only its deadline shows that the node has fallen silent. */
Test(router_ordered, a_scan_without_events_is_not_idle) {
    begin("c");
    struct sent *question = TAKE(1);
    pass(ROUTER_WATCH_IDLE_US);
    close_all(TAKE(1), (struct range_close_result){.closed = 11});
    const struct range_watch_answer page = {
        .position = {.after = 11, .until = 19, .key = S("bb"), .key_after = 11}};
    REPLY(question, OK, .kind = RANGE_WATCH, .watch = &page);
    run_turns();
    cr_assert_eq(TAKE(1)->request.timeout_us, ROUTER_WATCH_WAIT_US_MIN);
    pass(ROUTER_WATCH_WAIT_US_MIN + ROUTER_WATCH_MARGIN_US);
    cr_assert_eq(TAKE(2)->request.kind, RANGE_WATCH);
}

/* Node 1 leads, and has an event for every question. Its answers arrive in order, each after
 * `distance_us`, and one with an event occupies the link for `transfer_us` before. */
static struct slow_link {
    uint64_t distance_us, transfer_us, free_us;
    uint64_t arrival_us[WIRE_SENT_MAX]; /* of each request's answer; 0: it has come */
    uint32_t transfers;
} slow;

static bool asks_for_events(const struct sent *sent) {
    return sent->node_id == 1 && sent->request.kind == RANGE_WATCH &&
           sent->request.watch->position.after != RANGE_WATCH_FROM_NOW;
}

static void answer_slowly(const struct sent *sent) {
    if (sent->node_id != 1) {
        REPLY(sent, NOT_LEADER, .leader_node = 1);
    } else if (sent->request.kind == RANGE_CLOSE) {
        close_all(sent, (struct range_close_result){0});
    } else if (asks_for_events(sent)) {
        uint64_t version = sent->request.watch->position.after + 1;
        answer(sent, (char[]){'b', (char)('0' + version - 10), 0}, version, 1);
    } else if (sent->request.kind == RANGE_WATCH) {
        answer(sent, "", 99, 0);
    } else {
        wire_ok(sent);
    }
}

static void run_slow_link(uint64_t progress) {
    const uint64_t end_us = wire.now_us + 30 * (slow.distance_us + slow.transfer_us);
    while (owner.progress < progress) {
        cr_assert_lt(wire.now_us, end_us, "the watch is stuck at %lu", owner.progress);
        for (; wire.taken < wire.sent_count; wire.taken++) {
            const struct sent *sent = wire.sent[wire.taken];
            if (slow.free_us < wire.now_us) slow.free_us = wire.now_us;
            if (asks_for_events(sent)) slow.free_us += slow.transfer_us;
            slow.transfers += asks_for_events(sent);
            slow.arrival_us[wire.taken] =
                (sent->node_id == 1 ? slow.free_us : wire.now_us) + slow.distance_us;
        }
        pass(50 * MS);
        for (uint32_t i = 0; i < wire.taken; i++) {
            if (slow.arrival_us[i] == 0 || slow.arrival_us[i] > wire.now_us) continue;
            slow.arrival_us[i] = 0;
            answer_slowly(wire.sent[i]);
        }
    }
}

/* Once it has an answer, it knows how long they take, and asks for nothing twice. */
static void expect_all_events(void) {
    begin("c");
    run_slow_link(11);
    uint32_t transfers = slow.transfers;
    cr_assert_leq(transfers, 8);
    run_slow_link(15);
    cr_assert_leq(slow.transfers, transfers + 5);
    expect_told("b11 <11> b12 <12> b13 <13> b14 <14> b15 <15> ");
}

Test(router_ordered, a_watch_advances_though_its_events_take_a_minute) {
    slow.transfer_us = 60000 * MS;
    expect_all_events();
}

Test(router_ordered, a_watch_advances_though_every_answer_takes_seconds) {
    slow.distance_us = 7000 * MS;
    expect_all_events();
}

Test(router_ordered, a_watch_from_now_begins_though_every_answer_takes_seconds) {
    slow.distance_us = 7000 * MS;
    owner.watch = router_watch_new(wire.router, &(struct router_interval){S("b"), S("c")}, 1,
                                   RANGE_WATCH_FROM_NOW, false, &events, NULL);
    router_watch_set_ordered(owner.watch, 0);
    wire.as_of = 12;
    run_slow_link(12);
}

/* A node would close the probe, which knows nothing of the events since the piece's position. */
Test(router_ordered, a_probe_neither_moves_a_watch_nor_joins_a_round) {
    begin("c");
    REPLY(TAKE(1), NOT_LEADER);
    const struct sent *probe = TAKE(2);
    cr_assert_eq(probe->request.watch->position.after, RANGE_WATCH_FROM_NOW);
    router_watch_hurry(owner.watch, 30);
    pass(ROUTER_SEARCH_PATIENCE_US / 2);
    NOTHING_SENT();
    answer(probe, "", 99, 0);
    cr_assert_eq(TAKE(2)->request.watch->position.after, 10);
    cr_assert_eq(owner.progress, 0);
}

Test(router_ordered, pieces_of_merged_ranges_become_one_when_their_positions_agree) {
    begin("x");
    struct sent *questions[3];
    for (size_t i = 0; i < 3; i++)
        questions[i] = TAKE(1);
    wire_map(wire_range(1, "", "", 7), 1);
    for (size_t i = 0; i < 3; i++)
        answer(questions[i], "", 11 + i, 0);
    for (size_t i = 0; i < 3; i++)
        cr_assert_eq(TAKE(1)->request.range_id, 1);
    pass(ROUTER_WATCH_IDLE_US);
    cr_assert_eq(router_watch_piece_count(owner.watch), 3);
    close_all(TAKE(1), (struct range_close_result){.closed = 14});
    cr_assert_eq(router_watch_piece_count(owner.watch), 1);
    struct sent *question = TAKE(1);
    NOTHING_SENT();
    SAME(question->request.start, "b");
    SAME(question->request.end, "x");
    cr_assert_eq(question->request.watch->position.after, 14);
    answer(question, "q5", 15, 1);
    expect_told("q15 <15> ");
}

Test(router_ordered, a_watch_neither_needs_nor_takes_the_places_of_requests) {
    wire.router->config.outstanding_max = 1;
    wire.router->config.outstanding_bytes_max = 1;
    begin("x");
    for (int i = 0; i < 3; i++)
        cr_assert_eq(TAKE(1)->request.kind, RANGE_WATCH);
    pass(ROUTER_WATCH_IDLE_US);
    struct sent *close = TAKE(1);
    cr_assert(!wire_get("a")->done);
    cr_assert_eq(TAKE(1)->request.kind, RANGE_GET);
    close_all(close, (struct range_close_result){.closed = 20});
    pass(ROUTER_WATCH_IDLE_US); /* the get has filled the router */
    close_all(TAKE(1), (struct range_close_result){.closed = 21});
    pass(ROUTER_WATCH_PROGRESS_US);
    cr_assert_eq(owner.progress, 21);
}
