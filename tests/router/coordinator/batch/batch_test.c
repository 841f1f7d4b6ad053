/* Batches from the router's side. The ranges evaluate what they are asked. */
#include <stdio.h>

#include "router/limits.h"
#include "tests/range/harness/router_fake.h"

#define WRITES 40

/* Adds 1 to "a", and inserts a row in another range, whose key is its request id. */
struct reservation {
    char row[16];
    struct txn_op ops[2];
    struct txn_command command;
    struct router_request request;
    struct answer answer;
};

static struct fake fake;
static struct reservation writes[WRITES];
static uint32_t prewrites, commits, largest_batch, patient_prewrites;

static void count(void *ctx, const struct txn_command *command, const struct txn_outcome *outcome) {
    commits += outcome->result == TXN_COMMITTED;
    if (!command->part || command->part->phase != TXN_PREWRITE) return;
    prewrites++;
    patient_prewrites += command->part->patience == TXN_WAITS;
    if (command->part->members > largest_batch) largest_batch = command->part->members;
}

static void start(bool escrow, int64_t limit) {
    fake_start_warm(&fake, 1);
    fake.on_evaluated = count;
    for (uint32_t i = 0; i < WRITES; i++) {
        struct reservation *write = &writes[i];
        (void)snprintf(write->row, sizeof(write->row), "%c%u", i % 2 ? 'q' : 'h', i);
        struct slice row = slice_from_text(write->row);
        write->ops[0] = (struct txn_op){.kind = TXN_OP_ADD,
                                        .escrow = escrow,
                                        .key = SLICE_LITERAL("a"),
                                        .delta = 1,
                                        .maximum = limit};
        write->ops[1] = (struct txn_op){.kind = TXN_OP_INSERT, .key = row};
        write->command = (struct txn_command){.request_id = row, .op_count = 2, .ops = write->ops};
        write->request = (struct router_request){.op = ROUTER_WRITE, .command = &write->command};
    }
}

static void tear_down(void) {
    fake_done(&fake);
}

TestSuite(router_batch, .fini = tear_down);

static void submit_all(void) {
    for (uint32_t i = 0; i < WRITES; i++)
        fake_submit(&fake, &writes[i].request, &writes[i].answer);
}

static void run(void) {
    fake_run(&fake, fake.now_us + UINT64_C(6) * FAKE_SECOND);
}

/* Versions differ, and results count the writes in that order. */
static void expect_done(uint32_t wanted) {
    static struct answer rows;
    char counter[16];
    uint32_t done = 0;
    for (uint32_t i = 0; i < WRITES; i++) {
        const struct answer *answer = &writes[i].answer;
        int64_t rank = 1;
        cr_assert(answer->times == 1 && answer->code == ROUTER_OK, "%u: %s", i, answer->text);
        if (answer->outcome.result == TXN_REFUSED_BOUND) continue;
        for (uint32_t j = 0; j < WRITES; j++) {
            const struct txn_outcome *other = &writes[j].answer.outcome;
            cr_assert(i == j || other->commit_ts != answer->outcome.commit_ts);
            rank += other->result == TXN_DONE && other->commit_ts < answer->outcome.commit_ts;
        }
        cr_assert(writes[i].ops[0].escrow || answer->first_number == rank);
        done++;
    }
    fake_scan(&fake, "", "", false, 0, &rows);
    run();
    (void)snprintf(counter, sizeof(counter), "a=%u,", wanted);
    cr_assert(done == wanted && rows.row_count == wanted + 1 && strstr(rows.rows, counter));
}

Test(router_batch, crowd_shares_a_transaction_up_to_the_limit_and_beyond) {
    start(false, 25);
    submit_all();
    run();
    expect_done(25);
    cr_assert(largest_batch == WRITES - 1 && prewrites < 12);
    cr_assert_eq(txn_locks_count(fake.locks), 0);
}

Test(router_batch, escrows_that_depend_on_open_ones_join_a_later_batch) {
    start(true, 25);
    submit_all();
    run();
    expect_done(25);
    cr_assert_eq(largest_batch, WRITES - ROUTER_LONE_WRITES_MAX_DEFAULT);
    cr_assert_lt(prewrites, WRITES);
}

Test(router_batch, left_out_writes_go_on_although_the_commit_is_never_recorded) {
    const uint64_t outage_us = UINT64_C(12) * ROUTER_TIMEOUT_US_DEFAULT;
    start(true, 25);
    for (uint32_t i = 0; i < WRITES; i++)
        writes[i].request.deadline_us = fake.now_us + 2 * outage_us;
    submit_all();
    while (writes[ROUTER_LONE_WRITES_MAX_DEFAULT].answer.times == 0)
        fake_run(&fake, fake.now_us + 1);
    cr_assert_eq(writes[WRITES - 1].answer.times, 0);
    fake_kill(&fake, 1);
    fake_run(&fake, fake.now_us + outage_us);
    fake_revive(&fake, 1);
    fake_run(&fake, fake.now_us + outage_us / 2);
    for (uint32_t i = 0; i < WRITES; i++)
        cr_assert(writes[i].answer.times == 1 && writes[i].answer.code == ROUTER_OK, "%u", i);
}

Test(router_batch, writes_of_one_range_join_the_crowd_at_their_key) {
    start(false, 25);
    for (uint32_t i = 2; i < WRITES; i += 2)
        writes[i].row[0] = 'b';
    submit_all();
    run();
    expect_done(25);
    cr_assert_eq(largest_batch, WRITES - 1);
    submit_all();
    run();
    expect_done(25);
}

/* Each write takes 1 from a payer of its own, and gives it to `payee`. The second round is counted.
 */
static void pay(const char *payee, bool escrow, bool journal, bool keyed) {
    static struct router_once keys[WRITES];
    start(escrow, INT64_MAX);
    router_set_cluster_version(fake.router, CLUSTER_VERSION_NEWEST);
    for (uint32_t round = 0; round < 2; round++) {
        prewrites = largest_batch = patient_prewrites = 0;
        for (uint32_t i = 0; i < WRITES; i++) {
            struct reservation *write = &writes[i];
            (void)snprintf(write->row, sizeof(write->row), "h%u-%u", round, i); /* it fits */
            write->ops[0].key = slice_from_text(payee);
            write->ops[0].journal = journal;
            write->ops[1] = (struct txn_op){.kind = TXN_OP_ADD,
                                            .journal = journal,
                                            .key = slice_from_text(write->row),
                                            .delta = -1,
                                            .minimum = -1};
            keys[i] = (struct router_once){.key = write->ops[1].key, .same_steps = true};
            write->command.request_id = keyed ? SLICE_EMPTY : write->ops[1].key;
            write->request.once = keyed ? &keys[i] : NULL;
            write->answer = (struct answer){0};
        }
        submit_all();
        run();
        for (uint32_t i = 0; i < WRITES; i++)
            cr_assert(writes[i].answer.times == 1 && writes[i].answer.code == ROUTER_OK &&
                          writes[i].answer.outcome.result == TXN_DONE,
                      "%s", writes[i].answer.text);
    }
}

Test(router_batch, payments_share_a_batch_whatever_the_name_of_their_payee) {
    for (uint32_t form = 0; form < 16; form++) {
        if (form > 0) fake_done(&fake);
        pay(form & 1 ? "a" : "z", form & 2, form & 4, form & 8);
        cr_assert_eq(largest_batch, WRITES - 1, "form %u: %u", form, largest_batch);
        cr_assert_leq(prewrites, 9, "form %u: %u", form, prewrites);
        cr_assert_eq(patient_prewrites, 0, "form %u waits for its payers", form);
    }
}

Test(router_batch, batch_waits_for_payers_that_have_just_paid) {
    pay("z", false, false, false);
    for (uint32_t i = 0; i < WRITES; i++) {
        writes[i].command.request_id = SLICE_EMPTY;
        writes[i].answer = (struct answer){0};
    }
    submit_all();
    run();
    cr_assert_gt(patient_prewrites, 0);
}

Test(router_batch, locked_payer_holds_up_no_other_member) {
    static struct answer locked;
    pay("z", true, false, false);
    struct txn_op *payer = &writes[WRITES / 2].ops[1];
    struct txn_part part = {
        .phase = TXN_PREWRITE, .id = {{1}}, .anchor = SLICE_LITERAL("a"), .key = payer->key};
    struct txn_command older = {.op_count = 1, .ops = payer, .part = &part};
    for (uint32_t i = 0; i < WRITES; i++) {
        writes[i].command.request_id = SLICE_EMPTY;
        writes[i].ops[1].minimum = -2;
        writes[i].answer = (struct answer){0};
    }
    fake_submit(&fake, &(struct router_request){.op = ROUTER_WRITE, .command = &older}, &locked);
    while (locked.times == 0)
        fake_run(&fake, fake.now_us + 10);
    cr_assert(locked.code == ROUTER_OK && locked.outcome.result == TXN_DONE);
    submit_all();
    fake_run(&fake, fake.now_us + DELAY_PREVIOUS_BATCH_US);
    cr_assert_gt(patient_prewrites, 0);
    for (uint32_t i = 0; i < WRITES; i++)
        cr_assert_eq(writes[i].answer.times, i != WRITES / 2, "%u", i);
    run();
    cr_assert_eq(writes[WRITES / 2].answer.code, ROUTER_OK);
}

Test(router_batch, users_and_priorities_stay_apart) {
    start(true, WRITES);
    for (uint32_t i = 0; i < WRITES; i++) {
        writes[i].request.user = slice_from_text(i % 2 ? "ann" : "bob");
        writes[i].request.priority = i < WRITES / 2 ? TXN_PRIORITY_LOW : TXN_PRIORITY_HIGH;
    }
    submit_all();
    run();
    expect_done(WRITES);
    cr_assert_eq(largest_batch, WRITES / 4 - ROUTER_LONE_WRITES_MAX_DEFAULT);
}

Test(router_batch, write_that_expires_in_its_queue_has_changed_nothing) {
    struct reservation *hasty = &writes[WRITES - 1];
    start(false, WRITES);
    fake.delay_min_us = fake.delay_max_us = 5000;
    hasty->request.deadline_us = fake.now_us + 4000;
    submit_all();
    run();
    cr_assert_eq(hasty->answer.code, ROUTER_TIMEOUT);
    hasty->request.deadline_us = 0;
    fake_submit(&fake, &hasty->request, &hasty->answer);
    run();
    cr_assert(!hasty->answer.outcome.replayed);
    expect_done(WRITES);
}

Test(router_batch, stalled_range_holds_up_only_its_own_members_for_good) {
    start(true, WRITES);
    fake.faults.no_hint = 100;
    fake_lead(&fake, "q", 0);
    submit_all();
    run();
    for (uint32_t i = 0; i < WRITES; i++)
        cr_assert_eq(writes[i].answer.code == ROUTER_OK, i % 2 == 0, "%u", i);
}

Test(router_batch, crowd_stays_together_behind_the_lock_of_a_dead_router) {
    start(false, WRITES);
    writes[0].request.priority = TXN_PRIORITY_HIGH;
    fake_submit(&fake, &writes[0].request, &writes[0].answer);
    while (writes[0].answer.times == 0)
        fake_run(&fake, fake.now_us + 10);
    fake_new_router(&fake);
    cr_assert_gt(txn_locks_count(fake.locks), 0);
    for (uint32_t i = 1; i < WRITES; i++)
        fake_submit(&fake, &writes[i].request, &writes[i].answer);
    run();
    expect_done(WRITES);
    cr_assert_lt(commits, WRITES / 2);
}

Test(router_batch, crowd_that_an_election_has_scattered_gathers_again) {
    start(false, WRITES);
    fake_lead(&fake, "a", 0);
    fake_submit(&fake, &writes[0].request, &writes[0].answer);
    fake_run(&fake, fake.now_us + 10000);
    for (uint32_t i = 1; i < WRITES; i++)
        fake_submit(&fake, &writes[i].request, &writes[i].answer);
    fake_run(&fake, fake.now_us + 200000);
    fake_lead(&fake, "a", 2);
    run();
    expect_done(WRITES);
    cr_assert_lt(commits, WRITES / 2);
}

Test(router_batch, router_dies_at_any_moment_and_each_retry_hears_the_same) {
    for (uint64_t step = 0; step < 60; step++) {
        uint64_t told_ts[WRITES];
        if (step > 0) fake_done(&fake);
        start(step % 2, WRITES);
        fake.delay_min_us = 500;
        fake.delay_max_us = 1500;
        submit_all();
        fake_run(&fake, fake.now_us + 300 * step);
        fake_new_router(&fake);
        for (uint32_t i = 0; i < WRITES; i++)
            told_ts[i] =
                writes[i].answer.code == ROUTER_OK ? writes[i].answer.outcome.commit_ts : 0;
        submit_all();
        run();
        expect_done(WRITES);
        for (uint32_t i = 0; i < WRITES; i++)
            cr_assert(told_ts[i] == 0 || told_ts[i] == writes[i].answer.outcome.commit_ts);
    }
}
