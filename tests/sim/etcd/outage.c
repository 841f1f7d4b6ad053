/* Each buyer holds one seat of a counter of its own, and confirms the hold together with a ticket.
 * The power fails when some confirmations have been acknowledged: holds are then open, half
 * reserved, half confirmed and confirmed. Nobody repeats a request afterwards. */
#include "tests/sim/etcd/outage.h"

#include <inttypes.h>
#include <stdio.h>

#include "tests/sim/etcd/tenant.h"

#define BUYERS 12U
#define TTL_MS 5000U
#define SALE_US 100000U /* buyers arrive within this time, unless the sale is slow */
#define HOUR_MS UINT64_C(3600000)

#define RULE_OUTAGE "a confirmed hold outlasts any outage"

struct buyer {
    struct sim_timer timer;
    struct sale *sale;
    struct sim_router *router;
    char seat_key[16], ticket_key[16];
    bool confirmed; /* it was told so */
};

struct sale {
    struct sim *sim;
    struct buyer buyers[BUYERS];
    uint32_t confirmations_left; /* until the last range stands still */
    bool asking, answered;       /* after the outage */
};

static struct sim_host *leader_of_holds(const struct buyer *buyer) {
    uint64_t range_id, node_id;
    if (!router_locate(buyer->router->router, SLICE_LITERAL("\xff"), &range_id, &node_id))
        return NULL;
    struct sim_node *leader = sim_rules_leader(buyer->sale->sim, range_id);
    return leader ? &leader->host : NULL;
}

/* ---- before the outage ---- */

static void on_confirmed(void *ctx, const struct lease_reply *reply) {
    struct buyer *buyer = ctx;
    struct sale *sale = buyer->sale;
    buyer->confirmed = reply->code == ROUTER_OK && reply->result == LEASE_DONE;
    if (!buyer->confirmed || sale->confirmations_left == 0 || --sale->confirmations_left > 0)
        return;
    struct sim_host *leader = leader_of_holds(buyer);
    if (leader) sim_host_pause(leader, true); /* so that its locks stay */
}

static void send(struct buyer *buyer, struct lease_request request, struct txn_op op,
                 lease_done_fn *done) {
    const struct lease_env env = tenant_env(buyer->router);
    const struct txn_command command = {
        .request_id = sim_chance(buyer->sale->sim, 700) ? op.key : SLICE_EMPTY,
        .op_count = 1,
        .ops = &op};
    request.command = &command;
    lease_submit(&env, &request, done, buyer);
}

static void on_reserved(void *ctx, const struct lease_reply *reply) {
    struct buyer *buyer = ctx;
    if (reply->code != ROUTER_OK || sim_chance(buyer->sale->sim, 200)) return;
    const struct txn_op ticket = {.kind = TXN_OP_INSERT, .key = slice_from_text(buyer->ticket_key)};
    send(buyer, (struct lease_request){.op = LEASE_HOLD_CONFIRM, .id = reply->lease.id}, ticket,
         on_confirmed);
}

static void reserve(struct sim *sim, struct sim_timer *timer) {
    struct buyer *buyer = CONTAINER_OF(timer, struct buyer, timer);
    if (!buyer->router->host.up) return;
    const struct txn_op seat = {
        .kind = TXN_OP_ADD, .key = slice_from_text(buyer->seat_key), .delta = 1, .maximum = 1};
    send(buyer, (struct lease_request){.op = LEASE_HOLD_RESERVE, .ttl_ms = TTL_MS}, seat,
         on_reserved);
    sim_router_settle(buyer->router);
}

static void sell(struct sale *sale) {
    struct sim *sim = sale->sim;
    sale->confirmations_left = (uint32_t)prng_between(&sim->prng, 1, BUYERS / 2);
    /* In a slow sale, no other buyer's lock on a seat holds up the collectors afterwards. */
    uint64_t sale_us = sale->confirmations_left % 2 ? 20 * SALE_US : SALE_US;
    for (uint32_t i = 0; i < BUYERS; i++) {
        struct buyer *buyer = &sale->buyers[i];
        *buyer = (struct buyer){
            .timer.fire = reserve, .sale = sale, .router = &sim->routers[i % SIM_ROUTERS]};
        (void)snprintf(buyer->seat_key, sizeof(buyer->seat_key), "!seat%u", i); /* both fit */
        (void)snprintf(buyer->ticket_key, sizeof(buyer->ticket_key), "!ticket%u", i);
        sim_timer_start(sim, &buyer->timer, sim->now_us + prng_below(&sim->prng, sale_us));
    }
    for (uint32_t ms = 0; ms < TTL_MS && sale->confirmations_left > 0; ms++)
        sim_run_us(sim, 1000);
    sim_run_us(sim, prng_below(&sim->prng, SALE_US));
    for (uint32_t i = 0; i < BUYERS; i++)
        sim_timer_stop(sim, &sale->buyers[i].timer);
}

/* The routers come back last, so that their collectors meet the locks and the new day at once. */
static void lose_power(struct sim *sim) {
    uint32_t machines = sim->config.nodes + sim->config.members;
    for (uint32_t i = 0; i < sim->host_count; i++)
        if (sim->hosts[i]->up)
            sim_host_stop(sim->hosts[i], i < machines ? SIM_END_CRASH : SIM_END_KILL);
    uint64_t outage_ms = (TXN_REQUEST_WINDOW_MS + HOUR_MS) << prng_below(&sim->prng, 8);
    sim->night_ms += outage_ms;
    sim_note(sim, "%" PRIu64 " hours pass", outage_ms / HOUR_MS);
    for (uint32_t i = 0; i < machines; i++)
        sim_host_start(sim->hosts[i]);
    sim_run_until(sim, sim_rules_led, "what was switched off goes on");
    sim_run_until(sim, sim_rules_wall_believed, "right clocks are believed, however late it is");
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        sim_host_start(&sim->routers[i].host);
        sim_router_settle(&sim->routers[i]);
    }
}

/* ---- after it ---- */

static void on_listed(void *ctx, const struct lease_reply *reply) {
    struct sale *sale = ctx;
    sale->asking = false;
    sale->answered = reply->code == ROUTER_OK && reply->count == 0;
}

static void list_holds(struct sale *sale, struct sim_router *router) {
    const struct lease_env env = tenant_env(router);
    lease_submit(&env, &(struct lease_request){.op = LEASE_HOLD_LIST}, on_listed, sale);
}

static void on_counted(void *ctx, const struct router_reply *reply) {
    struct sale *sale = ctx;
    sale->asking = false;
    sale->answered = reply->code == ROUTER_OK && reply->row_count == 2 * BUYERS;
    for (uint32_t i = 0; sale->answered && i < BUYERS; i++) {
        bool has_seat = slice_equal(reply->rows[i].value, SLICE_LITERAL("1"));
        bool has_ticket = reply->rows[BUYERS + i].version > 0;
        if (has_seat != has_ticket || (sale->buyers[i].confirmed && !has_ticket))
            sim_broken(sale->sim, RULE_OUTAGE, "buyer %u: acknowledged %d, seat %d, ticket %d", i,
                       sale->buyers[i].confirmed, has_seat, has_ticket);
    }
}

static void count_seats(struct sale *sale, struct sim_router *router) {
    struct slice keys[2 * BUYERS];
    for (uint32_t i = 0; i < BUYERS; i++) {
        keys[i] = slice_from_text(sale->buyers[i].seat_key);
        keys[BUYERS + i] = slice_from_text(sale->buyers[i].ticket_key);
    }
    const struct router_request get = {.op = ROUTER_GET,
                                       .key_count = 2 * BUYERS,
                                       .keys = keys,
                                       .deadline_us = sim_deadline_us(router, 5 * SIM_SECOND_US)};
    router_submit_narrowed(router->router, &get, sim_host_now_us(&router->host), on_counted, sale);
}

static void ask_until_answered(struct sale *sale, void (*ask)(struct sale *, struct sim_router *),
                               const char *rule) {
    struct sim *sim = sale->sim;
    uint64_t end_us = sim->now_us + 30 * SIM_SECOND_US;
    for (sale->answered = false; !sale->answered; sim_run_us(sim, SIM_SECOND_US / 4)) {
        if (sim->now_us > end_us) sim_broken(sim, rule, "not within 30 s after the outage");
        if (sale->asking) continue;
        sale->asking = true;
        ask(sale, sim->routers);
        sim_router_settle(sim->routers);
    }
}

void sim_outage_run(struct sim *sim) {
    struct sale sale = {.sim = sim};
    sell(&sale);
    lose_power(sim);
    sim_run_us(sim, 2 * SIM_SECOND_US); /* a reader would resolve the locks */
    ask_until_answered(&sale, list_holds, "leases and holds end");
    ask_until_answered(&sale, count_seats, "everything can be read in the end");
}
