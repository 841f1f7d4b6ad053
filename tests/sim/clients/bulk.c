/* One write that takes the links many election time-outs, and then a crowd of smaller ones that
 * take as long together. Nothing else is hurt. */
#include "tests/sim/clients/bulk.h"

#include <inttypes.h>

#include "range/metrics.h"
#include "range/worker/worker.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/machines/links.h"
#include "tests/sim/rules/rules.h"

#define VALUE_BYTES (64U << 10)
#define LARGE_VALUES 24U
#define CROWD 8U
#define ROUNDS 4U /* of small writes beside the large one */

struct run {
    struct sim *sim;
    uint32_t begun, done;
    uint64_t bytes;
    uint8_t value[VALUE_BYTES];
};

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct run *run = ctx;
    if (reply->code != ROUTER_OK || reply->outcome->result != TXN_DONE)
        sim_broken(run->sim, "a slow link fails no write", "code %d", (int)reply->code);
    run->done++;
}

/* Writes `count` values into the range of one of the programs' keys. */
static void write_values(struct run *run, uint32_t key, uint32_t count, size_t value_bytes) {
    struct sim_router *router = &run->sim->routers[value_bytes == VALUE_BYTES];
    struct slice start = sim_program_key(key);
    uint8_t names[LARGE_VALUES][4];
    struct txn_op ops[LARGE_VALUES];
    for (uint32_t i = 0; i < count; i++) {
        memcpy(names[i], start.data, 2);
        names[i][2] = (uint8_t)('A' + run->begun);
        names[i][3] = (uint8_t)('A' + i);
        ops[i] = (struct txn_op){.kind = TXN_OP_PUT,
                                 .key = slice_make(names[i], sizeof(names[i])),
                                 .value = slice_make(run->value, value_bytes)};
    }
    const struct txn_command command = {.request_id = ops[0].key, .op_count = count, .ops = ops};
    uint64_t host_us = sim_host_now_us(&router->host);
    const struct router_request write = {.op = ROUTER_WRITE,
                                         .command = &command,
                                         .deadline_us = host_us + UINT64_C(10) * SIM_SECOND_US};
    run->begun++;
    run->bytes += count * value_bytes;
    router_submit_narrowed(router->router, &write, host_us, on_answer, run);
    sim_router_settle(router);
}

static void await_writes(struct run *run) {
    while (run->done < run->begun)
        sim_run_us(run->sim, SIM_TICK_US); /* each has a deadline */
}

static uint64_t sum_of_terms(struct sim *sim) {
    uint64_t sum = 0;
    SIM_EACH_RANGE(sim, slot, range_id) {
        for (uint32_t i = 0; i < sim->config.nodes; i++)
            sum += raft_term(sim_replica_on(&sim->nodes[i], range_id)->raft);
    }
    return sum;
}

/* The small writes go to every other range, while the large one is on its way to the followers. */
static void write_small_beside_large(struct run *run, uint64_t bytes_per_s) {
    struct sim *sim = run->sim;
    write_values(run, 0, LARGE_VALUES, VALUE_BYTES);
    uint64_t copy_us = (uint64_t)LARGE_VALUES * VALUE_BYTES * SIM_SECOND_US / bytes_per_s;
    sim_run_us(sim, copy_us + SIM_TICK_US);
    int64_t refused = atomic_load(&metric_range_refused_busy_total.value);
    /* The leader needs twice that time for two followers. */
    for (uint32_t round = 1; round <= ROUNDS; round++) {
        for (uint32_t key = 1; key < SERIAL_KEYS; key++)
            write_values(run, key, 1, 1);
        sim_run_us(sim, 2 * copy_us / ROUNDS);
        bool late = run->begun - run->done > 1 + 2 * SERIAL_KEYS / sim->config.nodes;
        if (late || atomic_load(&metric_range_refused_busy_total.value) != refused)
            sim_broken(sim, "a large write holds up no other range", "in round %u", round);
    }
    await_writes(run);
}

uint64_t sim_bulk_run(struct sim *sim) {
    struct run *run = MEMORY_NEW(struct run);
    uint64_t bytes_per_s = prng_between(&sim->prng, 4000000, 12500000);
    run->sim = sim;
    sim_run_until(sim, sim_rules_led, "ranges get leaders");
    sim_run_us(sim, UINT64_C(3) * SIM_SECOND_US); /* nodes hear of the cluster version */
    for (uint32_t key = 0; key < SERIAL_KEYS; key++)
        write_values(run, key, 1, 1);
    write_values(run, 0, 1, VALUE_BYTES); /* the router of the large write finds its leader */
    await_writes(run);
    run->bytes = 0;
    sim_links_set_speed(sim, bytes_per_s);
    uint64_t terms = sum_of_terms(sim);
    uint64_t sent = sim_links_bytes_sent(sim);
    write_small_beside_large(run, bytes_per_s);
    for (uint32_t i = 0; i < CROWD; i++)
        write_values(run, i % SERIAL_KEYS, 1, VALUE_BYTES);
    await_writes(run);
    sim_run_until(sim, sim_rules_converged, "replicas catch up");
    if (sum_of_terms(sim) != terms)
        sim_broken(sim, "legal requests depose no leader", "at %" PRIu64 " bytes a second",
                   bytes_per_s);
    sent = sim_links_bytes_sent(sim) - sent;
    /* Once to the leader, perhaps to a follower before, and once to each of two followers. */
    if (sent > run->bytes * 4)
        sim_broken(sim, "a slow link makes nobody send a write again",
                   "%" PRIu64 " bytes were sent for %" PRIu64, sent, run->bytes);
    sim_rules_compare_content(sim);
    uint64_t done = run->done;
    memory_free(run);
    return done;
}
