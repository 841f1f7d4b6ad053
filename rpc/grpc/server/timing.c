#include "rpc/grpc/server/timing.h"

#include <stdio.h>

#include "base/mutex.h"

#define LABELS_BYTES_MAX 48U

static const char *const kind_names[RPC_KINDS] = {
    [RPC_KIND_READ] = "read",     [RPC_KIND_SCAN] = "scan",
    [RPC_KIND_STEP] = "step",     [RPC_KIND_LEASE] = "lease",
    [RPC_KIND_BULK] = "bulk",     [RPC_KIND_WRITE] = "write",
    [RPC_KIND_COMMIT] = "commit", [RPC_KIND_LOCKING_READ] = "locking_read",
    [RPC_KIND_HOLD] = "hold",     [RPC_KIND_BOOKKEEPING] = "ledger"};
static const char *const outcome_names[RPC_OUTCOMES] = {[RPC_OUTCOME_OK] = "ok",
                                                        [RPC_OUTCOME_REFUSED] = "refused",
                                                        [RPC_OUTCOME_BUSY] = "busy",
                                                        [RPC_OUTCOME_TIMEOUT] = "timeout",
                                                        [RPC_OUTCOME_FAILED] = "failed"};

/* All of this is part of the process's metrics. */
static struct series {
    struct metric metric;
    char labels[LABELS_BYTES_MAX];
} all_series[RPC_KINDS][RPC_OUTCOMES];

static struct {
    uint64_t slow_us; /* set before threads start */
    pthread_mutex_t lock;
    uint64_t taken[METRIC_HISTOGRAM_BUCKETS]; /* the totals at the last taking */
    _Atomic uint32_t slow_count;              /* written under the lock */
    struct rpc_slow_write slow[RPC_SLOW_WRITES_MAX];
} writes = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* Every series is shown from the start: a rate misses what a series has in its first sample. */
static void register_series(int kind, int outcome) {
    struct series *series = &all_series[kind][outcome];
    if (series->metric.name) return;
    int len = snprintf(series->labels, sizeof(series->labels), "kind=\"%s\",outcome=\"%s\"",
                       kind_names[kind], outcome_names[outcome]);
    ASSERT(len > 0 && (size_t)len < sizeof(series->labels));
    series->metric = (struct metric){
        .name = "client_call_us",
        .unit = "us",
        .help = "time of a client's call, from its arrival at this server to its answer",
        .kind = METRIC_HISTOGRAM,
        .labels = series->labels};
    metrics_register(&series->metric);
}

void rpc_timing_register(uint64_t slow_us) {
    writes.slow_us = slow_us;
    for (int kind = RPC_KIND_UNTIMED + 1; kind < RPC_KINDS; kind++)
        for (int outcome = 0; outcome < RPC_OUTCOMES; outcome++)
            register_series(kind, outcome);
}

enum rpc_outcome rpc_outcome_from_code(enum rpc_code code) {
    switch (code) {
    case RPC_OK:
        return RPC_OUTCOME_OK;
    case RPC_RESOURCE_EXHAUSTED:
        return RPC_OUTCOME_BUSY;
    case RPC_DEADLINE_EXCEEDED:
        return RPC_OUTCOME_TIMEOUT;
    case RPC_CANCELLED:
    case RPC_UNKNOWN:
    case RPC_INTERNAL:
    case RPC_UNAVAILABLE:
    case RPC_DATA_LOSS:
        return RPC_OUTCOME_FAILED;
    default:
        return RPC_OUTCOME_REFUSED;
    }
}

/* When all writes are slow, nearly all return at once. */
static void keep_slow(const struct rpc_timing *timing, enum rpc_outcome outcome,
                      const struct account *account, uint64_t now_us) {
    if (atomic_load(&writes.slow_count) == RPC_SLOW_WRITES_MAX) return;
    struct rpc_slow_write write = {.at_us = now_us,
                                   .total_us = now_us - timing->arrived_us,
                                   .caller = *account_caller(account)};
    const char *slash = strrchr(timing->method, '/');
    /* A text that is too long is cut. */
    (void)snprintf(write.method, sizeof(write.method), "%s", slash ? slash + 1 : timing->method);
    (void)snprintf(write.kind, sizeof(write.kind), "%s", kind_names[timing->kind]);
    (void)snprintf(write.outcome, sizeof(write.outcome), "%s", outcome_names[outcome]);
    mutex_lock(&writes.lock);
    if (writes.slow_count < RPC_SLOW_WRITES_MAX) writes.slow[writes.slow_count++] = write;
    mutex_unlock(&writes.lock);
}

void rpc_timing_end(struct rpc_timing *timing, enum rpc_outcome outcome,
                    const struct account *account, uint64_t now_us) {
    ASSERT(timing->kind < RPC_KINDS && outcome < RPC_OUTCOMES && timing->arrived_us <= now_us);
    struct metric *metric = &all_series[timing->kind][outcome].metric;
    if (!metric->name) return; /* The call is untimed, or this process is no server for clients. */
    uint64_t total_us = now_us - timing->arrived_us;
    metric_observe(metric, total_us);
    if (writes.slow_us > 0 && total_us >= writes.slow_us && timing->kind >= RPC_KIND_WRITE)
        keep_slow(timing, outcome, account, now_us);
    timing->kind = RPC_KIND_UNTIMED;
}

static uint64_t writes_in(uint32_t bucket) {
    uint64_t total = 0;
    for (int kind = RPC_KIND_WRITE; kind < RPC_KINDS; kind++)
        for (int outcome = 0; outcome < RPC_OUTCOMES; outcome++)
            total += atomic_load(&all_series[kind][outcome].metric.buckets[bucket]);
    return total;
}

void rpc_timing_take_writes(struct rpc_client_writes *ret_writes) {
    mutex_lock(&writes.lock);
    for (uint32_t i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++) {
        ret_writes->latency[i] = writes_in(i) - writes.taken[i];
        writes.taken[i] += ret_writes->latency[i];
    }
    ret_writes->slow_count = atomic_exchange(&writes.slow_count, 0);
    memcpy(ret_writes->slow, writes.slow, sizeof(writes.slow));
    mutex_unlock(&writes.lock);
}
