/* `flotilla bench append`: the workload of bench/append.h runs, comes to rest, reads every list
 * once more, and its history is judged. A signal ends the phase that it meets. */
#include <stdio.h>

#include "base/clock.h"
#include "base/memory.h"
#include "bench/append.h"
#include "cmd/commands.h"
#include "cmd/kv/kv.h"
#include "program/common.h"
#include "program/signals.h"
#include "rpc/kv/kv_client.h"

#define HISTORY_MAX 1000000u /* transactions: the run ends there */
#define RETRY_US 20000u
#define LOOK_US 20000u

struct append_options {
    struct common_options common;
    char *router, *history;
    uint64_t clients, duration_s, settle_s, timeout_ms, think_ms;
    bool snapshot_isolation;
};

#define OPTION(...) OPTION_OF(struct append_options, __VA_ARGS__)

static const struct config_option append_option_table[] = {
    CLIENT_ROUTER_OPTION(offsetof(struct append_options, router)),
    OPTION("clients", CONFIG_U64, clients, "8", "", 1, 1024, "number of concurrent transactions"),
    OPTION("duration-s", CONFIG_U64, duration_s, "10", "s", 1, 86400, "how long to run the load"),
    OPTION("think-ms", CONFIG_U64, think_ms, "0", "ms", 0, 10000, "pause between a client's steps"),
    OPTION("timeout-ms", CONFIG_U64, timeout_ms, "2000", "ms", 1, 300000,
           "time limit for each request"),
    OPTION("settle-s", CONFIG_U64, settle_s, "120", "s", 1, 86400,
           "how long to wait for the last outcomes, and again for the final reads"),
    OPTION("snapshot-isolation", CONFIG_BOOL, snapshot_isolation, "false", "", 0, 0,
           "use snapshot isolation; write skew is then reported, but is not a failure"),
    OPTION("history", CONFIG_PATH, history, "", "", 0, 0,
           "write the history to this file, a line of JSON per transaction"),
    COMMON_OPTIONS(struct append_options),
};

static const struct config_table append_table = {
    .command = "bench append",
    .synopsis =
        "Runs interactive transactions that read and append to eight lists, append/0 to append/7; "
        "split the ranges at those keys first. The history is then checked for isolation "
        "anomalies. Exit codes: 0 none was found, 1 one was found or the check was inconclusive.",
    .examples = "  flotilla bench append --duration-s 30 --history history.jsonl\n",
    TABLE_OPTIONS(append_option_table),
};

struct runner {
    struct run *run;
    struct rpc_timer timer;
    struct bench_append_client *client;
};

struct run {
    const struct append_options *options;
    struct rpc_loop *loop;
    struct kv_client *connection;
    struct bench_append append;
    struct runner *runners;
    bool interrupted;
};

static uint64_t now_us(void *ctx) {
    const struct run *run = ctx;
    return rpc_loop_now_us(run->loop);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    const struct run *run = ctx;
    const struct router_reply closed = {.code = ROUTER_UNAVAILABLE};
    if (run->connection)
        kv_client_submit(run->connection, request, done, done_ctx);
    else
        done(done_ctx, &closed);
}

static void wake(void *ctx, bool failed) {
    struct runner *runner = ctx;
    struct run *run = runner->run;
    uint64_t think_us = run->append.phase == BENCH_APPEND_RUNS ? run->options->think_ms * 1000 : 0;
    rpc_timer_start(run->loop, &runner->timer, now_us(run) + (failed ? RETRY_US : think_us));
}

static void on_timer(struct rpc_timer *timer) {
    struct runner *runner = CONTAINER_OF(timer, struct runner, timer);
    const struct router_port port = {.ctx = runner->run, .submit = submit, .now_us = now_us};
    bench_append_turn(runner->client, &port, now_us(runner->run));
}

static void on_signal(void *ctx, uint32_t number) {
    struct run *run = ctx;
    run->interrupted = true;
}

static bool phase_is_over(const struct run *run) {
    if (run->append.phase == BENCH_APPEND_RUNS) return run->append.history.count >= HISTORY_MAX;
    for (uint32_t i = 0; i < run->options->clients; i++)
        if (!bench_append_idle(run->runners[i].client)) return false;
    return true;
}

static bool run_phase(struct run *run, uint64_t seconds) {
    uint64_t end_us = now_us(run) + seconds * 1000000;
    for (uint32_t i = 0; run->append.phase != BENCH_APPEND_RESTS && i < run->options->clients; i++)
        wake(&run->runners[i], false);
    run->interrupted = false;
    while (!phase_is_over(run))
        if (now_us(run) >= end_us || rpc_loop_run_until(run->loop, &run->interrupted, LOOK_US))
            return false;
    return true;
}

/* False: the history is not complete. */
static bool run_phases(struct run *run, cJSON *figures) {
    struct bench_append *append = &run->append;
    uint64_t begun_us = now_us(run);
    (void)run_phase(run, run->options->duration_s); /* any end is fine */
    append->phase = BENCH_APPEND_RESTS;
    bool rests = run_phase(run, run->options->settle_s);
    json_add_u64(figures, "committed", append->committed);
    json_add_u64(figures, "conflicts", append->conflicts);
    json_add_u64(figures, "failed", append->failed);
    json_add_u64(figures, "settled", append->settled);
    json_add_u64(figures, "committed_per_s",
                 append->committed * 1000000 / (now_us(run) - begun_us + 1));
    if (!rests || append->committed == 0) return false;
    append->phase = BENCH_APPEND_VERIFIES;
    return run_phase(run, run->options->settle_s);
}

static bool make_history(struct run *run, cJSON *figures) {
    const struct kv_client_config config = {.address = run->options->router};
    uint32_t count = (uint32_t)run->options->clients;
    run->loop = security_loop_new();
    run->connection = kv_client_new(run->loop, &config);
    run->runners = memory_alloc(count * sizeof(*run->runners));
    struct signals *signals = signals_watch(run->loop, on_signal, run);
    for (uint32_t i = 0; i < count; i++)
        run->runners[i] =
            (struct runner){.run = run,
                            .timer.fire = on_timer,
                            .client = bench_append_client_new(&run->append, i, &run->runners[i])};
    bool complete = run_phases(run, figures);
    kv_client_free(run->connection);
    run->connection = NULL; /* open transactions still release their locks */
    for (uint32_t i = 0; i < count; i++) {
        rpc_timer_stop(run->loop, &run->runners[i].timer);
        bench_append_client_free(run->runners[i].client);
    }
    memory_free(run->runners);
    signals_free(signals);
    rpc_loop_free(run->loop);
    return complete;
}

static bool save(const struct bench_history *history, const char *path) {
    FILE *file = fopen(path, "we");
    struct buf line = {0};
    bool written = file != NULL;
    for (uint32_t i = 0; written && i < history->count; i++) {
        buf_clear(&line);
        bench_history_line(history, i, &line);
        written = fwrite(line.data, 1, line.len, file) == line.len;
    }
    if (file && fclose(file) != 0) written = false;
    if (!written) common_complain_text(append_table.command, "cannot write %s: %m", path);
    buf_done(&line);
    return written;
}

static bool judge(const struct bench_append *append, cJSON *figures) {
    struct buf report = {0};
    enum bench_anomaly anomaly = bench_history_check(&append->history, &report);
    if (anomaly) common_complain(append_table.command, &report);
    if (append->complaint.len > 0) common_complain(append_table.command, &append->complaint);
    json_add_bool(figures, "strictly_serializable", !anomaly);
    buf_done(&report);
    return append->complaint.len == 0 &&
           (!anomaly || (append->snapshot_isolation && anomaly >= BENCH_ANOMALY_G2));
}

static int cmd_append(const struct command_args *args) {
    struct append_options options = {0};
    int load = common_load(&append_table, args, &options, &options.common);
    if (load != COMMON_GO_ON) return load;
    if (kv_probe_router(append_table.command, options.router) != CMD_OK) {
        config_free_values(&append_table, &options);
        return CMD_FAILED;
    }
    struct run run = {
        .options = &options,
        .append = {.prefix = "append",
                   .run = clock_wall_ms(clock_system()) << 20 | prng_seed_from_system() >> 44,
                   .snapshot_isolation = options.snapshot_isolation,
                   .call_timeout_us = options.timeout_ms * 1000,
                   .wake = wake}};
    cJSON *figures = json_object();
    prng_init(&run.append.prng, run.append.run);
    bool complete = make_history(&run, figures);
    bool saved = !options.history[0] || save(&run.append.history, options.history);
    bool sound = judge(&run.append, figures);
    if (!complete)
        common_complain_text(append_table.command,
                             "the check is inconclusive: nothing was committed, or not all was "
                             "read back within --settle-s; is the cluster at %s up?",
                             options.router);
    json_add_bool(figures, "complete", complete);
    common_print_json_take(figures);
    bench_append_done(&run.append);
    config_free_values(&append_table, &options);
    return complete && saved && sound ? CMD_OK : CMD_FAILED;
}

const struct command command_bench_append = {
    .name = "append",
    .help = "append to lists in transactions, and check for anomalies",
    .run = cmd_append,
    .table = &append_table,
};
