/* Writes that span ranges wait at the router while their nodes have enough prewrites open. */
#include <stdio.h>

#include "router/admission/queue.h"
#include "router/core/core.h"
#include "router/metrics.h"
#include "tests/range/harness/router_fake.h"

#define WINDOW 4U
#define WRITES 40U

/* Inserts a row in each of two ranges. Its guard keeps it out of batches. */
struct transfer {
    char rows[2][16];
    struct txn_guard guard;
    struct txn_op ops[2];
    struct txn_command command;
    struct router_request request;
    struct answer answer;
};

static struct fake fake;
static struct transfer writes[WRITES];

static void aim(uint32_t index, const char *letters) {
    struct transfer *write = &writes[index];
    for (uint32_t i = 0; i < 2; i++) {
        (void)snprintf(write->rows[i], sizeof(write->rows[i]), "%c%u", letters[i], index);
        write->ops[i] =
            (struct txn_op){.kind = TXN_OP_INSERT, .key = slice_from_text(write->rows[i])};
    }
    write->guard = (struct txn_guard){.kind = TXN_GUARD_ABSENT, .key = write->ops[0].key};
    write->command = (struct txn_command){.request_id = write->ops[0].key,
                                          .guard_count = 1,
                                          .guards = &write->guard,
                                          .op_count = 2,
                                          .ops = write->ops};
    write->request = (struct router_request){.op = ROUTER_WRITE, .command = &write->command};
}

static void run_us(uint64_t us) {
    fake_run(&fake, fake.now_us + us);
}

/* Nodes 1, 2 and 3 lead the ranges of "a", "h" and "q". All writes need the first two. */
static void start(void) {
    static const char *const keys[] = {"a", "h", "q"};
    struct answer answer;
    fake_start(&fake, 1);
    fake.config.window_min = WINDOW;
    fake_new_router(&fake);
    fake_lead(&fake, "h", 2);
    fake_lead(&fake, "q", 3);
    fake_get(&fake, keys, 3, &answer);
    run_us(FAKE_SECOND);
    cr_assert(answer.times == 1 && answer.code == ROUTER_OK, "%s", answer.text);
    for (uint32_t i = 0; i < WRITES; i++)
        aim(i, "ah");
}

static void tear_down(void) {
    fake_done(&fake);
}

TestSuite(router_admission, .init = start, .fini = tear_down);

static void submit_all(void) {
    for (uint32_t i = 0; i < WRITES; i++)
        fake_submit(&fake, &writes[i].request, &writes[i].answer);
}

static void expect_done(const struct transfer *write) {
    cr_assert(write->answer.times == 1 && write->answer.code == ROUTER_OK, "%s",
              write->answer.text);
    cr_assert_eq(write->answer.outcome.result, TXN_DONE);
}

Test(router_admission, excess_writes_wait_without_locks_and_go_in_order) {
    fake_freeze(&fake, 2);
    submit_all();
    run_us(100000);
    uint64_t locks =
        txn_locks_count(fake.locks); /* at node 1, of the writes that wait for node 2 */
    cr_assert(locks >= WINDOW && locks <= UINT64_C(2) * WINDOW, "%lu", locks);
    fake_thaw(&fake, 2);
    run_us(FAKE_SECOND);
    for (uint32_t i = 0; i < WRITES; i++)
        expect_done(&writes[i]);
    cr_assert_lt(writes[WINDOW].answer.at_us, writes[WRITES - 1].answer.at_us);
    cr_assert_eq(txn_locks_count(fake.locks), 0);
}

Test(router_admission, write_that_is_shed_from_the_queue_has_changed_nothing) {
    struct transfer *hasty = &writes[WRITES - 1];
    hasty->request.deadline_us = fake.now_us + 50000;
    fake_freeze(&fake, 2);
    submit_all();
    run_us(100000);
    cr_assert(hasty->answer.times == 1 && hasty->answer.code == ROUTER_BUSY);
    fake_thaw(&fake, 2);
    run_us(FAKE_SECOND);
    fake_scan(&fake, "", "", false, 0, &hasty->answer);
    run_us(FAKE_SECOND);
    cr_assert_eq(hasty->answer.row_count, 2 * (WRITES - 1));
}

Test(router_admission, write_is_refused_if_the_queue_would_take_most_of_its_time) {
    struct transfer *late = &writes[WRITES - 1];
    fake_freeze(&fake, 2);
    for (uint32_t i = 0; i < WRITES - 1; i++)
        fake_submit(&fake, &writes[i].request, &writes[i].answer);
    run_us(300000);
    late->request.deadline_us = fake.now_us + 180000;
    fake_submit(&fake, &late->request, &late->answer);
    cr_assert(late->answer.times == 1 && late->answer.code == ROUTER_BUSY, "%d", late->answer.code);
    cr_assert_gt(late->answer.retry_after_us, 0);
}

Test(router_admission, write_keeps_its_place_while_it_can_meet_its_deadline) {
    struct transfer *last = &writes[WRITES - 1];
    last->request.deadline_us = fake.now_us + 600000;
    fake_freeze(&fake, 2);
    submit_all();
    run_us(350000);
    fake_thaw(&fake, 2);
    run_us(FAKE_SECOND);
    expect_done(last);
}

static void expect_ok(void *ctx, const struct router_reply *reply) {
    cr_assert_eq(reply->code, ROUTER_OK);
}

/* Only a client's calls count in its load. Returns the signal that node 3's queue has then. */
static uint32_t put_as_client(void) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("q")};
    struct txn_command command = {.op_count = 1, .ops = &op};
    struct router_request put = {.op = ROUTER_WRITE, .command = &command};
    router_submit_narrowed(fake.router, &put, fake.now_us, expect_ok, NULL);
    run_us(4 * FAKE_SECOND);
    return router_node(fake.router, 3)->queue.admission.signal.load;
}

/* Its calls at node 3 are few only because the others wait for node 2. */
Test(router_admission, client_with_a_backlog_at_one_node_signals_at_no_other) {
    cr_assert_eq(put_as_client(), 0);
    fake.delay_min_us = fake.delay_max_us = 5000;
    for (uint32_t i = 0; i < WRITES; i++)
        router_submit_narrowed(fake.router, &writes[i].request, fake.now_us, expect_ok, NULL);
    cr_assert_eq(put_as_client(), 0);
    cr_assert_gt(put_as_client(), 0);
}

Test(router_admission, high_priority_passes_the_queue) {
    writes[WRITES - 1].request.priority = TXN_PRIORITY_HIGH;
    submit_all();
    run_us(FAKE_SECOND);
    expect_done(&writes[WRITES - 1]);
    cr_assert_lt(writes[WRITES - 1].answer.at_us, writes[WRITES / 2].answer.at_us);
}

Test(router_admission, slow_node_keeps_no_write_of_other_nodes_waiting) {
    aim(WRITES - 1, "aq");
    fake_freeze(&fake, 2);
    submit_all();
    run_us(10000);
    expect_done(&writes[WRITES - 1]);
}

Test(router_admission, range_without_a_leader_keeps_no_write_of_its_node_waiting) {
    struct answer answer;
    fake_lead(&fake, "q", 2);
    fake_put(&fake, "q", "v", NULL, &answer);
    run_us(10000);
    fake_lead(&fake, "h", 0);
    aim(WRITES - 1, "aq");
    submit_all();
    run_us(ROUTER_ATTEMPT_TIMEOUT_US_DEFAULT + 10000);
    expect_done(&writes[WRITES - 1]);
    cr_assert_eq(writes[0].answer.times, 0);
    fake_lead(&fake, "h", 2);
    run_us(FAKE_SECOND);
    for (uint32_t i = 0; i < WRITES; i++)
        expect_done(&writes[i]);
}

/* The router knows of the loss, and nothing else is left that could look for the leader. */
static void lose_leader(const char *key) {
    struct answer answer;
    fake_lead(&fake, key, 0);
    fake_get(&fake, &key, 1, &answer);
    run_us(20 * (uint64_t)FAKE_SECOND);
    cr_assert_eq(answer.code, ROUTER_UNAVAILABLE);
    for (uint32_t i = 0; i < WRITES; i++)
        writes[i].request.deadline_us = fake.now_us + 10 * (uint64_t)FAKE_SECOND;
}

static void expect_done_once_led(const char *key) {
    fake_lead(&fake, key, 2);
    run_us(2 * FAKE_SECOND);
    for (uint32_t i = 0; i < WRITES; i++)
        expect_done(&writes[i]);
}

Test(router_admission, range_without_a_leader_lets_two_writes_begin_only_after_a_while) {
    lose_leader("h");
    submit_all();
    run_us(2 * FAKE_SECOND - 1000);
    cr_assert_eq(txn_locks_count(fake.locks), 0);
    run_us(100000);
    cr_assert_eq(txn_locks_count(fake.locks), 2);
    expect_done_once_led("h");
}

Test(router_admission, anchor_without_a_leader_lets_no_write_begin) {
    const int64_t begun = atomic_load(&metric_router_transactions_total.value);
    lose_leader("a");
    submit_all();
    run_us(5 * (uint64_t)FAKE_SECOND);
    cr_assert_eq(atomic_load(&metric_router_transactions_total.value), begun);
    expect_done_once_led("a");
}

Test(router_admission, write_that_has_waited_for_a_leader_in_vain_has_changed_nothing) {
    lose_leader("a");
    fake_submit(&fake, &writes[0].request, &writes[0].answer);
    run_us(11 * (uint64_t)FAKE_SECOND);
    cr_assert_eq(writes[0].answer.code, ROUTER_UNAVAILABLE);
    cr_assert_eq(fake.router->outstanding, 0, "the search has outlived the write");
}

Test(router_admission, repeat_is_answered_although_its_other_range_has_no_leader) {
    fake_submit(&fake, &writes[0].request, &writes[0].answer);
    run_us(FAKE_SECOND);
    lose_leader("h");
    fake_submit(&fake, &writes[0].request, &writes[1].answer);
    run_us(5 * (uint64_t)FAKE_SECOND);
    expect_done(&writes[1]);
    cr_assert(writes[1].answer.outcome.replayed);
}

/* Such a write prewrites at its anchor alone, and so needs no permit of its other node. */
Test(router_admission, writes_of_a_stalled_anchor_keep_no_other_write_waiting) {
    fake_freeze(&fake, 1);
    writes[0].request.deadline_us = fake.now_us + 3 * FAKE_SECOND;
    fake_submit(&fake, &writes[0].request, &writes[0].answer);
    run_us(4 * FAKE_SECOND);
    aim(WRITES - 1, "hq");
    for (uint32_t i = 1; i < WRITES; i++)
        fake_submit(&fake, &writes[i].request, &writes[i].answer);
    run_us(10000);
    expect_done(&writes[WRITES - 1]);
}

Test(router_admission, range_that_has_left_steps_unanswered_is_asked_again) {
    fake.config.default_timeout_us = 100000; /* too short for a search for the leader */
    fake_new_router(&fake);
    for (uint32_t i = 0; i < 3; i++) {
        fake.faults.lose_reply = i == 1 ? 100 : 0;
        fake_submit(&fake, &writes[i].request, &writes[i].answer);
        run_us(10 * (uint64_t)FAKE_SECOND);
    }
    expect_done(&writes[2]);
}

/* In the queue, it could lose its place to the next in line for the key, who hands the turn back.
 */
Test(router_admission, write_whose_turn_at_a_key_has_come_passes_a_full_window) {
    struct transfer *holder = &writes[0], *next = &writes[1];
    aim(0, "aq");
    next->ops[0] = (struct txn_op){.kind = TXN_OP_PUT, .key = holder->ops[0].key};
    next->command.request_id = next->ops[1].key;
    next->command.guard_count = 0; /* only such writes take turns */
    fake.delay_min_us = fake.delay_max_us = 2000;
    fake_freeze(&fake, 3);
    fake_submit(&fake, &holder->request, &holder->answer);
    run_us(10000);
    fake_submit(&fake, &next->request, &next->answer);
    run_us(10000);
    cr_assert_eq(next->answer.times, 0);
    for (uint32_t i = 2; i < WRITES; i++)
        fake_submit(&fake, &writes[i].request, &writes[i].answer);
    fake_thaw(&fake, 3);
    run_us(1);
    int64_t queued = atomic_load(&metric_router_transactions_queued_total.value);
    run_us(FAKE_SECOND);
    for (uint32_t i = 0; i < WRITES; i++)
        expect_done(&writes[i]);
    cr_assert_lt(next->answer.at_us, writes[WRITES - 1].answer.at_us);
    cr_assert_eq(atomic_load(&metric_router_transactions_queued_total.value), queued);
}

/* ---- the size of a window ---- */

#define PERMITS 4096U

/* Keeps at most `demand` prewrites open at a node that takes `work_us` for each, one after the
 * other, and is `distance_us` away. Returns the latency after `seconds`. */
static uint64_t load(struct admission_window *window, uint32_t demand, uint64_t distance_us,
                     uint64_t work_us, uint64_t seconds) {
    uint64_t latency_us = 0;
    for (uint64_t end_us = fake.now_us + seconds * FAKE_SECOND; fake.now_us < end_us;) {
        uint32_t open = demand < window->permits ? demand : window->permits;
        for (uint32_t i = 0; i < open; i++)
            admission_window_take(window, fake.now_us);
        latency_us = distance_us + open * work_us;
        fake.now_us += latency_us;
        for (uint32_t i = 0; i < open; i++) {
            admission_window_note_prewrite(window, latency_us, false, fake.now_us);
            window->permits_taken--;
        }
    }
    return latency_us;
}

static void expect_near(uint64_t us, uint64_t aim_us) {
    cr_assert(us > aim_us * 4 / 5 && us < aim_us * 5 / 4, "%lu for %lu", us, aim_us);
}

Test(router_admission, window_follows_the_speed_of_its_node) {
    struct admission_window window;
    admission_window_init(&window, WINDOW, fake.now_us);
    expect_near(load(&window, PERMITS, 0, 50, 2), ADMISSION_QUEUE_US);
    expect_near(load(&window, PERMITS, 0, 1000, 5), ADMISSION_QUEUE_US);
    cr_assert_eq(load(&window, PERMITS, 0, 100000, 60), UINT64_C(100000) * WINDOW);
}

Test(router_admission, distance_does_not_shrink_a_window) {
    struct admission_window window;
    admission_window_init(&window, WINDOW, fake.now_us);
    expect_near(load(&window, PERMITS, 100000, 50, 30) - 100000, ADMISSION_QUEUE_US);
}

Test(router_admission, load_that_grows_slowly_does_not_pass_for_distance) {
    struct admission_window window;
    uint64_t latency_us = 0;
    admission_window_init(&window, WINDOW, fake.now_us);
    for (uint32_t demand = 1; demand < 500; demand += 5)
        latency_us = load(&window, demand, 0, 1000, 2);
    expect_near(latency_us, ADMISSION_QUEUE_US);
}
