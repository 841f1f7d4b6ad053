/* `flotilla bench orders`. */
#include "bench/limits.h"
#include "bench/orders_audit.h"
#include "cmd/bench/bench.h"
#include "cmd/commands.h"

#define OPENINGS_IN_FLIGHT 4U /* writes with all rows of a shop */

struct orders_options {
    struct common_options common;
    struct load_options load;
    uint64_t shops;
};

static const struct config_option orders_option_table[] = {
    OPTION_OF(struct orders_options, "shops", CONFIG_U64, shops, "256", "", 1, ORDERS_SHOPS_MAX,
              "number of shops, of about 300 kB each; two concurrent orders of one shop conflict "
              "a quarter of the time"),
    LOAD_OPTIONS(struct orders_options),
    COMMON_OPTIONS(struct orders_options),
};

static const struct config_table orders_table = {
    .command = "bench orders",
    .synopsis = "Runs interactive transactions in the shape of TPC-C's new order, under "
                "bench/shop/. Each reads 13 rows in two steps, updates 11 of them, and inserts 11. "
                "At the end the shops are read back: every acknowledged order must be there once "
                "and whole. Exits with 0 only if that holds. Nothing else may write the shops "
                "meanwhile.",
    .examples = "  flotilla bench orders --clients 32 --in-flight 1 --connections 3\n"
                "  flotilla bench orders --shops 1 --clients 4 --in-flight 1\n",
    TABLE_OPTIONS(orders_option_table),
};

static enum status read_shops(const struct load_run *run, struct orders_audit *audit,
                              struct buf *error) {
    fprintf(stderr, "verifying\n");
    enum status status =
        load_run_scan(run, SLICE_LITERAL(ORDERS_PREFIX), orders_audit_row, audit, error);
    if (status != STATUS_OK) return status;
    orders_audit_close(audit);
    load_print_verdict("orders", &audit->verdict);
    return STATUS_OK;
}

/* True: the shops are right, or were not to be read. */
static bool finish(const struct load_run *run, const struct orders *orders,
                   const struct bench_load *load, struct buf *error) {
    struct orders_audit audit;
    load_run_print_summary(run, load);
    if (error->len > 0) return false;
    orders_audit_init(&audit, &orders->config, slice_from_buf(&orders->outcomes));
    bool is_right = (!run->options->verify || read_shops(run, &audit, error) == STATUS_OK) &&
                    load_run_conclude(run, load, &audit.verdict, error);
    orders_audit_done(&audit);
    return is_right;
}

static bool measure(struct load_run *run, const struct orders_options *options, struct buf *error) {
    struct orders orders = {.config = {.shops = (uint32_t)options->shops,
                                       .seed = options->load.seed,
                                       .run = prng_seed_from_system()},
                            .servers = bench_session_target(run->session),
                            .clock = clock_system()};
    bool is_right = false;
    fprintf(stderr, "opening the shops\n");
    load_run_prepare(run, orders_openings(&orders), OPENINGS_IN_FLIGHT, "shops", error);
    if (error->len == 0) {
        const struct bench_workload workload = orders_workload(&orders);
        run->target = orders_target(&orders);
        struct bench_load *load = load_run_measure(run, &workload, error);
        run->conflicts = orders.conflicts;
        is_right = finish(run, &orders, load, error);
        bench_load_free(load);
    }
    orders_done(&orders);
    return is_right;
}

static enum status open_run(struct load_run *run, const struct load_options *options,
                            struct buf *error) {
    if (strcmp(options->target, "flotilla") == 0)
        return load_run_open(run, orders_table.command, "orders", options, error);
    buf_printf(error, "etcd has no interactive transactions; leave out --target");
    return STATUS_INVALID;
}

static int cmd_orders(const struct command_args *args) {
    struct orders_options options = {0};
    struct load_run run = {0};
    struct buf error = {0};
    int exit_code = common_load(&orders_table, args, &options, &options.common);
    if (exit_code != COMMON_GO_ON) return exit_code;
    exit_code = common_exit_code(open_run(&run, &options.load, &error));
    if (exit_code == CMD_OK && !measure(&run, &options, &error)) exit_code = CMD_FAILED;
    if (error.len > 0) common_complain(orders_table.command, &error);
    load_run_close(&run);
    buf_done(&error);
    config_free_values(&orders_table, &options);
    return exit_code;
}

const struct command command_bench_orders = {
    .name = "orders",
    .help = "take orders in transactions that read, update and insert",
    .run = cmd_orders,
    .table = &orders_table,
};
