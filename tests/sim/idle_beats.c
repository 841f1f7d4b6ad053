/* idle_beats: counts what the nodes of an idle cluster send to each other, and prints it as one
 * line of JSON. The stores are the product's, with its default timers, in one thread on virtual
 * time. Frames arrive at once. Each node leads two ranges per worker, or as many as its peers need.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "range/formats/raft_frame.h"
#include "range/limits.h"
#include "range/store.h"
#include "tests/memory_engine/memory_engine.h"

#define STEP_US 2000u
#define SECOND_US UINT64_C(1000000)
#define SETTLE_US_MAX (30 * SECOND_US)

static const char usage[] =
    "idle_beats [--nodes N] [--workers W] [--peers P] [--seconds S] [--beats-max B]\n"
    "    --nodes N      3 to 10000 (default 100)\n"
    "    --workers W    of each node, 1 to 64 (default 8)\n"
    "    --peers P      with which each node shares ranges: even, and at least 4 (default 12).\n"
    "                   A new cluster has 4\n"
    "    --seconds S    virtual seconds that are counted (default 2)\n"
    "    --beats-max B  exit with 1 if a node sends more beats per second (default 300)\n";

struct options {
    uint64_t nodes, workers, peers, seconds, beats_max;
};

struct node {
    struct cluster *cluster;
    uint64_t id;
    struct storage_engine *engine;
    struct range_store *store;
    uint64_t beats, frames, turns;
};

struct cluster {
    struct options options;
    struct node *nodes; /* by id, less 1 */
    uint64_t now_us, next_ts;
    struct clock clock;
};

/* ---- what surrounds the stores ---- */

static uint64_t read_us(void *ctx) {
    return ((const struct cluster *)ctx)->now_us;
}

static uint64_t read_wall_ms(void *ctx) {
    return read_us(ctx) / 1000;
}

static void send_raft(void *ctx, uint64_t to_node, struct slice frame) {
    struct node *from = ctx;
    struct decoder messages;
    struct range_raft_envelope envelope;
    ASSERT(range_raft_frame_open(frame, &messages) == STATUS_OK);
    while (range_raft_frame_next(&messages, &envelope))
        from->beats += envelope.range_id == 0 && !envelope.probe;
    from->frames++;
    struct range_store *to = from->cluster->nodes[to_node - 1].store;
    ASSERT(range_store_raft_frame(to, from->id, frame) == STATUS_OK);
}

static void send_snapshot(void *ctx, uint64_t to_node, struct slice frame) {
    fatal("a replica of an idle cluster needs a snapshot");
}

static void give_timestamps(void *ctx, uint32_t worker, uint32_t count) {
    struct node *node = ctx;
    range_store_timestamps(node->store, worker, node->cluster->next_ts, count);
    node->cluster->next_ts += count;
}

static void run_worker(struct node *node, struct range_worker *worker) {
    uint64_t now_us = node->cluster->now_us;
    if (!range_worker_pending(worker) && range_worker_next_us(worker) > now_us) return;
    node->turns++;
    if (!range_worker_turn(worker, now_us)) return;
    ASSERT(storage_write(node->engine, range_worker_batch(worker), STORAGE_SYNCED) == STATUS_OK);
    range_worker_synced(worker, now_us);
}

static void run_us(struct cluster *cluster, uint64_t us) {
    for (uint64_t end_us = cluster->now_us + us; cluster->now_us < end_us;) {
        cluster->now_us += STEP_US;
        for (uint64_t i = 0; i < cluster->options.nodes; i++) {
            struct node *node = &cluster->nodes[i];
            for (uint32_t worker = 0; worker < cluster->options.workers; worker++)
                run_worker(node, range_store_worker(node->store, worker));
            while (range_store_work(node->store)) {
            }
        }
    }
}

/* ---- the cluster ---- */

static void start_node(struct cluster *cluster, uint64_t id) {
    struct node *node = &cluster->nodes[id - 1];
    *node = (struct node){.cluster = cluster, .id = id, .engine = memory_engine_new()};
    const struct range_store_config config = {.node_id = id,
                                              .workers = (uint32_t)cluster->options.workers,
                                              .tick_us = 10000,
                                              .heartbeat_ticks = 5,
                                              .election_ticks = 15,
                                              .quiesce_ticks = 15,
                                              .lease_drift_ppm = 10000,
                                              .lease_reads = true,
                                              .log_entries_kept = 10000,
                                              .log_bytes_kept = 64u << 20,
                                              .seed = id};
    const struct range_transport transport = {
        .ctx = node, .send_raft = send_raft, .send_snapshot = send_snapshot};
    const struct range_oracle oracle = {.ctx = node, .request = give_timestamps};
    struct buf error = {0};
    if (range_store_open(&config, node->engine, &transport, &oracle, &cluster->clock, &error,
                         &node->store) != STATUS_OK)
        fatal("%s", buf_text(&error));
    buf_done(&error);
    range_store_set_version(node->store, CLUSTER_VERSION_NEWEST);
    range_store_set_informed(node->store);
}

/* The nodes stand in a ring. A range's followers lie at most peers / 2 places behind its leader. */
static void create_range(struct cluster *cluster, uint64_t range_id, uint64_t leads) {
    uint64_t nodes = cluster->options.nodes, leader = (range_id - 1) / leads;
    uint64_t reach = max_u64(2, min_u64(cluster->options.peers / 2, nodes / 2));
    const uint64_t places[] = {0, 1 + range_id % (reach - 1), reach};
    struct range_descriptor descriptor = {.range_id = range_id,
                                          .epoch = {.conf_version = 1, .span_version = 1},
                                          .replica_count = 3,
                                          .next_replica_id = 4};
    for (uint32_t i = 0; i < 3; i++) {
        uint64_t at = leader + places[i];
        descriptor.replicas[i] =
            (struct range_replica_ref){.replica_id = i + 1,
                                       .node_id = 1 + (at < nodes ? at : at - nodes),
                                       .role = RANGE_VOTER};
    }
    if (range_id > 1) buf_printf(&descriptor.start, "%09" PRIu64, range_id);
    if (range_id < nodes * leads) buf_printf(&descriptor.end, "%09" PRIu64, range_id + 1);
    for (uint32_t i = 0; i < 3; i++)
        range_store_create(cluster->nodes[descriptor.replicas[i].node_id - 1].store, &descriptor,
                           i == 0);
    range_descriptor_done(&descriptor);
}

static void count_quiet(void *ctx, const struct range_status *status) {
    *(uint64_t *)ctx += status->quiet;
}

static void wait_until_quiet(struct cluster *cluster, uint64_t replicas) {
    for (uint64_t us = 0; us < SETTLE_US_MAX; us += SECOND_US / 2) {
        uint64_t quiet = 0;
        run_us(cluster, SECOND_US / 2);
        for (uint64_t i = 0; i < cluster->options.nodes; i++)
            range_store_status(cluster->nodes[i].store, count_quiet, &quiet);
        if (quiet == replicas) return;
    }
    fatal("the ranges do not go quiet");
}

/* ---- counting ---- */

static uint64_t peers_heard(const struct cluster *cluster, const struct node *node) {
    uint64_t count = 0;
    for (uint64_t id = 1; id <= cluster->options.nodes; id++)
        count += range_store_hears(node->store, id) == RANGE_HEARS;
    return count;
}

/* Each figure is that of the node with the most. Returns the beats per second. */
static uint64_t measure(struct cluster *cluster, uint64_t ranges) {
    const struct options *options = &cluster->options;
    uint64_t beats = 0, frames = 0, turns = 0, peers = 0;
    for (uint64_t i = 0; i < options->nodes; i++)
        cluster->nodes[i].beats = cluster->nodes[i].frames = cluster->nodes[i].turns = 0;
    run_us(cluster, options->seconds * SECOND_US);
    for (uint64_t i = 0; i < options->nodes; i++) {
        const struct node *node = &cluster->nodes[i];
        beats = max_u64(beats, node->beats / options->seconds);
        frames = max_u64(frames, node->frames / options->seconds);
        turns = max_u64(turns, node->turns / options->seconds);
        peers = max_u64(peers, peers_heard(cluster, node));
    }
    printf("{\"nodes\": %" PRIu64 ", \"workers\": %" PRIu64 ", \"ranges\": %" PRIu64
           ", \"peers\": %" PRIu64 ", \"beats_per_node_s\": %" PRIu64
           ", \"frames_per_node_s\": %" PRIu64 ", \"turns_per_worker_s\": %" PRIu64 "}\n",
           options->nodes, options->workers, ranges, peers, beats, frames,
           turns / options->workers);
    return beats;
}

/* ---- the command ---- */

static bool parse_option(struct options *options, const char *name, const char *text) {
    const struct {
        const char *name;
        uint64_t *value, least, most;
    } known[] = {{"--nodes", &options->nodes, 3, 10000},
                 {"--workers", &options->workers, 1, RANGE_WORKERS_MAX},
                 {"--peers", &options->peers, 4, 10000},
                 {"--seconds", &options->seconds, 1, 3600},
                 {"--beats-max", &options->beats_max, 0, UINT32_MAX}};
    char *end;
    errno = 0;
    uint64_t value = strtoull(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0') return false;
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (strcmp(name, known[i].name) != 0) continue;
        *known[i].value = value;
        return value >= known[i].least && value <= known[i].most;
    }
    return false;
}

static bool parse_options(struct options *options, int argc, char **argv) {
    for (int i = 1; i < argc; i += 2)
        if (i + 1 == argc || !parse_option(options, argv[i], argv[i + 1])) return false;
    return options->peers % 2 == 0;
}

int main(int argc, char **argv) {
    struct cluster cluster = {
        .options = {.nodes = 100, .workers = 8, .peers = 12, .seconds = 2, .beats_max = 300},
        .now_us = SECOND_US,
        .next_ts = 1,
        .clock = {.ctx = &cluster, .monotonic_us = read_us, .wall_ms = read_wall_ms}};
    const struct options *options = &cluster.options;
    if (!parse_options(&cluster.options, argc, argv)) {
        (void)fputs(usage, stderr); /* there is nobody else to tell */
        return 2;
    }
    log_set_level(LOG_ERROR);
    cluster.nodes = memory_zalloc(options->nodes * sizeof(*cluster.nodes));
    for (uint64_t id = 1; id <= options->nodes; id++)
        start_node(&cluster, id);
    uint64_t leads = max_u64(2 * options->workers, min_u64(options->peers, options->nodes) / 2);
    for (uint64_t range_id = 1; range_id <= options->nodes * leads; range_id++)
        create_range(&cluster, range_id, leads);
    wait_until_quiet(&cluster, 3 * options->nodes * leads);
    uint64_t beats = measure(&cluster, options->nodes * leads);
    for (uint64_t i = 0; i < options->nodes; i++) {
        range_store_free(cluster.nodes[i].store);
        storage_close(cluster.nodes[i].engine);
    }
    memory_free(cluster.nodes);
    return beats <= options->beats_max ? 0 : 1;
}
