#include "tests/sim/etcd/queuers.h"

#include <inttypes.h>

#include "base/containers/list.h"
#include "leases/lock/queue.h"
#include "tests/sim/etcd/tenant.h"

#define QUEUERS 3U
#define PAUSE_US 60000U
#define WAIT_MS 400U
#define ROUND_US 6000000U  /* turns are costly, so they are rare */
#define ARRIVAL_US 300000U /* between the waiters of a round */
#define HOLD_US 900000U

#define RULE_EXCLUSIVE "a lock has one holder, with a greater token"
#define RULE_ORDER "locks are granted in order"

/* Each turn has a lease of its own, which does not run out. Steps are repeated until answered. */
enum step { GRANT, WAIT, REVOKE, DONE };

struct queuer {
    struct queuers *all;
    struct sim_timer timer; /* its next step; during a call, when it abandons that */
    enum step step;
    uint64_t rest_until_us;
    struct call *call;
    int64_t lease;
    uint64_t asked_us;   /* of its first call */
    uint64_t in_line_us; /* when it first heard that it is in line; 0: it has not */
};

/* The router's side of a call. It goes on after the waiter has abandoned it. */
struct call {
    struct list_node link;
    struct queuer *queuer;
    struct sim_router *router;
    struct lease_lock *served;
    struct sim_timer wake;
    bool is_answered;
};

struct queuers {
    struct sim *sim;
    struct list_node calls;
    struct queuer each[QUEUERS];
    const struct queuer *holder; /* from its answer until it begins to revoke */
    uint64_t token;              /* of the last holder */
};

static uint64_t arrival_us(const struct queuer *queuer) {
    return (uint64_t)(queuer - queuer->all->each) * ARRIVAL_US;
}

static void go(struct queuer *queuer, enum step step) {
    struct sim *sim = queuer->all->sim;
    queuer->call = NULL;
    if (step == GRANT && queuer->step != GRANT)
        queuer->rest_until_us = (sim->now_us / ROUND_US + 1) * ROUND_US + arrival_us(queuer);
    queuer->step = step;
    sim_timer_start(sim, &queuer->timer, sim->now_us + sim_around(sim, PAUSE_US));
}

/* ---- answers ---- */

static void acquired(struct queuer *queuer, uint64_t token) {
    struct queuers *all = queuer->all;
    for (const struct queuer *other = all->each; other < all->each + QUEUERS; other++)
        if (other->step == WAIT && other->in_line_us > 0 && other->in_line_us < queuer->asked_us)
            sim_broken(all->sim, RULE_ORDER, "%" PRIx64 " overtakes %" PRIx64, queuer->lease,
                       other->lease);
    if (all->holder || token <= all->token)
        sim_broken(all->sim, RULE_EXCLUSIVE, "%" PRIx64 " gets %" PRIu64 " after %" PRIu64,
                   queuer->lease, token, all->token);
    sim_note(all->sim, "the lock goes to %" PRIx64, queuer->lease);
    all->holder = queuer;
    all->token = token;
    queuer->rest_until_us = all->sim->now_us + HOLD_US;
}

static void on_done(void *ctx, const struct lease_reply *reply) {
    struct call *call = ctx;
    struct queuer *queuer = call->queuer;
    struct sim *sim = queuer->all->sim;
    call->is_answered = true;
    sim_timer_start(sim, &call->wake, sim->now_us);
    if (queuer->call != call) return;
    bool has_key = reply->code == ROUTER_OK && reply->result == LEASE_DONE;
    if (has_key) acquired(queuer, reply->outcome->commit_ts);
    if (reply->code == ROUTER_OK && queuer->in_line_us == 0) queuer->in_line_us = sim->now_us;
    go(queuer, has_key || (sim->hurting && sim_chance(sim, 50)) ? REVOKE : WAIT);
}

static void on_lease(void *ctx, const struct lease_reply *reply) {
    struct queuer *queuer = ctx;
    if (reply->code != ROUTER_OK) {
        go(queuer, queuer->step);
        return;
    }
    queuer->lease = reply->lease.id;
    queuer->asked_us = queuer->in_line_us = 0;
    go(queuer, queuer->step == GRANT ? WAIT : GRANT);
}

/* ---- the router around a call ---- */

static void on_wake_at(void *ctx, uint64_t at_us) {
    struct call *call = ctx;
    const struct sim_host *host = &call->router->host;
    if (call->is_answered) return;
    sim_timer_start(host->sim, &call->wake,
                    at_us > sim_host_now_us(host) ? sim_host_when(host, at_us) : host->sim->now_us);
}

static void close_call(struct sim *sim, struct call *call) {
    lease_lock_free(call->served, false);
    sim_timer_stop(sim, &call->wake);
    list_remove(&call->link);
    if (call->queuer->call == call) go(call->queuer, WAIT);
    memory_free(call);
}

static void on_wake(struct sim *sim, struct sim_timer *timer) {
    struct call *call = CONTAINER_OF(timer, struct call, wake);
    struct sim_router *router = call->router;
    if (router->host.paused) {
        sim_timer_start(sim, timer, sim->now_us + PAUSE_US);
        return;
    }
    if (call->is_answered)
        close_call(sim, call);
    else
        lease_lock_turn(call->served);
    sim_router_settle(router);
}

/* ---- requests ---- */

static void open_call(struct queuer *queuer, struct sim_router *router) {
    static const struct lease_lock_events events = {on_done, on_wake_at};
    struct sim *sim = queuer->all->sim;
    const struct lease_env env = tenant_env(router);
    const struct lease_lock_request request = {.lease = queuer->lease,
                                               .key = SLICE_LITERAL("line"),
                                               .wait_ms = (uint32_t)prng_below(&sim->prng, WAIT_MS),
                                               .keeps_place = true};
    struct call *call = queuer->call = MEMORY_NEW(struct call);
    *call = (struct call){.queuer = queuer, .router = router, .wake.fire = on_wake};
    list_push_back(&queuer->all->calls, &call->link);
    if (queuer->asked_us == 0) queuer->asked_us = sim->now_us;
    if (sim->hurting && sim_chance(sim, 300))
        sim_timer_start(sim, &queuer->timer, sim->now_us + prng_below(&sim->prng, PAUSE_US));
    call->served = lease_lock_new(&env, &request, &events, call);
    on_wake_at(call, 0);
}

static void act(struct sim *sim, struct sim_timer *timer) {
    struct queuer *queuer = CONTAINER_OF(timer, struct queuer, timer);
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (queuer->step == GRANT && !sim->hurting) queuer->step = DONE;
    if (queuer->step == DONE) return;
    if (!router->host.up || router->host.paused || sim->now_us < queuer->rest_until_us ||
        router_cluster_version(router->router) == CLUSTER_VERSION_UNKNOWN) {
        go(queuer, queuer->step);
        return;
    }
    if (queuer->all->holder == queuer) queuer->all->holder = NULL;
    const struct lease_env env = tenant_env(router);
    const struct lease_request grant = {.op = LEASE_GRANT, .ttl_ms = LEASE_TTL_MS_MAX};
    const struct lease_request revoke = {.op = LEASE_REVOKE, .id = queuer->lease};
    if (queuer->step == WAIT)
        open_call(queuer, router);
    else
        lease_submit(&env, queuer->step == GRANT ? &grant : &revoke, on_lease, queuer);
    sim_router_settle(router);
}

/* ---- life ---- */

struct queuers *queuers_new(struct sim *sim) {
    struct queuers *all = MEMORY_NEW(struct queuers);
    all->sim = sim;
    list_init(&all->calls);
    for (uint32_t i = 0; i < QUEUERS; i++) {
        all->each[i] = (struct queuer){.all = all, .timer.fire = act};
        all->each[i].rest_until_us = sim->now_us + arrival_us(&all->each[i]);
        go(&all->each[i], GRANT);
    }
    return all;
}

void queuers_stop(struct queuers *all, const struct sim_router *router) {
    LIST_FOR_EACH_SAFE (link, &all->calls) {
        struct call *call = CONTAINER_OF(link, struct call, link);
        if (call->router == router) close_call(all->sim, call);
    }
}

bool queuers_are_done(const struct queuers *all) {
    for (uint32_t i = 0; i < QUEUERS; i++)
        if (all->each[i].step != DONE) return false;
    return true;
}

void queuers_free(struct queuers *all) {
    ASSERT(list_empty(&all->calls));
    memory_free(all);
}
