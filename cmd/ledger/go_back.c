/* `flotilla ledger go-back`: the copier's repair, with the ledger's own past as its source. That is
 * saved as an export first, so a later run does not depend on the cluster's retention.
 *
 * A file that is there already may be of any cluster. It is compared with this one's past, for as
 * long as that is retained. After that, the copier judges it by the marker and the present rows. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/containers/list.h"
#include "base/resources/whole_file.h"
#include "clients/c/retry.h"
#include "cmd/kv/steps.h"
#include "cmd/ledger/group.h"
#include "cmd/ledger/pause.h"
#include "cmd/ledger/watched_history.h"
#include "cmd/rows/export_ledgers.h"
#include "layers/ledger/rows/marker.h"

#define PART_ROWS 5000U /* the copier can renew its marker between two parts of an export */

struct go_back_options {
    struct kv_options kv;
    char *to, *save;
    struct config_list leave_out;
    bool accept_damage;
};

#define OPTION(...) OPTION_OF(struct go_back_options, __VA_ARGS__)

static const struct config_option go_back_options[] = {
    OPTION("to", CONFIG_TEXT, to, NULL, "", 0, 0,
           "a moment at which the ledger was sound: a version, a time (2026-12-26 14:05) or an age "
           "(-5m)"),
    OPTION("save", CONFIG_PATH, save, NULL, "", 0, 0,
           "the directory for two exports: of that moment, and of the present rows"),
    OPTION("leave-out", CONFIG_LIST, leave_out, "", "", 0, 0,
           "do not book the later transfer with this id again; an account's key leaves out the "
           "later changes of its terms"),
    OPTION("accept-damage", CONFIG_BOOL, accept_damage, "false", "", 0, 0,
           "go on although the books would be unsound, or later transfers would be lost",
           .flag_only = true),
    LEDGER_OPTIONS(struct go_back_options),
};

static const struct config_table go_back_table = {
    .command = "ledger go-back",
    .synopsis =
        "Repairs a ledger: goes back to its rows of a sound moment, and books the later transfers "
        "and changes of accounts again, with their first outcomes. It saves the present rows "
        "first, and pauses the ledger meanwhile. If it is stopped, run it again. Exit codes: 0 "
        "done, 1 refused, 2 usage error, 3 timed out, 5 permission denied.",
    .examples = "  flotilla ledger go-back shop --to -5m --save repair\n"
                "  flotilla ledger go-back shop --to -5m --save repair --leave-out order-17\n",
    TABLE_OPTIONS(go_back_options),
    LEDGER_OPERANDS(struct go_back_options, "", 1, 1),
};

/* An export that is being written. */
struct saving {
    struct whole_file file;
    bool only_tallies; /* it has no file */
    uint64_t at;
    struct buf next_key; /* at which the next part begins */
    struct ledger_copy_source versions;
    struct export_tally tally;
    struct buf text, error;
};

struct run {
    struct ledger_session *session;
    const struct go_back_options *options;
    struct ledger_span span;
    uint64_t moment;
    struct buf past_path, present_path;
    struct saving present;
    int fd;           /* of the first; -1: it is not open */
    bool was_saved;   /* by an earlier run */
    bool is_unproven; /* and the cluster no longer retains its moment */
    struct export_tally tally;
    struct export_check check;
    struct export_ledgers past;
    struct kv_copying copying;
};

/* ---- the files ---- */

static bool flush_text(struct saving *saving) {
    const enum status status =
        saving->only_tallies
            ? STATUS_OK
            : whole_file_append(&saving->file, slice_from_buf(&saving->text), &saving->error);
    buf_clear(&saving->text);
    return status == STATUS_OK;
}

static bool save_page(void *ctx, const struct router_reply *page) {
    struct saving *saving = ctx;
    for (uint32_t i = 0; i < page->row_count; i++) {
        const struct range_row *row = &page->rows[i];
        const uint64_t version = ledger_copy_source_take(
            &saving->versions, &(struct ledger_copy_row){row->key, row->value, row->version});
        json_row_append_with_version(&saving->text, row->key, row->value, version, false);
        export_tally_add(&saving->tally, row->key, row->value);
        export_tally_add_version(&saving->tally, version);
    }
    if (page->row_count > 0) {
        buf_assign(&saving->next_key, page->rows[page->row_count - 1].key);
        buf_append_byte(&saving->next_key, 0);
    }
    return flush_text(saving);
}

static void saving_done(struct saving *saving) {
    whole_file_done(&saving->file);
    ledger_copy_source_done(&saving->versions);
    buf_done(&saving->next_key);
    buf_done(&saving->text);
    buf_done(&saving->error);
}

/* The exit code. */
static int tell_error(const struct run *run, const struct saving *saving) {
    common_complain(run->session->command, &saving->error);
    return CMD_FAILED;
}

/* The exit code. */
static int begin_saving(const struct run *run, struct saving *saving, const char *path,
                        uint64_t at) {
    saving->at = at;
    buf_assign(&saving->next_key, run->span.start);
    export_frame_append_header(&saving->text);
    if (mkdir(run->options->save, 0777) != 0 && errno != EEXIST)
        buf_printf(&saving->error, "cannot create %s: %s", run->options->save, strerror(errno));
    else if (whole_file_open(&saving->file, path, WHOLE_FILE_PRIVATE, &saving->error) == STATUS_OK)
        return CMD_OK;
    return tell_error(run, saving);
}

/* The exit code. */
static int save_part(const struct run *run, struct saving *saving, bool *ret_is_last) {
    struct arena arena = {0};
    struct router_request scan = {.op = ROUTER_SCAN,
                                  .at = saving->at,
                                  .start = arena_copy(&arena, slice_from_buf(&saving->next_key)),
                                  .end = run->span.end};
    const uint64_t rows_before = saving->tally.rows;
    const int exit_code = kv_scan(run->session->kv, &scan, PART_ROWS, save_page, saving);
    arena_done(&arena);
    if (saving->error.len > 0) return tell_error(run, saving);
    *ret_is_last = saving->tally.rows == rows_before;
    if (exit_code != CMD_OK || !*ret_is_last || saving->only_tallies) return exit_code;
    export_frame_append_end(&saving->text, saving->tally, saving->at);
    if (flush_text(saving) && whole_file_commit(&saving->file, &saving->error) == STATUS_OK)
        return CMD_OK;
    return tell_error(run, saving);
}

/* The exit code. */
static int save_past(const struct run *run, const char *path) {
    struct saving saving = {0};
    int exit_code = begin_saving(run, &saving, path, run->moment);
    for (bool is_last = false; exit_code == CMD_OK && !is_last;)
        exit_code = save_part(run, &saving, &is_last);
    saving_done(&saving);
    return exit_code;
}

/* The exit code. */
static int compare_past(const struct run *run, const char *path) {
    struct saving own = {.only_tallies = true, .at = run->moment};
    int exit_code = CMD_OK;
    buf_assign(&own.next_key, run->span.start);
    for (bool is_last = false; exit_code == CMD_OK && !is_last;)
        exit_code = save_part(run, &own, &is_last);
    const bool is_own = own.tally.rows == run->tally.rows &&
                        own.tally.checksum == run->tally.checksum &&
                        own.tally.versions == run->tally.versions;
    saving_done(&own);
    if (exit_code != CMD_OK || is_own) return exit_code;
    common_complain_text(run->session->command,
                         "%s has other rows than this ledger had at that moment, so it was saved "
                         "from another cluster or ledger. Give another --save",
                         path);
    return CMD_FAILED;
}

static const char *name_file(const struct run *run, struct buf *path, uint64_t version) {
    buf_printf(path, "%s/%s-%" PRIu64 ".jsonl", run->options->save,
               run->options->kv.operands.items[0].text, version);
    return buf_text(path);
}

/* The exit code. */
static int begin_present(struct run *run) {
    struct kv_found marker = {0};
    const int exit_code = kv_find(run->session->kv, run->span.start, &marker);
    buf_done(&marker.value);
    if (exit_code != CMD_OK) return exit_code;
    return begin_saving(run, &run->present, name_file(run, &run->present_path, marker.as_of),
                        marker.as_of);
}

static enum ledger_read save_present(void *ctx, struct buf *error) {
    struct run *run = CONTAINER_OF(ctx, struct run, copying);
    bool is_last = false;
    int exit_code = run->present_path.len > 0 ? CMD_OK : begin_present(run);
    if (exit_code == CMD_OK) exit_code = save_part(run, &run->present, &is_last);
    if (exit_code == CMD_OK) return is_last ? LEDGER_READ_END : LEDGER_READ_ROW;
    buf_printf(error, "the present rows are not saved, so this run has repaired nothing; "
                      "remove the cause, and run it again");
    return LEDGER_READ_FAILED;
}

static void note_row(void *ctx, const struct row_reader *reader) {
    struct run *run = ctx;
    export_ledgers_note(&run->past, reader);
    export_tally_add_row(&run->tally, &reader->row);
}

static enum status check_past(struct run *run, struct buf *error) {
    struct row_reader reader;
    enum status status;
    row_reader_init(&reader, run->fd, &(struct row_reader_options){ROW_FORMAT_JSON});
    do
        status = row_reader_next(&reader, error);
    while (status == STATUS_BUSY);
    if (status == STATUS_OK && reader.state != ROW_IN_EXPORT) status = STATUS_NOT_FOUND;
    if (status == STATUS_NOT_FOUND) buf_printf(error, "it is no export");
    if (status == STATUS_OK)
        status = export_check_run(&run->check, run->session->kv, &reader, error);
    row_reader_done(&reader);
    return status;
}

static void note_retention(void *ctx, const struct router_reply *reply) {
    *(bool *)ctx = reply->code != ROUTER_OK && reply->reason == REASON_COMPACTED;
}

/* Any other failure of the read shows again in the scan that follows. */
static bool is_retained(const struct run *run, uint64_t moment) {
    struct router_request get = {.op = ROUTER_GET,
                                 .read_mode = RANGE_READ_AT,
                                 .at = moment,
                                 .key_count = 1,
                                 .keys = &run->span.start};
    bool is_compacted = false;
    library_read(kv_library(run->session->kv), &get, run->options->kv.timeout_ms * 1000,
                 note_retention, &is_compacted);
    return !is_compacted;
}

static void find_past(struct run *run) {
    run->was_saved = access(name_file(run, &run->past_path, run->moment), F_OK) == 0;
    run->is_unproven = run->was_saved && !is_retained(run, run->moment);
}

/* The exit code. */
static int open_past(struct run *run) {
    const char *command = run->session->command;
    const char *path = buf_text(&run->past_path);
    struct buf error = {0};
    const int exit_code = run->was_saved ? CMD_OK : save_past(run, path);
    if (exit_code == CMD_USAGE)
        common_complain_text(command, "for a moment that the cluster no longer retains, restore "
                                      "the ledger's prefix from a backup, with --overwrite");
    if (exit_code != CMD_OK) return exit_code;
    run->fd = open(path, O_RDONLY | O_CLOEXEC);
    if (run->fd < 0) buf_printf(&error, "%s", strerror(errno));
    const enum status status = run->fd < 0 ? STATUS_IO : check_past(run, &error);
    if (status == STATUS_SHUTDOWN)
        common_complain_text(command, "interrupted; run it again");
    else if (status != STATUS_OK)
        common_complain_text(command, "cannot read %s: %s. Move it away, or give another --save",
                             path, buf_text(&error));
    buf_done(&error);
    if (status == STATUS_SHUTDOWN) return CMD_UNAVAILABLE;
    if (status != STATUS_OK) return CMD_FAILED;
    return run->was_saved && !run->is_unproven ? compare_past(run, path) : CMD_OK;
}

/* ---- the command ---- */

/* An age has moved on since the run that was stopped, so the marker's moment takes its place. The
 * exit code. */
static int choose_moment(struct run *run) {
    struct kv_found found = {0};
    if (!ledger_parse_moment(run->session, "--to", run->options->to, &run->moment))
        return CMD_USAGE;
    if (run->moment == 0) {
        common_complain_text(run->session->command, "--to must be a moment in the past");
        return CMD_USAGE;
    }
    const int exit_code = kv_find(run->session->kv, run->span.start, &found);
    const struct ledger_marker marker = ledger_marker_decode(slice_from_buf(&found.value));
    if (marker.kind == LEDGER_MARKER_GO_BACK && marker.moment > 0 && run->options->to[0] == '-')
        run->moment = marker.moment;
    buf_done(&found.value);
    return exit_code;
}

static int start_copier(struct run *run) {
    const struct config_list *ids = &run->options->leave_out;
    struct slice *left_out = ARENA_NEW_ARRAY(&run->session->arena, struct slice, ids->count + 1);
    for (size_t i = 0; i < ids->count; i++)
        left_out[i] = slice_from_text(ids->items[i].text);
    const struct ledger_copier_config config = {.task = LEDGER_TASK_GO_BACK,
                                                .source = export_ledgers_source(&run->past),
                                                .history = ledger_watched_history(run->session->kv),
                                                .moment = run->moment,
                                                .is_unproven = run->is_unproven,
                                                .may_repair = true,
                                                .accepts_damage = run->options->accept_damage,
                                                .left_out_count = (uint32_t)ids->count,
                                                .left_out = left_out,
                                                .save = save_present};
    return ledger_start_copier(run->session, &run->copying, config);
}

static int print_result(struct run *run) {
    const struct ledger_copier_report *report = ledger_copier_report(run->copying.copier);
    const char *saved = run->present_path.len > 0 ? buf_text(&run->present_path) : NULL;
    struct buf out = {0};
    if (run->options->kv.json) {
        cJSON *object = json_object();
        json_add_u64(object, "version", run->moment);
        json_add_u64(object, "rebooked", report->rebooked);
        json_add_u64(object, "left_out", report->left_out);
        json_add_u64(object, "written_rows", report->rows_written);
        json_add_u64(object, "deleted_rows", report->rows_deleted);
        json_add_text(object, "saved", saved);
        json_print_take(&out, object);
    } else {
        buf_printf(&out, "saved the rows of that moment in %s\n", buf_text(&run->past_path));
        if (saved) buf_printf(&out, "saved the rows as this repair found them in %s\n", saved);
        buf_printf(&out,
                   "went back to version %" PRIu64 "\nlater transfers and changes: %" PRIu64
                   " booked again, %" PRIu64 " left out\nrows: %" PRIu64 " written, %" PRIu64
                   " deleted",
                   run->moment, report->rebooked, report->left_out, report->rows_written,
                   report->rows_deleted);
    }
    buf_append_byte(&out, '\n');
    return kv_print_take(run->session->kv, &out) ? CMD_OK : CMD_FAILED;
}

/* A moment may have what an earlier repair has left out. The moment before that gives the same
 * books without it. The exit code. */
static int repair(struct run *run, uint64_t *ret_earlier) {
    const struct ledger_copier_report *report = ledger_copier_report(run->copying.copier);
    const char *command = run->session->command;
    run->copying.keeps_error = true;
    const int exit_code = kv_copying_run(&run->copying, LEDGER_STAGE_OPEN);
    if (!report->error) return exit_code;
    const uint64_t earlier = report->earlier_moment;
    if (earlier == 0 || earlier >= run->moment || !is_retained(run, earlier)) {
        common_complain_text(command, "%s", report->error);
        return exit_code;
    }
    common_complain_text(command,
                         "that moment has transfers or changes that an earlier repair has left "
                         "out, so this goes back to version %" PRIu64 ", which is before them",
                         earlier);
    *ret_earlier = earlier;
    return exit_code;
}

/* Moment 0 is that of --to. The exit code, which counts unless there is an earlier moment. */
static int go_back_to(struct ledger_session *session, const struct go_back_options *options,
                      uint64_t moment, uint64_t *ret_earlier) {
    struct arena *arena = &session->arena;
    struct run run = {.session = session,
                      .options = options,
                      .moment = moment,
                      .span = ledger_span_of(arena, ledger_prefix(arena, session->ledger)),
                      .fd = -1,
                      .check = {note_row, &run},
                      .past.check = &run.check};
    int exit_code = moment > 0 ? CMD_OK : choose_moment(&run);
    if (exit_code == CMD_OK) find_past(&run);
    if (exit_code == CMD_OK) exit_code = start_copier(&run);
    if (exit_code == CMD_OK) exit_code = open_past(&run);
    if (exit_code == CMD_OK) exit_code = repair(&run, ret_earlier);
    if (exit_code == CMD_OK) exit_code = print_result(&run);
    ledger_copier_free(run.copying.copier);
    saving_done(&run.present);
    export_ledgers_done(&run.past);
    export_check_done(&run.check);
    if (run.fd >= 0) (void)close(run.fd); /* it was only read */
    buf_done(&run.past_path);
    buf_done(&run.present_path);
    return exit_code;
}

static int go_back(struct ledger_session *session, void *target) {
    for (uint64_t moment = 0;;) {
        uint64_t earlier = 0;
        const int exit_code = go_back_to(session, target, moment, &earlier);
        if (earlier == 0) return exit_code;
        moment = earlier;
    }
}

static int run_go_back(const struct command_args *args) {
    struct go_back_options options = {0};
    return ledger_main(args, &options, &options.kv, go_back);
}

const struct command command_ledger_go_back = {.name = "go-back",
                                               .help = "repair a ledger from a sound moment",
                                               .run = run_go_back,
                                               .table = &go_back_table};
