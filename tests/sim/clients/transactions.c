/* The transactions live with their clients, as those of the C library do, and go through one router
 * or another. Now and then a commit is held up on its way, and its client hears UNKNOWN at once: so
 * the question for its status races with it.
 *
 *   the history is strictly serializable; under snapshot isolation it has no anomaly below G2
 *   every unknown outcome is settled, and what was told then is true */
#include "tests/sim/clients/transactions.h"

#include "bench/append.h"

#define CLIENTS 5u
#define PREFIX "txn" /* behind what other clients scan */
#define RETRY_US 20000u

struct txn_client {
    struct sim *sim;
    struct sim_timer timer, late_timer;
    struct bench_append_client *client;
    struct buf late; /* an encoded command that is held up */
};

struct sim_transactions {
    struct bench_append append;
    struct txn_client clients[CLIENTS];
    uint64_t think_us;
};

/* The request's deadline is on the simulation's clock. */
static void route(struct sim *sim, struct router_request request, router_done_fn *done, void *ctx) {
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (!router->host.up || router->host.paused) {
        const struct router_reply reply = {.code = ROUTER_UNAVAILABLE};
        done(ctx, &reply);
        return;
    }
    uint64_t host_us = sim_host_now_us(&router->host);
    request.deadline_us = sim_deadline_us(router, request.deadline_us - sim->now_us);
    router_submit_narrowed(router->router, &request, host_us, done, ctx);
    sim_router_settle(router);
}

static void on_late_done(void *ctx, const struct router_reply *reply) {
    struct sim *sim = ctx;
    sim->errands--;
}

static void send_late(struct sim *sim, struct sim_timer *timer) {
    struct txn_client *client = CONTAINER_OF(timer, struct txn_client, late_timer);
    struct arena arena = {0};
    struct txn_command command;
    ASSERT(txn_command_decode(slice_from_buf(&client->late), &arena, &command) == STATUS_OK);
    const struct router_request request = {
        .op = ROUTER_WRITE, .command = &command, .deadline_us = sim->now_us + SIM_SECOND_US};
    route(sim, request, on_late_done, sim);
    buf_clear(&client->late);
    arena_done(&arena);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct txn_client *client = ctx;
    struct sim *sim = client->sim;
    const struct router_reply unknown = {.code = ROUTER_UNKNOWN};
    if (request->op != ROUTER_WRITE || client->late.len > 0 || !sim_chance(sim, 150)) {
        route(sim, *request, done, done_ctx);
        return;
    }
    txn_command_encode(&client->late, request->command);
    sim->errands++;
    sim_timer_start(sim, &client->late_timer, sim->now_us + prng_below(&sim->prng, 2 * RETRY_US));
    done(done_ctx, &unknown);
}

static uint64_t now_us(void *ctx) {
    const struct txn_client *client = ctx;
    return client->sim->now_us;
}

static void wake(void *ctx, bool failed) {
    struct txn_client *client = ctx;
    struct sim *sim = client->sim;
    uint64_t pause_us = failed ? RETRY_US : sim_chance(sim, 500) ? sim->transactions->think_us : 10;
    sim_trace(sim, UINT64_C(18) << 40 | failed, SLICE_EMPTY);
    sim_timer_start(sim, &client->timer, sim->now_us + sim_around(sim, pause_us));
}

static void act(struct sim *sim, struct sim_timer *timer) {
    struct txn_client *client = CONTAINER_OF(timer, struct txn_client, timer);
    const struct router_port port = {.ctx = client, .submit = submit, .now_us = now_us};
    sim->transactions->append.call_timeout_us = prng_between(&sim->prng, 10000, 2000000);
    bench_append_turn(client->client, &port, sim->now_us);
}

void sim_transactions_start(struct sim *sim) {
    if (!sim->config.transactions) return;
    struct sim_transactions *all = MEMORY_NEW(struct sim_transactions);
    sim->transactions = all;
    all->think_us = prng_between(&sim->prng, 2000, 30000);
    all->append = (struct bench_append){
        .prefix = PREFIX, .snapshot_isolation = sim->options.seed % 5 == 0, .wake = wake};
    prng_init(&all->append.prng, prng_next(&sim->prng));
    for (uint32_t i = 0; i < CLIENTS; i++) {
        struct txn_client *client = &all->clients[i];
        client->sim = sim;
        client->timer.fire = act;
        client->late_timer.fire = send_late;
        client->client = bench_append_client_new(&all->append, i, client);
        sim_timer_start(sim, &client->timer, sim->now_us + sim_around(sim, SIM_SECOND_US));
    }
}

void sim_transactions_free(struct sim *sim) {
    if (!sim->transactions) return;
    for (uint32_t i = 0; i < CLIENTS; i++) {
        bench_append_client_free(sim->transactions->clients[i].client);
        buf_done(&sim->transactions->clients[i].late);
    }
    bench_append_done(&sim->transactions->append);
    memory_free(sim->transactions);
}

void sim_transactions_cut(struct sim *sim, struct buf *out) {
    buf_printf(out, PREFIX "/%u", (unsigned)prng_between(&sim->prng, 1, BENCH_APPEND_SLOTS - 1));
}

void sim_transactions_finish(struct sim *sim) {
    if (sim->transactions) sim->transactions->append.phase = BENCH_APPEND_RESTS;
}

bool sim_transactions_idle(const struct sim *sim) {
    for (uint32_t i = 0; sim->transactions && i < CLIENTS; i++)
        if (!bench_append_idle(sim->transactions->clients[i].client)) return false;
    return true;
}

void sim_transactions_verify_begin(struct sim *sim) {
    if (!sim->transactions) return;
    const struct bench_append *append = &sim->transactions->append;
    sim->life.txns_committed = append->committed;
    sim->life.txns_in_conflict = append->conflicts;
    sim->life.txns_settled = append->settled;
    sim->transactions->append.phase = BENCH_APPEND_VERIFIES;
    sim->transactions->think_us = 10;
    for (uint32_t i = 0; i < CLIENTS; i++)
        wake(&sim->transactions->clients[i], false);
}

void sim_transactions_judge(struct sim *sim) {
    if (!sim->transactions) return;
    const struct bench_append *append = &sim->transactions->append;
    struct buf report = {0};
    if (append->complaint.len > 0)
        sim_broken(sim, "what clients ask is valid", "%.*s", (int)append->complaint.len,
                   (const char *)append->complaint.data);
    enum bench_anomaly anomaly = bench_history_check(&append->history, &report);
    if (anomaly && !(append->snapshot_isolation && anomaly >= BENCH_ANOMALY_G2))
        sim_broken(sim, "transactions are isolated", "%.*s", (int)report.len,
                   (const char *)report.data);
    sim->life.write_skews = anomaly == BENCH_ANOMALY_G2;
    buf_done(&report);
}
