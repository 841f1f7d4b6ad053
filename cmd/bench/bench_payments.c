/* `flotilla bench payments`. */
#include "bench/books.h"
#include "bench/limits.h"
#include "bench/opening.h"
#include "bench/transfers.h"
#include "cmd/bench/bench.h"
#include "cmd/commands.h"

#define OPENINGS_IN_FLIGHT 8U           /* writes with many accounts */
#define LEDGER_OPENINGS_IN_FLIGHT 1024U /* calls with one */

struct payments_options {
    struct common_options common;
    struct load_options load;
    char *form, *identity;
    uint64_t accounts, old_entries, batch;
    bool opens;
};

#define OPTION(...) OPTION_OF(struct payments_options, __VA_ARGS__)

/* In the order of their enums. */
#define FORMS \
    "payment|guarded|purchase|hold|reservation|order|transfer|ledger-purchase|pending|chosen"
#define IDENTITIES "scoped-key|key|request-id"

static const struct config_option payments_option_table[] = {
    OPTION("form", CONFIG_CHOICE, form, "payment", FORMS, 0, 0,
           "payment: two escrow adds with journal entries; guarded: the same, unless the payer is "
           "frozen; purchase: four legs, one of them a hot fee, two guards and an order row; hold: "
           "a hold whose confirmation credits the payee; reservation: a bounded add to one hot "
           "key, and a row; order: a payment and an order row. The others call the ledger `bench`. "
           "transfer: two legs; ledger-purchase: the legs and the order row of a purchase; "
           "pending: a pending transfer and its posting; chosen: a transfer whose amounts the "
           "ledger chooses"),
    OPTION("identity", CONFIG_CHOICE, identity, "scoped-key", IDENTITIES, 0, 0,
           "what makes a retry count once: an idempotency key, with or without a scope, or a "
           "request id. The scope is the payer or the reservation; holds take none. The key has a "
           "fingerprint, except that of a reservation. A transfer has only its id"),
    OPTION("accounts", CONFIG_U64, accounts, "100000", "", PAYMENTS_ACCOUNTS_MIN,
           PAYMENTS_LEDGER_ACCOUNTS_MAX, "number of accounts; over a million only in a ledger"),
    OPTION("batch", CONFIG_U64, batch, "1", "", 1, PAYMENTS_BATCH_MAX,
           "with --form transfer: send this many transfers in each call. Counts, rates and "
           "latencies are then those of batches",
           .flag_only = true),
    OPTION("open", CONFIG_BOOL, opens, "true", "", 0, 0,
           "first open the accounts that do not exist yet; in a ledger, that needs ledger-admin"),
    OPTION("old-entries", CONFIG_U64, old_entries, "0", "", 0, PAYMENTS_OLD_ENTRIES_MAX,
           "give each account that is opened a history of this many entries of 1 kB"),
    LOAD_OPTIONS(struct payments_options),
    COMMON_OPTIONS(struct payments_options),
};

static const struct config_table payments_table = {
    .command = "bench payments",
    .synopsis = "Makes payments between accounts under bench/ or in the ledger `bench`, in the "
                "forms that the manual "
                "teaches. At the end the books are read back: every acknowledged payment must be "
                "booked once and whole, and each account must equal the sum of its entries. Exits "
                "with 0 only if that holds. Nothing else may write those accounts meanwhile.",
    .examples = "  flotilla bench payments --clients 64 --in-flight 1 --connections 3\n"
                "  flotilla bench payments --form purchase\n"
                "  flotilla bench payments --form transfer\n"
                "  flotilla bench payments --form reservation --identity request-id\n",
    TABLE_OPTIONS(payments_option_table),
};

/* The place of a choice in its list, which has it. */
static unsigned place_of(const char *choice, const char *list) {
    size_t len = strlen(choice);
    unsigned place = 0;
    for (; strcspn(list, "|") != len || strncmp(list, choice, len) != 0; place++)
        list += strcspn(list, "|") + 1;
    return place;
}

static void run_opening(struct load_run *run, struct bench_workload workload, uint32_t in_flight,
                        struct buf *error) {
    load_run_prepare(run, workload, in_flight, "accounts", error);
}

static void open_accounts(struct load_run *run, struct transfers *transfers, struct buf *error) {
    struct opening opening = {.config = &transfers->payments.config};
    fprintf(stderr, "opening the accounts\n");
    if (payments_use_ledger(opening.config->form)) {
        run_opening(run, transfers_openings(transfers), LEDGER_OPENINGS_IN_FLIGHT, error);
        if (error->len == 0)
            run_opening(run, transfers_deposits(transfers), OPENINGS_IN_FLIGHT, error);
    } else {
        run_opening(run, opening_workload(&opening), OPENINGS_IN_FLIGHT, error);
    }
    opening_done(&opening);
}

static enum status read_books(const struct load_run *run, struct books *books, struct buf *error) {
    struct slice prefixes[BOOKS_PREFIXES_MAX];
    uint32_t count = books_prefixes(books->config->form, prefixes);
    fprintf(stderr, "verifying\n");
    for (uint32_t i = 0; i < count; i++) {
        enum status status = load_run_scan(run, prefixes[i], books_row, books, error);
        if (status != STATUS_OK) return status;
    }
    books_close(books);
    load_print_verdict("payments", &books->verdict);
    return STATUS_OK;
}

/* True: the books are right, or were not to be read. */
static bool finish(const struct load_run *run, const struct payments *payments,
                   const struct bench_load *load, struct buf *error) {
    struct books books;
    load_run_print_summary(run, load);
    if (error->len > 0) return false;
    books_init(&books, &payments->config, slice_from_buf(&payments->outcomes));
    bool right = (!run->options->verify || read_books(run, &books, error) == STATUS_OK) &&
                 load_run_conclude(run, load, &books.verdict, error);
    books_done(&books);
    return right;
}

static bool measure(struct load_run *run, const struct payments_options *options,
                    struct buf *error) {
    const struct payments_config config = {.form = place_of(options->form, FORMS),
                                           .identity = place_of(options->identity, IDENTITIES),
                                           .accounts = (uint32_t)options->accounts,
                                           .old_entries = (uint32_t)options->old_entries,
                                           .batch = (uint32_t)options->batch,
                                           .seed = options->load.seed,
                                           .run = prng_seed_from_system()};
    struct transfers transfers = {.payments = {.config = config, .session = run->session}};
    struct payments *payments = &transfers.payments;
    const bool uses_ledger = payments_use_ledger(config.form);
    bool right = false;
    if (uses_ledger) run->target = transfers_target(&transfers);
    if (options->opens && config.form != PAYMENTS_RESERVATION)
        open_accounts(run, &transfers, error);
    else if (uses_ledger)
        run_opening(run, transfers_probe(&transfers), 1, error);
    if (!uses_ledger) run->target = payments_target(payments);
    if (error->len == 0) {
        const struct bench_workload workload =
            uses_ledger ? transfers_workload(&transfers) : payments_workload(payments);
        struct bench_load *load = load_run_measure(run, &workload, error);
        right = finish(run, payments, load, error);
        bench_load_free(load);
    }
    transfers_done(&transfers);
    return right;
}

static enum status check(const struct payments_options *options, struct buf *error) {
    if (strcmp(options->load.target, "flotilla") != 0)
        buf_printf(error, "etcd has no journals and no idempotency keys; leave out --target");
    else if (options->load.unary && place_of(options->form, FORMS) == PAYMENTS_HOLD)
        buf_printf(error, "--form hold uses the Pipe stream; leave out --unary");
    else if (options->old_entries > 0 && payments_use_ledger(place_of(options->form, FORMS)))
        buf_printf(error, "a ledger's accounts get no history; leave out --old-entries");
    else if (options->batch > 1 && place_of(options->form, FORMS) != PAYMENTS_TRANSFER)
        buf_printf(error, "--batch needs --form transfer");
    else if (options->accounts > PAYMENTS_ACCOUNTS_MAX &&
             !payments_use_ledger(place_of(options->form, FORMS)))
        buf_printf(error, "--form %s takes at most %u accounts; give fewer, or use --form transfer",
                   options->form, PAYMENTS_ACCOUNTS_MAX);
    return error->len > 0 ? STATUS_INVALID : STATUS_OK;
}

static int cmd_payments(const struct command_args *args) {
    struct payments_options options = {0};
    int loaded = common_load(&payments_table, args, &options, &options.common);
    if (loaded != COMMON_GO_ON) return loaded;
    struct load_run run = {0};
    struct buf error = {0};
    const char *unit = options.batch > 1 ? "batches" : "payments";
    enum status status = check(&options, &error);
    if (status == STATUS_OK)
        status = load_run_open(&run, payments_table.command, unit, &options.load, &error);
    int exit_code = common_exit_code(status);
    if (status == STATUS_OK && !measure(&run, &options, &error)) exit_code = CMD_FAILED;
    if (error.len > 0) common_complain(payments_table.command, &error);
    load_run_close(&run);
    buf_done(&error);
    config_free_values(&payments_table, &options);
    return exit_code;
}

const struct command command_bench_payments = {
    .name = "payments",
    .help = "pay between accounts, with journals and idempotency keys",
    .run = cmd_payments,
    .table = &payments_table,
};
