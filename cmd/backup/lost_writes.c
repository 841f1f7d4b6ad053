/* `flotilla standby lost-writes`. It exports, as a backup does, since a demoted cluster serves no
 * watches: their progress would pass versions that its successor goes on to write. */
#include <inttypes.h>
#include <stdio.h>

#include "cmd/backup/standby.h"
#include "cmd/moment.h"
#include "layers/backup/feed/lines.h"
#include "layers/backup/restore/call.h"
#include "txn/reserved.h"

struct options {
    struct job_options job;
    uint64_t after;
    bool hex;
};

static const struct config_option options_table[] = {
    OPTION_OF(struct options, "after", CONFIG_U64, after, NULL, "", 1, UINT64_MAX,
              "the last version that the new primary has of this cluster"),
    OPTION_OF(struct options, "hex", CONFIG_BOOL, hex, "false", "", 0, 0,
              "write keys and values in hexadecimal"),
    JOB_RETRY_OPTION(struct options, "give up when the cluster fails for this long"),
    JOB_CLUSTER_OPTIONS(struct options),
};

static const struct config_table table = {
    .command = "standby lost-writes",
    .synopsis =
        "Prints the changes of a replaced primary that the new one lacks, as lines of JSON "
        "like those of a feed, in the order of their keys. Changes with the same version "
        "belong to one write. Run `standby switch` or `standby close` first, which closes the "
        "cluster and "
        "prints the version. After a forced promotion, give the version that it has printed.",
    .examples =
        "  flotilla standby lost-writes --after 471411917979648003 --placement east1:7001\n",
    TABLE_OPTIONS(options_table),
};

struct listing {
    struct job *job;
    const struct options *options;
    struct backup_restoring state;
    struct backup_call call;
    struct router_export *export;
    uint64_t changes, well_us;
    bool is_whole;
};

static void print_rows(struct listing *listing, struct slice rows) {
    const struct backup_line_style style = {
        .hex = listing->options->hex, .ledger = true, .raw = true};
    struct decoder in = decoder_make(rows);
    struct range_export_row row;
    struct buf lines = {0};
    while (range_export_row_decode(&in, &row)) {
        struct range_event event = {row.key, row.ts, row.kind == RANGE_EXPORT_DELETION,
                                    .deadline_ms = range_export_row_deadline_ms(&row)};
        if (!event.deleted && !range_export_row_user_value(&row, &event.value))
            backup_restoring_fail(
                &listing->state, STATUS_UNSUPPORTED,
                "the cluster has rows that this release cannot read; use its own");
        if (listing->state.report.over) break;
        backup_line_of_event(&lines, &event, style);
        buf_append_byte(&lines, '\n');
        listing->changes++;
    }
    if (lines.len > 0 && (fwrite(lines.data, lines.len, 1, stdout) != 1 || fflush(stdout) != 0))
        backup_restoring_fail(&listing->state, STATUS_IO, "cannot write to standard output");
    buf_done(&lines);
}

static bool has_begun(struct listing *listing) {
    struct backup_call *call = &listing->call;
    if (listing->export) return true;
    if (!backup_call_ask(call, &(struct control_request){.op = CONTROL_ROLE}) ||
        !backup_call_succeeded(call))
        return false;
    if (call->role.role == CLUSTER_STANDBY || call->facts.restoring)
        backup_restoring_fail(&listing->state, STATUS_MISMATCH,
                              "this cluster is not a primary; give the old primary's --placement");
    else if (listing->options->after >= call->facts.now_ts)
        backup_restoring_fail(&listing->state, STATUS_INVALID,
                              "the cluster has not reached that version; check --after");
    else if (call->role.role == CLUSTER_PRIMARY)
        common_complain_text(table.command, "this cluster is open, so the list lacks what its "
                                            "clients write from now on");
    const struct router_export_config later = {
        .end = txn_reserved_start(), .after = listing->options->after, .until = call->facts.now_ts};
    if (!listing->state.report.over)
        listing->export = router_export_new(listing->job->router, &later);
    return listing->export != NULL;
}

static void read_pages(struct listing *listing) {
    struct backup_restoring *state = &listing->state;
    struct router_export_result page;
    enum router_export_state progress;
    while ((progress = backup_restoring_poll(state, listing->export, &page)) == ROUTER_EXPORT_PAGE)
        print_rows(listing, page.rows);
    if (progress == ROUTER_EXPORT_FAILED)
        backup_restoring_fail(state, STATUS_COMPACTED,
                              "the cluster has forgotten some changes up to %s; compare a backup "
                              "of it with the new primary instead",
                              moment_format(page.compacted).text);
    listing->is_whole = progress == ROUTER_EXPORT_DONE && !state->report.over;
}

static uint64_t tick(void *ctx, uint64_t now_us) {
    struct listing *listing = ctx;
    struct backup_restoring *state = &listing->state;
    backup_restoring_begin_tick(state, now_us);
    if (has_begun(listing)) read_pages(listing);
    if (!state->report.trouble) listing->well_us = now_us;
    job_warn_of_retry(listing->job, state->report.trouble);
    if (listing->job->signals > 0)
        backup_restoring_fail(state, STATUS_SHUTDOWN, "interrupted");
    else if (now_us - listing->well_us > listing->job->patience_us)
        backup_restoring_fail(state, STATUS_UNAVAILABLE, "%s", state->report.trouble);
    return listing->is_whole || state->report.over ? JOB_DONE : state->due_us;
}

static int list_writes(struct job *job, void *values) {
    int exit_code = job_connect(job);
    if (exit_code != CMD_OK) return exit_code;
    struct listing listing = {job, values, .well_us = rpc_loop_now_us(job->loop)};
    const struct backup_restore_config config = job_restore_config(job);
    backup_restoring_init(&listing.state, &config);
    listing.call.state = &listing.state;
    job_run(job, tick, &listing);
    if (listing.is_whole) {
        job_inform(job->command, "changes listed: %" PRIu64, listing.changes);
    } else {
        buf_printf(&job->error, "the list is incomplete: %s", listing.state.report.error);
        exit_code = listing.state.report.denied ? CMD_DENIED : CMD_FAILED;
    }
    router_export_free(listing.export);
    backup_call_done(&listing.call);
    backup_restoring_done(&listing.state);
    return exit_code;
}

static int run_command(const struct command_args *args) {
    struct options options = {0};
    return job_main(args, &options, &options.job, list_writes);
}

const struct command command_lost_writes = {
    .name = "lost-writes",
    .help = "list the changes of a replaced primary that the new one lacks",
    .run = run_command,
    .table = &table};
