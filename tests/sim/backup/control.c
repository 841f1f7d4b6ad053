#include "tests/sim/backup/control.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "placement/driver.h"
#include "placement/once.h"
#include "tests/sim/rules/rules.h"

#define TIMEOUT_US 300000u
#define DUPLICATE_DELAY_US_MAX 5000000U
#define PAUSED_US 20000u /* between two looks at a process that is paused */

struct call {
    struct list_node in_calls;
    struct sim_timer timeout;
    struct sim_control *control;
    uint64_t serial;
    enum control_op op;
    control_done_fn *done;
    void *ctx;
};

/* A request on its way, and then its reply. It may outlive its call. */
struct letter {
    struct sim_timer timer;
    struct sim_control *control;
    struct sim_member *member;
    uint64_t serial;
    struct placement_request_id id;
    uint64_t floor_ts; /* the newest timestamp when the request was made */
    struct buf bytes;
};

static void call_free(struct call *call) {
    sim_timer_stop(call->control->router->host.sim, &call->timeout);
    list_remove(&call->in_calls);
    memory_free(call);
}

static void finish(struct call *call, const struct control_reply *reply) {
    const struct call copy = *call;
    struct sim_control *control = call->control;
    call_free(call);
    if (reply->status == STATUS_OK) control->facts = reply->facts;
    control->restore_begun |= reply->status == STATUS_OK && copy.op == CONTROL_RESTORE_BEGIN;
    if (reply->status != STATUS_BUSY && control_may_pass(reply->status))
        control->member = (uint32_t)prng_below(&control->router->host.sim->prng,
                                               control->router->host.sim->config.members);
    copy.done(copy.ctx, reply);
    sim_router_settle(control->router);
}

static bool waits_for(struct sim_timer *timer, const struct sim_host *host) {
    if (host->paused) sim_timer_start(host->sim, timer, host->sim->now_us + PAUSED_US);
    return host->paused;
}

static void time_out(struct sim *sim, struct sim_timer *timer) {
    struct call *call = CONTAINER_OF(timer, struct call, timeout);
    const struct control_reply reply = {.status = STATUS_TIMEOUT,
                                        .text = SLICE_LITERAL("placement did not answer")};
    if (!waits_for(timer, &call->control->router->host)) finish(call, &reply);
}

/* ---- letters ---- */

static void drop_letter(struct sim_timer *timer) {
    struct letter *letter = CONTAINER_OF(timer, struct letter, timer);
    buf_done(&letter->bytes);
    memory_free(letter);
}

static void post(struct letter *letter, const struct sim_host *from, const struct sim_host *to) {
    struct sim *sim = from->sim;
    sim_trace(sim, UINT64_C(38) << 40, slice_from_buf(&letter->bytes));
    if (sim->cut[from->index][to->index] || sim_chance(sim, sim->loss_per_mille)) {
        drop_letter(&letter->timer);
        return;
    }
    bool late = sim->hurting && sim_chance(sim, 20);
    uint64_t delay_us_max = late ? 3 * TIMEOUT_US : sim->config.delay_max_us + sim->extra_delay_us;
    uint64_t at_us = sim->now_us + prng_between(&sim->prng, sim->config.delay_min_us, delay_us_max);
    sim_timer_start(sim, &letter->timer,
                    max_u64(at_us, sim->clogged_until_us[from->index][to->index]));
}

static void reply_arrives(struct sim *sim, struct sim_timer *timer) {
    struct letter *letter = CONTAINER_OF(timer, struct letter, timer);
    struct history_hold holds[HISTORY_HOLDS_MAX];
    struct control_reply reply;
    if (waits_for(timer, &letter->control->router->host)) return;
    ASSERT(control_reply_decode(slice_from_buf(&letter->bytes), holds, &reply) == STATUS_OK);
    LIST_FOR_EACH (node, &letter->control->calls) {
        struct call *call = CONTAINER_OF(node, struct call, in_calls);
        if (call->serial != letter->serial) continue;
        finish(call, &reply);
        break;
    }
    drop_letter(timer);
}

/* The reply may wait for placement's log, so later timestamps may leave before this one. */
static void check_present(const struct letter *letter, uint64_t now_ts) {
    struct sim *sim = letter->member->host.sim;
    if (now_ts <= letter->floor_ts)
        sim_broken(sim, "timestamps only grow", "%" PRIu64 " is called the present after %" PRIu64,
                   now_ts, letter->floor_ts);
    sim->rules->last_timestamp = max_u64(sim->rules->last_timestamp, now_ts);
}

static void on_reply(void *ctx, const struct control_reply *reply) {
    struct letter *letter = ctx;
    struct sim_host *host = &letter->member->host;
    if (!host->up || letter->serial == 0) {
        drop_letter(&letter->timer);
        return;
    }
    if (reply->status == STATUS_OK) check_present(letter, reply->facts.now_ts);
    control_reply_encode(&letter->bytes, reply);
    letter->timer.fire = reply_arrives;
    post(letter, host, &letter->control->router->host);
}

static void serve(struct sim_host *host, void *ctx) {
    struct letter *letter = ctx;
    struct buf bytes = letter->bytes;
    struct control_request request;
    letter->bytes = (struct buf){0};
    ASSERT(control_request_decode(slice_from_buf(&bytes), &request) == STATUS_OK);
    if (host->sim->options.verbose)
        sim_note(host->sim, "placement %u: control request %d, hold of kind %d at %" PRIu64,
                 host->number, (int)request.op, (int)request.hold.kind, request.hold.ts);
    placement_driver_control_once(letter->member->driver, letter->id, &request,
                                  sim_host_now_us(host), on_reply, letter);
    buf_done(&bytes);
    sim_host_look_at_clock(host);
}

static void request_arrives(struct sim *sim, struct sim_timer *timer) {
    struct letter *letter = CONTAINER_OF(timer, struct letter, timer);
    struct sim_host *host = &letter->member->host;
    if (!host->up)
        drop_letter(timer);
    else if (!waits_for(timer, host))
        sim_host_run(host, serve, letter);
}

/* ---- the port ---- */

/* In place of a round trip for BeginChange. A member that is behind makes the id older. */
static struct placement_request_id id_of(const struct letter *letter) {
    struct placement_request_id id = {letter->control->client, letter->serial};
    if (!letter->member->host.up) return id;
    const struct placement_state *state = &letter->member->driver->state;
    id.since = placement_answers_next(&state->answers);
    return id;
}

/* No call waits for the duplicate's answer. */
static void post_duplicate(struct sim *sim, const struct letter *letter) {
    struct letter *copy = MEMORY_NEW(struct letter);
    *copy = (struct letter){.timer = {.fire = request_arrives, .drop = drop_letter},
                            .control = letter->control,
                            .member = letter->member,
                            .id = letter->id,
                            .bytes = buf_from_slice(slice_from_buf(&letter->bytes))};
    sim_timer_start(sim, &copy->timer,
                    sim->now_us + prng_below(&sim->prng, DUPLICATE_DELAY_US_MAX));
}

static void begin_call(struct backup_control *port, const struct control_request *request,
                       control_done_fn *done, void *ctx) {
    struct sim_control *control = CONTAINER_OF(port, struct sim_control, port);
    struct sim *sim = control->router->host.sim;
    struct call *call = MEMORY_NEW(struct call);
    *call = (struct call){.timeout.fire = time_out,
                          .control = control,
                          .serial = ++control->last_serial,
                          .op = request->op,
                          .done = done,
                          .ctx = ctx};
    list_init(&call->in_calls);
    list_push_back(&control->calls, &call->in_calls);
    sim_timer_start(sim, &call->timeout, sim->now_us + TIMEOUT_US);

    struct letter *letter = MEMORY_NEW(struct letter);
    *letter = (struct letter){.timer = {.fire = request_arrives, .drop = drop_letter},
                              .control = control,
                              .member = &sim->members[control->member],
                              .serial = call->serial,
                              .floor_ts = sim->rules->last_timestamp};
    control_request_encode(&letter->bytes, request);
    letter->id = id_of(letter);
    if (letter->id.client && sim->hurting && sim_chance(sim, 100)) post_duplicate(sim, letter);
    post(letter, &control->router->host, &letter->member->host);
}

static void cancel(struct backup_control *port, void *ctx) {
    LIST_FOR_EACH_SAFE (node, &CONTAINER_OF(port, struct sim_control, port)->calls) {
        struct call *call = CONTAINER_OF(node, struct call, in_calls);
        if (call->ctx == ctx) call_free(call);
    }
}

void sim_control_init(struct sim_control *control, struct sim_router *router) {
    *control = (struct sim_control){.port = {begin_call, cancel}, .router = router};
    control->client = prng_next(&router->host.sim->prng) | 1;
    list_init(&control->calls);
}
