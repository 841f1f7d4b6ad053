#include "tests/sim/machines/processor.h"

#include "range/metrics.h"
#include "tests/memory_engine/memory_engine.h"

const struct sim_costs sim_real_costs = {{
    [SIM_WORK_WAKE] = 8000,
    [SIM_WORK_SYNC] = 80000,
    [SIM_WORK_FRAME] = 15000,
    [SIM_WORK_CALL] = 4000,
    [SIM_WORK_ATTEMPT] = 4000,
    [SIM_WORK_MEMBER] = 15000,
    [SIM_WORK_REQUEST] = 4000,
    [SIM_WORK_RAFT_MESSAGE] = 1000,
    [SIM_WORK_ENTRY] = 2000,
    [SIM_WORK_COMMAND] = 3500,
    [SIM_WORK_ROW] = 3500,
    [SIM_WORK_EVENT] = 2000,
}};

static uint64_t total(const struct metric *metric) {
    return (uint64_t)atomic_load(&metric->value);
}

void sim_work_of_store(struct sim_work *work, struct storage_engine *engine) {
    work->counts[SIM_WORK_REQUEST] = total(&metric_range_requests_total);
    work->counts[SIM_WORK_RAFT_MESSAGE] = total(&metric_range_raft_messages_sent_total) +
                                          total(&metric_range_raft_messages_received_total);
    work->counts[SIM_WORK_ENTRY] = total(&metric_range_entries_proposed_total);
    work->counts[SIM_WORK_COMMAND] = total(&metric_range_commands_applied_total);
    work->counts[SIM_WORK_ROW] = memory_engine_rows_written(engine);
    work->counts[SIM_WORK_EVENT] = total(&metric_range_watch_events_total);
}

uint64_t sim_work_ns(const struct sim_costs *costs, const struct sim_work *before,
                     const struct sim_work *after) {
    uint64_t ns = 0;
    for (uint32_t kind = 0; kind < SIM_WORK_KIND_COUNT; kind++)
        ns += (after->counts[kind] - before->counts[kind]) * costs->ns[kind];
    return ns;
}
