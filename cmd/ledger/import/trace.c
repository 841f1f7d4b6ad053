/* Keeps the trace of a run that goes by calls (layers/ledger/rows/imports.h). A cluster before
 * version 10 tells no draft, and gets no trace.
 *
 * A run *covers* a trace if it has the same transfers in the same order. It may have more before
 * and after them, as the next of a nightly job's overlapping files does. */
#include "base/codec.h"
#include "base/memory.h"
#include "clients/c/retry.h"
#include "cmd/ledger/import/job.h"
#include "layers/ledger/calls/validate.h"
#include "layers/ledger/rows/imports.h"

#define LOOK_US 200000U

/* Some transfers of the run, by their numbers. */
struct stretch {
    uint64_t first, count;
};

struct import_trace {
    struct ledger_imports others;   /* those that the run does not cover */
    struct ledger_import_trace own; /* its count is 0 if the ledger has all transfers */
    uint64_t covered[LEDGER_TRACES_MAX];
    struct stretch resumed[LEDGER_TRACES_MAX]; /* what each of those has */
    uint32_t covered_count;
};

/* ---- one pass over the transfers ---- */

struct pass {
    const struct import_job *job;
    struct import_trace *trace;
    struct ledger_import_trace since_first_new;
    struct ledger_import_trace seen[LEDGER_TRACES_MAX]; /* of each other trace, since its first */
    uint64_t first_seen[LEDGER_TRACES_MAX];             /* the number of that first */
    bool *is_named;                                     /* by the accounts' numbers */
};

/* It is stored. The date is left out, since that of a row of today changes at noon. */
static void extend(struct ledger_import_trace *trace, const struct ledger_transfer *transfer) {
    uint8_t digest[LEDGER_DIGEST_BYTES];
    struct buf link = {0};
    ledger_digest(transfer, digest);
    encode_u64(&link, trace->digest);
    encode_bytes(&link, transfer->id);
    buf_append(&link, slice_make(digest, sizeof(digest)));
    trace->digest = checksum64(slice_from_buf(&link));
    buf_done(&link);
    trace->last_ms = transfer->time_ms;
    if (trace->count++ > 0) return;
    trace->first = checksum64(transfer->id);
    trace->first_ms = transfer->time_ms;
}

static int take_transfer(void *ctx, const struct import_transfer *transfer, uint64_t number) {
    struct pass *pass = ctx;
    const struct ledger_imports *others = &pass->trace->others;
    const struct ledger_transfer *content = &transfer->content;
    for (uint32_t i = 0; i < others->count; i++) {
        struct ledger_import_trace *seen = &pass->seen[i];
        if (seen->count == 0) pass->first_seen[i] = number;
        if (seen->count > 0 ? seen->count < others->traces[i].count
                            : checksum64(content->id) == others->traces[i].first)
            extend(seen, content);
    }
    const bool is_new = !import_job_is_there(pass->job, number);
    if (is_new || pass->since_first_new.count > 0) extend(&pass->since_first_new, content);
    if (!is_new) return CMD_OK;
    pass->trace->own = pass->since_first_new;
    for (uint32_t i = 0; i < content->leg_count; i++)
        pass->is_named[transfer->accounts[i]->number] = true;
    return CMD_OK;
}

static struct slice named_accounts(const struct pass *pass) {
    const struct import_job *job = pass->job;
    struct slice *ids = memory_alloc(job->account_count * sizeof(*ids));
    size_t count = 0;
    for (size_t i = 0; i < job->account_count; i++)
        if (pass->is_named[i]) ids[count++] = job->accounts[i]->node.key;
    const struct slice accounts = ledger_import_trace_accounts(&job->session->arena, ids, count);
    memory_free(ids);
    return accounts;
}

static int describe(const struct import_job *job) {
    struct import_trace *trace = job->trace;
    struct pass pass = {job, trace, .is_named = memory_zalloc(job->account_count + 1)};
    const int exit_code = import_job_each_transfer(job, take_transfer, &pass);
    if (trace->own.count > 0) trace->own.accounts = named_accounts(&pass);
    memory_free(pass.is_named);
    for (uint32_t i = 0; i < trace->others.count; i++) {
        const struct ledger_import_trace *seen = &pass.seen[i];
        if (seen->count == 0 || seen->digest != trace->others.traces[i].digest) continue;
        trace->resumed[trace->covered_count] = (struct stretch){pass.first_seen[i], seen->count};
        trace->covered[trace->covered_count++] = seen->digest;
    }
    for (uint32_t i = 0; i < trace->covered_count; i++)
        ledger_imports_remove(&trace->others, trace->covered[i]);
    return exit_code;
}

/* ---- before the writes ---- */

/* The draft is 0 if the cluster keeps none. */
static int ask_for_imports(struct import_job *job, struct ledger_imports *ret_imports) {
    struct ledger_session *session = job->session;
    const struct ledger_reply *reply =
        ledger_ask(session, (struct ledger_request){LEDGER_IMPORT, .dry_run = true});
    int exit_code = CMD_OK;
    *ret_imports = (struct ledger_imports){0};
    if (reply->result != LEDGER_DONE) import_job_note_failure(job, reply, &exit_code);
    if (exit_code != CMD_OK || reply->imports.len == 0) return exit_code;
    if (ledger_imports_decode(arena_copy(&session->arena, reply->imports), ret_imports))
        return CMD_OK;
    common_complain_text(
        session->command,
        "the server's answer cannot be read; use a client of the server's release");
    return CMD_FAILED;
}

static const struct ledger_import_trace *obstacle_of(const struct import_trace *trace) {
    return trace->own.count > 0 ? ledger_imports_obstacle(&trace->others, &trace->own) : NULL;
}

static int refuse(const struct import_job *job, const struct ledger_import_trace *obstacle) {
    struct slice account = job->account ? job->account->node.key : SLICE_EMPTY;
    struct buf text = {0};
    if (!ledger_import_trace_names(obstacle, account) || obstacle->accounts.len == 0)
        account = SLICE_EMPTY;
    buf_printf(&text, "nothing was written, since ");
    ledger_import_trace_explain(&text, obstacle, job->session->ledger, account);
    common_complain(job->session->command, &text);
    buf_done(&text);
    return CMD_FAILED;
}

static bool stands(const struct ledger_imports *imports, const struct ledger_import_trace *trace) {
    for (uint32_t i = 0; i < imports->count; i++)
        if (imports->traces[i].digest == trace->digest) return true;
    return false;
}

/* Nothing tells whether its command still runs, so all waits of a run share --timeout-ms. */
static int await_end(struct import_job *job, const struct ledger_import_trace *obstacle,
                     uint64_t *waited_us) {
    const struct ledger_session *session = job->session;
    struct ledger_imports now;
    if (*waited_us == 0)
        common_complain_text(session->command, "waiting for another import into this ledger");
    do {
        if (*waited_us >= session->options->timeout_ms * 1000) return refuse(job, obstacle);
        if (!library_client_pause(kv_library(session->kv), LOOK_US)) {
            common_complain_text(session->command, "interrupted");
            return CMD_UNAVAILABLE;
        }
        *waited_us += LOOK_US;
        const int exit_code = ask_for_imports(job, &now);
        if (exit_code != CMD_OK) return exit_code;
    } while (now.draft == job->draft && stands(&now, obstacle));
    return CMD_OK;
}

/* The draft is read first, so the trial holds for as long as that draft does. */
static int try_once(struct import_job *job) {
    *job->trace = (struct import_trace){0};
    int exit_code = ask_for_imports(job, &job->trace->others);
    job->draft = job->trace->others.draft;
    if (exit_code == CMD_OK) exit_code = import_try_transfers(job);
    return exit_code == CMD_OK && job->refused == 0 && job->draft > 0 ? describe(job) : exit_code;
}

int import_try_in_turn(struct import_job *job) {
    uint64_t waited_us = 0;
    job->trace = arena_alloc(&job->session->arena, sizeof(*job->trace));
    int exit_code = try_once(job);
    while (exit_code == CMD_OK && obstacle_of(job->trace)) {
        exit_code = await_end(job, obstacle_of(job->trace), &waited_us);
        if (exit_code == CMD_OK) exit_code = import_look_up_accounts_again(job);
        if (exit_code == CMD_OK) exit_code = try_once(job);
    }
    return exit_code;
}

bool import_is_resumed(const struct import_job *job, uint64_t number) {
    for (uint32_t i = 0; job->trace && i < job->trace->covered_count; i++) {
        const struct stretch resumed = job->trace->resumed[i];
        if (number >= resumed.first && number - resumed.first < resumed.count) return true;
    }
    return false;
}

/* ---- around the writes ---- */

static int change(struct import_job *job, struct ledger_request request) {
    int exit_code = CMD_OK;
    request.op = LEDGER_IMPORT;
    request.draft = job->draft;
    const struct ledger_reply *reply = ledger_ask(job->session, request);
    if (reply->result != LEDGER_DONE) import_job_note_failure(job, reply, &exit_code);
    return exit_code;
}

int import_begin_trace(struct import_job *job) {
    const struct import_trace *trace = job->trace;
    const struct ledger_imports own = {job->draft, 1, {trace->own}};
    struct ledger_request request = {.completed_count = trace->covered_count,
                                     .completed = trace->covered};
    if (trace->own.count > 0) request.begins = ledger_imports_encode(&job->session->arena, &own);
    return trace->own.count + trace->covered_count > 0 ? change(job, request) : CMD_OK;
}

int import_end_trace(struct import_job *job) {
    const struct ledger_import_trace *own = &job->trace->own;
    if (own->count == 0) return CMD_OK;
    return change(job, (struct ledger_request){.completed_count = 1, .completed = &own->digest});
}
