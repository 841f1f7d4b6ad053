/* What an import tells: how it reads the file, and what has become of the ledger. */
#include <inttypes.h>

#include "cmd/ledger/bounds.h"
#include "cmd/ledger/import/job.h"
#include "cmd/moment.h"
#include "layers/ledger/files/scan.h"
#include "storage/mvcc.h"

#define DAY_BYTES 10

static const char *plural(uint64_t count) {
    return count == 1 ? "" : "s";
}

void import_report_layout(const struct import_job *job) {
    const struct import_reader *reader = &job->reader;
    const char *command = job->session->command;
    struct buf unused = {0};
    if (reader->title_lines > 0)
        common_complain_text(command, "%s: the header is line %" PRIu64 "; all above is skipped",
                             job->name, reader->header_line);
    for (size_t i = 0; i < reader->header_count; i++) {
        bool is_used = false;
        for (enum import_role role = 0; role < IMPORT_ROLES; role++)
            is_used |= reader->columns.at[role] == i;
        if (!is_used && reader->header[i].len > 0)
            buf_printf(&unused, "%s'%.*s'", unused.len > 0 ? ", " : "",
                       IMPORT_TEXT(reader->header[i]));
    }
    if (unused.len > 0)
        common_complain_text(command, "%s: these columns are not imported: %s", job->name,
                             buf_text(&unused));
    buf_done(&unused);
}

/* Names the accounts that end beyond a bound, and counts them. */
static uint64_t tell_of_bounds(const struct import_job *job) {
    uint64_t count = 0;
    for (size_t i = 0; i < job->account_count; i++) {
        const struct import_account *account = job->accounts[i];
        if (account->terms.state != LEDGER_IMPORTING ||
            !ledger_is_beyond_bound(&account->terms, account->posted))
            continue;
        if (++count <= IMPORT_ACCOUNTS_SHOWN_MAX)
            ledger_complain_of_bound(job->session, account->node.key, &account->terms,
                                     account->posted);
    }
    if (count > IMPORT_ACCOUNTS_SHOWN_MAX)
        common_complain_text(job->session->command, "%" PRIu64 " more accounts end beyond a bound",
                             count - IMPORT_ACCOUNTS_SHOWN_MAX);
    return count;
}

int import_check_bounds(const struct import_job *job) {
    if (tell_of_bounds(job) == 0) return CMD_OK;
    common_complain_text(
        job->session->command,
        "nothing was written, since --seal would make that history final. Add what is missing, "
        "such as --opening-balance, name a new account for the outside world with --outside, or "
        "import without --seal and change the bound with `flotilla ledger update`; if balances and "
        "bounds are right, add --force");
    return CMD_FAILED;
}

struct counts {
    uint64_t new_accounts, importing;
};

static void print_json(const struct import_job *job, bool is_dry_run, struct counts counts) {
    cJSON *object = json_object();
    json_add_bool(object, "dry_run", is_dry_run);
    json_add_u64(object, "imported", job->new_count);
    json_add_u64(object, "replayed", job->transfer_count - job->new_count);
    json_add_u64(object, "zero_rows", job->empty_rows);
    json_add_u64(object, "opened", counts.new_accounts);
    json_add_u64(object, "sealed", job->sealed);
    json_add_u64(object, "importing", counts.importing);
    json_add_u64(object, "unselected_rows", job->unselected_rows);
    json_add_bool(object, "balances_checked", import_has_checked_balances(job));
    import_totals_add_json(job, object);
    kv_print_json_take(job->session->kv, object);
}

void import_append_shell_word(struct buf *out, struct slice word) {
    bool is_plain = true;
    for (size_t i = 0; i < word.len; i++)
        is_plain &= scan_is_letter(word.data[i]) || scan_is_digit(word.data[i]) ||
                    strchr("-_.:/@", word.data[i]) != NULL;
    buf_printf(out, "%s", is_plain ? " " : " '");
    for (size_t i = 0; i < word.len; i++) {
        if (word.data[i] == '\'') buf_printf(out, "'\\'");
        buf_append_byte(out, word.data[i]);
    }
    if (!is_plain) buf_append_byte(out, '\'');
}

static void append_unsealed(const struct import_job *job, struct buf *out) {
    const bool are_all_shown = job->unsealed <= IMPORT_ACCOUNTS_SHOWN_MAX;
    buf_printf(
        out,
        "\n%" PRIu64
        " other %s no live transfers yet; import %s again with --seal%s: flotilla ledger seal --",
        job->unsealed, job->unsealed == 1 ? "account takes" : "accounts take",
        job->unsealed == 1 ? "its file" : "their files",
        are_all_shown ? ", or run" : ". This seals only the first of them");
    import_append_shell_word(out, job->session->ledger);
    for (size_t i = 0; i < job->unsealed && i < IMPORT_ACCOUNTS_SHOWN_MAX; i++)
        import_append_shell_word(out, job->unsealed_ids[i]);
}

static void print_text(const struct import_job *job, bool is_dry_run, struct counts counts) {
    const uint64_t replayed = job->transfer_count - job->new_count;
    struct buf text = {0};
    buf_printf(&text, "%s %" PRIu64 " transfer%s and %s %" PRIu64 " account%s",
               is_dry_run ? "would import" : "imported", job->new_count, plural(job->new_count),
               is_dry_run ? "open" : "opened", counts.new_accounts, plural(counts.new_accounts));
    if (replayed > 0)
        buf_printf(&text, "; %" PRIu64 " %s there already", replayed,
                   replayed == 1 ? "transfer was" : "transfers were");
    if (job->transfer_count > 0)
        buf_printf(&text, "\nthe %s from %.*s to %.*s (UTC)",
                   job->files ? "files run" : "file runs", DAY_BYTES,
                   moment_format(job->first_ms << MVCC_TS_COUNTER_BITS).text, DAY_BYTES,
                   moment_format(job->last_ms << MVCC_TS_COUNTER_BITS).text);
    if (job->empty_rows > 0)
        buf_printf(&text, "\nskipped %" PRIu64 " row%s with an amount of 0", job->empty_rows,
                   plural(job->empty_rows));
    if (job->unselected_rows > 0)
        buf_printf(&text, "\nskipped %" PRIu64 " row%s because of --only or --except",
                   job->unselected_rows, plural(job->unselected_rows));
    if (job->sealed > 0)
        buf_printf(&text, "\nsealed %" PRIu64 " account%s", job->sealed, plural(job->sealed));
    if (job->unsealed > 0)
        append_unsealed(job, &text);
    else if (counts.importing > 0 && !is_dry_run)
        buf_printf(&text,
                   "\n%" PRIu64 " %s no live transfers yet; when all history is imported, run "
                   "this command again with --seal",
                   counts.importing, counts.importing == 1 ? "account takes" : "accounts take");
    buf_append_byte(&text, '\n');
    import_totals_append(job, &text);
    if (!import_has_checked_balances(job))
        buf_printf(&text, "nothing has checked %s; compare them with the bank's%s\n",
                   job->files ? "all of these balances" : "these balances",
                   job->account || job->files ? ", or give --closing-balance" : "");
    kv_print_take(job->session->kv, &text);
}

void import_report_result(const struct import_job *job, bool is_dry_run) {
    struct counts counts = {.importing = job->unsealed};
    for (size_t i = 0; i < job->account_count; i++) {
        counts.new_accounts += !job->accounts[i]->exists;
        counts.importing += job->accounts[i]->terms.state == LEDGER_IMPORTING;
    }
    if (tell_of_bounds(job) > 0)
        common_complain_text(job->session->command,
                             "before the seal, import what is missing, or change the bound with "
                             "`flotilla ledger update`");
    if (job->session->options->json)
        print_json(job, is_dry_run, counts);
    else
        print_text(job, is_dry_run, counts);
}
