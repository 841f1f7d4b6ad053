/* The plans that pause, resume and drop a ledger. */
#include <inttypes.h>

#include "layers/ledger/copier/steps.h"

/* False: not yet. */
static bool probe(struct ledger_copier *copier, const struct ledger_job *job, bool *ret_has_rows) {
    const struct range_row *row;
    if (ledger_step_begins(copier))
        router_cursor_open(&copier->cursor, job->claim.span.start, job->claim.span.end,
                           RANGE_AT_NOW, 1);
    if (!router_cursor_peek(&copier->cursor, &copier->link->pager, &row)) return false;
    *ret_has_rows = row != NULL;
    return true;
}

/* ---- pause ---- */

static enum ledger_step look_to_pause(struct ledger_copier *copier, struct ledger_job *job) {
    if (!ledger_job_look(job)) return LEDGER_STEP_WAIT;
    if (job->is_committed) return ledger_step_refuse_marker(copier, job);
    return job->claim.found.kind == LEDGER_MARKER_NONE ? LEDGER_STEP_NEXT : LEDGER_STEP_LOOK_AGAIN;
}

static enum ledger_step probe_to_pause(struct ledger_copier *copier, struct ledger_job *job) {
    bool has_rows;
    if (copier->link->config.may_be_empty) return LEDGER_STEP_NEXT;
    if (!probe(copier, job, &has_rows)) return LEDGER_STEP_WAIT;
    if (has_rows) return LEDGER_STEP_NEXT;
    return ledger_step_refuse(copier, job,
                              "there is no ledger %.*s; if it was deleted, keep programs from "
                              "beginning it anew with --deleted",
                              LEDGER_SLICE(job->claim.ledger));
}

static const struct ledger_traces *with_undo(struct ledger_copier *copier,
                                             const struct ledger_job *job, bool awaits_undo) {
    if (job->claim.traces.awaits_undo == awaits_undo) return NULL;
    struct ledger_traces *traces = ledger_job_copy_traces(copier, job);
    traces->awaits_undo = awaits_undo;
    return traces;
}

/* Only a pause of a deleted ledger has looked for the entry. */
static enum ledger_step claim_to_pause(struct ledger_copier *copier, struct ledger_job *job) {
    if (ledger_step_begins(copier) && job->claim.has_entry) {
        job->claimed_traces = with_undo(copier, job, true);
        ledger_recall_tell_of_drop(&job->claim, &job->claim.traces);
    }
    struct ledger_marker marker = job->claim.found;
    if (marker.kind != LEDGER_MARKER_PAUSED || ledger_marker_is_dropped(&marker))
        marker = ledger_job_first_marker(job, LEDGER_MARKER_PAUSING);
    if (!ledger_job_claim(job, marker, false)) return LEDGER_STEP_WAIT;
    /* A recovery may have lost the stamps of an earlier pause. */
    if (marker.kind != LEDGER_MARKER_PAUSED || copier->link->config.marks_torn)
        return LEDGER_STEP_NEXT;
    copier->link->report.unchanged++;
    return LEDGER_STEP_OVER;
}

static enum ledger_step leave_paused(struct ledger_copier *copier, struct ledger_job *job) {
    return ledger_step_release(copier, job, LEDGER_MARKER_PAUSED);
}

const struct ledger_plan_row ledger_plan_pause[] = {
    {LEDGER_STEP_LOOK, look_to_pause, LEDGER_TO(LOOK_AGAIN)},
    {LEDGER_STEP_PROBE, probe_to_pause},
    {LEDGER_STEP_LOOK_AGAIN, ledger_step_look_again},
    {LEDGER_STEP_CLAIM, claim_to_pause, LEDGER_TO(OVER)},
    {LEDGER_STEP_FENCE, ledger_step_fence},
    {LEDGER_STEP_OPEN, leave_paused, LEDGER_TO(OVER)},
    {LEDGER_STEP_OVER},
};

/* ---- resume ---- */

/* One flag consents to all, so each refusal that offers it tells of the drops too. */
static void add_drops(struct buf *out, const struct ledger_claim *claim) {
    if (claim->traces.drop_count == 0) return;
    buf_printf(out, ". It was dropped, so old ids could pay again. ");
    ledger_drop_explain(out, claim, &claim->traces);
    buf_printf(out, ". Give --accept-damage only if the dropped books shall stay lost");
}

static enum ledger_step refuse_for_drops(struct ledger_copier *copier,
                                         const struct ledger_job *job) {
    buf_printf(&copier->refusal, "the ledger %.*s stays paused", LEDGER_SLICE(job->claim.ledger));
    add_drops(&copier->refusal, &job->claim);
    return ledger_step_give_up(copier, job);
}

static enum ledger_step look_to_resume(struct ledger_copier *copier, struct ledger_job *job) {
    if (!ledger_job_look(job)) return LEDGER_STEP_WAIT;
    const enum ledger_marker_kind found = job->claim.found.kind;
    if (found == LEDGER_MARKER_NONE) return LEDGER_STEP_PROBE;
    if (job->is_committed && found != LEDGER_MARKER_UNKNOWN)
        return ledger_step_refuse_marker(copier, job);
    if (copier->link->config.accepts_damage) return LEDGER_STEP_OPEN;
    if (ledger_marker_is_dropped(&job->claim.found) && job->claim.traces.drop_count > 0)
        return refuse_for_drops(copier, job);
    if (!job->claim.found.is_torn) return LEDGER_STEP_NEXT;
    /* Books that have lost whole transfers can pass the check. */
    ledger_marker_explain(&copier->refusal, job->claim.ledger, &job->claim.found);
    add_drops(&copier->refusal, &job->claim);
    return ledger_step_give_up(copier, job);
}

static enum ledger_step check_to_resume(struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_claim *claim = &job->claim;
    struct buf advice = {0};
    buf_printf(&advice,
               "repair it with go-back or a restore, or open it as it is with --accept-damage");
    add_drops(&advice, claim);
    const enum ledger_step next = ledger_step_check(copier, job, buf_text(&advice));
    buf_done(&advice);
    if (next != LEDGER_STEP_NEXT) return next;
    if (!claim->traces.awaits_undo) return next;
    if (claim->traces.drop_count > 0) return refuse_for_drops(copier, job);
    return ledger_step_refuse(copier, job,
                              "the ledger %.*s was paused as deleted, and nothing has come back "
                              "since, so old ids could pay again. Go back to the last moment "
                              "before the deletion, or restore that. To open it as it is, give "
                              "--accept-damage",
                              LEDGER_SLICE(claim->ledger));
}

static void forget_drops(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_traces *traces = ledger_job_copy_traces(copier, job);
    ASSERT(copier->link->config.accepts_damage);
    ledger_link_note(copier->link,
                     "ledger %.*s: --accept-damage consents to this, so no later command names "
                     "those moments",
                     LEDGER_SLICE(job->claim.ledger));
    traces->awaits_undo = false;
    traces->drop_count = 0;
    job->opened_traces = traces;
}

/* A resume claims nothing. It deletes the marker that it has judged. */
static enum ledger_step open_to_resume(struct ledger_copier *copier, struct ledger_job *job) {
    if (ledger_step_begins(copier)) {
        job->claim.version = job->judged_version;
        ledger_recall_tell_of_drop(&job->claim, &job->claim.traces);
        if (job->claim.traces.drop_count > 0 && copier->link->config.accepts_damage)
            forget_drops(copier, job);
        else
            job->opened_traces = with_undo(copier, job, false);
    }
    return ledger_step_release(copier, job, LEDGER_MARKER_NONE);
}

static enum ledger_step probe_to_resume(struct ledger_copier *copier, struct ledger_job *job) {
    bool has_rows;
    if (!probe(copier, job, &has_rows)) return LEDGER_STEP_WAIT;
    if (has_rows) return LEDGER_STEP_NEXT;
    return ledger_step_refuse(copier, job, "there is no ledger %.*s",
                              LEDGER_SLICE(job->claim.ledger));
}

const struct ledger_plan_row ledger_plan_resume[] = {
    {LEDGER_STEP_LOOK, look_to_resume, LEDGER_TO(OPEN) | LEDGER_TO(PROBE)},
    {LEDGER_STEP_CHECK, check_to_resume},
    {LEDGER_STEP_OPEN, open_to_resume, LEDGER_TO(OVER)},
    /* It is not paused. */
    {LEDGER_STEP_PROBE, probe_to_resume},
    {LEDGER_STEP_CONFIRM, ledger_step_confirm, LEDGER_TO(OVER)},
    {LEDGER_STEP_OVER},
};

/* ---- drop ---- */

static enum ledger_step look_to_drop(struct ledger_copier *copier, struct ledger_job *job) {
    if (!ledger_job_look(job)) return LEDGER_STEP_WAIT;
    return job->claim.found.kind == LEDGER_MARKER_NONE ? LEDGER_STEP_NEXT : LEDGER_STEP_LOOK_AGAIN;
}

static enum ledger_step probe_to_drop(struct ledger_copier *copier, struct ledger_job *job) {
    bool has_rows;
    if (!probe(copier, job, &has_rows)) return LEDGER_STEP_WAIT;
    if (has_rows) return LEDGER_STEP_NEXT;
    ledger_recall_tell_of_drop(&job->claim, &job->claim.traces);
    return LEDGER_STEP_CONFIRM;
}

/* A half copy has booked nothing, and a half-dropped ledger has its trace already. */
static bool leaves_trace(const struct ledger_job *job) {
    const struct ledger_marker *found = &job->claim.found;
    return found->kind != LEDGER_MARKER_DROP && !ledger_marker_is_of_new_copy(found);
}

/* Giving up a copy keeps an operator's pause, which may guard a deleted ledger's name. */
static struct ledger_marker drop_marker(const struct ledger_job *job) {
    const struct ledger_marker *found = &job->claim.found;
    if (found->kind == LEDGER_MARKER_DROP) return *found;
    return (struct ledger_marker){
        LEDGER_MARKER_DROP, .moment = ledger_marker_leaves_whole(found->kind) ? job->fenced_at : 0,
        .stays_paused = ledger_marker_is_of_new_copy(found) && found->stays_paused};
}

static enum ledger_step claim_to_drop(struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_marker marker =
        leaves_trace(job) ? ledger_job_first_marker(job, LEDGER_MARKER_PAUSING) : drop_marker(job);
    return ledger_job_claim(job, marker, false) ? LEDGER_STEP_NEXT : LEDGER_STEP_WAIT;
}

static void note_drop(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_traces *traces = ledger_job_copy_traces(copier, job);
    copier->drop.moment = drop_marker(job).moment;
    copier->drop.was_torn = job->claim.found.is_torn;
    ledger_traces_add_drop(traces, copier->drop);
    job->committed_traces = traces;
}

/* Books without a transfer have no id that could pay again. */
static enum ledger_step tally(struct ledger_copier *copier, struct ledger_job *job) {
    const struct range_row *row;
    if (!leaves_trace(job)) return LEDGER_STEP_ERASE;
    if (ledger_step_begins(copier)) {
        ledger_step_open_rows(copier, job);
        copier->drop = (struct ledger_drop){0};
        copier->drops_transfers = false;
    }
    while (router_cursor_peek(&copier->cursor, &copier->link->pager, &row)) {
        if (!row && copier->drops_transfers) note_drop(copier, job);
        if (!row) return LEDGER_STEP_NEXT;
        copier->drops_transfers |= ledger_drop_take(&copier->drop, &job->claim, row);
        copier->cursor.taken++;
    }
    return LEDGER_STEP_WAIT;
}

static enum ledger_step commit_drop(struct ledger_copier *copier, struct ledger_job *job) {
    return ledger_job_commit(job, drop_marker(job)) ? LEDGER_STEP_NEXT : LEDGER_STEP_WAIT;
}

static enum ledger_step erase(struct ledger_copier *copier, struct ledger_job *job) {
    if (ledger_step_begins(copier)) {
        const uint64_t moment = job->claim.written.moment;
        copier->link->report.dropped_moment = moment;
        if (moment > 0)
            ledger_link_note(copier->link, "the version before the deletion is %" PRIu64, moment);
        ledger_step_open_rows(copier, job);
    }
    return ledger_claim_erase(&job->claim, &copier->cursor) ? LEDGER_STEP_NEXT : LEDGER_STEP_WAIT;
}

/* A program that starts would begin the ledger anew, and pay the dropped ids again. */
static const struct ledger_traces *traces_after_drop(struct ledger_copier *copier,
                                                     struct ledger_job *job) {
    const struct ledger_copier_config *config = &copier->link->config;
    if (job->committed_traces) job->claim.traces = *job->committed_traces;
    struct ledger_traces *traces = ledger_job_copy_traces(copier, job);
    const bool was_deleted = traces->awaits_undo && traces->drop_count == 0;
    traces->awaits_undo = traces->drop_count > 0 && !config->accepts_damage;
    if (config->cluster_version >= LEDGER_VACATED_CLUSTER_VERSION && job->claim.has_entry &&
        !was_deleted)
        traces->vacated = job->claim.version;
    return traces;
}

static enum ledger_step end_drop(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_marker marker = {LEDGER_MARKER_NONE};
    if (job->claim.written.stays_paused) return ledger_step_open(copier, job);
    if (ledger_step_begins(copier)) job->opened_traces = traces_after_drop(copier, job);
    const bool closes = job->opened_traces->awaits_undo;
    if (closes) marker = (struct ledger_marker){LEDGER_MARKER_PAUSED, .moment = job->claim.stamp};
    if (!ledger_claim_change(&job->claim, marker, job->opened_traces)) return LEDGER_STEP_WAIT;
    if (!closes) return LEDGER_STEP_OVER;
    if (ledger_marker_is_dropped(&job->claim.found) && copier->link->report.rows_deleted == 0)
        copier->link->report.unchanged++;
    ledger_link_note(copier->link,
                     "the name %.*s stays closed, so that no old id pays again; to use it for new "
                     "books, run `flotilla ledger resume %.*s --accept-damage`",
                     LEDGER_SLICE(job->claim.ledger), LEDGER_SLICE(job->claim.ledger));
    return LEDGER_STEP_OVER;
}

const struct ledger_plan_row ledger_plan_drop[] = {
    {LEDGER_STEP_LOOK, look_to_drop, LEDGER_TO(LOOK_AGAIN)},
    {LEDGER_STEP_PROBE, probe_to_drop, LEDGER_TO(CONFIRM)},
    {LEDGER_STEP_LOOK_AGAIN, ledger_step_look_again},
    {LEDGER_STEP_CLAIM, claim_to_drop},
    {LEDGER_STEP_FENCE, ledger_step_fence},
    {LEDGER_STEP_TALLY, tally, LEDGER_TO(ERASE)},
    {LEDGER_STEP_COMMIT, commit_drop},
    {LEDGER_STEP_ERASE, erase},
    {LEDGER_STEP_NEXT_DRAFT, ledger_step_next_draft},
    {LEDGER_STEP_OPEN, end_drop, LEDGER_TO(OVER)},
    /* It has no rows. */
    {LEDGER_STEP_CONFIRM, ledger_step_confirm, LEDGER_TO(OVER)},
    {LEDGER_STEP_OVER},
};
