/* `flotilla export`: a span as of one version, as JSON lines (json_row.h), a page at a time.
 *
 * A header comes first, and an end only after the last page (rows/export_frame.h). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/codec.h"
#include "clients/c/retry.h"
#include "cmd/cli/progress.h"
#include "cmd/commands.h"
#include "cmd/kv/export_leases.h"
#include "cmd/kv/span.h"
#include "cmd/moment.h"
#include "cmd/rows/export_file.h"
#include "cmd/rows/json_row.h"
#include "layers/ledger/rows/copy.h"

struct export_options {
    struct kv_options kv;
    struct span_options span;
    char *to;
    bool resume, overwrite, make_permanent;
};

static const struct config_option export_option_table[] = {
    {"to", CONFIG_PATH, offsetof(struct export_options, to), "", "", 0, 0,
     "write to this file instead of standard output; it replaces an earlier export"},
    {"overwrite", CONFIG_BOOL, offsetof(struct export_options, overwrite), "false", "", 0, 0,
     "replace the file of --to even if it is not an export, or if it has rows and this export has "
     "none",
     .flag_only = true},
    {"resume", CONFIG_BOOL, offsetof(struct export_options, resume), "false", "", 0, 0,
     "continue the file of --to where the same command was stopped, if it was"},
    OPTION_OF(struct export_options, "make-permanent", CONFIG_BOOL, make_permanent, "false", "", 0,
              0,
              "export keys that are attached to a lease, locks too, as permanent keys instead of "
              "leaving them out; other keys keep their deadlines",
              .flag_only = true),
    SPAN_OPTIONS(struct export_options),
    KV_ENTRY(struct export_options, "at", CONFIG_TEXT, at, "now", "", 0, 0,
             "the moment to export: a version, a time (2026-12-26 14:05, local or with a zone), an "
             "age (-10m) or 'now'"),
    KV_ENTRY(struct export_options, "hex", CONFIG_BOOL, hex, "false", "", 0, 0,
             "read and print keys and values in hexadecimal"),
    KEY_FORM_OPTIONS(struct export_options, kv),
    KV_CONNECTION(struct export_options),
};

static const struct config_table export_table = {
    .command = "export",
    .synopsis =
        "Exports the keys from START up to but not including END, or all keys, for `flotilla "
        "import`. Each line is a JSON object with key and value (key_hex and value_hex for binary "
        "data). Entries of journals and rows of ledgers also have their version, and a key with a "
        "ttl has expires_at_ms. Keys that are attached to a lease are left out. The export is one "
        "consistent snapshot and does not block writes. A header and a trailer enclose the rows, "
        "so import refuses a truncated or damaged copy. The file of --to appears only when it is "
        "complete, and then replaces an earlier export of that name. Progress goes to standard "
        "error; --timeout-ms applies to each page. Exit codes: 0 complete, 1 the output was not "
        "written, 2 usage "
        "error, 3 timed out, 5 permission denied.",
    .examples = "  flotilla export --to all.jsonl\n"
                "  flotilla export --prefix issuer/ | gzip >issuers.jsonl.gz\n"
                "  flotilla export a m --at 467139245670400000 --to a-to-m.jsonl\n",
    TABLE_OPTIONS(export_option_table),
    SPAN_OPERANDS(struct export_options),
};

struct export_run {
    struct kv_session *session;
    struct span span;
    bool may_overwrite, keeps_leased;
    uint64_t leased; /* keys that this run has left out */
    struct progress progress;
    uint64_t as_of; /* the version of the cut; 0: no page has come */
    bool cut_off;   /* nobody takes the rows */
    struct export_tally tally;
    struct ledger_copy_source history;
    struct export_file file; /* not open: the rows go to standard output */
    struct buf error;        /* of the file */
};

/* Frees the text. */
static void emit_take(struct export_run *run, struct buf *text) {
    if (text->len > 0 && run->file.whole.stream)
        run->cut_off =
            whole_file_append(&run->file.whole, slice_from_buf(text), &run->error) != STATUS_OK;
    else if (text->len > 0)
        run->cut_off = !kv_print_take(run->session, text);
    buf_done(text);
}

static uint64_t stated_version(struct export_run *run, const struct range_row *row) {
    const struct ledger_copy_row copied = {row->key, row->value, row->version};
    return ledger_copy_source_take(&run->history, &copied);
}

static bool print_page(void *ctx, const struct router_reply *reply) {
    struct export_run *run = ctx;
    bool hex = kv_session_options(run->session)->hex;
    if (run->file.whole.stream && run->as_of == 0)
        run->cut_off = export_file_begin(&run->file, reply->as_of, &run->error) != STATUS_OK;
    if (run->cut_off) return false;
    struct buf out = {0};
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const struct range_row *row = &reply->rows[i];
        const struct json_row_view view = {row->key, row->value, stated_version(run, row),
                                           row->meta.deadline_ms};
        if (row->meta.lease != 0) {
            run->leased++;
            continue;
        }
        json_row_append(&out, &view, hex);
        export_tally_add_view(&run->tally, &view);
    }
    run->progress.rows = run->tally.rows;
    run->progress.bytes += out.len;
    progress_note_left(&run->progress, reply->ranges_left);
    run->as_of = reply->as_of;
    emit_take(run, &out);
    progress_show(&run->progress);
    return !run->cut_off;
}

static bool is_standard_output(const char *path) {
    struct stat named, output;
    return path[0] == 0 || strcmp(path, "-") == 0 ||
           (stat(path, &named) == 0 && fstat(STDOUT_FILENO, &output) == 0 &&
            named.st_dev == output.st_dev && named.st_ino == output.st_ino);
}

static enum status check_replacement(struct export_run *run, const char *path, bool is_empty) {
    if (run->may_overwrite) return STATUS_OK;
    return export_file_check_replacement(path, is_empty, &run->error);
}

/* A symbolic link is followed, as it would be by the shell's `>`. */
static enum status open_file(struct export_run *run, const struct export_options *options) {
    const char *path = options->to;
    struct stat found;
    if (stat(path, &found) == 0 && !S_ISREG(found.st_mode)) {
        buf_printf(&run->error,
                   "%s is not a regular file; name one, or write to standard output with -", path);
        return STATUS_INVALID;
    }
    if (check_replacement(run, path, false) != STATUS_OK) return STATUS_EXISTS;
    char *real = realpath(path, NULL);
    uint64_t subject = checksum64_seeded(slice_from_text(options->kv.at), options->kv.hex);
    subject = checksum64_seeded(slice_from_text(options->kv.router), subject); /* the cluster */
    subject = checksum64_seeded(slice_from_buf(&run->span.start), subject);
    subject = checksum64_seeded(slice_from_buf(&run->span.end), subject);
    subject ^= !options->make_permanent;
    enum status status = export_file_open(&run->file, real ? real : path, subject, &run->error);
    free(real);
    return status;
}

static bool recall_row(void *ctx, const struct router_reply *reply) {
    if (reply->row_count > 0) (void)stated_version(ctx, reply->rows); /* the file has it */
    return reply->row_count == 0;
}

/* The exit code. */
static int recall_last_row(struct export_run *run) {
    struct router_request request = {.op = ROUTER_SCAN,
                                     .at = run->file.as_of,
                                     .start = slice_from_buf(&run->file.last_key),
                                     .end = slice_from_buf(&run->span.end)};
    return kv_scan(run->session, &request, 1, recall_row, run);
}

/* A large file takes longer to read than an idle scan keeps its history, so it asks for a row now
 * and then. The exit code. */
static int read_earlier_rows(struct export_run *run) {
    int exit_code = CMD_OK;
    for (bool has_more = true; exit_code == CMD_OK && has_more;) {
        has_more = export_file_read(&run->file);
        if (run->file.as_of > 0) exit_code = recall_last_row(run);
    }
    run->as_of = run->file.as_of;
    run->tally = run->file.tally;
    return exit_code;
}

/* The header goes out before the cluster is asked, so that an import behind a pipe never takes a
 * failed scan for an empty span. The exit code. */
static int begin_frame(struct export_run *run, const struct export_options *options) {
    struct buf header = {0};
    if (!is_standard_output(options->to)) {
        enum status status = open_file(run, options);
        if (status != STATUS_OK) return common_exit_code(status);
        int exit_code = options->resume ? read_earlier_rows(run) : CMD_OK;
        if (exit_code != CMD_OK) return exit_code;
        if (options->resume && run->as_of == 0)
            common_complain_text("export",
                                 "found nothing to resume for these options; beginning anew");
        return export_file_cut(&run->file, &run->error) == STATUS_OK ? CMD_OK : CMD_FAILED;
    }
    export_frame_append_header(&header);
    emit_take(run, &header);
    return run->cut_off ? CMD_FAILED : CMD_OK;
}

static bool cuts_ledger(const struct buf *bound) {
    struct slice name;
    return ledger_of_key(slice_from_buf(bound), &name) &&
           name.data + name.len + 1 < bound->data + bound->len;
}

static void end_frame(struct export_run *run) {
    struct buf end = {0};
    if (cuts_ledger(&run->span.start) || cuts_ledger(&run->span.end)) {
        common_complain_text("export",
                             "the span has only a part of a ledger, which import refuses");
        export_frame_append_cut_end(&end, run->tally, run->as_of);
    } else {
        export_frame_append_end(&end, run->tally, run->as_of);
    }
    emit_take(run, &end);
    if (run->cut_off || !run->file.whole.stream) return;
    const char *path = buf_text(&run->file.whole.path);
    run->cut_off = check_replacement(run, path, run->tally.rows == 0) != STATUS_OK ||
                   export_file_commit(&run->file, &run->error) != STATUS_OK;
}

static int export_span(struct export_run *run, uint64_t at) {
    struct router_request request = {.op = ROUTER_SCAN,
                                     .at = at > 0 ? at : RANGE_AT_NOW,
                                     .start = slice_from_buf(&run->span.start),
                                     .end = slice_from_buf(&run->span.end)};
    progress_init(&run->progress, "exported");
    run->progress.rows = run->file.tally.rows;
    run->progress.bytes = run->file.bytes;
    if (run->as_of > 0) {
        request.at = run->as_of;
        common_complain_text("export", "resuming after %" PRIu64 " rows", run->progress.rows);
    }
    request.with_meta = !run->keeps_leased && export_leases_are_told(run->session, &run->span);
    struct buf start = {0};
    int exit_code = CMD_OK;
    if (library_scan_after(&request, slice_from_buf(&run->file.last_key), &start))
        exit_code = kv_scan(run->session, &request, 0, print_page, run);
    buf_done(&start);
    if (exit_code == CMD_UNAVAILABLE)
        common_complain_text("export", "incomplete, so %s",
                             run->file.whole.stream
                                 ? "the file was not written; run it again with --resume"
                                 : "the output has no trailer; run it again");
    if (exit_code != CMD_OK) return exit_code;
    if (!run->cut_off && request.with_meta)
        export_leases_say_left_out(run->leased, run->file.as_of > 0);
    if (!run->cut_off) end_frame(run);
    if (run->cut_off) return CMD_FAILED; /* kv_main tells of standard output */
    progress_finish(&run->progress);
    fprintf(stderr, "as of version %" PRIu64 "\n", run->as_of);
    return CMD_OK;
}

/* False: said what is wrong. */
static bool parse_at(struct kv_session *session, uint64_t *ret_at) {
    const char *text = kv_session_options(session)->at;
    if (strcmp(text, "now") == 0 || text[0] == 0) return kv_parse_at(session, ret_at);
    const char *number = text + strspn(text, " +0"); /* a version may be padded or signed */
    if (number[0] && number[strspn(number, "0123456789")] == 0) text = number;
    struct buf error = {0};
    struct moment moment;
    buf_printf(&error, "--at ");
    enum status status =
        moment_parse(slice_from_text(text), clock_wall_ms(clock_system()), &error, &moment);
    if (status == STATUS_OK)
        *ret_at = moment.first_ts;
    else
        common_complain("export", &error);
    buf_done(&error);
    return status == STATUS_OK;
}

static int run_export(struct kv_session *session, void *target) {
    struct export_options *options = target;
    options->kv.json = true; /* it prints nothing else */
    struct export_run run = {.session = session,
                             .may_overwrite = options->overwrite,
                             .keeps_leased = options->make_permanent};
    uint64_t at;
    bool sound =
        span_choose(session, "export", &options->span, &run.span) && parse_at(session, &at);
    if (!sound && options->kv.operands.count == 1 && !options->to[0])
        common_complain_text("export", "to write a file, use: flotilla export --to FILE");
    if (sound && options->resume && is_standard_output(options->to)) {
        common_complain_text("export", "--resume needs --to FILE");
        sound = false;
    }
    int exit_code = sound ? begin_frame(&run, options) : CMD_USAGE;
    if (exit_code == CMD_OK) exit_code = export_span(&run, at);
    if (run.error.len > 0) common_complain("export", &run.error);
    if (exit_code == CMD_USAGE && run.file.as_of > 0)
        common_complain_text("export", "cannot resume; to start over, leave out --resume");
    /* A new file that cannot be written makes room again. */
    export_file_done(&run.file, run.file.as_of > 0 || (run.tally.rows > 0 && !run.cut_off));
    buf_done(&run.error);
    span_done(&run.span);
    ledger_copy_source_done(&run.history);
    return exit_code;
}

static int cmd_export(const struct command_args *args) {
    struct export_options options = {0};
    return kv_main(args, &options, &options.kv, run_export);
}

const struct command command_export = {
    .name = "export",
    .help = "write a consistent snapshot of keys as JSON lines",
    .run = cmd_export,
    .table = &export_table,
};
