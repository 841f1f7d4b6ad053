#include "tests/sim/etcd/payer.h"

#include <inttypes.h>
#include <stdio.h>

#include "leases/recent_holds.h"
#include "leases/write.h"
#include "storage/mvcc.h"
#include "tests/sim/etcd/tenant.h"
#include "tests/sim/rules/rules.h"
#include "txn/number.h"

#define TTL_US (LEASE_TTL_MS_MIN * UINT64_C(1000))
#define POLL_US 150000U
#define WHOLE 10
#define PART 4

#define RULE_STATE "a hold's state tells what became of it"
#define RULE_STEPS "a hold's steps are done with its confirmation, once"
#define RULE_RETURN "a give-back has its steps, or says that it has skipped them"
#define RULE_ENTRIES "a hold's reservation and give-back each leave their entry"

enum { PAYER, PAYEE, RETURNS, LIMIT, KEYS };
static const char *const keys[KEYS] = {"a-payer", "sum-payee", "sum-returns", "sum-limit"};

/* Each step is repeated until it is answered. */
enum step { RESERVE, EXTEND, CONFIRM, RELEASE, ASK, AUDIT, COUNT, DONE };

struct payer {
    struct sim *sim;
    struct sim_timer timer;
    struct lease_recent_holds
        *recent_holds; /* all routers share it, so that more holds are known */
    enum step step;
    uint32_t holds; /* before this one */
    int64_t id;
    uint64_t reserved_ts;
    int64_t amount; /* that the confirmation keeps */
    bool may_be_released;
    enum lease_hold_state end; /* as first told */
    int64_t paid;              /* by all holds */
    bool of_ledger;            /* the hold has a journal, and steps on release and lapse */
    bool doomed;               /* one of those is refused */
    bool of_limit; /* it also adds to a key that is gone by its end, and drops that give-back */
    bool in_write; /* a write ends it, by `hold_ends` */
    uint64_t entries, returns; /* that all holds should have left, and counted by those steps */
};

/* ---- answers ---- */

static void go(struct payer *payer, enum step step, uint64_t pause_us) {
    payer->step = step;
    if (step != DONE) sim_timer_start(payer->sim, &payer->timer, payer->sim->now_us + pause_us);
}

static bool is_possible(const struct payer *payer, enum lease_hold_state state) {
    if (payer->end != LEASE_HOLD_UNTOLD) return state == payer->end;
    if (state == LEASE_HOLD_RELEASED) return payer->may_be_released;
    return state == LEASE_HOLD_OPEN || state == LEASE_HOLD_LAPSED;
}

static void check_state(struct payer *payer, const struct lease_reply *reply) {
    enum lease_hold_state state = reply->state;
    uint64_t swept_ts = payer->reserved_ts + (PAYER_WINDOW_MS << MVCC_TS_COUNTER_BITS);
    if (state == LEASE_HOLD_UNTOLD) return;
    if (state == LEASE_HOLD_UNKNOWN ? payer->sim->rules->last_timestamp <= swept_ts
                                    : !is_possible(payer, state))
        sim_broken(payer->sim, RULE_STATE, "%" PRId64 " is in state %d after %d", payer->id, state,
                   payer->end);
    bool returned = state == LEASE_HOLD_RELEASED || state == LEASE_HOLD_LAPSED;
    if (reply->steps_skipped != (returned && payer->doomed))
        sim_broken(payer->sim, RULE_RETURN, "%" PRId64 " is in state %d with steps_skipped %d",
                   payer->id, state, reply->steps_skipped);
    if (state != LEASE_HOLD_OPEN && state != LEASE_HOLD_UNKNOWN) payer->end = state;
}

static void choose_fate(struct payer *payer) {
    static const enum step fates[] = {EXTEND, CONFIRM, CONFIRM, RELEASE, ASK};
    struct sim *sim = payer->sim;
    enum step step = fates[prng_below(&sim->prng, sizeof(fates) / sizeof(fates[0]))];
    payer->amount = sim_chance(sim, 500) ? WHOLE : PART;
    payer->may_be_released = step == RELEASE;
    payer->in_write =
        (step == CONFIRM || (step == RELEASE && !payer->doomed)) && sim_chance(sim, 500);
    go(payer, step, sim_chance(sim, 500) ? 0 : prng_between(&sim->prng, TTL_US / 2, 2 * TTL_US));
}

static void on_hold(void *ctx, const struct lease_reply *reply) {
    struct payer *payer = ctx;
    if (reply->code != ROUTER_OK) {
        go(payer, payer->step, POLL_US);
        return;
    }
    bool done = reply->result == LEASE_DONE;
    if (!done && (reply->result != LEASE_NOT_FOUND || payer->step == RESERVE))
        sim_broken(payer->sim, RULE_STEPS, "step %d has result %d", payer->step, reply->result);
    if (payer->step == RESERVE) {
        payer->id = reply->lease.id;
        payer->reserved_ts = reply->ts;
    } else if (payer->step == CONFIRM && done) {
        payer->paid += payer->amount;
        payer->end = LEASE_HOLD_CONFIRMED;
    }
    check_state(payer, reply);
    if (payer->step == RESERVE || (payer->step == EXTEND && done))
        choose_fate(payer);
    else if (payer->step != ASK || reply->state == LEASE_HOLD_OPEN)
        go(payer, ASK, POLL_US);
    else
        go(payer, AUDIT, 0);
}

static void on_write(void *ctx, const struct router_reply *reply) {
    struct lease_reply told = {.code = reply->code};
    if (reply->code == ROUTER_OK && reply->outcome->result != TXN_DONE)
        told.result =
            reply->outcome->result == TXN_REFUSED_HOLD_ENDED ? LEASE_NOT_FOUND : LEASE_REFUSED;
    on_hold(ctx, &told);
}

static int64_t number_of(const struct range_row *row) {
    int64_t number = 0;
    ASSERT(row->version == 0 || txn_number_parse(row->value, &number));
    return number;
}

static void on_balances(void *ctx, const struct router_reply *reply) {
    struct payer *payer = ctx;
    if (reply->code != ROUTER_OK) {
        go(payer, AUDIT, POLL_US);
        return;
    }
    int64_t from = number_of(&reply->rows[PAYER]), to = number_of(&reply->rows[PAYEE]);
    if (from != -payer->paid || to != payer->paid)
        sim_broken(payer->sim, RULE_STEPS,
                   "the balances are %" PRId64 " and %" PRId64 " after payments of %" PRId64, from,
                   to, payer->paid);
    if (reply->rows[LIMIT].version != 0)
        sim_broken(payer->sim, RULE_STEPS, "a give-back has brought back a deleted key");
    bool confirmed = payer->end == LEASE_HOLD_CONFIRMED;
    payer->returns += payer->of_ledger && !payer->doomed && !confirmed;
    if (payer->of_ledger) payer->entries += confirmed && payer->amount == WHOLE ? 1 : 2;
    if (number_of(&reply->rows[RETURNS]) != (int64_t)payer->returns)
        sim_broken(payer->sim, RULE_RETURN, "the steps have counted %" PRId64 " of %" PRIu64,
                   number_of(&reply->rows[RETURNS]), payer->returns);
    go(payer, COUNT, 0);
}

static void on_entries(void *ctx, const struct router_reply *reply) {
    struct payer *payer = ctx;
    if (reply->code != ROUTER_OK || reply->more) {
        go(payer, COUNT, POLL_US);
        return;
    }
    if (reply->count != payer->entries)
        sim_broken(payer->sim, RULE_ENTRIES, "there are %" PRIu64 " of %" PRIu64, reply->count,
                   payer->entries);
    payer->of_ledger = sim_chance(payer->sim, 700);
    payer->doomed = payer->of_ledger && sim_chance(payer->sim, 300);
    payer->of_limit = sim_chance(payer->sim, 400);
    payer->holds++;
    payer->end = LEASE_HOLD_UNTOLD;
    payer->may_be_released = false;
    go(payer, payer->sim->hurting ? RESERVE : DONE, 0);
}

/* ---- requests ---- */

static struct txn_op add(const char *key, int64_t delta) {
    return (struct txn_op){.kind = TXN_OP_ADD,
                           .key = slice_from_text(key),
                           .delta = delta,
                           .minimum = INT64_MIN,
                           .maximum = INT64_MAX};
}

static void end_in_write(struct payer *payer, const struct lease_env *env, struct slice id) {
    const struct router_hold_ends ends = {
        .count = 1,
        .items = {{.id = payer->id,
                   .release = payer->step == RELEASE,
                   .keeps_amount = payer->step == CONFIRM && payer->amount != WHOLE,
                   .keep_amount = PART}}};
    struct txn_op put = {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("a-order"), .value = id};
    const struct txn_command command = {
        .request_id = id, .op_count = payer->holds % 2, .ops = &put};
    const struct router_request request = {
        .op = ROUTER_WRITE, .command = &command, .hold_ends = &ends};
    lease_end_holds(env, &request, on_write, payer);
}

static void send_to_holds(struct payer *payer, struct sim_router *router) {
    static const enum lease_op ops[] = {[RESERVE] = LEASE_HOLD_RESERVE,
                                        [EXTEND] = LEASE_HOLD_EXTEND,
                                        [CONFIRM] = LEASE_HOLD_CONFIRM,
                                        [RELEASE] = LEASE_HOLD_RELEASE,
                                        [ASK] = LEASE_HOLD_GET};
    char id[32];
    (void)snprintf(id, sizeof(id), "paid/%u/%d", payer->holds, payer->step); /* it fits */
    bool reserves = payer->step == RESERVE;
    bool partial = payer->step == CONFIRM && payer->amount != WHOLE;
    struct txn_op taken[] = {add(keys[PAYER], -WHOLE),
                             add(keys[LIMIT], WHOLE),
                             {.kind = TXN_OP_DELETE, .key = slice_from_text(keys[LIMIT])}};
    taken[0].journal = payer->of_ledger;
    taken[1].give_back_if_exists = true;
    const uint32_t add_count = payer->of_limit ? 2 : 1, op_count = payer->of_limit ? 3 : 1;
    struct txn_op on_return[] = {add(keys[RETURNS], 1), add("a-nobody", 1)};
    on_return[1].must_exist = true;
    const struct lease_steps returning = {reserves ? payer->of_ledger + payer->doomed : 0,
                                          on_return};
    const struct txn_op steps[] = {add(keys[PAYEE], WHOLE),
                                   {.kind = TXN_OP_INSERT, .key = slice_from_text(id)}};
    const struct lease_amount kept[] = {{taken[0].key, -PART}, {taken[1].key, PART}};
    const struct lease_amount credited = {steps[0].key, PART};
    const struct txn_command command = {
        .request_id = slice_from_text(id), .op_count = reserves ? op_count : 0, .ops = taken};
    struct lease_env env = tenant_env(router);
    env.recent_holds = payer->recent_holds;
    if (payer->in_write && (payer->step == CONFIRM || payer->step == RELEASE)) {
        end_in_write(payer, &env, command.request_id);
        return;
    }
    const struct lease_request request = {
        .op = ops[payer->step],
        .id = reserves ? 0 : payer->id,
        .ttl_ms = LEASE_TTL_MS_MIN,
        .deadline_us = sim_deadline_us(router, UINT64_C(5) * SIM_SECOND_US),
        .command = lease_op_takes_command(ops[payer->step]) ? &command : NULL,
        .step_count = reserves ? 1 + payer->holds % 2 : 0, /* an insert makes it read the timer */
        .steps = steps,
        .on_release = returning,
        .on_lapse = returning,
        .keep = {partial ? add_count : 0, kept},
        .step_amounts = {partial, &credited}};
    lease_submit(&env, &request, on_hold, payer);
}

static void send_audit(struct payer *payer, struct sim_router *router) {
    struct slice all[KEYS];
    for (size_t i = 0; i < KEYS; i++)
        all[i] = slice_from_text(keys[i]);
    const struct router_request request = {.op = ROUTER_GET, .key_count = KEYS, .keys = all};
    router_submit_narrowed(router->router, &request, sim_host_now_us(&router->host), on_balances,
                           payer);
}

static void send_count(struct payer *payer, struct sim_router *router) {
    const struct router_request request = {.op = ROUTER_SCAN,
                                           .count_only = true,
                                           .start = SLICE_LITERAL("a-payer\0"),
                                           .end = SLICE_LITERAL("a-payer\1")};
    router_submit_narrowed(router->router, &request, sim_host_now_us(&router->host), on_entries,
                           payer);
}

static void act(struct sim *sim, struct sim_timer *timer) {
    struct payer *payer = CONTAINER_OF(timer, struct payer, timer);
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (!router->host.up || router->host.paused) {
        go(payer, payer->step, POLL_US);
        return;
    }
    if (payer->step == AUDIT)
        send_audit(payer, router);
    else if (payer->step == COUNT)
        send_count(payer, router);
    else
        send_to_holds(payer, router);
    sim_router_settle(router);
}

/* ---- life ---- */

struct payer *payer_new(struct sim *sim) {
    struct payer *payer = MEMORY_NEW(struct payer);
    payer->sim = sim;
    payer->timer.fire = act;
    payer->recent_holds = lease_recent_holds_new();
    payer->of_ledger = sim_chance(sim, 700);
    payer->of_limit = sim_chance(sim, 400);
    go(payer, RESERVE, prng_below(&sim->prng, TTL_US / 2));
    return payer;
}

bool payer_is_done(const struct payer *payer) {
    return payer->step == DONE;
}

void payer_free(struct payer *payer) {
    lease_recent_holds_free(payer->recent_holds);
    memory_free(payer);
}
