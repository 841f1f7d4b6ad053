/* The stores and the routers, set up as their servers do it, and the messages between them. */
#include "tests/sim/capacity/cluster.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "layers/ledger/rows/protection.h"
#include "range/limits.h"
#include "router/time_of_day.h"
#include "tests/memory_engine/memory_engine.h"
#include "txn/expiry.h"

#define NETWORK_US 100U
#define WALL_MS_AT_START UINT64_C(1700000000000)
/* Eight times the default, as in the experiments whose real nodes have a part of a processor. */
#define TICK_US 80000U
#define BIRTH_US (2 * CAPACITY_SECOND_US)

struct message {
    struct capacity_event event;
    struct capacity_machine *from; /* NULL: placement */
    void (*receive)(const struct message *message);
    struct buf frame;
    uint64_t first_ts; /* of a grant */
    uint32_t ts_count;
};

static uint64_t read_us(void *ctx) {
    return capacity_now_us(ctx);
}

static uint64_t read_wall_ms(void *ctx) {
    return WALL_MS_AT_START + capacity_now_us(ctx) / 1000;
}

/* ---- messages ---- */

static void drop_message(struct capacity_event *event) {
    struct message *message = CONTAINER_OF(event, struct message, event);
    buf_done(&message->frame);
    memory_free(message);
}

static void deliver(struct capacity_event *event) {
    struct message *message = CONTAINER_OF(event, struct message, event);
    struct capacity_cluster *cluster = event->to->cluster;
    cluster->trace_hash = checksum64_seeded(slice_from_buf(&message->frame),
                                            cluster->trace_hash * 31 + cluster->now_ns);
    event->to->work.counts[SIM_WORK_FRAME] += message->from != event->to;
    message->receive(message);
    drop_message(event);
}

static struct message *message_new(struct capacity_machine *to,
                                   void (*receive)(const struct message *message)) {
    struct message *message = MEMORY_NEW(struct message);
    message->event = (struct capacity_event){.to = to, .fire = deliver, .drop = drop_message};
    message->receive = receive;
    return message;
}

/* A node's router reaches its own store without the network. */
static void send_frame(struct capacity_machine *from, struct message *message, struct slice frame) {
    const bool is_remote = from != message->event.to;
    message->from = from;
    message->frame = buf_from_slice(frame);
    from->work.counts[SIM_WORK_FRAME] += is_remote;
    capacity_send(from->cluster, &message->event, is_remote ? NETWORK_US : 0);
}

static void ask_placement(struct capacity_machine *machine, struct message *answer) {
    machine->work.counts[SIM_WORK_FRAME]++;
    capacity_send(machine->cluster, &answer->event, UINT64_C(2) * NETWORK_US);
}

/* ---- between routers and nodes ---- */

static void receive_replies(const struct message *message) {
    const struct capacity_machine *to = message->event.to;
    enum status status = router_replies(to->router, message->from->node_id,
                                        slice_from_buf(&message->frame), read_us(to->cluster));
    ASSERT_CMP(status, ==, STATUS_OK);
}

static void send_replies(struct range_session *session, struct slice frame) {
    const struct capacity_stream *stream = CONTAINER_OF(session, struct capacity_stream, session);
    send_frame(stream->node, message_new(stream->router, receive_replies), frame);
}

static void send_gathered(struct router_peer *peer, struct slice frame) {
    send_replies(&CONTAINER_OF(peer, struct capacity_stream, peer)->session, frame);
}

/* Streams last as long as the cluster, so nobody counts their references. */
static void keep_session(struct range_session *session) {
    (void)session;
}

static void keep_peer(struct router_peer *peer) {
    (void)peer;
}

static void receive_requests(const struct message *message) {
    const struct capacity_machine *node = message->event.to;
    struct capacity_stream *stream = &node->streams[message->from->index];
    const struct slice frame = slice_from_buf(&message->frame);
    enum status status =
        range_is_forward_frame(frame)
            ? router_proxy_receive(node->router, &stream->peer, frame, read_us(node->cluster))
            : range_store_requests(node->store, &stream->session, frame);
    if (status == STATUS_BUSY)
        range_store_refuse_frame(&stream->session, frame, 1000);
    else
        ASSERT_CMP(status, ==, STATUS_OK);
}

static enum status send_requests(void *ctx, uint64_t node_id, struct slice frame) {
    struct capacity_machine *from = ctx;
    send_frame(from, message_new(&from->cluster->machines[node_id - 1], receive_requests), frame);
    return STATUS_OK;
}

/* ---- between nodes ---- */

static void receive_raft(const struct message *message) {
    enum status status = range_store_raft_frame(message->event.to->store, message->from->node_id,
                                                slice_from_buf(&message->frame));
    ASSERT(status == STATUS_OK || status == STATUS_BUSY);
}

static void send_raft(void *ctx, uint64_t to_node, struct slice frame) {
    struct capacity_machine *from = ctx;
    send_frame(from, message_new(&from->cluster->machines[to_node - 1], receive_raft), frame);
}

static void receive_snapshot(const struct message *message) {
    enum status status = range_store_snapshot_frame(
        message->event.to->store, message->from->node_id, slice_from_buf(&message->frame));
    ASSERT(status == STATUS_OK || status == STATUS_BUSY);
}

static void send_snapshot(void *ctx, uint64_t to_node, struct slice frame) {
    struct capacity_machine *from = ctx;
    send_frame(from, message_new(&from->cluster->machines[to_node - 1], receive_snapshot), frame);
}

/* ---- in place of placement ---- */

static void receive_grant(const struct message *message) {
    range_store_timestamps(message->event.to->store, 0, message->first_ts, message->ts_count);
}

static void ask_for_timestamps(void *ctx, uint32_t worker, uint32_t count) {
    struct capacity_machine *node = ctx;
    struct message *grant = message_new(node, receive_grant);
    ASSERT_CMP(worker, ==, 0);
    grant->ts_count = (uint32_t)min_u64(count, PLACEMENT_TIMESTAMPS_PER_MS);
    const bool is_taken = placement_timestamps_take(
        &node->cluster->oracle, read_wall_ms(node->cluster), grant->ts_count, &grant->first_ts);
    ASSERT(is_taken);
    ask_placement(node, grant);
}

static void note_leader(void *ctx, const struct range_status *status) {
    struct router_range *range = (struct router_range *)ctx + status->descriptor->range_id - 1;
    if (!status->leads || status->term < range->leader_term) return;
    range->leader_node = status->leader_node;
    range->leader_term = status->term;
}

static void receive_map(const struct message *message) {
    const struct capacity_machine *to = message->event.to;
    struct capacity_cluster *cluster = to->cluster;
    for (uint32_t i = 0; i < cluster->config.nodes; i++)
        range_store_status(cluster->machines[i].store, note_leader, cluster->map);
    router_set_ranges(to->router, cluster->map, cluster->config.ranges, read_us(cluster));
}

static void ask_for_map(void *ctx, const struct router_lack *lack) {
    (void)lack; /* it gets the whole map */
    ask_placement(ctx, message_new(ctx, receive_map));
}

/* ---- birth ---- */

static void sweep_orphans(struct capacity_event *event) {
    struct capacity_machine *node = event->to;
    const uint64_t now_us = read_us(node->cluster);
    struct buf locks = {0};
    range_orphans_sweep(node->store, &node->sweep, &locks);
    router_resolve_locks(node->router, slice_from_buf(&locks), now_us);
    buf_done(&locks);
    capacity_schedule(node->cluster, event, now_us + RANGE_ORPHAN_SWEEP_US);
}

static void open_store(struct capacity_machine *node) {
    const struct range_store_config config = {.node_id = node->node_id,
                                              .workers = 1,
                                              .delays = node->cluster->config.delays,
                                              .protected_prefix = &ledger_protected_prefix,
                                              .tick_us = TICK_US,
                                              .heartbeat_ticks = 5,
                                              .election_ticks = 15,
                                              .quorum_patience_ticks =
                                                  RANGE_QUORUM_PATIENCE_MS * 1000 / TICK_US,
                                              .quiesce_ticks = 15,
                                              .gather_apply_bytes = RANGE_GATHER_APPLY_BYTES,
                                              .resting_leads_min = RANGE_RESTING_LEADS_MIN,
                                              .lease_drift_ppm = 10000,
                                              .lease_reads = true,
                                              .log_entries_kept = 20000,
                                              .log_bytes_kept = 32U << 20,
                                              .shared_log_bytes = RANGE_SHARED_LOG_BYTES_MAX,
                                              .request_window_ms = TXN_REQUEST_WINDOW_MS,
                                              .attempt_life_ms = TXN_ATTEMPT_LIFE_MS,
                                              .seed = prng_next(&node->cluster->prng)};
    const struct range_transport transport = {
        .ctx = node, .send_raft = send_raft, .send_snapshot = send_snapshot};
    const struct range_oracle oracle = {.ctx = node, .request = ask_for_timestamps};
    struct buf error = {0};
    node->engine = memory_engine_new();
    if (range_store_open(&config, node->engine, &transport, &oracle, &node->cluster->clock, &error,
                         &node->store) != STATUS_OK)
        fatal("%s", buf_text(&error));
    buf_done(&error);
    range_store_set_version(node->store, CLUSTER_VERSION_NEWEST);
    range_store_set_informed(node->store);
}

static void start_node(struct capacity_machine *node) {
    struct capacity_cluster *cluster = node->cluster;
    node->node_id = node->index + 1;
    open_store(node);
    node->streams = memory_zalloc(cluster->config.routers * sizeof(*node->streams));
    for (uint32_t i = 0; i < cluster->config.routers; i++)
        node->streams[i] =
            (struct capacity_stream){.session = {send_replies, keep_session, keep_session},
                                     .peer = {send_gathered, keep_peer, keep_peer},
                                     .router = &cluster->machines[i],
                                     .node = node};
    node->sweep_timer = (struct capacity_event){.to = node, .fire = sweep_orphans};
    capacity_schedule(cluster, &node->sweep_timer,
                      read_us(cluster) + prng_below(&cluster->prng, RANGE_ORPHAN_SWEEP_US));
}

static void start_router(struct capacity_machine *machine) {
    struct capacity_cluster *cluster = machine->cluster;
    const struct router_config config = {.seed = prng_next(&cluster->prng),
                                         .delays = cluster->config.delays,
                                         .protected_prefix = &ledger_protected_prefix,
                                         .forward_nodes_min = ROUTER_FORWARD_NODES_MIN};
    const struct router_io io = {.ctx = machine, .send = send_requests, .refresh = ask_for_map};
    machine->router = router_new(&config, &io);
    router_assume_time_of_day(machine->router, read_wall_ms(cluster), read_us(cluster));
    router_set_cluster_version(machine->router, CLUSTER_VERSION_NEWEST);
    router_set_near_node(machine->router, machine->node_id);
}

/* The nodes take turns as leaders. */
static void create_range(struct capacity_cluster *cluster, uint32_t range) {
    const struct capacity_config *config = &cluster->config;
    struct range_descriptor *descriptor = &cluster->map[range].descriptor;
    uint64_t steps[] = {0, 1, 2};
    if (config->scatters) {
        steps[1] = prng_between(&cluster->prng, 1, config->nodes - 1);
        steps[2] = prng_between(&cluster->prng, 1, config->nodes - 2);
        steps[2] += steps[2] >= steps[1];
    }
    *descriptor = (struct range_descriptor){.range_id = range + 1,
                                            .epoch = {.conf_version = 1, .span_version = 1},
                                            .replica_count = 3,
                                            .next_replica_id = 4};
    for (uint32_t i = 0; i < 3; i++)
        descriptor->replicas[i] =
            (struct range_replica_ref){.replica_id = i + 1,
                                       .node_id = 1 + (range + steps[i]) % config->nodes,
                                       .role = RANGE_VOTER};
    if (range > 0) config->append_start(&descriptor->start, range, config->ranges);
    if (range + 1 < config->ranges)
        config->append_start(&descriptor->end, range + 1, config->ranges);
    for (uint32_t i = 0; i < 3; i++)
        range_store_create(cluster->machines[descriptor->replicas[i].node_id - 1].store, descriptor,
                           i == 0);
}

struct capacity_cluster *capacity_cluster_new(const struct capacity_config *config) {
    ASSERT(config->nodes >= 3 && config->routers >= config->nodes);
    struct capacity_cluster *cluster = MEMORY_NEW(struct capacity_cluster);
    cluster->config = *config;
    cluster->now_ns = CAPACITY_SECOND_US * 1000;
    cluster->clock =
        (struct clock){.ctx = cluster, .monotonic_us = read_us, .wall_ms = read_wall_ms};
    prng_init(&cluster->prng, config->seed);
    placement_timestamps_begin(&cluster->oracle, 1);
    placement_timestamps_extended(&cluster->oracle, INT64_MAX);
    cluster->machines = memory_zalloc(config->routers * sizeof(*cluster->machines));
    cluster->map = memory_zalloc(config->ranges * sizeof(*cluster->map));
    for (uint32_t i = 0; i < config->routers; i++) {
        capacity_machine_init(cluster, i);
        if (i < config->nodes) start_node(&cluster->machines[i]);
        start_router(&cluster->machines[i]);
    }
    for (uint32_t range = 0; range < config->ranges; range++)
        create_range(cluster, range);
    capacity_run_us(cluster, BIRTH_US);
    for (uint32_t i = 0; i < config->routers; i++) {
        ask_for_map(&cluster->machines[i], NULL);
        capacity_machine_set_speed(&cluster->machines[i], config->speed_ppm);
    }
    capacity_run_us(cluster, CAPACITY_SECOND_US / 10);
    return cluster;
}

void capacity_cluster_free(struct capacity_cluster *cluster) {
    for (uint32_t i = 0; i < cluster->config.routers; i++) {
        struct router *router = cluster->machines[i].router;
        cluster->machines[i].router = NULL;
        router_free(router);
    }
    for (uint32_t i = 0; i < cluster->config.nodes; i++) {
        range_store_free(cluster->machines[i].store);
        storage_close(cluster->machines[i].engine);
        memory_free(cluster->machines[i].streams);
    }
    capacity_drop_events(cluster);
    for (uint32_t range = 0; range < cluster->config.ranges; range++)
        range_descriptor_done(&cluster->map[range].descriptor);
    memory_free(cluster->map);
    memory_free(cluster->machines);
    memory_free(cluster);
}
