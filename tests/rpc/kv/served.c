#include "tests/rpc/kv/served.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/rpc/harness/certified.h"

struct rpc_loop *loop;
struct rpc_server *server;
struct kv_service *service;
struct kv_client *client;
struct fake fake;
static struct rpc_turn_hook drive_hook;
static struct rpc_timer drive_timer;
bool fake_stopped;
char address[64];

static void drive(struct rpc_turn_hook *hook) {
    if (!fake_stopped) fake_run(&fake, rpc_loop_now_us(loop));
}

static void drive_again(struct rpc_timer *timer) {
    rpc_timer_start(loop, timer, rpc_loop_now_us(loop) + 1000);
}

void serve(uint16_t port) {
    struct buf error = {0};
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", port);
    struct rpc_server_config config = {.listen = address};
    server = rpc_server_new(loop, &config);
    service = kv_service_new(loop, server, fake.router, NULL);
    cr_assert_eq(rpc_server_start(server, &error), STATUS_OK, "%.*s", (int)error.len,
                 (const char *)error.data);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", rpc_server_port(server));
    buf_done(&error);
}

void connect_client(bool unary) {
    struct kv_client_config config = {.address = address, .unary = unary};
    client = kv_client_new(suite_user_loop(loop), &config);
}

void set_up(void) {
    static const char *const cuts[] = {"m"};
    loop = suite_loop_new(CERTIFIED_NODE);
    fake_init(&fake, 1);
    fake.now_us = rpc_loop_now_us(loop);
    fake_cut(&fake, cuts, 1, 2);
    fake_stopped = false;
    drive_hook = (struct rpc_turn_hook){.end_of_turn = drive};
    drive_timer = (struct rpc_timer){.fire = drive_again};
    rpc_loop_add_hook(loop, &drive_hook); /* before the service's, which then sends the replies */
    drive_again(&drive_timer);
    serve(0);
}

void tear_down(void) {
    kv_client_free(client);
    client = NULL;
    rpc_server_free(server);
    fake_done(&fake); /* frees the router, which answers the service */
    kv_service_free(service);
    rpc_timer_stop(loop, &drive_timer);
    rpc_loop_remove_hook(loop, &drive_hook);
    guest_loop_free();
    rpc_loop_free(loop);
}

void run_until_outstanding(size_t count) {
    uint64_t until_us = rpc_loop_now_us(loop) + WAIT_US;
    bool never = false;
    struct router_view view;
    for (router_view(fake.router, &view); view.outstanding != count;
         router_view(fake.router, &view)) {
        cr_assert_lt(rpc_loop_now_us(loop), until_us);
        cr_assert(!rpc_loop_run_until(loop, &never, 1000));
    }
}

/* ---- a client's requests, waited for ---- */

void on_answer(void *ctx, const struct router_reply *reply) {
    struct waiting *waiting = ctx;
    answer_set(&waiting->answer, reply);
    waiting->done = true;
}

void submit(const struct router_request *request, struct waiting *waiting) {
    *waiting = (struct waiting){.answer = {.fake = &fake}};
    kv_client_submit(client, request, on_answer, waiting);
}

void await(struct waiting *waiting) {
    cr_assert(rpc_loop_run_until(loop, &waiting->done, WAIT_US), "no answer");
    cr_assert_eq(waiting->answer.times, 1);
}

void ask(const struct router_request *request, struct waiting *waiting) {
    submit(request, waiting);
    await(waiting);
}

void ask_ops(struct txn_op *ops, uint32_t count, struct txn_guard *guards, uint32_t guard_count,
             const char *request_id, struct waiting *waiting) {
    struct txn_command command = {.request_id = slice_from_text(request_id),
                                  .guards = guards,
                                  .guard_count = guard_count,
                                  .ops = ops,
                                  .op_count = count};
    struct router_request request = {.op = ROUTER_WRITE, .command = &command};
    ask(&request, waiting);
}

struct txn_op put_op(const char *key, const char *value) {
    return (struct txn_op){
        .kind = TXN_OP_PUT, .key = slice_from_text(key), .value = slice_from_text(value)};
}

struct txn_op add_op(const char *key, int64_t delta, int64_t minimum, int64_t maximum) {
    return (struct txn_op){.kind = TXN_OP_ADD,
                           .key = slice_from_text(key),
                           .delta = delta,
                           .minimum = minimum,
                           .maximum = maximum};
}

void ask_put(const char *key, const char *value, struct waiting *waiting) {
    struct txn_op op = put_op(key, value);
    ask_ops(&op, 1, NULL, 0, "", waiting);
}

void ask_keys(const char *const *names, uint32_t count, struct waiting *waiting) {
    struct slice keys[8];
    for (uint32_t i = 0; i < count; i++)
        keys[i] = slice_from_text(names[i]);
    struct router_request request = {.op = ROUTER_GET, .key_count = count, .keys = keys};
    ask(&request, waiting);
}
