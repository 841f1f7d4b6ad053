/* `flotilla ledger counter-statement` and `flotilla ledger counter-balance`: what the journal of a
 * counter says. */
#include <inttypes.h>

#include "base/numbers.h"
#include "clients/c/retry.h"
#include "cmd/commands.h"
#include "cmd/kv/kv.h"
#include "cmd/moment.h"

struct statement_options {
    struct kv_options kv;
    char *after, *until, *cursor;
    uint64_t limit;
    bool newest_first;
    const struct config_table *table;
};

#define OPTION(...) OPTION_OF(struct statement_options, __VA_ARGS__)
#define ONE_OPERAND(names)                                                                   \
    .operands = (names), .operands_offset = offsetof(struct statement_options, kv.operands), \
    .operands_min = 1, .operands_max = 1

static const struct config_option statement_option_table[] = {
    OPTION("after", CONFIG_TEXT, after, "", "", 0, 0,
           "only entries after this version, time (2026-12-26 14:05) or age (-5m)"),
    OPTION("until", CONFIG_TEXT, until, "", "", 0, 0,
           "only entries up to this version, time or age"),
    OPTION("newest-first", CONFIG_BOOL, newest_first, "false", "", 0, 0,
           "begin with the newest entry"),
    OPTION("limit", CONFIG_U64, limit, "0", "rows", 0, UINT64_MAX,
           "print at most this many entries; 0: no limit"),
    OPTION("cursor", CONFIG_TEXT, cursor, "", "", 0, 0,
           "continue where the same command stopped at its --limit"),
    KV_OPTIONS(struct statement_options),
};

static const struct config_table statement_table = {
    .command = "ledger counter-statement",
    .synopsis =
        "Prints the journal of a counter, oldest first; for an account, use `flotilla ledger "
        "entries`. "
        "Each line has the time, the version, the "
        "delta, the sum after it, and the note, with tabs between them. A further field `gap` says "
        "that the counter was changed without an entry before this one, and `rewritten` that "
        "somebody has put this entry. `imported` marks one that was made elsewhere, and `opening` "
        "one that stands for those that are archived. The closing balance follows on standard "
        "error, and so does "
        "a cursor if entries are left; with --json they are a last object. A warning says if the "
        "counter does not exist. Exit codes: 0 done, 1 --until is not reached, or lies in a gap or "
        "among archived entries, 2 usage error, 3 timed out, 5 permission denied.",
    .examples =
        "  flotilla ledger counter-statement acct/ada --newest-first --limit 10\n"
        "  flotilla ledger counter-statement acct/ada --after '2026-11-01 00:00' --until -1d\n",
    TABLE_OPTIONS(statement_option_table),
    ONE_OPERAND("KEY"),
};

static const struct config_option balance_option_table[] = {
    KV_ENTRY(struct statement_options, "at", CONFIG_TEXT, at, "now", "", 0, 0,
             "a version, a time (2026-12-26 14:05) or an age (-30d), however long ago"),
    KV_OPTIONS(struct statement_options),
};

static const struct config_table balance_table = {
    .command = "ledger counter-balance",
    .synopsis = "Prints what a counter held at any past moment, by its journal; for an account, "
                "use `flotilla ledger account`. If the counter was changed without an entry around "
                "then, or does not exist, a warning follows on standard error. Exit codes: 0 "
                "exact, 1 the journal has a gap and the sum is that of the entry before, the "
                "entries of that time are archived, or the cluster has not reached the moment "
                "after up to 5 seconds, 2 usage error, 3 timed out, 5 permission denied.",
    .examples = "  flotilla ledger counter-balance acct/ada --at '2026-12-01 00:00 UTC'\n",
    TABLE_OPTIONS(balance_option_table),
    ONE_OPERAND("KEY"),
};

/* What the pages so far have told beside their entries. */
struct reading {
    struct kv_session *session;
    const char *command;
    struct router_statement_request request; /* of the next page */
    struct buf key, cursor;
    uint64_t count;
    bool has_closing;
    struct router_balance closing;
    bool ends_early; /* that balance is of an earlier moment than the one asked for */
};

static const char *const origin_names[] = {[TXN_JOURNAL_ADDED] = "added",
                                           [TXN_JOURNAL_IMPORTED] = "imported",
                                           [TXN_JOURNAL_OPENING] = "opening"};

static void append_entry(struct buf *out, const struct router_statement_entry *told,
                         const struct kv_options *options) {
    const struct txn_journal_entry *entry = &told->entry;
    const struct utc_text time = moment_format(entry->name.version);
    if (options->json) {
        cJSON *object = json_object();
        json_add_text(object, "time", time.text);
        json_add_u64(object, "version", entry->name.version);
        json_add_u64(object, "position", entry->name.position);
        kv_add_amount_json(object, "delta", entry->delta);
        kv_add_amount_json(object, "sum", entry->sum);
        json_add_bytes(object, "note", entry->note, options->hex);
        json_add_bool(object, "gap", told->gap);
        json_add_bool(object, "rewritten", told->rewritten);
        json_add_text(object, "origin", origin_names[entry->origin]);
        json_print_take(out, object);
    } else {
        buf_printf(out, "%s\t%" PRIu64 "\t", time.text, entry->name.version);
        kv_append_delta(out, entry->delta);
        buf_append_byte(out, '\t');
        txn_amount_append(out, entry->sum);
        buf_append_byte(out, '\t');
        kv_append_word(out, entry->note, options->hex);
        buf_printf(out, "%s%s", told->gap ? "\tgap" : "", told->rewritten ? "\trewritten" : "");
        if (entry->origin != TXN_JOURNAL_ADDED)
            buf_printf(out, "\t%s", origin_names[entry->origin]);
    }
    buf_append_byte(out, '\n');
}

static int take_page(struct reading *reading, const struct router_statement *page) {
    struct buf out = {0};
    for (uint32_t i = 0; i < page->count; i++)
        append_entry(&out, &page->entries[i], kv_session_options(reading->session));
    reading->count += page->count;
    buf_assign(&reading->cursor, page->cursor);
    reading->has_closing |= page->has_closing;
    if (page->has_closing) {
        reading->closing = page->closing;
        reading->ends_early = page->ends_early;
    }
    return kv_print_take(reading->session, &out) ? CMD_OK : CMD_FAILED;
}

static int read_page(struct reading *reading) {
    struct router_statement page;
    struct buf error = {0};
    enum router_code code = ROUTER_INVALID;
    reading->request.key = slice_from_buf(&reading->key);
    reading->request.cursor = slice_from_buf(&reading->cursor);
    if (router_statement_init(&page, &reading->request, &error) == STATUS_OK)
        code = library_statement(kv_library(reading->session), &page,
                                 kv_session_options(reading->session)->timeout_ms * 1000, &error);
    if (code != ROUTER_OK) common_complain(reading->command, &error);
    int exit_code = code == ROUTER_OK ? take_page(reading, &page) : kv_exit_code(code);
    router_statement_done(&page);
    buf_done(&error);
    return exit_code;
}

static cJSON *add_balance(cJSON *object, const struct router_balance *balance) {
    kv_add_amount_json(object, "sum", balance->sum);
    json_add_bool(object, "gap", balance->gap);
    json_add_bool(object, "exact", balance->exact);
    json_add_u64(object, "at", balance->at);
    if (balance->missing) json_add_bool(object, "missing", true);
    return object;
}

static void warn_of_gap(const struct reading *reading) {
    if (!reading->closing.gap) return;
    common_complain_text(reading->command, "gap: the counter was changed without an entry, %s",
                         reading->closing.exact ? "but the balance is exact"
                                                : "so it may have held another sum then");
}

static void warn_of_missing(const struct reading *reading) {
    if (!reading->closing.missing) return;
    struct buf text = {0};
    buf_printf(&text, "there is no counter ");
    kv_append_key(&text, slice_from_buf(&reading->key),
                  kv_key_form(kv_session_options(reading->session)));
    buf_printf(&text, ": it never existed, or was deleted with its journal; check the key. This "
                      "says nothing about a ledger's account: for that, use "
                      "`ledger balance LEDGER ACCOUNT` or `ledger statement LEDGER ACCOUNT`");
    common_complain(reading->command, &text);
    buf_done(&text);
}

static void warn_of_archive(const struct reading *reading) {
    if (!reading->closing.archived) return;
    common_complain_text(reading->command,
                         "the entries of that time are archived, so the balance is not known; "
                         "import the archive's files to get it");
}

static void warn_of_early_end(const struct reading *reading) {
    if (!reading->ends_early) return;
    common_complain_text(reading->command,
                         "the cluster has only reached %s, so more entries may follow before the "
                         "given moment; ask again later, or ask the primary if this is a standby",
                         moment_format(reading->closing.at).text);
}

static void print_end(struct reading *reading) {
    bool more = reading->cursor.len > 0;
    if (kv_session_options(reading->session)->json) {
        cJSON *object = json_object();
        if (reading->has_closing)
            add_balance(json_add_object(object, "closing"), &reading->closing);
        if (more) json_add_text(object, "cursor", buf_text(&reading->cursor));
        json_add_u64(object, "count", reading->count);
        kv_print_json_take(reading->session, object);
        return;
    }
    if (reading->has_closing && !reading->closing.archived) {
        struct buf text = {0};
        buf_printf(&text, "closing balance: ");
        txn_amount_append(&text, reading->closing.sum);
        common_complain(reading->command, &text);
        buf_done(&text);
        warn_of_gap(reading);
        warn_of_missing(reading);
    }
    if (more)
        common_complain_text(reading->command, "there are more entries; go on with --cursor %s",
                             buf_text(&reading->cursor));
}

static int print_statement(struct reading *reading, const struct statement_options *options) {
    struct router_statement_request *request = &reading->request;
    uint64_t limit = options->limit > 0 ? options->limit : UINT64_MAX;
    int exit_code = CMD_OK;
    if (!kv_parse_moment(reading->command, "--after", options->after, &request->after) ||
        !kv_parse_moment(reading->command, "--until", options->until, &request->until))
        return CMD_USAGE;
    request->newest_first = options->newest_first;
    buf_assign(&reading->cursor, slice_from_text(options->cursor));
    do {
        request->limit = (uint32_t)min_u64(limit - reading->count, ROUTER_STATEMENT_ENTRIES_MAX);
        exit_code = read_page(reading);
    } while (exit_code == CMD_OK && reading->cursor.len > 0 && reading->count < limit);
    if (exit_code != CMD_OK) return exit_code;
    print_end(reading);
    warn_of_archive(reading);
    warn_of_early_end(reading);
    return reading->has_closing && !reading->closing.exact ? CMD_FAILED : CMD_OK;
}

static int print_balance(struct reading *reading) {
    reading->request.balance_only = true;
    if (!kv_parse_at(reading->session, &reading->request.until)) return CMD_USAGE;
    int exit_code = read_page(reading);
    if (exit_code != CMD_OK) return exit_code;
    if (kv_session_options(reading->session)->json) {
        kv_print_json_take(reading->session, add_balance(json_object(), &reading->closing));
    } else if (!reading->ends_early && !reading->closing.archived) {
        struct buf out = {0};
        txn_amount_append(&out, reading->closing.sum);
        buf_append_byte(&out, '\n');
        (void)kv_print_take(reading->session, &out); /* kv_main tells */
        warn_of_gap(reading);
        warn_of_missing(reading);
    }
    warn_of_archive(reading);
    warn_of_early_end(reading);
    return reading->closing.exact ? CMD_OK : CMD_FAILED;
}

static int run(struct kv_session *session, void *target) {
    const struct statement_options *options = target;
    const struct config_table *table = options->table;
    struct reading reading = {.session = session, .command = table->command};
    int exit_code = CMD_USAGE;
    if (kv_bytes(session, "the key", options->kv.operands.items[0].text, &reading.key))
        exit_code = table->options == balance_option_table ? print_balance(&reading)
                                                           : print_statement(&reading, options);
    buf_done(&reading.key);
    buf_done(&reading.cursor);
    return exit_code;
}

static int cmd_journal(const struct command_args *args) {
    struct statement_options options = {.table = args->table};
    return kv_main(args, &options, &options.kv, run);
}

const struct command command_statement = {.name = "counter-statement",
                                          .help = "list the journal entries of a counter",
                                          .run = cmd_journal,
                                          .table = &statement_table};

const struct command command_balance = {.name = "counter-balance",
                                        .help = "print what a counter held at any past moment",
                                        .run = cmd_journal,
                                        .table = &balance_table};
