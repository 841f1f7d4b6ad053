/* A closed loop finds the cluster's capacity. An open loop then offers half of that, before, during
 * and after a slow period. The seed chooses the kind of work, the shape and the slow period. */
#include "tests/sim/capacity/slowdown.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "range/metrics.h"
#include "router/metrics.h"
#include "tests/sim/capacity/load.h"

#define RULE_HALF "a cluster serves half of its capacity"
#define RULE_RETURN "the rate returns after a slow period"

#define ROUTERS_MAX 30U
#define WARM_UP_S 1U
#define CAPACITY_S 2U
#define JUDGED_S 4U
#define REST_S 15U

/* What most often explains a rate that stays low. */
static const struct {
    const char *name;
    const struct metric *metric;
} causes[] = {
    {"transactions", &metric_router_transactions_total},
    {"batches", &metric_router_groups_total},
    {"members", &metric_router_group_members_total},
    {"forwards", &metric_router_forwards_total},
    {"retried", &metric_router_transactions_retried_total},
    {"stalled", &metric_router_transactions_stalled_total},
    {"recovered", &metric_router_transactions_recovered_total},
    {"alone for trouble", &metric_router_alone_trouble_total},
    {"requests", &metric_range_requests_total},
    {"busy", &metric_range_refused_busy_total},
    {"late", &metric_range_refused_late_total},
    {"locked", &metric_range_refused_locked_total},
    {"not leader", &metric_range_refused_not_leader_total},
};
#define CAUSE_COUNT (sizeof(causes) / sizeof(causes[0]))

struct run {
    struct sim *sim;
    struct capacity_load *load;
    int64_t noted[CAUSE_COUNT];
};

bool sim_slows_down(const struct sim *sim) {
    return strcmp(sim->options.scenario, "slowdown") == 0;
}

static double commands_each(const struct capacity_figures *figures) {
    return (double)figures->commands / (double)max_u64(figures->done, 1);
}

static void note_causes(struct run *run, uint64_t seconds) {
    struct buf text = {0};
    for (size_t i = 0; i < CAUSE_COUNT; i++) {
        const int64_t total = atomic_load(&causes[i].metric->value);
        buf_printf(&text, " %" PRId64 " %s,", (total - run->noted[i]) / (int64_t)seconds,
                   causes[i].name);
        run->noted[i] = total;
    }
    sim_note(run->sim, "   %.*s", (int)text.len - 1, (const char *)text.data);
    buf_done(&text);
}

static struct capacity_figures pass(struct run *run, const char *what, uint64_t seconds) {
    const struct capacity_figures figures =
        capacity_load_measure(run->load, seconds * CAPACITY_SECOND_US);
    run->sim->now_us = capacity_now_us(run->load->cluster);
    sim_note(run->sim,
             "%s: each second %" PRIu64 " begun, %" PRIu64 " done, %" PRIu64
             " given up; %.1f commands each; %u open; processors %.0f%%, at most %.0f%%",
             what, figures.begun / seconds, figures.done / seconds, figures.given_up / seconds,
             commands_each(&figures), run->load->open, 100 * figures.mean_use,
             100 * figures.most_use);
    note_causes(run, seconds);
    return figures;
}

/* The nodes are slow, so that a seed is quick, and so that their queues are long in time. */
static struct capacity_load *choose_load(struct sim *sim) {
    struct prng *prng = &sim->prng;
    const struct capacity_workload *workload =
        &capacity_workloads[sim->options.seed % CAPACITY_WORKLOAD_COUNT];
    struct capacity_config config = {.seed = prng_next(prng)};
    config.nodes = (uint32_t)prng_between(prng, 3, 6);
    config.routers = config.nodes;
    if (sim_chance(sim, 700))
        config.routers = (uint32_t)prng_between(prng, config.nodes, ROUTERS_MAX);
    config.ranges = config.nodes * (2U << prng_below(prng, 4));
    config.speed_ppm = (uint32_t)prng_between(prng, 160000, 280000) / config.nodes;
    config.scatters = sim_chance(sim, 500);
    const uint64_t patience_s = sim_chance(sim, 500) ? 5 : 20;
    sim_note(sim,
             "%s: %u nodes, %u routers, %u ranges, %.3f processors each, patience %" PRIu64 " s",
             workload->name, config.nodes, config.routers, config.ranges,
             (double)config.speed_ppm / CAPACITY_WHOLE_PROCESSOR_PPM, patience_s);
    return capacity_load_new(&config, workload, patience_s * CAPACITY_SECOND_US);
}

/* The better rate of two closed loops, because too many calls may lower it. */
static uint64_t find_capacity_per_s(struct run *run) {
    uint64_t most = 0;
    for (uint32_t each = 16; each <= 64; each *= 4) {
        capacity_load_keep_in_flight(run->load, each * run->load->cluster->config.nodes);
        pass(run, "warm-up", WARM_UP_S);
        most = max_u64(most, pass(run, "closed loop", CAPACITY_S).done / CAPACITY_S);
    }
    capacity_load_drain(run->load);
    return most;
}

/* All nodes are slow, or the first few. The routers that have machines of their own are not. */
static void slow_down(struct run *run) {
    struct sim *sim = run->sim;
    struct capacity_cluster *cluster = run->load->cluster;
    const uint32_t times = 4U << prng_below(&sim->prng, 4);
    uint32_t nodes = cluster->config.nodes;
    if (sim_chance(sim, 300)) nodes = (uint32_t)prng_between(&sim->prng, 1, nodes - 1);
    sim_note(sim, "%u nodes take %u times as long", nodes, times);
    for (uint32_t i = 0; i < nodes; i++)
        capacity_machine_set_speed(&cluster->machines[i], cluster->config.speed_ppm / times);
    pass(run, "slow", prng_between(&sim->prng, 1, 6));
    for (uint32_t i = 0; i < nodes; i++)
        capacity_machine_set_speed(&cluster->machines[i], cluster->config.speed_ppm);
}

static void require_rate(struct run *run, const char *rule,
                         const struct capacity_figures *figures) {
    if (figures->done == 0 || 10 * figures->done < 8 * figures->begun)
        sim_broken(run->sim, rule, "%" PRIu64 " operations were done while %" PRIu64 " began",
                   figures->done, figures->begun);
}

void sim_slowdown_run(struct sim *sim, struct sim_result *ret_result) {
    struct run run = {.sim = sim, .load = choose_load(sim)};
    capacity_load_offer(run.load, find_capacity_per_s(&run) / 2);
    pass(&run, "warm-up", WARM_UP_S);
    const struct capacity_figures before = pass(&run, "before", JUDGED_S);
    require_rate(&run, RULE_HALF, &before);
    slow_down(&run);
    for (uint32_t i = 0; i < 3; i++)
        pass(&run, "rest", REST_S / 3);
    const struct capacity_figures after = pass(&run, "after", JUDGED_S);
    require_rate(&run, RULE_RETURN, &after);
    if (commands_each(&after) > 2 * commands_each(&before))
        sim_broken(sim, RULE_RETURN, "an operation takes %.1f commands, and took %.1f before",
                   commands_each(&after), commands_each(&before));
    *ret_result = (struct sim_result){.trace_hash = run.load->cluster->trace_hash,
                                      .events = run.load->cluster->event_count,
                                      .virtual_us = sim->now_us - SIM_SECOND_US,
                                      .operations = run.load->done};
    capacity_load_free(run.load);
}
