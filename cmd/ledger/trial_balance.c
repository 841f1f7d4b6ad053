/* `flotilla ledger trial-balance`: the sums of all balances at one moment. */
#include <stdlib.h>

#include "base/memory.h"
#include "cmd/ledger/group.h"
#include "cmd/ledger/listing.h"
#include "cmd/ledger/print.h"
#include "layers/ledger/rows/json.h"

struct trial_options {
    struct kv_options kv;
    bool csv, allow_inexact;
};

static const struct config_option trial_options[] = {
    KV_ENTRY(struct trial_options, "at", CONFIG_TEXT, at, "now", "", 0, 0,
             "a version, a time (2026-12-26 14:05) or an age (-30d), however long ago"),
    LEDGER_INEXACT_OPTION(struct trial_options),
    LEDGER_CSV_OPTION(struct trial_options),
    LEDGER_OPTIONS(struct trial_options),
};

static const struct config_table trial_table = {
    .command = "ledger trial-balance",
    .synopsis =
        "Sums the posted balances of one moment, by currency and by the longest PREFIX of each "
        "account's id. Negative balances are debits, and positive ones credits. With --json, a "
        "last object has the moment. Exit codes: 0 exact and balanced, 1 a warning says why not, 2 "
        "usage error, 3 timed out, 5 permission denied.",
    .examples =
        "  flotilla ledger trial-balance shop\n"
        "  flotilla ledger trial-balance shop cash/ seller/ --at '2026-12-01 00:00' --csv\n",
    TABLE_OPTIONS(trial_options),
    LEDGER_OPERANDS(struct trial_options, " [PREFIX...]", 1, 1 + LEDGER_PREFIXES_MAX),
};

static const struct table_column columns[] = {{"currency", TABLE_TEXT},   {"group", TABLE_TEXT},
                                              {"accounts", TABLE_NUMBER}, {"debits", TABLE_NUMBER},
                                              {"credits", TABLE_NUMBER},  {"balance", TABLE_NUMBER},
                                              {"held", TABLE_NUMBER},     {0}};

/* The order of a currency's lines. */
enum group { GROUP_PREFIX, GROUP_OTHER, GROUP_TOTAL };

struct line {
    enum group group;
    struct ledger_total sums; /* its texts are in the session's arena */
};

struct trial {
    struct ledger_session *session;
    struct ledger_request request;
    struct line *lines; /* sorted */
    size_t count, cap;
    struct ledger_moment moment;
};

/* ---- adding up the pages ---- */

static int compare_lines(const void *one, const void *other) {
    const struct line *a = one;
    const struct line *b = other;
    const int order = slice_compare(a->sums.currency, b->sums.currency);
    if (order != 0) return order;
    if (a->sums.decimals != b->sums.decimals) return a->sums.decimals - b->sums.decimals;
    if (a->group != b->group) return (int)a->group - (int)b->group;
    return slice_compare(a->sums.prefix, b->sums.prefix);
}

static void insert_line(struct trial *trial, struct line line) {
    line.sums.currency = arena_copy(&trial->session->arena, line.sums.currency);
    line.sums.prefix = arena_copy(&trial->session->arena, line.sums.prefix);
    MEMORY_RESERVE(trial->lines, trial->cap, trial->count + 1);
    size_t at = trial->count++;
    for (; at > 0 && compare_lines(&trial->lines[at - 1], &line) > 0; at--)
        trial->lines[at] = trial->lines[at - 1];
    trial->lines[at] = line;
}

/* False: a sum does not fit. */
static bool add_to_line(struct trial *trial, enum group group, const struct ledger_total *part) {
    struct line line = {group, *part};
    struct line *found = NULL;
    if (group == GROUP_TOTAL) line.sums.prefix = SLICE_EMPTY;
    if (trial->count > 0)
        found = bsearch(&line, trial->lines, trial->count, sizeof(line), compare_lines);
    if (!found) {
        insert_line(trial, line);
        return true;
    }
    struct ledger_total *sums = &found->sums;
    sums->accounts += part->accounts;
    return !__builtin_add_overflow(sums->debits, part->debits, &sums->debits) &&
           !__builtin_add_overflow(sums->credits, part->credits, &sums->credits) &&
           !__builtin_add_overflow(sums->held, part->held, &sums->held);
}

static int take_page(struct trial *trial, const struct ledger_reply *page) {
    if (page->result != LEDGER_DONE) return ledger_complain(trial->session, page);
    trial->moment.at = page->at;
    trial->moment.exact &= page->exact;
    trial->request.cursor = page->cursor;
    for (uint32_t i = 0; i < page->total_count; i++) {
        const struct ledger_total *part = &page->totals[i];
        const enum group group = part->prefix.len > 0 ? GROUP_PREFIX : GROUP_OTHER;
        if (add_to_line(trial, group, part) && add_to_line(trial, GROUP_TOTAL, part)) continue;
        common_complain_text(trial->session->command,
                             "the sums in %.*s exceed 128 bits; add up `flotilla ledger accounts` "
                             "yourself",
                             (int)part->currency.len, (const char *)part->currency.data);
        return CMD_FAILED;
    }
    return CMD_OK;
}

/* ---- printing ---- */

static void add_row(struct ledger_listing *listing, const struct line *line) {
    static const char *const endings[] = {
        [GROUP_PREFIX] = "*", [GROUP_OTHER] = "other", [GROUP_TOTAL] = "total"};
    const struct ledger_total *sums = &line->sums;
    struct buf group = buf_from_slice(sums->prefix);
    buf_printf(&group, "%s", endings[line->group]);
    ledger_listing_add(listing, sums->currency);
    ledger_listing_add(listing, slice_from_buf(&group));
    ledger_listing_add_amount(listing, sums->accounts, 0);
    ledger_listing_add_amount(listing, sums->debits, sums->decimals);
    ledger_listing_add_amount(listing, sums->credits, sums->decimals);
    ledger_listing_add_amount(listing, sums->credits - sums->debits, sums->decimals);
    ledger_listing_add_amount(listing, sums->held, sums->decimals);
    buf_done(&group);
}

static bool is_balanced(const struct trial *trial) {
    for (size_t i = 0; i < trial->count; i++) {
        const struct line *line = &trial->lines[i];
        if (line->group == GROUP_TOTAL && line->sums.debits != line->sums.credits) return false;
    }
    return true;
}

static void add_objects(struct ledger_listing *listing, const struct trial *trial) {
    for (size_t i = 0; i < trial->count; i++) {
        if (trial->lines[i].group == GROUP_TOTAL) continue;
        cJSON *object = json_object();
        ledger_json_total(object, LEDGER_JSON_SHELL, &trial->lines[i].sums);
        ledger_listing_add_json_take(listing, object);
    }
    cJSON *summary = ledger_listing_summary(listing);
    json_add_bool(summary, "balanced", is_balanced(trial));
    ledger_listing_add_json_take(listing, summary);
}

static void print_lines(const struct trial *trial, bool csv) {
    struct ledger_listing listing = ledger_listing_make_report(trial->session, columns, csv);
    listing.moment = trial->moment;
    if (listing.form == LEDGER_LISTING_JSON) {
        add_objects(&listing, trial);
    } else {
        for (size_t i = 0; i < trial->count; i++)
            if (trial->request.name_count > 0 || trial->lines[i].group == GROUP_TOTAL)
                add_row(&listing, &trial->lines[i]);
    }
    ledger_listing_end(&listing, true);
}

static int judge(const struct trial *trial) {
    const struct ledger_session *session = trial->session;
    if (trial->count == 0)
        ledger_warn_of_no_account(session, SLICE_EMPTY);
    else if (!trial->moment.exact)
        ledger_warn_report_not_exact(session, trial->request.until, trial->moment.at);
    else if (!is_balanced(trial))
        common_complain_text(session->command,
                             "the debits and the credits differ; run `flotilla ledger check %.*s`",
                             (int)session->ledger.len, (const char *)session->ledger.data);
    else
        return CMD_OK;
    return CMD_FAILED;
}

static int print_trial_balance(struct ledger_session *session, void *target) {
    const struct trial_options *options = target;
    struct slice prefixes[LEDGER_PREFIXES_MAX];
    struct trial trial = {.session = session,
                          .request = {.op = LEDGER_TRIAL_BALANCE, .names = prefixes},
                          .moment.exact = true};
    int exit_code = CMD_OK;
    for (size_t i = 1; i < options->kv.operands.count; i++)
        prefixes[trial.request.name_count++] = ledger_operand(session, i);
    if (!ledger_parse_moment(session, "--at", options->kv.at, &trial.request.until))
        return CMD_USAGE;
    do {
        exit_code = take_page(&trial, ledger_ask(session, trial.request));
    } while (exit_code == CMD_OK && trial.request.cursor.len > 0);
    if (exit_code == CMD_OK && !trial.moment.exact && !options->allow_inexact) {
        ledger_warn_report_not_exact(session, trial.request.until, trial.moment.at);
        exit_code = ledger_withhold_inexact(session);
    }
    if (exit_code == CMD_OK) {
        print_lines(&trial, options->csv);
        exit_code = judge(&trial);
    }
    memory_free(trial.lines);
    return exit_code;
}

static int run_command(const struct command_args *args) {
    struct trial_options options = {0};
    return ledger_main(args, &options, &options.kv, print_trial_balance);
}

const struct command command_ledger_trial_balance = {
    .name = "trial-balance",
    .help = "sum the balances of one moment, by currency and prefix",
    .run = run_command,
    .table = &trial_table};
