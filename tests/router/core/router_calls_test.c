/* A call's life in the router: admission, frames, refusals, and what its client hears. */
#include "router/bulk.h"
#include "router/span_delete.h"
#include "tests/range/harness/router_wire.h"
#include "txn/locks/locks.h"

TestSuite(router_calls, .init = wire_start, .fini = wire_done);

static bool changes(enum router_op op) {
    return op == ROUTER_WRITE || op == ROUTER_CHANGE_REPLICAS || op == ROUTER_SPLIT ||
           op == ROUTER_MERGE;
}

Test(router_calls, only_an_answer_of_the_asked_kind_is_taken) {
    for (enum router_op op = ROUTER_GET; op <= ROUTER_WATCH; op++) {
        wire_start();
        struct result *result = wire_call(op);
        struct sent *sent = TAKE(1), other = *sent;
        cr_assert_eq(sent->request.range_id, 1);
        for (enum range_request_kind kind = RANGE_GET; kind <= RANGE_WATCH; kind++) {
            other.request.kind = kind;
            struct range_reply reply = wire_success(&other);
            if (op == ROUTER_MERGE) reply.descriptor = wire_range(1, "", "p", 6);
            if (kind != sent->request.kind) cr_assert_eq(wire_try(sent, reply), STATUS_CORRUPTION);
        }
        cr_assert(!result->done);
        wire_ok(sent);
        ENDED(result, OK, "");
    }
}

Test(router_calls, an_unanswered_change_is_unknown_and_anything_else_timed_out) {
    for (enum router_op op = ROUTER_GET; op <= ROUTER_WATCH; op++) {
        for (int unflushed = 0; unflushed < 2; unflushed++) {
            wire_start();
            wire.unflushed = unflushed;
            wire.timeout_us = 50 * MS;
            struct result *result = wire_call(op);
            wire_pass(50 * MS - 1);
            cr_assert(!result->done);
            wire_pass(1);
            wire_ended(result, changes(op) ? ROUTER_UNKNOWN : ROUTER_TIMEOUT,
                       "): node 1 has not answered", __LINE__);
            cr_assert(!strstr(result->text, "changed"));
            if (op == ROUTER_SPLIT || op == ROUTER_MERGE)
                ENDED(result, UNKNOWN, "check the ranges");
        }
    }
}

Test(router_calls, a_large_write_is_judged_by_all_its_operations) {
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = S("0")},
                           {.kind = TXN_OP_PUT, .key = S("@ledger:shop/x")}};
    const struct txn_command write = {.request_id = S("id"), .op_count = 2, .ops = ops};
    const struct slice cut = S("1");
    struct router_request request = {.op = ROUTER_WRITE, .command = &write};
    router_request_set_cuts(&request, &cut, 1);
    ENDED(wire_submit(request), INVALID, "the safeguards refuse");
    NOTHING_SENT();
}

Test(router_calls, a_change_without_time_is_not_sent) {
    for (enum router_op op = ROUTER_GET; op <= ROUTER_WATCH; op++) {
        wire_start();
        wire.timeout_us = ROUTER_SEND_TIME_LEFT_US_MIN - 1;
        struct result *result = wire_call(op);
        cr_assert_eq(wire.sent_count, !changes(op));
        if (op == ROUTER_WRITE)
            ENDED(result, TIMEOUT, "): the deadline passed; this attempt changed nothing; retry");
        else if (changes(op))
            ENDED(result, TIMEOUT, "): the deadline passed; nothing was changed");
    }
}

Test(router_calls, a_write_that_cannot_be_repeated_names_its_range) {
    struct result *put = wire_put("a", "");
    REPLY(TAKE(1), UNKNOWN);
    ENDED(put, UNKNOWN, "range 1 [");
    put = wire_put("a", "");
    TAKE(1);
    router_node_down(wire.router, 1, wire.now_us);
    ENDED(put, UNKNOWN, "range 1 [");
}

Test(router_calls, an_uncertain_write_is_sent_until_the_last_moment) {
    wire.timeout_us = 50 * MS;
    wire_put("a", "id");
    REPLY(TAKE(1), UNKNOWN);
    wire_await();
    struct sent *sent = TAKE(1);
    wire.now_us = 10050 * MS;
    REPLY(sent, NOT_LEADER, .leader_node = 2);
    cr_assert_eq(TAKE(2)->request.timeout_us, 1);
}

Test(router_calls, a_node_gets_a_little_less_time_than_the_client) {
    wire_get("a");
    cr_assert_eq(TAKE(1)->request.timeout_us, 4950 * MS);
    wire.timeout_us = 160 * MS;
    wire_get("a");
    cr_assert_eq(TAKE(1)->request.timeout_us, 150 * MS);
    wire_call(ROUTER_WATCH);
    cr_assert_eq(TAKE(1)->request.timeout_us, 1);
}

Test(router_calls, a_timeout_of_the_node_means_that_nothing_changed) {
    wire.timeout_us = 900 * MS;
    struct result *put = wire_put("a", "id");
    REPLY(TAKE(1), NOT_LEADER, .leader_node = 2);
    REPLY(TAKE(2), TIMEOUT);
    wire_pass(900 * MS);
    NOTHING_SENT();
    ENDED(put, TIMEOUT, "this attempt changed nothing");
}

Test(router_calls, the_reason_of_a_node_counts_and_not_its_text) {
    const struct {
        const char *text;
        enum reason sent, told;
    } cases[] = {
        {"reworded", REASON_COMPACTED, REASON_COMPACTED},
        {"reworded", REASON_FUTURE, REASON_FUTURE},
        {"the read is too old: it asks", REASON_OTHER, REASON_NONE},
        {"the read is too old: it asks", (enum reason)200, REASON_NONE},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        wire_start();
        struct result *get = wire_get("a");
        REPLY(TAKE(1), INVALID, .text = S(cases[i].text), .reason = cases[i].sent);
        ENDED(get, INVALID, cases[i].text);
        cr_expect_eq(get->reply.reason, cases[i].told, "case %zu", i);
    }
}

Test(router_calls, a_span_deletion_drops_the_advice_on_request_ids) {
    for (int sent = 0; sent <= 1; sent++) {
        wire_start();
        wire.timeout_us = 100 * MS;
        struct result *put = wire_put("a", "id");
        if (!sent) REPLY(TAKE(1), TIMEOUT);
        wire_pass(100 * MS);
        put->reply.text = S(put->text);
        struct router_span_delete deletion = {0};
        size_t kept = router_span_delete_take(&deletion, &put->reply).text.len;
        cr_expect_str_eq(put->text + kept,
                         sent ? ": retry with the same request id, or ask Status with the anchor a"
                              : "; retry with the same request id");
    }
}

Test(router_calls, a_refusal_after_a_lost_attempt_is_unknown_only_if_that_could_have_an_effect) {
    for (enum router_op op = ROUTER_GET; op <= ROUTER_WATCH; op++) {
        wire_start();
        struct result *result = wire_call(op);
        TAKE(1);
        wire_down(1);
        REPLY(TAKE(2), INVALID, .text = S("too old"));
        wire_ended(result, changes(op) || op == ROUTER_TRANSFER ? ROUTER_UNKNOWN : ROUTER_INVALID,
                   "too old", __LINE__);
    }
}

Test(router_calls, every_reply_may_come_for_a_forgotten_range) {
    for (enum range_reply_code code = RANGE_REPLY_OK; code <= RANGE_REPLY_LOCKED; code++) {
        wire_start();
        struct result *put = wire_put("a", "id");
        wire_forget(1);
        wire_reply(TAKE(1), (struct range_reply){.code = code, .kind = RANGE_WRITE});
        cr_assert_eq(put->done, code == RANGE_REPLY_OK || code == RANGE_REPLY_INVALID);
        if (put->done || code == RANGE_REPLY_TIMEOUT) continue;
        wire_map(wire_range(7, "", "g", 6), 3);
        SENT_AFTER(0, 5 * MS);
        cr_assert_eq(TAKE(3)->request.range_id, 7);
    }
}

Test(router_calls, every_failure_may_come_for_a_forgotten_range) {
    wire_get("a");
    wire.timeout_us = MS;
    struct result *get = wire_get("a");
    wire_forget(1);
    wire_pass(500 * MS);
    ENDED(get, TIMEOUT, "");
    wire_get("h");
    wire.unflushed = true;
    wire_get("h");
    wire_forget(2);
    wire_down(1);
    cr_assert_eq(wire.unanswered, 3);
}

Test(router_calls, a_broken_stream_loses_what_was_sent_but_not_what_was_framed) {
    struct result *sent = wire_put("a", "");
    TAKE(1);
    wire.unflushed = true;
    struct result *framed = wire_put("b", "");
    wire.unflushed = false;
    wire_down(1);
    ENDED(sent, UNKNOWN, "connection");
    REPLY(TAKE(2), INVALID);
    ENDED(framed, INVALID, "");
    NOTHING_SENT();
}

Test(router_calls, a_full_stream_is_waited_for) {
    wire.send_status[1] = STATUS_BUSY;
    wire.timeout_us = 20 * MS;
    struct result *put = wire_put("a", "");
    wire_pass(20 * MS);
    ENDED(put, BUSY, "): overloaded");
    cr_assert(wire.router->retries_total >= 3 && wire.router->retries_total <= 4);
    wire_put("a", "");
    wire.send_status[1] = STATUS_OK;
    SENT_AFTER(MS, 2 * MS + 1);
    TAKE(1);
}

Test(router_calls, a_large_frame_leaves_before_the_flush) {
    struct txn_op op = {
        .kind = TXN_OP_PUT, .key = S("a"), .value = wire_bytes('v', ROUTER_FRAME_BYTES / 2)};
    const struct txn_command command = {.ops = &op, .op_count = 1};
    wire.unflushed = true;
    SUBMIT(.op = ROUTER_WRITE, .command = &command);
    NOTHING_SENT();
    SUBMIT(.op = ROUTER_WRITE, .command = &command);
    cr_assert_eq(wire.sent_count, 2);
}

Test(router_calls, a_late_flush_neither_repeats_nor_forgets_an_attempt) {
    wire.unflushed = true;
    wire_get("a");
    GET("a", .read_mode = RANGE_READ_STALE);
    wire_pass(700 * MS);
    wire.unflushed = false;
    wire_step();
    TAKE(1);
    wire_ok(TAKE(1));
    SENT_AFTER(300 * MS, 500 * MS);
}

Test(router_calls, an_answer_to_what_the_node_never_got_is_corrupt) {
    wire_get("a");
    struct sent forged = *TAKE(1);
    forged.node_id = 2;
    cr_assert_eq(wire_try(&forged, wire_success(&forged)), STATUS_CORRUPTION);
    wire.unflushed = true;
    wire_get("a");
    forged.node_id = 1;
    forged.request.call_id++;
    cr_assert_eq(wire_try(&forged, wire_success(&forged)), STATUS_CORRUPTION);
    cr_assert_eq(wire.unanswered, 2);
}

Test(router_calls, a_frame_is_read_up_to_its_first_fault) {
    struct result *put = wire_put("a", "");
    struct buf frame = {0};
    const struct range_reply good = {.call_id = TAKE(1)->request.call_id, .kind = RANGE_WRITE},
                             bad = {.call_id = 99};
    range_frame_begin(&frame);
    range_reply_encode(&frame, &bad);
    range_reply_encode(&frame, &good);
    cr_assert_eq(router_replies(wire.router, 1, slice_from_buf(&frame), wire.now_us),
                 STATUS_CORRUPTION);
    cr_assert(!put->done);
    range_frame_begin(&frame);
    range_reply_encode(&frame, &good);
    encode_u8(&frame, 1);
    cr_assert_eq(router_replies(wire.router, 1, slice_from_buf(&frame), wire.now_us),
                 STATUS_CORRUPTION);
    ENDED(put, OK, "");
    buf_done(&frame);
}

Test(router_calls, pauses_double_while_a_refusal_repeats) {
    const struct range_reply replies[] = {
        {.code = RANGE_REPLY_BUSY},
        {.code = RANGE_REPLY_UNKNOWN},
        {.code = RANGE_REPLY_UNAVAILABLE},
        {.code = RANGE_REPLY_STALE_EPOCH},
        {.kind = RANGE_WRITE, .outcome.result = TXN_REFUSED_WRONG_RANGE}};
    for (int i = 0; i < 5; i++) {
        wire_start();
        wire_put("a", "id");
        for (uint64_t us = 2 * MS; us <= 8 * MS; us *= 2) {
            wire_reply(TAKE(1), replies[i]);
            SENT_AFTER(us / 2 + 1, us + 1);
        }
        cr_assert_eq(wire.refreshes > 0, i >= 3);
    }
}

Test(router_calls, backoff_never_overflows) {
    for (uint32_t attempts = 7; attempts < 100; attempts++) {
        uint64_t us = router_backoff_us(wire.router, 2 * MS, 200 * MS, attempts);
        cr_assert(us > 100 * MS && us <= 200 * MS + 1);
    }
}

Test(router_calls, the_last_complaint_is_told_and_not_risked_near_the_deadline) {
    wire.timeout_us = 100 * MS;
    struct result *put = wire_put("a", "");
    REPLY(TAKE(1), UNAVAILABLE, .text = S("first"));
    wire_pass(60 * MS);
    REPLY(TAKE(1), UNAVAILABLE, .text = wire_bytes('x', 5000));
    wire_pass(40 * MS);
    NOTHING_SENT();
    ENDED(put, UNAVAILABLE, "): node 1: xxx");
    cr_assert(strlen(put->text) < 400);
}

Test(router_calls, a_complaint_that_is_not_repeated_lapses) {
    struct result *put = wire_put("a", "");
    REPLY(TAKE(1), UNAVAILABLE, .text = S("away"));
    wire_await();
    wire_ok(TAKE(1));
    ENDED(put, OK, "");
    wire_pass(1000 * MS);
    for (uint64_t node_id = 1; node_id <= 3; node_id++)
        wire.send_status[node_id] = STATUS_UNAVAILABLE;
    wire.timeout_us = 100 * MS;
    put = wire_put("a", "");
    for (int i = 0; i < 100; i++)
        wire_pass(MS);
    ENDED(put, UNAVAILABLE, "no leader elected");
}

Test(router_calls, busy_is_waited_out_five_times) {
    struct result *put = wire_put("a", "");
    for (uint32_t i = 0; i < ROUTER_BUSY_MAX; i++) {
        REPLY(TAKE(1), BUSY, .retry_after_us = 70 * MS);
        SENT_AFTER(70 * MS, 70 * MS);
    }
    REPLY(TAKE(1), BUSY, .retry_after_us = 123);
    ENDED(put, BUSY, "nothing was changed");
    cr_assert_eq(put->reply.retry_after_us, 123);
}

Test(router_calls, busy_is_told_at_once_when_the_pause_would_use_up_the_time) {
    struct result *get = GET("ah", .per_range = true);
    TAKE(1);
    REPLY(TAKE(1), BUSY, .retry_after_us = 4950 * MS);
    ENDED(get, BUSY, "range 2");
}

Test(router_calls, ten_answers_pay_for_one_retry) {
    wire_route(1)->retry_credit = 0;
    for (uint32_t i = 0; i < ROUTER_RETRY_COST; i++) {
        struct result *put = wire_put("a", "");
        REPLY(TAKE(1), BUSY);
        ENDED(put, BUSY, "");
        wire_get("a");
        wire_ok(TAKE(1));
    }
    struct result *put = wire_put("a", "");
    REPLY(TAKE(1), BUSY);
    wire_await();
    REPLY(TAKE(1), BUSY);
    ENDED(put, BUSY, "");
}

Test(router_calls, busy_never_ends_what_is_uncertain_or_frees_locks) {
    for (int uncertain = 0; uncertain < 2; uncertain++) {
        wire_start();
        struct result *result = uncertain ? wire_put("a", "id") : wire_phase(TXN_CHECK);
        if (uncertain) REPLY(TAKE(1), UNKNOWN);
        for (int i = 0; i < 12; i++) {
            wire_await();
            REPLY(TAKE(1), BUSY);
        }
        cr_assert(!result->done);
    }
}

Test(router_calls, a_stalled_range_is_spared_new_writes_with_little_time) {
    wire_put("a", "");
    struct sent *first = TAKE(1);
    wire_pass(300 * MS);
    wire.timeout_us = 300 * MS;
    wire_put("a", "");
    struct sent *second = TAKE(1);
    wire.timeout_us = 299 * MS;
    ENDED(wire_put("a", ""), BUSY, "");
    ENDED(wire_phase(TXN_PREWRITE), BUSY, "");
    cr_assert(!wire_phase(TXN_CHECK)->done);
    NOTHING_SENT();
    wire_get("a");
    TAKE(1);
    wire_ok(first);
    wire_ok(second);
    cr_assert_eq(wire_route(1)->pace.queued, 0);
    cr_assert_eq(wire_route(1)->pace.served, 2);
    SENT_AFTER(MS, 8 * MS);
}

Test(router_calls, only_writes_sent_by_this_route_count_in_its_pace) {
    wire_put("a", "");
    wire_put("a", "");
    wire_forget(1);
    wire_map(wire_range(1, "", "g", 5), 1);
    wire_get("a");
    wire_put("a", "");
    wire_ok(TAKE(1));
    REPLY(TAKE(1), INVALID);
    wire_ok(TAKE(1));
    cr_assert_eq(wire_route(1)->pace.queued, TAKE(1)->request.command.len + ROUTER_WORK_PER_WRITE);
    cr_assert_eq(wire_route(1)->pace.served, 0);
}

/* Locks of as many transactions, whose anchors lie in range 3. */
static struct slice locks(uint8_t count, uint64_t ts) {
    struct buf text = {0};
    for (uint8_t i = 1; i <= count; i++)
        txn_lock_encode(
            &text, &(struct txn_lock){
                       .key = S("a"), .ts = ts, .id = {{i}}, .anchor = S("q"), .part = S("a")});
    struct slice copy = arena_copy(&wire.arena, slice_from_buf(&text));
    buf_done(&text);
    return copy;
}

Test(router_calls, a_lock_with_a_timestamp_is_recovered_when_met_twice) {
    for (uint64_t ts = 0; ts < 2; ts++) {
        wire_start();
        wire_get("a");
        REPLY(TAKE(1), LOCKED, .text = locks(1, ts));
        SENT_AFTER(2 * MS, 4 * MS + 1);
        REPLY(TAKE(1), LOCKED, .text = locks(1, ts));
        if (ts > 0) cr_assert_eq(TAKE(1)->request.range_id, 3);
        NOTHING_SENT();
    }
}

Test(router_calls, named_orphans_are_recovered_while_half_of_the_router_is_free) {
    wire.router->config.outstanding_max = 8;
    struct result *part = wire_phase(TXN_PREWRITE);
    REPLY(TAKE(1), LOCKED, .text = locks(3, 5));
    cr_assert_eq(part->outcome, TXN_LOCKED);
    TAKE(1);
    TAKE(1);
    NOTHING_SENT();
    wire_get("a");
    REPLY(TAKE(1), LOCKED, .text = locks(9, 5));
    TAKE(1);
    NOTHING_SENT();
}

Test(router_calls, a_prewrite_for_the_wrong_range_goes_back_to_its_coordinator) {
    struct result *part = wire_phase(TXN_PREWRITE);
    REPLY(TAKE(1), OK, .kind = RANGE_WRITE, .outcome.result = TXN_REFUSED_WRONG_RANGE);
    cr_assert_eq(part->outcome, TXN_REFUSED_WRONG_RANGE);
}

Test(router_calls, ages_follow_the_highest_commit_timestamp) {
    for (uint64_t ts = 900; ts >= 800; ts -= 100) {
        wire_put("a", "");
        REPLY(TAKE(1), OK, .kind = RANGE_WRITE, .outcome.commit_ts = ts);
    }
    cr_assert_eq(wire.router->logical_ts, 901);
}

Test(router_calls, too_many_pieces_after_a_split_do_not_hide_an_earlier_attempt) {
    for (int uncertain = 0; uncertain < 2; uncertain++) {
        wire_start();
        struct txn_command command = {.request_id = S("id"),
                                      .guard_count = TXN_COMMAND_PARTS_MAX / 2 + 1};
        command.guards = ARENA_NEW_ARRAY(&wire.arena, struct txn_guard, command.guard_count);
        for (uint32_t i = 0; i < command.guard_count; i++)
            command.guards[i] = (struct txn_guard){
                .kind = TXN_GUARD_UNCHANGED, .key = S("a"), .end = S("f"), .version = 1};
        struct result *write = SUBMIT(.op = ROUTER_WRITE, .command = &command);
        if (uncertain) REPLY(TAKE(1), UNKNOWN);
        wire_await();
        REPLY(TAKE(1), STALE_EPOCH, .descriptor = wire_range(1, "", "d", 6));
        wire_ended(write, uncertain ? ROUTER_UNKNOWN : ROUTER_INVALID, "fewer or shorter",
                   __LINE__);
    }
}

Test(router_calls, a_full_router_takes_every_step_but_no_new_work) {
    for (int by_bytes = 0; by_bytes < 2; by_bytes++) {
        wire_start();
        wire_get("a");
        if (by_bytes)
            wire.router->config.outstanding_bytes_max = wire.router->outstanding_bytes;
        else
            wire.router->config.outstanding_max = 1;
        ENDED(wire_get("a"), BUSY, "too many");
        cr_assert(!wire_phase(TXN_PREWRITE)->done && !wire_phase(TXN_CHECK)->done);
        for (int i = 0; i < 3; i++)
            wire_ok(TAKE(1));
        cr_assert(!wire_get("a")->done);
    }
}

/* Otherwise its caller would hear UNKNOWN of a write that was refused. */
Test(router_calls, a_full_router_records_the_refusal_of_a_keyed_write) {
    struct txn_op add = {.kind = TXN_OP_ADD, .key = S("z"), .delta = 1};
    const struct txn_command command = {.op_count = 1, .ops = &add};
    router_set_cluster_version(wire.router, CLUSTER_VERSION_OLDEST);
    struct result *write =
        SUBMIT(.op = ROUTER_WRITE, .command = &command, .once = &(struct router_once){S("pay")});
    const struct sent *sent = TAKE(1);
    wire_get("a");
    TAKE(1);
    wire.router->config.outstanding_max = 1;
    REPLY(sent, OK, .kind = RANGE_WRITE, .outcome = {.result = TXN_REFUSED_BOUND, .index = 1});
    wire_ok(TAKE(1));
    ENDED(write, OK, "");
    cr_assert_eq(write->outcome, TXN_REFUSED_BOUND);
}

Test(router_calls, a_full_router_asks_for_longer_pauses_while_it_mostly_refuses) {
    wire.router->config.outstanding_max = 1;
    wire_get("a");
    cr_assert_leq(wire_get("a")->reply.retry_after_us, 10 * MS);
    for (int i = 0; i < 1000; i++) {
        wire_get("a");
        wire_pass(MS);
    }
    cr_assert_geq(wire_get("a")->reply.retry_after_us, 100 * MS);
}

/* Clients can send any number of these, so they must not be without a bound. */
Test(router_calls, work_that_goes_on_has_a_bounded_reserve) {
    const struct range_claim release = {.action = RANGE_CLAIM_RELEASE, .request_id = S("id")};
    const struct range_claim more = {
        .action = RANGE_CLAIM_ACQUIRE, .request_id = S("id"), .holds_others = true};
    const struct router_request kinds[] = {
        {.is_admitted = true}, {.claim_age = 5}, {.claim = &release}, {.claim = &more}};
    for (size_t i = 0; i < 8; i++) {
        struct router_request request = kinds[i / 2];
        request.key_count = 1;
        wire_start();
        request.keys = wire_keys("a");
        wire_get("a");
        TAKE(1);
        if (i % 2)
            wire.router->config.outstanding_bytes_max = wire.router->outstanding_bytes;
        else
            wire.router->config.outstanding_max = 1;
        for (int round = 0; round < 2; round++) {
            const struct result *taken = wire_submit(request);
            cr_assert(!taken->done, "kind %zu", i / 2);
            ENDED(wire_submit(request), BUSY, "too many");
            REPLY(TAKE(1), DENIED);
            ENDED(taken, DENIED, "");
        }
    }
}

Test(router_calls, the_configuration_is_kept_where_it_is_given) {
    wire_restart_empty((struct router_config){.default_timeout_us = 9,
                                              .backoff_min_us = 7,
                                              .backoff_max_us = 3,
                                              .attempt_timeout_us = 8});
    const struct router_config *config = &wire.router->config;
    cr_assert(config->default_timeout_us == 9 && config->attempt_timeout_us == 8);
    cr_assert(config->backoff_min_us == 7 && config->backoff_max_us == 7);
}

Test(router_calls, time_does_not_run_backwards) {
    router_tick(wire.router, 5);
    cr_assert_eq(wire.router->now_us, wire.now_us);
}

static const struct router_request describe = {.op = ROUTER_DESCRIBE, .range_id = 1};

static void count_answer(void *ctx, const struct router_reply *reply) {
    ++*(uint32_t *)ctx;
}

static void submit_again(void *ctx, const struct router_reply *reply) {
    uint64_t next_attempt_id = wire.router->next_attempt_id;
    router_submit(wire.router, &describe, wire.now_us, count_answer, ctx);
    cr_assert_eq(wire.router->next_attempt_id, next_attempt_id);
    cr_assert_eq(*(uint32_t *)ctx, reply->code == ROUTER_UNAVAILABLE);
}

Test(router_calls, what_a_callback_submits_is_sent_after_it) {
    uint32_t answers = 0;
    router_submit(wire.router, &describe, wire.now_us, submit_again, &answers);
    wire_step();
    wire_ok(TAKE(1));
    wire_ok(TAKE(1));
    cr_assert_eq(answers, 1);
}

Test(router_calls, a_closing_router_answers_all_and_takes_no_more) {
    uint32_t answers = 0;
    router_submit(wire.router, &describe, wire.now_us, submit_again, &answers);
    wire_forget(2);
    struct result *sent = wire_put("a", ""), *unrouted = wire_put("h", "");
    router_free(wire.router);
    wire.router = NULL;
    ENDED(sent, UNKNOWN, "request id");
    ENDED(unrouted, UNAVAILABLE, "shutting down");
    cr_assert_eq(answers, 1);
}

Test(router_calls, memory_kept_for_new_calls_is_bounded) {
    uint32_t answers = 0;
    wire.unflushed = true;
    for (uint32_t i = 0; i <= ROUTER_SPARE_MAX; i++)
        router_submit(wire.router, &describe, wire.now_us, count_answer, &answers);
    wire.now_us += 5000 * MS;
    router_tick(wire.router, wire.now_us);
    cr_assert_eq(answers, ROUTER_SPARE_MAX + 1);
    wire_get("a");
    cr_assert_eq(wire.router->spare_call_count, ROUTER_SPARE_MAX - 1);
    cr_assert_eq(wire.router->spare_part_count, ROUTER_SPARE_MAX - 1);
}

Test(router_calls, arenas_do_not_grow_from_call_to_call) {
    size_t bytes[3];
    for (int i = 0; i < 3; i++) {
        wire_get("a");
        bytes[i] = wire.router->outstanding_bytes + wire.router->scratch.used_bytes +
                   wire.router->reply_arena.used_bytes;
        wire_ok(TAKE(1));
    }
    cr_assert_eq(bytes[1], bytes[2]);
}

Test(router_calls, requests_are_taken_up_to_their_limits) {
    struct slice *keys = ARENA_NEW_ARRAY(&wire.arena, struct slice, RANGE_GET_KEYS_MAX + 1);
    struct range_replica_change steps[RANGE_REPLICAS_MAX + 1];
    for (uint32_t i = 0; i <= RANGE_GET_KEYS_MAX; i++)
        keys[i] = S("a");
    for (uint32_t i = 0; i <= RANGE_REPLICAS_MAX; i++)
        steps[i] = (struct range_replica_change){RANGE_REMOVE, i + 1};
    for (uint32_t over = 0; over < 2; over++) {
        struct slice key = wire_bytes('b', TXN_KEY_BYTES_MAX + over),
                     bound = wire_bytes('b', TXN_BOUND_BYTES_MAX + over),
                     tiny = wire_bytes('b', 1 - over);
        const struct router_request requests[] = {
            {.op = ROUTER_GET, .keys = keys, .key_count = RANGE_GET_KEYS_MAX + over},
            {.op = ROUTER_GET, .keys = keys, .key_count = 1 - over},
            {.op = ROUTER_GET, .keys = &key, .key_count = 1},
            {.op = ROUTER_GET, .keys = &tiny, .key_count = 1},
            {.op = ROUTER_SCAN, .start = bound},
            {.op = ROUTER_SCAN, .end = bound},
            {.op = ROUTER_SCAN, .start = S("b"), .end = S(over ? "b" : "c")},
            {.op = ROUTER_SPLIT, .split_key = key},
            {.op = ROUTER_SPLIT, .split_key = tiny},
            {.op = ROUTER_CHANGE_REPLICAS,
             .range_id = 1,
             .changes = steps,
             .change_count = RANGE_REPLICAS_MAX + over},
            {.op = ROUTER_CHANGE_REPLICAS,
             .range_id = 1,
             .changes = steps,
             .change_count = 1 - over},
            {.op = over ? ROUTER_RENEW + 1 : ROUTER_DESCRIBE, .range_id = 1},
        };
        for (size_t i = 0; i < sizeof(requests) / sizeof(*requests); i++) {
            struct result *result = wire_submit(requests[i]);
            if (over)
                ENDED(result, INVALID, " ");
            else
                TAKE(1);
        }
    }
}

Test(router_calls, nothing_is_sent_at_the_deadline) {
    ENDED(GET("a", .deadline_us = wire.now_us), TIMEOUT, "");
    NOTHING_SENT();
}

Test(router_calls, a_pause_before_the_call_does_not_count_against_its_time) {
    uint32_t answers = 0;
    bool outermost = router_enter(wire.router, wire.now_us);
    router_call_start(wire.router, &describe, CALL_CLIENT, 700 * MS, count_answer, &answers);
    router_leave(wire.router, outermost);
    SENT_AFTER(700 * MS, 700 * MS);
    struct sent *sent = TAKE(1);
    cr_assert_eq(sent->request.timeout_us, 4950 * MS);
    wire_ok(sent);
}

Test(router_calls, without_a_request_id_only_parts_of_transactions_are_repeated) {
    struct result *put = wire_put("a", "");
    REPLY(TAKE(1), UNKNOWN);
    ENDED(put, UNKNOWN, "may or may not");
    wire_phase(TXN_CHECK);
    REPLY(TAKE(1), UNKNOWN);
    SENT_AFTER(MS, 2 * MS + 1);
}

Test(router_calls, a_lock_in_the_way_stops_clean_up_from_lingering) {
    wire_put("a", "");
    REPLY(TAKE(1), LOCKED, .text = locks(1, 5));
    cr_assert_eq(wire.router->coordinator->linger_suspended_until_us,
                 wire.now_us + ROUTER_LINGER_SUSPEND_US);
}
