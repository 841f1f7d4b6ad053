/* The public service and its client, by unary calls and by the pipe. */
#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <stdio.h>

#include "base/memory.h"
#include "base/pace.h"
#include "flotilla/v1/kv.pb-c.h"
#include "rpc/kv/client/internal.h"
#include "rpc/kv/kv_client.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/kv_service.h"
#include "rpc/limits.h"
#include "rpc/router/node_client.h"
#include "tests/range/harness/router_fake.h"
#include "tests/rpc/harness/certified.h"
#include "tests/rpc/harness/slow_port.h"
#include "tests/rpc/harness/unpaused_clock.h"
#include "tests/rpc/kv/served.h"
#include "tests/seeds.h"

TestSuite(rpc_kv, .init = set_up, .fini = tear_down, .timeout = 240);

/* ---- both faces ---- */

static void check_reads_and_writes(void) {
    static const char *const keys[] = {"z", "none", "a", "b"};
    struct waiting waiting;
    ask_put("a", "1", &waiting);
    cr_assert_eq(waiting.answer.code, ROUTER_OK, "%s", waiting.answer.text);
    uint64_t version = waiting.answer.outcome.commit_ts;
    cr_assert(version > 0 && !waiting.answer.outcome.replayed);
    ask_put("b", "2", &waiting);
    ask_put("z", "26", &waiting);
    ask_keys(&keys[2], 1, &waiting);
    cr_assert_str_eq(waiting.answer.rows, "=1,");
    ask_keys(&keys[1], 1, &waiting);
    cr_assert_str_eq(waiting.answer.rows, "-,");
    ask_keys(keys, 4, &waiting);
    cr_assert_str_eq(waiting.answer.rows, "=26,-,=1,=2,");

    struct router_request scan = {.op = ROUTER_SCAN};
    ask(&scan, &waiting);
    cr_assert_str_eq(waiting.answer.rows, "a=1,b=2,z=26,");
    cr_assert(!waiting.answer.more);
    scan = (struct router_request){.op = ROUTER_SCAN,
                                   .start = slice_from_text("a0"),
                                   .end = slice_from_text("zz"),
                                   .reverse = true,
                                   .row_limit = 1};
    ask(&scan, &waiting);
    cr_assert_str_eq(waiting.answer.rows, "z=26,");
    cr_assert(waiting.answer.more);
}

static void check_refusals(void) {
    struct waiting waiting;
    struct txn_op ops[] = {add_op("n", 60, 0, 100), put_op("o", "x"),
                           add_op("n", -10, INT64_MIN, INT64_MAX)};
    ask_ops(ops, 3, NULL, 0, "R-1", &waiting);
    cr_assert(waiting.answer.code == ROUTER_OK && waiting.answer.outcome.result == TXN_DONE);
    cr_assert(waiting.answer.outcome.number_count == 2 && waiting.answer.first_number == 60);
    uint64_t version = waiting.answer.outcome.commit_ts;
    ask_ops(ops, 3, NULL, 0, "R-1", &waiting);
    cr_assert(waiting.answer.outcome.replayed && waiting.answer.outcome.commit_ts == version);
    ask_ops(ops, 2, NULL, 0, "R-1", &waiting);
    cr_assert_eq(waiting.answer.outcome.result, TXN_REFUSED_REQUEST_ID_REUSED);
    ask_ops(ops, 1, NULL, 0, "R-2", &waiting);
    cr_assert(waiting.answer.outcome.result == TXN_REFUSED_BOUND &&
              waiting.answer.outcome.number == 50);
    ops[0] = add_op("o", 1, INT64_MIN, INT64_MAX);
    ask_ops(ops, 1, NULL, 0, "", &waiting);
    cr_assert_eq(waiting.answer.outcome.result, TXN_REFUSED_NOT_A_NUMBER);
    ops[0] = add_op("n", INT64_MAX, INT64_MIN, INT64_MAX);
    ask_ops(ops, 1, NULL, 0, "", &waiting);
    cr_assert_eq(waiting.answer.outcome.result, TXN_REFUSED_OVERFLOW);
    ops[1].kind = TXN_OP_INSERT;
    ops[0] = put_op("p", "y");
    ask_ops(ops, 2, NULL, 0, "", &waiting);
    cr_assert(waiting.answer.outcome.result == TXN_REFUSED_EXISTS &&
              waiting.answer.outcome.index == 1);

    struct txn_guard guards[] = {
        {.kind = TXN_GUARD_EXISTS, .key = slice_from_text("n")},
        {.kind = TXN_GUARD_ABSENT, .key = slice_from_text("p")},
        {.kind = TXN_GUARD_EQUALS, .key = slice_from_text("n"), .value = slice_from_text("50")},
        {.kind = TXN_GUARD_VERSION, .key = slice_from_text("n"), .version = version},
        {.kind = TXN_GUARD_UNCHANGED, .key = slice_from_text("n"), .version = version},
        {.kind = TXN_GUARD_UNCHANGED,
         .key = slice_from_text("m"),
         .end = slice_from_text("q"),
         .version = version},
        {.kind = TXN_GUARD_ABSENT, .key = slice_from_text("o")}};
    ask_ops(NULL, 0, guards, 6, "", &waiting);
    cr_assert_eq(waiting.answer.outcome.result, TXN_DONE, "guard %u", waiting.answer.outcome.index);
    ask_ops(NULL, 0, guards, 7, "", &waiting);
    cr_assert(waiting.answer.outcome.result == TXN_REFUSED_GUARD &&
              waiting.answer.outcome.index == 6);
}

static void check_errors(void) {
    struct waiting waiting;
    struct txn_op ops[] = {put_op("a", "1"), put_op("z", "2")};
    struct txn_guard all = {
        .kind = TXN_GUARD_UNCHANGED, .key = slice_from_text("a"), .end = slice_from_text("z")};
    ask_ops(ops, 2, NULL, 0, "", &waiting);
    cr_assert_eq(waiting.answer.outcome.result, TXN_DONE, "%s", waiting.answer.text);
    ask_ops(ops, 2, &all, 1, "", &waiting);
    cr_assert_eq(waiting.answer.outcome.result, TXN_REFUSED_GUARD, "%s", waiting.answer.text);
    ask_put("", "v", &waiting);
    cr_assert_eq(waiting.answer.code, ROUTER_INVALID);
    cr_assert(strstr(waiting.answer.text, "the key is empty"), "%s", waiting.answer.text);
    fake.busy_left = 100;
    ask_put("a", "v", &waiting);
    cr_assert_eq(waiting.answer.code, ROUTER_BUSY, "%s", waiting.answer.text);
    fake.busy_left = 0;

    fake_range_of(&fake, slice_from_text("a"))->leader = 0;
    /* The router answers a unary call only 10 ms before this deadline. */
    unpaused_clock_limit_gaps(200);
    struct slice key = slice_from_text("a");
    struct router_request get = {.op = ROUTER_GET,
                                 .key_count = 1,
                                 .keys = &key,
                                 .deadline_us = rpc_loop_now_us(loop) + 200000};
    ask(&get, &waiting);
    unpaused_clock_limit_gaps(UNPAUSED_CLOCK_GAP_US);
    cr_assert_eq(waiting.answer.code, ROUTER_UNAVAILABLE, "%s", waiting.answer.text);
    cr_assert(strstr(waiting.answer.text, "no leader elected"), "%s", waiting.answer.text);
}

/* One call per request: what a simple client in any language does. */
Test(rpc_kv, unary_calls_do_all_that_the_router_does) {
    connect_client(true);
    check_reads_and_writes();
    check_refusals();
    check_errors();
}

/* The same through the pipe: the faces must not differ. */
Test(rpc_kv, the_pipe_does_all_that_the_router_does) {
    connect_client(false);
    check_reads_and_writes();
    check_refusals();
    check_errors();
}

/* A router that has a crowd to greet is given time. */
Test(rpc_kv, the_pipe_opens_although_the_handshake_is_slow) {
    struct slow_port *port = slow_port_new(address, RPC_CONNECT_TIMEOUT_MS_MIN * 5 / 4);
    struct kv_client_config config = {.address = slow_port_address(port)};
    const bool never = false;
    client = kv_client_new(suite_user_loop(loop), &config);
    for (uint32_t us = 0; us < 2 * WAIT_US && !kv_client_connected(client); us += 10000)
        (void)rpc_loop_run_until(loop, &never, 10000);
    cr_assert(kv_client_connected(client));
    slow_port_free(port);
}

/* Batching: what is submitted together is answered, each once, whatever the number. */
Test(rpc_kv, the_pipe_carries_thousands_at_once) {
    /* The nodes that stand in do all in one turn of the loop. Were that to take seconds, the client
     * would rightly take its router for frozen. */
    enum { REQUESTS = 20000 / SWEEP_STRIDE };
    struct waiting *waiting = memory_zalloc(REQUESTS * sizeof(*waiting));
    connect_client(false);
    struct txn_op op = add_op("n", 1, 0, REQUESTS / 2);
    struct txn_command command = {.op_count = 1, .ops = &op};
    /* Not the default deadline: how fast a busy machine is under a sanitizer is not the question.
     */
    struct router_request request = {.op = ROUTER_WRITE,
                                     .command = &command,
                                     .deadline_us = rpc_loop_now_us(loop) + 120 * 1000000ull};
    for (int i = 0; i < REQUESTS; i++)
        submit(&request, &waiting[i]);
    cr_assert_eq(kv_client_outstanding(client), REQUESTS);
    uint32_t done = 0, refused = 0;
    for (int i = 0; i < REQUESTS; i++) {
        await(&waiting[i]);
        cr_assert_eq(waiting[i].answer.code, ROUTER_OK, "%d: %s", i, waiting[i].answer.text);
        done += waiting[i].answer.outcome.result == TXN_DONE;
        refused += waiting[i].answer.outcome.result == TXN_REFUSED_BOUND;
    }
    cr_assert_eq(done, REQUESTS / 2);
    cr_assert_eq(refused, REQUESTS / 2);
    cr_assert_eq(kv_client_outstanding(client), 0);
    memory_free(waiting);
}

/* The router's process dies: what it had is unknown or unavailable, what it did not have waits for
 * its successor. */
Test(rpc_kv, a_lost_pipe_comes_back_and_tells_what_it_may_have_lost) {
    struct waiting write, read, later;
    struct txn_op op = put_op("a", "1");
    struct txn_command command = {.op_count = 1, .ops = &op};
    struct slice key = slice_from_text("a");
    struct router_request put = {.op = ROUTER_WRITE, .command = &command};
    struct router_request get = {.op = ROUTER_GET, .key_count = 1, .keys = &key};
    connect_client(false);
    ask_put("b", "warm", &write);
    fake_stopped = true;
    submit(&put, &write);
    submit(&get, &read);
    run_until_outstanding(2);
    uint16_t port = rpc_server_port(server);
    rpc_server_free(server);
    struct kv_service *old = service;
    await(&write);
    await(&read);
    cr_assert_eq(write.answer.code, ROUTER_UNKNOWN);
    cr_assert_eq(read.answer.code, ROUTER_UNAVAILABLE);
    cr_assert(!kv_client_connected(client));
    submit(&put, &later);
    fake_stopped = false;
    run_until_outstanding(0); /* the router answers the old service */
    kv_service_free(old);
    serve(port);
    await(&later);
    cr_assert_eq(later.answer.code, ROUTER_OK, "%s", later.answer.text);
}

/* A node opens its port before placement has said who it is: whoever calls then is refused at once,
 * on either way in, and the router beside the store that is to come hears of nothing. A unary read
 * would be repeated until its deadline, which may cut the last attempt short. */
Test(rpc_kv, nothing_reaches_a_router_that_is_not_ready) {
    static const char *const key[] = {"a"};
    struct waiting early, read;
    struct router_view before, after;
    for (int unary = 0; unary < 2; unary++) {
        const struct kv_client_config config = {
            .address = address, .unary = unary, .fail_fast = true};
        kv_service_set_ready(service, unary);
        client = kv_client_new(suite_user_loop(loop), &config);
        if (unary)
            ask_keys(key, 1, &read); /* it connects: a write would not outlast a slow handshake */
        kv_service_set_ready(service, false);
        router_view(fake.router, &before);
        if (unary)
            ask_put("a", "1", &early);
        else
            ask_keys(key, 1, &early);
        cr_assert_eq(early.answer.code, ROUTER_UNAVAILABLE, "%s", early.answer.text);
        cr_assert(strstr(early.answer.text, "is starting"), "%s", early.answer.text);
        router_view(fake.router, &after);
        cr_assert_eq(after.refreshes_total, before.refreshes_total);
        kv_service_set_ready(service, true);
        ask_keys(key, 1, &read);
        cr_assert_eq(read.answer.code, ROUTER_OK, "%s", read.answer.text);
        kv_client_free(client);
        client = NULL;
    }
}

/* A router that hangs: the client speaks for it a little after the deadline. */
Test(rpc_kv, a_frozen_router_does_not_hang_its_clients) {
    struct waiting write, read;
    connect_client(false);
    ask_put("b", "warm", &write);
    fake_stopped = true;
    struct txn_op op = put_op("a", "1");
    struct txn_command command = {.op_count = 1, .ops = &op};
    struct slice key = slice_from_text("a");
    uint64_t began_us = rpc_loop_now_us(loop);
    struct router_request put = {
        .op = ROUTER_WRITE, .command = &command, .deadline_us = began_us + 100000};
    struct router_request get = {
        .op = ROUTER_GET, .key_count = 1, .keys = &key, .deadline_us = began_us + 100000};
    submit(&put, &write);
    submit(&get, &read);
    kv_client_flush(client); /* a turn would look at the deadlines first */
    for (uint32_t pauses = 0; !write.done || !read.done; pauses++) {
        cr_assert_lt(pauses, 200, "the client's timers are overdue");
        rpc_loop_pause(loop, 10000);
    }
    cr_assert_eq(write.answer.code, ROUTER_UNKNOWN);
    cr_assert_eq(read.answer.code, ROUTER_TIMEOUT);
    fake_stopped = false;
}

/* It must not keep a pipe from a server that is ready. */
Test(rpc_kv, a_router_that_is_not_ready_is_left_for_the_next) {
    struct rpc_server *starting = server;
    struct kv_service *starting_service = service;
    struct waiting write;
    struct buf list = {0};
    kv_service_set_ready(service, false);
    buf_printf(&list, "%s,", address);
    serve(0);
    buf_printf(&list, "%s", address);
    const struct kv_client_config config = {.address = (const char *)list.data};
    client = kv_client_new(suite_user_loop(loop), &config);
    ask_put("a", "1", &write);
    cr_assert_eq(write.answer.code, ROUTER_OK, "%s", write.answer.text);
    rpc_server_free(starting);
    kv_service_free(starting_service);
    buf_done(&list);
}

/* One that fits no message, or only an empty one, must not block those behind it. */
Test(rpc_kv, an_oversized_request_is_invalid) {
    static uint8_t bytes[RPC_MESSAGE_BYTES_MAX];
    for (int unary = 0; unary < 2; unary++) {
        connect_client(unary);
        for (size_t less = 0; less <= 1024; less += 1024) {
            struct waiting read;
            const struct slice key = slice_make(bytes, sizeof(bytes) - less);
            submit(&(struct router_request){.op = ROUTER_GET, .key_count = 1, .keys = &key}, &read);
            cr_assert(read.done, "it was queued");
            cr_assert_eq(read.answer.code, ROUTER_INVALID);
        }
        kv_client_free(client);
        client = NULL;
    }
}

/* gRPC's core ends calls under way with this code. In a pipe's reply it is the router's own. */
Test(rpc_kv, resource_exhausted_leaves_a_unary_write_unknown) {
    Flotilla__V1__PipeReply reply = FLOTILLA__V1__PIPE_REPLY__INIT;
    struct router_reply answer;
    reply.code = RPC_RESOURCE_EXHAUSTED;
    kv_reply_from_proto(NULL, FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE, true, &reply, &answer);
    cr_assert_eq(answer.code, ROUTER_UNKNOWN);
    kv_reply_from_proto(NULL, FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE, false, &reply, &answer);
    cr_assert_eq(answer.code, ROUTER_BUSY);
    kv_reply_from_proto(NULL, FLOTILLA__V1__PIPE_CALL__REQUEST_GET, true, &reply, &answer);
    cr_assert_eq(answer.code, ROUTER_BUSY);
    reply.reason = FLOTILLA__V1__REASON__REASON_NOT_WRITTEN;
    kv_reply_from_proto(NULL, FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE, true, &reply, &answer);
    cr_assert_eq(answer.code, ROUTER_BUSY);
}

/* ---- a router that has stopped reading ---- */

struct stopped_router {
    struct rpc_loop *loop;
    struct rpc_server *server;
};

static void never_read(void *ctx, struct rpc_stream *stream, struct slice message) {
    cr_assert_fail("its loop does not run any more");
}

static void taken_over(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {}

static void take_pipe(void *ctx, struct rpc_stream *stream) {
    static const struct rpc_stream_events events = {.on_message = never_read,
                                                    .on_close = taken_over};
    rpc_stream_accept(stream, &events, NULL);
}

static void step(struct rpc_loop *of) {
    bool never = false;
    (void)rpc_loop_run_until(of, &never, 1000);
}

/* The client's pipe is taken, and then nothing is read from it. */
static void connect_to_stopped(struct stopped_router *router) {
    static const struct rpc_method pipe = {RPC_METHOD(KV_PIPE, RPC_ROLE_AUTHENTICATED),
                                           .open = take_pipe, .stream = {.merge = true}};
    struct buf error = {0};
    struct rpc_server_config config = {.listen = "127.0.0.1:0"};
    router->loop = suite_loop_new(CERTIFIED_NODE);
    router->server = rpc_server_new(router->loop, &config);
    rpc_server_add(router->server, &pipe, 1, NULL);
    cr_assert_eq(rpc_server_start(router->server, &error), STATUS_OK);
    buf_done(&error);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", rpc_server_port(router->server));
    connect_client(false);
    while (!kv_client_connected(client)) {
        step(router->loop);
        step(loop);
    }
}

static void free_stopped(struct stopped_router *router) {
    kv_client_free(client);
    client = NULL;
    rpc_server_free(router->server);
    rpc_loop_free(router->loop);
}

/* What a connection does not carry piles up before it. A queue of which nothing comes out in time
 * is not joined: whoever comes is told at once, and to come back later; who is patient waits. */
Test(rpc_kv, a_connection_that_carries_nothing_refuses_at_once) {
    enum { PILED = 16, LATE = 64 };
    static char value[512 * 1024];
    struct stopped_router router;
    static struct waiting piled[PILED], late, patient;
    memset(value, 'v', sizeof(value) - 1);
    struct txn_op op = put_op("a", value);
    struct txn_command command = {.op_count = 1, .ops = &op};
    struct router_request put = {.op = ROUTER_WRITE, .command = &command};
    connect_to_stopped(&router);
    for (int i = 0; i < PILED; i++) {
        put.deadline_us = rpc_loop_now_us(loop) + 60000000;
        submit(&put, &piled[i]);
    }
    uint64_t moved_us = rpc_loop_now_us(loop);
    while (rpc_loop_now_us(loop) - moved_us < 2 * PACE_STALL_US) {
        uint64_t queued = client->pace.queued;
        step(loop);
        if (client->pace.queued != queued) moved_us = rpc_loop_now_us(loop);
    }
    for (int i = 0; i < LATE; i++) {
        put.deadline_us = rpc_loop_now_us(loop) + PACE_STALL_US;
        submit(&put, &late);
        cr_assert(late.done, "it joined a queue that does not move");
        cr_assert_eq(late.answer.code, ROUTER_BUSY);
        cr_assert_gt(late.answer.retry_after_us, 0);
        cr_assert(strstr(late.answer.text, "changed nothing"), "%s", late.answer.text);
    }
    put.deadline_us = rpc_loop_now_us(loop) + 60000000;
    submit(&put, &patient);
    cr_assert(!patient.done);
    cr_assert_eq(kv_client_outstanding(client), PILED + 1);
    free_stopped(&router);
    cr_assert(patient.done);
    cr_assert_eq(patient.answer.code, ROUTER_UNAVAILABLE); /* it was never sent */
}

/* What waits for a connection takes memory, however patient it is. */
Test(rpc_kv, what_waits_for_a_connection_is_bounded_in_bytes) {
    enum { VALUE_BYTES = 1024 * 1024, MOST = KV_CLIENT_UNSENT_BYTES_MAX / VALUE_BYTES + 2 };
    static char value[VALUE_BYTES];
    struct stopped_router router;
    static struct waiting waiting[MOST + 1];
    memset(value, 'v', sizeof(value) - 1);
    struct txn_op op = put_op("a", value);
    struct txn_command command = {.op_count = 1, .ops = &op};
    connect_to_stopped(&router);
    int taken = 0;
    for (; taken < MOST; taken++) {
        struct router_request put = {.op = ROUTER_WRITE,
                                     .command = &command,
                                     .deadline_us = rpc_loop_now_us(loop) + 60000000};
        submit(&put, &waiting[taken]);
        if (waiting[taken].done) break;
    }
    cr_assert_lt(taken, MOST, "nothing was refused");
    cr_assert_geq(taken, MOST - 3);
    cr_assert_eq(waiting[taken].answer.code, ROUTER_BUSY);
    cr_assert_gt(waiting[taken].answer.retry_after_us, 0);
    free_stopped(&router);
}

/* No router at the address: told at the deadline, with what to look for. */
Test(rpc_kv, no_router_is_unavailable_and_nothing_changed) {
    struct waiting write;
    (void)snprintf(address, sizeof(address), "127.0.0.1:1");
    connect_client(false);
    struct txn_op op = put_op("a", "1");
    struct txn_command command = {.op_count = 1, .ops = &op};
    struct router_request put = {
        .op = ROUTER_WRITE, .command = &command, .deadline_us = rpc_loop_now_us(loop) + 200000};
    ask(&put, &write);
    cr_assert_eq(write.answer.code, ROUTER_UNAVAILABLE);
    cr_assert(strstr(write.answer.text, "running at"), "%s", write.answer.text);
}

/* A person at a terminal waits for no deadline when nobody listens: the address is the mistake. A
 * router that comes later is found all the same. */
Test(rpc_kv, a_refused_connection_fails_at_once_where_asked_to) {
    struct waiting write;
    char real[64];
    (void)snprintf(real, sizeof(real), "%s", address);
    rpc_server_free(server);
    server = NULL;
    struct kv_client_config config = {.address = address, .fail_fast = true};
    client = kv_client_new(suite_user_loop(loop), &config);
    struct txn_op op = put_op("a", "1");
    struct txn_command command = {.op_count = 1, .ops = &op};
    uint64_t far_us = rpc_loop_now_us(loop) + UINT64_C(30) * WAIT_US; /* ask() gives up first */
    struct router_request put = {.op = ROUTER_WRITE, .command = &command, .deadline_us = far_us};
    ask(&put, &write);
    cr_assert_eq(write.answer.code, ROUTER_UNAVAILABLE);
    cr_assert(strstr(write.answer.text, real), "%s", write.answer.text);
    cr_assert(strstr(write.answer.text, "Connection refused"), "%s", write.answer.text);
    cr_assert_eq(kv_client_failure(client, NULL), ROUTER_UNAVAILABLE);
    kv_service_free(service);
    serve((uint16_t)atoi(strrchr(real, ':') + 1));
    while (!kv_client_connected(client)) {
        bool never = false;
        (void)rpc_loop_run_until(loop, &never, 1000);
    }
    cr_assert_eq(kv_client_failure(client, NULL), ROUTER_OK);
    ask(&put, &write);
    cr_assert_eq(write.answer.code, ROUTER_OK);
}

/* A client that goes away answers everybody. */
Test(rpc_kv, freeing_the_client_answers_everybody) {
    struct waiting sent, unsent;
    connect_client(false);
    ask_put("b", "warm", &sent);
    fake_stopped = true;
    struct txn_op op = put_op("a", "1");
    struct txn_command command = {.op_count = 1, .ops = &op};
    struct router_request put = {.op = ROUTER_WRITE, .command = &command};
    submit(&put, &sent);
    run_until_outstanding(1);
    submit(&put, &unsent);
    kv_client_free(client);
    client = NULL;
    cr_assert(sent.answer.times == 1 && sent.answer.code == ROUTER_UNKNOWN);
    cr_assert(unsent.answer.times == 1 && unsent.answer.code == ROUTER_UNAVAILABLE);
    fake_stopped = false;
}

/* ---- guests ---- */

static void ignore_open(void *ctx, const struct rpc_handshake *handshake) {}
static void ignore_hint(void *ctx, const struct kv_hint *hint) {}
static void ignore_close(void *ctx) {}

static void note_silence(void *ctx) {
    *(bool *)ctx = true;
}

/* With TLS, an empty message would tell the client that the server has a new certificate. */
Test(rpc_kv, a_pipe_is_neither_silent_nor_outdated_while_its_server_does_other_writes) {
    static const struct kv_client_events events = {.on_open = ignore_open,
                                                   .on_hint = ignore_hint,
                                                   .on_silent = note_silence,
                                                   .on_close = ignore_close};
    struct rpc_node_client *nodes = rpc_node_client_new(loop);
    bool was_silent = false;
    struct kv_client_config config = {
        .address = address, .hints = RPC_HINTS_ALL, .events = &events, .ctx = &was_silent};
    struct waiting other, guest = {.answer = {.fake = &fake}};
    kv_service_give_hints(service, nodes);
    fake_lead(&fake, "z", 3);
    connect_client(false);
    ask_put("z", "v", &other);
    struct kv_client *via = kv_client_new(suite_user_loop(loop), &config);
    while (!kv_client_takes_guests(via))
        ask_put("a", "v", &other);

    struct txn_op op = put_op("z", "w");
    struct txn_command command = {.ops = &op, .op_count = 1};
    struct router_request request = {
        .op = ROUTER_WRITE, .command = &command, .deadline_us = rpc_loop_now_us(loop) + WAIT_US};
    fake_freeze(&fake, 3);
    kv_client_submit_via(client, via, &request, on_answer, &guest);
    for (uint64_t end_us = rpc_loop_now_us(loop) + 3 * KV_CLIENT_SILENCE_US;
         rpc_loop_now_us(loop) < end_us;)
        ask_put("a", "v", &other);
    cr_assert(!guest.done && !was_silent && kv_client_takes_guests(via));
    fake_thaw(&fake, 3);
    await(&guest);
    kv_client_free(via);
    rpc_node_client_free(nodes);
}

Test(rpc_kv, a_pipe_is_not_silent_while_a_slow_link_may_carry_a_large_write) {
    static const struct kv_client_events events = {.on_open = ignore_open,
                                                   .on_hint = ignore_hint,
                                                   .on_silent = note_silence,
                                                   .on_close = ignore_close};
    static uint8_t value[1000000];
    bool was_silent = false;
    struct kv_client_config config = {.address = address, .events = &events, .ctx = &was_silent};
    struct waiting other, guest = {.answer = {.fake = &fake}};
    fake_lead(&fake, "z", 3);
    connect_client(false);
    ask_put("z", "v", &other);
    struct kv_client *via = kv_client_new(suite_user_loop(loop), &config);
    while (!kv_client_takes_guests(via))
        ask_put("a", "v", &other);

    struct txn_op op = put_op("z", "");
    op.value = slice_make(value, sizeof(value));
    struct txn_command command = {.ops = &op, .op_count = 1};
    struct router_request request = {
        .op = ROUTER_WRITE, .command = &command, .deadline_us = rpc_loop_now_us(loop) + WAIT_US};
    fake_freeze(&fake, 3);
    uint64_t began_us = rpc_loop_now_us(loop);
    kv_client_submit_via(client, via, &request, on_answer, &guest);
    cr_assert(rpc_loop_run_until(loop, &was_silent, WAIT_US), "the allowance ends");
    cr_expect_gt(rpc_loop_now_us(loop) - began_us, 2 * KV_CLIENT_SILENCE_US);
    fake_thaw(&fake, 3);
    await(&guest);
    kv_client_free(via);
}

Test(rpc_kv_messages, priority_travels_with_a_write) {
    struct arena arena;
    struct buf error = {0};
    Flotilla__V1__PipeCall call;
    const struct txn_command command = {0};
    struct router_request got,
        sent = {.op = ROUTER_WRITE, .command = &command, .priority = TXN_PRIORITY_HIGH};
    arena_init(&arena, 0);
    kv_request_to_proto(&arena, &sent, &call);
    cr_assert_eq(call.write->priority, FLOTILLA__V1__PRIORITY__PRIORITY_HIGH);
    cr_assert_eq(kv_request_from_proto(&arena, &call, &got, &error), STATUS_OK);
    cr_assert_eq(got.priority, TXN_PRIORITY_HIGH);
    call.write->priority++;
    cr_assert_eq(kv_request_from_proto(&arena, &call, &got, &error), STATUS_INVALID);
    buf_done(&error);
    arena_done(&arena);
}

/* ---- holds ---- */

struct held {
    bool done;
    enum router_code code;
    struct kv_lease_answer answer; /* its pointers have expired */
};

static void on_held(void *ctx, const struct router_reply *reply) {
    struct held *held = ctx;
    *held = (struct held){.done = true, .code = reply->code};
    if (reply->code == ROUTER_OK) held->answer = *kv_client_hold_answer(reply);
}

static struct held ask_hold(struct lease_request request) {
    struct held held = {0};
    kv_client_submit_hold(client, &request, on_held, &held);
    cr_assert(rpc_loop_run_until(loop, &held.done, WAIT_US), "no answer");
    return held;
}

static void keep_look_up(void *ctx, const struct router_reply *reply) {
    struct waiting *waiting = ctx;
    waiting->answer.times++;
    waiting->answer.code = reply->code;
    waiting->answer.found = reply->outcome != NULL;
    if (reply->outcome) waiting->answer.outcome.commit_ts = reply->outcome->commit_ts;
    waiting->done = true;
}

static struct waiting *look_up(const char *key) {
    static struct waiting waiting;
    const struct router_once once = {.key = slice_from_text(key)};
    waiting = (struct waiting){0};
    kv_client_submit(client, &(struct router_request){.op = ROUTER_GET, .once = &once},
                     keep_look_up, &waiting);
    await(&waiting);
    return &waiting;
}

Test(rpc_kv, a_client_with_a_pipe_gives_fingerprints_and_looks_keys_up) {
    struct txn_op add = add_op("cash", 5, 0, 100);
    const struct txn_command command = {.op_count = 1, .ops = &add};
    struct router_once once = {.key = SLICE_LITERAL("pay"), .fingerprint = SLICE_LITERAL("5")};
    const struct router_request write = {.op = ROUTER_WRITE, .command = &command, .once = &once};
    struct waiting first, second;
    router_set_cluster_version(fake.router, CLUSTER_VERSION_NEWEST);
    connect_client(false);
    const struct answer *told = &look_up("pay")->answer;
    cr_assert(told->code == ROUTER_OK && !told->found);
    ask(&write, &first);
    once.fingerprint = SLICE_LITERAL("50");
    ask(&write, &second);
    cr_assert_eq(second.answer.outcome.result, TXN_REFUSED_MISMATCH);
    told = &look_up("pay")->answer;
    cr_assert(told->found && told->outcome.commit_ts == first.answer.outcome.commit_ts);
    cr_assert_eq(look_up("")->answer.code, ROUTER_INVALID);
}

/* A look-up does not use the pipe, so it needs a connection of its own. */
Test(rpc_kv, a_key_is_looked_up_although_the_handshake_is_slow) {
    struct slow_port *port = slow_port_new(address, RPC_CONNECT_TIMEOUT_MS_MIN * 5 / 4);
    const struct kv_client_config config = {.address = slow_port_address(port),
                                            .default_timeout_us = WAIT_US};
    router_set_cluster_version(fake.router, CLUSTER_VERSION_NEWEST);
    client = kv_client_new(suite_user_loop(loop), &config);
    cr_expect_eq(look_up("pay")->answer.code, ROUTER_OK);
    slow_port_free(port);
}

Test(rpc_kv, a_pipe_reserves_and_confirms) {
    struct txn_op add = add_op("seats", 2, 0, 10);
    const struct txn_command command = {.op_count = 1, .ops = &add};
    struct lease_request reserve = {.op = LEASE_HOLD_RESERVE, .ttl_ms = 1000, .command = &command};
    connect_client(false);
    struct held held = ask_hold(reserve);
    cr_assert(held.code == ROUTER_OK && held.answer.state == LEASE_HOLD_OPEN);
    held = ask_hold((struct lease_request){.op = LEASE_HOLD_CONFIRM, .id = held.answer.lease.id});
    cr_assert(held.code == ROUTER_OK && held.answer.state == LEASE_HOLD_CONFIRMED);
    reserve.ttl_ms = 1;
    cr_assert_eq(ask_hold(reserve).code, ROUTER_INVALID);
    cr_assert_eq(ask_hold((struct lease_request){.op = LEASE_HOLD_LIST}).code, ROUTER_INVALID);
}
