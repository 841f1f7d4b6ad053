#include "tests/rpc/harness/fake_calls.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"

#define TIMERS_MAX 128U

struct rpc_client {
    char address[sizeof(fake.calls[0].address)];
};

struct fake_calls fake;

static struct {
    struct rpc_timer *timer;
    uint64_t at_us;
} timers[TIMERS_MAX];

/* ---- time ---- */

uint64_t rpc_loop_now_us(const struct rpc_loop *loop) {
    return fake.now_us;
}

void rpc_timer_stop(struct rpc_loop *loop, struct rpc_timer *timer) {
    for (uint32_t i = 0; i < fake.timer_count; i++)
        if (timers[i].timer == timer) timers[i] = timers[--fake.timer_count];
}

void rpc_timer_start(struct rpc_loop *loop, struct rpc_timer *timer, uint64_t at_us) {
    rpc_timer_stop(loop, timer);
    ASSERT_CMP(fake.timer_count, <, TIMERS_MAX);
    timers[fake.timer_count].timer = timer;
    timers[fake.timer_count++].at_us = at_us;
}

bool fake_calls_step(uint64_t until_us) {
    uint32_t first = 0;
    for (uint32_t i = 1; i < fake.timer_count; i++)
        if (timers[i].at_us < timers[first].at_us) first = i;
    if (fake.timer_count == 0 || timers[first].at_us > until_us) return false;
    struct rpc_timer *timer = timers[first].timer;
    fake.now_us = max_u64(fake.now_us, timers[first].at_us);
    rpc_timer_stop(NULL, timer);
    timer->fire(timer);
    return true;
}

void fake_calls_pass(uint64_t us) {
    const uint64_t until_us = fake.now_us + us;
    while (fake_calls_step(until_us)) {
    }
    fake.now_us = until_us;
}

/* ---- calls ---- */

void fake_call_end(struct fake_call *call, struct rpc_status status) {
    ASSERT(call->client);
    call->client = NULL;
    call->code = status.code;
    rpc_timer_stop(NULL, &call->timer);
    call->done(call->ctx, &status,
               status.code == RPC_OK ? slice_from_text(call->request) : SLICE_EMPTY);
}

static void on_deadline(struct rpc_timer *timer) {
    fake_call_end(CONTAINER_OF(timer, struct fake_call, timer),
                  (struct rpc_status){RPC_DEADLINE_EXCEEDED, SLICE_LITERAL("too late")});
}

void rpc_client_call(struct rpc_client *client, const char *method, struct slice request,
                     const struct rpc_call_options *options, rpc_response_fn *done, void *ctx) {
    ASSERT_CMP(options->timeout_us, >, 0);
    ASSERT_CMP(fake.count, <, FAKE_CALLS_MAX);
    struct fake_call *call = &fake.calls[fake.count++];
    *call = (struct fake_call){.client = client,
                               .began_us = fake.now_us,
                               .deadline_us = fake.now_us + options->timeout_us,
                               .timer.fire = on_deadline,
                               .done = done,
                               .ctx = ctx};
    ASSERT_CMP(request.len, <, sizeof(call->request));
    memcpy(call->request, request.data, request.len);
    memcpy(call->address, client->address, sizeof(call->address));
    rpc_timer_start(NULL, &call->timer, call->deadline_us);
}

struct rpc_client *rpc_client_new(struct rpc_loop *loop, const char *address) {
    struct rpc_client *client = MEMORY_NEW(struct rpc_client);
    ASSERT_CMP(strlen(address), <, sizeof(client->address));
    memcpy(client->address, address, strlen(address) + 1);
    fake.dialled++;
    return client;
}

void rpc_client_expect(struct rpc_client *client, const char *server) {
    /* The test words the failures. */
}

void rpc_client_free(struct rpc_client *client) {
    if (!client) return;
    for (uint32_t i = 0; i < fake.count; i++)
        if (fake.calls[i].client == client)
            fake_call_end(&fake.calls[i], (struct rpc_status){RPC_CANCELLED});
    fake.closed++;
    memory_free(client);
}

/* ---- the login ---- */

struct rpc_login *rpc_loop_login(const struct rpc_loop *loop) {
    return NULL;
}

uint64_t rpc_login_generation(const struct rpc_login *login) {
    return fake.token;
}

enum rpc_token_verdict rpc_login_rejected(struct rpc_login *login, uint64_t generation) {
    fake.rejected_token = generation;
    return fake.token_verdict;
}
