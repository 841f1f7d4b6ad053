/* Forwarded writes. One router plays both sides, and the test carries the frames between them. */
#include <stdatomic.h>
#include <stdio.h>

#include "router/coordinator/batch/offer.h"
#include "router/metrics.h"
#include "router/proxy.h"
#include "tests/range/harness/router_fake.h"

#define WRITES 12U
#define STEP_US 500U
#define GROWTH(name) ((uint32_t)atomic_exchange(&metric_router_##name##_total.value, 0))

/* Frames on their way. */
struct way {
    struct buf frames;
    bool is_blocked;
};

static struct fake fake;
static struct router_io to_ranges;
static struct way out, back;
static uint64_t proxy_node;
static struct answer answers[ROUTER_PROXY_WRITES_MIN];
static struct txn_guard *guard; /* of every write; NULL: none */
static uint32_t submitted;
static bool has_company = true;
static uint32_t offered_ranges = 3;  /* by other routers */
static enum range_forward_kind vote; /* on the last offer of another router */

static void expect_prewrites_of_caller(struct slice frame) {
    struct arena arena = {0};
    struct decoder calls;
    cr_assert_eq(range_frame_open(frame, &calls), STATUS_OK);
    for (struct slice call; range_frame_next(&calls, &call);) {
        struct range_request request;
        struct txn_command command;
        cr_assert_eq(range_request_decode(call, &arena, &request), STATUS_OK);
        if (request.kind != RANGE_WRITE) continue;
        cr_assert_eq(txn_command_decode(request.command, &arena, &command), STATUS_OK);
        if (!command.part || command.part->phase != TXN_PREWRITE) continue;
        cr_assert(slice_equal(request.user, SLICE_LITERAL("ada")));
        cr_assert_geq(command.part->age, txn_age(TXN_PRIORITY_LOW, 0));
        cr_assert(!command.short_lived, "at a high priority it would pass locks for update");
    }
    arena_done(&arena);
}

static enum status send_frame(void *ctx, uint64_t node_id, struct slice frame) {
    if (!range_is_forward_frame(frame)) {
        expect_prewrites_of_caller(frame);
        return to_ranges.send(ctx, node_id, frame);
    }
    proxy_node = node_id;
    encode_bytes(&out.frames, frame);
    return STATUS_OK;
}

static void send_back(struct router_peer *peer, struct slice frame) {
    encode_bytes(&back.frames, frame);
}

static void note_verdict(struct router_peer *peer, struct slice frame) {
    vote = (enum range_forward_kind)frame.data[1];
}

static void keep(struct router_peer *peer) {}

static struct router_peer source = {send_back, keep, keep};
static struct router_peer others[4];

static enum range_forward_kind offer(uint32_t other, uint32_t writes, const char *user) {
    struct range_forward_message message = {.kind = RANGE_FORWARD_OFFER, .load.writes = writes};
    struct buf frame = {0};
    for (uint64_t range_id = 1; range_id <= offered_ranges; range_id++)
        range_forward_load_note(&message.load, slice_from_text(user), range_id);
    range_forward_encode(&frame, &message);
    others[other] = (struct router_peer){note_verdict, keep, keep};
    cr_assert_eq(
        router_proxy_receive(fake.router, &others[other], slice_from_buf(&frame), fake.now_us),
        STATUS_OK);
    router_flush(fake.router, fake.now_us);
    buf_done(&frame);
    return vote;
}

static void carry(struct way *way) {
    if (way->is_blocked || way->frames.len == 0) return;
    for (struct decoder in = decoder_make(slice_from_buf(&way->frames)); decoder_left(&in) > 0;) {
        const struct slice frame = decode_bytes(&in);
        cr_assert_eq(way == &out ? router_proxy_receive(fake.router, &source, frame, fake.now_us)
                                 : router_replies(fake.router, proxy_node, frame, fake.now_us),
                     STATUS_OK);
    }
    buf_clear(&way->frames);
}

static void run(uint64_t for_us) {
    for (uint64_t steps = for_us / STEP_US; steps > 0; steps--) {
        const uint64_t until_us = fake.now_us + STEP_US;
        if (has_company) (void)offer(0, WRITES, "ada"); /* it counts whether accepted or not */
        carry(&out);
        carry(&back);
        fake_run(&fake, until_us);
        fake.now_us = until_us;
    }
}

/* Only a request record keeps these from happening twice. */
static void submit(uint32_t count, bool has_private_id) {
    struct txn_op ops[2] = {{.kind = TXN_OP_ADD,
                             .escrow = true,
                             .key = SLICE_LITERAL("a"),
                             .delta = 1,
                             .maximum = INT64_MAX}};
    ops[1] = ops[0];
    ops[1].key = SLICE_LITERAL("q");
    for (uint32_t i = 0; i < count; i++, submitted++) {
        struct txn_command command = {
            .guard_count = guard != NULL, .guards = guard, .op_count = 2, .ops = ops};
        if (has_private_id) command.request_id = slice_make(&submitted, sizeof(submitted));
        const struct router_request write = {.op = ROUTER_WRITE,
                                             .user = SLICE_LITERAL("ada"),
                                             .priority = TXN_PRIORITY_LOW,
                                             .command = &command,
                                             .has_private_id = has_private_id};
        fake_submit(&fake, &write, &answers[i]);
    }
}

static void expect_answers(enum router_code code) {
    for (uint32_t i = 0; i < WRITES; i++)
        cr_assert(answers[i].times == 1 && answers[i].code == code, "%u: %s", i, answers[i].text);
}

static void expect_each_once(void) {
    static struct answer rows;
    char expected[32];
    expect_answers(ROUTER_OK);
    out.is_blocked = back.is_blocked = false;
    run(FAKE_SECOND);
    fake_scan(&fake, "", "", false, 0, &rows);
    run(FAKE_SECOND);
    (void)snprintf(expected, sizeof(expected), "a=%u,q=%u,", submitted, submitted);
    cr_assert_str_eq(rows.rows, expected);
}

static void start(void) {
    fake_start_warm(&fake, 1);
    fake.router->config.forward_nodes_min = 1;
    to_ranges = fake.router->io;
    fake.router->io.send = send_frame;
}

static void make_offer(void) {
    submit(WRITES, false);
    run(ROUTER_OFFER_US / 2);
    expect_answers(ROUTER_OK);
    cr_assert_eq(GROWTH(forwards), 0);
}

static void start_forwarding(void) {
    start();
    make_offer();
}

static void tear_down(void) {
    fake_done(&fake);
    buf_done(&out.frames);
    buf_done(&back.frames);
}

TestSuite(router_forward, .fini = tear_down);

Test(router_forward, concurrent_writes_share_one_batch_and_a_lone_one_takes_no_hop) {
    start_forwarding();
    (void)GROWTH(groups); /* from here on */
    submit(WRITES, false);
    run(ROUTER_BATCH_CONTENDED_US);
    cr_assert(GROWTH(forwards) == WRITES && GROWTH(gathered) == WRITES && GROWTH(groups) == 1);
    submit(1, false);
    run(ROUTER_OFFER_US);
    cr_assert_eq(GROWTH(forwards), 0);
    expect_each_once();
}

Test(router_forward, unfit_and_drained_nodes_are_passed_over_also_amid_a_load) {
    struct range_unfit_nodes unfit = {0};
    start_forwarding();
    const uint64_t first = proxy_node;
    unfit.node_ids[unfit.count++] = first;
    unfit.drained_ids[unfit.drained_count++] = first + 1;
    router_set_unfit_nodes(fake.router, &unfit);
    for (uint32_t node = 1; node <= FAKE_NODES; node++)
        (void)router_node(fake.router, node); /* from now on it knows them all */
    for (int round = 0; round < 12; round++) {
        (void)GROWTH(forwards); /* from here on */
        submit(WRITES, false);
        run(ROUTER_OFFER_US / 4);
    }
    cr_assert_eq(proxy_node, first + 2, "%lu after %lu", proxy_node, first);
    cr_assert_eq(GROWTH(forwards), WRITES);
    expect_each_once();
}

Test(router_forward, load_is_offered_if_two_of_its_size_fit_one_node) {
    start();
    submit(ROUTER_PROXY_WRITES_MIN / 2 + 1, false);
    run(FAKE_SECOND);
    cr_assert_eq(proxy_node, 0);
    submit(ROUTER_PROXY_WRITES_MIN / 2, false);
    run(FAKE_SECOND);
    cr_assert_neq(proxy_node, 0);
    expect_each_once();
}

static void lose_outcomes(bool has_private_id) {
    start_forwarding();
    back.is_blocked = true;
    submit(WRITES, has_private_id);
    run(FAKE_SECOND);
    cr_assert(GROWTH(gathered) == WRITES && GROWTH(forwards_lost) == WRITES);
    expect_each_once();
}

Test(router_forward, write_without_an_id_survives_a_lost_outcome) {
    lose_outcomes(false);
    cr_assert(!answers[0].outcome.replayed);
}

Test(router_forward, write_with_a_private_id_survives_a_lost_outcome) {
    lose_outcomes(true);
}

Test(router_forward, late_copy_finds_the_record) {
    start_forwarding();
    out.is_blocked = true;
    submit(WRITES, true);
    run(FAKE_SECOND);
    cr_assert_eq(GROWTH(forwards_lost), WRITES);
    expect_each_once();
}

Test(router_forward, copy_that_arrives_after_its_deadline_costs_nothing) {
    start_forwarding();
    out.is_blocked = true;
    submit(WRITES, false);
    run(ROUTER_TIMEOUT_US_DEFAULT);
    (void)GROWTH(transactions); /* from here on */
    expect_each_once();
    cr_assert_eq(GROWTH(transactions), 0);
}

Test(router_forward, slow_ranges_cause_no_repeat) {
    start_forwarding();
    fake.delay_min_us = fake.delay_max_us = FAKE_SECOND / 2;
    submit(WRITES, false);
    run(3 * FAKE_SECOND);
    expect_answers(ROUTER_OK);
    cr_assert(GROWTH(gathered) == WRITES && GROWTH(forwards_lost) == 0);
}

Test(router_forward, writes_of_a_silent_range_ask_it_themselves) {
    start_forwarding();
    run(ROUTER_OFFER_US / 4);
    struct route *route = route_cache_find(&fake.router->cache, SLICE_LITERAL("q"));
    route->heard_us = 0;
    route->unheard_us = 1;
    submit(WRITES, false);
    run(FAKE_SECOND);
    expect_answers(ROUTER_OK);
    const uint64_t forwards = GROWTH(forwards);
    cr_assert(forwards > 0 && forwards < WRITES, "%lu", forwards);
}

Test(router_forward, slow_proxy_gets_no_writes) {
    start();
    out.is_blocked = true;
    make_offer();
    out.is_blocked = false;
    run(4 * STEP_US);
    make_offer();
}

Test(router_forward, write_in_doubt_is_never_said_to_have_changed_nothing) {
    start_forwarding();
    out.is_blocked = true;
    submit(WRITES, false);
    run(STEP_US);
    fake_kill(&fake, 1);
    run(6 * FAKE_SECOND);
    expect_answers(ROUTER_UNKNOWN);
    cr_assert_null(strstr(answers[0].text, "same request id"));
}

Test(router_forward, unrecorded_refusal_is_told_only_if_no_copy_is_left) {
    static struct txn_guard guess = {.kind = TXN_GUARD_EQUALS, .presumed = true};
    guess.key = guess.value = SLICE_LITERAL("b");
    start_forwarding();
    guard = &guess;
    submit(WRITES, true);
    run(ROUTER_BATCH_CONTENDED_US - STEP_US);
    expect_answers(ROUTER_OK);
    cr_assert(GROWTH(forwards_returned) == WRITES &&
              answers[0].outcome.result == TXN_REFUSED_GUARD);
    out.is_blocked = true;
    submit(WRITES, true);
    run(FAKE_SECOND);
    expect_answers(ROUTER_UNKNOWN);
}

Test(router_forward, proxy_takes_shared_loads_up_to_its_capacity) {
    start();
    has_company = false;
    const uint32_t half = ROUTER_PROXY_WRITES_MIN / 2;
    cr_assert_eq(offer(0, half, "ada"), RANGE_FORWARD_UNSHARED);
    cr_assert_eq(offer(1, half, "bea"), RANGE_FORWARD_UNSHARED);
    cr_assert_eq(offer(2, half, "ada"), RANGE_FORWARD_ACCEPTED);
    cr_assert_eq(offer(0, half, "ada"), RANGE_FORWARD_ACCEPTED);
    cr_assert_eq(offer(3, 2, "ada"), RANGE_FORWARD_FULL);
    cr_assert_eq(offer(0, half + 2, "ada"), RANGE_FORWARD_ACCEPTED);
    cr_assert_eq(offer(0, 2 * half, "ada"), RANGE_FORWARD_FULL);
    run(FAKE_SECOND);
    cr_assert_eq(offer(3, half, "ada"), RANGE_FORWARD_UNSHARED);
}

Test(router_forward, proxy_of_many_ranges_is_full_with_the_fewest_writes) {
    start();
    has_company = false;
    const uint32_t half = ROUTER_PROXY_WRITES_MIN / 2;
    offered_ranges = ROUTER_PROXY_DENSE_RANGES_MAX;
    cr_assert_eq(offer(0, half, "ada"), RANGE_FORWARD_UNSHARED);
    for (uint32_t other = 1; other <= 3; other++)
        cr_assert_eq(offer(other, half, "ada"), RANGE_FORWARD_ACCEPTED);
    offered_ranges = ROUTER_PROXY_DENSE_RANGES_MAX + 4; /* some may share a bit */
    ;
    cr_assert_eq(offer(3, half, "ada"), RANGE_FORWARD_FULL);
    cr_assert_eq(offer(2, half, "ada"), RANGE_FORWARD_ACCEPTED);
}

Test(forward_message, round_trips_and_no_part_of_one_decodes) {
    struct prng prng;
    struct arena arena = {0};
    prng_init(&prng, 1);
    for (uint32_t i = 0; i < 200; i++) {
        const uint64_t word = prng_next(&prng) >> i % 64;
        const struct slice bytes = slice_make(&word, i % 7);
        struct range_forward_message message = {
            .kind = (enum range_forward_kind)prng_between(&prng, RANGE_FORWARD_OFFER,
                                                          RANGE_FORWARD_UNKNOWN),
            .id = word,
            .load = {(uint32_t)word, {word, ~word}},
            .deadline_us = word + 1,
            .age = word + 2,
            .user = bytes,
            .command = SLICE_LITERAL("command"),
            .clock_us = word + 3,
            .outcome.commit_ts = word};
        struct buf frame = {0}, again = {0};
        range_forward_encode(&frame, &message);
        for (size_t len = 0; len <= frame.len; len++) {
            struct decoder in = range_forward_open(slice_make(frame.data, len));
            cr_assert_eq(range_forward_next(&in, &arena, &message), len == frame.len);
        }
        range_forward_encode(&again, &message);
        cr_assert(slice_equal(slice_from_buf(&frame), slice_from_buf(&again)));
        buf_done(&frame);
        buf_done(&again);
    }
    arena_done(&arena);
}
