/* Chooses how transfers reach the ledger. A *load* hands all rows of a new ledger to the copier, so
 * that each is written once. All other imports go by calls (accounts.c, batches.c).
 *
 * 1. Until a load has written a row, any obstacle makes the import go by calls. They also put the
 *    refusals of transfers into words.
 * 2. An import waits for another one's load for as long as that renews its marker. Only the same
 *    rows continue a load that has stopped. Safety rests on the copier's claim, not on this wait.
 */
#include "base/memory.h"
#include "clients/c/retry.h"
#include "cmd/kv/copying.h"
#include "cmd/kv/steps.h"
#include "cmd/ledger/import/load_rows.h"
#include "layers/ledger/rows/marker.h"

#define LOAD_TRANSFERS_MIN 2000U /* fewer are not worth a pause of the ledger */
#define BATCH_ROWS 2500U         /* about half of what a full call writes */
#define LOOK_US 200000U
#define STOPPED_AFTER_US (3 * LEDGER_MARKER_RENEWAL_US)

struct import_load {
    struct import_rows rows;
    struct kv_copying copying;
};

void import_forget_load(struct import_job *job) {
    if (!job->load) return;
    ledger_copier_free(job->load->copying.copier);
    import_sorter_free(job->load->rows.sorter);
    memory_free(job->load);
    job->load = NULL;
}

/* ---- other loads ---- */

struct sighting {
    uint64_t version; /* of a load's marker, or 0 */
    uint64_t as_of;   /* 0: the marker could not be read */
};

static void note_marker(void *ctx, const struct router_reply *reply) {
    struct sighting *seen = ctx;
    if (reply->code != ROUTER_OK) return;
    const struct range_row *row = reply->rows;
    seen->as_of = reply->as_of;
    if (row->version > 0 && ledger_marker_decode(row->value).kind == LEDGER_MARKER_LOAD)
        seen->version = row->version;
}

/* The version of a load's marker, or 0. A failed read is an obstacle as in rule 1: the calls need
 * only the ledger's service, wait at any marker, and report their own failures. */
static uint64_t find_load(struct import_job *job, struct slice marker) {
    const struct ledger_session *session = job->session;
    struct router_request get = {.op = ROUTER_GET,
                                 .read_mode = RANGE_READ_AT,
                                 .at = RANGE_AT_NOW,
                                 .key_count = 1,
                                 .keys = &marker};
    struct sighting seen = {0};
    library_read(kv_library(session->kv), &get, session->options->timeout_ms * 1000, note_marker,
                 &seen);
    job->as_of = seen.as_of;
    return seen.version;
}

/* Until no load runs. Sets `stopped_load`. */
static int await_other_load(struct import_job *job) {
    struct ledger_session *session = job->session;
    struct library_client *client = kv_library(session->kv);
    const struct slice marker = ledger_prefix(&session->arena, session->ledger);
    uint64_t version = find_load(job, marker);
    if (version == job->stopped_load) return CMD_OK;
    if (version > 0)
        common_complain_text(session->command, "an import has begun to load this ledger; waiting "
                                               "until it ends or proves to have stopped");
    for (uint64_t still_us = 0; version > 0 && still_us < STOPPED_AFTER_US;) {
        const uint64_t before = version;
        if (!library_client_pause(client, LOOK_US)) {
            common_complain_text(session->command, "interrupted");
            return CMD_UNAVAILABLE;
        }
        version = find_load(job, marker);
        still_us = version == before ? still_us + LOOK_US : 0;
    }
    job->stopped_load = version;
    job->is_overtaken = true;
    return CMD_OK;
}

int import_find_accounts(struct import_job *job) {
    const int exit_code = await_other_load(job);
    job->is_overtaken = false;
    return exit_code == CMD_OK ? import_look_up_accounts(job) : exit_code;
}

/* ---- judging ---- */

static int refuse_half_loaded(const struct import_job *job) {
    struct buf text = {0};
    ledger_marker_explain(&text, job->session->ledger, &(struct ledger_marker){LEDGER_MARKER_LOAD});
    common_complain(job->session->command, &text);
    buf_done(&text);
    return CMD_FAILED;
}

static int judge_by_calls(struct import_job *job) {
    import_forget_load(job);
    int exit_code = await_other_load(job);
    if (exit_code != CMD_OK) return exit_code;
    if (job->stopped_load > 0) return refuse_half_loaded(job);
    if (job->is_overtaken) exit_code = import_look_up_accounts_again(job);
    job->is_overtaken = false;
    return exit_code == CMD_OK ? import_try_in_turn(job) : exit_code;
}

static bool note_rows(void *ctx, const struct router_reply *page) {
    bool *is_new = ctx;
    *is_new = page->row_count == 0;
    return *is_new;
}

/* The trial of no transfers checks the permission, which a dry run would otherwise not need.
 * Decisions do not count, since a discard leaves them. */
static int check_is_new(struct ledger_session *session, bool *ret_is_new) {
    struct arena *arena = &session->arena;
    const struct ledger_span all = ledger_span_of(arena, ledger_prefix(arena, session->ledger));
    const struct ledger_span decisions =
        ledger_span_of(arena, ledger_section(arena, session->ledger, LEDGER_ROW_DECISION));
    struct router_request below = {.op = ROUTER_SCAN, .start = all.start, .end = decisions.start};
    struct router_request above = {.op = ROUTER_SCAN, .start = decisions.end, .end = all.end};
    int exit_code = ledger_complain(
        session, ledger_ask(session, (struct ledger_request){LEDGER_IMPORT, .dry_run = true}));
    if (exit_code == CMD_OK) exit_code = kv_scan(session->kv, &below, 1, note_rows, ret_is_new);
    if (exit_code != CMD_OK || !*ret_is_new) return exit_code;
    return kv_scan(session->kv, &above, 1, note_rows, ret_is_new);
}

/* Sets `job->load`, unless there is an obstacle. */
static int make_load(struct import_job *job) {
    struct buf error = {0};
    job->load = MEMORY_NEW(struct import_load);
    const enum status status = import_rows_make(&job->load->rows, job, job->as_of, &error);
    if (status != STATUS_OK) import_forget_load(job);
    if (status == STATUS_IO)
        common_complain_text(job->session->command, "cannot load in bulk: %s", buf_text(&error));
    buf_done(&error);
    return import_job_check_signals(job);
}

/* Forgets the load if the copier objects. */
static int inspect_load(struct import_job *job) {
    const struct ledger_session *session = job->session;
    struct import_load *load = job->load;
    load->copying = (struct kv_copying){session->kv, session->command,
                                        .source_rows = load->rows.count, .keeps_error = true};
    kv_copying_start(&load->copying,
                     (struct ledger_copier_config){LEDGER_TASK_LOAD,
                                                   .source = import_rows_source(&load->rows),
                                                   .batch_rows = BATCH_ROWS});
    ledger_copier_add(load->copying.copier, session->ledger, LEDGER_EARLIER_UNKNOWN);
    const int exit_code = kv_copying_run(&load->copying, LEDGER_STAGE_JUDGE);
    job->is_overtaken = ledger_copier_report(load->copying.copier)->error != NULL;
    if (!job->is_overtaken) return exit_code;
    import_forget_load(job);
    return CMD_OK;
}

static int prepare_load(struct import_job *job) {
    struct kv_cluster_facts facts;
    bool is_new = true;
    int exit_code = kv_ask_facts(job->session->kv, job->session->command, &facts);
    if (exit_code == CMD_OK) exit_code = await_other_load(job);
    if (exit_code != CMD_OK || job->as_of == 0) return exit_code;
    if (job->stopped_load == 0) exit_code = check_is_new(job->session, &is_new);
    if (exit_code == CMD_OK && is_new) exit_code = make_load(job);
    return exit_code == CMD_OK && job->load ? inspect_load(job) : exit_code;
}

int import_judge_transfers(struct import_job *job) {
    const bool may_load = job->refused == 0 && job->transfer_count >= LOAD_TRANSFERS_MIN;
    const int exit_code = may_load ? prepare_load(job) : CMD_OK;
    if (exit_code != CMD_OK) return exit_code;
    return job->load ? import_count_as_new(job) : judge_by_calls(job);
}

/* ---- writing ---- */

/* With CMD_OK the load is done, or it is forgotten and has written nothing. */
static int run_load(struct import_job *job) {
    const struct ledger_copier_report *report = ledger_copier_report(job->load->copying.copier);
    const int exit_code = kv_copying_run(&job->load->copying, LEDGER_STAGE_OPEN);
    if (report->error && report->rows_written == 0 && job->stopped_load == 0) {
        job->is_overtaken = true; /* so the calls get their trial */
        import_forget_load(job);
        return CMD_OK;
    }
    if (report->error) common_complain_text(job->session->command, "%s", report->error);
    if (exit_code == CMD_UNAVAILABLE && report->has_begun) return CMD_UNKNOWN;
    if (exit_code != CMD_OK) return exit_code;
    job->opened = job->account_count;
    job->written = job->new_count;
    return CMD_OK;
}

static int judge_again(struct import_job *job) {
    int exit_code = judge_by_calls(job);
    if (exit_code == CMD_OK) exit_code = import_check_openings(job);
    if (exit_code != CMD_OK) return exit_code;
    return job->refused == 0 ? import_check_closings(job) : CMD_FAILED;
}

int import_book_transfers(struct import_job *job) {
    int exit_code = await_other_load(job);
    if (job->is_overtaken) import_forget_load(job);
    if (exit_code == CMD_OK && job->load) exit_code = run_load(job);
    if (exit_code != CMD_OK || job->load) return exit_code;
    if (job->is_overtaken) exit_code = judge_again(job);
    if (exit_code == CMD_OK) exit_code = import_begin_trace(job);
    if (exit_code == CMD_OK) exit_code = import_open_accounts(job);
    if (exit_code == CMD_OK) exit_code = import_write_transfers(job);
    return exit_code == CMD_OK ? import_end_trace(job) : exit_code;
}
