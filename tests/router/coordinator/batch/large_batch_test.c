/* Batches of more members than one part may have, and releases with excerpts. */
#include <stdio.h>

#include "base/memory.h"
#include "tests/range/harness/router_fake.h"
#include "txn/group/group.h"

#define WRITES 900U
#define RANGES 12U
#define ACCOUNTS 7U /* in each */

/* Moves 1 between accounts of two ranges. */
struct transfer {
    char id[8], accounts[2][8];
    struct txn_op ops[2];
    struct txn_command command;
    struct answer answer;
};

static struct fake fake;
static struct transfer *transfers;
static uint32_t largest_batch, largest_part, longest_release, excerpts;

static void count(void *ctx, const struct txn_command *command, const struct txn_outcome *outcome) {
    const struct txn_part *part = command->part;
    if (!part) return;
    if (part->members > largest_batch) largest_batch = part->members;
    if (command->op_count > largest_part) largest_part = command->op_count;
    if (part->phase != TXN_RELEASE) return;
    if (part->decision.len > longest_release) longest_release = (uint32_t)part->decision.len;
    excerpts += txn_decision_is_excerpt(part->decision);
}

static void make_transfer(struct transfer *transfer, uint32_t number, uint32_t ranges) {
    (void)snprintf(transfer->id, sizeof(transfer->id), "%u", number);
    for (uint32_t side = 0; side < 2; side++) {
        char *name = transfer->accounts[side];
        (void)snprintf(name, sizeof(transfer->accounts[0]), "%c%u", 'a' + (number + side) % ranges,
                       number % ACCOUNTS);
        transfer->ops[side] = (struct txn_op){.kind = TXN_OP_ADD,
                                              .escrow = true,
                                              .key = slice_from_text(name),
                                              .delta = side + 1,
                                              .maximum = INT64_MAX};
    }
    transfer->command = (struct txn_command){
        .request_id = slice_from_text(transfer->id), .op_count = 2, .ops = transfer->ops};
}

static void start(uint32_t ranges) {
    static const char *const cuts[] = {"b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"};
    static struct answer warm;
    fake_init(&fake, 1);
    fake_cut(&fake, cuts, RANGES - 1, 1);
    fake.config.window_min = 4 * WRITES;
    fake.on_evaluated = count;
    fake_new_router(&fake);
    fake_scan(&fake, "", "", false, 0, &warm);
    fake_run(&fake, fake.now_us + FAKE_SECOND);
    transfers = memory_zalloc(WRITES * sizeof(*transfers));
    for (uint32_t i = 0; i < WRITES; i++)
        make_transfer(&transfers[i], i, ranges);
}

static void stop(void) {
    fake_done(&fake);
    memory_free(transfers);
}

TestSuite(router_large_batch, .fini = stop);

static void submit_all(void) {
    for (uint32_t i = 0; i < WRITES; i++)
        fake_submit(&fake,
                    &(struct router_request){.op = ROUTER_WRITE, .command = &transfers[i].command},
                    &transfers[i].answer);
}

/* The fake's scans do not wait for locks, but a write that wants the sum does. */
static void recover_all(void) {
    static struct answer answer;
    for (uint32_t i = 0; i < RANGES * ACCOUNTS; i++) {
        fake_add(&fake, transfers[i].accounts[0], 0, INT64_MAX, NULL, &answer);
        fake_run(&fake, fake.now_us + UINT64_C(5) * FAKE_SECOND);
        cr_assert_eq(answer.code, ROUTER_OK, "%s", answer.text);
    }
}

static void expect_each_once(void) {
    static struct answer rows;
    long sum = 0;
    fake_run(&fake, fake.now_us + UINT64_C(5) * FAKE_SECOND);
    for (const struct transfer *at = transfers; at < transfers + WRITES; at++)
        cr_assert(at->answer.code == ROUTER_OK && at->answer.outcome.result == TXN_DONE, "%s: %s",
                  at->id, at->answer.text);
    if (txn_locks_count(fake.locks) > 0) recover_all();
    fake_scan(&fake, "", "", false, 0, &rows);
    fake_run(&fake, fake.now_us + UINT64_C(5) * FAKE_SECOND);
    for (const char *at = rows.rows; (at = strchr(at, '=')); at++)
        sum += strtol(at + 1, NULL, 10);
    cr_assert_eq(rows.code, ROUTER_OK, "%s", rows.text);
    cr_assert_eq(sum, 3 * WRITES, "%s", rows.rows);
}

Test(router_large_batch, release_carries_a_byte_for_each_of_its_own_members) {
    start(RANGES);
    submit_all();
    expect_each_once();
    cr_assert_gt(largest_batch, 4 * TXN_PART_MEMBERS_MAX);
    cr_assert(excerpts > 0 && longest_release <= 4 + TXN_PART_MEMBERS_MAX);
}

Test(router_large_batch, part_has_no_more_members_than_a_small_batch) {
    start(2);
    submit_all();
    expect_each_once();
    cr_assert(largest_batch == TXN_PART_MEMBERS_MAX && largest_part == TXN_PART_MEMBERS_MAX);
}

Test(router_large_batch, member_that_is_short_of_time_fails_no_other) {
    start(RANGES);
    const struct transfer *hasty = &transfers[WRITES / 2];
    fake.delay_min_us = fake.delay_max_us = 40000;
    for (struct transfer *at = transfers; at < transfers + WRITES; at++) {
        const struct router_request request = {.op = ROUTER_WRITE,
                                               .command = &at->command,
                                               .deadline_us =
                                                   at == hasty ? fake.now_us + 30000 : 0};
        fake_submit(&fake, &request, &at->answer);
    }
    fake_run(&fake, fake.now_us + FAKE_SECOND / 4);
    for (const struct transfer *at = transfers; at < transfers + WRITES; at++)
        cr_assert(at->answer.times == 1 &&
                  at->answer.code == (at == hasty ? ROUTER_UNKNOWN : ROUTER_OK));
}

Test(router_large_batch, another_router_finishes_it) {
    for (uint64_t step = 1; step < 12; step += 2) {
        if (step > 1) stop();
        start(RANGES);
        fake.delay_min_us = 500;
        fake.delay_max_us = 1500;
        submit_all();
        fake_run(&fake, fake.now_us + 1000 * step);
        fake_new_router(&fake);
        submit_all();
        expect_each_once();
    }
}
