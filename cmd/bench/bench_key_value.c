/* `flotilla bench put`, `get`, `mixed` and `scan`. */
#include <inttypes.h>
#include <stdio.h>

#include "bench/key_value.h"
#include "bench/limits.h"
#include "cmd/bench/bench.h"
#include "cmd/commands.h"

struct key_value_options {
    struct common_options common;
    struct load_options load;
    uint64_t keys, value_bytes, read_percent, scan_rows, pair_distance, preload_batch;
    char *distribution;
    double zipf;
    bool random_values, preload, request_ids, follower_reads, stale_reads, snapshot_reads,
        read_modify_write, read_before_write;
};

#define OPTION(...) OPTION_OF(struct key_value_options, __VA_ARGS__)

/* The commands differ in these defaults only. */
#define KV_OPTIONS(default_read_percent, default_preload, default_scan_rows)                       \
    {                                                                                              \
        OPTION("keys", CONFIG_U64, keys, "100000", "", 1, BENCH_KEYS_MAX, "number of keys"),       \
            OPTION("value-bytes", CONFIG_U64, value_bytes, "256", "bytes", KEY_VALUE_BYTES_MIN,    \
                   TXN_VALUE_BYTES_MAX, "size of each value"),                                     \
            OPTION("random-values", CONFIG_BOOL, random_values, "false", "", 0, 0,                 \
                   "use random values, which do not compress"),                                    \
            OPTION("distribution", CONFIG_CHOICE, distribution, "uniform",                         \
                   "uniform|zipf|sequential", 0, 0,                                                \
                   "how keys are chosen: uniform, zipf or sequential"),                            \
            OPTION("zipf", CONFIG_DOUBLE, zipf, "0.99", "", 0, 0,                                  \
                   "skew of the zipf distribution"),                                               \
            OPTION("read-percent", CONFIG_U64, read_percent, default_read_percent, "%", 0, 100,    \
                   "percentage of operations that are reads"),                                     \
            OPTION("scan-rows", CONFIG_U64, scan_rows, default_scan_rows, "", 0, 10000,            \
                   "rows that each read scans from its key; 0: a point read"),                     \
            OPTION(                                                                                \
                "pair-distance", CONFIG_U64, pair_distance, "0", "keys", 0, BENCH_KEYS_MAX,        \
                "each write atomically puts a second key, this many keys further on; 0: one key"), \
            OPTION("read-modify-write", CONFIG_BOOL, read_modify_write, "false", "", 0, 0,         \
                   "each operation reads its keys and writes them if they are unchanged, or "      \
                   "else backs off and retries (not for etcd)"),                                   \
            OPTION("read-before-write", CONFIG_BOOL, read_before_write, "false", "", 0, 0,         \
                   "each write reads its key first, without a guard, as in YCSB's workload F"),    \
            OPTION("preload", CONFIG_BOOL, preload, default_preload, "", 0, 0,                     \
                   "write every key once before the run"),                                         \
            OPTION("preload-batch", CONFIG_U64, preload_batch, "1", "keys", 1, 128,                \
                   "keys in each write of the preload"),                                           \
            OPTION("request-ids", CONFIG_BOOL, request_ids, "false", "", 0, 0,                     \
                   "give writes a request id; without one, a retried put may be applied twice"),   \
            OPTION("follower-reads", CONFIG_BOOL, follower_reads, "false", "", 0, 0,               \
                   "let the nearest replica answer reads, which stay linearizable"),               \
            OPTION("stale-reads", CONFIG_BOOL, stale_reads, "false", "", 0, 0,                     \
                   "let the node that is asked answer reads from its own replica (etcd: "          \
                   "serializable reads)"),                                                         \
            OPTION("snapshot-reads", CONFIG_BOOL, snapshot_reads, "false", "", 0, 0,               \
                   "each read is one snapshot of all its ranges; overrides --stale-reads"),        \
            LOAD_OPTIONS(struct key_value_options), COMMON_OPTIONS(struct key_value_options),      \
    }

static const struct config_option put_options[] = KV_OPTIONS("0", "false", "0");
static const struct config_option get_options[] = KV_OPTIONS("100", "true", "0");
static const struct config_option mixed_options[] = KV_OPTIONS("50", "true", "0");
static const struct config_option scan_options[] = KV_OPTIONS("100", "true", "100");

#define KV_SYNOPSIS(does)                                                                       \
    does " Each value identifies its key, and reads check that. At the end a scan checks that " \
         "every acknowledged key exists. Exits with 0 only if both checks pass."

static const struct config_table put_table = {
    .command = "bench put",
    .synopsis = KV_SYNOPSIS("Writes single keys."),
    .examples = "  flotilla bench put --clients 16 --in-flight 64\n"
                "  flotilla bench put --clients 1 --in-flight 1 --distribution sequential\n",
    TABLE_OPTIONS(put_options),
};

static const struct config_table get_table = {
    .command = "bench get",
    .synopsis = KV_SYNOPSIS("Writes every key once, then reads single keys."),
    .examples = "  flotilla bench get --clients 16 --in-flight 64 --distribution zipf\n",
    TABLE_OPTIONS(get_options),
};

static const struct config_table mixed_table = {
    .command = "bench mixed",
    .synopsis = KV_SYNOPSIS("Writes every key once, then reads and writes single keys."),
    .examples = "  flotilla bench mixed --read-percent 95\n",
    TABLE_OPTIONS(mixed_options),
};

static const struct config_table scan_table = {
    .command = "bench scan",
    .synopsis = KV_SYNOPSIS("Writes every key once, then runs short scans."),
    .examples = "  flotilla bench scan --scan-rows 100\n",
    TABLE_OPTIONS(scan_options),
};

static enum key_distribution distribution_named(const char *name) {
    if (strcmp(name, "zipf") == 0) return KEYS_ZIPF;
    return strcmp(name, "sequential") == 0 ? KEYS_SEQUENTIAL : KEYS_UNIFORM;
}

static enum status preload(struct load_run *run, struct key_value *workload, struct buf *error) {
    fprintf(stderr, "preloading %" PRIu32 " keys\n", workload->config.keys);
    struct bench_load_config config = load_run_config(run);
    config.count = config.duration_us = 0; /* to the last key */
    config.rate_per_s = 0;
    /* Not what is being measured: as fast as the cluster takes it. */
    if (config.in_flight < LOAD_RUN_IN_FLIGHT_MIN) config.in_flight = LOAD_RUN_IN_FLIGHT_MIN;
    if (config.clients * config.in_flight > BENCH_IN_FLIGHT_MAX)
        config.clients = BENCH_IN_FLIGHT_MAX / config.in_flight;
    struct bench_workload writes = key_value_preload(workload);
    struct bench_load *load = load_run_once(run, &config, &writes, error);
    const struct bench_totals *totals = bench_load_totals(load);
    uint64_t written = totals->done * workload->config.preload_batch;
    bool complete = written >= workload->config.keys;
    if (!complete && error->len == 0)
        buf_printf(error, "only %" PRIu64 " of %" PRIu32 " keys could be written", written,
                   workload->config.keys);
    bench_load_free(load);
    return complete ? STATUS_OK : STATUS_UNAVAILABLE;
}

struct final_check {
    struct key_value *workload;
    struct key_value_check check;
};

static void check_one(void *ctx, struct slice key, struct slice value) {
    struct final_check *final = ctx;
    key_value_check_row(final->workload, &final->check, key, value);
}

static enum status verify_keys(struct load_run *run, struct key_value *workload, bool *ret_clean,
                               struct buf *error) {
    struct final_check final = {.workload = workload};
    struct slice start = SLICE_LITERAL(KEY_VALUE_PREFIX), end = SLICE_LITERAL("kv0");
    fprintf(stderr, "verifying\n");
    enum status status =
        bench_session_scan(run->session, start, end, run->options->settle_s * 1000000 + 1000000,
                           check_one, &final, error);
    if (status != STATUS_OK) return status;
    key_value_check_finish(workload, &final.check);
    fprintf(stderr, "verified %" PRIu64 " keys: lost %" PRIu64 ", malformed %" PRIu64 "\n",
            final.check.present, final.check.lost, final.check.malformed);
    *ret_clean = final.check.lost == 0 && final.check.malformed == 0;
    return STATUS_OK;
}

static int run_phases(struct load_run *run, const struct key_value_options *options,
                      struct key_value *workload) {
    struct buf error = {0}, summary = {0};
    struct bench_load *load = NULL;
    int exit_code = CMD_FAILED;
    bool clean = true;
    if (options->preload && preload(run, workload, &error) != STATUS_OK) goto out;
    struct bench_workload bench_workload = key_value_workload(workload);
    load = load_run_measure(run, &bench_workload, &error);
    struct bench_report report = {.load = load, .unit = run->unit};
    bench_append_summary(&summary, &report);
    fprintf(stderr, "%.*s", (int)summary.len, (const char *)summary.data);
    if (error.len > 0) goto out;
    if (workload->misses > 0)
        fprintf(stderr, "%" PRIu64 " reads found a key that was never written\n", workload->misses);
    if (options->load.verify && verify_keys(run, workload, &clean, &error) != STATUS_OK) goto out;
    struct bench_result result = bench_result_of(&report);
    if (load_run_report(run, &result, &error) != STATUS_OK) goto out;
    if (clean) exit_code = CMD_OK;
out:
    if (error.len > 0) common_complain(run->command, &error);
    bench_load_free(load);
    buf_done(&error);
    buf_done(&summary);
    return exit_code;
}

static int run_key_value(const struct config_table *table, const char *unit,
                         const struct key_value_options *options) {
    struct load_run run;
    struct buf error = {0};
    enum key_distribution distribution = distribution_named(options->distribution);
    if (options->read_modify_write && options->scan_rows > 0) {
        common_complain_text(table->command,
                             "--read-modify-write reads single keys; give --scan-rows 0");
        return CMD_USAGE;
    }
    enum status status = load_run_open(&run, table->command, unit, &options->load, &error);
    if (status != STATUS_OK) {
        common_complain(table->command, &error);
        load_run_close(&run);
        buf_done(&error);
        return common_exit_code(status);
    }
    struct key_value workload;
    key_value_init(&workload,
                   &(struct key_value_config){.keys = (uint32_t)options->keys,
                                              .value_bytes = (uint32_t)options->value_bytes,
                                              .preload_batch = (uint32_t)options->preload_batch,
                                              .random_values = options->random_values,
                                              .distribution = distribution,
                                              .zipf_exponent = options->zipf,
                                              .read_percent = (uint32_t)options->read_percent,
                                              .scan_rows = (uint32_t)options->scan_rows,
                                              .pair_distance = (uint32_t)options->pair_distance,
                                              .read_modify_write = options->read_modify_write,
                                              .read_before_write = options->read_before_write,
                                              .request_ids = options->request_ids,
                                              .snapshot_reads = options->snapshot_reads,
                                              .follower_reads = options->follower_reads,
                                              .stale_reads = options->stale_reads,
                                              .seed = options->load.seed,
                                              .run = prng_seed_from_system()});
    int exit_code = run_phases(&run, options, &workload);
    load_run_close(&run);
    key_value_done(&workload);
    return exit_code;
}

/* What the report calls the operations. */
static const char *unit_of(const struct config_table *table) {
    if (table == &put_table) return "puts";
    if (table == &get_table) return "gets";
    return table == &scan_table ? "scans" : "operations";
}

static int run_command(const struct command_args *args) {
    const struct config_table *table = args->table;
    struct key_value_options options = {0};
    int loaded = common_load(table, args, &options, &options.common);
    if (loaded != COMMON_GO_ON) return loaded;
    int exit_code = run_key_value(table, unit_of(table), &options);
    config_free_values(table, &options);
    return exit_code;
}

const struct command command_bench_put = {
    .name = "put", .help = "write single keys", .run = run_command, .table = &put_table};

const struct command command_bench_get = {
    .name = "get", .help = "read single keys", .run = run_command, .table = &get_table};

const struct command command_bench_mixed = {
    .name = "mixed",
    .help = "read and write single keys",
    .run = run_command,
    .table = &mixed_table,
};

const struct command command_bench_scan = {
    .name = "scan", .help = "run short scans", .run = run_command, .table = &scan_table};
