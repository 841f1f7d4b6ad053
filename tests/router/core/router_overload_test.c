/* The router when nodes refuse for want of room, and when it has none itself. */
#include "base/memory.h"
#include "router/core/core.h"
#include "tests/range/harness/router_fake.h"

/* BUSY is waited out a few times, then told; nothing was changed. */
Test(router, waits_out_short_overload_and_tells_of_long) {
    struct fake fake;
    struct answer answer;
    fake_start_warm(&fake, 1);
    uint64_t began_us = fake.now_us;
    fake.busy_left = 1;
    fake_put(&fake, "h", "v", NULL, &answer);
    fake_run(&fake, fake.now_us + FAKE_SECOND);
    cr_assert(answer.times == 1 && answer.code == ROUTER_OK);
    cr_assert_geq(answer.at_us - began_us, 3000, "the node's own wish is respected");
    fake.busy_left = 3;
    fake_put(&fake, "h", "v", NULL, &answer);
    fake_run(&fake, fake.now_us + FAKE_SECOND);
    cr_assert(answer.times == 1 && answer.code == ROUTER_OK);
    fake.busy_left = 1000;
    fake_put(&fake, "h", "w", NULL, &answer);
    fake_run(&fake, fake.now_us + 3 * FAKE_SECOND);
    cr_assert(answer.times == 1 && answer.code == ROUTER_BUSY, "%d", answer.code);
    cr_assert(answer.retry_after_us == 3000 && strstr(answer.text, "overloaded"));
    fake_done(&fake);
}

/* Overload is not made worse: attempts exceed requests by little, whatever the node refuses. */
Test(router, does_not_multiply_what_is_refused) {
    enum { CALLS = 500 };
    struct answer *answers = memory_zalloc(CALLS * sizeof(*answers));
    struct fake fake;
    fake_start_warm(&fake, 1);
    uint64_t before = fake.nodes[1].writes_seen;
    fake.busy_left = UINT32_MAX;
    for (int i = 0; i < CALLS; i++) {
        fake_put(&fake, "h", "v", i % 2 ? "id" : NULL, &answers[i]);
        fake_run(&fake, fake.now_us + 1000);
    }
    fake_run(&fake, fake.now_us + 6 * FAKE_SECOND);
    for (int i = 0; i < CALLS; i++)
        cr_assert(answers[i].times == 1 && answers[i].code == ROUTER_BUSY);
    uint64_t attempts = fake.nodes[1].writes_seen - before;
    cr_assert_leq(attempts, CALLS + CALLS / 10, "%lu", attempts);
    fake_done(&fake);
    memory_free(answers);
}

/* What waits too long at the node already is refused here, at once and for certain. */
Test(router, refuses_what_cannot_be_done_in_time) {
    struct fake fake;
    struct answer first, late, patient;
    fake_start_warm(&fake, 1);
    fake_freeze(&fake, 1);
    fake_put(&fake, "h", "v", NULL, &first);
    fake_run(&fake, fake.now_us + 300000);
    struct txn_op op = {.kind = TXN_OP_PUT, .key = slice_from_text("i")};
    struct txn_command command = {.op_count = 1, .ops = &op};
    struct router_request request = {
        .op = ROUTER_WRITE, .command = &command, .deadline_us = fake.now_us + 250000};
    uint64_t before = fake_requests(&fake);
    fake_submit(&fake, &request, &late);
    cr_assert(late.times == 1 && late.code == ROUTER_BUSY, "%d", late.code);
    cr_assert(late.retry_after_us > 0 && strstr(late.text, "nothing was changed"), "%s", late.text);
    fake_put(&fake, "j", "v", NULL, &patient);
    fake_thaw(&fake, 1);
    fake_run(&fake, fake.now_us + FAKE_SECOND);
    cr_assert(patient.times == 1 && patient.code == ROUTER_OK);
    cr_assert_eq(fake_requests(&fake) - before, 2);
    fake_done(&fake);
}

/* Such a node has little to do, and refuses by itself what would be late. */
Test(router, leaves_refusals_to_a_node_that_blames_its_disk) {
    struct fake fake;
    struct answer first, hasty;
    fake_start_warm(&fake, 1);
    fake_freeze(&fake, 1);
    fake_put(&fake, "h", "v", NULL, &first);
    fake_run(&fake, fake.now_us + 300000);
    admission_hear_slow_disk(&router_node(fake.router, 1)->queue.admission, fake.now_us);
    struct txn_op op = {.kind = TXN_OP_PUT, .key = slice_from_text("i")};
    struct txn_command command = {.op_count = 1, .ops = &op};
    struct router_request request = {
        .op = ROUTER_WRITE, .command = &command, .deadline_us = fake.now_us + 250000};
    fake_submit(&fake, &request, &hasty);
    fake_thaw(&fake, 1);
    fake_run(&fake, fake.now_us + FAKE_SECOND);
    cr_assert(hasty.times == 1 && hasty.code == ROUTER_OK, "%s", hasty.text);
    fake_done(&fake);
}

/* What may have been done already is not given up for want of time: it asks on until it is known.
 */
Test(router, waits_for_the_outcome_of_what_may_be_done) {
    struct fake fake;
    struct answer first, unsettled;
    fake_start_warm(&fake, 1);
    uint64_t start_us = fake.now_us;
    struct txn_op op = {.kind = TXN_OP_PUT, .key = slice_from_text("h")};
    struct txn_command command = {.op_count = 1, .ops = &op};
    struct router_request request = {
        .op = ROUTER_WRITE, .command = &command, .deadline_us = start_us + 700000};
    fake.faults.lose_request = 100; /* it stands at the node, as far as the router can see */
    fake_submit(&fake, &request, &first);
    fake_run(&fake, start_us + 10000);
    fake.faults.lose_request = 0;
    fake.faults.unknown = 100;
    command.request_id = slice_from_text("id");
    request.deadline_us = start_us + 1200000;
    fake_submit(&fake, &request, &unsettled);
    fake_run(&fake, start_us + 650000);
    cr_assert_eq(first.times, 0);
    cr_assert_eq(unsettled.times, 0, "%d: %s", unsettled.code, unsettled.text);
    fake.faults.unknown = 0;
    fake_run(&fake, start_us + 1250000);
    cr_assert(first.times == 1 && first.code == ROUTER_UNKNOWN);
    cr_assert(unsettled.times == 1 && unsettled.code == ROUTER_OK, "%d: %s", unsettled.code,
              unsettled.text);
    fake_done(&fake);
}

/* The router's own bounds: calls and bytes. What is beyond is refused at once, and there is room
 * again when something was answered. */
Test(router, bounds_what_is_outstanding) {
    static struct answer answers[16];
    static char value[4096];
    struct fake fake;
    memset(value, 'v', sizeof(value) - 1);
    for (int by_bytes = 0; by_bytes < 2; by_bytes++) {
        fake_start(&fake, 1);
        if (by_bytes) {
            fake.config.outstanding_bytes_max = 10 * sizeof(value);
        } else {
            fake.config.outstanding_max = 10;
        }
        fake_new_router(&fake);
        fake.placement_silent = true;
        for (int i = 0; i < 16; i++)
            fake_put(&fake, "h", value, NULL, &answers[i]);
        int refused = 0;
        for (int i = 0; i < 16; i++)
            refused += answers[i].times == 1 && answers[i].code == ROUTER_BUSY;
        cr_assert(by_bytes ? refused >= 6 && refused <= 8 : refused == 6, "%d", refused);
        cr_assert_eq(answers[15].times, 1);
        cr_assert_gt(answers[15].retry_after_us, 0);
        fake.placement_silent = false;
        fake_run(&fake, fake.now_us + FAKE_SECOND);
        cr_assert_eq(answers[0].code, ROUTER_OK);
        fake_put(&fake, "h", "v", NULL, &answers[0]);
        fake_run(&fake, fake.now_us + FAKE_SECOND);
        cr_assert_eq(answers[0].code, ROUTER_OK);
        fake_done(&fake);
    }
}

/* The ranges of a busy node take turns, so one of them may be silent for long. */
Test(router, does_not_resend_to_a_node_that_works_off_a_long_queue) {
    enum { OTHERS = 30 };
    struct answer *others = memory_zalloc(OTHERS * sizeof(*others));
    struct answer unheard;
    struct fake fake;
    fake_start_warm(&fake, 1);
    fake.delay_min_us = fake.delay_max_us = 150000;
    for (int i = 0; i < OTHERS; i++) {
        fake.faults.lose_request = i == 5 || i == 6 ? 100 : 0;
        if (i == 5) fake_put(&fake, "h", "v", "id", &unheard);
        fake_put(&fake, "a", "v", NULL, &others[i]);
        fake_run(&fake, fake.now_us + 100000);
    }
    cr_assert_eq(unheard.times, 0);
    fake_run(&fake, fake.now_us + 6 * FAKE_SECOND);
    cr_assert(unheard.times == 1 && unheard.code == ROUTER_OK, "%s", unheard.text);
    fake_done(&fake);
    memory_free(others);
}

/* A node whose writes take longer than an attempt is not sent each of them twice. */
Test(router, learns_how_long_a_slow_disk_takes) {
    struct fake fake;
    struct answer answer;
    fake_start_warm(&fake, 1);
    fake.delay_min_us = fake.delay_max_us = 350000;
    uint64_t attempts = 0;
    for (int i = 0; i < 3; i++) {
        uint64_t before = fake_requests(&fake);
        fake_put(&fake, "h", "v", (const char *[]){"a", "b", "c"}[i], &answer);
        fake_run(&fake, fake.now_us + 5 * FAKE_SECOND);
        cr_assert(answer.times == 1 && answer.code == ROUTER_OK, "%d: %s", i, answer.text);
        attempts = fake_requests(&fake) - before;
    }
    cr_assert_eq(attempts, 1);
    fake_done(&fake);
}
