#include "tests/sim/etcd/etcd.h"

#include "base/numbers.h"
#include "leases/reaper.h"
#include "leases/sweeper.h"
#include "router/record_gc.h"
#include "tests/sim/etcd/buyers.h"
#include "tests/sim/etcd/contest.h"
#include "tests/sim/etcd/follower.h"
#include "tests/sim/etcd/kv_clients.h"
#include "tests/sim/etcd/limiters.h"
#include "tests/sim/etcd/outage.h"
#include "tests/sim/etcd/payer.h"
#include "tests/sim/etcd/queuers.h"
#include "tests/sim/etcd/repeater.h"
#include "tests/sim/etcd/returners.h"
#include "tests/sim/etcd/scoped_payer.h"
#include "tests/sim/etcd/sessions.h"
#include "tests/sim/etcd/tenant.h"
#include "tests/sim/rules/rules.h"

#define TENANTS 3U

/* What lives in one router's process. Simulated nodes have no routers, so their reapers and
 * their collectors of records do. */
struct gateway {
    struct sim_guest guest;
    struct run *run;
    struct sim_router *router;
    struct follower *follower;
    struct returners *returners; /* at one gateway, in the end */
    struct lease_reaper *reapers[SIM_NODES_MAX];
    struct lease_sweeper *sweepers[SIM_NODES_MAX];
    struct router_record_gc *collectors[SIM_NODES_MAX];
    uint64_t collectors_incarnation; /* of the router that they were made for */
    uint64_t reap_us, collect_us, sweep_us;
};

struct run {
    struct ledger ledger;
    struct gateway gateways[SIM_ROUTERS];
    struct tenant *tenants[TENANTS];
    struct sessions *sessions;
    struct limiters *limiters;
    struct payer *payer;
    struct kv_clients *kv;
    struct repeater *repeater;
    struct scoped_payer *scoped_payers[2];
    struct buyers *buyers;
    struct contest *lock, *election;
    struct queuers *queuers;
    uint64_t last_ts; /* no write is newer */
};

static struct run *run_of(const struct sim *sim) {
    return CONTAINER_OF(sim->routers[0].guest, struct gateway, guest)->run;
}

static void turn_reapers(struct gateway *gateway, uint64_t host_us) {
    const struct sim *sim = gateway->router->host.sim;
    const struct lease_env env = tenant_env(gateway->router);
    gateway->reap_us = host_us + SIM_SECOND_US;
    for (uint32_t i = gateway->router->host.number - 1; i < sim->config.nodes; i += SIM_ROUTERS) {
        struct lease_reaper **reaper = &gateway->reapers[i];
        if (!sim->nodes[i].store) {
            lease_reaper_free(*reaper);
            *reaper = NULL;
            continue;
        }
        if (!*reaper) *reaper = lease_reaper_new(&env);
        gateway->reap_us =
            min_u64(gateway->reap_us, lease_reaper_turn(*reaper, sim->nodes[i].store));
    }
}

static void turn_sweepers(struct gateway *gateway, uint64_t host_us) {
    const struct sim *sim = gateway->router->host.sim;
    const struct lease_env env = tenant_env(gateway->router);
    gateway->sweep_us = host_us + SIM_SECOND_US;
    for (uint32_t i = gateway->router->host.number - 1; i < sim->config.nodes; i += SIM_ROUTERS) {
        struct lease_sweeper **sweeper = &gateway->sweepers[i];
        if (!sim->nodes[i].store) continue;
        if (!*sweeper) *sweeper = lease_sweeper_new(&env);
        gateway->sweep_us = min_u64(
            gateway->sweep_us, lease_sweeper_turn(*sweeper, sim->nodes[i].store, PAYER_WINDOW_MS));
    }
}

/* Only after their router is gone, which answers what they have asked. */
static void free_collectors(struct gateway *gateway) {
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        router_record_gc_free(gateway->collectors[i]);
        gateway->collectors[i] = NULL;
    }
}

static void turn_collectors(struct gateway *gateway, uint64_t host_us) {
    const struct sim_host *host = &gateway->router->host;
    if (gateway->collectors_incarnation != host->incarnation) free_collectors(gateway);
    gateway->collectors_incarnation = host->incarnation;
    gateway->collect_us = host_us + SIM_SECOND_US;
    if (host->sim->hurting) return; /* a failed read would end the wrong process */
    for (uint32_t i = host->number - 1; i < host->sim->config.nodes; i += SIM_ROUTERS) {
        struct router_record_gc **gc = &gateway->collectors[i];
        const struct sim_node *node = &host->sim->nodes[i];
        if (!node->store) continue;
        if (!*gc)
            *gc = router_record_gc_new(gateway->router->router, node->host.engine,
                                       TXN_REQUEST_WINDOW_MS);
        if (!router_record_gc_due(*gc, host_us)) continue;
        router_record_gc_read(*gc);
        router_record_gc_go_on(*gc, host_us);
    }
}

static uint64_t turn(struct sim_guest *guest, uint64_t host_us) {
    struct gateway *gateway = CONTAINER_OF(guest, struct gateway, guest);
    /* A node's reaper may begin long after another node's collector. */
    if (gateway->reap_us == 0)
        gateway->reap_us = host_us + prng_below(&gateway->router->host.sim->prng, SIM_SECOND_US);
    if (host_us >= gateway->reap_us) turn_reapers(gateway, host_us);
    if (host_us >= gateway->collect_us) turn_collectors(gateway, host_us);
    if (host_us >= gateway->sweep_us) turn_sweepers(gateway, host_us);
    uint64_t next_us = min_u64(min_u64(gateway->reap_us, gateway->collect_us), gateway->sweep_us);
    if (gateway->returners) next_us = min_u64(next_us, returners_turn(gateway->returners, host_us));
    if (!gateway->follower) return next_us;
    return min_u64(next_us, follower_turn(gateway->follower, host_us));
}

static void stop(struct sim_guest *guest) {
    struct gateway *gateway = CONTAINER_OF(guest, struct gateway, guest);
    if (gateway->follower) follower_stop(gateway->follower);
    if (gateway->returners) returners_stop(gateway->returners);
    contest_stop(gateway->run->lock, gateway->router);
    contest_stop(gateway->run->election, gateway->router);
    queuers_stop(gateway->run->queuers, gateway->router);
    gateway->reap_us = gateway->collect_us = gateway->sweep_us = 0;
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        lease_reaper_free(gateway->reapers[i]);
        gateway->reapers[i] = NULL;
        lease_sweeper_free(gateway->sweepers[i]);
        gateway->sweepers[i] = NULL;
    }
}

static void hurt(struct sim *sim, struct run *run) {
    sim_run_until(sim, sim_rules_led, "ranges get leaders");
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        run->gateways[i] = (struct gateway){.guest = {turn, stop},
                                            .run = run,
                                            .router = &sim->routers[i],
                                            .follower = follower_new(&sim->routers[i])};
        sim->routers[i].guest = &run->gateways[i].guest;
    }
    sim_nemesis_start(sim);
    sim_operator_start(sim);
    sim_splitter_start(sim);
    sim_orphans_start(sim);
    ledger_start(&run->ledger, sim);
    for (uint32_t i = 0; i < TENANTS; i++)
        run->tenants[i] = tenant_new(sim, i);
    run->sessions = sessions_new(sim);
    run->limiters = limiters_new(sim);
    run->payer = payer_new(sim);
    run->kv = kv_clients_new(sim);
    run->repeater = repeater_new(sim);
    run->scoped_payers[0] = scoped_payer_new(sim, 0);
    run->scoped_payers[1] = scoped_payer_new(sim, 1);
    run->buyers = buyers_new(sim);
    run->lock = contest_new(sim, false);
    run->election = contest_new(sim, true);
    run->queuers = queuers_new(sim);
    sim_run_us(sim, sim->options.hurt_us);
}

static bool all_are_decided(struct sim *sim) {
    return ledger_is_idle(&run_of(sim)->ledger) && kv_clients_are_done(run_of(sim)->kv) &&
           repeater_is_done(run_of(sim)->repeater) &&
           scoped_payer_is_done(run_of(sim)->scoped_payers[0]) &&
           scoped_payer_is_done(run_of(sim)->scoped_payers[1]);
}

static bool all_had_their_turn(struct sim *sim) {
    return contest_is_done(run_of(sim)->lock) && contest_is_done(run_of(sim)->election);
}

static bool sessions_have_ended(struct sim *sim) {
    return sessions_are_done(run_of(sim)->sessions) && limiters_are_done(run_of(sim)->limiters);
}

static bool line_is_empty(struct sim *sim) {
    return queuers_are_done(run_of(sim)->queuers);
}

static bool all_have_heard(struct sim *sim) {
    const struct run *run = run_of(sim);
    for (uint32_t i = 0; i < SIM_ROUTERS; i++)
        if (!follower_has_passed(run->gateways[i].follower, run->last_ts)) return false;
    return true;
}

static bool all_have_ended(struct sim *sim) {
    for (uint32_t i = 0; i < TENANTS; i++)
        if (!tenant_is_done(run_of(sim)->tenants[i])) return false;
    return payer_is_done(run_of(sim)->payer) && buyers_are_done(run_of(sim)->buyers);
}

static void heal(struct sim *sim, struct run *run) {
    ledger_stop(&run->ledger);
    sim_nemesis_heal(sim, 0);
    sim_run_until(sim, all_are_decided, "with everybody healthy every request comes to an end");
    run->last_ts = sim->rules->last_timestamp;
    sim_run_until(sim, all_have_heard, "requested etcd progress comes");
    sim_run_until(sim, all_have_ended, "leases and holds end");
    sim_run_until(sim, sessions_have_ended, "no key with a ttl stays");
    sim_run_until(sim, all_had_their_turn, "etcd locks and leadership are handed over");
    sim_run_until(sim, line_is_empty, "every waiter for a lock gets its turn");
}

static bool all_have_returned(struct sim *sim) {
    return returners_are_done(run_of(sim)->gateways[0].returners);
}

static void judge_followers(struct sim *sim, struct run *run) {
    struct model model;
    model_init(&model, &run->ledger, "reads and results hold at the commit");
    run->gateways[0].returners = returners_new(&sim->routers[0], &model, run->last_ts);
    sim_run_until(sim, all_have_returned, "watches tell everything");
    returners_stop(run->gateways[0].returners);
    returners_free(run->gateways[0].returners);
    run->gateways[0].returners = NULL;
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        if (sim->routers[i].host.up) sim_host_stop(&sim->routers[i].host, SIM_END_KILL);
        sim->life.watched += follower_judge(run->gateways[i].follower, &model);
        follower_free(run->gateways[i].follower);
        run->gateways[i].follower = NULL;
        sim_host_start(&sim->routers[i].host);
    }
    model_done(&model);
}

uint64_t sim_etcd_run(struct sim *sim) {
    struct run *run = MEMORY_NEW(struct run);
    hurt(sim, run);
    heal(sim, run);
    uint64_t requests = run->ledger.count + kv_clients_judge(run->kv);
    judge_followers(sim, run);
    sim_outage_run(sim);
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        sim_host_stop(&sim->routers[i].host, SIM_END_KILL);
        sim->routers[i].guest = NULL;
        free_collectors(&run->gateways[i]);
    }
    for (uint32_t i = 0; i < TENANTS; i++)
        tenant_free(run->tenants[i]);
    sessions_free(run->sessions);
    limiters_free(run->limiters);
    payer_free(run->payer);
    kv_clients_free(run->kv);
    repeater_free(run->repeater);
    scoped_payer_free(run->scoped_payers[0]);
    scoped_payer_free(run->scoped_payers[1]);
    buyers_free(run->buyers);
    contest_free(run->lock);
    contest_free(run->election);
    queuers_free(run->queuers);
    ledger_done(&run->ledger);
    memory_free(run);
    return requests;
}
