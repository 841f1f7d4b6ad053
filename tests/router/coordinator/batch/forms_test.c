/* Which forms of a write stay in batches, and what the counters say of those that commit unbatched.
 */
#include <stdio.h>

#include "router/limits.h"
#include "router/metrics.h"
#include "tests/range/harness/router_fake.h"

#define WRITES 40
#define GROUPED (WRITES - ROUTER_LONE_WRITES_MAX_DEFAULT)
#define OPS_MAX (TXN_MEMBER_OPS_MAX + 1)

/* Escrow adds to keys of its own: the first in one range, the others in a second. */
struct payment {
    char keys[OPS_MAX][16];
    struct txn_op ops[OPS_MAX];
    struct txn_guard guard;
    struct txn_command command;
    struct router_request request;
    struct answer answer;
};

static struct fake fake;
static struct payment payments[WRITES];
static uint32_t largest_batch, largest_part_bytes;
static uint8_t row[TXN_MEMBER_BYTES_MAX];

static void count(void *ctx, const struct txn_command *command, const struct txn_outcome *outcome) {
    if (!command->part || command->part->members == 0) return;
    uint32_t bytes = (uint32_t)txn_command_encoded_bytes(command);
    if (command->part->members > largest_batch) largest_batch = command->part->members;
    if (bytes > largest_part_bytes) largest_part_bytes = bytes;
}

static void start(uint32_t op_count) {
    fake_start_warm(&fake, 1);
    router_set_cluster_version(fake.router, CLUSTER_VERSION_NEWEST);
    fake.on_evaluated = count;
    for (uint32_t i = 0; i < WRITES; i++) {
        struct payment *payment = &payments[i];
        for (uint32_t at = 0; at < op_count; at++) {
            (void)snprintf(payment->keys[at], sizeof(*payment->keys), "%c%u-%u", at ? 'h' : 'a', i,
                           at); /* it fits */
            payment->ops[at] = (struct txn_op){.kind = TXN_OP_ADD,
                                               .escrow = true,
                                               .key = slice_from_text(payment->keys[at]),
                                               .delta = 1,
                                               .maximum = 1};
        }
        payment->command = (struct txn_command){.request_id = payment->ops[0].key,
                                                .op_count = op_count,
                                                .ops = payment->ops,
                                                .guards = &payment->guard};
        payment->request =
            (struct router_request){.op = ROUTER_WRITE, .command = &payment->command};
    }
}

static void tear_down(void) {
    fake_done(&fake);
}

TestSuite(router_forms, .fini = tear_down);

/* NULL: each guards its first key. */
static void guard_all(const char *flag) {
    for (struct payment *payment = payments; payment < payments + WRITES; payment++) {
        payment->guard = (struct txn_guard){
            .kind = TXN_GUARD_ABSENT, .key = flag ? slice_from_text(flag) : payment->ops[0].key};
        payment->command.guard_count = 1;
    }
}

static void insert_rows(size_t bytes) {
    for (struct payment *payment = payments; payment < payments + WRITES; payment++)
        payment->ops[1] = (struct txn_op){
            .kind = TXN_OP_INSERT, .key = payment->ops[1].key, .value = slice_make(row, bytes)};
}

static void run_all(enum txn_result result) {
    for (uint32_t i = 0; i < WRITES; i++)
        fake_submit(&fake, &payments[i].request, &payments[i].answer);
    fake_run(&fake, fake.now_us + UINT64_C(6) * FAKE_SECOND);
    for (uint32_t i = 0; i < WRITES; i++) {
        const struct answer *answer = &payments[i].answer;
        cr_assert(answer->code == ROUTER_OK && answer->outcome.result == result, "%u: %s", i,
                  answer->text);
    }
    cr_assert_eq(txn_locks_count(fake.locks), 0);
}

static void expect_one_batch(void) {
    cr_assert_eq(largest_batch, GROUPED);
    cr_assert_eq(metric_router_alone_quiet_total.value, WRITES - GROUPED);
    cr_assert_eq(metric_router_transactions_total.value, WRITES);
}

static void expect_all_unbatched(const struct metric *cause) {
    cr_assert_eq(largest_batch, 0);
    cr_assert_eq(cause->value, WRITES);
}

Test(router_forms, guard_in_a_third_range) {
    start(2);
    guard_all("q");
    run_all(TXN_DONE);
    expect_one_batch();
}

Test(router_forms, guard_that_unbatched_lies_in_another_range_refuses_its_members) {
    struct answer frozen = {0};
    start(1);
    fake_put(&fake, "q", "frozen", NULL, &frozen);
    fake_run(&fake, fake.now_us + FAKE_SECOND);
    guard_all("q");
    run_all(TXN_REFUSED_GUARD);
    expect_one_batch();
}

Test(router_forms, guard_on_a_key_that_the_write_changes_goes_unbatched) {
    start(2);
    guard_all(NULL);
    run_all(TXN_DONE);
    expect_all_unbatched(&metric_router_alone_guard_total);
}

Test(router_forms, add_that_returns_the_balance_of_a_cold_key) {
    start(2);
    for (uint32_t i = 0; i < WRITES; i++)
        payments[i].ops[0].escrow = false;
    run_all(TXN_DONE);
    cr_assert_eq(largest_batch, GROUPED - ROUTER_LONE_WRITES_MAX_DEFAULT);
    cr_assert_eq(payments[WRITES - 1].answer.first_number, 1);
}

Test(router_forms, sweep_of_a_hot_fee_account_stays_out_of_the_batch_of_its_payments) {
    start(2);
    for (uint32_t i = 0; i < WRITES; i++) {
        payments[i].ops[1].key = SLICE_LITERAL("house");
        payments[i].ops[1].maximum = WRITES;
    }
    payments[WRITES - 1].ops[1].escrow = false;
    run_all(TXN_DONE);
    cr_assert_eq(largest_batch, GROUPED - 1);
}

Test(router_forms, sixteen_operations) {
    start(TXN_MEMBER_OPS_MAX);
    run_all(TXN_DONE);
    expect_one_batch();
}

Test(router_forms, seventeen_operations_go_unbatched) {
    start(OPS_MAX);
    run_all(TXN_DONE);
    expect_all_unbatched(&metric_router_alone_steps_total);
}

Test(router_forms, rows_of_a_few_kibibytes) {
    start(2);
    insert_rows(6000);
    run_all(TXN_DONE);
    expect_one_batch();
}

Test(router_forms, part_of_a_batch_is_bounded_in_bytes) {
    start(2);
    fake.config.lone_writes_max = 1;
    fake_new_router(&fake);
    router_set_cluster_version(fake.router, CLUSTER_VERSION_NEWEST);
    insert_rows(8000);
    run_all(TXN_DONE);
    cr_assert_gt(largest_part_bytes, ROUTER_BATCH_PART_BYTES_MAX);
    cr_assert_lt(largest_part_bytes, ROUTER_BATCH_PART_BYTES_MAX + 2 * TXN_MEMBER_BYTES_MAX);
}

Test(router_forms, larger_rows_go_unbatched) {
    start(2);
    insert_rows(sizeof(row));
    run_all(TXN_DONE);
    expect_all_unbatched(&metric_router_alone_bytes_total);
}

Test(router_forms, repeats_are_sent_back_by_their_batch) {
    start(2);
    run_all(TXN_DONE);
    run_all(TXN_DONE);
    cr_assert_eq(metric_router_alone_sent_back_total.value, GROUPED);
}
