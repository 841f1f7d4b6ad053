/* A few clients saturate the nodes with transfers, and then thirty times as many send theirs. Two
 * transfers seldom share an account, so only the queues stand in their way. Each one also inserts a
 * row, by which the end of the run tells whether it took effect. */
#include "tests/sim/clients/overload.h"

#include <inttypes.h>
#include <stdio.h>

#include "router/metrics.h"
#include "tests/sim/clients/flood.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/rules/rules.h"
#include "txn/number.h"

#define FEW_CLIENTS 32U
#define MANY_CLIENTS (30U * FEW_CLIENTS)
#define ACCOUNTS (SERIAL_KEYS * 1000U)
#define WARM_UP_US 500000U
#define MEASURE_US SIM_SECOND_US
#define RETRY_US 50000U
#define WAVE_US 400000U /* for large groups, all clients send together so often */
#define NAME_BYTES 16U

#define RULE_RATE "overload does not lower the rate"
#define RULE_EXPIRY "overload lets no lock expire"
#define RULE_ONCE "an overloaded cluster applies what it acknowledges, once"

struct transfer {
    uint32_t from, to;
    bool guarded; /* so it joins no group */
    bool open;    /* an attempt may have changed something, for all that its client knows */
    bool done, seen;
};

struct client {
    struct sim_timer timer;
    struct run *run;
    uint32_t transfer;
    bool busy;
};

struct run {
    struct sim *sim;
    struct client clients[MANY_CLIENTS];
    struct transfer *transfers;
    uint32_t transfer_count, transfer_cap;
    uint32_t guarded_per_mille, busy_clients;
    uint64_t patience_us, done;
    bool stopping;
    /* ---- the scan at the end ---- */
    struct buf resume;
    bool scanning, scanned;
    int64_t balances[ACCOUNTS];
};

/* The conditions of sim_run_until have no argument of their own. */
static struct run *current;

/* `kind` is 'a' for an account, and 't' for the row of a transfer. */
static struct slice name_in_range_of(char *name, uint32_t account, char kind, uint32_t number) {
    struct slice start = sim_program_key(account % SERIAL_KEYS);
    int len = snprintf(name, NAME_BYTES, "%.2s%c%u", (const char *)start.data, kind, number);
    ASSERT(len > 0 && (size_t)len < NAME_BYTES);
    return slice_make(name, (size_t)len);
}

/* ---- clients ---- */

static void choose_transfer(struct client *client) {
    struct run *run = client->run;
    struct prng *prng = &run->sim->prng;
    uint32_t from = (uint32_t)prng_below(prng, ACCOUNTS);
    MEMORY_RESERVE(run->transfers, run->transfer_cap, run->transfer_count + 1);
    client->transfer = run->transfer_count++;
    run->transfers[client->transfer] =
        (struct transfer){.from = from,
                          .to = (from + 1 + (uint32_t)prng_below(prng, ACCOUNTS - 1)) % ACCOUNTS,
                          .guarded = sim_chance(run->sim, run->guarded_per_mille)};
    run->busy_clients += !client->busy;
    client->busy = true;
}

static void go_on(struct client *client, uint64_t pause_us) {
    struct run *run = client->run;
    if (run->stopping) {
        client->busy = false;
        run->busy_clients--;
        return;
    }
    choose_transfer(client);
    if (run->sim->config.large_groups) pause_us = WAVE_US - run->sim->now_us % WAVE_US;
    sim_timer_start(run->sim, &client->timer, run->sim->now_us + pause_us);
}

/* A client believes "nothing was changed", and goes on with another transfer. */
static void on_answer(void *ctx, const struct router_reply *reply) {
    struct client *client = ctx;
    struct run *run = client->run;
    struct transfer *transfer = &run->transfers[client->transfer];
    uint64_t pause_us = reply->code == ROUTER_BUSY ? reply->retry_after_us : RETRY_US;
    if (reply->code == ROUTER_OK && reply->outcome->result != TXN_DONE)
        sim_broken(run->sim, RULE_ONCE, "transfer %u: %s", client->transfer,
                   txn_result_text(reply->outcome->result));
    transfer->done = reply->code == ROUTER_OK;
    transfer->open |= reply->code == ROUTER_UNKNOWN;
    run->done += transfer->done;
    if (transfer->done || !transfer->open)
        go_on(client, transfer->done ? 0 : pause_us);
    else
        sim_timer_start(run->sim, &client->timer, run->sim->now_us + pause_us);
}

static struct txn_op add_to(char *name, uint32_t account, int64_t delta) {
    return (struct txn_op){.kind = TXN_OP_ADD,
                           .escrow = true,
                           .key = name_in_range_of(name, account, 'a', account),
                           .delta = delta,
                           .minimum = INT64_MIN,
                           .maximum = INT64_MAX};
}

static void send_transfer(struct sim *sim, struct sim_timer *timer) {
    struct client *client = CONTAINER_OF(timer, struct client, timer);
    const struct transfer *transfer = &client->run->transfers[client->transfer];
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (!router->host.up || router->host.paused) {
        on_answer(client, &(struct router_reply){.code = ROUTER_UNAVAILABLE});
        return;
    }
    char names[3][NAME_BYTES];
    struct slice row = name_in_range_of(names[0], transfer->from, 't', client->transfer);
    struct txn_guard guard = {.kind = TXN_GUARD_ABSENT, .key = row};
    struct txn_op ops[] = {{.kind = TXN_OP_INSERT, .key = row},
                           add_to(names[1], transfer->from, -1),
                           add_to(names[2], transfer->to, 1)};
    const struct txn_command command = {.request_id = row,
                                        .guard_count = transfer->guarded,
                                        .guards = &guard,
                                        .op_count = 3,
                                        .ops = ops};
    uint64_t host_us = sim_host_now_us(&router->host);
    const struct router_request write = {
        .op = ROUTER_WRITE, .command = &command, .deadline_us = host_us + client->run->patience_us};
    router_submit_narrowed(router->router, &write, host_us, on_answer, client);
    sim_router_settle(router);
}

/* Returns the transfers that are done in `measure_us`, after a warm-up. */
static uint64_t measure(struct run *run, uint32_t clients, uint64_t measure_us) {
    for (struct client *client = run->clients; client < run->clients + clients; client++) {
        if (client->busy) continue;
        *client = (struct client){.timer.fire = send_transfer, .run = run};
        go_on(client, prng_below(&run->sim->prng, RETRY_US));
    }
    sim_run_us(run->sim, WARM_UP_US);
    uint64_t before = run->done;
    sim_run_us(run->sim, measure_us);
    return run->done - before;
}

/* ---- the end ---- */

static void take_row(struct run *run, const struct range_row *row) {
    int64_t number = 0;
    int64_t balance = 0;
    ASSERT(txn_number_parse(slice_make(row->key.data + 3, row->key.len - 3), &number));
    if (row->key.data[2] == 't') {
        run->transfers[number].seen = true;
        return;
    }
    ASSERT(txn_number_parse(row->value, &balance));
    run->balances[number] = balance;
}

static void on_page(void *ctx, const struct router_reply *reply) {
    struct run *run = ctx;
    run->scanning = false;
    if (reply->code != ROUTER_OK) return;
    for (uint32_t i = 0; i < reply->row_count; i++)
        take_row(run, &reply->rows[i]);
    run->scanned = !reply->more;
    if (reply->more) buf_assign(&run->resume, reply->resume);
}

static bool has_read_all(struct sim *sim) {
    struct sim_router *router = sim->routers;
    if (current->scanning || current->scanned) return current->scanned;
    const struct router_request scan = {.op = ROUTER_SCAN,
                                        .start = slice_from_buf(&current->resume)};
    current->scanning = true;
    router_submit_narrowed(router->router, &scan, sim_host_now_us(&router->host), on_page, current);
    sim_router_settle(router);
    return false;
}

static bool all_are_decided(struct sim *sim) {
    return current->busy_clients == 0;
}

static void judge_rows(struct run *run) {
    for (uint32_t i = 0; i < run->transfer_count; i++) {
        const struct transfer *transfer = &run->transfers[i];
        if (transfer->seen != transfer->done)
            sim_broken(run->sim, RULE_ONCE, "transfer %u is %s", i,
                       transfer->done ? "lost" : "there, although it changed nothing");
        run->balances[transfer->from] += transfer->done;
        run->balances[transfer->to] -= transfer->done;
    }
    for (uint32_t i = 0; i < ACCOUNTS; i++)
        if (run->balances[i] != 0)
            sim_broken(run->sim, RULE_ONCE, "account %u is off by %" PRId64, i, run->balances[i]);
}

static void load_without_faults(struct run *run) {
    int64_t recovered = atomic_load(&metric_router_transactions_recovered_total.value);
    uint64_t few = measure(run, FEW_CLIENTS, MEASURE_US);
    uint64_t many = measure(run, MANY_CLIENTS, UINT64_C(3) * MEASURE_US) / 3;
    sim_note(run->sim, "%" PRIu64 " transfers a second, and %" PRIu64 " under overload", few, many);
    if (few == 0 || 10 * many < 7 * few)
        sim_broken(run->sim, RULE_RATE, "%" PRIu64 " a second fell to %" PRIu64, few, many);
    recovered = atomic_load(&metric_router_transactions_recovered_total.value) - recovered;
    if (recovered > 0) sim_broken(run->sim, RULE_EXPIRY, "%" PRId64 " were recovered", recovered);
}

static void load_with_faults(struct run *run) {
    sim_nemesis_start(run->sim);
    sim_note(run->sim, "%" PRIu64 " transfers under overload",
             measure(run, MANY_CLIENTS, run->sim->options.hurt_us / 2));
    sim_nemesis_heal(run->sim, 0);
}

uint64_t sim_overload_run(struct sim *sim) {
    struct run *run = current = MEMORY_NEW(struct run);
    run->sim = sim;
    run->guarded_per_mille = (uint32_t)prng_between(&sim->prng, 500, 1000);
    if (sim->config.large_groups) run->guarded_per_mille /= 50;
    run->patience_us = prng_between(&sim->prng, SIM_SECOND_US, UINT64_C(5) * SIM_SECOND_US);
    sim_run_until(sim, sim_rules_led, "ranges get leaders");
    sim_orphans_start(sim);
    if (sim->options.seed % 4 == 0) sim_flood_run(sim);
    if (sim->config.faultless)
        load_without_faults(run);
    else
        load_with_faults(run);
    run->stopping = true;
    sim_run_until(sim, all_are_decided, "with everybody healthy every request comes to an end");
    sim_run_until(sim, has_read_all, "everything can be read in the end");
    judge_rows(run);
    sim_run_until(sim, sim_rules_unlocked, "no lock is left");
    uint64_t done = run->done;
    buf_done(&run->resume);
    memory_free(run->transfers);
    memory_free(run);
    current = NULL;
    return done;
}
