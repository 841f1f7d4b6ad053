/* Closing a timestamp for watches: what holds it back, and whose word counts. */
#include "range/formats/probe.h"
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_closing);

static const struct range_reply *watch_reply;
static struct range_close_question question;
static uint64_t last_ts;

static void start_watching(void) {
    solo_start();
    last_ts = solo_write(solo_put("a", "1"));
    struct range_request request = solo_watch("a", "c", last_ts);
    request.timeout_us = 10 * SOLO_SECOND_US;
    watch_reply = solo_ask(request);
    const struct range_pending *pending =
        range_pending_of(solo_replica(SOLO_LEFT)->watches->asleep.next);
    question = (struct range_close_question){SOLO_LEFT, pending->call_id};
}

static const struct range_reply *ask(uint64_t least, bool issued) {
    const struct range_close_request close = {
        .least = least, .count = 1, .questions = &question, .issued = issued};
    solo.peers[2].probe = solo.peers[3].probe = SLICE_EMPTY;
    return solo_ask(
        (struct range_request){.kind = RANGE_CLOSE, .range_id = SOLO_LEFT, .close = &close});
}

static const struct range_reply *ask_to_close(uint64_t least) {
    return ask(least, false);
}

static struct range_probe probe_at(uint64_t node) {
    struct range_probe probe;
    cr_assert_eq(range_probe_decode(solo.peers[node].probe, &probe), STATUS_OK);
    return probe;
}

static void send_probe(uint64_t node, const struct range_probe *probe) {
    struct buf frame = {0};
    range_raft_frame_begin(&frame);
    range_raft_frame_add_probe(&frame, probe);
    cr_assert_eq(range_store_raft_frame(solo.store, node, slice_from_buf(&frame)), STATUS_OK);
    buf_done(&frame);
    solo_settle();
}

static void vouch(uint64_t node, struct range_probe_id id, uint8_t bits) {
    send_probe(node, &(struct range_probe){
                         .is_answer = true, .id = id, .count = 1, .items = slice_make(&bits, 1)});
}

static uint64_t closed_of(const struct range_reply *reply) {
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    return reply->close->results[0].closed;
}

Test(range_closing, a_quiet_range_closes_by_one_followers_word_and_stays_quiet) {
    solo.config.quiesce_ticks = 5;
    solo.peers[2].incarnation = solo.peers[3].incarnation = 7;
    start_watching();
    solo_run_us(SOLO_SECOND_US / 2);
    const struct raft *raft = solo_replica(SOLO_LEFT)->raft;
    uint64_t last_index = raft_last_id(raft).index;
    cr_assert(raft_quiet(raft));
    const struct range_reply *reply = ask_to_close(0);
    SOLO_EXPECT(reply, SOLO_WAITS);
    vouch(3, probe_at(3).id, 1);
    cr_assert_gt(closed_of(reply), last_ts);
    SOLO_EXPECT(watch_reply, SOLO_WAITS);
    while ((int)watch_reply->code == SOLO_WAITS) { /* nor does the watch's deadline wake it */
        solo_run_us(SOLO_TICK_US);
        cr_assert(raft_quiet(raft));
    }
    cr_assert_eq(raft_last_id(raft).index, last_index);
    cr_assert_gt(solo_write(solo_put("a", "2")), closed_of(reply));
}

Test(range_closing, only_a_voters_answer_to_this_probe_counts) {
    start_watching();
    const struct range_reply *reply = ask_to_close(0);
    struct range_probe_id id = probe_at(2).id;
    vouch(2, id, 0);
    vouch(4, id, 1);
    vouch(2, (struct range_probe_id){id.worker, id.number, id.ts - 1}, 1);
    vouch(2, (struct range_probe_id){id.worker + 1, id.number, id.ts}, 1);
    SOLO_EXPECT(reply, SOLO_WAITS);
    solo_run_us(RANGE_CLOSING_US_MAX + SOLO_TICK_US);
    cr_assert_eq(closed_of(reply), last_ts);
    SOLO_EXPECT(watch_reply, RANGE_REPLY_OK); /* it has gone on as a read */
    cr_assert_gt(watch_reply->watch->position.after, last_ts);
}

Test(range_closing, a_command_in_the_log_holds_it_back) {
    start_watching();
    solo.peers_held = true;
    SOLO_EXPECT(solo_ask(solo_put("b", "1")), SOLO_WAITS);
    cr_assert_eq(closed_of(ask_to_close(0)), last_ts);
}

Test(range_closing, only_a_lock_on_the_watched_keys_holds_it_back) {
    start_watching();
    uint64_t other_ts = solo_write(solo_lock("d"));
    const struct range_reply *reply = ask_to_close(0);
    vouch(2, probe_at(2).id, 1);
    cr_assert_gt(closed_of(reply), other_ts);
    uint64_t lock_ts = solo_write(solo_lock("b"));
    cr_assert_eq(closed_of(ask_to_close(0)), lock_ts - 1);
}

Test(range_closing, a_timestamp_that_the_worker_knows_needs_no_oracle) {
    start_watching();
    uint64_t elsewhere_ts = solo_write(solo_put("h", "1"));
    solo.oracle_held = true;
    const struct range_reply *reply = ask_to_close(elsewhere_ts);
    vouch(2, probe_at(2).id, 1);
    cr_assert_eq(closed_of(reply), elsewhere_ts);
    reply = ask_to_close(elsewhere_ts + 1);
    solo_run_us(RANGE_CLOSING_US_MAX + SOLO_TICK_US);
    cr_assert_eq(closed_of(reply), 0);
}

static const struct range_reply *close_with_slow_oracle(void) {
    solo.oracle_held = true;
    const struct range_reply *reply = ask_to_close(0);
    solo_run_us(RANGE_CLOSING_US_MAX + SOLO_TICK_US);
    solo_resume();
    return reply;
}

Test(range_closing, a_slow_oracle_is_waited_for_once_it_has_answered) {
    start_watching();
    cr_assert_eq(closed_of(close_with_slow_oracle()), 0);
    const struct range_reply *reply = close_with_slow_oracle();
    SOLO_EXPECT(reply, SOLO_WAITS);
    vouch(2, probe_at(2).id, 1);
    cr_assert_gt(closed_of(reply), last_ts);
}

Test(range_closing, a_timestamp_that_the_request_brings_needs_no_oracle) {
    start_watching();
    uint64_t brought_ts = solo.next_ts++, asked = solo.worker->oracle.asked;
    const struct range_reply *reply = ask(brought_ts, true);
    vouch(2, probe_at(2).id, 1);
    cr_assert_eq(closed_of(reply), brought_ts);
    cr_assert_eq(solo.worker->oracle.asked, asked);
}

/* The command's timestamp is on its way, and lies below the one that is brought. */
Test(range_closing, a_brought_timestamp_waits_for_the_commands_that_have_asked_before) {
    start_watching();
    solo.oracle_held = solo.peers_held = true;
    SOLO_EXPECT(solo_ask(solo_put("b", "1")), SOLO_WAITS);
    const struct range_reply *reply = ask(solo.next_ts + 100, true);
    cr_assert_eq(solo.peers[2].probe.len, 0);
    solo.oracle_held = false;
    solo_settle();
    cr_assert_eq(closed_of(reply), last_ts);
}

static const struct range_close_reply *ask_to_witness(uint64_t least) {
    const uint64_t ranges[] = {SOLO_LEFT, 99};
    const struct range_close_request close = {least, 1, &question, true, 2, ranges};
    const struct range_reply *reply = solo_ask(
        (struct range_request){.kind = RANGE_CLOSE, .range_id = SOLO_LEFT, .close = &close});
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert(solo.peers[2].probe.len == 0 && solo.peers[3].probe.len == 0);
    cr_assert(reply->close->standing_count == 2 && reply->close->standings[1].term == 0);
    return reply->close;
}

Test(range_closing, with_witnesses_only_a_leader_at_rest_claims_and_none_closes) {
    start_watching();
    const struct range_replica *replica = solo_replica(SOLO_LEFT);
    const struct range_close_reply *reply = ask_to_witness(solo.next_ts++);
    const struct range_close_standing led = reply->standings[0];
    cr_assert(reply->results[0].claims && reply->results[0].closed == last_ts);
    cr_assert(led.term == raft_term(replica->raft) && led.voters == 3);
    cr_assert_eq(led.conf_version, replica->descriptor.epoch.conf_version);
    solo.peers_held = true;
    SOLO_EXPECT(solo_ask(solo_put("b", "1")), SOLO_WAITS);
    cr_assert_not(ask_to_witness(solo.next_ts++)->results[0].claims);
    solo_depose(SOLO_LEFT);
    reply = ask_to_witness(solo.next_ts++);
    cr_assert(!reply->results[0].claims && reply->standings[0].term > led.term);
}

Test(range_closing, witnessed_messages_keep_their_fields_and_end_only_between_their_parts) {
    struct prng prng;
    struct arena arena;
    prng_init(&prng, 1);
    arena_init(&arena, 0);
    for (int run = 0; run < 200; run++) {
        uint64_t ranges[RANGE_CLOSE_WITNESSED_MAX];
        struct range_close_standing standings[RANGE_CLOSE_WITNESSED_MAX];
        uint32_t count = 1 + (uint32_t)prng_below(&prng, RANGE_CLOSE_WITNESSED_MAX), whole = 0;
        for (uint32_t i = 0; i < count; i++) {
            ranges[i] = prng_next(&prng);
            standings[i] = (struct range_close_standing){prng_next(&prng) | 1, ranges[i], 3};
        }
        struct buf bytes = {0};
        range_close_request_encode(
            &bytes, &(struct range_close_request){7, 1, &question, true, count, ranges});
        struct decoder in = decoder_make(slice_from_buf(&bytes));
        const struct range_close_request *request = range_close_request_decode(&in, &arena);
        cr_assert(!in.failed && request->issued && request->witnessed_count == count);
        cr_assert_arr_eq(request->witnessed, ranges, count * sizeof(*ranges));
        buf_clear(&bytes);
        const struct range_close_result result = {.claims = true};
        range_close_reply_encode(&bytes, &(struct range_close_reply){1, &result, count, standings});
        const struct range_close_reply *reply = NULL;
        for (size_t len = 0; len <= bytes.len; len++) {
            arena_reset(&arena);
            in = decoder_make(slice_make(bytes.data, len));
            reply = range_close_reply_decode(&in, &arena);
            whole += !in.failed;
        }
        cr_assert(whole == 2 && reply->results[0].claims && reply->standing_count == count);
        cr_assert(reply->standings[count - 1].term == standings[count - 1].term &&
                  reply->standings[count - 1].conf_version == ranges[count - 1]);
        buf_done(&bytes);
    }
    arena_done(&arena);
}

Test(range_closing, a_timestamp_of_0_is_not_brought) {
    start_watching();
    SOLO_EXPECT(ask(0, true), RANGE_REPLY_INVALID);
}

/* A brought timestamp may come twice, so it does not tell the runs apart. */
Test(range_closing, another_run_gives_its_probes_other_numbers) {
    start_watching();
    uint64_t number = solo.worker->watches->closings.number;
    solo.config.seed++;
    cr_assert_eq(solo_open(), STATUS_OK);
    cr_assert_gt(solo.worker->watches->closings.number - number, UINT32_MAX);
}

Test(range_closing, among_many_peers_a_second_follower_is_probed_only_when_the_first_fails) {
    solo.config.quiesce_ticks = 5;
    solo.peers[2].incarnation = solo.peers[3].incarnation = 7;
    start_watching();
    solo_run_us(SOLO_TICK_US); /* the first review of its peers */
    range_outbox_peer(solo.worker, 4)->shared = true;
    solo_run_us(SOLO_SECOND_US / 2);
    const struct range_reply *reply = ask_to_close(0);
    cr_assert(solo.peers[2].probe.len > 0 && solo.peers[3].probe.len == 0);
    solo_run_us(SOLO_TICK_US);
    vouch(3, probe_at(3).id, 1);
    cr_assert_gt(closed_of(reply), last_ts);
    solo.peers[2].incarnation = 0;
    solo_run_us(SOLO_SECOND_US / 2);
    SOLO_EXPECT(ask_to_close(0), SOLO_WAITS);
    cr_assert(solo.peers[2].probe.len == 0 && solo.peers[3].probe.len > 0);
}

Test(range_closing, nothing_is_known_of_a_question_that_was_answered) {
    start_watching();
    solo_write(solo_put("b", "1"));
    cr_assert_eq(closed_of(ask_to_close(0)), 0);
}

Test(range_closing, a_node_vouches_for_its_replicas_that_are_in_no_higher_term) {
    solo_start();
    solo_depose(SOLO_LEFT);
    uint64_t term = raft_term(solo_replica(SOLO_LEFT)->raft);
    const struct range_probed probed[] = {
        {SOLO_LEFT, 1, term}, {SOLO_LEFT, 1, term - 1}, {SOLO_LEFT, 9, term}, {99, 1, term}};
    struct buf items = {0};
    for (size_t i = 0; i < SOLO_COUNT(probed); i++)
        range_probed_encode(&items, &probed[i]);
    send_probe(2, &(struct range_probe){.id = {3, 4, 5}, .count = 4, .items = solo_keep(&items)});
    struct range_probe answer = probe_at(2);
    cr_assert(answer.is_answer && answer.id.number == 4 && answer.id.ts == 5);
    cr_assert_eq(answer.items.data[0], 1);
}

Test(range_closing, a_node_that_is_not_informed_refuses) {
    start_watching();
    solo.store->is_informed = false;
    SOLO_EXPECT(ask_to_close(0), RANGE_REPLY_UNAVAILABLE);
}

Test(range_closing, only_one_byte_is_the_notice_of_a_full_disk) {
    struct buf bytes = {0};
    struct range_probe got;
    range_probe_encode(&bytes, &(struct range_probe){.no_room = true});
    cr_assert(slice_equal(slice_from_buf(&bytes), SLICE_LITERAL("\x02")));
    cr_assert(range_probe_decode(slice_from_buf(&bytes), &got) == STATUS_OK && got.no_room);
    buf_append_byte(&bytes, 0);
    cr_assert_eq(range_probe_decode(slice_from_buf(&bytes), &got), STATUS_CORRUPTION);
    buf_done(&bytes);
}

Test(range_closing, a_probe_keeps_its_fields_and_no_other_length_is_taken) {
    struct prng prng;
    prng_init(&prng, 1);
    for (int run = 0; run < 200; run++) {
        struct buf items = {0}, bytes = {0};
        struct range_probe sent = {
            .is_answer = run % 2,
            .id = {prng_below(&prng, 64), prng_next(&prng), prng_next(&prng)},
            .count = 1 + (uint32_t)prng_below(&prng, 20)};
        for (uint32_t i = 0; i < sent.count; i++) {
            if (!sent.is_answer)
                range_probed_encode(&items, &(struct range_probed){prng_next(&prng), i, 1});
            else if (i % 8 == 0)
                buf_append_byte(&items, (uint8_t)prng_next(&prng));
        }
        sent.items = solo_keep(&items);
        range_probe_encode(&bytes, &sent);
        struct range_probe got;
        cr_assert_eq(range_probe_decode(slice_from_buf(&bytes), &got), STATUS_OK);
        cr_assert(got.is_answer == sent.is_answer && got.count == sent.count);
        cr_assert(got.id.worker == sent.id.worker && got.id.number == sent.id.number &&
                  got.id.ts == sent.id.ts && slice_equal(got.items, sent.items));
        size_t whole = bytes.len;
        buf_append_byte(&bytes, 1);
        for (size_t len = 0; len <= bytes.len; len++)
            cr_assert_eq(range_probe_decode(slice_make(bytes.data, len), &got) == STATUS_OK,
                         len == whole);
        buf_done(&bytes);
    }
}
