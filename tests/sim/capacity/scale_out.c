/* scale_out: loads a simulated cluster of any size (cluster.h), and prints its rate and the costs
 * of an operation as one line of JSON. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "tests/sim/capacity/load.h"

#define PATIENCE_US (20 * CAPACITY_SECOND_US)

static const char usage[] =
    "scale_out [OPTION VALUE]...\n"
    "    --work W       reserve, transfer, transaction, hold, ledger or watch (default transfer)\n"
    "    --nodes N      3 to 200; each has a router (default 12)\n"
    "    --routers R    further routers, on machines of their own (default 0)\n"
    "    --ranges R     for each node (default 16)\n"
    "    --in-flight F  operations for each node, in a closed loop (default 64)\n"
    "    --rate R       in place of that: operations a second for each node, in an open loop\n"
    "    --percent P    of a processor, for each machine (default 12)\n"
    "    --scatter 1    followers lie on random nodes, and not on the leader's next two\n"
    "    --delays-off D comma-separated names in base/control/delays.h (default none)\n"
    "    --warm-up S    virtual seconds that are not counted (default 2)\n"
    "    --seconds S    virtual seconds that are counted (default 3)\n"
    "    --seed S       (default 1)\n";

struct options {
    const struct capacity_workload *workload;
    uint64_t nodes, routers, ranges, in_flight, rate, percent, scatter, warm_up_s, seconds, seed;
    struct delays delays;
};

static const struct capacity_workload *find_workload(const char *name) {
    for (uint32_t i = 0; i < CAPACITY_WORKLOAD_COUNT; i++)
        if (strcmp(capacity_workloads[i].name, name) == 0) return &capacity_workloads[i];
    return NULL;
}

static bool parse_delays(const char *text, struct delays *ret_delays) {
    struct buf error = {0};
    const enum status status = delays_parse(text, &error, ret_delays);
    if (status != STATUS_OK)
        fprintf(stderr, "scale_out: %.*s\n", (int)error.len, (const char *)error.data);
    buf_done(&error);
    return status == STATUS_OK;
}

static bool parse_option(struct options *options, const char *name, const char *text) {
    const struct {
        const char *name;
        uint64_t *value, least, most;
    } known[] = {
        {"--nodes", &options->nodes, 3, 200},     {"--routers", &options->routers, 0, 200},
        {"--ranges", &options->ranges, 1, 256},   {"--in-flight", &options->in_flight, 1, 10000},
        {"--rate", &options->rate, 1, 100000},    {"--percent", &options->percent, 1, 100},
        {"--scatter", &options->scatter, 0, 1},   {"--warm-up", &options->warm_up_s, 0, 600},
        {"--seconds", &options->seconds, 1, 600}, {"--seed", &options->seed, 0, UINT32_MAX}};
    if (strcmp(name, "--work") == 0) {
        options->workload = find_workload(text);
        return options->workload != NULL;
    }
    if (strcmp(name, "--delays-off") == 0) return parse_delays(text, &options->delays);
    char *end;
    errno = 0;
    const uint64_t value = strtoull(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0') return false;
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (strcmp(name, known[i].name) != 0) continue;
        *known[i].value = value;
        return value >= known[i].least && value <= known[i].most;
    }
    return false;
}

static bool parse_options(struct options *options, int argc, char **argv) {
    for (int i = 1; i < argc; i += 2) {
        if (i + 1 < argc && parse_option(options, argv[i], argv[i + 1])) continue;
        fprintf(stderr, "scale_out: bad option or value: %s\n%s", argv[i], usage);
        return false;
    }
    if (options->nodes * options->ranges <= options->workload->accounts &&
        options->nodes * options->rate <= CAPACITY_SECOND_US)
        return true;
    fprintf(stderr, "scale_out: give at most %u ranges and a million operations a second in all\n",
            options->workload->accounts);
    return false;
}

static void print_figures(const struct options *options, const struct capacity_figures *figures) {
    const double done = (double)figures->done;
    printf("{\"work\": \"%s\", \"nodes\": %" PRIu64 ", \"ranges\": %" PRIu64 ", \"per_s\": %" PRIu64
           ", \"mean_ms\": %.1f, \"commands\": %.2f, \"entries\": %.2f, \"frames\": %.2f"
           ", \"forwards\": %.2f, \"given_up\": %" PRIu64
           ", \"mean_use\": %.2f, \"most_use\": %.2f}\n",
           options->workload->name, options->nodes, options->nodes * options->ranges,
           figures->done / options->seconds, (double)figures->latency_us / done / 1000,
           (double)figures->commands / done, (double)figures->entries / done,
           (double)figures->frames / done, (double)figures->forwards / done, figures->given_up,
           figures->mean_use, figures->most_use);
}

int main(int argc, char **argv) {
    struct options options = {.workload = find_workload("transfer"),
                              .nodes = 12,
                              .ranges = 16,
                              .in_flight = 64,
                              .percent = 12,
                              .warm_up_s = 2,
                              .seconds = 3,
                              .seed = 1};
    if (!parse_options(&options, argc, argv)) return 2;
    log_set_level(LOG_ERROR);
    const struct capacity_config config = {.seed = options.seed,
                                           .delays = options.delays,
                                           .nodes = (uint32_t)options.nodes,
                                           .routers = (uint32_t)(options.nodes + options.routers),
                                           .ranges = (uint32_t)(options.nodes * options.ranges),
                                           .speed_ppm = (uint32_t)options.percent *
                                                        (CAPACITY_WHOLE_PROCESSOR_PPM / 100),
                                           .scatters = options.scatter == 1};
    struct capacity_load *load = capacity_load_new(&config, options.workload, PATIENCE_US);
    if (options.rate > 0)
        capacity_load_offer(load, options.rate * options.nodes);
    else
        capacity_load_keep_in_flight(load, (uint32_t)(options.in_flight * options.nodes));
    capacity_run_us(load->cluster, options.warm_up_s * CAPACITY_SECOND_US);
    const struct capacity_figures figures =
        capacity_load_measure(load, options.seconds * CAPACITY_SECOND_US);
    capacity_load_free(load);
    if (figures.done == 0) {
        fprintf(stderr, "scale_out: no operation was done; give a lighter load, or more time\n");
        return 1;
    }
    print_figures(&options, &figures);
    return 0;
}
