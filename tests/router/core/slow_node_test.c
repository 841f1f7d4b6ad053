/* A slow node gets no more work than a quick one, and a silent range is still given up
 * (router/core/silence.h). */
#include <stdio.h>

#include "router/core/core.h"
#include "router/metrics.h"
#include "tests/range/harness/router_fake.h"

#define WRITES 200U
#define SECOND ((uint64_t)FAKE_SECOND)
#define COUNT(name) atomic_load(&metric_router_##name##_total.value)

/* Inserts a row in each of two ranges. */
struct transfer {
    char rows[2][16];
    struct txn_op ops[2];
    struct txn_command command;
    struct answer answer;
};

static struct fake fake;
static struct transfer writes[WRITES];
static struct answer puts_done[WRITES];
static uint32_t submitted, puts_sent, lone_prewrites;

static void count(void *ctx, const struct txn_command *command, const struct txn_outcome *outcome) {
    const struct txn_part *part = command->part;
    lone_prewrites += part && part->phase == TXN_PREWRITE && part->members == 0;
}

static void run_us(uint64_t us) {
    fake_run(&fake, fake.now_us + us);
}

/* Node 1 leads the range of "a", and node 2 those of "h" and "q". */
static void start(uint32_t window_min, uint32_t lone_writes_max) {
    static const char *const keys[] = {"a", "h", "q"};
    struct answer answer;
    fake_start(&fake, 2);
    fake.config.window_min = window_min;
    fake.config.lone_writes_max = lone_writes_max;
    fake.config.default_timeout_us = 300 * SECOND;
    fake_new_router(&fake);
    fake_lead(&fake, "a", 1);
    fake_get(&fake, keys, 3, &answer);
    run_us(SECOND);
    fake.on_evaluated = count;
}

static void tear_down(void) {
    fake_done(&fake);
}

TestSuite(router_slow_node, .fini = tear_down);

static void submit(uint32_t more, const char *letters) {
    for (; more > 0; more--, submitted++) {
        struct transfer *write = &writes[submitted];
        for (uint32_t i = 0; i < 2; i++) {
            (void)snprintf(write->rows[i], sizeof(write->rows[i]), "%c%u", letters[i], submitted);
            write->ops[i] =
                (struct txn_op){.kind = TXN_OP_INSERT, .key = slice_from_text(write->rows[i])};
        }
        write->command =
            (struct txn_command){.request_id = write->ops[0].key, .op_count = 2, .ops = write->ops};
        const struct router_request request = {.op = ROUTER_WRITE, .command = &write->command};
        fake_submit(&fake, &request, &write->answer);
    }
}

/* Each takes node 2 a tenth of a second. */
static void queue_puts(uint32_t more, const char *key) {
    fake.nodes[2].request_us = SECOND / 10;
    for (; more > 0; more--)
        fake_put(&fake, key, "v", NULL, &puts_done[puts_sent++]);
    run_us(1000);
}

static void expect_all_done(void) {
    run_us(200 * SECOND);
    for (uint32_t i = 0; i < submitted; i++)
        cr_assert(writes[i].answer.times == 1 && writes[i].answer.code == ROUTER_OK, "%u: %s", i,
                  writes[i].answer.text);
}

Test(router_slow_node, permits_last_while_the_node_works_off_its_queue) {
    start(4, WRITES);
    queue_puts(40, "q");
    submit(40, "ah");
    run_us(3 * SECOND);
    cr_assert_leq(COUNT(transactions), 2 * 4); /* with the overdraft */
    expect_all_done();
}

static void batch_waits_behind_puts_of(const char *key) {
    start(0, 1);
    queue_puts(60, key);
    submit(40, "ah");
    expect_all_done();
    cr_assert_eq(COUNT(transactions_stalled), 0);
    cr_assert_eq(COUNT(transactions_retried), 0);
}

Test(router_slow_node, batch_waits_while_its_range_answers_others) {
    batch_waits_behind_puts_of("h");
}

Test(router_slow_node, batch_waits_while_its_node_answers_older_requests_of_other_ranges) {
    batch_waits_behind_puts_of("q");
}

Test(router_slow_node, writes_that_come_during_a_pause_are_batched_after_it) {
    start(0, 1);
    fake_freeze(&fake, 2);
    submit(1, "ah");
    run_us(ROUTER_SUSPECT_US + 1000);
    submit(100, "ah");
    run_us(100000);
    fake_thaw(&fake, 2);
    expect_all_done();
    cr_assert_leq(lone_prewrites, 2 * 4);
}

Test(router_slow_node, silent_range_of_a_busy_node_frees_its_permits_and_other_keys) {
    start(8, 1);
    fake_range_of(&fake, SLICE_LITERAL("h"))->is_mute = true;
    queue_puts(5, "q");
    submit(20, "ah");
    submit(1, "aq");
    for (uint32_t i = 0; i < 80; i++) { /* the node's queue stays as long */
        queue_puts(1, "q");
        run_us(SECOND / 10);
    }
    const struct answer *healthy = &writes[submitted - 1].answer;
    cr_assert(healthy->times == 1 && healthy->code == ROUTER_OK, "%s", healthy->text);
    cr_assert_gt(COUNT(transactions_stalled), 0);
    fake_range_of(&fake, SLICE_LITERAL("h"))->is_mute = false;
    expect_all_done();
}

/* Every router keeps its window full at a node that does a prewrite in `work_us`. */
static uint64_t latency_among(struct admission_window *windows, uint32_t routers,
                              uint64_t work_us) {
    uint64_t latency_us = 0;
    for (uint32_t round = 0; round < 60; round++) {
        latency_us = 0;
        for (uint32_t i = 0; i < routers; i++)
            latency_us += windows[i].permits * work_us;
        for (struct admission_window *window = windows; window < windows + routers; window++) {
            const uint32_t open = window->permits;
            for (uint32_t i = 0; i < open; i++)
                admission_window_take(window, fake.now_us);
            for (uint32_t i = 0; i < open; i++) {
                admission_window_note_prewrite(window, latency_us, false, fake.now_us + latency_us);
                window->permits_taken--;
            }
        }
        fake.now_us += latency_us;
    }
    return latency_us;
}

Test(router_slow_node, queue_of_a_node_does_not_grow_with_its_routers) {
    enum { ROUTERS = 30 };
    struct admission_window windows[ROUTERS];
    start(0, 0);
    for (uint32_t i = 0; i < ROUTERS; i++) {
        admission_window_init(&windows[i], ROUTER_WINDOW_MIN_DEFAULT, fake.now_us);
        admission_window_note_prewrite(&windows[i], 1000, false, fake.now_us + 10000);
    }
    cr_assert_lt(latency_among(windows, ROUTERS, 1000), SECOND * 3 / 4);
    (void)latency_among(windows, ROUTERS, 50);
    cr_assert_geq(windows[0].permits, ROUTER_WINDOW_MIN_DEFAULT);
}

Test(router_slow_node, window_of_a_router_that_only_forwards_grows_back) {
    struct admission_window window;
    start(0, 0);
    admission_window_init(&window, ROUTER_WINDOW_MIN_DEFAULT, fake.now_us);
    window.permits = ADMISSION_PERMITS_LEAST;
    admission_window_note_forwarded(&window, SECOND);
    cr_assert_eq(window.permits, ADMISSION_PERMITS_LEAST);
    for (uint32_t i = 0; i < 1000; i++)
        admission_window_note_forwarded(&window, 1000);
    cr_assert_eq(window.permits, ROUTER_WINDOW_MIN_DEFAULT);
}
