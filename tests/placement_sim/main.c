/* Plays scenarios, prints their figures, and judges them by docs/internals/placement.md. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json.h"
#include "tests/placement_sim/cluster.h"

#define MOVED_RATIO_MAX 1.1
#define SPREAD_MAX 0.05
/* A node sends each peer 20 beats a second, and should send at most 300. */
#define PEERS_MAX 15u
#define PEERS_MEAN_MAX 10.0
#define PEERS_MIN 4u
#define REPAIR_MS_MAX (5 * CLUSTER_MINUTE_MS)
#define ROUND_MS_MAX 1000.0
#define NODES_MIN 30u
#define GIB 1073741824.0

struct options {
    const char *scenario; /* NULL: all */
    uint64_t nodes, seed;
    bool ignore_time;
};

static bool read_number(const char *text, uint64_t *ret_number) {
    char *end;
    *ret_number = strtoull(text, &end, 10);
    return end != text && *end == 0;
}

static bool read_option(const char *name, const char *value, struct options *options) {
    if (strcmp(name, "--nodes") == 0) return read_number(value, &options->nodes);
    if (strcmp(name, "--seed") == 0) return read_number(value, &options->seed);
    if (strcmp(name, "--scenario") != 0) return false;
    options->scenario = value;
    for (const struct cluster_scenario *scenario = cluster_scenarios; scenario->name; scenario++)
        if (strcmp(scenario->name, value) == 0) return true;
    return false;
}

static bool read_options(int argc, char **argv, struct options *options) {
    for (int i = 1; i < argc; i++) {
        const char *name = argv[i];
        if (strcmp(name, "--ignore-time") == 0)
            options->ignore_time = true;
        else if (++i == argc || !read_option(name, argv[i], options))
            return false;
    }
    return options->nodes >= NODES_MIN && options->nodes <= CLUSTER_NODES_MAX;
}

static void judge(struct cluster *cluster, const struct options *options) {
    const struct cluster_figures *figures = &cluster->figures;
    cluster_expect(cluster, figures->isolation_losses == 0, "isolation got worse");
    cluster_expect(cluster, options->ignore_time || figures->round_ms_max < ROUND_MS_MAX,
                   "a round takes too long");
    /* The planner may forget where replicas have left when a small cluster's ranges change. */
    cluster_expect(cluster, figures->flaps <= (cluster->follows_size ? figures->moves / 50 : 0),
                   "a replica returned within the hour");
    if (cluster->follows_size) return;
    cluster_expect(cluster, figures->moved_bytes <= MOVED_RATIO_MAX * figures->lower_bound_bytes,
                   "too many bytes moved");
    for (uint32_t i = 0; i < CLUSTER_MEASURES; i++)
        cluster_expect(cluster, figures->spread[i] <= SPREAD_MAX, "the spread is too wide");
    cluster_expect(cluster,
                   figures->peers.most <= PEERS_MAX && figures->peers.mean <= PEERS_MEAN_MAX,
                   "a node has too many peers");
    cluster_expect(cluster, figures->peers.fewest >= PEERS_MIN, "a node has too few peers");
    cluster_expect(cluster, figures->gathered_bytes <= cluster_stored_bytes(cluster),
                   "too many bytes moved for fewer peers");
    cluster_expect(cluster, figures->repair_ms <= REPAIR_MS_MAX, "a repair takes too long");
}

static void print_row(const char *name, const struct cluster_figures *figures) {
    printf("%-15s %9" PRIu64 " %9.1f %9.1f", name, figures->operators, figures->moved_bytes / GIB,
           figures->lower_bound_bytes / GIB);
    for (uint32_t i = 0; i < CLUSTER_MEASURES; i++)
        printf(" %7.1f%%", 100 * figures->spread[i]);
    printf(" %12.1f %3" PRIu32 " %4.1f %3" PRIu32, figures->gathered_bytes / GIB,
           figures->peers.fewest, figures->peers.mean, figures->peers.most);
    printf(" %9" PRIu64 " %5" PRIu64 " %8.0f  %s\n", figures->balance_ms / 1000, figures->flaps,
           figures->round_ms_max, figures->failure ? figures->failure : "ok");
    fflush(stdout);
}

static void add_row(cJSON *row, const struct cluster_figures *figures) {
    static const char *const names[CLUSTER_MEASURES] = {"replicas", "bytes", "leaders", "load"};
    json_add_u64(row, "operators", figures->operators);
    json_add_u64(row, "moves", figures->moves);
    json_add_u64(row, "moved_bytes", (uint64_t)figures->moved_bytes);
    json_add_u64(row, "lower_bound_bytes", (uint64_t)figures->lower_bound_bytes);
    cJSON *spread = json_add_object(row, "spread_percent");
    for (uint32_t i = 0; i < CLUSTER_MEASURES; i++)
        json_add_decimal(spread, names[i], 100 * figures->spread[i], 2);
    json_add_u64(row, "gathered_bytes", (uint64_t)figures->gathered_bytes);
    cJSON *peers = json_add_object(row, "peers");
    json_add_u64(peers, "fewest", figures->peers.fewest);
    json_add_decimal(peers, "mean", figures->peers.mean, 1);
    json_add_u64(peers, "most", figures->peers.most);
    if (figures->repair_ms) json_add_u64(row, "repair_s", figures->repair_ms / 1000);
    json_add_u64(row, "balance_s", figures->balance_ms / 1000);
    json_add_u64(row, "flaps", figures->flaps);
    json_add_u64(row, "isolation_losses", figures->isolation_losses);
    json_add_decimal(row, "round_ms_max", figures->round_ms_max, 1);
    if (figures->failure) json_add_text(row, "failure", figures->failure);
}

static void add_sizes(cJSON *row, const struct cluster *cluster) {
    json_add_u64(row, "ranges", cluster->view.range_count);
    json_add_u64(row, "range_bytes", cluster->view.settings.range_bytes);
    json_add_u64(row, "splits", cluster->figures.splits);
    json_add_u64(row, "merges", cluster->figures.merges);
}

int main(int argc, char **argv) {
    struct options options = {.nodes = CLUSTER_NODES_MAX, .seed = 1};
    if (!read_options(argc, argv, &options)) {
        fprintf(stderr, "placement-sim: unknown option or value; see ./dev placement-sim --help\n");
        return 2;
    }
    cJSON *json = json_object(), *rows = json_add_object(json, "scenarios");
    uint32_t failed = 0;
    puts("scenario        operators moved GiB bound GiB replicas    bytes  leaders     load "
         "gathered GiB        peers balance s flaps round ms");
    for (const struct cluster_scenario *scenario = cluster_scenarios; scenario->name; scenario++) {
        if (options.scenario && strcmp(options.scenario, scenario->name) != 0) continue;
        struct cluster *cluster = cluster_new((uint32_t)options.nodes, options.seed);
        scenario->play(cluster);
        judge(cluster, &options);
        print_row(scenario->name, &cluster->figures);
        cJSON *row = json_add_object(rows, scenario->name);
        add_row(row, &cluster->figures);
        if (cluster->follows_size) add_sizes(row, cluster);
        failed += cluster->figures.failure != NULL;
        cluster_free(cluster);
    }
    json_add_u64(json, "nodes", options.nodes);
    json_add_u64(json, "ranges", options.nodes * CLUSTER_RANGES_PER_NODE);
    json_add_u64(json, "failed", failed);
    struct buf line = {0};
    json_print_take(&line, json);
    printf("%.*s\n", (int)line.len, (const char *)line.data);
    buf_done(&line);
    return failed > 0;
}
