/* `flotilla bench holds`. */
#include <inttypes.h>

#include "bench/holds.h"
#include "bench/limits.h"
#include "cmd/bench/bench.h"
#include "cmd/commands.h"
#include "program/key_form.h"
#include "txn/number.h"

struct holds_options {
    struct common_options common;
    struct load_options load;
    char *key;
    struct key_form form;
    struct buf counter; /* the bytes of `key` */
    uint64_t lapse_in_s;
    bool escrow;
};

#define OPTION(...) OPTION_OF(struct holds_options, __VA_ARGS__)

static const struct config_option holds_option_table[] = {
    OPTION("router", CONFIG_ADDRESSES, load.router, "127.0.0.1:7000", "", 0, 0,
           "addresses of routers or nodes, comma-separated"),
    OPTION("key", CONFIG_TEXT, key, "bench/seats", "", 0, 0,
           "the counter; nothing else may write it meanwhile"),
    OPTION("escrow", CONFIG_BOOL, escrow, "true", "", 0, 0, "do not ask for the counter's value"),
    OPTION("clients", CONFIG_U64, load.clients, "64", "", 1, BENCH_CLIENTS_MAX,
           "number of clients, each with one call at a time"),
    OPTION("duration-s", CONFIG_U64, load.duration_s, "10", "s", 0, 86400,
           "how long to make holds; 0: until --count is reached"),
    OPTION("count", CONFIG_U64, load.count, "0", "", 0, UINT64_C(1000000000),
           "stop after this many holds, or when the duration ends; 0: no limit"),
    OPTION("lapse-in-s", CONFIG_U64, lapse_in_s, "0", "s", 0, 86400,
           "leave all holds to lapse this long after the start; 0: confirm each one"),
    OPTION("verify", CONFIG_BOOL, load.verify, "true", "", 0, 0,
           "at the end, check that the counter has grown by the number of holds"),
    KEY_FORM_OPTIONS_WITH_HEX(struct holds_options, form),
    COMMON_OPTIONS(struct holds_options),
};

static const struct config_table holds_table = {
    .command = "bench holds",
    .synopsis = "Reserves units of one counter with holds, and confirms them or lets them lapse. "
                "Exits with 0 only if the counter has grown by the number of holds.",
    .examples = "  flotilla bench holds --clients 64\n"
                "  flotilla bench holds --count 10000 --lapse-in-s 20\n",
    TABLE_OPTIONS(holds_option_table),
};

static void take_number(void *ctx, struct slice key, struct slice value) {
    int64_t *number = ctx;
    if (!txn_number_parse(value, number)) *number = 0; /* the first reservation will be refused */
}

static bool read_counter(const struct bench_holds *holds, int64_t *number, struct buf *error) {
    const uint64_t timeout_us = 30000000;
    struct buf end = buf_from_slice(holds->counter);
    buf_append_byte(&end, 0);
    enum status status = bench_session_scan(holds->session, holds->counter, slice_from_buf(&end),
                                            timeout_us, take_number, number, error);
    buf_done(&end);
    if (status == STATUS_OK) buf_clear(error); /* of a page that was asked for again */
    return status == STATUS_OK;
}

static void report(const struct bench_load *load) {
    const struct bench_totals *totals = bench_load_totals(load);
    cJSON *figures = json_object();
    json_add_u64(figures, "done", totals->done);
    json_add_u64(figures, "done_per_s", totals->done * 1000000 / (bench_load_elapsed_us(load) + 1));
    json_add_u64(figures, "p50_us", histogram_quantile(bench_load_latency(load), 0.5));
    json_add_u64(figures, "p99_us", histogram_quantile(bench_load_latency(load), 0.99));
    json_add_u64(figures, "failed_attempts",
                 totals->busy + totals->timeouts + totals->unavailable + totals->unknowns);
    common_print_json_take(figures);
}

static void judge(const struct load_run *run, const struct bench_holds *holds,
                  const struct bench_totals *totals, int64_t before, struct buf *error) {
    int64_t after = 0;
    if (totals->done < totals->issued)
        buf_printf(error, "%" PRIu64 " holds got no answer; see `flotilla admin status`",
                   totals->issued - totals->done);
    else if (holds->lapse_us != 0 && totals->done < run->options->count)
        buf_printf(error, "only %" PRIu64 " holds were made in time; raise --lapse-in-s",
                   totals->done);
    else if (run->options->verify && read_counter(holds, &after, error) &&
             after - before != (int64_t)totals->done)
        buf_printf(error, "the counter has grown by %" PRId64 " after %" PRIu64 " holds",
                   after - before, totals->done);
}

static void measure(struct load_run *run, const struct holds_options *options, struct buf *error) {
    struct bench_holds holds = {.session = run->session,
                                .counter = slice_from_buf(&options->counter),
                                .escrow = options->escrow,
                                .run = prng_seed_from_system()};
    int64_t before = 0;
    if (!read_counter(&holds, &before, error)) return;
    if (options->lapse_in_s > 0)
        holds.lapse_us = clock_monotonic_us(clock_system()) + options->lapse_in_s * 1000000;
    const struct bench_load_config config = load_run_config(run);
    const struct bench_workload workload = bench_holds_workload(&holds);
    const struct bench_target target = bench_holds_target(&holds);
    struct bench_load *load = bench_load_new(&config, &workload, &target, clock_system());
    bench_session_run(run->session, load);
    buf_append(error, bench_load_failure(load));
    if (error->len == 0) judge(run, &holds, bench_load_totals(load), before, error);
    report(load);
    bench_load_free(load);
}

/* The clients share one connection to each address. */
static void complete(struct load_options *load) {
    load->target = "flotilla";
    load->leaders = "off";
    load->spreads = true;
    load->in_flight = 1;
    load->timeout_ms = 5000;
    load->settle_s = 30;
    load->connections = 1;
    for (const char *at = load->router; *at && load->connections < load->clients; at++)
        load->connections += *at == ',';
}

static int run_holds(struct holds_options *options) {
    struct load_run run;
    struct buf error = {0};
    complete(&options->load);
    enum status status = load_run_open(&run, holds_table.command, "holds", &options->load, &error);
    if (status == STATUS_OK) measure(&run, options, &error);
    int exit_code = status == STATUS_OK && error.len > 0 ? CMD_FAILED : common_exit_code(status);
    if (error.len > 0) common_complain(holds_table.command, &error);
    load_run_close(&run);
    buf_done(&error);
    return exit_code;
}

static int cmd_holds(const struct command_args *args) {
    struct holds_options options = {0};
    int loaded = common_load(&holds_table, args, &options, &options.common);
    if (loaded != COMMON_GO_ON) return loaded;
    int exit_code = CMD_USAGE;
    if (key_form_read(options.form, holds_table.command, "--key", options.key, &options.counter))
        exit_code = run_holds(&options);
    buf_done(&options.counter);
    config_free_values(&holds_table, &options);
    return exit_code;
}

const struct command command_bench_holds = {
    .name = "holds",
    .help = "reserve and confirm holds on one counter",
    .run = cmd_holds,
    .table = &holds_table,
};
