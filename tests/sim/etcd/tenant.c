#include "tests/sim/etcd/tenant.h"

#include <inttypes.h>
#include <stdio.h>

#include "leases/write.h"
#include "router/interactive/interactive.h"

#define TTL_US (LEASE_TTL_MS_MIN * UINT64_C(1000))
#define SURE_US (TTL_US * 9 / 10) /* a reaper's clock may run fast */
#define POLL_US 150000U

#define RULE_EARLY "leases and holds never end early"
#define RULE_KEYS "keys end with their lease"
#define RULE_ONCE "a hold is confirmed or given back, once"

/* Each step is repeated until it is answered. */
enum step { GRANT, ATTACH, RENEW, READ_KEY, RESERVE, CONFIRM, READ_SUM, AUDIT, DONE };

struct tenant {
    struct sim *sim;
    struct sim_timer timer;
    char key[16], sum_key[16];
    enum step step;
    uint32_t steps;         /* so far, for request ids */
    uint64_t step_us;       /* when this one was first sent */
    uint64_t sure_until_us; /* the lease or hold lasts so long at least */
    int64_t id;
    bool ended;             /* it was told so */
    uint32_t confirmed;     /* holds, each of which has added 1 */
    struct router_txn *txn; /* of ATTACH; the lease's id chooses whether, and of which kind */
};

static uint64_t env_now_us(void *ctx) {
    const struct sim_router *router = ctx;
    return sim_host_now_us(&router->host);
}

static uint64_t env_random(void *ctx) {
    const struct sim_router *router = ctx;
    return prng_next(&router->host.sim->prng);
}

struct lease_env tenant_env(struct sim_router *router) {
    return (struct lease_env){router->router, router, env_now_us, env_random};
}

/* ---- answers ---- */

static void go(struct tenant *tenant, enum step step, uint64_t pause_us) {
    tenant->step = step;
    tenant->steps++;
    tenant->step_us = tenant->sim->now_us + pause_us;
    if (step != DONE) sim_timer_start(tenant->sim, &tenant->timer, tenant->step_us);
}

static void begin_next(struct tenant *tenant) {
    tenant->ended = false;
    if (tenant->sim->hurting)
        go(tenant, sim_chance(tenant->sim, 500) ? GRANT : RESERVE, 0);
    else
        go(tenant, AUDIT, 2 * TTL_US);
}

static void repeat(struct tenant *tenant) {
    sim_timer_start(tenant->sim, &tenant->timer, tenant->sim->now_us + POLL_US);
}

static uint64_t near_the_end_us(struct tenant *tenant) {
    return prng_between(&tenant->sim->prng, TTL_US * 8 / 10, TTL_US * 11 / 10);
}

static void note_end(struct tenant *tenant) {
    if (tenant->sim->now_us < tenant->sure_until_us)
        sim_broken(tenant->sim, RULE_EARLY, "%" PRId64 " had %" PRIu64 " us left", tenant->id,
                   tenant->sure_until_us - tenant->sim->now_us);
    tenant->ended = true;
}

static void on_lease(void *ctx, const struct lease_reply *reply) {
    struct tenant *tenant = ctx;
    if (reply->code != ROUTER_OK) {
        repeat(tenant);
        return;
    }
    bool done = reply->result == LEASE_DONE;
    ASSERT(done || reply->result == LEASE_NOT_FOUND);
    if (done)
        tenant->sure_until_us = tenant->step_us + SURE_US;
    else
        note_end(tenant);
    if (tenant->step == GRANT || tenant->step == RESERVE) tenant->id = reply->lease.id;
    if (tenant->step == GRANT) {
        go(tenant, ATTACH, 0);
    } else if (tenant->step == RENEW) {
        go(tenant, READ_KEY, done ? TTL_US * 7 / 10 : 0);
    } else if (tenant->step == RESERVE) {
        go(tenant, sim_chance(tenant->sim, 700) ? CONFIRM : READ_SUM, near_the_end_us(tenant));
    } else {
        tenant->confirmed += done;
        tenant->ended = true;
        go(tenant, READ_SUM, 0);
    }
}

static void on_key(struct tenant *tenant, bool exists) {
    struct sim *sim = tenant->sim;
    if (exists && tenant->ended) sim_broken(sim, RULE_KEYS, "%s is left", tenant->key);
    if (exists) {
        bool renews = sim->hurting && sim_chance(sim, 700);
        go(tenant, renews ? RENEW : READ_KEY, prng_between(&sim->prng, POLL_US, TTL_US * 4 / 10));
        return;
    }
    note_end(tenant);
    begin_next(tenant);
}

static bool is_number(struct slice value, uint32_t number) {
    char text[16];
    (void)snprintf(text, sizeof(text), "%u", number); /* any number fits */
    return value.len == 0 ? number == 0 : slice_equal(value, slice_from_text(text));
}

static void on_sum(struct tenant *tenant, struct slice sum) {
    bool may_be_held = tenant->step == READ_SUM && !tenant->ended;
    if (may_be_held && is_number(sum, tenant->confirmed + 1)) {
        repeat(tenant);
        return;
    }
    if (!is_number(sum, tenant->confirmed))
        sim_broken(tenant->sim, RULE_ONCE, "%s is %.*s after %u confirmations", tenant->sum_key,
                   (int)sum.len, (const char *)sum.data, tenant->confirmed);
    if (may_be_held) note_end(tenant);
    if (tenant->step == AUDIT)
        go(tenant, DONE, 0);
    else
        begin_next(tenant);
}

static void on_reply(void *ctx, const struct router_reply *reply) {
    struct tenant *tenant = ctx;
    if (reply->code != ROUTER_OK) {
        repeat(tenant);
    } else if (tenant->step == ATTACH) {
        if (reply->outcome->result != TXN_DONE) note_end(tenant);
        go(tenant, READ_KEY, TTL_US * 7 / 10);
    } else if (tenant->step == READ_KEY) {
        on_key(tenant, reply->rows[0].value.len > 0);
    } else {
        on_sum(tenant, reply->rows[0].value);
    }
}

/* ---- a key with a lease, in a transaction ---- */

static void submit_attached(void *ctx, const struct router_request *request, router_done_fn *done,
                            void *done_ctx) {
    struct sim_router *router = ctx;
    struct arena arena = {0};
    const struct router_request attached = lease_attach_request(request, &arena);
    router_submit_narrowed(router->router, &attached, env_now_us(router), done, done_ctx);
    arena_done(&arena);
}

static void end_transaction(struct tenant *tenant, bool decided) {
    router_txn_free(tenant->txn);
    tenant->txn = NULL;
    if (decided)
        go(tenant, READ_KEY, TTL_US * 7 / 10);
    else
        repeat(tenant);
}

/* An insert is refused if an outage has outlasted the record of an earlier attempt. */
static void on_committed(void *ctx, const struct router_txn_outcome *outcome) {
    struct tenant *tenant = ctx;
    ASSERT(outcome->state != ROUTER_TXN_INVALID && outcome->state != ROUTER_TXN_TOO_LARGE);
    if (outcome->lease_ended) note_end(tenant);
    end_transaction(tenant, outcome->lease_ended || outcome->state == ROUTER_TXN_COMMITTED ||
                                outcome->state == ROUTER_TXN_REFUSED);
}

/* The write that is dropped names a lease that never was. */
static void write_and_commit(struct tenant *tenant) {
    const struct txn_op op = {.kind = tenant->id & 2 ? TXN_OP_INSERT : TXN_OP_PUT,
                              .key = slice_from_text(tenant->key),
                              .value = SLICE_LITERAL("leased")};
    router_txn_write_with_lease(tenant->txn, &op, tenant->id);
    uint64_t savepoint = router_txn_view(tenant->txn).savepoint;
    router_txn_write_with_lease(tenant->txn, &op, -1);
    router_txn_roll_back_to(tenant->txn, savepoint);
    router_txn_commit(tenant->txn, on_committed, tenant);
}

static void on_transaction_read(void *ctx, const struct router_reply *reply) {
    if (reply->code == ROUTER_OK)
        write_and_commit(ctx);
    else
        end_transaction(ctx, false);
}

static void begin_transaction(struct tenant *tenant, struct sim_router *router, struct slice id) {
    const struct router_port port = {
        .ctx = router, .submit = submit_attached, .now_us = env_now_us};
    const struct router_txn_options options = {.request_id = id, .call_timeout_us = 2 * TTL_US};
    const struct slice key = slice_from_text(tenant->key);
    const struct router_request get = {.op = ROUTER_GET, .key_count = 1, .keys = &key};
    tenant->txn = router_txn_new(&port, &options);
    if (tenant->id & 4)
        router_txn_read(tenant->txn, &get, false, on_transaction_read, tenant);
    else
        write_and_commit(tenant);
}

/* ---- requests ---- */

static void send_to_leases(struct tenant *tenant, struct sim_router *router, struct slice id) {
    static const enum lease_op ops[DONE] = {[GRANT] = LEASE_GRANT,
                                            [RENEW] = LEASE_KEEP_ALIVE,
                                            [RESERVE] = LEASE_HOLD_RESERVE,
                                            [CONFIRM] = LEASE_HOLD_CONFIRM};
    struct txn_op add = {.kind = TXN_OP_ADD,
                         .key = slice_from_text(tenant->sum_key),
                         .delta = 1,
                         .minimum = INT64_MIN,
                         .maximum = INT64_MAX};
    const struct txn_command command = {
        .request_id = id, .op_count = tenant->step == RESERVE, .ops = &add};
    const struct lease_env env = tenant_env(router);
    const struct lease_request request = {
        .op = ops[tenant->step],
        .id = tenant->step == RENEW || tenant->step == CONFIRM ? tenant->id : 0,
        .ttl_ms = LEASE_TTL_MS_MIN,
        .deadline_us = sim_deadline_us(router, UINT64_C(5) * SIM_SECOND_US),
        .command = tenant->step >= RESERVE ? &command : NULL};
    lease_submit(&env, &request, on_lease, tenant);
}

static void send_put(struct tenant *tenant, struct sim_router *router, struct slice id) {
    struct arena arena = {0};
    struct txn_op put = {.kind = TXN_OP_PUT,
                         .tracked = true,
                         .key = slice_from_text(tenant->key),
                         .value = id,
                         .lease = tenant->id};
    struct txn_command command = {.request_id = id, .op_count = 1, .ops = &put};
    lease_attach(&command, &arena);
    const struct router_request request = {.op = ROUTER_WRITE,
                                           .command = &command,
                                           .deadline_us = sim_deadline_us(router, 2 * TTL_US)};
    router_submit_narrowed(router->router, &request, env_now_us(router), on_reply, tenant);
    arena_done(&arena);
}

static void send_get(struct tenant *tenant, struct sim_router *router) {
    struct slice key = slice_from_text(tenant->step == READ_KEY ? tenant->key : tenant->sum_key);
    const struct router_request request = {.op = ROUTER_GET,
                                           .key_count = 1,
                                           .keys = &key,
                                           .deadline_us = sim_deadline_us(router, 2 * TTL_US)};
    router_submit_narrowed(router->router, &request, env_now_us(router), on_reply, tenant);
}

static void act(struct sim *sim, struct sim_timer *timer) {
    struct tenant *tenant = CONTAINER_OF(timer, struct tenant, timer);
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (!router->host.up || router->host.paused) {
        repeat(tenant);
        return;
    }
    char id[32];
    (void)snprintf(id, sizeof(id), "%s#%u", tenant->key, tenant->steps); /* it fits */
    if (tenant->step == ATTACH && (tenant->id & 1))
        begin_transaction(tenant, router, slice_from_text(id));
    else if (tenant->step == ATTACH)
        send_put(tenant, router, slice_from_text(id));
    else if (tenant->step == READ_KEY || tenant->step >= READ_SUM)
        send_get(tenant, router);
    else
        send_to_leases(tenant, router, slice_from_text(id));
    sim_router_settle(router);
}

/* ---- life ---- */

struct tenant *tenant_new(struct sim *sim, uint32_t number) {
    struct tenant *tenant = MEMORY_NEW(struct tenant);
    tenant->sim = sim;
    tenant->timer.fire = act;
    (void)snprintf(tenant->key, sizeof(tenant->key), "key%u", number); /* both fit */
    (void)snprintf(tenant->sum_key, sizeof(tenant->sum_key), "sum%u", number);
    go(tenant, number % 2 ? GRANT : RESERVE, prng_below(&sim->prng, TTL_US));
    return tenant;
}

bool tenant_is_done(const struct tenant *tenant) {
    return tenant->step == DONE;
}

void tenant_free(struct tenant *tenant) {
    memory_free(tenant);
}
