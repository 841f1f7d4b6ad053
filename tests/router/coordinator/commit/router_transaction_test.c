/* Writes over several ranges, from the router's side: nodes answer as leaders do, and evaluate what
 * they are asked; messages get lost, ranges split, routers die. */
#include <stdio.h>

#include "base/memory.h"
#include "router/metrics.h"
#include "tests/range/harness/router_fake.h"
#include "tests/seeds.h"

/* Moves `amount` from one account to another one; accounts hold 0 to 100. */
struct transfer {
    struct txn_op ops[2];
    struct txn_command command;
    struct router_request request;
    struct answer answer;
    char from[16], to[16], id[32];
};

static void transfer(struct fake *fake, struct transfer *transfer, const char *from, const char *to,
                     int64_t amount, const char *request_id) {
    (void)snprintf(transfer->from, sizeof(transfer->from), "%s", from);
    (void)snprintf(transfer->to, sizeof(transfer->to), "%s", to);
    (void)snprintf(transfer->id, sizeof(transfer->id), "%s", request_id);
    transfer->ops[0] = (struct txn_op){.kind = TXN_OP_ADD,
                                       .key = slice_from_text(transfer->from),
                                       .delta = -amount,
                                       .maximum = 100};
    transfer->ops[1] = (struct txn_op){
        .kind = TXN_OP_ADD, .key = slice_from_text(transfer->to), .delta = amount, .maximum = 100};
    transfer->command = (struct txn_command){
        .request_id = slice_from_text(transfer->id), .op_count = 2, .ops = transfer->ops};
    transfer->request = (struct router_request){.op = ROUTER_WRITE, .command = &transfer->command};
    fake_submit(fake, &transfer->request, &transfer->answer);
}

static void run(struct fake *fake) {
    fake_run(fake, fake->now_us + FAKE_SECOND);
}

static void put(struct fake *fake, const char *key, const char *value) {
    struct answer answer;
    fake_put(fake, key, value, NULL, &answer);
    run(fake);
    cr_assert(answer.times == 1 && answer.code == ROUTER_OK, "%s", answer.text);
}

static const char *rows(struct fake *fake) {
    static struct answer answer;
    fake_scan(fake, "", "", false, 0, &answer);
    run(fake);
    cr_assert_eq(answer.code, ROUTER_OK);
    return answer.rows;
}

/* Both or none, with the results in the order of the operations. */
Test(router_transaction, does_all_or_nothing) {
    struct fake fake;
    struct transfer done, refused;
    fake_start_warm(&fake, 1);
    put(&fake, "a", "50");
    transfer(&fake, &done, "a", "h", 20, "");
    run(&fake);
    cr_assert(done.answer.times == 1 && done.answer.code == ROUTER_OK, "%s", done.answer.text);
    cr_assert_eq(done.answer.outcome.result, TXN_DONE);
    cr_assert(done.answer.outcome.number_count == 2 && done.answer.first_number == 30);
    transfer(&fake, &refused, "h", "a", 21, "");
    run(&fake);
    cr_assert_eq(refused.answer.outcome.result, TXN_REFUSED_BOUND);
    cr_assert(refused.answer.outcome.index == 0 && refused.answer.outcome.number == 20);
    transfer(&fake, &refused, "a", "h", 31, "");
    run(&fake);
    cr_assert_eq(refused.answer.outcome.result, TXN_REFUSED_BOUND);
    cr_assert_str_eq(rows(&fake), "a=30,h=20,");
    cr_assert_eq(txn_locks_count(fake.locks), 0);
    fake_done(&fake);
}

/* The operation that refuses is named as the client knows it. */
Test(router_transaction, names_what_was_refused) {
    struct fake fake;
    struct answer answer;
    fake_start_warm(&fake, 1);
    put(&fake, "q", "1");
    struct txn_guard guards[] = {{.kind = TXN_GUARD_ABSENT, .key = slice_from_text("a")},
                                 {.kind = TXN_GUARD_ABSENT, .key = slice_from_text("q")}};
    struct txn_op ops[] = {
        {.kind = TXN_OP_PUT, .key = slice_from_text("a"), .value = slice_from_text("1")},
        {.kind = TXN_OP_PUT, .key = slice_from_text("h"), .value = slice_from_text("1")},
        {.kind = TXN_OP_INSERT, .key = slice_from_text("q"), .value = slice_from_text("2")}};
    struct txn_command command = {.op_count = 3, .ops = ops, .guards = guards};
    struct router_request request = {.op = ROUTER_WRITE, .command = &command};
    fake_submit(&fake, &request, &answer);
    run(&fake);
    cr_assert(answer.outcome.result == TXN_REFUSED_EXISTS && answer.outcome.index == 2);
    command.guard_count = 2;
    fake_submit(&fake, &request, &answer);
    run(&fake);
    cr_assert(answer.outcome.result == TXN_REFUSED_GUARD && answer.outcome.index == 1);
    cr_assert_str_eq(rows(&fake), "q=1,");
    fake_done(&fake);
}

/* The same request again hears what became of it, also of a refusal, and is not done again. */
Test(router_transaction, request_is_done_once) {
    struct fake fake;
    struct transfer first, again;
    fake_start_warm(&fake, 1);
    put(&fake, "a", "50");
    transfer(&fake, &first, "a", "h", 20, "one");
    run(&fake);
    transfer(&fake, &again, "a", "h", 20, "one");
    run(&fake);
    cr_assert(again.answer.outcome.result == TXN_DONE && again.answer.outcome.replayed);
    cr_assert_eq(again.answer.outcome.commit_ts, first.answer.outcome.commit_ts);
    cr_assert_eq(again.answer.first_number, 30);
    transfer(&fake, &first, "h", "a", 60, "two");
    run(&fake);
    cr_assert_eq(first.answer.outcome.result, TXN_REFUSED_BOUND);
    put(&fake, "h", "90");
    transfer(&fake, &again, "h", "a", 60, "two");
    run(&fake);
    cr_assert_eq(again.answer.outcome.result, TXN_REFUSED_BOUND);
    transfer(&fake, &again, "h", "a", 61, "two");
    run(&fake);
    cr_assert_eq(again.answer.outcome.result, TXN_REFUSED_REQUEST_ID_REUSED);
    cr_assert_str_eq(rows(&fake), "a=30,h=90,");
    fake_done(&fake);
}

/* The router dies while the parts are on their way. Whoever meets a lock finishes what was begun:
 * it is done when all parts were locked, and else rolled back. */
Test(router_transaction, others_finish_what_a_dead_router_began) {
    for (uint64_t at_us = 20; at_us < 1500; at_us += 20) {
        struct fake fake;
        struct transfer begun;
        fake_start_warm(&fake, 1);
        put(&fake, "a", "50");
        put(&fake, "h", "0");
        transfer(&fake, &begun, "a", "h", 20, "one");
        fake_run(&fake, fake.now_us + at_us);
        fake.config.seed++;
        fake_new_router(&fake);
        struct answer left, right;
        fake_add(&fake, "a", 0, 100, NULL, &left);
        fake_add(&fake, "h", 0, 100, NULL, &right);
        run(&fake);
        cr_assert(left.times == 1 && left.code == ROUTER_OK, "%lu %s", at_us, left.text);
        cr_assert(right.times == 1 && right.code == ROUTER_OK, "%lu %s", at_us, right.text);
        bool done = left.first_number == 30;
        cr_assert_eq(left.first_number + right.first_number, 50, "after %lu us", at_us);
        cr_assert(done || begun.answer.code != ROUTER_OK, "after %lu us", at_us);
        transfer(&fake, &begun, "a", "h", 20, "one");
        run(&fake);
        cr_assert_eq(begun.answer.outcome.result, TXN_DONE);
        cr_assert_eq(begun.answer.outcome.replayed, done);
        cr_assert_str_eq(rows(&fake), "a=30,h=20,");
        cr_assert_eq(txn_locks_count(fake.locks), 0);
        fake_done(&fake);
    }
}

/* A refusal cannot be kept while a slow attempt with the same request id has the anchor. What
 * became of that one is told when it is over. */
Test(router_transaction, refusal_outlasts_a_locked_anchor) {
    struct fake fake;
    struct transfer slow, refused;
    fake_start_warm(&fake, 1);
    fake_lead(&fake, "q", 2);
    put(&fake, "a", "50");
    put(&fake, "h", "100");
    put(&fake, "q", "0");
    fake_freeze(&fake, 2);
    transfer(&fake, &slow, "a", "q", 1, "slow");
    fake_run(&fake, fake.now_us + FAKE_SECOND / 100);
    transfer(&fake, &refused, "a", "h", 1, "slow");
    fake_run(&fake, fake.now_us + FAKE_SECOND / 10);
    cr_assert_eq(refused.answer.times, 0);
    fake_thaw(&fake, 2);
    run(&fake);
    cr_assert(refused.answer.times == 1 && refused.answer.code == ROUTER_OK);
    cr_assert_eq(refused.answer.outcome.result, TXN_REFUSED_REQUEST_ID_REUSED);
    cr_assert_str_eq(rows(&fake), "a=49,h=100,q=1,");
    cr_assert_eq(txn_locks_count(fake.locks), 0);
    fake_done(&fake);
}

/* The first copies of both prewrites are delayed. The next ones meet locks, and those after them
 * are refused for overload. Then the first ones arrive. */
Test(router_transaction, late_prewrites_do_not_contradict_a_failure) {
    struct fake fake;
    struct transfer late;
    struct answer after;
    struct txn_lock younger[2];
    fake_start_warm(&fake, 2);
    put(&fake, "a", "50");
    for (unsigned i = 0; i < 2; i++) {
        younger[i] = (struct txn_lock){.key = slice_from_text(i == 0 ? "a" : "h"),
                                       .kind = TXN_LOCK_READ,
                                       .ts = 1,
                                       .age = UINT64_MAX,
                                       .anchor = slice_from_text("q"),
                                       .part = slice_from_text("q")};
        txn_locks_add(fake.locks, &younger[i]);
    }
    fake_freeze(&fake, 2);
    transfer(&fake, &late, "a", "h", 20, "");
    fake_lead(&fake, "a", 1);
    fake_lead(&fake, "h", 1);
    run(&fake);
    fake_get(&fake, (const char *[]){"b", "i"}, 2, &after); /* finds the new leaders */
    fake_run(&fake, fake.now_us + 2 * FAKE_SECOND);
    cr_assert_eq(late.answer.times, 0, "%s", late.answer.text);
    cr_assert_gt(fake.nodes[1].writes_seen, 100);
    fake.faults.busy = 100;
    while (late.answer.times == 0)
        run(&fake);
    fake.faults.busy = 0;
    for (unsigned i = 0; i < 2; i++)
        txn_locks_remove(fake.locks, &younger[i]);
    fake_lead(&fake, "a", 2);
    fake_lead(&fake, "h", 2);
    fake_thaw(&fake, 2);
    run(&fake);
    fake_add(&fake, "a", 0, 100, NULL, &after);
    run(&fake);
    cr_assert(after.times == 1 && after.code == ROUTER_OK, "%s", after.text);
    cr_assert(late.answer.code == ROUTER_UNKNOWN || after.first_number == 50, "a=%ld after: %s",
              after.first_number, late.answer.text);
    fake_done(&fake);
}

/* The write was done as one command, unheard. After a split it is a transaction, which no range
 * takes: that does not make it "nothing was changed". */
Test(router_transaction, failed_attempt_does_not_hide_an_unknown_one) {
    struct fake fake;
    struct transfer unheard;
    fake_start_warm(&fake, 1);
    put(&fake, "a", "50");
    fake.faults.lose_reply = 100;
    transfer(&fake, &unheard, "a", "c", 20, "one");
    fake_run(&fake, fake.now_us + FAKE_SECOND / 100);
    fake.faults.lose_reply = 0;
    fake_split(&fake, slice_from_text("b"));
    while (atomic_load(&metric_router_transactions_total.value) == 0 && unheard.answer.times == 0)
        fake_run(&fake, fake.now_us + 10);
    fake.faults.busy = 100;
    fake_run(&fake, fake.now_us + 10 * FAKE_SECOND);
    cr_assert_eq(unheard.answer.code, ROUTER_UNKNOWN, "%s", unheard.answer.text);
    fake.faults.busy = 0;
    cr_assert_str_eq(rows(&fake), "a=30,c=20,");
    fake_done(&fake);
}

Test(router_transaction, write_that_no_range_takes_is_told_so) {
    struct fake fake;
    struct transfer refused;
    fake_start_warm(&fake, 1);
    fake.faults.busy = 100;
    transfer(&fake, &refused, "a", "h", 0, "one");
    fake_run(&fake, fake.now_us + 10 * FAKE_SECOND);
    cr_assert_eq(refused.answer.code, ROUTER_BUSY, "%s", refused.answer.text);
    cr_assert(refused.answer.text[0] && refused.answer.retry_after_us > 0);
    fake_done(&fake);
}

/* Guards and operations are counted together, as the client has them. */
Test(router_transaction, names_what_was_too_much_work) {
    struct fake fake;
    struct answer answer;
    char large[4 * TXN_STEP_BYTES] = {0};
    fake_start_warm(&fake, 1);
    put(&fake, "q", memset(large, '1', sizeof(large) - 1));
    txn_apply_set_steps_max(fake.apply, 4);
    struct txn_guard guards[] = {{.kind = TXN_GUARD_ABSENT, .key = slice_from_text("a")},
                                 {.kind = TXN_GUARD_ABSENT, .key = slice_from_text("r")}};
    struct txn_op ops[] = {{.kind = TXN_OP_DELETE, .key = slice_from_text("a")},
                           {.kind = TXN_OP_DELETE, .key = slice_from_text("q")}};
    struct txn_command command = {.guard_count = 2, .guards = guards, .op_count = 2, .ops = ops};
    struct router_request request = {.op = ROUTER_WRITE, .command = &command};
    fake_submit(&fake, &request, &answer);
    run(&fake);
    cr_assert(answer.outcome.result == TXN_REFUSED_WORK && answer.outcome.index == 3);
    guards[1].key = slice_from_text("q");
    fake_submit(&fake, &request, &answer);
    run(&fake);
    cr_assert(answer.outcome.result == TXN_REFUSED_WORK && answer.outcome.index == 1);
    fake_done(&fake);
}

static void keep_written_key(void *ctx, const struct router_reply *reply) {
    cr_assert(reply->code == ROUTER_OK && reply->outcome->result == TXN_REFUSED_GUARD);
    buf_assign(ctx, reply->outcome->detail);
}

/* The interval lies in two ranges, and the anchor in the other one. */
Test(router_transaction, names_the_key_that_was_written) {
    struct fake fake;
    struct answer before;
    fake_start_warm(&fake, 1);
    router_set_cluster_version(fake.router, CLUSTER_VERSION_NEWEST);
    fake_put(&fake, "h", "1", NULL, &before);
    run(&fake);
    put(&fake, "j", "2");
    put(&fake, "i", "3");
    struct txn_guard guard = {.kind = TXN_GUARD_UNCHANGED,
                              .key = slice_from_text("a"),
                              .end = slice_from_text("k"),
                              .version = before.outcome.commit_ts};
    struct txn_op op = {.kind = TXN_OP_PUT, .key = slice_from_text("a")};
    const struct router_once once = {.key = slice_from_text("sum")};
    for (int is_keyed = 0; is_keyed < 2; is_keyed++) {
        const struct txn_command command = {.request_id = slice_from_text(is_keyed ? "" : "id"),
                                            .guard_count = 1,
                                            .guards = &guard,
                                            .op_count = 1,
                                            .ops = &op};
        const struct router_request request = {
            .op = ROUTER_WRITE, .command = &command, .once = is_keyed ? &once : NULL};
        struct buf key = {0};
        router_submit(fake.router, &request, fake.now_us, keep_written_key, &key);
        run(&fake);
        cr_assert(slice_equal(slice_from_buf(&key), slice_from_text("i")), "keyed: %d", is_keyed);
        buf_done(&key);
    }
    fake_done(&fake);
}

/* One request meets one of 10,000 locks. */
Test(router_transaction, settles_all_orphans_that_are_named) {
    struct transfer *begun = memory_zalloc(5000 * sizeof(*begun));
    struct fake fake;
    struct answer answer;
    fake_start(&fake, 1);
    fake.config.window_min = 10000; /* all of them are to begin at once */
    fake_new_router(&fake);
    put(&fake, "a", "0");
    put(&fake, "h", "0");
    for (unsigned i = 0; i < 5000; i++) {
        char from[16], to[16];
        (void)snprintf(from, sizeof(from), "a%u", i);
        (void)snprintf(to, sizeof(to), "h%u", i);
        transfer(&fake, &begun[i], from, to, 0, "");
    }
    fake.faults.lose_reply = 100;
    fake_run(&fake, fake.now_us + FAKE_SECOND / 20);
    cr_assert_eq(txn_locks_count(fake.locks), 10000);
    fake.faults.lose_reply = 0;
    fake.names_orphans = true;
    fake.config.seed++;
    fake_new_router(&fake);
    fake_add(&fake, "h7", 1, 100, NULL, &answer);
    run(&fake);
    cr_assert(answer.times == 1 && answer.code == ROUTER_OK, "%s", answer.text);
    cr_assert_eq(txn_locks_count(fake.locks), 0);
    fake_done(&fake);
    memory_free(begun);
}

Test(router_transaction, client_does_not_conflict_with_its_last_write) {
    struct fake fake;
    struct transfer next;
    fake_start_warm(&fake, 1);
    put(&fake, "a", "50");
    for (unsigned i = 0; i < 10; i++) {
        transfer(&fake, &next, "a", "h", 1, "");
        while (next.answer.times == 0)
            fake_run(&fake, fake.now_us + 10);
    }
    run(&fake);
    cr_assert_str_eq(rows(&fake), "a=40,h=10,");
    cr_assert_eq(atomic_load(&metric_router_transactions_retried_total.value), 0);
    fake_done(&fake);
}

static void await(struct fake *fake, const struct answer *answer) {
    while (answer->times == 0)
        fake_run(fake, fake->now_us + 10);
    cr_assert_eq(answer->code, ROUTER_OK);
}

/* One frame per transaction; the last ones are cleaned up without a request, too. */
Test(router_transaction, clean_up_travels_with_the_next_request) {
    struct fake fake;
    struct transfer next;
    fake_start_warm(&fake, 1);
    fake.delay_min_us = fake.delay_max_us = 100;
    uint64_t frames = fake.nodes[1].frames;
    for (const char *i = "0123456789"; *i; i++) {
        transfer(&fake, &next, (char[]){'a', *i, 0}, (char[]){'h', *i, 0}, 0, "");
        await(&fake, &next.answer);
    }
    cr_assert_eq(fake.nodes[1].frames - frames, 10);
    cr_assert_eq(txn_locks_count(fake.locks), 3);
    run(&fake);
    cr_assert_eq(txn_locks_count(fake.locks), 0);
    fake_done(&fake);
}

Test(router_transaction, clean_up_does_not_linger_before_a_reader) {
    struct fake fake;
    struct transfer last;
    struct answer read;
    fake_start_warm(&fake, 1);
    fake.delay_min_us = fake.delay_max_us = 100;
    transfer(&fake, &last, "a", "h", 0, "");
    await(&fake, &last.answer);
    fake_get(&fake, (const char *[]){"q"}, 1, &read);
    fake_run(&fake, fake.now_us + 5 * fake.delay_max_us);
    cr_assert_eq(txn_locks_count(fake.locks), 0);
    fake_done(&fake);
}

/* They collide when all begin together, and no more after that. */
Test(router_transaction, crowd_on_one_pair_takes_turns) {
    static struct transfer crowd[32];
    struct fake fake;
    fake_start_warm(&fake, 1);
    for (unsigned i = 0; i < 32; i++)
        transfer(&fake, &crowd[i], "a", "h", 0, "");
    uint64_t until_us = fake.now_us + 4 * FAKE_SECOND;
    for (unsigned done = 0; done < 500;) {
        fake_run(&fake, fake.now_us + 50);
        cr_assert_lt(fake.now_us, until_us);
        for (unsigned i = 0; i < 32; i++) {
            if (crowd[i].answer.times == 0) continue;
            cr_assert_eq(crowd[i].answer.code, ROUTER_OK);
            transfer(&fake, &crowd[i], "a", "h", 0, "");
            done++;
        }
    }
    int64_t retried = atomic_load(&metric_router_transactions_retried_total.value);
    cr_assert_lt(retried, 40, "%ld", retried);
    fake_done(&fake);
}

/* ---- chaos ---- */

#define ACCOUNTS 6u
#define CLIENTS 8u

static const char *const accounts[ACCOUNTS] = {"a", "c", "h", "k", "q", "t"};

struct bank {
    struct fake fake;
    struct transfer transfers[CLIENTS];
    uint32_t next_id, done, refused;
};

static void begin_transfer(struct bank *bank, uint32_t client) {
    struct prng *prng = &bank->fake.prng;
    uint32_t from = (uint32_t)prng_below(prng, ACCOUNTS);
    uint32_t to = (from + 1 + (uint32_t)prng_below(prng, ACCOUNTS - 1)) % ACCOUNTS;
    char id[32];
    (void)snprintf(id, sizeof(id), "t%u", bank->next_id++);
    transfer(&bank->fake, &bank->transfers[client], accounts[from], accounts[to],
             1 + (int64_t)prng_below(prng, 30), id);
}

/* Who does not know the outcome asks again, with the same id. */
static void follow(struct bank *bank, uint32_t client) {
    struct transfer *transfer = &bank->transfers[client];
    if (transfer->answer.times == 0) return;
    cr_assert_eq(transfer->answer.times, 1);
    if (transfer->answer.code != ROUTER_OK) {
        fake_submit(&bank->fake, &transfer->request, &transfer->answer);
        return;
    }
    if (transfer->answer.outcome.result == TXN_DONE)
        bank->done++;
    else
        bank->refused++;
    begin_transfer(bank, client);
}

static int64_t sum_of(const char *rows) {
    int64_t sum = 0;
    for (const char *at = strchr(rows, '='); at; at = strchr(at + 1, '='))
        sum += atol(at + 1);
    return sum;
}

static void name_if_empty(void *orphans, const struct txn_lock *lock) {
    if (slice_equal(lock->key, lock->end)) txn_lock_encode(orphans, lock);
}

/* The part of a batch that took no member is in nobody's way. Nodes report it as an orphan. */
static void resolve_empty_parts(struct fake *fake) {
    struct buf orphans = {0};
    txn_locks_each_holder(fake->locks, SLICE_EMPTY, SLICE_EMPTY, UINT64_MAX, name_if_empty,
                          &orphans);
    router_resolve_locks(fake->router, slice_from_buf(&orphans), fake->now_us);
    buf_done(&orphans);
    run(fake);
}

/* Money is neither made nor lost, whatever happens to messages, ranges and routers. */
Test(router_transaction, chaos_keeps_the_sum) {
    uint32_t done = 0;
    for (uint64_t seed = 1; seed <= seeds_of(120); seed++) {
        struct bank *bank = calloc(1, sizeof(*bank));
        struct fake *fake = &bank->fake;
        fake_start_warm(fake, 1);
        prng_init(&fake->prng, seed);
        for (uint32_t i = 0; i < ACCOUNTS; i++)
            put(fake, accounts[i], "50");
        fake->faults = (struct fake_faults){
            .lose_request = 3, .lose_reply = 3, .repeat_reply = 3, .busy = 3, .unknown = 3};
        for (uint32_t i = 0; i < CLIENTS; i++)
            begin_transfer(bank, i);
        for (uint32_t step = 0; step < 400; step++) {
            fake_run(fake, fake->now_us + 5000);
            if (step == 150) fake_split(fake, slice_from_text("i"));
            if (step % 100 == 99) {
                fake->config.seed = seed * 1000 + step;
                fake_new_router(fake);
            }
            for (uint32_t i = 0; i < CLIENTS; i++)
                follow(bank, i);
        }
        fake->faults = (struct fake_faults){0};
        fake_run(fake, fake->now_us + 10 * FAKE_SECOND);
        for (uint32_t i = 0; i < ACCOUNTS; i++) { /* whoever meets a lock sees to it */
            struct answer answer;
            fake_add(fake, accounts[i], 0, 100, NULL, &answer);
            run(fake);
            cr_assert(answer.times == 1 && answer.code == ROUTER_OK, "seed %lu %s", seed,
                      answer.text);
        }
        for (uint32_t i = 0; i < fake->range_count; i++)
            resolve_empty_parts(fake);
        cr_assert_eq(txn_locks_count(fake->locks), 0, "seed %lu", seed);
        cr_assert_eq(sum_of(rows(fake)), 50 * ACCOUNTS, "seed %lu: %s", seed, rows(fake));
        done += bank->done;
        fake_done(fake);
        free(bank);
    }
    cr_assert_gt(done, 5 * seeds_of(120), "only %u", done);
}

/* Who has lost a race hears of the conflict, which is worth a retry, whichever range is quicker. */
Test(router_transaction, guards_are_refused_before_operations) {
    static const char *const keys[] = {"a", "q"};
    struct fake fake;
    struct answer answer;
    fake_start_warm(&fake, 1);
    put(&fake, "a", "1");
    put(&fake, "q", "1");
    for (int i = 0; i < 8; i++) {
        struct txn_guard guard = {.kind = TXN_GUARD_ABSENT, .key = slice_from_text(keys[i % 2])};
        struct txn_op op = {.kind = TXN_OP_INSERT, .key = slice_from_text(keys[1 - i % 2])};
        struct txn_command command = {
            .guard_count = 1, .guards = &guard, .op_count = 1, .ops = &op};
        fake_submit(&fake, &(struct router_request){.op = ROUTER_WRITE, .command = &command},
                    &answer);
        run(&fake);
        cr_assert_eq(answer.outcome.result, TXN_REFUSED_GUARD);
    }
    fake_done(&fake);
}

/* The winner of a race has released "a", and still holds "q". The loser's guard decides, if it
 * fails. */
Test(router_transaction, operation_is_not_refused_while_a_guard_meets_a_lock) {
    const struct slice key = SLICE_LITERAL("q");
    const struct txn_lock older = {
        .key = key, .kind = TXN_LOCK_DELETE, .ts = 1, .anchor = key, .part = key};
    for (int holds = 0; holds < 2; holds++) {
        struct fake fake;
        struct answer answer;
        fake_start_warm(&fake, 1);
        put(&fake, "a", "1");
        put(&fake, "q", "1");
        txn_locks_add(fake.locks, &older); /* recovery removes it */
        struct txn_guard guard = {.kind = holds ? TXN_GUARD_EXISTS : TXN_GUARD_ABSENT, .key = key};
        struct txn_op op = {.kind = TXN_OP_INSERT, .key = SLICE_LITERAL("a")};
        struct txn_command command = {.request_id = SLICE_LITERAL("loser"),
                                      .guard_count = 1,
                                      .guards = &guard,
                                      .op_count = 1,
                                      .ops = &op};
        fake_submit(&fake, &(struct router_request){.op = ROUTER_WRITE, .command = &command},
                    &answer);
        await(&fake, &answer);
        cr_assert_eq(answer.outcome.result, holds ? TXN_REFUSED_EXISTS : TXN_REFUSED_GUARD);
        fake_done(&fake);
    }
}
