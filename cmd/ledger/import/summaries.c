#include "cmd/ledger/import/summaries.h"

#include <inttypes.h>

#include "base/memory.h"
#include "layers/ledger/files/scan.h"

static const char total[] = "a closing balance or a total";

static void refuse(struct import_job *job, uint64_t line, const char *what) {
    const uint64_t own_line = import_job_origin(job, line).line;
    import_job_refuse(job, line,
                      "it seems to state %s; leave it out with --skip-lines %" PRIu64
                      ", or if this money moved, give --keep-lines %" PRIu64,
                      what, own_line, own_line);
}

static bool is_kept(const struct import_job *job, uint64_t line) {
    struct buf number = {0};
    buf_printf(&number, "%" PRIu64, line);
    const bool is_named = scan_is_among(slice_from_buf(&number), job->forms.kept_lines);
    buf_done(&number);
    return is_named;
}

static enum import_summary summary_of(const struct import_job *job,
                                      const struct import_movement *movement) {
    const size_t *at = job->reader.columns.at;
    enum import_summary found = IMPORT_NO_SUMMARY;
    /* The check of the balances judges such a row. */
    if (movement->has_balance && movement->balance != movement->amount) return found;
    for (size_t i = 0; i < job->reader.header_count; i++) {
        if (i == at[IMPORT_ACCOUNT] || i == at[IMPORT_DATE] || i == at[IMPORT_AMOUNT]) continue;
        const enum import_summary said = import_words_summary(import_reader_field(&job->reader, i));
        if (said > found) found = said;
    }
    return found == IMPORT_NO_SUMMARY || is_kept(job, movement->line) ? IMPORT_NO_SUMMARY : found;
}

void import_summaries_take(struct import_summaries *summaries, struct import_movement *movement) {
    struct import_job *job = summaries->job;
    if (job->reader.columns.shape != IMPORT_STATEMENT) return;
    const enum import_summary summary = summary_of(job, movement);
    const bool is_sum = summaries->row_count > 1 && movement->amount == summaries->sum;
    if (summary == IMPORT_CLOSING || (summary == IMPORT_MAYBE_TOTAL && is_sum)) {
        refuse(job, movement->line, total);
        return;
    }
    const bool is_first = summaries->row_count++ == 0;
    if (is_first && summary == IMPORT_MAYBE_TOTAL) {
        summaries->top_line = movement->line;
        summaries->top_amount = movement->amount;
    }
    /* A later step refuses amounts that overflow. */
    (void)__builtin_add_overflow(summaries->sum, movement->amount, &summaries->sum);
    movement->is_opening = summary == IMPORT_OPENING;
}

void import_summaries_end(const struct import_summaries *summaries) {
    if (summaries->top_line > 0 && summaries->row_count > 2 &&
        summaries->sum == 2 * summaries->top_amount)
        refuse(summaries->job, summaries->top_line, total);
}

/* ---- opening balances ---- */

/* An account's oldest transfer. */
struct beginning {
    const struct import_job *file; /* NULL: it has none yet */
    uint64_t time_ms;
    bool has_opening; /* in any transfer so far */
};

struct openings {
    struct import_job *job;
    struct beginning *beginnings; /* by the accounts' numbers */
};

/* Within a file, an opening balance may stand anywhere among the rows of the first date. */
static int check_opening(void *ctx, const struct import_transfer *transfer, uint64_t number) {
    const struct openings *openings = ctx;
    struct import_job *job = openings->job;
    const struct import_origin origin = import_job_origin(job, transfer->line);
    const uint64_t time_ms = transfer->content.time_ms;
    for (uint32_t i = 0; i < transfer->content.leg_count; i++) {
        struct beginning *beginning = &openings->beginnings[transfer->accounts[i]->number];
        if (!beginning->file) *beginning = (struct beginning){origin.file, time_ms};
    }
    if (!transfer->is_opening) return CMD_OK;
    const struct import_account *account = transfer->accounts[0];
    struct beginning *own = &openings->beginnings[account->number];
    const bool is_late = own->has_opening || own->file != origin.file || own->time_ms < time_ms;
    own->has_opening = true;
    if (import_job_is_there(job, number)) return CMD_OK;
    if (origin.line > 0 && (is_late || account->had_money))
        refuse(job, transfer->line,
               origin.file->opening_balance.len > 0
                   ? "an opening balance, and so does --opening-balance"
                   : "an opening balance, but the account's history begins earlier");
    else if (is_late)
        import_job_refuse(job, transfer->line,
                          "the account's history begins in %s; give it only for the oldest file",
                          own->file->name);
    else if (account->had_money && !origin.file->has_closing) /* or the closing balance tells */
        import_job_refuse(job, transfer->line, "the account has a balance already; leave it out");
    return CMD_OK;
}

int import_check_openings(struct import_job *job) {
    if (!job->has_opening) return CMD_OK;
    struct openings openings = {job, memory_zalloc(job->account_count * sizeof(struct beginning))};
    const int exit_code = import_job_each_transfer(job, check_opening, &openings);
    memory_free(openings.beginnings);
    return exit_code;
}
