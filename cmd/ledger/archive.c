/* `flotilla ledger archive`: its options, and the walk over the journals that they name. */
#include <inttypes.h>

#include "base/numbers.h"
#include "cmd/backup/job.h"
#include "cmd/kv/steps.h"
#include "cmd/ledger/archiver.h"
#include "cmd/ledger/group.h"
#include "cmd/moment.h"

#define COMMAND "ledger archive"
#define SCAN_ROWS_MIN 2U /* a counter, and its newest entry */
#define SCAN_ROWS_MAX 1024U

struct archive_options {
    struct kv_options kv;
    struct job_options job; /* only the target */
    char *until, *account, *key, *prefix;
    uint64_t file_bytes;
};

#define OPTION(...) OPTION_OF(struct archive_options, __VA_ARGS__)

static const struct config_option archive_option_table[] = {
    OPTION("until", CONFIG_TEXT, until, NULL, "", 0, 0,
           "archive the entries up to this version, time (2025-01-01 00:00) or age (-400d)"),
    JOB_OPTION(struct archive_options, "to", CONFIG_TEXT, url, NULL,
               "where the files go: a directory, or s3://BUCKET/PATH"),
    OPTION("account", CONFIG_TEXT, account, "", "", 0, 0, "only this account of the ledger"),
    OPTION("key", CONFIG_TEXT, key, "", "", 0, 0, "in place of a ledger: this counter's journal"),
    OPTION("prefix", CONFIG_TEXT, prefix, "", "", 0, 0,
           "in place of a ledger: the journals of all counters with this prefix"),
    KV_ENTRY(struct archive_options, "hex", CONFIG_BOOL, hex, "false", "", 0, 0,
             "read --key and --prefix in hexadecimal"),
    OPTION("file-bytes", CONFIG_U64, file_bytes, "8388608", "bytes", 1, UINT64_C(1) << 26,
           "begin another file after about this much"),
    JOB_S3_OPTIONS(struct archive_options),
    KV_CONNECTION(struct archive_options),
};

static const struct config_table archive_table = {
    .command = COMMAND,
    .synopsis =
        "Moves old entries out of a ledger, or out of the journals of other counters. It copies "
        "them to files, reads those back, and only then replaces them by one opening entry for "
        "each journal. Balances before that entry are no longer known. `flotilla import` takes "
        "the files. The command is safe under load, and goes on where it has stopped if you run "
        "it again. A ledger needs the permission ledger-admin, and other journals need read and "
        "write. Exit codes: 0 done, 1 the copy has failed, or there is no such ledger, account or "
        "journal, 2 usage error, 3 timed out or interrupted, 5 permission denied.",
    .examples = "  flotilla ledger archive shop --until '2025-01-01 00:00 UTC' --to archive/shop\n"
                "  flotilla ledger archive shop --account fees --until -400d --to s3://books/shop\n"
                "  flotilla ledger archive --prefix acct/ --until -400d --to archive/acct\n",
    TABLE_OPTIONS(archive_option_table),
    .operands = "[LEDGER]",
    .operands_offset = offsetof(struct archive_options, kv.operands),
    .operands_max = 1,
};

/* ---- the accounts of a ledger ---- */

static int add_all_accounts(struct archiver *archiver) {
    struct ledger_request list = {.op = LEDGER_LIST_ACCOUNTS, .limit = LEDGER_PAGE_MAX};
    struct arena arena = {0};
    int exit_code;
    do {
        const struct ledger_reply *page = ledger_ask(archiver->session, list);
        const uint32_t count = page->account_count;
        exit_code = ledger_complain(archiver->session, page);
        arena_reset(&arena);
        struct slice *ids = ARENA_NEW_ARRAY(&arena, struct slice, count + 1);
        for (uint32_t i = 0; i < count; i++) /* the next call replaces the page */
            ids[i] = arena_copy(&arena, page->accounts[i].id);
        list.cursor = arena_copy(&arena, page->cursor);
        for (uint32_t i = 0; exit_code == CMD_OK && i < count; i++)
            exit_code = archiver_add_account(archiver, ids[i]);
    } while (exit_code == CMD_OK && list.cursor.len > 0);
    arena_done(&arena);
    return exit_code;
}

/* Archives nothing, so that a missing permission or account shows before any file is written. */
static int try_ledger(struct ledger_session *session, struct slice account) {
    struct ledger_request list = {.op = LEDGER_LIST_ACCOUNTS, .limit = 1};
    while (account.len == 0) {
        const struct ledger_reply *page = ledger_ask(session, list);
        if (page->result != LEDGER_DONE) return ledger_complain(session, page);
        if (page->account_count > 0) account = arena_copy(&session->arena, page->accounts->id);
        list.cursor = arena_copy(&session->arena, page->cursor);
        if (account.len > 0 || list.cursor.len > 0) continue;
        common_complain_text(COMMAND, "there is no ledger %s; for a counter's journal, give --key",
                             session->options->operands.items[0].text);
        return CMD_FAILED;
    }
    const struct ledger_request nothing = {
        .op = LEDGER_ARCHIVE, .id = account, .until = 1, .copied_at = 1};
    const int exit_code = ledger_complain(session, ledger_ask(session, nothing));
    return exit_code == CMD_UNKNOWN ? CMD_UNAVAILABLE : exit_code;
}

/* ---- other journals ---- */

/* Looks for the next journal, and goes on behind it. So it reads hardly any entries. */
struct search {
    struct buf start, end;
    bool has_ended;
    struct buf counter; /* empty: the last page had no entry */
    bool has_skipped_ledger;
};

static bool on_keys(void *ctx, const struct router_reply *page) {
    struct search *search = ctx;
    struct txn_journal_name name;
    struct slice part;
    for (uint32_t i = 0; i < page->row_count; i++) {
        const struct slice key = page->rows[i].key;
        if (ledger_of_key(key, &part)) {
            const size_t prefix_len = (size_t)(part.data - key.data) + part.len + 1;
            search->has_ended =
                !buf_assign_prefix_end(&search->start, slice_make(key.data, prefix_len));
            search->has_skipped_ledger = true;
            return false;
        }
        if (!txn_journal_key_parse(key, &part, &name)) continue;
        buf_assign(&search->counter, part);
        search->has_ended = !buf_assign_prefix_end(
            &search->start, slice_make(key.data, part.len + TXN_JOURNAL_MARK_BYTES));
        return false;
    }
    search->has_ended = !page->more;
    if (page->more) buf_assign(&search->start, page->resume);
    return false;
}

static bool has_keys_left(const struct search *search) {
    return !search->has_ended &&
           (search->end.len == 0 ||
            slice_compare(slice_from_buf(&search->start), slice_from_buf(&search->end)) < 0);
}

static int add_journals_under(struct archiver *archiver, struct slice prefix) {
    struct search search = {.start = buf_from_slice(prefix)};
    uint64_t rows = SCAN_ROWS_MIN;
    uint64_t journals = 0;
    int exit_code = CMD_OK;
    if (!buf_assign_prefix_end(&search.end, prefix)) buf_clear(&search.end);
    while (exit_code == CMD_OK && has_keys_left(&search)) {
        struct buf start = buf_from_slice(slice_from_buf(&search.start));
        struct router_request scan = {.op = ROUTER_SCAN,
                                      .at = RANGE_AT_NOW,
                                      .keys_only = true,
                                      .start = slice_from_buf(&start),
                                      .end = slice_from_buf(&search.end)};
        buf_clear(&search.counter);
        exit_code = kv_scan(archiver->session->kv, &scan, rows, on_keys, &search);
        buf_done(&start);
        rows = search.counter.len > 0 ? SCAN_ROWS_MIN : min_u64(2 * rows, SCAN_ROWS_MAX);
        if (exit_code != CMD_OK || search.counter.len == 0) continue;
        journals++;
        exit_code = archiver_add_journal(archiver, slice_from_buf(&search.counter));
    }
    if (search.has_skipped_ledger)
        common_complain_text(COMMAND, "ledgers are left out; archive each by its name");
    if (exit_code == CMD_OK && journals == 0) {
        common_complain_text(COMMAND, "no journal lies there; check --key or --prefix");
        exit_code = CMD_FAILED;
    }
    buf_done(&search.start);
    buf_done(&search.end);
    buf_done(&search.counter);
    return exit_code;
}

static int try_cluster(struct kv_session *kv) {
    struct buf error = {0};
    struct kv_cluster_facts facts;
    int exit_code = kv_ask_facts(kv, COMMAND, &facts);
    if (exit_code == CMD_OK &&
        feature_check(FEATURE_MOVED_ENTRIES, facts.version, &error) != STATUS_OK) {
        common_complain(COMMAND, &error);
        exit_code = CMD_USAGE;
    }
    buf_done(&error);
    return exit_code;
}

/* ---- the command ---- */

static int open_archiver(struct archiver *archiver, const struct archive_options *options,
                         struct slice readable_key) {
    const struct job_options *job = &options->job;
    const struct backup_target_config target = {.url = job->url,
                                                .s3_endpoint = job->s3_endpoint,
                                                .s3_region = job->s3_region,
                                                .s3_credentials_file = job->s3_credentials_file,
                                                .s3_ca_file = job->s3_ca_file,
                                                .writes = true};
    struct kv_found found = {0};
    const int exit_code = kv_find(archiver->session->kv, readable_key, &found);
    buf_done(&found.value);
    if (exit_code != CMD_OK) return exit_code;
    if (archiver->until == RANGE_AT_NOW) archiver->until = found.as_of;
    if (archiver->until <= found.as_of)
        return archive_files_open(&archiver->files, archiver->session, &target, found.as_of);
    common_complain_text(COMMAND,
                         "the cluster has only reached %s; give an earlier --until, or now",
                         moment_format(found.as_of).text);
    return CMD_USAGE;
}

static int conclude(struct archiver *archiver, int exit_code) {
    if (exit_code == CMD_OK) exit_code = archiver_flush(archiver);
    if (exit_code == CMD_OK || archiver->progress.rows > 0) progress_finish(&archiver->progress);
    if (archiver->marked > 0)
        common_complain_text(COMMAND,
                             "gaps and rewritten entries that only the files show from now on: "
                             "%" PRIu64,
                             archiver->marked);
    if (exit_code != CMD_OK && archiver->progress.bytes > 0)
        common_complain_text(COMMAND, "no entry is lost; run the same command again to go on");
    return exit_code;
}

/* `keys` is the prefix of the journals, unless the session has a ledger. */
static int archive(struct ledger_session *session, const struct archive_options *options,
                   struct slice keys) {
    struct archiver archiver = {.session = session, .file_bytes = options->file_bytes};
    const struct slice account = slice_from_text(options->account);
    const bool has_ledger = session->ledger.len > 0;
    if (!kv_parse_moment(COMMAND, "--until", options->until, &archiver.until)) return CMD_USAGE;
    progress_init(&archiver.progress, "archived");
    int exit_code = has_ledger ? try_ledger(session, account) : try_cluster(session->kv);
    if (exit_code == CMD_OK) exit_code = open_archiver(&archiver, options, keys);
    if (exit_code != CMD_OK) return exit_code;
    if (!has_ledger)
        exit_code = add_journals_under(&archiver, keys);
    else if (account.len > 0)
        exit_code = archiver_add_account(&archiver, account);
    else
        exit_code = add_all_accounts(&archiver);
    exit_code = conclude(&archiver, exit_code);
    archiver_done(&archiver);
    return exit_code;
}

static int archive_ledger(struct kv_session *kv, const struct archive_options *options) {
    struct ledger_session session = {.kv = kv, .options = &options->kv, .command = COMMAND};
    session.ledger = ledger_operand(&session, 0);
    if (!ledger_name_is_valid(session.ledger)) {
        common_complain_text(COMMAND, "a ledger's name has 1 to 64 letters, digits and . - _ @; "
                                      "for a counter's journal, give --key");
        return CMD_USAGE;
    }
    session.client = ledger_client_new(kv_loop(kv), options->kv.router);
    const int exit_code = archive(&session, options, ledger_prefix(&session.arena, session.ledger));
    ledger_client_free(session.client);
    arena_done(&session.arena);
    return exit_code;
}

static int archive_journals(struct kv_session *kv, const struct archive_options *options) {
    struct ledger_session session = {.kv = kv, .options = &options->kv, .command = COMMAND};
    const bool is_key = options->key[0] != 0;
    struct buf keys = {0};
    struct slice ledger;
    int exit_code = CMD_USAGE;
    if (!kv_bytes(kv, is_key ? "--key" : "--prefix", is_key ? options->key : options->prefix,
                  &keys))
        goto out;
    if (ledger_of_key(slice_from_buf(&keys), &ledger)) {
        common_complain_text(COMMAND,
                             "that lies in a ledger; give its name, and perhaps --account");
        goto out;
    }
    if (is_key) buf_append(&keys, slice_make(TXN_JOURNAL_MARK, TXN_JOURNAL_MARK_BYTES));
    exit_code = archive(&session, options, slice_from_buf(&keys));
out:
    buf_done(&keys);
    return exit_code;
}

static int run_archive(struct kv_session *kv, void *target) {
    const struct archive_options *options = target;
    const bool has_ledger = options->kv.operands.count > 0;
    const char *problem = NULL;
    if (has_ledger + (options->key[0] != 0) + (options->prefix[0] != 0) != 1)
        problem = "give one of LEDGER, --key and --prefix";
    else if (options->account[0] && !has_ledger)
        problem = "--account needs the name of its ledger";
    else if (!options->until[0] || !options->job.url[0])
        problem = "--until and --to need values";
    if (!problem) return has_ledger ? archive_ledger(kv, options) : archive_journals(kv, options);
    common_complain_text(COMMAND, "%s", problem);
    return CMD_USAGE;
}

static int cmd_archive(const struct command_args *args) {
    struct archive_options options = {0};
    if (!common_is_given_empty(args, "--account"))
        return kv_main(args, &options, &options.kv, run_archive);
    common_complain_text(COMMAND, "--account is empty; give it a value, or leave it out");
    return CMD_USAGE;
}

const struct command command_ledger_archive = {
    .name = "archive",
    .help = "move old entries to files, and leave an opening balance",
    .run = cmd_archive,
    .table = &archive_table,
};
