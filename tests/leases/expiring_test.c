/* Keys with a ttl before cluster version 11: they share leases and commits, and end on time. */
#include <stdio.h>

#include "leases/call.h"
#include "router/expiring/rows.h"
#include "router/limits.h"
#include "tests/leases/rig.h"

#define DAY_MS UINT64_C(86400000)

static void start(void) {
    rig_start_at(1, 10);
    cr_assert_str_eq(rig_get("a"), ""); /* so the router has the map */
}

TestSuite(expiring, .init = start, .fini = rig_done);

struct written {
    struct answer answer;
    enum router_code code;
    struct txn_outcome outcome;
};

static uint64_t now_ms(void) {
    return cluster_now_us(rig.cluster) / 1000;
}

static void on_written(void *ctx, const struct router_reply *reply) {
    struct written *written = ctx;
    written->answer.done = true;
    written->code = reply->code;
    if (reply->code == ROUTER_OK)
        written->outcome = *reply->outcome;
    else
        written->answer.value = arena_copy_text(&rig.arena, reply->text);
}

static struct written *submit_via(const struct rig_router *side, struct router_request request) {
    struct written *written = ARENA_NEW_ARRAY(&rig.arena, struct written, 1);
    *written = (struct written){.answer.value = ""};
    request.op = ROUTER_WRITE;
    request.deadline_us = (now_ms() + 20000) * 1000;
    router_submit_narrowed(side->env.router, &request, cluster_now_us(rig.cluster), on_written,
                           written);
    return written;
}

static struct written *submit(const char *id, struct txn_op *ops, uint32_t count) {
    const struct txn_command command = {.request_id = S(id), .op_count = count, .ops = ops};
    return submit_via(&rig.client, (struct router_request){.command = &command});
}

static struct txn_outcome outcome_of(struct written *written) {
    rig_await(&written->answer);
    cr_assert_eq(written->code, ROUTER_OK, "%s", written->answer.value);
    return written->outcome;
}

static struct txn_op put(const char *key, uint64_t ttl_ms) {
    return (struct txn_op){.kind = TXN_OP_PUT,
                           .key = arena_copy(&rig.arena, S(key)),
                           .value = S("1"),
                           .ttl_ms = ttl_ms};
}

static struct txn_op numbered(uint32_t number, uint64_t ttl_ms) {
    char key[32];
    (void)snprintf(key, sizeof(key), "%s%u", number % 2 ? "a" : "r0002/", number); /* it fits */
    return put(key, ttl_ms);
}

static void write_one(struct txn_op op) {
    cr_assert_eq(outcome_of(submit("", &op, 1)).result, TXN_DONE);
}

static void expect_invalid(struct txn_op *ops, uint32_t count, const char *text) {
    struct written *written = submit("", ops, count);
    rig_await(&written->answer);
    cr_assert_eq(written->code, ROUTER_INVALID);
    cr_assert(strstr(written->answer.value, text), "%s", written->answer.value);
}

/* Returns when the key was first seen to be gone. */
static uint64_t await_end_ms(const char *key) {
    for (uint32_t i = 0; i < 10000 && rig_get(key)[0]; i++)
        rig_run_ms(20);
    cr_assert_str_eq(rig_get(key), "");
    return now_ms();
}

Test(expiring, each_key_ends_within_a_second_after_its_ttl) {
    write_one(put("keeps the reaper awake", DAY_MS));
    rig_run_ms(1500);
    for (uint64_t wait_ms = 0; wait_ms < 700; wait_ms += 120) {
        write_one(put("first", 2000));
        rig_run_ms(wait_ms);
        const uint64_t sent_ms = now_ms();
        write_one(put("a", 2100));
        const uint64_t lived_ms = await_end_ms("a") - sent_ms;
        cr_assert(lived_ms >= 2100 && lived_ms <= 3100, "%lu ms", lived_ms);
    }
}

/* Writes 640 times, 64 at a time, to so many keys. Returns how many prewrites that has taken. */
static uint32_t refresh(uint32_t key_count) {
    struct written *all[64];
    const uint32_t prewrites = rig.client.prewrites;
    for (uint32_t first = 0; first < 640; first += 64) {
        for (uint32_t i = 0; i < 64; i++)
            all[i] = submit("", (struct txn_op[]){numbered((first + i) % key_count, DAY_MS)}, 1);
        for (uint32_t i = 0; i < 64; i++)
            cr_assert_eq(outcome_of(all[i]).result, TXN_DONE);
    }
    return rig.client.prewrites - prewrites;
}

Test(expiring, refreshes_leave_nothing_behind) {
    refresh(64);
    rig_run_ms(10000);
    refresh(64);
    cr_assert_eq(rig_rows(), 64 + 64 + 2); /* the keys, their attachments, a timer and a marker */
}

Test(expiring, writes_of_many_keys_share_their_commits) {
    const uint32_t prewrites = refresh(640);
    cr_assert_lt(prewrites, 640 / 2, "%u", prewrites);
}

Test(expiring, writes_of_one_key_share_their_commits) {
    const uint32_t prewrites = refresh(1);
    cr_assert_lt(prewrites, 640 / 4, "%u", prewrites);
}

Test(expiring, keys_of_a_batch_end_and_inserts_keep_their_record) {
    struct written *all[40];
    for (uint32_t repeat = 0; repeat < 2; repeat++) {
        for (uint32_t i = 0; i < 40; i++) {
            struct txn_op op = numbered(i, 2000);
            op.kind = TXN_OP_INSERT;
            all[i] = submit(arena_copy_text(&rig.arena, op.key), &op, 1);
        }
        for (uint32_t i = 0; i < 40; i++) {
            cr_assert_eq(outcome_of(all[i]).result, TXN_DONE);
            cr_assert_eq(all[i]->outcome.replayed, repeat > 0);
        }
        cr_assert_str_eq(rig_get("a39"), repeat > 0 ? "" : "1");
        rig_run_ms(4500);
        cr_assert_eq(rig_rows(), 0);
    }
}

Test(expiring, a_key_has_the_ttl_of_its_last_write) {
    struct txn_op ops[30];
    for (uint32_t i = 0; i < 30; i++)
        ops[i] = numbered(i, 1000);
    cr_assert_eq(outcome_of(submit("", ops, 30)).result, TXN_DONE);
    write_one(numbered(1, 0));
    write_one(numbered(3, 8000));
    rig_run_ms(7500);
    cr_assert(rig_get("a3")[0] && !rig_get("a5")[0]);
    rig_run_ms(2000);
    cr_assert(rig_get("a1")[0] && rig_rows() == 1);
}

Test(expiring, a_write_that_commits_late_gets_its_whole_ttl) {
    for (uint64_t delay_ms = 2000; delay_ms <= 6000;
         delay_ms += 4000) { /* then its lease is gone */
        write_one(put("prompt", 3000));
        rig.client.delays_writes = true;
        struct written *late = submit("", (struct txn_op[]){put("late", 3000)}, 1);
        rig_run_ms(delay_ms);
        rig.client.delays_writes = false;
        const uint64_t freed_ms = now_ms();
        cr_assert_eq(outcome_of(late).result, TXN_DONE);
        const uint64_t done_ms = now_ms();
        cr_assert_leq(await_end_ms("prompt"), done_ms + 2500);
        const uint64_t ended_ms = await_end_ms("late");
        cr_assert(ended_ms >= freed_ms + 3000 && ended_ms <= done_ms + 4000);
        rig_run_ms(1000);
        cr_assert_eq(rig_rows(), 0);
    }
}

Test(expiring, an_election_gives_a_short_key_only_its_own_time_again) {
    write_one(put("long", 30000));
    rig_run_ms(27000);
    const uint64_t sent_ms = now_ms();
    write_one(put("short", 3000));
    cluster_kill(rig.cluster, cluster_leader(rig.cluster, RIG_LAST_RANGE));
    cr_assert_str_eq(rig_get("long"), "1");
    while (cluster_leader(rig.cluster, RIG_LAST_RANGE) == 0)
        rig_run_ms(20);
    const uint64_t elected_ms = now_ms();
    const uint64_t ended_ms = await_end_ms("short");
    cr_assert(ended_ms >= sent_ms + 3000 && ended_ms <= elected_ms + 3000 + 2000);
}

Test(expiring, a_range_that_is_down_keeps_only_its_own_keys) {
    struct txn_op ops[20] = {put("a", 1000), put("r0002/a", 1000), put("z", 1000)};
    for (uint32_t i = 3; i < 20; i++) /* too many for a batch */
        ops[i] = numbered(i, 1000);
    cr_assert_eq(outcome_of(submit("", ops, 20)).result, TXN_DONE);
    rig.reaping.silent_range = 2;
    const uint64_t sent_ms = now_ms();
    cr_assert_leq(await_end_ms("z"), sent_ms + 3000);
    cr_assert(!rig_get("a")[0] && rig_get("r0002/a")[0]);
    rig.reaping.silent_range = 0;
    rig_run_ms(8000);
    cr_assert_eq(rig_rows(), 0);
}

Test(expiring, a_lease_with_thousands_of_keys_ends_in_portions) {
    struct txn_op *ops = ARENA_NEW_ARRAY(&rig.arena, struct txn_op, 3000);
    for (uint32_t i = 0; i < 3000; i++)
        ops[i] = numbered(i, 5000);
    expect_invalid(ops, 3000, "write fewer at a time");
    struct written *halves[] = {submit("", ops, 1500), submit("", ops + 1500, 1500)};
    cr_assert(!outcome_of(halves[0]).result && !outcome_of(halves[1]).result);
    cr_assert_eq(ASK(LIST)->reply.count, 1);
    rig_run_ms(5000 + 2000);
    cr_assert_eq(rig_rows(), 0);
}

Test(expiring, no_call_changes_a_shared_lease) {
    write_one(put("a", 3000));
    const int64_t id = ASK(LIST)->first.id;
    cr_assert_eq(ASK(REVOKE, .id = id)->reply.code, ROUTER_DENIED);
    rig_run_ms(2000);
    cr_assert_eq(ASK(KEEP_ALIVE, .id = id)->reply.code, ROUTER_DENIED);
    EXPECT(EXISTS, GRANT, .id = id, .ttl_ms = 1000);
    cr_assert_eq(rig_put("b", "1", id), TXN_REFUSED_GUARD);
    cr_assert_str_eq(ASK(TIME_TO_LIVE, .id = id, .with_keys = true)->value, "a");
    cr_assert_eq(ASK(TIME_TO_LIVE, .id = id, .with_keys = true, .user = S("bob"))->reply.code,
                 ROUTER_DENIED);
    rig_run_ms(2800);
    cr_assert_eq(rig_rows(), 0);
}

Test(expiring, users_share_no_lease) {
    const struct txn_command command = {.op_count = 1, .ops = (struct txn_op[]){put("a", DAY_MS)}};
    for (uint32_t i = 0; i < 4; i++)
        outcome_of(submit_via(&rig.client, (struct router_request){.command = &command,
                                                                   .user = S(i % 2 ? "a" : "b")}));
    cr_assert_eq(ASK(LIST)->reply.count, 2);
}

Test(expiring, a_repeat_is_a_replay_through_any_router_after_the_key_has_ended) {
    struct txn_op ops[] = {put("a", 1000), put("r0002/a", 1500)};
    const struct txn_command by_id = {.request_id = S("id"), .op_count = 2, .ops = ops};
    const struct txn_command by_key = {.op_count = 2, .ops = ops};
    const struct router_once plain = {.key = S("key"), .same_steps = true};
    const struct router_once scoped = {.key = S("key"), .same_steps = true, .scope = S("a")};
    const struct router_request requests[] = {{.command = &by_id},
                                              {.command = &by_key, .once = &plain},
                                              {.command = &by_key, .once = &scoped}};
    for (size_t i = 0; i < 3; i++) {
        const struct txn_outcome first = outcome_of(submit_via(&rig.client, requests[i]));
        await_end_ms("r0002/a");
        const struct txn_outcome again = outcome_of(submit_via(&rig.reaping, requests[i]));
        cr_assert(first.result == TXN_DONE && again.replayed && again.commit_ts == first.commit_ts);
        cr_assert_str_eq(rig_get("a"), "");
        ops[0].ttl_ms++;
        cr_assert_eq(outcome_of(submit_via(&rig.client, requests[i])).result,
                     i == 0 ? TXN_REFUSED_REQUEST_ID_REUSED : TXN_REFUSED_MISMATCH);
    }
}

Test(expiring, a_put_and_its_fallback_repeat_each_other) {
    EXPECT(DONE, GRANT, .id = 7, .ttl_ms = DAY_MS);
    for (uint32_t leased_first = 0; leased_first < 2; leased_first++) {
        const struct slice id = S(leased_first ? "old" : "new");
        struct txn_op ops[] = {put("a", DAY_MS), put("a", 0)};
        const struct txn_command expiring = {.request_id = id, .op_count = 1, .ops = &ops[0]};
        struct txn_command leased = {.request_id = id, .op_count = 1, .ops = &ops[1]};
        cr_assert(lease_write_prepare(&leased, 7, &rig.arena, &(struct buf){0}));
        const struct router_request requests[] = {{.command = &expiring, .fallback_lease = 7},
                                                  {.command = &leased}};
        const struct txn_outcome first =
            outcome_of(submit_via(&rig.client, requests[leased_first]));
        const struct txn_outcome again =
            outcome_of(submit_via(&rig.client, requests[!leased_first]));
        cr_assert(!first.replayed && again.replayed && again.commit_ts == first.commit_ts);
    }
}

static void put_in_no_time(void *ctx, const struct router_reply *reply) {
    uint32_t *calls = ctx;
    const struct txn_command command = {.op_count = 1, .ops = (struct txn_op[]){put("a", 1000)}};
    const uint64_t now_us = cluster_now_us(rig.cluster);
    const struct router_request request = {
        .op = ROUTER_WRITE, .command = &command, .deadline_us = now_us + 50};
    cr_assert(!reply || reply->code == ROUTER_TIMEOUT || reply->code == ROUTER_UNAVAILABLE);
    if (--*calls > 0)
        router_submit_narrowed(rig.client.env.router, &request, now_us, put_in_no_time, calls);
}

Test(expiring, a_put_without_time_fails_at_once) {
    uint32_t calls = 2;
    write_one(put("b", DAY_MS)); /* so the router knows the leaders */
    put_in_no_time(&calls, NULL);
    cr_assert_eq(calls, 0);
}

Test(expiring, a_caller_that_repeats_such_a_put_does_not_prolong_the_turn) {
    uint32_t calls = 100;
    write_one(put("b", DAY_MS));
    put_in_no_time(&calls, NULL);
    cr_assert_eq(calls, 100 - ROUTER_INSTANT_FAILURES_MAX - 1);
    rig_run_ms(100);
    cr_assert_eq(calls, 0);
}

Test(expiring, what_cannot_expire_is_refused) {
    struct txn_op add = {.kind = TXN_OP_ADD, .key = S("n"), .delta = 1, .maximum = INT64_MAX};
    expect_invalid((struct txn_op[]){put("n", 999)}, 1, "from 1 to");
    const struct txn_command reserve = {.op_count = 1, .ops = &add};
    const struct txn_op step = put("a", 1000);
    cr_assert_eq(
        ASK(HOLD_RESERVE, .ttl_ms = 1000, .command = &reserve, .step_count = 1, .steps = &step)
            ->reply.code,
        ROUTER_INVALID);
    add.ttl_ms = 1000;
    expect_invalid(&add, 1, "finalize");
    cr_assert_eq(rig_rows(), 0);
}

Test(expiring, leases_read_the_rows_that_routers_write) {
    struct prng *prng = cluster_prng(rig.cluster);
    for (uint32_t i = 0; i < 200; i++) {
        const struct router_shared_lease lease = {(int64_t)prng_next(prng),
                                                  prng_below(prng, TXN_TTL_MS_MAX), S("ada")};
        const struct txn_op row = router_shared_grant(&rig.arena, &lease).ops[0];
        const struct lease_name name = {LEASE_KIND_LEASE, lease.id};
        struct lease_timer timer;
        cr_assert(slice_equal(row.key, lease_row_key(&rig.arena, 't', name, SLICE_EMPTY)));
        cr_assert(lease_timer_decode(row.value, &rig.arena, &timer));
        cr_assert(timer.shared && !timer.closed && timer.ttl_ms == lease.ttl_ms);
        cr_assert(slice_equal(lease_timer_encode(&rig.arena, &timer), row.value));
        const struct slice cut = slice_make(row.value.data, prng_below(prng, row.value.len));
        cr_assert(!lease_timer_decode(cut, &rig.arena, &timer));
    }
}
