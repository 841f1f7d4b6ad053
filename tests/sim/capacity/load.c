#include "tests/sim/capacity/load.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "bench/limits.h"
#include "range/metrics.h"
#include "router/metrics.h"

#define ROUND_TRIP_US 200U /* between a client and its router */
#define PREPARATIONS_IN_FLIGHT 64U

/* ---- operations ---- */

static void drop_operation(struct capacity_event *event) {
    memory_free(CONTAINER_OF(event, struct capacity_operation, event));
}

static void attempt(struct capacity_event *event) {
    struct capacity_operation *operation = CONTAINER_OF(event, struct capacity_operation, event);
    const struct capacity_workload *workload = operation->load->workload;
    event->to->work.counts[SIM_WORK_CALL]++;
    event->to->has_heard_clients = true;
    if (operation->number < workload->preparations)
        workload->prepare(operation);
    else
        workload->attempt(operation);
}

static void begin_operation(struct capacity_load *load, struct capacity_machine *machine) {
    struct capacity_cluster *cluster = load->cluster;
    struct capacity_operation *operation = MEMORY_NEW(struct capacity_operation);
    const uint32_t accounts = load->workload->accounts;
    const uint32_t from = (uint32_t)prng_below(&cluster->prng, accounts);
    *operation = (struct capacity_operation){
        .event = {.to = machine, .fire = attempt, .drop = drop_operation},
        .load = load,
        .server = &load->servers[machine->index],
        .number = load->begun++,
        .from = from,
        .to = (from + (uint32_t)prng_between(&cluster->prng, 1, accounts - 1)) % accounts,
        .began_us = capacity_now_us(cluster),
        .deadline_us = capacity_now_us(cluster) + load->patience_us};
    load->open++;
    capacity_send(cluster, &operation->event, ROUND_TRIP_US);
}

static void end_operation(struct capacity_operation *operation) {
    struct capacity_load *load = operation->load;
    struct capacity_machine *machine = operation->event.to;
    machine->has_answered_clients = true;
    memory_free(operation);
    if (--load->open < load->in_flight) begin_operation(load, machine);
}

void capacity_operation_done(struct capacity_operation *operation) {
    struct capacity_load *load = operation->load;
    load->done++;
    load->latency_us += capacity_now_us(load->cluster) - operation->began_us;
    end_operation(operation);
}

static void call_again(struct capacity_operation *operation, uint64_t pause_us) {
    operation->event.to->has_answered_clients = true;
    capacity_send(operation->load->cluster, &operation->event, ROUND_TRIP_US + pause_us);
}

void capacity_operation_next_step(struct capacity_operation *operation) {
    operation->step++;
    operation->failures = 0;
    call_again(operation, 0);
}

void capacity_operation_failed(struct capacity_operation *operation, enum router_code code,
                               uint32_t retry_after_us) {
    struct capacity_cluster *cluster = operation->load->cluster;
    ASSERT(code != ROUTER_INVALID && code != ROUTER_DENIED);
    const uint64_t most_us = code == ROUTER_BUSY ? BENCH_BUSY_BACKOFF_MAX_US : BENCH_BACKOFF_MAX_US;
    uint64_t pause_us = (uint64_t)BENCH_BACKOFF_MIN_US << min_u64(operation->failures++, 16);
    pause_us = min_u64(pause_us, most_us);
    pause_us = max_u64(prng_between(&cluster->prng, pause_us / 2, pause_us), retry_after_us);
    if (capacity_now_us(cluster) + pause_us < operation->deadline_us) {
        call_again(operation, pause_us);
        return;
    }
    operation->load->given_up++;
    end_operation(operation);
}

/* ---- loops ---- */

static void begin_at_next_router(struct capacity_load *load) {
    struct capacity_cluster *cluster = load->cluster;
    begin_operation(load, &cluster->machines[load->begun % cluster->config.routers]);
}

void capacity_load_keep_in_flight(struct capacity_load *load, uint32_t in_flight) {
    load->in_flight = in_flight;
    while (load->open < in_flight)
        begin_at_next_router(load);
}

static void await_arrival(struct capacity_load *load) {
    const uint64_t pause_us =
        prng_between(&load->cluster->prng, 0, 2 * CAPACITY_SECOND_US / load->per_s);
    capacity_send(load->cluster, &load->arrival, pause_us);
}

static void arrive(struct capacity_event *event) {
    struct capacity_load *load = CONTAINER_OF(event, struct capacity_load, arrival);
    struct capacity_cluster *cluster = load->cluster;
    begin_operation(load, &cluster->machines[prng_below(&cluster->prng, cluster->config.routers)]);
    await_arrival(load);
}

void capacity_load_offer(struct capacity_load *load, uint64_t per_s) {
    capacity_cancel(load->cluster, &load->arrival);
    load->per_s = per_s;
    if (per_s > 0) await_arrival(load);
}

void capacity_load_drain(struct capacity_load *load) {
    ASSERT_CMP(load->per_s, ==, 0);
    load->in_flight = 0;
    while (load->open > 0)
        capacity_run_us(load->cluster, CAPACITY_SECOND_US / 100);
}

/* ---- figures ---- */

static struct capacity_figures totals(const struct capacity_load *load) {
    struct capacity_figures figures = {
        .begun = load->begun,
        .done = load->workload->is_watched ? load->watched : load->done,
        .given_up = load->given_up,
        .latency_us = load->latency_us,
        .commands = (uint64_t)atomic_load(&metric_range_commands_proposed_total.value),
        .entries = (uint64_t)atomic_load(&metric_range_entries_proposed_total.value),
        .forwards = (uint64_t)atomic_load(&metric_router_forwards_total.value)};
    for (uint32_t i = 0; i < load->cluster->config.nodes; i++)
        figures.frames += load->cluster->machines[i].work.counts[SIM_WORK_FRAME];
    return figures;
}

struct capacity_figures capacity_load_measure(struct capacity_load *load, uint64_t us) {
    struct capacity_cluster *cluster = load->cluster;
    const struct capacity_figures before = totals(load);
    for (uint32_t i = 0; i < cluster->config.nodes; i++)
        cluster->machines[i].used_ns = 0;
    capacity_run_us(cluster, us);
    struct capacity_figures figures = totals(load);
    figures.begun -= before.begun;
    figures.done -= before.done;
    figures.given_up -= before.given_up;
    figures.latency_us -= before.latency_us;
    figures.commands -= before.commands;
    figures.entries -= before.entries;
    figures.frames -= before.frames;
    figures.forwards -= before.forwards;
    for (uint32_t i = 0; i < cluster->config.nodes; i++) {
        const struct capacity_machine *node = &cluster->machines[i];
        const double use = (double)node->used_ns * 1000 / (double)us / node->speed_ppm;
        figures.mean_use += use / cluster->config.nodes;
        if (use > figures.most_use) figures.most_use = use;
    }
    return figures;
}

/* ---- life ---- */

static void prepare(struct capacity_load *load) {
    const uint64_t count = load->workload->preparations;
    while (load->begun < count) {
        while (load->begun < count && load->open < PREPARATIONS_IN_FLIGHT)
            begin_at_next_router(load);
        capacity_load_drain(load);
    }
    ASSERT_CMP(load->done, ==, count);
}

struct capacity_load *capacity_load_new(const struct capacity_config *config,
                                        const struct capacity_workload *workload,
                                        uint64_t patience_us) {
    struct capacity_load *load = MEMORY_NEW(struct capacity_load);
    struct capacity_config with_keys = *config;
    with_keys.append_start = workload->append_start;
    *load =
        (struct capacity_load){.cluster = capacity_cluster_new(&with_keys),
                               .workload = workload,
                               .servers = memory_zalloc(config->routers * sizeof(*load->servers)),
                               .patience_us = 60 * CAPACITY_SECOND_US,
                               .arrival.fire = arrive};
    for (uint32_t i = 0; i < config->routers; i++)
        capacity_server_start(&load->servers[i], load, &load->cluster->machines[i]);
    prepare(load);
    load->patience_us = patience_us;
    return load;
}

void capacity_load_free(struct capacity_load *load) {
    const uint32_t routers = load->cluster->config.routers;
    load->in_flight = 0;
    for (uint32_t i = 0; i < routers; i++)
        capacity_server_stop(&load->servers[i]);
    capacity_cluster_free(load->cluster);
    for (uint32_t i = 0; i < routers; i++)
        capacity_server_done(&load->servers[i]);
    memory_free(load->servers);
    memory_free(load);
}
