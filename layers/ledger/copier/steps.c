/* The steps, and the parts of steps, that several plans share. */
#include "layers/ledger/copier/steps.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/numbers.h"

#define REFUSAL_BYTES_MAX 2048U
#define FENCE_PAGE_ROWS 256U /* so many entries of one account are read in vain, at most */

bool ledger_step_begins(struct ledger_copier *copier) {
    const bool begins = !copier->is_step_begun;
    copier->is_step_begun = true;
    return begins;
}

/* A ledger at rest needs no snapshot, so reading it may take longer than the retention. */
void ledger_step_open_rows(struct ledger_copier *copier, const struct ledger_job *job) {
    const struct ledger_claim *claim = &job->claim;
    const enum ledger_marker_kind found = claim->found.kind;
    const bool is_at_rest = claim->version > 0 || found == LEDGER_MARKER_PAUSED ||
                            (!ledger_marker_leaves_whole(found) && found != LEDGER_MARKER_UNKNOWN);
    router_cursor_open(&copier->cursor, claim->span.start, claim->span.end,
                       is_at_rest ? RANGE_AT_NOW : claim->found_at,
                       copier->link->config.batch_rows);
    buf_append_byte(&copier->cursor.start, 0);
}

void ledger_step_open_accounts(struct ledger_copier *copier, const struct ledger_job *job,
                               uint32_t page_rows) {
    const struct slice section =
        ledger_section(&copier->arena, job->claim.ledger, LEDGER_ROW_TERMS);
    const struct ledger_span span = ledger_span_of(&copier->arena, section);
    router_cursor_open(&copier->cursor, span.start, span.end, RANGE_AT_NOW,
                       (uint32_t)min_u64(page_rows, copier->link->config.batch_rows));
}

/* ---- refusals ---- */

enum ledger_step ledger_step_give_up(struct ledger_copier *copier, const struct ledger_job *job) {
    if (job->claim.version > 0 && !job->is_committed) return LEDGER_STEP_OPEN;
    ledger_link_fail(copier->link, slice_from_buf(&copier->refusal));
    return LEDGER_STEP_OVER;
}

enum ledger_step ledger_step_refuse(struct ledger_copier *copier, const struct ledger_job *job,
                                    const char *format, ...) {
    char text[REFUSAL_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments); /* a longer one is cut */
    va_end(arguments);
    buf_append(&copier->refusal, slice_from_text(text));
    return ledger_step_give_up(copier, job);
}

enum ledger_step ledger_step_refuse_marker(struct ledger_copier *copier,
                                           const struct ledger_job *job) {
    ledger_marker_explain(&copier->refusal, job->claim.ledger, &job->claim.found);
    return ledger_step_give_up(copier, job);
}

enum ledger_step ledger_step_refuse_as_changed(struct ledger_copier *copier,
                                               const struct ledger_job *job) {
    return ledger_step_refuse(copier, job, "the ledger %.*s has changed meanwhile; run it again",
                              LEDGER_SLICE(job->claim.ledger));
}

/* ---- judging ---- */

bool ledger_job_look(struct ledger_job *job) {
    if (!ledger_claim_look(&job->claim)) return false;
    job->judged_version = job->claim.found_version;
    job->is_committed = !ledger_marker_leaves_whole(job->claim.found.kind);
    return true;
}

struct ledger_traces *ledger_job_copy_traces(struct ledger_copier *copier,
                                             const struct ledger_job *job) {
    struct ledger_traces *traces = arena_alloc(&copier->arena, sizeof(*traces));
    *traces = job->claim.traces;
    return traces;
}

enum ledger_step ledger_step_confirm(struct ledger_copier *copier, struct ledger_job *job) {
    if (!ledger_claim_confirm_open(&job->claim)) return LEDGER_STEP_WAIT;
    copier->link->report.unchanged++;
    return LEDGER_STEP_OVER;
}

/* ---- pausing ---- */

/* The first look may be too old for the claim's guard. */
enum ledger_step ledger_step_look_again(struct ledger_copier *copier, struct ledger_job *job) {
    if (!ledger_claim_look(&job->claim)) return LEDGER_STEP_WAIT;
    if (job->claim.found_version != job->judged_version || job->claim.are_traces_changed)
        return ledger_step_refuse_as_changed(copier, job);
    return LEDGER_STEP_NEXT;
}

bool ledger_job_was_paused(const struct ledger_job *job) {
    const struct ledger_marker *found = &job->claim.found;
    if (ledger_marker_is_dropped(found)) return false;
    return found->stays_paused || found->kind == LEDGER_MARKER_PAUSING ||
           found->kind == LEDGER_MARKER_PAUSED;
}

struct ledger_marker ledger_job_first_marker(const struct ledger_job *job,
                                             enum ledger_marker_kind kind) {
    if (job->claim.found.kind == LEDGER_MARKER_PAUSED)
        return (struct ledger_marker){kind, .stays_paused = ledger_job_was_paused(job)};
    if (job->is_committed || ledger_job_was_paused(job)) return job->claim.found;
    return (struct ledger_marker){kind};
}

bool ledger_job_claim(struct ledger_job *job, struct ledger_marker marker, bool is_bare) {
    if (!ledger_claim_take(&job->claim, marker, is_bare, job->claimed_traces)) return false;
    job->is_committed = !ledger_marker_leaves_whole(marker.kind);
    return true;
}

enum ledger_step ledger_step_fence(struct ledger_copier *copier, struct ledger_job *job) {
    if (ledger_step_begins(copier)) ledger_step_open_accounts(copier, job, FENCE_PAGE_ROWS);
    if (!ledger_claim_fence(&job->claim, &copier->cursor)) return LEDGER_STEP_WAIT;
    job->fenced_at = job->claim.flushed_at;
    return LEDGER_STEP_NEXT;
}

bool ledger_job_commit(struct ledger_job *job, struct ledger_marker marker) {
    if (!ledger_claim_change(&job->claim, marker, job->committed_traces)) return false;
    job->is_committed = true;
    return true;
}

/* ---- opening ---- */

void ledger_step_tell_damage(struct ledger_copier *copier, const struct ledger_job *job) {
    const struct slice ledger = job->claim.ledger;
    ledger_link_note(
        copier->link,
        "the ledger %.*s is damaged (%s); `flotilla ledger check %.*s` has the details",
        LEDGER_SLICE(ledger), ledger_proof_finding(&copier->proof), LEDGER_SLICE(ledger));
}

static enum ledger_step judge_checked(struct ledger_copier *copier, const struct ledger_job *job,
                                      const char *advice) {
    const struct slice ledger = job->claim.ledger;
    (void)ledger_proof_end(&copier->proof); /* the verdict is enough */
    if (!copier->proof.is_unsound) return LEDGER_STEP_NEXT;
    if (copier->link->config.accepts_damage) {
        ledger_step_tell_damage(copier, job);
        return LEDGER_STEP_NEXT;
    }
    if (copier->link->config.task == LEDGER_TASK_RESUME && !copier->proof.check)
        return ledger_step_refuse(
            copier, job,
            "the ledger %.*s has no accounts, and stays paused. If it was deleted, repair it with "
            "go-back or a restore. If the name was mistyped, 'ledger drop' removes the pause",
            LEDGER_SLICE(ledger));
    return ledger_step_refuse(copier, job, "the ledger %.*s is damaged (%s), and stays paused; %s",
                              LEDGER_SLICE(ledger), ledger_proof_finding(&copier->proof), advice);
}

enum ledger_step ledger_step_check(struct ledger_copier *copier, struct ledger_job *job,
                                   const char *advice) {
    const struct range_row *row;
    if (ledger_step_begins(copier)) ledger_step_open_rows(copier, job);
    while (router_cursor_peek(&copier->cursor, &copier->link->pager, &row)) {
        if (!row) return judge_checked(copier, job, advice);
        ledger_proof_take(&copier->proof, row);
        copier->cursor.taken++;
        copier->link->report.rows_checked++;
    }
    return LEDGER_STEP_WAIT;
}

enum ledger_step ledger_step_release(struct ledger_copier *copier, struct ledger_job *job,
                                     enum ledger_marker_kind kind) {
    ASSERT(!job->opened_traces || copier->refusal.len == 0);
    if (!ledger_claim_change(&job->claim, (struct ledger_marker){kind}, job->opened_traces))
        return LEDGER_STEP_WAIT;
    if (copier->refusal.len > 0) ledger_link_fail(copier->link, slice_from_buf(&copier->refusal));
    return LEDGER_STEP_OVER;
}

static void tell_of_pause(struct ledger_copier *copier, const struct ledger_claim *claim,
                          bool has_drops) {
    struct buf text = {0};
    if (claim->regains_tear)
        ledger_marker_explain(&text, claim->ledger, &claim->written);
    else if (has_drops)
        buf_printf(&text,
                   "the ledger %.*s stays paused, since a drop is not undone. Undo it, and resume "
                   "the ledger. Only if the dropped books shall stay lost, run `flotilla ledger "
                   "resume %.*s --accept-damage`",
                   LEDGER_SLICE(claim->ledger), LEDGER_SLICE(claim->ledger));
    else
        buf_printf(&text, "the ledger %.*s stays paused; `flotilla ledger resume %.*s` opens it",
                   LEDGER_SLICE(claim->ledger), LEDGER_SLICE(claim->ledger));
    ledger_link_note(copier->link, "%s", buf_text(&text));
    buf_done(&text);
}

/* An operator's pause outlasts a discard, a copy or a repair. Books that lack old ids get one. */
enum ledger_step ledger_step_open(struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_traces *traces =
        job->opened_traces ? job->opened_traces : &job->claim.traces;
    const bool has_drops = traces->awaits_undo && traces->drop_count > 0;
    if (!ledger_job_was_paused(job) && !has_drops && !job->claim.regains_tear)
        return ledger_step_release(copier, job, LEDGER_MARKER_NONE);
    const enum ledger_step next = ledger_step_release(copier, job, LEDGER_MARKER_PAUSED);
    if (next == LEDGER_STEP_OVER) tell_of_pause(copier, &job->claim, has_drops);
    return next;
}
