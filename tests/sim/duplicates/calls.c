#include "tests/sim/duplicates/calls.h"

#include "leases/lock/queue.h"
#include "placement/service/service.h"
#include "router/span_delete.h"
#include "tests/sim/etcd/tenant.h"
#include "tests/sim/rules/rules.h"

#define STEP_US 2000U
#define PATIENCE_US (UINT64_C(30) * SIM_SECOND_US)
#define RULE "a call to a healthy cluster is answered"

struct wait {
    struct sim *sim;
    const struct sim_call *call;
    bool is_answered;
    enum status status;
    struct router_span_delete *deletion; /* takes the reply; or NULL */
    struct buf *keys;                    /* gets the rows; or NULL */
    struct buf resume;                   /* with `keys`: where the next page begins */
};

static void answer(struct wait *wait, enum status status) {
    wait->is_answered = true;
    wait->status = status;
}

static enum status await(struct wait *wait) {
    const uint64_t end_us = wait->sim->now_us + PATIENCE_US;
    while (!wait->is_answered) {
        if (wait->sim->now_us >= end_us) sim_broken(wait->sim, RULE, "not in time");
        sim_run_us(wait->sim, STEP_US);
    }
    return wait->status;
}

/* ---- placement ---- */

static bool placement_serves(struct sim *sim) {
    const struct sim_member *leader = sim_rules_placement_leader(sim);
    return leader && placement_driver_may_answer(leader->driver);
}

struct sim_member *sim_calls_leader(struct sim *sim) {
    sim_run_until(sim, placement_serves, "placement gets a leader");
    return sim_rules_placement_leader(sim);
}

void sim_call_begin(struct sim *sim, struct sim_call *call) {
    if (!call->id.client) call->id.client = prng_next(&sim->prng) | 1;
    call->id.serial++;
    call->id.since = placement_answers_next(&sim_calls_leader(sim)->driver->state.answers);
}

static void on_admin(void *ctx, const struct placement_admin_reply *reply) {
    answer(ctx, reply->status);
}

static void on_control(void *ctx, const struct control_reply *reply) {
    answer(ctx, reply->status);
}

static void serve(struct sim_host *host, void *ctx) {
    struct wait *wait = ctx;
    const struct sim_call *call = wait->call;
    struct placement_driver *driver = CONTAINER_OF(host, struct sim_member, host)->driver;
    const uint64_t now_us = sim_host_now_us(host);
    if (call->kind == CALL_ADMIN)
        placement_driver_admin_once(driver, call->id, &call->admin, now_us, on_admin, wait);
    else if (call->kind == CALL_CONTROL)
        placement_driver_control_once(driver, call->id, &call->control, now_us, on_control, wait);
    else
        placement_driver_member_once(driver, call->id, call->member, now_us, on_admin, wait);
    sim_host_look_at_clock(host);
}

static enum status ask_placement(struct wait *wait, bool is_troubled) {
    struct sim *sim = wait->sim;
    struct sim_host *host = &sim_calls_leader(sim)->host;
    struct wait twin = *wait;
    sim_host_run(host, serve, wait);
    if (!is_troubled) return await(wait);
    sim_host_run(host, serve, &twin);
    if (sim_chance(sim, 500)) {
        sim_run_us(sim, prng_below(&sim->prng, 3 * sim->config.sync_us + STEP_US));
        sim_host_stop(host, SIM_END_CRASH);
        sim_host_start(host);
    }
    (void)await(wait); /* this answer is lost */
    return await(&twin);
}

/* ---- routers ---- */

static void answer_routed(struct wait *wait, enum router_code code, struct slice text,
                          bool is_done) {
    if (code != ROUTER_OK)
        sim_broken(wait->sim, RULE, "%.*s", (int)text.len, (const char *)text.data);
    answer(wait, is_done ? STATUS_OK : STATUS_INVALID);
}

static void on_routed(void *ctx, const struct router_reply *reply) {
    struct wait *wait = ctx;
    answer_routed(wait, reply->code, reply->text,
                  !reply->outcome || reply->outcome->result == TXN_DONE);
    if (wait->deletion) ASSERT(router_span_delete_take(wait->deletion, reply).code == ROUTER_OK);
    if (!wait->keys) return;
    buf_assign(&wait->resume, reply->more ? reply->resume : SLICE_EMPTY);
    for (uint32_t i = 0; i < reply->row_count; i++) {
        encode_bytes(wait->keys, reply->rows[i].key);
        encode_u64(wait->keys, reply->rows[i].version);
    }
}

static void on_lease(void *ctx, const struct lease_reply *reply) {
    answer_routed(ctx, reply->code, reply->text, reply->result == LEASE_DONE);
}

static struct sim_router *some_router(struct sim *sim) {
    return &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
}

static enum status ask_router(struct wait *wait, struct router_request request) {
    struct sim_router *router = some_router(wait->sim);
    const uint64_t now_us = sim_host_now_us(&router->host);
    wait->is_answered = false;
    request.deadline_us = now_us + PATIENCE_US;
    router_submit_narrowed(router->router, &request, now_us, on_routed, wait);
    sim_router_settle(router);
    return await(wait);
}

static enum status ask_lease(struct wait *wait, const struct txn_command *command) {
    struct sim_router *router = some_router(wait->sim);
    const struct lease_env env = tenant_env(router);
    struct lease_request request = wait->call->lease;
    request.command = command;
    request.deadline_us = sim_host_now_us(&router->host) + PATIENCE_US;
    lease_submit(&env, &request, on_lease, wait);
    sim_router_settle(router);
    return await(wait);
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    ASSERT(!"a lock that does not wait needs only one turn");
}

static enum status ask_lock(struct wait *wait) {
    static const struct lease_lock_events events = {on_lease, on_wake_at};
    struct sim_router *router = some_router(wait->sim);
    const struct lease_env env = tenant_env(router);
    const struct lease_lock_request request = {.lease = wait->call->lease.id,
                                               .key = wait->call->op.key};
    struct lease_lock *lock = lease_lock_new(&env, &request, &events, wait);
    lease_lock_turn(lock);
    sim_router_settle(router);
    const enum status status = await(wait);
    lease_lock_free(lock, false);
    return status;
}

static enum status delete_span(struct sim *sim, struct sim_call *call) {
    const struct router_span_delete_config config = {.start = CALLS_START,
                                                     .end = CALLS_END,
                                                     .as_of = call->as_of,
                                                     .nonce = {prng_next(&sim->prng)}};
    struct router_span_delete deletion;
    struct wait wait = {.sim = sim, .deletion = &deletion};
    enum status status = STATUS_OK;
    router_span_delete_init(&deletion, &config);
    while (!deletion.finished)
        status = ask_router(&wait, router_span_delete_next(&deletion));
    call->as_of = deletion.as_of;
    router_span_delete_done(&deletion);
    return status;
}

enum status sim_call_send(struct sim *sim, struct sim_call *call, bool is_troubled) {
    struct wait wait = {.sim = sim, .call = call};
    const struct txn_command command = {.request_id =
                                            slice_make(&call->id.client, sizeof(call->id.client)),
                                        .op_count = 1,
                                        .ops = &call->op};
    switch (call->kind) {
    case CALL_WRITE:
        return ask_router(&wait, (struct router_request){.op = ROUTER_WRITE, .command = &command});
    case CALL_LEASE:
        return ask_lease(&wait, &command);
    case CALL_LOCK:
        return ask_lock(&wait);
    case CALL_SPAN:
        return delete_span(sim, call);
    default:
        return ask_placement(&wait, is_troubled);
    }
}

void sim_calls_read_keys(struct sim *sim, struct buf *out) {
    struct wait wait = {.sim = sim, .keys = out, .resume = buf_from_slice(CALLS_START)};
    while (wait.resume.len > 0) {
        const struct router_request scan = {
            .op = ROUTER_SCAN, .start = slice_from_buf(&wait.resume), .end = CALLS_END};
        ASSERT(ask_router(&wait, scan) == STATUS_OK);
    }
    buf_done(&wait.resume);
}
