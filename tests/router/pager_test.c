/* A job may end at any time, gets the pauses that it has asked for, and sees each row once. */
#include <criterion/criterion.h>

#include "base/memory.h"
#include "router/pager.h"

#define TIMEOUT_US 7000U
#define RETRY_US 500U
#define PAUSE_US_MAX 900U

static const struct router_request get = {.op = ROUTER_GET};
static const struct router_reply ok = {ROUTER_OK}, busy = {ROUTER_BUSY};

/* A port that keeps the last request until the test answers it. */
static struct {
    uint64_t now_us;
    uint32_t requests;
    struct router_request request;
    router_done_fn *done;
    void *done_ctx;
    const struct router_reply *at_once; /* NULL: it answers later */
} port;

static struct router_pager pager;
static uint32_t replies; /* that the job has seen */

static void answer(const struct router_reply *reply) {
    router_done_fn *done = port.done;
    cr_assert(done);
    port.done = NULL;
    done(port.done_ctx, reply);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    port.requests++;
    port.request = *request;
    port.done = done;
    port.done_ctx = done_ctx;
    if (port.at_once) answer(port.at_once);
}

static uint64_t now_us(void *ctx) {
    return port.now_us;
}

static void count(void *ctx, const struct router_reply *reply) {
    replies++;
}

static void set_up(void) {
    memset(&port, 0, sizeof(port));
    port.now_us = 1000;
    replies = 0;
    pager = (struct router_pager){.config = {.port = {NULL, submit, now_us},
                                             .timeout_us = TIMEOUT_US,
                                             .pause_factor = 2,
                                             .pause_us_max = PAUSE_US_MAX,
                                             .retry_us = RETRY_US,
                                             .polled = count}};
}

static void tear_down(void) {
    router_pager_done(&pager);
}

TestSuite(router_pager, .init = set_up, .fini = tear_down);

/* ---- lifetimes ---- */

/* The new pager has the old one's memory, so it would get an answer that was not dropped. */
Test(router_pager, an_answer_that_was_due_at_the_end_is_dropped) {
    for (int polls = 0; polls < 2; polls++) {
        if (polls)
            cr_assert_not(router_pager_poll(&pager, get));
        else
            router_pager_submit(&pager, get, count);
        router_pager_done(&pager);
        pager = (struct router_pager){.config = pager.config};
        answer(&ok);
        cr_assert(replies == 0 && router_pager_is_idle(&pager));
    }
}

static void free_job(void *ctx, const struct router_reply *reply) {
    replies++;
    router_pager_done(ctx);
    memset(ctx, 0xff, sizeof(struct router_pager));
    memory_free(ctx);
}

Test(router_pager, a_callback_may_free_its_job_even_inside_submit) {
    for (uint32_t at_once = 0; at_once < 2; at_once++) {
        struct router_pager *job = MEMORY_NEW(struct router_pager);
        job->config = pager.config;
        job->config.ctx = job;
        port.at_once = at_once ? &ok : NULL;
        router_pager_submit(job, get, free_job);
        if (!at_once) answer(&ok);
        cr_assert_eq(replies, at_once + 1);
    }
}

static void submit_next(void *ctx, const struct router_reply *reply) {
    port.at_once = NULL;
    router_pager_submit(&pager, get, count);
}

Test(router_pager, the_request_of_a_callback_is_the_one_that_the_end_drops) {
    port.at_once = &ok;
    router_pager_submit(&pager, get, submit_next);
    cr_assert(port.requests == 2 && pager.call);
    router_pager_done(&pager);
    answer(&ok);
    cr_assert_eq(replies, 0);
}

/* ---- pauses ---- */

static uint64_t pause_after(uint64_t took_us, const struct router_reply *reply) {
    router_pager_submit(&pager, get, count);
    cr_assert_eq(port.request.deadline_us, port.now_us + TIMEOUT_US);
    port.now_us += took_us;
    answer(reply);
    return pager.due_us - port.now_us;
}

Test(router_pager, a_pause_follows_the_time_of_its_requests) {
    cr_assert_eq(pause_after(100, &ok), 200);
    port.now_us += 50;
    cr_assert_eq(pause_after(10, &ok), 150 + 20);
    port.now_us = pager.due_us;
    cr_assert_eq(pause_after(10, &busy), RETRY_US);
    port.now_us = pager.due_us;
    cr_assert_eq(pause_after(5000, &busy), PAUSE_US_MAX);
    cr_assert_eq(pager.failures, 2);
    port.now_us = pager.due_us;
    cr_assert_eq(pause_after(10, &ok), 20);
    cr_assert_eq(pager.failures, 0);
}

Test(router_pager, a_poll_repeats_a_failure_after_its_pause_until_it_is_stopped) {
    port.at_once = &(struct router_reply){ROUTER_BUSY, .retry_after_us = 3 * RETRY_US};
    cr_assert_not(router_pager_poll(&pager, get));
    cr_assert_eq(router_pager_retry_us(&pager), port.now_us + UINT64_C(3) * RETRY_US);
    port.now_us = router_pager_retry_us(&pager) - 1;
    cr_assert(!router_pager_poll(&pager, get) && port.requests == 1);
    port.now_us++;
    port.at_once = NULL;
    cr_assert(!router_pager_poll(&pager, get) && port.requests == 2);
    cr_assert(!router_pager_poll(&pager, get) && port.requests == 2);
    cr_assert_eq(router_pager_retry_us(&pager), UINT64_MAX);
    answer(&busy);
    pager.is_stopped = true;
    port.now_us = pager.due_us;
    cr_assert(!router_pager_poll(&pager, get) && port.requests == 2 && replies == 2);
    cr_assert_eq(router_pager_retry_us(&pager), UINT64_MAX);
}

/* ---- cursors ---- */

static void expect_scan_from(struct router_cursor *cursor, const char *start) {
    const struct range_row *row;
    cr_assert_not(router_cursor_peek(cursor, &pager, &row));
    cr_assert(slice_equal(port.request.start, slice_from_text(start)));
    cr_assert(port.request.op == ROUTER_SCAN && port.request.at == 9);
}

Test(router_pager, a_cursor_passes_empty_pages_and_keeps_its_own_copy_of_rows) {
    struct router_cursor cursor = {0};
    const struct range_row *row;
    char key[] = "c";
    router_cursor_open(&cursor, SLICE_LITERAL("a"), SLICE_EMPTY, 9, 1);
    expect_scan_from(&cursor, "a");
    answer(&(struct router_reply){.more = true, .resume = SLICE_LITERAL("b")});
    expect_scan_from(&cursor, "b");
    answer(&(struct router_reply){.row_count = 1,
                                  .rows = &(struct range_row){.key = slice_from_text(key)},
                                  .more = true,
                                  .resume = SLICE_LITERAL("d")});
    key[0] = 'x';
    cr_assert(router_cursor_peek(&cursor, &pager, &row));
    cr_assert(slice_equal(row->key, SLICE_LITERAL("c")));
    cursor.taken++;
    router_cursor_skip(&cursor, SLICE_LITERAL("a"));
    expect_scan_from(&cursor, "d");
    answer(&ok);
    cr_assert(router_cursor_peek(&cursor, &pager, &row) && !row && port.requests == 3);

    router_cursor_open(&cursor, SLICE_LITERAL("a"), SLICE_LITERAL("f"), 9, 1);
    cr_assert(router_cursor_has_more(&cursor));
    router_cursor_skip(&cursor, SLICE_LITERAL("f"));
    cr_assert(router_cursor_peek(&cursor, &pager, &row) && !row && port.requests == 3);
    router_cursor_done(&cursor);
}
