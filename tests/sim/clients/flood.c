#include "tests/sim/clients/flood.h"

#include <inttypes.h>
#include <stdio.h>

#include "tests/sim/clients/programs.h"
#include "tests/sim/rules/rules.h"

#define FLOODERS 600U
#define SETTLE_US (UINT64_C(3) * SIM_SECOND_US)
#define RULE "a flood leaves a light client its turn"

struct figures {
    uint64_t done, total_us;
};

/* Each router is one party. */
struct caller {
    struct sim_timer timer;
    struct sim *sim;
    struct sim_router *router;
    struct figures *figures;
    uint64_t sent_us;
};

/* The conditions of sim_run_until have no argument of their own. */
static uint32_t busy_callers;
static bool is_stopping;

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct caller *caller = ctx;
    struct sim *sim = caller->sim;
    if (reply->code == ROUTER_OK) {
        caller->figures->done++;
        caller->figures->total_us += sim->now_us - caller->sent_us;
    }
    if (is_stopping)
        busy_callers--;
    else
        sim_timer_start(sim, &caller->timer, sim->now_us + reply->retry_after_us);
}

static void send_write(struct sim *sim, struct sim_timer *timer) {
    struct caller *caller = CONTAINER_OF(timer, struct caller, timer);
    uint32_t account = (uint32_t)prng_below(&sim->prng, SERIAL_KEYS);
    char key[16];
    int len =
        snprintf(key, sizeof(key), "%.2sa%u", (const char *)sim_program_key(account).data, account);
    ASSERT(len > 0 && (size_t)len < sizeof(key));
    struct txn_op op = {.kind = TXN_OP_ADD,
                        .escrow = true,
                        .key = slice_make(key, (size_t)len),
                        .minimum = INT64_MIN,
                        .maximum = INT64_MAX};
    const struct txn_command command = {.op_count = 1, .ops = &op};
    const struct router_request write = {.op = ROUTER_WRITE, .command = &command};
    caller->sent_us = sim->now_us;
    router_submit_narrowed(caller->router->router, &write, sim_host_now_us(&caller->router->host),
                           on_answer, caller);
    sim_router_settle(caller->router);
}

static void start(struct caller *caller, struct sim *sim, uint32_t router,
                  struct figures *figures) {
    *caller = (struct caller){
        .timer.fire = send_write, .sim = sim, .router = &sim->routers[router], .figures = figures};
    busy_callers++;
    sim_timer_start(sim, &caller->timer, sim->now_us);
}

static bool all_have_stopped(struct sim *sim) {
    return busy_callers == 0;
}

void sim_flood_run(struct sim *sim) {
    struct caller *callers = memory_zalloc((FLOODERS + 1) * sizeof(*callers));
    struct figures flood = {0}, light = {0};
    is_stopping = false;
    busy_callers = 0;
    for (uint32_t i = 0; i <= FLOODERS; i++)
        start(&callers[i], sim, i == 0, i == 0 ? &light : &flood);
    sim_run_us(sim, SETTLE_US);
    flood = light = (struct figures){0};
    sim_run_us(sim, SIM_SECOND_US);
    if (flood.done == 0 || light.done == 0) sim_broken(sim, RULE, "somebody gets nothing done");
    uint64_t flood_us = flood.total_us / flood.done, light_us = light.total_us / light.done;
    sim_note(sim, "a write of the flood takes %" PRIu64 " us, and a light one %" PRIu64, flood_us,
             light_us);
    if (2 * light_us > flood_us)
        sim_broken(sim, RULE, "its writes take %" PRIu64 " us, and the flood's %" PRIu64, light_us,
                   flood_us);
    is_stopping = true;
    sim_run_until(sim, all_have_stopped, "with everybody healthy every request comes to an end");
    memory_free(callers);
}
