/* A holder keeps the fee's key locked for seconds, while a crowd of writes needs it. A bystander
 * meanwhile writes and locks their other keys. Then the holder ends its lock, or dies.
 *
 * Any 24 consecutive seeds combine each kind of holder with each form of write and both ends. */
#include "tests/sim/clients/waiting.h"

#include <inttypes.h>
#include <stdio.h>

#include "range/metrics.h"
#include "router/metrics.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/rules/rules.h"
#include "txn/number.h"

#define CROWD 200U
#define STEP_US 100000U
#define SETTLE_STEPS 40U
#define QUIET_STEPS 20U
#define CROWD_PATIENCE_US (UINT64_C(60) * SIM_SECOND_US)
#define ATTEMPTS_MAX 3U /* on average */
#define NAME_BYTES 16U

#define RULE_SLEEP "a blocked write sleeps"
#define RULE_OTHERS "a blocked write holds up no other key"
#define RULE_DONE "a blocked write is done in its turn, once"
#define RULE_ATTEMPTS "a blocked write takes three attempts on average"

enum holder { HOLDER_FOR_UPDATE, HOLDER_OLDER, HOLDER_YOUNGER, HOLDERS };
enum form { FORM_ONE_RANGE, FORM_ESCROWS, FORM_SUMS, FORM_ALONE, FORMS };
enum key { KEY_SHOP, KEY_FEE, KEY_ROWS, KEY_NEVER_LOCKED }; /* each begins a range */

/* The conditions of sim_run_until have no argument of their own. */
static struct run {
    struct sim *sim;
    enum holder holder;
    enum form form;
    uint32_t open, waiting; /* of the holder and the bystander; of the crowd */
} run;

static void submit(uint32_t via, struct router_request request, uint64_t patience_us,
                   router_done_fn *done) {
    struct sim_router *router = &run.sim->routers[via % SIM_ROUTERS];
    const uint64_t host_us = sim_host_now_us(&router->host);
    request.deadline_us = host_us + patience_us;
    router_submit_narrowed(router->router, &request, host_us, done, NULL);
    sim_router_settle(router);
}

static struct slice name_beside(char *name, enum key key, uint32_t number) {
    int len =
        snprintf(name, NAME_BYTES, "%.2s/%u", (const char *)sim_program_key(key).data, number);
    ASSERT(len > 0 && (size_t)len < NAME_BYTES);
    return slice_make(name, (size_t)len);
}

static struct txn_op add_to(struct slice key, int64_t delta, bool escrow) {
    return (struct txn_op){
        .kind = TXN_OP_ADD, .escrow = escrow, .key = key, .delta = delta, .maximum = INT64_MAX};
}

static void expect_served(const struct router_reply *reply, const char *rule) {
    if (reply->code != ROUTER_OK)
        sim_broken(run.sim, rule, "%.*s", (int)reply->text.len, (const char *)reply->text.data);
}

static uint64_t count_of(struct metric *counter) {
    return (uint64_t)atomic_load(&counter->value);
}

/* ---- the holder and the bystander ---- */

static void on_served(void *ctx, const struct router_reply *reply) {
    run.open--;
    expect_served(reply, RULE_OTHERS);
}

static void on_acquired(void *ctx, const struct router_reply *reply) {
    on_served(ctx, reply);
    if (reply->rows->version != RANGE_CLAIM_HELD) sim_broken(run.sim, RULE_OTHERS, "it is claimed");
}

static bool all_are_served(struct sim *sim) {
    return run.open == 0;
}

static void send_command(uint32_t via, const struct txn_command *command) {
    run.open++;
    submit(via, (struct router_request){.op = ROUTER_WRITE, .command = command}, SIM_SECOND_US,
           on_served);
}

static void send_claim(enum key which, enum range_claim_action action) {
    const struct slice key = sim_program_key(which);
    const struct range_claim claim = {
        .action = action, .age = 1 + which, .request_id = SLICE_LITERAL("job")};
    run.open++;
    submit(0,
           (struct router_request){.op = ROUTER_GET, .claim = &claim, .key_count = 1, .keys = &key},
           SIM_SECOND_US, action == RANGE_CLAIM_ACQUIRE ? on_acquired : on_served);
}

/* A transaction's other part never comes, so it ends with a roll-back. */
static void act_as_holder(enum range_claim_action action, enum txn_phase phase) {
    if (run.holder == HOLDER_FOR_UPDATE) {
        send_claim(KEY_FEE, action);
        return;
    }
    struct txn_op op = add_to(sim_program_key(KEY_FEE), CROWD, false);
    struct txn_part part = {.phase = phase,
                            .id = {{1}},
                            .age = run.holder == HOLDER_OLDER ? 1 : txn_age(TXN_PRIORITY_LOW, 0),
                            .anchor = op.key,
                            .key = op.key};
    struct buf others = {0};
    if (phase == TXN_PREWRITE) {
        encode_bytes(&others, sim_program_key(KEY_NEVER_LOCKED));
        part.other_count = 1;
        part.others = slice_from_buf(&others);
    }
    send_command(0, &(struct txn_command){.part = &part, .op_count = part.other_count, .ops = &op});
    buf_done(&others);
}

static void write_beside(uint32_t via) {
    char name[NAME_BYTES];
    struct txn_op ops[] = {add_to(sim_program_key(KEY_SHOP), 0, false),
                           add_to(name_beside(name, KEY_FEE, 0), 0, false)};
    send_command(via, &(struct txn_command){.op_count = 1, .ops = &ops[0]});
    send_command(via, &(struct txn_command){.op_count = 1, .ops = &ops[1]});
}

static void hold_on(void) {
    act_as_holder(RANGE_CLAIM_RENEW, TXN_HEARTBEAT);
    sim_run_us(run.sim, STEP_US);
}

/* ---- the crowd ---- */

static void on_paid(void *ctx, const struct router_reply *reply) {
    run.waiting--;
    expect_served(reply, RULE_DONE);
}

static void pay(uint32_t number) {
    char name[NAME_BYTES];
    const struct slice row = name_beside(name, KEY_ROWS, number);
    struct txn_guard guard = {.kind = TXN_GUARD_ABSENT, .key = row};
    struct txn_op ops[] = {add_to(sim_program_key(KEY_FEE), 1, run.form != FORM_SUMS),
                           add_to(sim_program_key(KEY_SHOP), 1, true),
                           {.kind = TXN_OP_INSERT, .key = row}};
    const struct txn_command command = {.request_id = row,
                                        .guard_count = run.form == FORM_ALONE,
                                        .guards = &guard,
                                        .op_count = run.form == FORM_ONE_RANGE ? 1 : 3,
                                        .ops = ops};
    run.waiting++;
    submit(number, (struct router_request){.op = ROUTER_WRITE, .command = &command},
           CROWD_PATIENCE_US, on_paid);
}

static bool all_have_paid(struct sim *sim) {
    return run.waiting == 0;
}

/* The requests are the holder's, the bystander's, and those of a line at each router. */
static void watch_them_sleep(void) {
    uint64_t attempts = count_of(&metric_router_transactions_total);
    uint64_t requests = count_of(&metric_range_requests_total);
    for (uint32_t step = 0; step < QUIET_STEPS; step++) {
        write_beside(step);
        hold_on();
    }
    attempts = count_of(&metric_router_transactions_total) - attempts;
    requests = count_of(&metric_range_requests_total) - requests;
    if (run.waiting < CROWD) sim_broken(run.sim, RULE_DONE, "one has passed the lock");
    if (attempts > 0 || requests > 15 * QUIET_STEPS)
        sim_broken(run.sim, RULE_SLEEP, "%" PRIu64 " attempts and %" PRIu64 " requests", attempts,
                   requests);
    send_claim(KEY_SHOP, RANGE_CLAIM_ACQUIRE);
    sim_run_until(run.sim, all_are_served, RULE_OTHERS);
    send_claim(KEY_SHOP, RANGE_CLAIM_RELEASE);
    hold_on();
}

static void on_fee(void *ctx, const struct router_reply *reply) {
    int64_t fee = 0;
    on_served(ctx, reply);
    if (!txn_number_parse(reply->rows->value, &fee) || fee != CROWD)
        sim_broken(run.sim, RULE_DONE, "the fee is %" PRId64, fee);
}

static void read_keys(uint32_t via, router_done_fn *done) {
    const struct slice keys[] = {sim_program_key(KEY_FEE), sim_program_key(KEY_SHOP),
                                 sim_program_key(KEY_ROWS)};
    run.open++;
    submit(via, (struct router_request){.op = ROUTER_GET, .key_count = 3, .keys = keys},
           CROWD_PATIENCE_US, done);
    sim_run_until(run.sim, all_are_served, RULE_OTHERS);
}

static bool routers_know_version(struct sim *sim) {
    for (uint32_t i = 0; i < SIM_ROUTERS; i++)
        if (router_cluster_version(sim->routers[i].router) != CLUSTER_VERSION_NEWEST) return false;
    return true;
}

uint64_t sim_waiting_run(struct sim *sim) {
    const uint64_t seed = sim->options.seed;
    const bool holder_dies = seed / HOLDERS / FORMS % 2;
    run = (struct run){sim, (enum holder)(seed % HOLDERS), (enum form)(seed / HOLDERS % FORMS)};
    sim_run_until(sim, sim_rules_led, "ranges get leaders");
    do {
        sim_run_us(sim, SIM_SECOND_US);
        for (uint32_t via = 0; via < SIM_ROUTERS; via++)
            read_keys(via, on_served);
    } while (!routers_know_version(sim));
    act_as_holder(RANGE_CLAIM_ACQUIRE, TXN_PREWRITE);
    sim_run_until(sim, all_are_served, RULE_OTHERS);
    uint64_t attempts = count_of(&metric_router_transactions_total);
    for (uint32_t number = 0; number < CROWD; number++)
        pay(number);
    for (uint32_t step = 0; step < SETTLE_STEPS; step++)
        hold_on();
    watch_them_sleep();
    if (!holder_dies) act_as_holder(RANGE_CLAIM_RELEASE, TXN_FINISH);
    sim_run_until(sim, all_have_paid, RULE_DONE);
    attempts = count_of(&metric_router_transactions_total) - attempts;
    sim_note(sim, "%u writes took %" PRIu64 " attempts across ranges", CROWD, attempts);
    if (attempts > ATTEMPTS_MAX * CROWD) sim_broken(sim, RULE_ATTEMPTS, "%" PRIu64, attempts);
    read_keys(0, on_fee);
    sim_run_until(sim, sim_rules_unlocked, "no lock is left");
    return CROWD;
}
