/* The order of a feed's steps. The test plays placement, the range and the sink. */
#include "layers/backup/feed/feed.h"
#include "tests/range/harness/router_wire.h"

#define MARK_US (60 * MS)
#define MIB (1U << 20)

static struct {
    struct backup_feed_config config;
    struct backup_feed *feed;

    struct history_hold hold; /* exists once its generation is above 0 */
    struct buf note;
    enum status refusal;
    bool loses_moves, awaits_copies, forgets;
    struct control_request request;
    control_done_fn *reply;
    void *reply_ctx;

    const struct backup_feed_batch *batch; /* not acknowledged yet */
    backup_sink_cb *written;
    void *written_ctx;
} world;

static void call(struct backup_control *self, const struct control_request *request,
                 control_done_fn *done, void *ctx) {
    world.request = *request;
    world.reply = done;
    world.reply_ctx = ctx;
}

static void cancel_call(struct backup_control *self, void *ctx) {
    world.reply = NULL;
}

static void apply(const struct control_request *request) {
    struct history_hold *hold = &world.hold;
    const bool creates = request->op == CONTROL_ACQUIRE && hold->generation++ == 0;
    if ((creates || request->op == CONTROL_MOVE) && request->hold.note.len > 0)
        buf_assign(&world.note, request->hold.note);
    if (request->op == CONTROL_ACQUIRE) hold->owner = request->hold.owner;
    if (request->hold.ts > hold->ts) hold->ts = request->hold.ts;
    if (request->hold.progress_ts > 0) hold->progress_ts = request->hold.progress_ts;
    hold->note = slice_from_buf(&world.note);
}

static void serve_call(void) {
    control_done_fn *reply = world.reply;
    world.reply = NULL;
    enum status status = world.request.op == CONTROL_LIST ? STATUS_OK : world.refusal;
    if (world.loses_moves && world.request.op == CONTROL_MOVE) status = STATUS_TIMEOUT;
    if (world.forgets && world.request.op == CONTROL_MOVE) {
        world.forgets = false;
        world.hold.generation = 0;
        reply(world.reply_ctx,
              &(struct control_reply){.status = STATUS_NOT_FOUND, .dropped_ts = 1});
        return;
    }
    if (status == STATUS_OK) apply(&world.request);
    reply(world.reply_ctx, &(struct control_reply){.status = status,
                                                   .facts.now_ts = 20,
                                                   .hold_count = world.hold.generation > 0,
                                                   .holds = &world.hold,
                                                   .awaits_copies = world.awaits_copies});
}

static void write_batch(struct backup_sink *self, const struct backup_feed_batch *batch,
                        backup_sink_cb *cb, void *ctx) {
    cr_assert_null(world.batch);
    world.batch = batch;
    world.written = cb;
    world.written_ctx = ctx;
}

static void cancel_write(struct backup_sink *self) {
    world.batch = NULL;
}

static void pass(uint64_t us) {
    wire_pass(us);
    for (bool again = true; again;) {
        again = backup_feed_tick(world.feed, wire.now_us) <= wire.now_us || world.reply;
        wire_step();
        if (world.reply) serve_call();
    }
}

static void set_up(void) {
    static struct backup_control control = {call, cancel_call};
    static struct backup_sink sink = {write_batch, cancel_write};
    wire_start();
    world.hold = (struct history_hold){.name = S("feed/f"), .ts = 10};
    world.config = (struct backup_feed_config){.router = wire.router,
                                               .control = &control,
                                               .sink = &sink,
                                               .name = "f",
                                               .definition = {S("b"), S("here")},
                                               .mark_us = MARK_US,
                                               .retry_us = MS,
                                               .batch_bytes = 1};
}

static void tear_down(void) {
    backup_feed_free(world.feed);
    buf_done(&world.note);
    wire_done();
}

TestSuite(feed, .init = set_up, .fini = tear_down);

/* Kills the feed that runs. */
static void start(void) {
    backup_feed_free(world.feed);
    wire.taken = wire.sent_count;
    world.feed = backup_feed_new(&world.config);
    pass(0);
}

/* The next request of this kind, or NULL. */
static struct sent *asked(unsigned kind) {
    while (wire.taken < wire.sent_count) {
        struct sent *sent = wire.sent[wire.taken++];
        if (sent->request.kind == kind) return sent;
    }
    return NULL;
}

static void answer(struct range_watch_answer watch) {
    const struct sent *sent = asked(RANGE_WATCH);
    cr_assert_not_null(sent);
    REPLY(sent, OK, .kind = RANGE_WATCH, .watch = &watch);
    pass(MARK_US);
}

static void commit(uint64_t version) {
    const struct range_event event = {.key = S("b"), .version = version};
    answer(
        (struct range_watch_answer){.position.after = version, .events = &event, .event_count = 1});
}

static void complete(enum status status) {
    cr_assert_not_null(world.batch);
    world.batch = NULL;
    world.written(world.written_ctx, status, "broken");
    pass(0);
}

static void acknowledge(size_t count, uint64_t resolved_ts) {
    cr_assert_not_null(world.batch);
    cr_assert(world.batch->count == count && world.batch->resolved_ts == resolved_ts, "%zu, %lu",
              world.batch->count, world.batch->resolved_ts);
    complete(STATUS_OK);
}

static void start_following(void) {
    start();
    answer((struct range_watch_answer){.position.after = 10});
    acknowledge(0, 10);
}

static void expect_end(enum status status, const char *words) {
    const struct backup_feed_report report = backup_feed_report(world.feed);
    cr_assert(report.ended && report.status == status);
    cr_assert(words ? strstr(report.text, words) != NULL : report.text == NULL);
}

Test(feed, the_position_waits_for_the_sink) {
    start_following();
    commit(11);
    pass(2 * MARK_US);
    cr_assert_eq(world.hold.ts, 10);
    acknowledge(1, 11);
    cr_assert_eq(world.hold.ts, 11);
}

Test(feed, a_failed_write_is_read_again_by_the_next_run) {
    start_following();
    commit(11);
    complete(STATUS_NO_SPACE);
    pass(MARK_US);
    expect_end(STATUS_IO, "broken");
    start();
    cr_assert_eq(asked(RANGE_WATCH)->request.watch->position.after, 10);
}

Test(feed, a_slow_sink_stops_the_reading) {
    start_following();
    commit(11);
    commit(12);
    commit(13); /* it was asked for already, and finds no room */
    pass(MARK_US);
    cr_assert_null(asked(RANGE_WATCH));
    acknowledge(1, 11);
    acknowledge(1, 12);
    cr_assert_eq(asked(RANGE_WATCH)->request.watch->position.after, 12);
}

static void answer_scan(const char *from, const char *resume) {
    const struct sent *sent = asked(RANGE_SCAN);
    cr_assert(sent && sent->request.at == 10);
    SAME(sent->request.start, from);
    wire.as_of = 10;
    struct range_reply reply = wire_success(sent);
    struct range_row row = {.key = S(from), .version = 5};
    reply.rows = &row;
    reply.row_count = 1;
    reply.more = *resume;
    reply.resume = S(resume);
    wire_reply(sent, reply);
    pass(MARK_US);
}

Test(feed, a_scan_goes_on_until_all_of_it_is_delivered) {
    world.config.definition.scan = true;
    start();
    answer_scan("b", "b2");
    acknowledge(1, 0);
    pass(MARK_US);
    cr_assert_eq(world.hold.progress_ts, 0);
    start();
    answer_scan("b2", "");
    acknowledge(1, 10);
    start();
    cr_assert_null(asked(RANGE_SCAN));
}

Test(feed, a_scan_advances_though_a_page_takes_half_a_minute) {
    static uint64_t sent_us[WIRE_SENT_MAX];
    world.config.definition.scan = true;
    wire.as_of = 10;
    start();
    for (uint32_t seen = 0, steps = 0; !world.batch; steps++) {
        cr_assert_lt(steps, 3000);
        for (; seen < wire.sent_count; seen++)
            sent_us[seen] = wire.now_us;
        for (; wire.taken < seen && sent_us[wire.taken] + 30000 * MS <= wire.now_us; wire.taken++)
            wire_ok(wire.sent[wire.taken]);
        pass(100 * MS);
    }
    cr_assert_eq(world.batch->resolved_ts, 10);
}

static void deliver_first_page(void) {
    world.config.definition.scan = true;
    start();
    answer_scan("b", "b2");
    acknowledge(1, 0);
    pass(MARK_US);
}

Test(feed, a_scan_continues_behind_what_the_sink_has_acknowledged) {
    deliver_first_page();
    answer_scan("b2", "b3");
    pass(MARK_US);
    start();
    answer_scan("b2", "b3");
    cr_assert(world.batch->continues);
    backup_feed_stop(world.feed);
    acknowledge(1, 0);
    expect_end(STATUS_OK, NULL);
    start();
    answer_scan("b3", "");
    acknowledge(1, 10);
    struct backup_feed_definition stored;
    cr_assert(backup_feed_definition_decode(world.hold.note, &stored) && stored.scan_key.len == 0);
}

Test(feed, another_sink_gets_the_whole_scan_even_if_its_first_run_is_killed) {
    deliver_first_page();
    world.config.new_sink = world.loses_moves = true;
    start();
    cr_assert_null(asked(RANGE_SCAN));
    world.loses_moves = false;
    pass(MARK_US);
    pass(0);
    answer_scan("b", "b2");
    world.config.new_sink = false;
    deliver_first_page();
    world.config.sink_id = S("another cluster");
    deliver_first_page();
    world.config.definition.sink = S("there");
    deliver_first_page();
}

Test(feed, the_sinks_offset_outlasts_a_run_during_the_scan_and_after_it) {
    world.config.sink->offset = 7;
    deliver_first_page();
    start();
    answer_scan("b2", "");
    cr_assert_eq(world.batch->sink_offset, 7);
    world.config.sink->offset = 9;
    acknowledge(1, 10);
    start();
    commit(11);
    cr_assert_eq(world.batch->sink_offset, 9);
}

Test(feed, another_number_of_partitions_is_refused_during_the_scan_and_after_it) {
    world.config.partitions = 3;
    world.config.sink->offset = 7;
    deliver_first_page();
    world.config.partitions = 4;
    start();
    expect_end(STATUS_INVALID, "from 3 to 4");
    world.config.partitions = 3;
    start();
    answer_scan("b2", "");
    cr_assert_eq(world.batch->sink_offset, 7);
    acknowledge(1, 10);
    world.config.partitions = 4;
    start();
    expect_end(STATUS_INVALID, "from 3 to 4");
}

/* As for a feed of release 0.7.0. */
Test(feed, a_sink_without_a_stored_offset_has_at_least_a_mark) {
    start_following();
    start();
    commit(11);
    cr_assert_eq(world.batch->sink_offset, 1);
}

Test(feed, a_sink_that_has_lost_changes_stays_lost_until_it_is_called_new) {
    world.config.sink->offset = 7;
    start_following();
    commit(11);
    complete(STATUS_COMPACTED);
    pass(0);
    expect_end(STATUS_IO, "broken");
    cr_assert_eq(world.hold.ts, 10);
    start();
    commit(11);
    cr_assert_eq(world.batch->sink_offset, BACKUP_SINK_LOST);
    world.config.new_sink = true;
    start();
    commit(11);
    cr_assert_eq(world.batch->sink_offset, 0);
}

/* One event of the transaction at version 12, which has `count` of them. */
static void answer_large(size_t number, size_t count) {
    const struct range_event event = {
        .key = wire_bytes('b', number), .version = 12, .value = wire_bytes('v', MIB)};
    struct range_watch_answer part = {.position.after = 12, .events = &event, .event_count = 1};
    if (number < count) part.position = (struct range_watch_position){11, 12, event.key, 12};
    answer(part);
}

#define LARGE_COUNT (ROUTER_WATCH_TRANSACTION_BYTES_MAX / MIB + 2)

static void deliver_all_parts_but_the_last(void) {
    const size_t count = LARGE_COUNT;
    world.config.definition.ordered = world.config.eager = true;
    start();
    answer((struct range_watch_answer){.position.after = 10});
    for (size_t i = 1; i <= count - 2; i++)
        answer_large(i, count);
    for (size_t i = 1; i < count; i++) {
        answer_large(i, count);
        if (i == 1) acknowledge(0, 10); /* the sink was too slow for the mark at 11 */
        acknowledge(1, 0);
    }
    cr_assert_eq(world.hold.ts, 10);
}

Test(feed, a_transaction_beyond_all_bounds_takes_batches_with_no_mark_between) {
    deliver_all_parts_but_the_last();
    answer_large(LARGE_COUNT, LARGE_COUNT);
    cr_assert_eq(world.batch->count, 1);
    complete(STATUS_OK);
    commit(13);
    if (world.batch->count == 0) acknowledge(0, 12);
    acknowledge(1, 13);
}

Test(feed, stopping_waits_for_the_last_part_of_a_transaction) {
    deliver_all_parts_but_the_last();
    backup_feed_stop(world.feed);
    pass(MARK_US);
    answer_large(LARGE_COUNT, LARGE_COUNT);
    cr_assert_not(backup_feed_report(world.feed).ended);
    while (world.batch)
        complete(STATUS_OK);
    expect_end(STATUS_OK, NULL);
    cr_assert_eq(world.hold.ts, 12);
}

Test(feed, a_transaction_that_comes_in_parts_stays_in_one_batch) {
    world.config.definition.ordered = world.config.eager = true;
    start_following();
    for (size_t i = 1; i <= 5; i++) {
        const struct range_event event = {
            .key = wire_bytes('b', i), .version = 11, .value = wire_bytes('v', MIB)};
        struct range_watch_answer part = {.position.after = 11, .events = &event, .event_count = 1};
        if (i < 5) part.position = (struct range_watch_position){10, 11, event.key, 11};
        answer(part);
    }
    acknowledge(5, 11);
}

Test(feed, stopping_waits_until_placement_has_the_last_mark) {
    start_following();
    commit(11);
    backup_feed_stop(world.feed);
    world.refusal = STATUS_UNAVAILABLE;
    acknowledge(1, 11);
    cr_assert_not(backup_feed_report(world.feed).ended);
    world.refusal = STATUS_OK;
    pass(MS);
    expect_end(STATUS_OK, NULL);
    cr_assert_eq(world.hold.ts, 11);
}

Test(feed, a_takeover_is_noticed_while_the_sink_hangs) {
    start_following();
    commit(11);
    world.refusal = STATUS_MISMATCH;
    pass(MARK_US);
    expect_end(STATUS_MISMATCH, "taken over");
}

/* A restored placement would not know it, and its next run would begin at the present. */
Test(feed, a_new_one_waits_until_the_nodes_know_it) {
    world.awaits_copies = true;
    start();
    pass(4 * MARK_US);
    cr_assert_not(backup_feed_report(world.feed).started);
    world.awaits_copies = false;
    pass(4 * MARK_US);
    cr_assert(backup_feed_report(world.feed).started);
}

/* An earlier run may have delivered a part of the scan, or changes without a mark. */
Test(feed, only_the_run_that_created_it_takes_a_forgotten_hold_again) {
    world.forgets = true;
    start();
    pass(4 * MARK_US);
    cr_assert(backup_feed_report(world.feed).started);
    world.forgets = true;
    start();
    pass(4 * MARK_US);
    expect_end(STATUS_NOT_FOUND, "was dropped");
}

/* As after an unsafe recovery that was given up. */
Test(feed, one_that_is_wrongly_marked_as_broken_goes_on_and_loses_the_mark) {
    struct backup_feed_definition marked = world.config.definition;
    world.hold.kind = HISTORY_HOLD_FEED;
    start_following();
    backup_feed_definition_break(&marked);
    buf_clear(&world.note);
    backup_feed_definition_encode(&world.note, &marked);
    world.hold.note = slice_from_buf(&world.note);
    cr_assert(history_hold_is_broken_feed(&world.hold));
    start_following();
    pass(2 * MARK_US);
    cr_assert_not(history_hold_is_broken_feed(&world.hold));
}

Test(feed, one_whose_history_is_gone_does_not_begin_anew) {
    start_following();
    world.refusal = STATUS_COMPACTED;
    start();
    expect_end(STATUS_COMPACTED, "flotilla feed drop f");
    cr_assert_null(world.batch);
}

Test(feed, another_definition_is_refused_before_the_hold_is_taken) {
    start_following();
    world.config.definition.prefix = S("c");
    start();
    expect_end(STATUS_INVALID, "--prefix \"b\"");
    world.config.definition = (struct backup_feed_definition){S("b"), S("there")};
    start();
    expect_end(STATUS_INVALID, "--new-sink");
    cr_assert_eq(world.hold.generation, 1);
}

/* Release 019a49df continues a feed only if its note has not changed. */
Test(feed, a_sinks_id_is_adopted_and_leaves_the_note_as_it_was) {
    start_following();
    struct buf note = buf_from_slice(world.hold.note);
    world.config.sink_id = S("first");
    for (int i = 0; i < 2; i++) {
        const uint64_t previous = world.hold.owner;
        start_following();
        pass(MARK_US);
        cr_assert_neq(world.hold.owner, previous);
    }
    cr_assert(slice_equal(world.hold.note, slice_from_buf(&note)));
    buf_done(&note);
    world.config.sink_id = S("second");
    start();
    expect_end(STATUS_INVALID, "in another cluster");
}

Test(feed, a_sinks_id_outlasts_a_move_that_delivered_nothing) {
    struct backup_feed_config config = world.config;
    world.config.sink_id = S("first");
    start_following();
    world.config = config;
    world.config.definition.sink = S("there");
    world.config.new_sink = true;
    start();
    config.sink_id = S("second");
    world.config = config;
    start();
    expect_end(STATUS_INVALID, "in another cluster");
}
