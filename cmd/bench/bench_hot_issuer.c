/* `flotilla bench hot-issuer` and its kin over two ranges, `verify` and `split-keys`. */
#include <inttypes.h>
#include <stdio.h>

#include "bench/hot_issuer.h"
#include "bench/issuers.h"
#include "bench/key_value.h"
#include "bench/limits.h"
#include "bench/orders.h"
#include "bench/transfers.h"
#include "cmd/bench/bench.h"
#include "cmd/commands.h"

/* ---- hot-issuer ---- */

struct hot_issuer_options {
    struct common_options common;
    struct load_options load;
    uint64_t issuers, amount_min, amount_max, limit;
    double zipf;
    bool escrow, idempotency_keys, fingerprints, journal, wide, bare;
    char *ledger, *payee;
};

#define HOT_OPTION(name, kind, field, fallback, minimum, maximum, help) \
    { name, kind, offsetof(struct hot_issuer_options, field), fallback, "", minimum, maximum, help }

/* The commands differ in these only. */
#define HOT_OPTIONS(issuers_min, default_issuers, default_zipf, default_limit, default_escrow)    \
    {                                                                                             \
        HOT_OPTION("issuers", CONFIG_U64, issuers, default_issuers, issuers_min,                  \
                   BENCH_ISSUERS_MAX, "number of issuers"),                                       \
            HOT_OPTION("zipf", CONFIG_DOUBLE, zipf, default_zipf, 0, 0,                           \
                       "skew of the issuers' popularity; 0: uniform"),                            \
            HOT_OPTION("amount-min", CONFIG_U64, amount_min, "1", 1, UINT32_MAX,                  \
                       "smallest amount"),                                                        \
            HOT_OPTION("amount-max", CONFIG_U64, amount_max, "100", 1, UINT32_MAX,                \
                       "largest amount"),                                                         \
            HOT_OPTION("limit", CONFIG_U64, limit, default_limit, 0, INT64_MAX,                   \
                       "exposure limit of each issuer"),                                          \
            HOT_OPTION("escrow", CONFIG_BOOL, escrow, default_escrow, 0, 0,                       \
                       "use escrow adds, which return no result and do not wait for open "        \
                       "transactions on their key"),                                              \
            HOT_OPTION("idempotency-keys", CONFIG_BOOL, idempotency_keys, "false", 0, 0,          \
                       "use idempotency keys in place of request ids"),                           \
            HOT_OPTION("fingerprints", CONFIG_BOOL, fingerprints, "false", 0, 0,                  \
                       "give each idempotency key a fingerprint"),                                \
            HOT_OPTION("journal", CONFIG_BOOL, journal, "false", 0, 0,                            \
                       "leave a journal entry in place of each inserted row; use a new cluster"), \
            HOT_OPTION("bare", CONFIG_BOOL, bare, "false", 0, 0,                                  \
                       "only add, without a row or an entry; needs --no-verify"),                 \
            HOT_OPTION("wide", CONFIG_BOOL, wide, "false", 0, 0,                                  \
                       "use wide adds, with 18 decimal places; use a new cluster"),               \
            {"payee",                                                                             \
             CONFIG_CHOICE,                                                                       \
             offsetof(struct hot_issuer_options, payee),                                          \
             "any",                                                                               \
             "any|first|last",                                                                    \
             0,                                                                                   \
             0,                                                                                   \
             "the second issuer of each pair: any, or always the first or the last by name"},     \
            HOT_OPTION(                                                                           \
                "ledger", CONFIG_PATH, ledger, "", 0, 0,                                          \
                "save the outcome of each operation to this file, for a later `bench verify`"),   \
            LOAD_OPTIONS(struct hot_issuer_options), COMMON_OPTIONS(struct hot_issuer_options),   \
    }

static const struct config_option hot_issuer_options[] =
    HOT_OPTIONS(1, "256", "0.99", "500000", "false");
static const struct config_option hot_pair_options[] =
    HOT_OPTIONS(2, "2", "0", "1000000000000", "true");
static const struct config_option counterparties_options[] =
    HOT_OPTIONS(2, "256", "0.99", "500000", "true");
static const struct config_option bank_options[] = HOT_OPTIONS(2, "256", "0", "1000", "true");

static const struct config_table hot_issuer_table = {
    .command = "bench hot-issuer",
    .synopsis = "Makes reservations against issuers' exposure limits. Each is one write that adds "
                "to the exposure within its limit and inserts the reservation. Unknown outcomes "
                "are resolved by retrying with the same request id. At the end every issuer is "
                "read back: every acknowledged reservation must be present, no refused one may be, "
                "and each exposure must equal the sum of its reservations and be within its limit. "
                "Exits with 0 only if all of that holds.",
    .examples = "  flotilla bench hot-issuer --duration-s 10\n"
                "  flotilla bench hot-issuer --issuers 1 --limit 1000000000000 --clients 4 "
                "--in-flight 128\n"
                "  flotilla bench hot-issuer --clients 1 --in-flight 1\n"
                "  flotilla bench hot-issuer --rate 5000\n",
    TABLE_OPTIONS(hot_issuer_options),
};

static const struct config_table hot_pair_table = {
    .command = "bench hot-pair",
    .synopsis = "Makes every reservation against the same two issuers, atomically. They are in two "
                "ranges if the keys are split as `bench split-keys --issuers 2 --ranges 2` prints. "
                "The data is verified at the end, as by `bench hot-issuer`.",
    .examples = "  flotilla bench hot-pair --duration-s 10\n"
                "  flotilla bench hot-pair --no-escrow\n",
    TABLE_OPTIONS(hot_pair_options),
};

static const struct config_table counterparties_table = {
    .command = "bench counterparties",
    .synopsis = "Makes each reservation against two issuers atomically, in whichever ranges they "
                "are. The data is verified at the end, as by `bench hot-issuer`.",
    .examples = "  flotilla bench counterparties --duration-s 10\n"
                "  flotilla bench counterparties --zipf 0\n",
    TABLE_OPTIONS(counterparties_options),
};

static const struct config_table bank_table = {
    .command = "bench bank",
    .synopsis =
        "Transfers amounts between the exposures of two issuers, with a row for each side. No "
        "balance may be further from zero than the limit. Use a cluster that has no reservations "
        "from other workloads. The data is verified at the end, as by `bench hot-issuer`.",
    .examples = "  flotilla bench bank --duration-s 10\n"
                "  flotilla bench bank --issuers 16 --limit 300\n",
    TABLE_OPTIONS(bank_options),
};

static enum status verify_into(struct load_run *run, struct verifier *verifier, struct buf *error) {
    fprintf(stderr, "verifying\n");
    enum status status = bench_verify_ledger(run->session, verifier,
                                             run->options->settle_s * 1000000 + 1000000, error);
    if (status != STATUS_OK) return status;
    const struct verdict *verdict = &verifier->verdict;
    fprintf(stderr,
            "verified %" PRIu64 " reservations over %" PRIu64 " issuers: lost %" PRIu64
            ", doubled %" PRIu64 ", overbooked %" PRIu64 ", malformed %" PRIu64 "\n%.*s",
            verdict->reservations, verdict->issuers, verdict->lost, verdict->doubled,
            verdict->overbooked, verdict->malformed, (int)verdict->details.len,
            (const char *)verdict->details.data);
    return STATUS_OK;
}

static int finish_hot_issuer(struct load_run *run, const struct hot_issuer_options *options,
                             struct hot_issuer *workload, struct bench_load *load) {
    struct buf error = {0}, summary = {0};
    struct verifier verifier = {0};
    struct bench_report report = {.load = load, .unit = run->unit};
    int exit_code = CMD_FAILED;
    bench_append_summary(&summary, &report);
    fprintf(stderr, "%.*s", (int)summary.len, (const char *)summary.data);
    struct slice failure = bench_load_failure(load);
    if (failure.len > 0) {
        buf_append(&error, failure);
        goto out;
    }
    if (options->ledger[0] && ledger_save(&workload->ledger, options->ledger, &error) != STATUS_OK)
        goto out;
    bool clean = true;
    verify_begin(&verifier, &workload->ledger);
    if (options->load.verify) {
        if (verify_into(run, &verifier, &error) != STATUS_OK) goto out;
        report.verdict = &verifier.verdict;
        clean = verdict_clean(&verifier.verdict);
    }
    struct bench_result result = bench_result_of(&report);
    if (workload->config.counterparties) result.slowest_share = bench_load_slowest_share(load);
    if (load_run_report(run, &result, &error) != STATUS_OK) goto out;
    if (clean) exit_code = CMD_OK;
out:
    if (error.len > 0) common_complain(run->command, &error);
    verify_done(&verifier);
    buf_done(&error);
    buf_done(&summary);
    return exit_code;
}

/* Why the options do not go together; NULL: they do. */
static const char *conflict_of(const struct hot_issuer_options *options) {
    bool of_etcd = strcmp(options->load.target, "flotilla") != 0;
    if (options->amount_min > options->amount_max)
        return "--amount-min is greater than --amount-max";
    if (options->idempotency_keys && of_etcd) return "--idempotency-keys needs --target flotilla";
    if ((options->journal || options->wide) && of_etcd)
        return "--journal and --wide need --target flotilla";
    if (options->bare &&
        (options->load.verify || options->ledger[0] || options->journal || of_etcd))
        return "--bare needs --no-verify, and cannot be used with --ledger, --journal or --target";
    if (options->fingerprints && !options->idempotency_keys)
        return "--fingerprints needs --idempotency-keys";
    return options->wide && options->ledger[0]
               ? "a run with --wide cannot save its outcomes; leave out --ledger"
               : NULL;
}

static int run_hot_issuer(const struct config_table *table, struct hot_issuer_options *options) {
    struct load_run run;
    struct buf error = {0};
    const char *conflict = conflict_of(options);
    if (conflict) {
        common_complain_text(table->command, "%s", conflict);
        return CMD_USAGE;
    }
    bool has_payee = strcmp(options->payee, "any") != 0 && table != &hot_issuer_table;
    bool pays_last = strcmp(options->payee, "last") == 0;
    enum status status =
        load_run_open(&run, table->command, table == &bank_table ? "transfers" : "reservations",
                      &options->load, &error);
    if (status != STATUS_OK) {
        common_complain(table->command, &error);
        load_run_close(&run);
        buf_done(&error);
        return common_exit_code(status);
    }
    struct hot_issuer workload;
    hot_issuer_init(
        &workload,
        &(struct hot_issuer_config){
            .issuers = (uint32_t)options->issuers,
            .zipf_exponent = options->zipf,
            .counterparties = table != &hot_issuer_table,
            .transfers = table == &bank_table,
            .escrow = options->escrow,
            .idempotency_keys = options->idempotency_keys,
            .fingerprints = options->fingerprints,
            .journal = options->journal,
            .bare = options->bare,
            .wide = options->wide,
            .has_payee = has_payee,
            .payee = has_payee ? issuer_at_end((uint32_t)options->issuers, pays_last) : 0,
            .amount_min = (uint32_t)options->amount_min,
            .amount_max = (uint32_t)options->amount_max,
            .limit = (int64_t)options->limit,
            .seed = options->load.seed,
            .run = prng_seed_from_system()});
    struct bench_workload bench_workload = hot_issuer_workload(&workload);
    struct bench_load *load = load_run_measure(&run, &bench_workload, &error);
    int exit_code = finish_hot_issuer(&run, options, &workload, load);
    buf_done(&error);
    load_run_close(&run);
    bench_load_free(load);
    hot_issuer_done(&workload);
    return exit_code;
}

static int run_workload(const struct command_args *args) {
    const struct config_table *table = args->table;
    struct hot_issuer_options options = {0};
    int loaded = common_load(table, args, &options, &options.common);
    if (loaded != COMMON_GO_ON) return loaded;
    int exit_code = run_hot_issuer(table, &options);
    config_free_values(table, &options);
    return exit_code;
}

/* ---- verify ---- */

struct verify_options {
    struct common_options common;
    char *router, *ledger;
    uint64_t timeout_s;
};

#define VERIFY_OPTION(...) OPTION_OF(struct verify_options, __VA_ARGS__)

static const struct config_option verify_options[] = {
    VERIFY_OPTION("ledger", CONFIG_PATH, ledger, NULL, "", 0, 0,
                  "the file of outcomes that the run saved"),
    VERIFY_OPTION("router", CONFIG_ADDRESSES, router, "127.0.0.1:7000", "", 0, 0,
                  "address of the router"),
    VERIFY_OPTION("timeout-s", CONFIG_U64, timeout_s, "30", "s", 1, 3600,
                  "give up after this long without progress"),
    COMMON_OPTIONS(struct verify_options),
};

static const struct config_table verify_table = {
    .command = "bench verify",
    .synopsis = "Verifies the data against the file of outcomes that `bench hot-issuer` or `bench "
                "bank` saved with --ledger, for instance after the whole cluster was killed and "
                "restarted. It counts rows, of which a transfer has two. Exits with 0 only if "
                "nothing is lost, doubled or overbooked.",
    .examples = "  flotilla bench hot-issuer --ledger run.ledger\n"
                "  flotilla bench verify --ledger run.ledger\n",
    TABLE_OPTIONS(verify_options),
};

static int run_verify(const struct verify_options *options) {
    struct ledger ledger;
    struct buf error = {0};
    struct verifier verifier = {0};
    int exit_code = CMD_FAILED;
    char target[] = "flotilla", leaders[] = "off", no_file[] = "";
    struct load_options load = {.target = target,
                                .leaders = leaders,
                                .router = options->router,
                                .json = no_file,
                                .clients = 1,
                                .in_flight = 1,
                                .count = 1,
                                .settle_s = options->timeout_s};
    struct load_run run = {0};
    ledger_init(&ledger, 0, 0);
    if (ledger_load(&ledger, options->ledger, &error) != STATUS_OK) goto out;
    if (load_run_open(&run, "bench verify", "reservations", &load, &error) != STATUS_OK) goto out;
    verify_begin(&verifier, &ledger);
    if (verify_into(&run, &verifier, &error) != STATUS_OK) goto out;
    const struct verdict *verdict = &verifier.verdict;
    cJSON *object = json_object();
    json_add_u64(object, "acked", ledger.state_counts[LEDGER_ACKED]);
    json_add_u64(object, "refused", ledger.state_counts[LEDGER_REFUSED]);
    json_add_u64(object, "unknown",
                 ledger.state_counts[LEDGER_UNKNOWN] + ledger.state_counts[LEDGER_PENDING]);
    json_add_u64(object, "lost", verdict->lost);
    json_add_u64(object, "doubled", verdict->doubled);
    json_add_u64(object, "overbooked", verdict->overbooked);
    common_print_json_take(object);
    if (verdict_clean(verdict)) exit_code = CMD_OK;
out:
    if (error.len > 0) common_complain("bench verify", &error);
    load_run_close(&run);
    verify_done(&verifier);
    ledger_done(&ledger);
    buf_done(&error);
    return exit_code;
}

static int bench_verify(const struct command_args *args) {
    struct verify_options options = {0};
    int loaded = common_load(&verify_table, args, &options, &options.common);
    if (loaded != COMMON_GO_ON) return loaded;
    int exit_code = run_verify(&options);
    config_free_values(&verify_table, &options);
    return exit_code;
}

/* ---- split-keys ---- */

struct split_options {
    uint64_t ranges, issuers, keys, shops;
    char *workload;
};

static const struct config_option split_options[] = {
    {"workload", CONFIG_CHOICE, offsetof(struct split_options, workload), "hot-issuer",
     "hot-issuer|put|payments|ledger|orders", 0, 0,
     "hot-issuer, put, orders, payments, or ledger for the forms of payments that call one"},
    {"ranges", CONFIG_U64, offsetof(struct split_options, ranges), "16", "", 1, 100000,
     "number of ranges to split the key space into"},
    {"issuers", CONFIG_U64, offsetof(struct split_options, issuers), "256", "", 1,
     BENCH_ISSUERS_MAX, "for hot-issuer: the --issuers of the run"},
    {"keys", CONFIG_U64, offsetof(struct split_options, keys), "100000", "", 1, BENCH_KEYS_MAX,
     "for put: the --keys of the run; for payments and ledger: its --accounts"},
    {"shops", CONFIG_U64, offsetof(struct split_options, shops), "256", "", 1, ORDERS_SHOPS_MAX,
     "for orders: the --shops of the run", .flag_only = true},
};

static const struct config_table split_table = {
    .command = "bench split-keys",
    .synopsis = "Prints the comma-separated keys at which to split a new cluster (placement "
                "--split-keys), so that a workload spreads over all ranges.",
    .examples = "  flotilla placement --insecure --data-dir p1 \\\n"
                "      --split-keys \"$(flotilla bench split-keys --ranges 16)\"\n",
    TABLE_OPTIONS(split_options),
};

static int run_split_keys(const struct split_options *options) {
    struct buf keys = {0};
    enum status status;
    uint32_t ranges = (uint32_t)options->ranges;
    if (strcmp(options->workload, "hot-issuer") == 0) {
        status = issuer_append_split_keys(&keys, (uint32_t)options->issuers, ranges);
    } else if (strcmp(options->workload, "payments") == 0) {
        status = payments_append_split_keys(&keys, SLICE_LITERAL(PAYMENTS_ACCOUNT_PREFIX),
                                            (uint32_t)options->keys, ranges);
    } else if (strcmp(options->workload, "ledger") == 0) {
        status = transfers_append_split_keys(&keys, (uint32_t)options->keys, ranges);
    } else if (strcmp(options->workload, "orders") == 0) {
        status = orders_append_split_keys(&keys, (uint32_t)options->shops, ranges);
    } else {
        status = key_value_append_split_keys(&keys, (uint32_t)options->keys, ranges);
    }
    if (status != STATUS_OK)
        common_complain_text("bench split-keys",
                             "there are fewer issuers, keys or shops than ranges");
    else
        printf("%.*s\n", (int)keys.len, (const char *)keys.data);
    buf_done(&keys);
    return status == STATUS_OK ? CMD_OK : CMD_USAGE;
}

static int bench_split_keys(const struct command_args *args) {
    struct split_options options = {0};
    int loaded = common_load(&split_table, args, &options, NULL);
    if (loaded != COMMON_GO_ON) return loaded;
    int exit_code = run_split_keys(&options);
    config_free_values(&split_table, &options);
    return exit_code;
}

const struct command command_bench_hot_issuer = {
    .name = "hot-issuer",
    .help = "reserve against issuers' limits, one of them hot",
    .run = run_workload,
    .table = &hot_issuer_table,
};

const struct command command_bench_hot_pair = {
    .name = "hot-pair",
    .help = "reserve against the same two limits, in two ranges",
    .run = run_workload,
    .table = &hot_pair_table,
};

const struct command command_bench_counterparties = {
    .name = "counterparties",
    .help = "reserve against two limits at once",
    .run = run_workload,
    .table = &counterparties_table,
};

const struct command command_bench_bank = {
    .name = "bank",
    .help = "transfer between accounts in different ranges",
    .run = run_workload,
    .table = &bank_table,
};

const struct command command_bench_verify = {
    .name = "verify",
    .help = "verify the data against the outcomes of an earlier run",
    .run = bench_verify,
    .table = &verify_table,
};

const struct command command_bench_split_keys = {
    .name = "split-keys",
    .help = "print split keys that spread a workload over ranges",
    .run = bench_split_keys,
    .table = &split_table,
};
