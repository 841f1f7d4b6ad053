/* What a range answers a watch, position by position, and the effects that it answers from. */
#include "tests/range/harness/solo.h"
#include "txn/locks/locks.h"

SOLO_SUITE(range_watching);

static const struct range_reply *watch_from(struct range_watch_position position,
                                            uint64_t timeout_us) {
    struct range_watch_question question = {.position = position, .previous_values = true};
    struct range_request request = solo_watch("a", "f", 0);
    request.watch = &question;
    request.timeout_us = timeout_us;
    return solo_ask(request);
}

static const struct range_reply *watch_after(uint64_t after, uint64_t timeout_us) {
    return watch_from((struct range_watch_position){.after = after}, timeout_us);
}

/* `keys`: the first letter of each event's. */
static void expect_events(const struct range_reply *reply, const char *keys, uint64_t after) {
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert_eq(reply->watch->event_count, strlen(keys), "%u events, not %s",
                 reply->watch->event_count, keys);
    for (uint32_t i = 0; i < reply->watch->event_count; i++)
        cr_assert_eq(reply->watch->events[i].key.data[0], keys[i]);
    cr_assert(!reply->watch->compacted && reply->watch->position.until == 0);
    cr_assert_eq(reply->watch->position.after, after);
}

/* One command that puts a key for each letter. */
static uint64_t put_letters(const char *letters, const char *value) {
    struct txn_op ops[16];
    uint32_t count = (uint32_t)strlen(letters);
    for (uint32_t i = 0; i < count; i++)
        ops[i] = (struct txn_op){
            .kind = TXN_OP_PUT, .key = slice_make(letters + i, 1), .value = slice_from_text(value)};
    return solo_write(solo_command((struct txn_command){.op_count = count, .ops = ops}));
}

Test(range_watching, events_come_in_order_of_time_or_else_key_by_key) {
    solo_start();
    uint64_t before = put_letters("e", "1");
    expect_events(watch_after(RANGE_WATCH_FROM_NOW, 0), "", before);
    put_letters("dcd", "1");
    solo_write(solo_put("b", NULL));
    uint64_t last = put_letters("fa0", "1");
    expect_events(watch_after(before, 0), "cda", last);
    range_effects_forget(solo_replica(SOLO_LEFT));
    expect_events(watch_after(before, 0), "acd", last);
    SOLO_EXPECT(watch_after(last, 0), SOLO_WAITS);
}

Test(range_watching, an_event_has_the_version_before_and_its_value_on_request) {
    solo_start();
    uint64_t first = put_letters("a", "old"), second = put_letters("a", "new"),
             third = solo_write(solo_put("a", NULL));
    uint64_t last = solo_write(solo_put("a", NULL));
    for (uint32_t i = 0; i < 2; i++) {
        const struct range_reply *reply = watch_after(first, 0);
        expect_events(reply, "aa", last);
        const struct range_event *put = &reply->watch->events[0], *deletion = put + 1;
        cr_assert(put->version == second && put->previous_version == first && !put->deleted);
        cr_assert(slice_equal(put->value, SLICE_LITERAL("new")) &&
                  slice_equal(put->previous_value, SLICE_LITERAL("old")));
        cr_assert(deletion->version == third && deletion->previous_version == second &&
                  deletion->deleted);
        cr_assert_eq(solo_ask(solo_watch("a", "b", first))->watch->events[0].previous_value.len, 0);
        range_effects_forget(solo_replica(SOLO_LEFT));
    }
}

Test(range_watching, a_watch_sleeps_through_what_is_none_of_its_business) {
    solo_start();
    const struct range_reply *reply = watch_after(0, 0);
    put_letters("f", "1");
    solo_safe_point(SOLO_LEFT, solo_write(solo_put("a", NULL)));
    SOLO_EXPECT(reply, SOLO_WAITS);
    range_effects_forget(solo_replica(SOLO_LEFT));
    put_letters("f", "1");
    uint64_t locked = solo_write(solo_lock("b")), last = locked + 1;
    SOLO_EXPECT(reply, SOLO_WAITS);
    solo_write(solo_release("b", locked));
    expect_events(reply, "b", last);
}

Test(range_watching, a_position_ahead_of_the_replica_waits_for_it) {
    solo_start();
    uint64_t last = put_letters("a", "1");
    struct range_watch_position midway = {
        .after = 1, .until = last + 2, .key = SLICE_LITERAL("b"), .key_after = 1};
    const struct range_reply *ahead = watch_after(last + 1, 0), *scanning = watch_from(midway, 0);
    put_letters("b", "1");
    SOLO_EXPECT(ahead, SOLO_WAITS);
    SOLO_EXPECT(scanning, SOLO_WAITS);
    put_letters("c", "1");
    expect_events(ahead, "c", last + 2);
    expect_events(scanning, "bc", last + 2);
    midway.until = UINT64_MAX / 2;
    scanning = watch_from(midway, SOLO_TICK_US);
    ahead = watch_after(midway.until, SOLO_TICK_US);
    solo_run_us(2 * SOLO_TICK_US);
    SOLO_EXPECT(ahead, RANGE_REPLY_INVALID); /* the oracle has not given that timestamp out */
    SOLO_EXPECT(scanning, RANGE_REPLY_OK);
    cr_assert(scanning->watch->position.after == 1 &&
              scanning->watch->position.until == midway.until);
}

Test(range_watching, what_lies_at_or_below_the_safe_point_is_compacted) {
    solo_start();
    uint64_t first = put_letters("a", "1"), second = put_letters("b", "1");
    solo_safe_point(SOLO_LEFT, first);
    for (uint32_t i = 0; i < 2; i++) {
        const struct range_watch_answer *answer = watch_after(first - 1, 0)->watch;
        cr_assert(answer->compacted && answer->position.after == first && answer->event_count == 0);
        expect_events(watch_after(first, 0), "b", second);
        range_effects_forget(solo_replica(SOLO_LEFT));
    }
}

Test(range_watching, a_watch_from_the_oldest_hears_what_is_left_below_the_safe_point) {
    solo_start();
    put_letters("b", "1");
    uint64_t forgotten = put_letters("c", "1"), last = put_letters("a", "1");
    solo_safe_point(SOLO_LEFT, forgotten);
    expect_events(watch_after(RANGE_WATCH_FROM_OLDEST, 0), "abc", last);
    struct range_watch_position midway = {RANGE_WATCH_FROM_OLDEST, last, SLICE_LITERAL("c"), 2};
    expect_events(watch_from(midway, 0), "c", last);
    midway.key = SLICE_LITERAL("bb"); /* as if it had been swept since its version 2 was told */
    cr_assert(watch_from(midway, 0)->watch->compacted);
}

Test(range_watching, an_answer_ends_between_commands) {
    solo.config.read_steps_max = 8; /* as many events, or the steps of two */
    solo_start();
    uint64_t first = put_letters("e", "1"), second = put_letters("dc", "1"),
             third = put_letters("b", "1"), fourth = put_letters("a", "1");
    uint64_t fifth = put_letters("e", "2");
    solo_write(solo_put_many('a', 8, "1"));
    expect_events(watch_after(0, 0), "ecd", second);
    expect_events(watch_after(first, 0), "cd", second);
    expect_events(watch_after(second, 0), "ba", fourth);
    expect_events(watch_after(third, 0), "ae", fifth);
    expect_events(watch_after(fourth, 0), "e", fifth);
}

/* Follows the positions up to `last`, and counts the events: none may come twice. */
static uint32_t count_events(uint64_t after, uint64_t last, uint32_t per_answer_max) {
    struct range_watch_position position = {.after = after};
    struct range_event before = {0};
    uint32_t count = 0;
    while (position.after < last) {
        const struct range_reply *reply = watch_from(position, 0);
        SOLO_EXPECT(reply, RANGE_REPLY_OK);
        cr_assert_leq(reply->watch->event_count, per_answer_max);
        for (uint32_t i = 0; i < reply->watch->event_count; i++) {
            const struct range_event *event = &reply->watch->events[i];
            cr_assert(slice_compare(event->key, before.key) > 0 || event->version > before.version);
            before = *event;
            count++;
        }
        position = reply->watch->position;
    }
    return count;
}

Test(range_watching, a_command_or_a_key_with_too_many_events_is_told_in_parts) {
    solo.config.read_steps_max = 20;
    solo_start();
    const struct range_reply *waiting = watch_after(0, 0);
    uint64_t before = put_letters("f", "1");
    solo_safe_point(SOLO_LEFT, before);
    uint64_t large = solo_write(solo_put_many('a', 50, "1")), last = 0;
    cr_assert(waiting->watch->position.after == before && waiting->watch->position.until == large);
    for (uint32_t i = 0; i < 50; i++)
        last = put_letters("b", "1");
    cr_assert_eq(count_events(before, last, 20), 100);
    range_effects_forget(solo_replica(SOLO_LEFT));
    cr_assert_eq(count_events(before, last, 20), 100);
}

Test(range_watching, an_answer_is_bounded_in_bytes) {
    solo_start();
    uint64_t last = put_letters("abc", solo_text('x', RANGE_REPLY_BYTES_MAX / 3));
    cr_assert_gt(watch_after(0, 0)->watch->event_count, 0);
    cr_assert_eq(count_events(0, last, 2), 3);
}

Test(range_watching, many_events_fit_into_one_answer) {
    solo_start();
    uint64_t last = solo_write(solo_put_many('a', 70, "1"));
    expect_events(watch_after(0, 0), solo_text('a', 70), last);
}

Test(range_watching, a_turn_looks_at_so_many_watches_and_so_many_effects) {
    const struct range_reply *replies[3];
    solo.config.read_steps_max = 4;
    solo_start();
    for (uint32_t i = 0; i < 5; i++)
        solo_write(solo_put("a", NULL));
    uint64_t last = put_letters("bcd", "1");
    expect_events(watch_after(0, 0), "bcd", last);
    for (uint32_t i = 0; i < 9; i++)
        SOLO_EXPECT(watch_after(last, 0), SOLO_WAITS); /* these cost nothing */
    for (uint32_t scans = 0; scans <= 1; scans++) {
        for (size_t i = 0; i < SOLO_COUNT(replies); i++)
            replies[i] = solo_send(solo_watch("a", "f", last - 1));
        for (uint32_t turn = 0; turn < 3; turn++) {
            solo_turn();
            for (size_t i = 0; i < SOLO_COUNT(replies); i++)
                SOLO_EXPECT(replies[i], i <= turn ? RANGE_REPLY_OK : SOLO_WAITS);
        }
        range_effects_forget(solo_replica(SOLO_LEFT));
    }
}

Test(range_watching, at_its_deadline_a_watch_hears_a_timestamp_of_now) {
    solo_start();
    const struct range_reply *reply = watch_after(put_letters("a", "1"), 20 * SOLO_TICK_US);
    solo_run_us(19 * SOLO_TICK_US);
    SOLO_EXPECT(reply, SOLO_WAITS);
    solo.oracle_held = true;
    solo_run_us(5 * SOLO_TICK_US);
    solo_resume();
    expect_events(reply, "", solo.next_ts - 1);
}

Test(range_watching, what_is_in_the_log_at_the_deadline_is_told) {
    solo_start();
    solo.peers_held = true;
    const struct range_reply *write = solo_ask(solo_put("a", "1")),
                             *reply = watch_after(0, SOLO_TICK_US);
    solo_run_us(3 * SOLO_TICK_US);
    SOLO_EXPECT(reply, SOLO_WAITS);
    solo_resume();
    expect_events(reply, "a", write->outcome.commit_ts);
}

Test(range_watching, a_watch_that_has_not_seen_all_at_its_deadline_skips_nothing) {
    solo.config.read_steps_max = 4;
    solo_start();
    solo.peers_held = true;
    const struct range_reply *first = solo_send(solo_put("a", NULL));
    solo_send(solo_put("b", "1"));
    solo_send(solo_lock("c"));
    const struct range_reply *reply = watch_after(0, SOLO_TICK_US);
    solo_run_us(3 * SOLO_TICK_US);
    solo_resume();
    expect_events(reply, "b", first->outcome.commit_ts + 1);
    uint64_t after = solo.next_ts;
    solo_write(solo_release("c", 0));
    solo.peers_held = true;
    first = solo_send(solo_put("a", NULL));
    solo_send(solo_put("b", "2"));
    reply = watch_after(after, SOLO_TICK_US);
    solo_run_us(3 * SOLO_TICK_US);
    solo_resume();
    expect_events(reply, "b", first->outcome.commit_ts + 1);
}

Test(range_watching, a_leader_that_cannot_close_a_timestamp_says_how_far_it_has_looked) {
    solo_start();
    uint64_t last = put_letters("f", "1");
    struct range_request hasty = solo_watch("a", "f", 0);
    hasty.timeout_us = 1;
    const struct range_reply *reply = solo_send(hasty);
    solo.now_us++;
    solo_turn();
    expect_events(reply, "", last);
    solo_depose(SOLO_LEFT);
    solo_ignore(RAFT_MSG_APPEND);
    solo_elect(SOLO_LEFT);
    reply = watch_after(0, SOLO_TICK_US);
    solo_run_us(2 * SOLO_TICK_US);
    expect_events(reply, "", last);
}

Test(range_watching, nothing_above_a_lock_is_told_and_the_lock_is_named_soon) {
    solo_start();
    put_letters("a", "1");
    uint64_t locked = solo_write(solo_lock("e"));
    solo_write(solo_lock("c"));
    put_letters("b", "1");
    expect_events(watch_after(0, 0), "a", locked - 1);
    expect_events(watch_after(RANGE_WATCH_FROM_NOW, 0), "", locked - 1);
    const struct range_reply *patient = watch_after(locked - 1, 0),
                             *hasty = watch_after(locked - 1, SOLO_TICK_US);
    solo_run_us(RANGE_LOCK_PATIENCE_US - SOLO_TICK_US);
    SOLO_EXPECT(hasty, RANGE_REPLY_LOCKED);
    SOLO_EXPECT(patient, SOLO_WAITS);
    solo_run_us(SOLO_TICK_US);
    SOLO_EXPECT(patient, RANGE_REPLY_LOCKED);
    struct txn_lock lock;
    cr_assert_eq(txn_lock_decode(patient->text, &lock), STATUS_OK);
    cr_assert(slice_equal(lock.key, SLICE_LITERAL("e")));
}

/* A scan would tell these key by key. */
Test(range_watching, transactions_are_told_in_order_of_time_up_to_the_lowest_lock) {
    solo_start();
    uint64_t first = put_letters("e", "1"), early = solo_write(solo_lock("d"));
    put_letters("c", "1");
    uint64_t late = solo_write(solo_lock("b"));
    put_letters("a", "1");
    const struct range_reply *reply = watch_after(first, 0);
    solo_write(solo_lock("0"));
    SOLO_EXPECT(reply, SOLO_WAITS);
    solo_write(solo_release("d", early));
    expect_events(reply, "dc", late - 1);
    solo_write(solo_release("b", late));
    expect_events(watch_after(first, 0), "dcba", solo.next_ts - 1);
}

Test(range_watching, adds_that_an_escrow_held_back_are_effects_of_their_own_times) {
    struct txn_op add = {
        .kind = TXN_OP_ADD, .key = SLICE_LITERAL("c"), .delta = 1, .maximum = 9, .escrow = true};
    struct txn_part part = {.phase = TXN_PREWRITE, .anchor = SLICE_LITERAL("zz"), .key = add.key};
    struct range_effect newest[9];
    solo_start();
    uint64_t first = put_letters("e", "1");
    uint64_t open =
        solo_write(solo_command((struct txn_command){.op_count = 1, .ops = &add, .part = &part}));
    put_letters("b", "1");
    solo_write(solo_command((struct txn_command){.op_count = 1, .ops = &add}));
    put_letters("a", "1");
    const struct range_reply *reply = watch_after(first, 0);
    SOLO_EXPECT(reply, SOLO_WAITS);
    part.phase = TXN_RELEASE;
    part.from = add.key;
    part.commit_ts = open;
    solo_write(solo_command((struct txn_command){.part = &part}));
    expect_events(reply, "cbca", solo.next_ts - 1);
    /* Splits by load take their samples from here. */
    cr_assert_eq(range_effects_newest(solo_replica(SOLO_LEFT), newest, 9), 5);
}

Test(range_watching, a_lock_that_is_rolled_back_lets_the_events_above_it_go) {
    solo_start();
    const struct range_reply *reply = watch_after(put_letters("a", "1"), 0);
    solo_write(solo_lock("e"));
    put_letters("b", "1");
    SOLO_EXPECT(reply, SOLO_WAITS);
    solo_write(solo_release("e", 0));
    expect_events(reply, "b", solo.next_ts - 1);
}

/* Every interval between two of six letters is watched. */
Test(range_watching, a_write_wakes_the_watches_of_its_key_and_no_others) {
    static const char *const bounds[] = {"a", "b", "c", "d", "e", "f"};
    const struct range_reply *replies[6][6];
    solo_start();
    uint64_t last = put_letters("0", "1");
    for (size_t key = 0; key < 5; key++) {
        for (size_t start = 0; start < 6; start++)
            for (size_t end = start + 1; end < 6; end++)
                if (key == 0 || replies[start][end]->code != SOLO_WAITS)
                    replies[start][end] = solo_ask(solo_watch(bounds[start], bounds[end], last));
        uint64_t sleepers = solo_replica(SOLO_LEFT)->watches->sleepers_total;
        solo_write(solo_lock(solo_text('0', key + 1)));
        solo_write(solo_release(solo_text('0', key + 1), 0));
        last = put_letters(bounds[key], "1");
        cr_assert_eq(solo_replica(SOLO_LEFT)->watches->sleepers_total, sleepers, "woken in vain");
        for (size_t start = 0; start < 6; start++)
            for (size_t end = start + 1; end < 6; end++)
                SOLO_EXPECT(replies[start][end],
                            start <= key && key < end ? RANGE_REPLY_OK : SOLO_WAITS);
    }
}

#define PASSING 640U /* effects, for which a pass takes twenty steps */

/* Returns the timestamp before them. */
static uint64_t write_passing_effects(void) {
    uint64_t before = put_letters("0", "1");
    for (uint32_t i = 0; i < PASSING / 10; i++)
        put_letters("0123456789", "1");
    return before;
}

/* Each begins at a version of its own, and one has an event among the effects. */
Test(range_watching, watches_that_arrive_together_share_one_pass_over_the_effects) {
    const struct range_reply *idle[8];
    solo_start();
    uint64_t event = put_letters("b", "1");
    uint64_t before = write_passing_effects();
    uint64_t last = put_letters("0", "1");
    const struct range_reply *behind = solo_send(solo_watch("b", "c", event - 1));
    for (uint32_t i = 0; i < SOLO_COUNT(idle); i++)
        idle[i] = solo_send(solo_watch("a", "f", i == 0 ? event : before + i));
    solo_turn();
    cr_assert_lt(solo.worker->watches->steps, 3 * PASSING / 32);
    expect_events(behind, "b", last);
    last = put_letters("e", "1");
    for (uint32_t i = 0; i < SOLO_COUNT(idle); i++)
        expect_events(idle[i], "e", last);
}

Test(range_watching, only_one_watch_looks_for_effects_that_are_forgotten) {
    solo.config.effects_bytes = (PASSING - 20) * 40;
    solo_start();
    uint64_t event = put_letters("b", "1");
    uint64_t last = write_passing_effects() + PASSING / 10;
    uint64_t steps[2];
    for (uint32_t i = 0; i < 2; i++) {
        const struct range_reply *reply = solo_send(solo_watch("a", "f", event - 1));
        solo_turn();
        steps[i] = solo.worker->watches->steps;
        expect_events(reply, "b", last);
    }
    cr_assert_eq(steps[0] - steps[1], (PASSING - 20) / 32, "%d and %d", (int)steps[0],
                 (int)steps[1]);
}

Test(range_watching, a_watch_that_waits_already_is_told_of_a_lock_as_soon) {
    solo_start();
    const struct range_reply *reply = watch_after(put_letters("a", "1"), 0);
    solo_write(solo_lock("e"));
    put_letters("b", "1");
    solo_run_us(RANGE_LOCK_PATIENCE_US + SOLO_TICK_US);
    SOLO_EXPECT(reply, RANGE_REPLY_LOCKED);
}

/* -1: they are not known. */
static int count_effects(uint64_t after, uint32_t most) {
    struct range_effects_search search = {.after = after, .until = UINT64_MAX, .most = most};
    if (!range_effects_find(solo_replica(SOLO_LEFT), &solo.arena, &search)) return -1;
    for (uint32_t i = 0; i < search.count; i++)
        cr_assert_eq(search.found[i].commit_ts, after + 1 + i);
    return (int)search.count;
}

Test(range_watching, the_ring_of_effects_knows_the_newest_and_admits_what_it_has_forgotten) {
    struct range_effect newest[9];
    solo.config.effects_bytes = 4 * 40 + 16; /* four records of a short key, and a gap */
    solo_start();
    for (uint32_t i = 0; i < 3; i++)
        put_letters("a", "1");
    for (uint32_t i = 0; i < 9; i++) {
        uint64_t last = put_letters("a", "1");
        cr_assert_eq(count_effects(last - 4, 4), 4);
        cr_assert_eq(count_effects(last - 4, 3), -1);
        cr_assert(i == 0 || count_effects(last - 5, 9) == -1);
        cr_assert_eq(range_effects_newest(solo_replica(SOLO_LEFT), newest, 9), 4);
        cr_assert_eq(range_effects_newest(solo_replica(SOLO_LEFT), newest, 2), 2);
        cr_assert_eq(newest[1].commit_ts, last - 1);
    }
    cr_assert_eq(count_effects(solo_write(solo_put(solo_text('a', 200), "1")) - 1, 9), -1);
}

Test(range_watching, refused_and_repeated_commands_have_no_effect) {
    struct txn_op op = {.kind = TXN_OP_INSERT, .key = SLICE_LITERAL("a")};
    struct txn_command command = {.request_id = SLICE_LITERAL("id"), .op_count = 1, .ops = &op};
    solo_start();
    uint64_t done = solo_write(solo_command(command));
    cr_assert(solo_ask(solo_command(command))->outcome.replayed);
    command.request_id = SLICE_EMPTY;
    cr_assert_eq(solo_ask(solo_command(command))->outcome.result, TXN_REFUSED_EXISTS);
    cr_assert_eq(count_effects(done, 9), 0);
}

Test(range_watching, a_watch_that_expires_before_its_first_look_keeps_its_position) {
    solo_start();
    uint64_t first = put_letters("a", "1");
    put_letters("b", "1");
    solo_depose(SOLO_LEFT);
    solo_ignore(RAFT_MSG_APPEND);
    solo_elect(SOLO_LEFT);
    struct range_request hasty = solo_watch("a", "f", first);
    hasty.timeout_us = 1;
    const struct range_reply *reply = solo_send(hasty);
    solo_run_us(SOLO_TICK_US);
    expect_events(reply, "", first);
}

Test(range_watching, a_watch_that_waits_moves_with_its_replica) {
    solo.config.workers = 2;
    solo_start();
    const struct range_reply *watch =
        solo_ask(solo_watch("h", "i", solo_write(solo_put("h", "1"))));
    solo_migrate(SOLO_MIDDLE);
    SOLO_EXPECT(watch, SOLO_WAITS);
    solo_write(solo_put("h", "2"));
    SOLO_EXPECT(watch, RANGE_REPLY_OK);
    cr_assert_eq(watch->watch->event_count, 1);
}

static bool always(struct range_session *session) {
    return true;
}

Test(range_watching, large_answers_are_withheld_from_a_session_that_is_behind) {
    solo_start();
    uint64_t before = put_letters("a", "small");
    put_letters("b", solo_text('x', 5000));
    solo.session.is_behind = always;
    const struct range_reply *withheld[] = {watch_after(before, 0), solo_ask(solo_scan("a", "f")),
                                            solo_ask(solo_get("b", RANGE_READ_LINEARIZABLE))};
    for (size_t i = 0; i < SOLO_COUNT(withheld); i++) {
        SOLO_EXPECT(withheld[i], RANGE_REPLY_BUSY);
        cr_assert_eq(withheld[i]->retry_after_us, 0);
    }
    cr_assert_str_eq(solo_value("a"), "small");
    put_letters("c", "writes are answered");
}

Test(range_watching, watches_that_are_due_together_share_the_size_of_one_answer) {
    solo_start();
    uint64_t before = put_letters("e", "1");
    const char *value = solo_text('x', 100000);
    uint64_t first = put_letters("a", value);
    uint64_t last = put_letters("b", value);
    for (int by_key = 0; by_key < 2; by_key++) {
        const struct range_reply *crowd[40];
        for (size_t i = 0; i < SOLO_COUNT(crowd); i++)
            crowd[i] = solo_send(solo_watch("a", "f", before));
        solo_settle();
        cr_assert_eq(crowd[0]->watch->event_count, 1);
        if (by_key)
            cr_assert(slice_equal(crowd[0]->watch->position.key, SLICE_LITERAL("b")));
        else
            cr_assert_eq(crowd[0]->watch->position.after, first);
        expect_events(crowd[SOLO_COUNT(crowd) - 1], "ab", last);
        range_effects_forget(solo_replica(SOLO_LEFT));
    }
}
