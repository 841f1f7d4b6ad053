/* Who sends reserved keys in their short form, and who gets them so. */
#include "tests/range/harness/router_wire.h"
#include "tests/range/harness/solo.h"
#include "txn/reserved/short_form.h"

SOLO_SUITE(range_short_keys);
TestSuite(router_short_keys, .init = wire_start, .fini = wire_done, .timeout = 60);

static struct slice timer(struct arena *arena) {
    return txn_reserved_key(arena, S("t1"));
}

static struct range_request put(bool short_keys) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = timer(&solo.arena)};
    return solo_command((struct txn_command){.request_id = S("once"),
                                             .reserved = true,
                                             .short_keys = short_keys,
                                             .op_count = 1,
                                             .ops = &op});
}

static struct range_request step(enum txn_phase phase, bool short_keys) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = timer(&solo.arena)};
    const struct txn_part part = {.phase = phase, .anchor = S("a"), .key = op.key};
    return solo_command((struct txn_command){.reserved = true,
                                             .short_keys = short_keys,
                                             .op_count = phase == TXN_PREWRITE,
                                             .ops = &op,
                                             .part = &part});
}

static const struct range_reply *scan(bool short_keys) {
    struct range_request request = solo_scan("p", "");
    request.start = txn_reserved_start();
    request.reserved = true;
    request.short_keys = short_keys;
    const struct range_reply *reply = solo_ask(request);
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert(reply->row_count == 1 && slice_equal(reply->rows->key, timer(&solo.arena)));
    return reply;
}

Test(range_short_keys, a_retry_may_change_the_form_of_its_keys) {
    solo_start();
    uint64_t commit_ts = solo_write(put(false));
    const struct range_reply *retry = solo_ask(put(true));
    cr_assert(retry->outcome.replayed && retry->outcome.commit_ts == commit_ts);
}

Test(range_short_keys, only_a_session_that_sends_them_gets_them) {
    solo_start();
    solo_write(put(true));
    cr_assert_not(scan(false)->short_keys);
    cr_assert(scan(true)->short_keys);
}

Test(range_short_keys, released_router_can_recover_a_transaction) {
    solo_start();
    solo_write(step(TXN_PREWRITE, true));
    const struct range_reply *ours = solo_ask(step(TXN_CHECK, true));
    const struct range_reply *theirs = solo_ask(step(TXN_CHECK, false));
    cr_assert(ours->short_keys && !theirs->short_keys);
    cr_assert(txn_fold_shortens(theirs->outcome.detail));
    cr_assert(slice_equal(ours->outcome.detail, theirs->outcome.detail));
    const struct range_reply *locked = solo_ask(put(false));
    struct txn_lock lock;
    solo_run_us(2 * RANGE_LOCK_PATIENCE_US);
    SOLO_EXPECT(locked, RANGE_REPLY_LOCKED);
    cr_assert(!locked->short_keys && txn_lock_decode(locked->text, &lock) == STATUS_OK);
    cr_assert(slice_equal(lock.key, timer(&solo.arena)) && slice_equal(lock.part, lock.key));
}

/* A watch that has lost its effects has to scan all of its keys. */
Test(range_short_keys, reserved_rows_do_not_crowd_the_effects_of_others_out) {
    struct range_effect effects[65];
    solo.config.effects_bytes = 2 * TXN_RESERVED_PREFIX_BYTES;
    solo_start();
    uint64_t before = solo_write(solo_put("q", "1")) - 1;
    struct txn_op op = {.kind = TXN_OP_PUT, .key = timer(&solo.arena)};
    for (int i = 0; i < 64; i++)
        solo_write(solo_command((struct txn_command){.reserved = true, .op_count = 1, .ops = &op}));
    cr_assert_eq(range_effects_newest(solo_replica(SOLO_RIGHT), effects, 65), 65);
    struct range_request watch = solo_watch("p", "", before);
    watch.start = txn_reserved_start();
    watch.reserved = watch.short_keys = true;
    const struct range_watch_answer *answer = solo_ask(watch)->watch;
    cr_assert(answer->event_count == 64 && slice_equal(answer->events[63].key, op.key));
}

/* The reserved key's name sorts before the user's key. */
Test(range_short_keys, export_from_effects_has_whole_keys_in_their_order) {
    solo_start();
    struct range_export_question question = {.after = solo_write(solo_put("q", "1"))};
    solo_write(put(true));
    question.until = solo_write(solo_put("z", "1"));
    struct range_request request = solo_scan("p", "");
    request.kind = RANGE_EXPORT;
    request.export = &question;
    request.short_keys = true;
    const struct range_reply *reply = solo_ask(request);
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    struct decoder rows = decoder_make(reply->export->rows);
    struct range_export_row row;
    cr_assert(range_export_row_decode(&rows, &row) && slice_equal(row.key, S("z")));
    cr_assert(range_export_row_decode(&rows, &row) && slice_equal(row.key, timer(&solo.arena)));
    cr_assert(reply->short_keys && decoder_finished(&rows));
}

/* So many prefixes, which take a byte each in a request. */
static struct slice prefixes(size_t count) {
    size_t len = count * TXN_RESERVED_PREFIX_BYTES;
    return slice_make(memset(arena_alloc(&solo.arena, len), 0xff, len), len);
}

/* A watch keeps its bounds while it waits, and the engine takes no key of that length. */
Test(range_short_keys, watch_or_export_with_an_overlong_bound_is_refused) {
    solo_start();
    const struct range_export_question question = {.until = solo_write(solo_put("q", "1"))};
    struct range_watch_question resumed = {
        .position = {.after = 1, .until = question.until, .key = prefixes(8), .key_after = 1}};
    struct range_request requests[5];
    for (size_t i = 0; i < SOLO_COUNT(requests); i++) {
        requests[i] = solo_watch("p", "", 1);
        requests[i].reserved = requests[i].short_keys = true;
    }
    requests[0].start = requests[1].end = requests[2].start = requests[3].end = prefixes(8);
    requests[2].kind = requests[3].kind = RANGE_EXPORT;
    requests[2].export = requests[3].export = &question;
    requests[4].watch = &resumed;
    for (size_t i = 0; i < SOLO_COUNT(requests); i++)
        SOLO_EXPECT(solo_ask(requests[i]), RANGE_REPLY_INVALID);
}

/* A turn takes requests by their bytes, which say little of these. */
Test(range_short_keys, a_session_cannot_make_a_turn_unfold_without_bound) {
    solo_start();
    struct range_request request = solo_scan("p", "");
    request.start = prefixes(TXN_PREFIXES_MAX);
    request.short_keys = true;
    const struct range_reply *replies[32];
    for (size_t i = 0; i < SOLO_COUNT(replies); i++)
        replies[i] = solo_send(request);
    solo_settle();
    SOLO_EXPECT(replies[0], RANGE_REPLY_INVALID);
    SOLO_EXPECT(replies[SOLO_COUNT(replies) - 1], RANGE_REPLY_BUSY);
    SOLO_EXPECT(solo_ask(request), RANGE_REPLY_INVALID);
}

static bool writes_short_keys(struct slice key) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = key};
    struct txn_command command = {.op_count = 1, .ops = &op};
    SUBMIT(.op = ROUTER_WRITE, .command = &command);
    const struct sent *sent = TAKE(1);
    cr_assert_eq(txn_command_decode(sent->request.command, &wire.arena, &command), STATUS_OK);
    wire_ok(sent);
    return command.short_keys;
}

static bool reads_short_keys(struct slice key) {
    SUBMIT(.op = ROUTER_GET, .key_count = 1, .keys = &key);
    const struct sent *sent = TAKE(1);
    cr_assert(slice_equal(sent->request.keys[0], key));
    wire_ok(sent);
    return sent->request.short_keys;
}

Test(router_short_keys, sends_them_only_where_they_help) {
    cr_assert(writes_short_keys(timer(&wire.arena)) && reads_short_keys(timer(&wire.arena)));
    cr_assert(!writes_short_keys(S("q")) && !reads_short_keys(S("q")));
}
