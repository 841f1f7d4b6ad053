#include "layers/console/collector.h"

#include <stdio.h>

#include "base/memory.h"
#include "rpc/node/node_status.h"

#define ROUND_US 1000000u
#define ASK_TIMEOUT_US 1000000u /* as `flotilla admin status` waits */
#define BATCH_NODES 16u
#define BATCH_PAUSE_US 64000u
/* Keys that the answers of a round may pile up before they are shrunk to half of it. */
#define PILE_KEYS_MAX (8 * CONSOLE_COLUMN_KEYS_MAX)

#define NODE_OF(at) CONTAINER_OF(at, struct console_node, by_id)

const struct console_node *console_collector_node(const struct console_collector *collector,
                                                  uint64_t node_id) {
    const struct idmap_node *at = idmap_get(&collector->nodes, node_id);
    return at ? NODE_OF(at) : NULL;
}

/* ---- answers ---- */

static struct console_node_figures figures_of(const struct rpc_node_activity *activity) {
    double interval_us = (double)activity->interval_us;
    struct console_node_figures figures = {
        .insecure = activity->insecure,
        .memory_bytes = activity->memory_bytes,
        .processors = (double)activity->processor_us / interval_us,
        .write_p99_us = console_latency_quantile(activity->write_latency, 0.99),
    };
    for (int kind = 0; kind < RANGE_OPERATIONS; kind++)
        figures.per_s[kind] = (double)activity->store.operations[kind] * 1e6 / interval_us;
    return figures;
}

/* A node that was not heard for a while tells of more time than the column has: its average counts.
 */
static void add_to_column(struct console_column *column, const struct rpc_node_activity *activity) {
    column->told_ms = column->end_ms - column->begin_ms;
    double share = (double)column->told_ms * 1000 / (double)activity->interval_us;
    if (share > 0.5) share = 1;
    for (int kind = 0; kind < RANGE_OPERATIONS; kind++) {
        column->operations[kind] += share * (double)activity->store.operations[kind];
        key_counts_add_all(&column->keys[kind], &activity->store.keys[kind], (float)share);
        if (column->keys[kind].count > PILE_KEYS_MAX)
            key_counts_shrink(&column->keys[kind], PILE_KEYS_MAX / 2);
    }
    for (uint32_t i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++)
        column->write_latency[i] += activity->write_latency[i];
}

static void add_sample(struct console_column *column, const struct console_node *node) {
    const struct console_node_figures *figures = &node->figures;
    struct console_node_sample sample = {
        .node_id = node->by_id.id,
        .memory_bytes = figures->memory_bytes,
        .write_p99_us = figures->write_p99_us == UINT64_MAX ? 0 : figures->write_p99_us,
        .told_ms = (float)(column->end_ms - column->begin_ms),
        .processors = (float)figures->processors,
    };
    for (int kind = 0; kind < RANGE_OPERATIONS; kind++)
        sample.per_s[kind] = (float)figures->per_s[kind];
    console_node_samples_add(&column->nodes, &sample);
}

/* `activity` is NULL if the node has not answered. */
static void renew_waits(struct console_node *node, const struct rpc_node_activity *activity) {
    rpc_lock_waits_done(&node->waits);
    node->tells_waits = activity != NULL;
    if (!activity) return;
    for (uint32_t i = 0; i < activity->waits.count; i++)
        rpc_lock_waits_add(&node->waits, &activity->waits.items[i].wait);
    node->waits.total = activity->waits.total;
}

static void add_slow(struct console_collector *collector, const struct console_slow_write *slow) {
    collector->slow[collector->slow_count++ % CONSOLE_SLOW_WRITES_MAX] = *slow;
}

/* `origin` names the server. */
static void add_client_writes(struct console_collector *collector,
                              const struct rpc_client_writes *writes,
                              struct console_slow_write origin) {
    for (uint32_t i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++)
        collector->column.client_write_latency[i] += writes->latency[i];
    origin.is_call = true;
    for (uint32_t i = 0; i < writes->slow_count; i++) {
        origin.call = writes->slow[i];
        add_slow(collector, &origin);
    }
}

void console_collector_hear_router(struct console_collector *collector,
                                   const struct rpc_router_report *report) {
    if (collector->begun_us == 0) return; /* No round would end. */
    struct console_slow_write origin = {0};
    (void)snprintf(origin.router, sizeof(origin.router), "%s", report->address); /* or cut */
    add_client_writes(collector, &report->client_writes, origin);
}

static void take(struct console_node *node, const struct rpc_node_activity *activity) {
    struct console_collector *collector = node->collector;
    node->hearing = CONSOLE_TOLD;
    node->figures = figures_of(activity);
    if (activity->state != RPC_NODE_SERVING)
        buf_printf(&node->problem, "it is %s", rpc_node_state_name(activity->state));
    add_to_column(&collector->column, activity);
    add_sample(&collector->column, node);
    for (uint32_t i = 0; i < activity->store.slow_count; i++)
        add_slow(collector, &(struct console_slow_write){.node_id = node->by_id.id,
                                                         .write = activity->store.slow[i]});
    add_client_writes(collector, &activity->client_writes,
                      (struct console_slow_write){.node_id = node->by_id.id});
}

static void end_round(struct console_collector *collector) {
    console_history_add_take(&collector->history, &collector->column);
    rpc_timer_start(collector->loop, &collector->timer, collector->begun_us + ROUND_US);
}

static void answered(void *ctx, const struct rpc_status *status,
                     const struct rpc_node_activity *activity) {
    struct console_node *node = ctx;
    struct console_collector *collector = node->collector;
    buf_clear(&node->problem);
    node->heard_us = rpc_loop_now_us(collector->loop);
    renew_waits(node, activity);
    if (activity) {
        take(node, activity);
    } else {
        collector->column.nodes_missing++;
        node->hearing = CONSOLE_SILENT;
        buf_printf(&node->problem, "%s: %.*s", rpc_code_name(status->code), (int)status->text.len,
                   (const char *)status->text.data);
    }
    if (--collector->unanswered == 0) end_round(collector);
}

/* ---- whom to ask ---- */

static void follow_address(struct console_collector *collector,
                           const struct placement_node_address *named) {
    struct idmap_node *at = idmap_get(&collector->nodes, named->node_id);
    struct console_node *node = at ? NODE_OF(at) : MEMORY_NEW(struct console_node);
    if (!at) idmap_put(&collector->nodes, &node->by_id, named->node_id);
    node->collector = collector;
    node->round = collector->round;
    if (at && slice_equal(slice_from_text(rpc_client_address(node->client)), named->address))
        return;
    struct buf address = buf_from_slice(named->address);
    if (at) rpc_client_free(node->client);
    node->client = rpc_client_new(collector->loop, buf_text(&address));
    buf_done(&address);
}

static void drop_unnamed(struct console_collector *collector) {
    for (struct idmap_node *at = idmap_next(&collector->nodes, NULL), *next; at; at = next) {
        struct console_node *node = NODE_OF(at);
        next = idmap_next(&collector->nodes, at);
        if (node->round == collector->round) continue;
        rpc_client_free(node->client);
        idmap_remove(&collector->nodes, at->id);
        buf_done(&node->problem);
        rpc_lock_waits_done(&node->waits);
        memory_free(node);
    }
}

static void follow_nodes(struct console_collector *collector, uint64_t now_us) {
    const struct placement_ranges_query least = {.limit = 1};
    struct placement_range_map map;
    collector->round++;
    if (placement_driver_ranges(collector->driver, now_us, &least, &map) == STATUS_OK) {
        collector->cluster_id = map.cluster_id;
        for (uint32_t i = 0; i < map.node_count; i++)
            follow_address(collector, &map.nodes[i]);
    }
    drop_unnamed(collector);
}

/* ---- rounds ---- */

/* A round's answers tell of the time since the one before began. False: there is nobody to ask. */
static bool begin_round(struct console_collector *collector, uint64_t now_us) {
    uint64_t since_us = collector->begun_us ? collector->begun_us : now_us - ROUND_US;
    if (collector->begun_us == 0) collector->leads_since_us = now_us;
    follow_nodes(collector, now_us);
    collector->unanswered = (uint32_t)collector->nodes.count;
    collector->begun_us = collector->unanswered > 0 ? now_us : 0;
    collector->unasked = idmap_next(&collector->nodes, NULL);
    collector->column.begin_ms = since_us / 1000;
    collector->column.end_ms = now_us / 1000;
    return collector->unanswered > 0;
}

static void ask_batch(struct console_collector *collector) {
    for (uint32_t i = 0; i < BATCH_NODES && collector->unasked; i++) {
        struct console_node *node = NODE_OF(collector->unasked);
        const struct rpc_identity whom = {.cluster_id = collector->cluster_id,
                                          .node_id = node->by_id.id};
        rpc_node_take_activity(node->client, &whom, ASK_TIMEOUT_US, answered, node);
        collector->unasked = idmap_next(&collector->nodes, collector->unasked);
    }
}

static void fire(struct rpc_timer *timer) {
    struct console_collector *collector = CONTAINER_OF(timer, struct console_collector, timer);
    uint64_t now_us = clock_monotonic_us(clock_system());
    if (!collector->unasked && !begin_round(collector, now_us)) {
        rpc_timer_start(collector->loop, timer, now_us + ROUND_US);
        return;
    }
    ask_batch(collector);
    if (collector->unasked) rpc_timer_start(collector->loop, timer, now_us + BATCH_PAUSE_US);
}

void console_collector_start(struct console_collector *collector, struct rpc_loop *loop,
                             struct placement_driver *driver) {
    collector->loop = loop;
    collector->driver = driver;
    collector->timer.fire = fire;
    rpc_timer_start(loop, &collector->timer, rpc_loop_now_us(loop) + ROUND_US);
}

/* The answers of cancelled calls may end the round, and start the timer. */
void console_collector_done(struct console_collector *collector) {
    collector->round++;
    drop_unnamed(collector);
    if (collector->loop) rpc_timer_stop(collector->loop, &collector->timer);
    idmap_done(&collector->nodes);
    console_column_done(&collector->column);
    console_history_done(&collector->history);
}
