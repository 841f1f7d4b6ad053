/* `flotilla ledger archive`: its options, its messages, and a port for
 * layers/ledger/jobs/archiver.h. */
#include <inttypes.h>

#include "clients/c/retry.h"
#include "cmd/backup/job.h"
#include "cmd/cli/progress.h"
#include "cmd/kv/steps.h"
#include "cmd/ledger/archive_files.h"
#include "cmd/ledger/group.h"
#include "cmd/moment.h"
#include "layers/ledger/jobs/archiver.h"
#include "router/reply_text.h"

#define COMMAND "ledger archive"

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
    KEY_FORM_OPTIONS(struct archive_options, kv),
    OPTION("file-bytes", CONFIG_U64, file_bytes, "8388608", "bytes", 1, UINT64_C(1) << 26,
           "begin another file after about this much"),
    JOB_OPTION(struct archive_options, "key-file", CONFIG_PATH, key_file, "",
               "encrypt the files with the key in this file, as for a backup"),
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

/* ---- the port, whose functions block, and say why they fail ---- */

struct archiving {
    struct ledger_session *session;
    const struct job_options *job;
    const struct backup_key *key; /* NULL: none */
    struct archive_files files;
    struct progress progress;
    int exit_code;        /* of the last function */
    router_done_fn *done; /* of the request under way */
    void *done_ctx;
};

static void on_reply(void *ctx, const struct router_reply *reply) {
    struct archiving *archiving = ctx;
    if (reply->code != ROUTER_OK) {
        const struct slice cause = router_failure_cause(reply);
        common_complain_text(COMMAND, "%.*s", (int)cause.len, (const char *)cause.data);
        archiving->exit_code = kv_exit_code(reply->code);
    }
    archiving->done(archiving->done_ctx, reply);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct archiving *archiving = ctx;
    struct library_client *client = kv_library(archiving->session->kv);
    const uint64_t timeout_us = archiving->session->options->timeout_ms * 1000;
    archiving->done = done;
    archiving->done_ctx = done_ctx;
    if (request->op != ROUTER_WRITE) {
        library_read(client, request, timeout_us, on_reply, archiving);
        return;
    }
    const struct library_request_id id = library_request_id_new();
    struct txn_command command = *request->command;
    command.request_id = slice_from_text(id.text);
    const struct library_write write = {
        .command = &command, .timeout_us = timeout_us, .done = on_reply, .ctx = archiving};
    library_write(client, &write);
}

static void call(void *ctx, struct ledger_request *request, ledger_done_fn *done, void *done_ctx) {
    struct archiving *archiving = ctx;
    const struct ledger_reply *reply = ledger_ask(archiving->session, *request);
    if (ledger_exit_code(reply) == CMD_UNKNOWN) { /* the next run goes on either way */
        common_complain_text(COMMAND, "not finished: %.*s", (int)reply->text.len,
                             (const char *)reply->text.data);
        archiving->exit_code = CMD_UNAVAILABLE;
    } else {
        archiving->exit_code = ledger_complain(archiving->session, reply);
    }
    done(done_ctx, reply);
}

static bool open_files(void *ctx, uint64_t run) {
    struct archiving *archiving = ctx;
    const struct job_options *job = archiving->job;
    const struct backup_target_config target = {.url = job->url,
                                                .s3_endpoint = job->s3_endpoint,
                                                .s3_region = job->s3_region,
                                                .s3_credentials_file = job->s3_credentials_file,
                                                .s3_ca_file = job->s3_ca_file,
                                                .insecure_endpoint = job->insecure_endpoint,
                                                .writes = true};
    archiving->exit_code =
        archive_files_open(&archiving->files, archiving->session, &target, archiving->key, run);
    return archiving->exit_code == CMD_OK;
}

static uint64_t add_entry(void *ctx, struct slice counter,
                          const struct router_statement_entry *entry) {
    struct archiving *archiving = ctx;
    archive_files_add(&archiving->files, counter, entry);
    return archiving->files.text.len;
}

static void store_file(void *ctx, ledger_archiver_stored_fn *done, void *done_ctx) {
    struct archiving *archiving = ctx;
    archiving->progress.bytes += archiving->files.text.len;
    archiving->exit_code = archive_files_store(&archiving->files);
    done(done_ctx, archiving->exit_code == CMD_OK);
}

/* ---- the command ---- */

static bool read_key(const struct archive_options *options, struct backup_key *ret_key) {
    struct buf error = {0};
    const bool has_key = job_read_key(options->job.key_file, &options->kv.common, &error, ret_key);
    if (!has_key) common_complain(COMMAND, &error);
    buf_done(&error);
    return has_key;
}

static int explain(const struct archiving *archiving, const struct ledger_archiver_report *report) {
    const struct slice ledger = archiving->session->ledger;
    struct buf text = {0};
    int exit_code = CMD_FAILED;
    switch (report->outcome) {
    case LEDGER_ARCHIVER_RUNS:
    case LEDGER_ARCHIVER_DONE:
    case LEDGER_ARCHIVER_PORT_FAILED:
        ASSERT((report->outcome == LEDGER_ARCHIVER_DONE) == (archiving->exit_code == CMD_OK));
        return archiving->exit_code;
    case LEDGER_ARCHIVER_NOT_FOUND:
        if (ledger.len > 0)
            buf_printf(&text, "there is no ledger %.*s; for a counter's journal, give --key",
                       (int)ledger.len, (const char *)ledger.data);
        else
            buf_printf(&text, "there is no journal there; check --key or --prefix");
        break;
    case LEDGER_ARCHIVER_NOT_REACHED:
        buf_printf(&text, "the cluster has only reached %s; give an earlier --until, or now",
                   moment_format(report->run).text);
        exit_code = CMD_USAGE;
        break;
    case LEDGER_ARCHIVER_INVALID:
        buf_append(&text, slice_from_buf(&report->detail));
        exit_code = CMD_USAGE;
        break;
    case LEDGER_ARCHIVER_CHANGED:
        kv_append_word(&text, slice_from_buf(&report->detail), false);
        buf_printf(&text, " has an entry that is newer than the copy");
        break;
    case LEDGER_ARCHIVER_OVERTAKEN:
        buf_printf(&text, "other writes keep changing the old entries");
        exit_code = CMD_UNAVAILABLE;
        break;
    }
    common_complain(COMMAND, &text);
    buf_done(&text);
    return exit_code;
}

static int conclude(struct archiving *archiving, const struct ledger_archiver_report *report) {
    if (report->has_skipped_ledger)
        common_complain_text(COMMAND, "ledgers are left out; archive each by its name");
    const int exit_code = explain(archiving, report);
    if (exit_code == CMD_OK || report->entries > 0) progress_finish(&archiving->progress);
    if (report->marked > 0)
        common_complain_text(COMMAND,
                             "gaps and rewritten entries that only the files show from now on: "
                             "%" PRIu64,
                             report->marked);
    if (exit_code != CMD_OK && archiving->progress.bytes > 0)
        common_complain_text(COMMAND, "no entry is lost; run the same command again to go on");
    return exit_code;
}

/* `prefix` is that of the journals, unless the session has a ledger. */
static int archive(struct ledger_session *session, const struct archive_options *options,
                   struct slice prefix) {
    struct backup_key key = {0};
    struct archiving archiving = {
        .session = session, .job = &options->job, .key = options->job.key_file[0] ? &key : NULL};
    struct ledger_archiver_config config = {
        .port = {&archiving, submit, call, open_files, add_entry, store_file},
        .ledger = session->ledger,
        .account = slice_from_text(options->account),
        .prefix = prefix,
        .is_of_tuple = options->prefix[0] && key_form_is_tuple(kv_key_form(&options->kv), prefix),
        .file_bytes = options->file_bytes};
    if (!kv_parse_moment(COMMAND, "--until", options->until, &config.until)) return CMD_USAGE;
    if (archiving.key && !read_key(options, &key)) return CMD_USAGE;
    struct ledger_archiver *archiver = ledger_archiver_new(&config);
    const struct ledger_archiver_report *report = ledger_archiver_report(archiver);
    progress_init(&archiving.progress, "archived");
    while (ledger_archiver_step(archiver)) {
        if (report->entries == archiving.progress.rows) continue;
        archiving.progress.rows = report->entries;
        progress_show(&archiving.progress);
    }
    const int exit_code = conclude(&archiving, report);
    ledger_archiver_free(archiver);
    archive_files_close(&archiving.files);
    explicit_bzero(&key, sizeof(key));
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
    const int exit_code = archive(&session, options, SLICE_EMPTY);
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
    if (is_key ? !kv_bytes(kv, "--key", options->key, &keys)
               : !key_form_read(kv_key_form(kv_session_options(kv)), COMMAND, "--prefix",
                                options->prefix, &keys))
        goto out;
    if (ledger_of_key(slice_from_buf(&keys), &ledger)) {
        common_complain_text(
            COMMAND, "that key belongs to a ledger; give the ledger's name, and perhaps --account");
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
    const char *empty = NULL;
    if (common_is_given_empty(args, "--account")) empty = "--account";
    if (common_is_given_empty(args, "--key-file")) empty = "--key-file";
    if (!empty) return kv_main(args, &options, &options.kv, run_archive);
    common_complain_text(COMMAND, "%s is empty; give it a value, or leave it out", empty);
    return CMD_USAGE;
}

const struct command command_ledger_archive = {
    .name = "archive",
    .help = "move old entries to files, and leave an opening balance",
    .run = cmd_archive,
    .table = &archive_table,
};
