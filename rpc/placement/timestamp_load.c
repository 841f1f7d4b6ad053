#include "rpc/placement/timestamp_load.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "placement/oracle/timestamps.h"
#include "rpc/placement/placement_client_internal.h"

#define PATIENCE_US 10000000U /* for the first answers, and for the last */

struct worker {
    struct node *node;
    struct rpc_timer timer;
    uint64_t due_us;     /* of its newest request */
    uint64_t timestamps; /* that it has got since the run began */
    uint64_t least_ts;   /* above all that any worker had got before that request */
};

struct node {
    struct run *run;
    struct placement_client *client;
    struct worker workers[RPC_TIMESTAMP_LOAD_WORKERS];
};

struct run {
    struct rpc_loop *loop;
    struct rpc_timestamp_load load;
    struct rpc_timestamp_probe *probe;
    struct node *nodes;
    struct prng prng;
    uint64_t began_us; /* 0: the nodes are connecting, with one request of each worker */
    uint64_t next_ts;  /* above all that were granted */
    uint32_t busy_workers;
    bool idle, went_back;
};

static uint32_t timestamps_wanted(const struct worker *worker) {
    const struct run *run = worker->node->run;
    if (!run->began_us) return 1;
    const uint64_t per_s = (uint64_t)run->load.requests_per_s * run->probe->batch;
    const uint64_t writes = (worker->due_us - run->began_us) * per_s / 1000000;
    if (writes <= worker->timestamps) return 1;
    return (uint32_t)min_u64(writes - worker->timestamps, PLACEMENT_TIMESTAMPS_PER_MS);
}

static void ask(struct rpc_timer *timer) {
    struct worker *worker = CONTAINER_OF(timer, struct worker, timer);
    const struct node *node = worker->node;
    const struct range_oracle oracle = placement_client_oracle(node->client);
    worker->least_ts = node->run->next_ts;
    oracle.request(oracle.ctx, (uint32_t)(worker - node->workers), timestamps_wanted(worker));
}

/* Intervals vary, or a node's workers would fall into step and share every message. */
static void plan_request(struct worker *worker, uint64_t now_us) {
    struct run *run = worker->node->run;
    const uint64_t interval_us =
        prng_between(&run->prng, 0, 2 * 1000000 / run->load.requests_per_s);
    worker->due_us = max_u64(worker->due_us + interval_us, now_us);
    rpc_timer_start(run->loop, &worker->timer, worker->due_us);
}

static void on_grant(void *ctx, const struct placement_grant *grant) {
    struct node *node = ctx;
    struct run *run = node->run;
    struct worker *worker = &node->workers[grant->worker];
    struct rpc_timestamp_probe *probe = run->probe;
    const uint64_t now_us = rpc_loop_now_us(run->loop);
    run->went_back |= grant->first < worker->least_ts;
    run->next_ts = max_u64(run->next_ts, grant->first + grant->count);
    if (run->began_us) {
        histogram_record(&probe->latency_us, now_us - worker->due_us);
        worker->timestamps += grant->count;
        probe->timestamps += grant->count;
        probe->elapsed_us = now_us - run->began_us;
    }
    if (run->began_us && probe->elapsed_us < probe->duration_us) {
        plan_request(worker, now_us);
        return;
    }
    run->busy_workers--;
    run->idle = run->busy_workers == 0;
}

static enum status node_init(struct node *node, struct run *run, struct buf *error) {
    const struct placement_client_config config = {.loop = run->loop,
                                                   .addresses = run->probe->address};
    const enum status status = placement_client_new(&config, error, &node->client);
    if (status != STATUS_OK) return status;
    node->run = run;
    for (uint32_t i = 0; i < RPC_TIMESTAMP_LOAD_WORKERS; i++)
        node->workers[i] = (struct worker){.node = node, .timer.fire = ask};
    node->client->identity.cluster_id = run->probe->cluster_id;
    placement_oracle_deliver_to(node->client, on_grant, node);
    placement_oracle_start(node->client);
    return STATUS_OK;
}

static void node_done(struct node *node) {
    if (!node->client) return;
    for (uint32_t i = 0; i < RPC_TIMESTAMP_LOAD_WORKERS; i++)
        rpc_timer_stop(node->run->loop, &node->workers[i].timer);
    placement_client_free(node->client);
}

/* Starts every worker, and waits until each has had its last answer. */
static enum status run_workers(struct run *run, struct buf *error) {
    const uint64_t now_us = rpc_loop_now_us(run->loop);
    run->busy_workers = run->load.nodes * RPC_TIMESTAMP_LOAD_WORKERS;
    run->idle = false;
    for (uint32_t i = 0; i < run->load.nodes; i++) {
        for (uint32_t j = 0; j < RPC_TIMESTAMP_LOAD_WORKERS; j++) {
            run->nodes[i].workers[j].due_us = now_us;
            plan_request(&run->nodes[i].workers[j], now_us);
        }
    }
    if (!rpc_loop_run_until(run->loop, &run->idle, run->probe->duration_us + PATIENCE_US)) {
        buf_printf(error, "placement at %s has left %u workers without timestamps; see its log",
                   run->probe->address, run->busy_workers);
        return STATUS_UNAVAILABLE;
    }
    if (!run->went_back) return STATUS_OK;
    buf_printf(error, "a timestamp went backwards");
    return STATUS_UNAVAILABLE;
}

enum status rpc_timestamp_load_run(struct rpc_loop *loop, struct rpc_timestamp_load load,
                                   struct rpc_timestamp_probe *probe, struct buf *error) {
    struct run run = {.loop = loop, .load = load, .probe = probe};
    run.nodes = memory_zalloc(load.nodes * sizeof(*run.nodes));
    prng_init(&run.prng, 1);
    histogram_init(&probe->latency_us);
    probe->timestamps = probe->elapsed_us = 0;
    enum status status = STATUS_OK;
    for (uint32_t i = 0; i < load.nodes && status == STATUS_OK; i++)
        status = node_init(&run.nodes[i], &run, error);
    if (status == STATUS_OK) status = run_workers(&run, error);
    run.began_us = rpc_loop_now_us(loop);
    if (status == STATUS_OK) status = run_workers(&run, error);
    for (uint32_t i = 0; i < load.nodes; i++)
        node_done(&run.nodes[i]);
    memory_free(run.nodes);
    return status;
}
