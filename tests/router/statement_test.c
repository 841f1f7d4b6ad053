/* A statement up to a moment that the cluster has not reached, of a counter without entries. And
 * one of an entry that was moved here. */
#include "router/statement.h"

#include <criterion/criterion.h>

#include "storage/mvcc.h"

#define MILLISECOND (UINT64_C(1) << MVCC_TS_COUNTER_BITS) /* in versions */
#define START (UINT64_C(1798293901000) * MILLISECOND)
#define TIMEOUT_US 10000000U

struct trial {
    uint64_t until;
    uint64_t timeout_us;
    bool stands_still; /* as a standby does when its backup has stopped */
    /* ---- what came of it ---- */
    struct router_balance closing;
    bool ends_early;
    uint64_t waited_us;
    uint32_t gets;
};

static struct trial run(struct trial trial) {
    const struct router_statement_request request = {.key = SLICE_LITERAL("account"),
                                                     .until = trial.until};
    const struct range_row absent = {0};
    struct router_statement statement;
    cr_assert_eq(router_statement_init(&statement, &request, &(struct buf){0}), STATUS_OK);
    while (!statement.finished) {
        const struct router_request read = router_statement_next(&statement);
        struct router_reply reply = {.as_of = read.at};
        if (read.op == ROUTER_GET) {
            uint64_t passed_ms = trial.stands_still ? 0 : trial.waited_us / 1000;
            reply = (struct router_reply){
                .row_count = 1, .rows = &absent, .as_of = START + passed_ms * MILLISECOND};
            trial.gets++;
        }
        trial.waited_us +=
            router_statement_take(&statement, &reply, trial.timeout_us - trial.waited_us);
        cr_assert_lt(trial.waited_us, trial.timeout_us);
    }
    cr_assert(statement.has_closing);
    trial.closing = statement.closing;
    trial.ends_early = statement.ends_early;
    router_statement_done(&statement);
    return trial;
}

static void expect_early_end(const struct trial *trial) {
    cr_assert(trial->ends_early && !trial->closing.exact && !trial->closing.gap);
    cr_assert_eq(trial->closing.at, START);
}

Test(statement, the_present_and_the_past_are_exact_at_once) {
    const uint64_t moments[] = {0, RANGE_AT_NOW, START, START - 1};
    for (size_t i = 0; i < sizeof(moments) / sizeof(*moments); i++) {
        const struct trial trial = run((struct trial){moments[i], TIMEOUT_US});
        cr_assert(trial.closing.exact && !trial.ends_early && trial.waited_us == 0, "%zu", i);
    }
}

Test(statement, a_clock_that_is_ahead_gets_its_moment_after_one_pause) {
    const uint64_t leads[] = {1, MILLISECOND - 1, 4000 * MILLISECOND};
    for (size_t i = 0; i < sizeof(leads) / sizeof(*leads); i++) {
        const struct trial trial = run((struct trial){START + leads[i], TIMEOUT_US});
        cr_assert(trial.closing.exact && !trial.ends_early && trial.gets == 2, "%zu", i);
        cr_assert_eq(trial.closing.at, trial.until);
    }
}

Test(statement, a_far_moment_is_not_exact_and_not_waited_for) {
    const uint64_t moments[] = {START + 86400000 * MILLISECOND, RANGE_AT_NOW - 1};
    for (size_t i = 0; i < sizeof(moments) / sizeof(*moments); i++) {
        const struct trial trial = run((struct trial){moments[i], TIMEOUT_US});
        expect_early_end(&trial);
        cr_assert_eq(trial.waited_us, 0);
    }
}

Test(statement, a_standby_that_stands_still_is_asked_a_few_times_within_the_deadline) {
    for (uint64_t timeout_us = 1000; timeout_us <= TIMEOUT_US; timeout_us *= 10) {
        const struct trial trial = run((struct trial){START + 1, timeout_us, .stands_still = true});
        expect_early_end(&trial);
        cr_assert_leq(trial.waited_us, ROUTER_STATEMENT_WAIT_US_MAX);
        cr_assert_leq(trial.gets, 24);
    }
}

/* The journal has one entry, whose name is a day older than its row and than the counter. */
static void read_moved(struct router_statement *statement, const char *value, const char *counter) {
    const struct router_statement_request request = {.key = SLICE_LITERAL("account")};
    const struct txn_journal_name name = {START - 86400000 * MILLISECOND};
    const struct range_row counters[2] = {{.value = slice_from_text(counter), .version = START}};
    cr_assert_eq(router_statement_init(statement, &request, &(struct buf){0}), STATUS_OK);
    const struct range_row entry = {.key = txn_journal_key(&statement->arena, request.key, name),
                                    .value = slice_from_text(value),
                                    .version = START};
    while (!statement->finished) {
        const struct router_request read = router_statement_next(statement);
        struct router_reply reply = {.row_count = read.key_count, .rows = counters, .as_of = START};
        if (read.op == ROUTER_SCAN) {
            reply.rows = &entry;
            reply.row_count =
                slice_compare(read.start, entry.key) <= 0 && slice_compare(entry.key, read.end) < 0;
        }
        cr_assert_eq(router_statement_take(statement, &reply, 0), 0);
    }
    cr_assert(statement->count == 1 && statement->has_closing);
}

Test(statement, only_an_entry_that_says_it_was_moved_may_be_older_than_its_row) {
    static const char *const values[] = {[TXN_JOURNAL_ADDED] = "5 5 0 ",
                                         [TXN_JOURNAL_IMPORTED] = "imported 5 5 0 ",
                                         [TXN_JOURNAL_OPENING] = "opening 5 5 0 "};
    for (unsigned origin = TXN_JOURNAL_ADDED; origin <= TXN_JOURNAL_OPENING; origin++) {
        struct router_statement statement;
        read_moved(&statement, values[origin], "5");
        cr_expect_eq(statement.entries->entry.origin, origin);
        cr_expect_eq(statement.entries->rewritten, origin == TXN_JOURNAL_ADDED);
        cr_expect_eq(statement.closing.gap, origin == TXN_JOURNAL_ADDED);
        router_statement_done(&statement);
    }
}

Test(statement, a_counter_that_differs_from_a_moved_entry_is_still_a_gap) {
    struct router_statement statement;
    read_moved(&statement, "imported 5 5 0 ", "6");
    cr_expect(statement.closing.gap);
    router_statement_done(&statement);
}

/* The rows that the first scan asks for, of a counter that was last written at START. */
static uint32_t first_scan_rows(uint64_t until) {
    const struct router_statement_request request = {
        .key = SLICE_LITERAL("account"), .until = until, .limit = ROUTER_STATEMENT_ENTRIES_MAX};
    const struct range_row counter = {.value = SLICE_LITERAL("5"), .version = START};
    const struct router_reply reply = {.row_count = 1, .rows = &counter, .as_of = START};
    struct router_statement statement;
    cr_assert_eq(router_statement_init(&statement, &request, &(struct buf){0}), STATUS_OK);
    cr_assert_eq(router_statement_take(&statement, &reply, 0), 0);
    const uint32_t rows = router_statement_next(&statement).row_limit;
    router_statement_done(&statement);
    return rows;
}

Test(statement, a_past_period_reads_few_of_the_later_entries) {
    cr_expect_leq(first_scan_rows(START - 1), 10);
    cr_expect_gt(first_scan_rows(START), ROUTER_STATEMENT_ENTRIES_MAX);
}
