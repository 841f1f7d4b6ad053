/* A hold adds to one counter, and its confirmation adds as much to another, itself or by a
 * step of the hold. Some holds are left to lapse, and some are confirmed by two buyers. Each
 * request is repeated until it is answered. */
#include "tests/sim/etcd/buyers.h"

#include <inttypes.h>
#include <stdio.h>

#include "range/store.h"
#include "tests/sim/etcd/tenant.h"
#include "txn/number.h"

#define BUYERS 8U
#define SEATS 40
#define HELD SLICE_LITERAL("!held")
#define SOLD SLICE_LITERAL("!sold")
#define TTL_US (LEASE_TTL_MS_MIN * UINT64_C(1000))

#define RULE_ONCE "a hold is confirmed or given back, once"

struct buyer {
    struct buyers *all;
    enum { IDLE, RESERVING, CONFIRMING } step;
    bool asking, escrow, by_step;
    uint32_t request; /* its id */
    int64_t hold, seats;
};

struct buyers {
    struct sim *sim;
    struct sim_timer timer;
    struct buyer buyers[BUYERS];
    uint32_t requests;
    uint32_t escrows_per_mille;
    int64_t sold; /* as the buyers were told */
    bool counting, done;
};

static void begin_confirming(struct buyer *buyer, int64_t hold, const struct buyer *reserver) {
    buyer->step = CONFIRMING;
    buyer->request = ++buyer->all->requests;
    buyer->hold = hold;
    buyer->seats = reserver->seats;
    buyer->by_step = reserver->by_step;
}

static void on_answer(void *ctx, const struct lease_reply *reply) {
    struct buyer *buyer = ctx;
    struct buyers *all = buyer->all;
    buyer->asking = false;
    if (reply->code != ROUTER_OK) return;
    bool reserved = buyer->step == RESERVING;
    buyer->step = IDLE;
    if (reply->result != LEASE_DONE) {
        if (!reserved && reply->state == LEASE_HOLD_OPEN)
            sim_broken(all->sim, RULE_ONCE, "request %u could not confirm an open hold",
                       buyer->request);
        if (reply->result != (reserved ? LEASE_REFUSED : LEASE_NOT_FOUND))
            sim_broken(all->sim, RULE_ONCE, "request %u heard %d", buyer->request, reply->result);
    } else if (!reserved) {
        all->sold += buyer->seats;
    } else if (sim_chance(all->sim, 600)) {
        struct buyer *rival = &all->buyers[prng_below(&all->sim->prng, BUYERS)];
        begin_confirming(buyer, reply->lease.id, buyer);
        if (rival->step == IDLE) begin_confirming(rival, reply->lease.id, buyer);
    }
}

static void ask(struct buyer *buyer, struct sim_router *router) {
    bool reserves = buyer->step == RESERVING;
    char id[32];
    (void)snprintf(id, sizeof(id), "buyer#%u", buyer->request); /* it fits */
    struct txn_op add = {.kind = TXN_OP_ADD,
                         .escrow = buyer->escrow,
                         .key = reserves ? HELD : SOLD,
                         .delta = buyer->seats,
                         .maximum = reserves ? SEATS : INT64_MAX};
    const struct txn_command command = {
        .request_id = slice_from_text(id), .op_count = reserves || !buyer->by_step, .ops = &add};
    const struct txn_op step = {
        .kind = TXN_OP_ADD, .key = SOLD, .delta = buyer->seats, .maximum = INT64_MAX};
    const struct lease_env env = tenant_env(router);
    const struct lease_request request = {.op = reserves ? LEASE_HOLD_RESERVE : LEASE_HOLD_CONFIRM,
                                          .id = reserves ? 0 : buyer->hold,
                                          .ttl_ms = LEASE_TTL_MS_MIN,
                                          .deadline_us =
                                              sim_deadline_us(router, UINT64_C(5) * SIM_SECOND_US),
                                          .command = &command,
                                          .step_count = reserves && buyer->by_step,
                                          .steps = &step};
    buyer->asking = true;
    lease_submit(&env, &request, on_answer, buyer);
}

static int64_t number_of(const struct range_row *row) {
    int64_t number = 0;
    ASSERT(row->version == 0 || txn_number_parse(row->value, &number));
    return number;
}

static void on_counted(void *ctx, const struct router_reply *reply) {
    struct buyers *all = ctx;
    all->counting = false;
    if (reply->code != ROUTER_OK) return;
    int64_t held = number_of(&reply->rows[0]);
    int64_t sold = number_of(&reply->rows[1]);
    if (sold != all->sold || held < sold || held > SEATS)
        sim_broken(all->sim, RULE_ONCE,
                   "%" PRId64 " seats are taken, %" PRId64 " sold, and %" PRId64 " confirmed", held,
                   sold, all->sold);
    all->done = held == sold;
    if (all->done) sim_timer_stop(all->sim, &all->timer);
}

static void count(struct buyers *all, struct sim_router *router) {
    const struct slice keys[] = {HELD, SOLD};
    const struct router_request get = {.op = ROUTER_GET, .key_count = 2, .keys = keys};
    all->counting = true;
    router_submit_narrowed(router->router, &get, sim_host_now_us(&router->host), on_counted, all);
}

static void wave(struct sim *sim, struct sim_timer *timer) {
    struct buyers *all = CONTAINER_OF(timer, struct buyers, timer);
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    bool idle = true;
    sim_timer_start(sim, timer, sim->now_us + prng_between(&sim->prng, TTL_US / 5, TTL_US * 6 / 5));
    if (!router->host.up || router->host.paused) return;
    bool has_steps = router_cluster_version(router->router) != CLUSTER_VERSION_UNKNOWN;
    for (struct buyer *buyer = all->buyers; buyer < all->buyers + BUYERS; buyer++) {
        if (buyer->step == IDLE && sim->hurting && sim_chance(sim, 700))
            *buyer = (struct buyer){.all = all,
                                    .step = RESERVING,
                                    .escrow = sim_chance(sim, all->escrows_per_mille),
                                    .by_step = has_steps && sim_chance(sim, 300),
                                    .request = ++all->requests,
                                    .seats = (int64_t)prng_between(&sim->prng, 1, 3)};
        idle &= buyer->step == IDLE;
        if (buyer->step != IDLE && !buyer->asking) ask(buyer, router);
    }
    if (idle && !sim->hurting && !all->counting) count(all, router);
    sim_router_settle(router);
}

struct buyers *buyers_new(struct sim *sim) {
    struct buyers *all = MEMORY_NEW(struct buyers);
    all->sim = sim;
    all->escrows_per_mille = 500 * (uint32_t)prng_below(&sim->prng, 3);
    for (uint32_t i = 0; i < BUYERS; i++)
        all->buyers[i].all = all;
    all->timer.fire = wave;
    sim_timer_start(sim, &all->timer, sim->now_us + prng_below(&sim->prng, TTL_US));
    return all;
}

bool buyers_are_done(const struct buyers *buyers) {
    return buyers->done;
}

void buyers_free(struct buyers *buyers) {
    ASSERT(buyers->done);
    memory_free(buyers);
}
