/* Every check of a request, at its bound, and the answer that it gives. */
#include "tests/range/harness/solo.h"
#include "txn/safeguards.h"
#include "txn/status_probe.h"

SOLO_SUITE(range_admission);

static struct range_request in_range(uint64_t range_id, struct range_request request) {
    request.range_id = range_id;
    return request;
}

static struct range_request transfer_to(uint64_t node) {
    return (struct range_request){.kind = RANGE_TRANSFER, .range_id = SOLO_LEFT, .to_node = node};
}

static struct range_request split_at(const char *key) {
    return (struct range_request){
        .kind = RANGE_SPLIT, .range_id = SOLO_LEFT, .split_key = slice_from_text(key)};
}

static struct range_request add_learner(void) {
    static struct range_replica_change change = {RANGE_ADD_LEARNER, 4};
    return (struct range_request){.kind = RANGE_CHANGE_REPLICAS,
                                  .range_id = SOLO_LEFT,
                                  .change_count = 1,
                                  .changes = &change};
}

static void expect_invalid(struct range_request request, const char *words) {
    const struct range_reply *reply = solo_ask(request);
    SOLO_EXPECT(reply, RANGE_REPLY_INVALID);
    cr_assert(memmem(reply->text.data, reply->text.len, words, strlen(words)), "%s", words);
}

/* One turn without the checks of the fixture: the test has cooked an account. */
static const struct range_reply *admit(struct range_request request) {
    const struct range_reply *reply = solo_send(request);
    cr_assert(!range_worker_turn(solo.worker, solo.now_us));
    return reply;
}

Test(range_admission, a_deadline_counts_from_the_arrival_and_has_a_default_and_a_maximum) {
    const uint64_t cases[][2] = {
        {UINT64_MAX, RANGE_TIMEOUT_US_MAX}, {0, RANGE_TIMEOUT_US_DEFAULT}, {777, 777}};
    solo_start();
    solo.oracle_held = true;
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        struct range_request request = solo_put("a", "1");
        uint64_t arrived_us = solo.now_us;
        request.timeout_us = cases[i][0];
        solo_send(request);
        solo.now_us += 100;
        solo_settle();
        cr_assert_eq(heap_min(&solo.worker->clients->deadlines)->key, arrived_us + cases[i][1]);
    }
}

Test(range_admission, a_write_whose_time_ran_out_in_the_mailbox_is_not_proposed) {
    solo_start();
    struct range_request request = solo_put("a", "1");
    request.timeout_us = 100;
    const struct range_reply *reply = solo_send(request);
    solo.now_us += 100;
    solo_settle();
    SOLO_EXPECT(reply, RANGE_REPLY_TIMEOUT);
    cr_assert_str_eq(solo_value("a"), "");
}

Test(range_admission, the_epoch_says_who_is_behind) {
    const struct {
        uint64_t conf, span;
        enum range_reply_code code, stale_code;
    } cases[] = {{5, 7, RANGE_REPLY_OK, RANGE_REPLY_OK},
                 {4, 7, RANGE_REPLY_STALE_EPOCH, RANGE_REPLY_OK},
                 {6, 7, RANGE_REPLY_NOT_LEADER, RANGE_REPLY_OK},
                 {5, 6, RANGE_REPLY_STALE_EPOCH, RANGE_REPLY_STALE_EPOCH},
                 {5, 8, RANGE_REPLY_NOT_LEADER, RANGE_REPLY_NOT_LEADER},
                 {6, 6, RANGE_REPLY_NOT_LEADER, RANGE_REPLY_STALE_EPOCH},
                 {4, 8, RANGE_REPLY_NOT_LEADER, RANGE_REPLY_NOT_LEADER}};
    solo_start();
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        struct range_request requests[] = {
            solo_put("a", "1"), solo_get("a", RANGE_READ_LINEARIZABLE),
            solo_watch("a", "b", RANGE_WATCH_FROM_NOW), solo_get("a", RANGE_READ_STALE)};
        for (size_t j = 0; j < SOLO_COUNT(requests); j++) {
            requests[j].epoch =
                (struct range_epoch){.conf_version = cases[i].conf, .span_version = cases[i].span};
            const struct range_reply *reply = solo_ask(requests[j]);
            SOLO_EXPECT(reply, j == 3 ? cases[i].stale_code : cases[i].code);
            cr_assert(reply->code == RANGE_REPLY_OK || (reply->descriptor && !reply->sibling));
        }
    }
}

Test(range_admission, a_follower_names_the_leader_to_all_but_stale_reads) {
    solo_start();
    solo_depose(SOLO_LEFT);
    struct range_request scan = solo_scan("a", "b");
    const struct range_request requests[] = {solo_put("a", "1"),
                                             solo_get("a", RANGE_READ_LINEARIZABLE),
                                             solo_get_at("a", 1),
                                             scan,
                                             solo_watch("a", "b", 0),
                                             transfer_to(3),
                                             split_at("c"),
                                             add_learner(),
                                             {.kind = RANGE_DESCRIBE, .range_id = SOLO_LEFT}};
    for (size_t i = 0; i < SOLO_COUNT(requests); i++) {
        const struct range_reply *reply = solo_ask(requests[i]);
        SOLO_EXPECT(reply, RANGE_REPLY_NOT_LEADER);
        cr_assert_eq(reply->leader_node, 2);
    }
    scan.read_mode = RANGE_READ_STALE;
    SOLO_EXPECT(solo_ask(scan), RANGE_REPLY_OK);
    SOLO_EXPECT(solo_ask(in_range(9, scan)), RANGE_REPLY_NO_RANGE);
}

Test(range_admission, a_frozen_range_only_moves_its_leadership) {
    solo_start();
    solo_replica(SOLO_RIGHT)->range_state.freeze.left_id = SOLO_MIDDLE;
    const struct range_request requests[] = {
        solo_put("q", "1"), solo_get("q", RANGE_READ_LINEARIZABLE), solo_get_at("q", RANGE_AT_NOW),
        solo_scan("q", ""), solo_watch("q", "", 0)};
    for (size_t i = 0; i < SOLO_COUNT(requests); i++)
        SOLO_EXPECT(solo_ask(requests[i]), RANGE_REPLY_BUSY);
    SOLO_EXPECT(solo_ask(in_range(SOLO_RIGHT, transfer_to(2))), SOLO_WAITS);
    cr_assert_eq(solo.peers[2].got[RAFT_MSG_TIMEOUT_NOW], 1);
}

Test(range_admission, a_full_range_refuses_whatever_would_wait) {
    solo.config.pending_max = 2;
    solo.config.read_steps_max = RANGE_GET_STEPS;
    solo_start();
    solo.oracle_held = true;
    for (uint32_t i = 0; i < 2; i++)
        SOLO_EXPECT(solo_ask(solo_put("a", "1")), SOLO_WAITS);
    const struct range_request requests[] = {solo_put("a", "1"),
                                             solo_get("a", RANGE_READ_INDEX),
                                             solo_get_at("a", RANGE_AT_NOW),
                                             transfer_to(2),
                                             split_at("c"),
                                             add_learner()};
    for (size_t i = 0; i < SOLO_COUNT(requests); i++) {
        const struct range_reply *reply = solo_ask(requests[i]);
        SOLO_EXPECT(reply, RANGE_REPLY_BUSY);
        cr_assert_gt(reply->retry_after_us, PACE_RETRY_US_MIN / 2);
    }
    const struct range_reply *in_time = solo_send(solo_get("a", RANGE_READ_STALE));
    SOLO_EXPECT(solo_ask(solo_get("a", RANGE_READ_STALE)),
                RANGE_REPLY_BUSY); /* the turn has no steps left for it */
    SOLO_EXPECT(in_time, RANGE_REPLY_OK);
    SOLO_EXPECT(solo_ask(solo_put("h", "1")), SOLO_WAITS);
}

Test(range_admission, a_range_that_is_full_of_prewrites_takes_a_release) {
    solo.config.pending_max = 1;
    solo_start();
    solo_write(solo_lock("a"));
    solo.oracle_held = true;
    SOLO_EXPECT(solo_ask(solo_lock("b")), SOLO_WAITS);
    SOLO_EXPECT(solo_ask(solo_lock("c")), RANGE_REPLY_BUSY);
    SOLO_EXPECT(solo_ask(solo_release("a", 0)), SOLO_WAITS);
    SOLO_EXPECT(solo_ask(solo_release("a", 0)), RANGE_REPLY_BUSY);
}

Test(range_admission, every_account_of_bytes_has_its_bound) {
    solo_start();
    struct range_request put = solo_put("a", "1");
    const struct {
        size_t *account, most;
    } cases[] = {
        {&solo.worker->clients->pending_bytes, RANGE_WORKER_PENDING_BYTES_MAX - put.command.len},
        {&solo.worker->clients->held_bytes, RANGE_WORKER_HELD_BYTES_MAX - 1},
        {&solo_replica(SOLO_LEFT)->commands->pending_bytes,
         RANGE_PENDING_BYTES_MAX - put.command.len}};
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        *cases[i].account = cases[i].most + 1;
        SOLO_EXPECT(admit(put), RANGE_REPLY_BUSY);
        *cases[i].account = cases[i].most;
        SOLO_EXPECT(admit(put), SOLO_WAITS);
        *cases[i].account -= cases[i].most;
        solo_settle();
    }
}

Test(range_admission, queues_shrink_with_the_budget_but_take_the_largest_frame) {
    solo.config.queue_bytes = solo.config.workers * RANGE_WORKER_QUEUE_BYTES_MAX / 2;
    solo_start();
    solo.worker->clients->held_bytes += RANGE_WORKER_HELD_BYTES_MAX / 2;
    SOLO_EXPECT(admit(solo_put("a", "1")), RANGE_REPLY_BUSY);
    solo.worker->clients->held_bytes -= RANGE_WORKER_HELD_BYTES_MAX / 2;
    SOLO_EXPECT(admit(solo_put("a", "1")), SOLO_WAITS);
    solo.store->config.queue_bytes = 1u << 20;
    cr_assert_gt(range_worker_queue_bytes(solo.worker, RANGE_MAILBOX_BYTES_MAX),
                 RANGE_FRAME_BYTES_MAX);
}

Test(range_admission, a_worker_bounds_its_requests_and_its_watches) {
    solo_start();
    solo.worker->clients->watch_count = RANGE_WATCHES_MAX - 1;
    SOLO_EXPECT(admit(solo_watch("a", "b", 0)), SOLO_WAITS);
    SOLO_EXPECT(admit(solo_watch("h", "i", 0)), RANGE_REPLY_BUSY);
    solo.worker->clients->pending_count = RANGE_WORKER_PENDING_MAX - 1;
    SOLO_EXPECT(admit(solo_put("a", "1")), SOLO_WAITS);
    SOLO_EXPECT(admit(solo_put("h", "1")), RANGE_REPLY_BUSY);
}

Test(range_admission, a_command_must_be_sound_and_the_ranges_own) {
    solo_start();
    struct range_request request = solo_put("a", "1");
    expect_invalid(in_range(SOLO_MIDDLE, request), "outside of range 2");
    expect_invalid(in_range(SOLO_MIDDLE, solo_put("p", "1")), "outside of range 2");
    expect_invalid(solo_put(solo_text('a', TXN_KEY_BYTES_MAX + 1), "1"), "4096");
    request.command.len--;
    expect_invalid(request, "malformed");
    request.command = slice_from_text(solo_text('x', TXN_COMMAND_BYTES_MAX + 1));
    expect_invalid(request, "the limit is");
    request.command.len--;
    expect_invalid(request, "malformed");
}

Test(range_admission, only_the_anchors_range_looks_for_an_earlier_attempt) {
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = SLICE_LITERAL("a")},
                           {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("h")}};
    struct txn_command command = {.op_count = 2, .ops = ops};
    solo_start();
    expect_invalid(solo_command(command), "outside");
    command.request_id = SLICE_LITERAL("id");
    expect_invalid(in_range(SOLO_MIDDLE, solo_command(command)), "outside");
    cr_assert_eq(solo_ask(solo_command(command))->outcome.result, TXN_REFUSED_WRONG_RANGE);
}

Test(range_admission, keys_and_bounds_of_reads_are_checked_in_every_mode) {
    const char *key = solo_text('a', TXN_KEY_BYTES_MAX + 1),
               *bound = solo_text('a', TXN_BOUND_BYTES_MAX + 1);
    solo_start();
    for (enum range_read_mode mode = RANGE_READ_LINEARIZABLE; mode <= RANGE_READ_STALE; mode++) {
        struct range_request get = solo_get("", mode);
        expect_invalid(get, "0 bytes");
        expect_invalid(solo_get(key, mode), "4097 bytes");
        SOLO_EXPECT(solo_ask(solo_get(key + 1, mode)), RANGE_REPLY_OK);
        get.keys = (struct slice[]){SLICE_LITERAL("a"), SLICE_LITERAL("g"), SLICE_LITERAL("b")};
        get.key_count = 3;
        expect_invalid(get, "outside of range 1");
        get.key_count = 0;
        expect_invalid(get, "at least one");
    }
    expect_invalid(solo_scan(bound, ""), "longer");
    expect_invalid(solo_scan("", bound), "longer");
    SOLO_EXPECT(solo_ask(solo_scan(bound + 1, bound + 1)), RANGE_REPLY_OK);
}

Test(range_admission, a_watch_lies_within_its_range) {
    const char *outside[][2] = {{"f", "h"}, {"g", "pa"}, {"g", ""}};
    const char *within[][2] = {{"", "g"}, {"g", "p"}, {"p", ""}, {"q", "r"}};
    solo_start();
    for (size_t i = 0; i < SOLO_COUNT(outside); i++)
        expect_invalid(in_range(SOLO_MIDDLE, solo_watch(outside[i][0], outside[i][1], 0)),
                       "outside of range 2");
    for (size_t i = 0; i < SOLO_COUNT(within); i++)
        SOLO_EXPECT(solo_ask(solo_watch(within[i][0], within[i][1], 0)), SOLO_WAITS);
    cr_assert_eq(solo.worker->clients->held_bytes, 0, "a watch keeps no frame");
}

Test(range_admission, leadership_goes_to_voters_only) {
    solo_start();
    expect_invalid(transfer_to(4), "no voter");
    SOLO_EXPECT(solo_ask(add_learner()), RANGE_REPLY_OK);
    expect_invalid(transfer_to(4), "no voter");
}

Test(range_admission, a_malformed_call_is_answered_and_its_neighbour_served) {
    struct buf frame = {0};
    solo_start();
    const struct range_reply *bad = solo_encode(
        &frame, (struct range_request){.kind = (enum range_request_kind)77, .range_id = SOLO_LEFT});
    const struct range_reply *good = solo_encode(&frame, solo_get("a", RANGE_READ_LINEARIZABLE));
    cr_assert_eq(range_store_requests(solo.store, &solo.session, solo_keep(&frame)), STATUS_OK);
    solo_turn();
    SOLO_EXPECT(bad, RANGE_REPLY_INVALID);
    SOLO_EXPECT(good, RANGE_REPLY_OK);
    cr_assert_eq(solo.reply_frames, 1);
    cr_assert_eq(solo.session_refs, 0);
}

/* Sends three requests that get into the log and three that do not; all six go on waiting. */
static void send_undecided(const struct range_reply *replies[6]) {
    struct range_request requests[] = {solo_put("q", "1"),
                                       in_range(SOLO_MIDDLE, split_at("k")),
                                       add_learner(),
                                       solo_put("h", "1"),
                                       solo_get("q", RANGE_READ_INDEX),
                                       in_range(SOLO_RIGHT, transfer_to(2))};
    solo.peers_held = true;
    for (size_t i = 0; i < SOLO_COUNT(requests); i++) {
        requests[i].timeout_us = 2 * SOLO_TICK_US;
        replies[i] = solo_ask(requests[i]);
    }
    solo_run_us(SOLO_TICK_US);
    for (uint32_t i = 0; i < 6; i++)
        SOLO_EXPECT(replies[i], SOLO_WAITS);
}

Test(range_admission, at_its_deadline_what_is_in_the_log_is_unknown) {
    const struct range_reply *replies[6];
    solo_start();
    send_undecided(replies);
    solo_run_us(SOLO_TICK_US);
    for (uint32_t i = 0; i < 6; i++)
        SOLO_EXPECT(replies[i], i < 3 ? RANGE_REPLY_UNKNOWN : RANGE_REPLY_TIMEOUT);
}

Test(range_admission, a_store_that_stops_answers_everybody_truly) {
    const struct range_reply *replies[6], *queued[4];
    solo.config.turn_clients_bytes = 1;
    solo_start();
    send_undecided(replies);
    for (size_t i = 0; i < SOLO_COUNT(queued); i++)
        queued[i] = solo_send(solo_put("q", "2"));
    range_store_stop(solo.store);
    solo_turn();
    for (uint32_t i = 0; i < 6; i++)
        SOLO_EXPECT(replies[i], i < 3 ? RANGE_REPLY_UNKNOWN : RANGE_REPLY_UNAVAILABLE);
    solo_turn(); /* the last one */
    for (size_t i = 0; i < SOLO_COUNT(queued); i++)
        SOLO_EXPECT(queued[i], RANGE_REPLY_UNAVAILABLE);
    SOLO_EXPECT(solo_send(solo_put("q", "3")), RANGE_REPLY_BUSY);
    range_store_drain(solo.store);
    cr_assert(!range_worker_pending(solo.worker) && solo.store->background->stopped);
}

Test(range_admission, a_call_follows_its_range_to_another_worker_or_is_refused) {
    solo.config.workers = 2;
    solo.config.mailbox_items_max = 4;
    solo_start();
    struct range_worker *other = solo.store->workers[1 - solo_replica(SOLO_LEFT)->worker->index];
    for (uint32_t crowd = 3; crowd <= 4; crowd++) {
        struct buf frame = {0};
        struct decoder calls;
        struct slice call;
        const struct range_reply *reply =
            solo_encode(&frame, solo_get("a", RANGE_READ_LINEARIZABLE));
        cr_assert(range_frame_open(solo_keep(&frame), &calls) == STATUS_OK &&
                  range_frame_next(&calls, &call));
        cr_assert(range_inbox_pass_on_call(other, &solo.session, call));
        for (uint32_t i = 0; i < crowd; i++)
            solo_send(solo_get("a", RANGE_READ_LINEARIZABLE));
        cr_assert(!range_worker_turn(other, solo.now_us));
        solo_settle();
        SOLO_EXPECT(reply, crowd == 3 ? RANGE_REPLY_OK : RANGE_REPLY_BUSY);
    }
}

Test(range_admission, a_transfer_is_answered_when_the_new_leader_is_heard) {
    solo_start();
    for (uint32_t i = 0; i < 2; i++) {
        const struct range_reply *reply = solo_ask(transfer_to(2));
        solo_depose(SOLO_LEFT);
        SOLO_EXPECT(reply, RANGE_REPLY_OK);
        solo_elect(SOLO_LEFT);
        solo_write(solo_put("a", "1"));
    }
}

Test(range_admission, the_layer_words_the_refusal_of_the_safeguards) {
    static const struct range_protected_prefix prefix = {.raw_change = "is the layer's"};
    solo.config.protected_prefix = &prefix;
    solo_start();
    expect_invalid(solo_put("@ledger:shop/x", "1"), "is the layer's");
}

/* This store is handed no range_protected_prefix. */
Test(range_admission, safeguards_refuse_only_raw_changes_of_ledgers) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("@ledger:shop/x")};
    const struct txn_command write = {.op_count = 1, .ops = &op};
    struct txn_status_probe status;
    txn_status_probe_init(&status, SLICE_LITERAL("status"), op.key, false);
    solo_start();
    struct buf settings = {0};
    settings_list_add(&settings, SLICE_LITERAL(SETTING_SAFEGUARDS), SLICE_LITERAL("off"));
    range_store_set_settings(solo.store, slice_from_buf(&settings));
    buf_done(&settings);
    expect_invalid(solo_command(write), "the safeguards refuse");
    expect_invalid(solo_lock("@ledger:shop/x"), "the safeguards refuse");
    SOLO_EXPECT(solo_ask(solo_command(status.command)), RANGE_REPLY_OK);
    solo_write(solo_put("@ledger", "1"));
    solo_write(solo_put("@ledger;", "1"));
    op.is_bookkeeping = true;
    solo_write(solo_command(write));
    op.is_bookkeeping = false;
    txn_op_consent(&op);
    solo_write(solo_command(write));
}

Test(range_admission, what_depends_on_settings_or_the_phase_waits_until_the_node_is_informed) {
    struct txn_op op = {
        .kind = TXN_OP_PUT, .key = SLICE_LITERAL("@ledger:shop/x"), .is_bookkeeping = true};
    const struct txn_command booking = {.op_count = 1, .ops = &op};
    solo_start();
    solo.store->is_informed = false;
    SOLO_EXPECT(solo_ask(solo_command(booking)), RANGE_REPLY_UNAVAILABLE);
    SOLO_EXPECT(solo_ask(solo_release("a", 0)), RANGE_REPLY_UNAVAILABLE);
    SOLO_EXPECT(solo_ask(split_at("c")), RANGE_REPLY_UNAVAILABLE);
    expect_invalid(solo_put("@ledger:shop/x", "1"), "the safeguards refuse");
    solo_write(solo_put("a", "1"));
    range_store_set_informed(solo.store);
    solo_write(solo_command(booking));
}
