/* Holds over real stores: each is confirmed or given back, exactly once. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/leases/rig.h"
#include "tests/seeds.h"

static void start(void) {
    rig_start(1);
    cr_assert_eq(rig_put("free", "10", 0), TXN_DONE);
}

TestSuite(holds, .init = start, .fini = rig_done);

static struct txn_command *add(const char *key, int64_t delta, const char *request_id) {
    struct txn_op *op = ARENA_NEW_ARRAY(&rig.arena, struct txn_op, 1);
    struct txn_command *command = ARENA_NEW_ARRAY(&rig.arena, struct txn_command, 1);
    *op = (struct txn_op){.kind = TXN_OP_ADD, .key = S(key), .delta = delta, .maximum = 1000};
    *command = (struct txn_command){.request_id = S(request_id), .op_count = 1, .ops = op};
    return command;
}

Test(holds, lapses_once_and_refuses_a_late_confirmation) {
    EXPECT(DONE, HOLD_RESERVE, .id = 7, .ttl_ms = 2000, .command = add("free", -3, ""));
    EXPECT(EXISTS, HOLD_RESERVE, .id = 7, .ttl_ms = 2000, .command = add("free", -3, ""));
    EXPECT(REFUSED, HOLD_RESERVE, .ttl_ms = 2000, .command = add("free", -8, ""));
    rig_run_ms(1900);
    cr_assert_str_eq(rig_get("free"), "7");
    rig_run_ms(8000);
    EXPECT(NOT_FOUND, HOLD_CONFIRM, .id = 7, .command = add("sold", 3, ""));
    EXPECT(NOT_FOUND, HOLD_RELEASE, .id = 7);
    cr_assert_str_eq(rig_get("free"), "10");
    cr_assert_eq(rig_rows(), 2, "the counter, and the hold's end");
}

Test(holds, are_released_and_lapse_though_their_routers_have_filled_up) {
    EXPECT(DONE, HOLD_RESERVE, .id = 7, .ttl_ms = 2000, .command = add("free", -3, ""));
    EXPECT(DONE, HOLD_RESERVE, .id = 8, .ttl_ms = 60000, .command = add("free", -4, ""));
    struct answer *release = SUBMIT(HOLD_RELEASE, .id = 8);
    rig_fill(&rig.client);
    rig_fill(&rig.reaping);
    cr_assert_eq(rig_result(release), LEASE_DONE);
    cr_assert_eq(ASK(HOLD_RELEASE, .id = 7)->reply.code, ROUTER_BUSY);
    rig_run_ms(8000);
    rig.client.silent_range = 0; /* which empties that router */
    rig_run_ms(3000);
    cr_assert_str_eq(rig_get("free"), "10");
}

Test(holds, repeated_requests_get_their_first_answers) {
    const struct txn_command only_id = {.request_id = S("pay")};
    for (int i = 0; i < 2; i++) {
        struct answer *hold =
            SUBMIT(HOLD_RESERVE, .ttl_ms = 1000, .command = add("free", -3, "ask"));
        cr_assert_eq(rig_result(hold), LEASE_DONE);
        EXPECT(DONE, HOLD_CONFIRM, .id = hold->reply.lease.id, .command = &only_id);
        rig_run_ms(2500);
    }
    cr_assert_str_eq(rig_get("free"), "7");
}

static void on_claimed(void *ctx, const struct router_reply *reply) {
    cr_assert_eq(reply->code, ROUTER_OK);
    if (ctx) *(bool *)ctx = reply->rows[0].version == RANGE_CLAIM_HELD;
}

static void claim(uint64_t age, enum range_claim_action action, bool *ret_held) {
    const struct lease_env *env = &rig.client.env;
    const struct slice key = S("free");
    const struct range_claim claim = {
        .action = action, .age = age, .request_id = slice_make(&age, sizeof(age))};
    const struct router_request request = {
        .op = ROUTER_GET, .key_count = 1, .keys = &key, .claim = &claim};
    router_submit(env->router, &request, env->now_us(env->ctx), on_claimed, ret_held);
    rig_run_ms(20);
}

/* The next transaction is always in line when one lets go, so the key is never free. */
Test(holds, get_their_turn_at_a_key_that_is_locked_for_update) {
    const struct lease_env *env = &rig.client.env;
    uint64_t holder = env->now_us(env->ctx);
    bool held = false;
    claim(holder, RANGE_CLAIM_ACQUIRE, &held);
    struct answer *hold = SUBMIT(HOLD_RESERVE, .ttl_ms = 60000, .command = add("free", -3, "ask"));
    while (!hold->done) {
        uint64_t next = env->now_us(env->ctx);
        cr_assert(held);
        held = false;
        claim(next, RANGE_CLAIM_ACQUIRE, &held);
        claim(holder, RANGE_CLAIM_RELEASE, NULL);
        rig_run_ms(100);
        holder = next;
    }
    cr_assert_eq(rig_result(hold), LEASE_DONE);
}

Test(holds, a_confirmation_overtakes_the_give_back) {
    EXPECT(DONE, HOLD_RESERVE, .id = 7, .ttl_ms = 1000, .command = add("free", -3, ""));
    rig.reaping.delays_writes = true;
    rig_run_ms(2000);
    cr_assert_gt(rig.reaping.writes, 0);
    EXPECT(DONE, HOLD_CONFIRM, .id = 7);
    rig.reaping.delays_writes = false;
    rig_run_ms(6000);
    cr_assert_str_eq(rig_get("free"), "7");
}

Test(holds, a_refused_give_back_stays_until_it_is_tried_again) {
    EXPECT(DONE, HOLD_RESERVE, .id = 7, .ttl_ms = 1000, .command = add("free", -3, ""));
    cr_assert_eq(rig_put("free", "many", 0), TXN_DONE);
    rig_run_ms(2500);
    cr_assert_eq(ASK(HOLD_LIST)->first.refusal, TXN_REFUSED_NOT_A_NUMBER);
    struct buf metrics = {0};
    lease_metrics_register();
    metrics_render(&metrics);
    cr_assert(strstr(buf_text(&metrics), "\nlease_refused_holds 1\n"));
    buf_done(&metrics);
    EXPECT(NOT_FOUND, HOLD_CONFIRM, .id = 7);
    cr_assert_eq(rig_put("free", "999", 0), TXN_DONE);
    cr_assert_eq(ASK(HOLD_RELEASE, .id = 7)->outcome, TXN_REFUSED_BOUND);
    cr_assert_eq(rig_put("free", "-5", 0), TXN_DONE);
    EXPECT(DONE, HOLD_RELEASE, .id = 7);
    cr_assert_str_eq(rig_get("free"), "-2");
    cr_assert_eq(rig_rows(), 2, "the counter, and the hold's end");
}

Test(holds, a_give_back_does_not_bring_a_deleted_key_back) {
    EXPECT(DONE, HOLD_RESERVE, .id = 7, .ttl_ms = 1000, .command = add("free", -3, ""));
    cr_assert_eq(rig_write(&(struct txn_op){.kind = TXN_OP_DELETE, .key = S("free")}, 1), TXN_DONE);
    rig_run_ms(2500);
    cr_assert_str_eq(rig_get("free"), "");
    cr_assert_eq(ASK(HOLD_LIST)->first.refusal, TXN_REFUSED_NOT_A_NUMBER);
}

Test(holds, belong_to_their_user) {
    EXPECT(DONE, HOLD_RESERVE, .id = 7, .ttl_ms = 9000, .user = S("ann"),
           .command = add("free", -3, ""));
    cr_assert_eq(ASK(HOLD_CONFIRM, .id = 7, .user = S("bob"))->reply.code, ROUTER_DENIED);
    cr_assert_eq(ASK(HOLD_RELEASE, .id = 7, .user = S("bob"))->reply.code, ROUTER_DENIED);
    cr_assert_eq(ASK(HOLD_LIST, .user = S("bob"))->reply.count, 0);
    cr_assert_eq(ASK(HOLD_LIST, .user = S("ann"))->reply.count, 1);
    cr_assert(ASK(HOLD_LIST, .user = S("bob"))->reply.others_left_out);
    cr_assert(ASK(HOLD_LIST, .user = S("bob"), .key = S("free"))->reply.others_left_out);
    cr_assert_not(ASK(HOLD_LIST, .user = S("bob"), .key = S("sold"))->reply.others_left_out);
    cr_assert_not(ASK(HOLD_LIST, .user = S("ann"))->reply.others_left_out);
    cr_assert_not(ASK(HOLD_LIST, .user = S("bob"), .admin = true)->reply.others_left_out);
    EXPECT(DONE, HOLD_CONFIRM, .id = 7, .user = S("ann"));
}

/* Of all pages, which may be empty. 0: there is none. */
static int64_t only_hold_on(const char *key) {
    int64_t found = 0;
    struct lease_reply page = {.more = true};
    while (page.more) {
        const struct answer *listed = ASK(HOLD_LIST, .id = page.resume_id, .key = S(key));
        cr_assert(!listed->reply.more || listed->reply.resume_id > page.resume_id);
        page = listed->reply;
        cr_assert_eq(page.code, ROUTER_OK);
        cr_assert_leq(page.count + (found != 0), 1);
        if (page.count > 0) found = listed->first.id;
    }
    return found;
}

Test(holds, are_listed_by_each_key_that_they_touch) {
    const char *const keys[] = {"confirmed", "released", "lapsed", "free"};
    struct txn_op steps[3];
    for (size_t i = 0; i < 3; i++)
        steps[i] = (struct txn_op){.kind = TXN_OP_DELETE, .key = S(keys[i])};
    EXPECT(DONE, HOLD_RESERVE, .id = 6, .ttl_ms = 60000, .command = add("other", 1, ""));
    EXPECT(DONE, HOLD_RESERVE, .id = 7, .ttl_ms = 60000, .command = add("free", 3, ""),
           .step_count = 1, .steps = steps, .on_release = {1, &steps[1]},
           .on_lapse = {1, &steps[2]});
    for (size_t i = 0; i < 4; i++)
        cr_assert_eq(only_hold_on(keys[i]), 7, "%s", keys[i]);
    cr_assert_eq(only_hold_on("other"), 6);
    cr_assert_eq(only_hold_on("fre"), 0);
}

Test(holds, bad_reservations_change_nothing) {
    struct txn_command *bad[] = {add("free", 1, ""), add("free", INT64_MIN, ""), NULL};
    cr_assert_eq(ASK(HOLD_RESERVE, .ttl_ms = 999, .command = bad[0])->reply.code, ROUTER_INVALID);
    bad[0]->ops[0].key = lease_key(&rig.arena, 7);
    for (int i = 0; i < 3; i++)
        cr_assert_eq(ASK(HOLD_RESERVE, .ttl_ms = 1000, .command = bad[i])->reply.code,
                     ROUTER_INVALID);
    cr_assert_eq(rig.client.writes, 1);
}

/* Confirmations and releases come about when their holds lapse, while nodes lose power. */
static void race_under_faults(uint64_t seed) {
    enum { HOLDS = 60 };
    struct answer *confirmations[HOLDS];
    rig_start(seed);
    struct prng *prng = cluster_prng(rig.cluster);
    cr_assert_eq(rig_put("free", "100", 0), TXN_DONE);
    uint64_t down = 0;
    for (int i = 0; i < HOLDS; i++) {
        SUBMIT(HOLD_RESERVE, .id = i + 1, .ttl_ms = 1000, .command = add("free", -1, ""));
        int64_t older = i - (int64_t)prng_between(prng, 2, 8);
        if (i % 3 == 0) SUBMIT(HOLD_RELEASE, .id = older);
        confirmations[i] = SUBMIT(HOLD_CONFIRM, .id = older, .command = add("r0002/sold", 1, ""));
        if (i % 20 == 12) cluster_crash(rig.cluster, down = prng_between(prng, 1, RIG_NODES));
        if (i % 20 == 17) cluster_start(rig.cluster, down);
        rig_run_ms(prng_between(prng, 100, 300));
    }
    rig_run_ms(20000);
    long confirmed = 0, unknown = 0, sold = strtol(rig_get("r0002/sold"), NULL, 10);
    for (int i = 0; i < HOLDS; i++) {
        const struct lease_reply *reply = &rig_await(confirmations[i])->reply;
        confirmed += reply->code == ROUTER_OK && reply->result == LEASE_DONE;
        unknown += reply->code == ROUTER_UNKNOWN;
    }
    cr_assert(confirmed <= sold && sold <= confirmed + unknown, "seed %lu", seed);
    cr_assert_eq(strtol(rig_get("free"), NULL, 10) + sold, 100, "seed %lu", seed);
    uint32_t ends = 0;
    for (int i = 0; i < HOLDS; i++) {
        const enum lease_hold_state state = ASK(HOLD_GET, .id = i + 1)->reply.state;
        ends += state == LEASE_HOLD_CONFIRMED || state == LEASE_HOLD_RELEASED ||
                state == LEASE_HOLD_LAPSED;
    }
    cr_assert_eq(rig_rows(), 1 + (sold > 0) + ends, "seed %lu", seed);
    rig_done();
}

Test(holds_under_faults, no_amount_is_lost_or_doubled) {
    for (uint64_t seed = 1; seed <= seeds_of(3); seed++)
        race_under_faults(seed);
}
