/* `flotilla bench timestamps`: the speed of placement's timestamp oracle. */
#include "cmd/admin/admin_ask.h"
#include "cmd/commands.h"
#include "program/common.h"
#include "rpc/placement/timestamp_load.h"

struct timestamps_options {
    struct common_options common;
    char *placement;
    uint64_t batch, duration_s, nodes, rate;
};

#define FIELD(name) offsetof(struct timestamps_options, name)

#define BATCH_MAX 1024u
#define NODES_MAX 500U
#define RATE_MAX 100000U

static const struct config_option option_list[] = {
    {"placement", CONFIG_ADDRESSES, FIELD(placement), "127.0.0.1:7001", "", 0, 0,
     "addresses of placement's members, comma-separated"},
    {"batch", CONFIG_U64, FIELD(batch), "128", "", 1, BATCH_MAX, "timestamps per request"},
    {"duration-s", CONFIG_U64, FIELD(duration_s), "3", "s", 1, 60, "how long to run"},
    {"nodes", CONFIG_U64, FIELD(nodes), "0", "", 0, NODES_MAX,
     "act as this many busy nodes of 8 workers, which slows the cluster's writes; 0: one worker",
     .flag_only = true},
    {"rate", CONFIG_U64, FIELD(rate), "1000", "", 1, RATE_MAX,
     "with --nodes: requests per second of each worker", .flag_only = true},
    COMMON_OPTIONS(struct timestamps_options),
};

static const struct config_table timestamps_table = {
    .command = "bench timestamps",
    .synopsis = "Requests timestamps from placement as one worker of a node does, one batch at a "
                "time. Prints their rate and the latency of a request as one line of JSON.",
    .examples = "  flotilla bench timestamps --batch 1\n"
                "  flotilla bench timestamps --nodes 30 --batch 10\n",
    TABLE_OPTIONS(option_list),
};

struct measurement {
    struct admin_asker asker;
    struct buf leader; /* its address */
    struct rpc_timestamp_probe probe;
    struct rpc_timestamp_load load;
};

static void listed(void *ctx, enum status status, struct slice text,
                   const struct placement_member_list *list) {
    struct measurement *measurement = ctx;
    measurement->asker.answered = true;
    if (status != STATUS_OK) buf_assign(&measurement->asker.text, text);
    for (uint32_t i = 0; list && i < list->count; i++) {
        struct slice address = list->members[i].address;
        if (list->members[i].leads)
            buf_printf(&measurement->leader, "%.*s", (int)address.len, (const char *)address.data);
        measurement->probe.cluster_id = list->cluster_id;
    }
}

static int measure(struct measurement *measurement) {
    struct admin_asker *asker = &measurement->asker;
    struct rpc_timestamp_probe *probe = &measurement->probe;
    placement_client_members(asker->client, listed, measurement);
    rpc_loop_wait(asker->loop, &asker->answered);
    if (measurement->leader.len == 0) {
        if (asker->text.len == 0)
            buf_printf(&asker->text, "no leader of placement answers: check --placement");
        common_complain(asker->command, &asker->text);
        return CMD_FAILED;
    }
    probe->address = (const char *)measurement->leader.data;
    const enum status status =
        measurement->load.nodes > 0
            ? rpc_timestamp_load_run(asker->loop, measurement->load, probe, &asker->text)
            : rpc_timestamp_probe_run(asker->loop, probe, &asker->text);
    if (status != STATUS_OK) {
        common_complain(asker->command, &asker->text);
        return CMD_FAILED;
    }
    cJSON *object = json_object();
    json_add_u64(object, "batch", probe->batch);
    json_add_u64(object, "timestamps_per_s", probe->timestamps * 1000000 / probe->elapsed_us);
    json_add_u64(object, "p50_us", histogram_quantile(&probe->latency_us, 0.5));
    json_add_u64(object, "p99_us", histogram_quantile(&probe->latency_us, 0.99));
    common_print_json_take(object);
    return CMD_OK;
}

static int bench_timestamps(const struct command_args *args) {
    struct timestamps_options options = {0};
    int exit_code = CMD_USAGE;
    int load = common_load(&timestamps_table, args, &options, &options.common);
    if (load != COMMON_GO_ON) return load;
    struct measurement measurement = {
        .probe = {.batch = (uint32_t)options.batch, .duration_us = options.duration_s * 1000000},
        .load = {.nodes = (uint32_t)options.nodes, .requests_per_s = (uint32_t)options.rate}};
    if (admin_asker_init(&measurement.asker, timestamps_table.command, options.placement, 0))
        exit_code = measure(&measurement);
    admin_asker_done(&measurement.asker);
    buf_done(&measurement.leader);
    config_free_values(&timestamps_table, &options);
    return exit_code;
}

const struct command command_bench_timestamps = {
    .name = "timestamps",
    .help = "measure placement's timestamp oracle",
    .run = bench_timestamps,
    .table = &timestamps_table,
};
