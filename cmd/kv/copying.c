#include "cmd/kv/copying.h"

#include "base/prng.h"
#include "clients/c/client.h"
#include "cmd/cli/progress.h"

static uint64_t now_us(void *ctx) {
    return library_client_now_us(kv_library(((struct kv_copying *)ctx)->session));
}

static uint64_t timeout_us(const struct kv_copying *copying) {
    return kv_session_options(copying->session)->timeout_ms * 1000;
}

static void on_reply(void *ctx, const struct router_reply *reply) {
    struct kv_copying *copying = ctx;
    copying->is_answered = true;
    copying->done(copying->done_ctx, reply);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct kv_copying *copying = ctx;
    const struct router_port port = library_client_port(kv_library(copying->session));
    ASSERT(copying->is_answered);
    copying->is_answered = false;
    copying->done = done;
    copying->done_ctx = done_ctx;
    port.submit(port.ctx, request, on_reply, copying);
}

static void note(void *ctx, const char *sentence) {
    common_complain_text(((const struct kv_copying *)ctx)->command, "%s", sentence);
}

void kv_copying_start(struct kv_copying *copying, struct ledger_copier_config config) {
    config.port = (struct router_port){copying, submit, now_us};
    config.entropy[0] = prng_seed_from_system();
    config.entropy[1] = prng_seed_from_system();
    config.timeout_us = timeout_us(copying);
    config.ctx = copying;
    config.note = note;
    copying->is_answered = true;
    copying->copier = ledger_copier_new(&config);
}

/* False: the command is interrupted. */
static bool await_turn(struct kv_copying *copying) {
    struct library_client *client = kv_library(copying->session);
    const uint64_t due_us = ledger_copier_report(copying->copier)->due_us;
    const uint64_t now = now_us(copying);
    if (copying->is_answered && due_us <= now) return !kv_interrupted(copying->session);
    if (copying->is_answered) return library_client_pause(client, due_us - now);
    library_client_await(client, &copying->is_answered);
    return !library_client_interrupted(client);
}

/* A new copy passes over its rows three times. */
static void show_progress(const struct kv_copying *copying, enum ledger_stage stage,
                          struct progress *progress) {
    const struct ledger_copier_report *report = ledger_copier_report(copying->copier);
    uint64_t rows = report->rows_read;
    if (copying->source_rows > 0 && stage > LEDGER_STAGE_JUDGE) {
        const bool checks = report->rows_checked > 0;
        const char *verb = checks ? "checked" : "loaded";
        if (strcmp(verb, progress->verb) != 0) progress_init(progress, verb);
        rows = checks ? report->rows_checked : report->rows_written + report->rows_kept;
    }
    progress->rows = progress->parts = rows;
    progress->total_parts = copying->source_rows;
    progress_show(progress);
}

int kv_copying_run(struct kv_copying *copying, enum ledger_stage stage) {
    const struct ledger_copier_report *report = ledger_copier_report(copying->copier);
    uint64_t well_us = now_us(copying);
    const char *stop = NULL;
    struct progress progress;
    progress_init(&progress, "compared");
    while (!stop && !ledger_copier_poll(copying->copier, stage) && !report->error) {
        if (!report->trouble) well_us = now_us(copying);
        show_progress(copying, stage, &progress);
        if (!await_turn(copying))
            stop = "interrupted";
        else if (now_us(copying) - well_us >= timeout_us(copying))
            stop = report->trouble;
    }
    progress_erase(&progress);
    if (report->error) {
        if (!copying->keeps_error) common_complain_text(copying->command, "%s", report->error);
        if (report->lacks_history) return CMD_UNAVAILABLE;
        return report->is_denied ? CMD_DENIED : CMD_FAILED;
    }
    if (!stop) return CMD_OK;
    common_complain_text(copying->command, "%s; %srun it again", stop,
                         report->has_begun ? "the ledger may be left paused, so " : "");
    return CMD_UNAVAILABLE;
}

int kv_copying_renew(struct kv_copying *copying, enum ledger_stage stage) {
    const bool is_due = ledger_copier_report(copying->copier)->due_us <= now_us(copying);
    return is_due ? kv_copying_run(copying, stage) : CMD_OK;
}
