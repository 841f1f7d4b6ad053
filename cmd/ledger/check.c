/* `flotilla ledger check`: scans a ledger at one snapshot, and feeds the rows to ledger/check/. */
#include "layers/ledger/check/check.h"

#include <inttypes.h>

#include "base/prng.h"
#include "cmd/cli/progress.h"
#include "cmd/ledger/decimal.h"
#include "cmd/ledger/group.h"
#include "cmd/ledger/id_text.h"
#include "cmd/ledger/session.h"

struct check_options {
    struct kv_options kv;
    uint64_t limit;
};

static const struct config_option check_options[] = {
    KV_ENTRY(struct check_options, "at", CONFIG_TEXT, at, "now", "", 0, 0,
             "the moment to check: a version, a time (2026-12-26 14:05), an age (-5m) or 'now'"),
    OPTION_OF(struct check_options, "limit", CONFIG_U64, limit, "100", "findings", 0, UINT64_MAX,
              "print at most this many findings, and count the rest; 0: all"),
    LEDGER_OPTIONS(struct check_options),
};

static const struct config_table check_table = {
    .command = "ledger check",
    .synopsis =
        "Proves that a ledger's rows agree with each other: the trial balance, each statement, "
        "each transfer's entries, the held amounts and the reversals. It reads one snapshot, "
        "blocks no writes, and needs only the permission `read`. Each finding names its account "
        "or transfer. --timeout-ms applies to each page. Exit codes: 0 sound, 1 damaged or no such "
        "ledger, 2 usage error, 3 timed out, 5 permission denied.",
    .examples = "  flotilla ledger check shop\n"
                "  flotilla ledger check shop --at -5m --json\n",
    TABLE_OPTIONS(check_options),
    LEDGER_OPERANDS(struct check_options, "", 1, 1),
};

struct run {
    struct ledger_session *session;
    struct ledger_check *check;
    struct progress progress;
    uint64_t as_of;
    uint64_t limit, printed; /* of findings */
    bool cut_off;            /* nobody takes the output */
};

static const char *plural(uint64_t count) {
    return count == 1 ? "" : "s";
}

/* ---- findings ---- */

static void append_finding_json(struct buf *out, const struct ledger_finding *finding) {
    cJSON *object = json_object();
    json_add_text(object, "damage", ledger_damage_name(finding->damage));
    if (finding->account.len > 0) json_add_bytes(object, "account", finding->account, false);
    if (finding->transfer.len > 0) json_add_bytes(object, "transfer", finding->transfer, false);
    if (finding->key.len > 0) json_add_bytes(object, "key", finding->key, false);
    json_add_bytes(object, "text", finding->text, false);
    json_print_take(out, object);
    buf_append_byte(out, '\n');
}

static void append_named(struct buf *out, const char *before, struct slice name) {
    if (name.len == 0) return;
    buf_append(out, slice_from_text(before));
    ledger_append_id(out, name);
}

static void append_finding(struct buf *out, const struct ledger_finding *finding) {
    buf_append(out, slice_from_text(ledger_damage_name(finding->damage)));
    append_named(out, ": account ", finding->account);
    append_named(out, ": transfer ", finding->transfer);
    buf_append(out, SLICE_LITERAL(": "));
    buf_append(out, finding->text);
    if (finding->key.len > 0) buf_printf(out, "\n  key ");
    kv_append_word(out, finding->key, false);
    buf_append_byte(out, '\n');
}

static void print_finding(void *ctx, const struct ledger_finding *finding) {
    struct run *run = ctx;
    struct buf out = {0};
    if (run->cut_off || (run->limit > 0 && run->printed == run->limit)) return;
    run->printed++;
    if (run->session->options->json)
        append_finding_json(&out, finding);
    else
        append_finding(&out, finding);
    progress_erase(&run->progress);
    run->cut_off = !kv_print_take(run->session->kv, &out);
}

/* ---- the summary ---- */

static void append_summary_json(struct buf *out, const struct run *run) {
    const struct ledger_check_summary *summary = ledger_check_summary(run->check);
    cJSON *object = json_object();
    json_add_bool(object, "sound", summary->findings == 0);
    json_add_bool(object, "paused", summary->is_paused);
    json_add_u64(object, "version", run->as_of);
    json_add_u64(object, "findings", summary->findings);
    json_add_bool(object, "more_findings", summary->has_more);
    json_add_u64(object, "accounts", summary->accounts);
    json_add_u64(object, "entries", summary->entries);
    json_add_u64(object, "transfers", summary->transfers);
    json_add_u64(object, "declined", summary->declined);
    json_add_u64(object, "pending", summary->open_pending);
    json_add_u64(object, "importing_accounts", summary->importing);
    json_add_u64(object, "opening_entries", summary->archived);
    json_add_u64(object, "ignored_entries", summary->leftovers);
    cJSON *currencies = json_add_array(object, "currencies");
    for (size_t i = 0; i < summary->currency_count; i++) {
        const struct ledger_check_currency *currency = &summary->currencies[i];
        cJSON *line = json_add_object(currencies, NULL);
        struct buf sum = {0};
        txn_amount_append(&sum, currency->sum);
        json_add_text(line, "currency", currency->terms.currency);
        json_add_u64(line, "decimals", currency->terms.decimals);
        json_add_u64(line, "accounts", currency->accounts);
        json_add_text(line, "sum", buf_text(&sum));
        buf_done(&sum);
    }
    json_print_take(out, object);
    buf_append_byte(out, '\n');
}

static void append_counts(struct buf *out, const struct ledger_check_summary *summary) {
    buf_printf(out,
               "read %" PRIu64 " account%s, %" PRIu64 " entr%s and %" PRIu64 " transfer%s (%" PRIu64
               " pending, %" PRIu64 " declined)\n",
               summary->accounts, plural(summary->accounts), summary->entries,
               summary->entries == 1 ? "y" : "ies", summary->transfers, plural(summary->transfers),
               summary->open_pending, summary->declined);
    for (size_t i = 0; i < summary->currency_count; i++) {
        const struct ledger_check_currency *currency = &summary->currencies[i];
        buf_printf(out, "trial balance of %" PRIu64 " account%s: ", currency->accounts,
                   plural(currency->accounts));
        ledger_decimal_append(out, currency->sum, currency->terms.decimals);
        buf_printf(out, " %s\n", currency->terms.currency);
    }
}

static void append_unproved(struct buf *out, const struct ledger_check_summary *summary) {
    buf_printf(out, "taken as stored: accounts' bounds and states, users' data, and declines\n");
    if (summary->archived > 0)
        buf_printf(out,
                   "proved only by their sums: the archived entries of %" PRIu64 " journal%s\n",
                   summary->archived, plural(summary->archived));
    if (summary->leftovers > 0)
        buf_printf(out, "ignored: archived entries that are not deleted yet (%" PRIu64 ")\n",
                   summary->leftovers);
    if (summary->importing > 0)
        buf_printf(out, "perhaps incomplete: the history of %" PRIu64 " importing account%s\n",
                   summary->importing, plural(summary->importing));
}

static void append_summary(struct buf *out, const struct run *run) {
    const struct ledger_check_summary *summary = ledger_check_summary(run->check);
    append_counts(out, summary);
    append_unproved(out, summary);
    append_named(out, "the ledger ", run->session->ledger);
    buf_printf(out, " is %s at version %" PRIu64, summary->findings == 0 ? "sound" : "damaged",
               run->as_of);
    if (summary->is_paused) buf_printf(out, ", and paused");
    if (summary->findings > 0)
        buf_printf(out, ": %" PRIu64 " finding%s", summary->findings, plural(summary->findings));
    if (summary->has_more) buf_printf(out, ", and more than one check can name");
    if (run->printed < summary->findings) buf_printf(out, "; --limit 0 prints them all");
    buf_append_byte(out, '\n');
}

static int conclude(const struct run *run) {
    const struct ledger_check_summary *summary = ledger_check_summary(run->check);
    struct buf out = {0};
    if (summary->rows == summary->decisions) {
        common_complain_text(run->session->command, "there is no ledger %s at version %" PRIu64,
                             run->session->options->operands.items[0].text, run->as_of);
        return CMD_FAILED;
    }
    if (run->session->options->json)
        append_summary_json(&out, run);
    else
        append_summary(&out, run);
    if (!kv_print_take(run->session->kv, &out)) return CMD_FAILED;
    if (summary->findings == 0) return CMD_OK;
    if (summary->is_paused) (void)ledger_warn_of_drop(run->session); /* it fails either way */
    return CMD_FAILED;
}

/* ---- passes ---- */

static bool take_page(void *ctx, const struct router_reply *page) {
    struct run *run = ctx;
    run->as_of = page->as_of;
    for (uint32_t i = 0; i < page->row_count; i++) {
        ledger_check_row(run->check, &page->rows[i]);
        run->progress.bytes += page->rows[i].key.len + page->rows[i].value.len;
    }
    run->progress.rows += page->row_count;
    progress_note_left(&run->progress, page->ranges_left);
    progress_show(&run->progress);
    return !run->cut_off;
}

/* The router holds a long scan's history until a while after its last page, so a second pass finds
 * the same snapshot. The exit code. */
static int scan(struct run *run, const char *verb) {
    struct arena *arena = &run->session->arena;
    const struct ledger_span span =
        ledger_span_of(arena, ledger_prefix(arena, run->session->ledger));
    struct router_request request = {
        .op = ROUTER_SCAN, .at = run->as_of, .start = span.start, .end = span.end};
    progress_init(&run->progress, verb);
    const int exit_code = kv_scan(run->session->kv, &request, 0, take_page, run);
    progress_erase(&run->progress);
    return run->cut_off ? CMD_FAILED : exit_code;
}

static int check_ledger(struct ledger_session *session, void *target) {
    const struct check_options *options = target;
    struct run run = {.session = session, .limit = options->limit};
    if (!kv_parse_at(session->kv, &run.as_of)) return CMD_USAGE;
    if (run.as_of == 0) run.as_of = RANGE_AT_NOW;
    run.check = ledger_check_new(&(struct ledger_check_config){.ledger = session->ledger,
                                                               .seed = prng_seed_from_system(),
                                                               .found = print_finding,
                                                               .ctx = &run,
                                                               .needs_accounts = true});
    int exit_code = scan(&run, "checked");
    bool lacks_counterparts = false;
    while (exit_code == CMD_OK && !ledger_check_end_pass(run.check)) {
        lacks_counterparts = true;
        exit_code = scan(&run, "searched");
    }
    if (exit_code == CMD_OK) {
        exit_code = conclude(&run);
    } else if (lacks_counterparts || ledger_check_summary(run.check)->findings > 0) {
        common_complain_text(session->command,
                             "the ledger is damaged, but the check has not ended; run it again");
        exit_code = CMD_FAILED;
    }
    ledger_check_free(run.check);
    return exit_code;
}

static int run_check(const struct command_args *args) {
    struct check_options options = {0};
    return ledger_main(args, &options, &options.kv, check_ledger);
}

const struct command command_ledger_check = {.name = "check",
                                             .help = "prove that a ledger's books add up",
                                             .run = run_check,
                                             .table = &check_table};
