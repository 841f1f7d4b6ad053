/* One server on several loops: where calls go, and what its loops have in common. */
#include <criterion/criterion.h>

#include "rpc/grpc/server/first_loop.h"
#include "tests/rpc/harness/certified.h"
#include "tests/rpc/harness/echo.h"

#define LOOPS 3U
#define TIMEOUT_US 30000000U
#define WHERE "/test.Loops/Where" /* answers with the number of its loop */
#define FIRST "/test.Loops/First" /* the same; branches lack it */
#define HOLD "/test.Loops/Hold"   /* waits for release() */

static struct side {
    struct rpc_loop *loop;
    struct rpc_server *server;
    uint8_t number;
    struct rpc_call *held;
} sides[LOOPS];

static _Atomic uint32_t held_count;
static _Atomic bool drained;
static struct rpc_loop *loop;
static struct rpc_client *clients[LOOPS]; /* each is connected to the loop of its number */
static struct echo_answer answer;

static void on_where(void *ctx, struct rpc_call *call, struct slice request) {
    const struct side *side = ctx;
    cr_assert(rpc_loop_on_thread(side->loop));
    rpc_call_reply(call, slice_make(&side->number, 1));
}

static void on_hold(void *ctx, struct rpc_call *call, struct slice request) {
    struct side *side = ctx;
    cr_assert_null(side->held);
    side->held = call;
    held_count++;
}

static void release(void *ctx) {
    struct side *side = ctx;
    if (side->held) rpc_call_reply(side->held, SLICE_EMPTY);
    side->held = NULL;
}

static const struct rpc_method methods[] = {
    {RPC_METHOD(WHERE, RPC_ROLE_AUTHENTICATED), .unary = on_where},
    {RPC_METHOD(HOLD, RPC_ROLE_AUTHENTICATED), .unary = on_hold},
    {RPC_METHOD(FIRST, RPC_ROLE_AUTHENTICATED), .unary = on_where},
};

static enum rpc_code call(struct rpc_client *client, const char *method) {
    echo_answer_done(&answer);
    echo_call(loop, client, method, SLICE_EMPTY, TIMEOUT_US, &answer);
    return answer.code;
}

static uint8_t where(struct rpc_client *client, const char *method) {
    cr_assert_eq(call(client, method), RPC_OK, "%s", answer.text.data);
    return answer.response.data[0];
}

static void hold(uint32_t number, struct echo_answer *held) {
    const struct rpc_call_options options = {.timeout_us = TIMEOUT_US};
    uint32_t before = held_count;
    rpc_client_call(clients[number], HOLD, SLICE_EMPTY, &options, echo_on_response, held);
    ECHO_WAIT(loop, held_count > before);
}

static void start_server(struct rpc_loop *first, uint32_t calls_max, struct buf *ret_address) {
    const struct rpc_server_config config = {.listen = "127.0.0.1:0", .calls_max = calls_max};
    sides[0].loop = first;
    sides[0].server = rpc_server_new(sides[0].loop, &config);
    rpc_server_add(sides[0].server, methods, 3, &sides[0]);
    for (uint8_t i = 1; i < LOOPS; i++) {
        sides[i] = (struct side){.loop = rpc_loop_new(), .number = i};
        rpc_loop_take_tls(sides[i].loop, rpc_tls_follow(rpc_loop_tls(sides[0].loop)));
        sides[i].server = rpc_server_new_branch(sides[0].server, sides[i].loop);
        rpc_server_add(sides[i].server, methods, 2, &sides[i]);
        rpc_loop_spawn(sides[i].loop, i);
    }
    cr_assert_eq(rpc_server_start(sides[0].server, ret_address), STATUS_OK);
    rpc_server_address(sides[0].server, ret_address);
    rpc_loop_spawn(sides[0].loop, 0);
    loop = suite_loop_new(CERTIFIED_NODE);
}

static void serve(uint32_t calls_max) {
    struct buf text = {0};
    start_server(suite_loop_new(CERTIFIED_NODE), calls_max, &text);
    /* A connection that took too long is made again, and one loop is left out by that. */
    for (uint32_t tries = 0, found = 0; found < LOOPS; tries++) {
        cr_assert_lt(tries, 4 * LOOPS, "connections reach only %u loops", found);
        struct rpc_client *client = rpc_client_new_patient(loop, buf_text(&text));
        uint8_t number = where(client, WHERE);
        found += clients[number] == NULL;
        rpc_client_free(clients[number]);
        clients[number] = client;
    }
    buf_done(&text);
}

static void free_server(void *ctx) {
    rpc_server_free(sides[0].server);
    sides[0].server = NULL;
}

static void tear_down(void) {
    echo_answer_done(&answer);
    for (uint32_t i = 0; i < LOOPS; i++)
        rpc_client_free(clients[i]);
    rpc_loop_free(loop);
    rpc_loop_join(sides[0].loop);
    free_server(NULL);
    for (uint32_t i = LOOPS; i-- > 0;) {
        rpc_loop_join(sides[i].loop);
        release(&sides[i]);
        rpc_loop_free(sides[i].loop);
    }
}

TestSuite(rpc_branch, .fini = tear_down, .timeout = 120);

Test(rpc_branch, a_method_that_branches_lack_is_served_by_the_first_loop) {
    serve(0);
    for (uint8_t i = 0; i < LOOPS; i++) {
        cr_assert_eq(where(clients[i], FIRST), 0);
        cr_assert_eq(where(clients[i], WHERE), i);
        cr_assert_eq(call(clients[i], "/test.Loops/Unknown"), RPC_UNIMPLEMENTED);
    }
}

Test(rpc_branch, a_first_loop_without_connections_serves_only_its_own_methods) {
    struct buf address = {0};
    struct rpc_loop *first = suite_loop_new(CERTIFIED_NODE);
    rpc_loop_take_no_connections(first);
    start_server(first, 0, &address);
    for (uint32_t i = 0; i < 2 * LOOPS; i++) {
        struct rpc_client *client = rpc_client_new_patient(loop, buf_text(&address));
        cr_assert_neq(where(client, WHERE), 0);
        cr_assert_eq(where(client, FIRST), 0);
        rpc_client_free(client);
    }
    buf_done(&address);
}

static void count_answer(void *ctx, const struct rpc_status *status, struct slice response) {
    cr_assert_eq(status->code, RPC_OK);
    ++*(uint32_t *)ctx;
}

/* More than a loop has posted requests for, so that calls spill over and wait in the core. */
Test(rpc_branch, every_call_of_a_crowd_is_answered) {
    const struct rpc_call_options options = {.timeout_us = TIMEOUT_US};
    const uint32_t calls = 600;
    uint32_t answers = 0;
    serve(0);
    for (uint32_t i = 0; i < calls; i++)
        rpc_client_call(clients[i % LOOPS], i % 2 ? WHERE : FIRST, SLICE_EMPTY, &options,
                        count_answer, &answers);
    ECHO_WAIT(loop, answers == calls);
}

Test(rpc_branch, the_bound_on_calls_is_that_of_all_loops_together) {
    struct echo_answer held[2] = {0};
    serve(2);
    hold(1, &held[0]);
    hold(2, &held[1]);
    for (uint32_t i = 0; i < LOOPS; i++)
        cr_assert_eq(call(clients[i], WHERE), RPC_RESOURCE_EXHAUSTED);
    for (uint32_t i = 0; i < 2; i++) {
        rpc_loop_call_and_wait(sides[i + 1].loop, release, &sides[i + 1]);
        ECHO_WAIT(loop, held[i].done);
        echo_answer_done(&held[i]);
        cr_assert_eq(call(clients[0], WHERE), RPC_OK);
    }
}

static void note_drained(void *ctx) {
    drained = true;
}

static void drain(void *ctx) {
    rpc_server_drain(sides[0].server, TIMEOUT_US, note_drained, NULL);
}

Test(rpc_branch, a_drain_refuses_on_every_loop_and_waits_for_a_call_on_a_branch) {
    struct echo_answer held = {0};
    serve(0);
    hold(2, &held);
    rpc_loop_call_and_wait(sides[0].loop, drain, NULL);
    for (uint32_t i = 0; i < LOOPS; i++)
        cr_assert_eq(call(clients[i], WHERE), RPC_UNAVAILABLE);
    rpc_loop_pause(loop, 50000); /* time to end too early */
    cr_assert_not(drained);
    rpc_loop_call_and_wait(sides[2].loop, release, &sides[2]);
    ECHO_WAIT(loop, drained && held.done);
    cr_assert_eq(held.code, RPC_OK);
    echo_answer_done(&held);
}

Test(rpc_branch, freeing_ends_the_calls_of_every_loop_as_unavailable) {
    struct echo_answer held[LOOPS] = {0};
    serve(0);
    for (uint32_t i = 0; i < LOOPS; i++)
        hold(i, &held[i]);
    rpc_loop_call_and_wait(sides[0].loop, free_server, NULL);
    for (uint32_t i = 0; i < LOOPS; i++) {
        ECHO_WAIT(loop, held[i].done);
        cr_assert_eq(held[i].code, RPC_UNAVAILABLE, "%s", held[i].text.data);
        echo_answer_done(&held[i]);
    }
}

/* Only the first loop reads the directory. */
Test(rpc_branch, a_revocation_reaches_every_loop_at_once) {
    serve(0);
    if (!suite_is_secure()) cr_skip_test("plaintext has no certificates");
    certified_revoke(loop);
    ECHO_WAIT(loop, call(clients[0], WHERE) != RPC_OK);
    for (uint32_t i = 0; i < LOOPS; i++)
        cr_assert_eq(call(clients[i], WHERE), RPC_UNAUTHENTICATED, "%s", answer.text.data);
}
