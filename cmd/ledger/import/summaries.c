#include "cmd/ledger/import/summaries.h"

#include <inttypes.h>

#include "cmd/ledger/import/scan.h"

static const char late_opening[] = "an opening balance, but the account's history begins earlier";
static const char total[] = "a closing balance or a total";

static void refuse(struct import_job *job, uint64_t line, const char *what) {
    import_job_refuse(job, line,
                      "it seems to state %s; leave it out with --skip-lines %" PRIu64
                      ", or if this money moved, give --keep-lines %" PRIu64,
                      what, line, line);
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
    enum import_summary found = IMPORT_NO_SUMMARY;
    /* The check of the balances judges such a row. */
    if (movement->has_balance && movement->balance != movement->amount) return found;
    for (size_t i = 0; i < job->reader.header_count; i++) {
        if (i == job->reader.columns.at[IMPORT_ACCOUNT]) continue;
        const enum import_summary said = import_words_summary(import_reader_field(&job->reader, i));
        if (said > found) found = said;
    }
    return found == IMPORT_NO_SUMMARY || is_kept(job, movement->line) ? IMPORT_NO_SUMMARY : found;
}

/* The account has money already, which is right only if an earlier run has booked this row. */
static int check_repeat(struct import_job *job, const struct import_movement *movement) {
    struct buf id = buf_from_slice(movement->id);
    int exit_code = CMD_OK;
    if (movement->is_id_made_up) buf_printf(&id, "-1");
    const struct ledger_reply *reply =
        ledger_ask(job->session,
                   (struct ledger_request){.op = LEDGER_GET_TRANSFER, .id = slice_from_buf(&id)});
    if (reply->result == LEDGER_NOT_FOUND)
        refuse(job, movement->line, late_opening);
    else if (reply->result != LEDGER_DONE)
        import_job_note_failure(job, reply, &exit_code);
    buf_done(&id);
    return exit_code;
}

static int take_opening(struct import_summaries *summaries,
                        const struct import_movement *movement) {
    struct import_job *job = summaries->job;
    if (job->opening_balance.len > 0) {
        refuse(job, movement->line, "an opening balance, and so does --opening-balance");
        return CMD_OK;
    }
    if (summaries->opening_line > 0) {
        const bool is_later = movement->time_ms >= summaries->opening_ms;
        refuse(job, is_later ? movement->line : summaries->opening_line, late_opening);
        if (is_later) return CMD_OK;
    }
    summaries->opening_line = movement->line;
    summaries->opening_ms = movement->time_ms;
    return movement->account->posted == 0 ? CMD_OK : check_repeat(job, movement);
}

int import_summaries_take(struct import_summaries *summaries,
                          const struct import_movement *movement) {
    struct import_job *job = summaries->job;
    if (job->reader.columns.shape != IMPORT_STATEMENT) return CMD_OK;
    const enum import_summary summary = summary_of(job, movement);
    const bool is_sum = summaries->row_count > 1 && movement->amount == summaries->sum;
    if (summary == IMPORT_CLOSING || (summary == IMPORT_MAYBE_TOTAL && is_sum)) {
        refuse(job, movement->line, total);
        return CMD_OK;
    }
    const bool is_first = summaries->row_count++ == 0;
    if (is_first && summary == IMPORT_MAYBE_TOTAL) {
        summaries->top_line = movement->line;
        summaries->top_amount = movement->amount;
    }
    if (is_first || movement->time_ms < summaries->oldest_ms)
        summaries->oldest_ms = movement->time_ms;
    /* A later step refuses amounts that overflow. */
    (void)__builtin_add_overflow(summaries->sum, movement->amount, &summaries->sum);
    return summary == IMPORT_OPENING && job->account ? take_opening(summaries, movement) : CMD_OK;
}

void import_summaries_end(const struct import_summaries *summaries) {
    if (summaries->opening_line > 0 && summaries->opening_ms > summaries->oldest_ms)
        refuse(summaries->job, summaries->opening_line, late_opening);
    if (summaries->top_line > 0 && summaries->row_count > 2 &&
        summaries->sum == 2 * summaries->top_amount)
        refuse(summaries->job, summaries->top_line, total);
}
