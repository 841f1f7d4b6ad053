/* The plan that copies a source into a ledger without books. */
#include "layers/ledger/copier/steps.h"

/* A load's rows come from the ledger's own rules, so the check of the stored rows will do.
 * It begins a ledger anew where a program may, so it consults no traces either. */
static bool checks_source(const struct ledger_copier *copier) {
    return copier->link->config.task != LEDGER_TASK_LOAD;
}

/* One flag consents to all objections, so the refusal tells of all. */
static void object_to_copy(struct ledger_copier *copier, const struct ledger_job *job) {
    const struct slice ledger = job->claim.ledger;
    struct buf reasons = {0};
    ledger_recall_object(&copier->recall, &reasons);
    if (copier->proof.is_unsound)
        buf_printf(&copier->refusal,
                   "the ledger %.*s is damaged at the source (%s); choose a moment at which it was "
                   "sound, or copy it as it is with --accept-damage%s",
                   LEDGER_SLICE(ledger), ledger_proof_finding(&copier->proof),
                   reasons.len > 0 ? ". Also, " : "");
    if (reasons.len > 0)
        buf_printf(&copier->refusal,
                   "the copy into the ledger %.*s needs consent. %sTo consent to all of this, give "
                   "--accept-damage",
                   LEDGER_SLICE(ledger), buf_text(&reasons));
    buf_done(&reasons);
}

static enum ledger_step judge_source(struct ledger_copier *copier, struct ledger_job *job) {
    job->claimed_traces = ledger_job_copy_traces(copier, job);
    if (!checks_source(copier)) return LEDGER_STEP_NEXT;
    (void)ledger_proof_end(&copier->proof); /* the verdict is enough */
    ledger_recall_end(&copier->recall, &copier->walk, false, false, false);
    if (!copier->link->config.accepts_damage) object_to_copy(copier, job);
    if (copier->refusal.len > 0) return LEDGER_STEP_NEXT; /* REPLAY refuses */
    ledger_source_conclude(copier, job);
    job->claimed_traces = job->committed_traces;
    return LEDGER_STEP_NEXT;
}

static enum ledger_step judge_new_copy(struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_copier_config *config = &copier->link->config;
    const struct slice ledger = job->claim.ledger;
    const struct ledger_traces *traces = &job->claim.traces;
    if (copier->walk.rows == 0 && !job->is_committed) {
        if (traces->drop_count > 0)
            copier->link->report.dropped_moment = traces->drops[traces->drop_count - 1].moment;
        return LEDGER_STEP_OVER;
    }
    if (ledger_source_fault(copier, job)) return ledger_source_refuse(copier, job);
    if (job->is_committed && job->claim.found.source != job->checksum) {
        buf_printf(&copier->refusal, "a copy from another source or moment has begun: ");
        return ledger_step_refuse_marker(copier, job);
    }
    if (!job->is_committed && config->must_repair)
        return ledger_step_refuse(copier, job,
                                  "the prefix is only a part of a ledger that the cluster lacks; "
                                  "restore all of it, with a prefix of the form @ledger:NAME/");
    if (config->left_out_count > 0)
        return ledger_step_refuse(
            copier, job,
            "the ledger %.*s has no books here, so --leave-out has nothing to leave out",
            LEDGER_SLICE(ledger));
    if (!job->is_committed && job->earlier == LEDGER_EARLIER_BEGUN)
        return ledger_step_refuse(
            copier, job, "no copy of the ledger %.*s has begun here; leave out --from-line",
            LEDGER_SLICE(ledger));
    copier->continues |= job->is_committed;
    return judge_source(copier, job);
}

/* Checks the source, unless the ledger turns out to have books. */
static enum ledger_step inspect(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_pair pair;
    enum ledger_read read;
    if (ledger_step_begins(copier)) {
        ledger_source_begin_walk(copier, job);
        ledger_recall_begin(&copier->recall, &job->claim, false);
        copier->cursor.at = RANGE_AT_NOW;
        if (job->is_committed) router_cursor_skip(&copier->cursor, job->claim.span.end);
    }
    while ((read = ledger_walk_next(&copier->walk, &pair)) == LEDGER_READ_ROW) {
        if (pair.present && !ledger_pair_is_refusal(&pair)) return LEDGER_STEP_SURVEY;
        if (!pair.wanted || !checks_source(copier)) continue;
        ledger_proof_take_unwritten(&copier->proof, pair.bytes, pair.wanted->value);
        ledger_recall_take(&copier->recall, &pair, false);
    }
    return read == LEDGER_READ_END ? judge_new_copy(copier, job) : LEDGER_STEP_WAIT;
}

/* A program may have opened an account since the ledger was judged. */
static enum ledger_step probe_again(struct ledger_copier *copier, struct ledger_job *job) {
    const struct range_row *row;
    if (job->is_committed) return LEDGER_STEP_NEXT;
    if (ledger_step_begins(copier)) ledger_step_open_accounts(copier, job, 1);
    if (!router_cursor_peek(&copier->cursor, &copier->link->pager, &row)) return LEDGER_STEP_WAIT;
    return row ? ledger_step_refuse_as_changed(copier, job) : LEDGER_STEP_NEXT;
}

static struct ledger_marker copy_marker(const struct ledger_copier_config *config,
                                        const struct ledger_job *job) {
    struct ledger_marker marker = {LEDGER_MARKER_RESTORE, job->checksum, config->moment,
                                   ledger_job_was_paused(job)};
    if (job->claim.found.kind == LEDGER_MARKER_RESTORE) return job->claim.found;
    if (config->task == LEDGER_TASK_RESTORE) return marker;
    marker.kind = config->task == LEDGER_TASK_LOAD ? LEDGER_MARKER_LOAD : LEDGER_MARKER_IMPORT;
    marker.moment = 0;
    return marker;
}

/* A ledger without accounts needs no fence, so the first marker commits the copy. */
static enum ledger_step claim_to_copy(struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_marker marker = copy_marker(&copier->link->config, job);
    return ledger_job_claim(job, marker, !job->is_committed) ? LEDGER_STEP_NEXT : LEDGER_STEP_WAIT;
}

/* SURVEY is that of the repair's plan. */
const struct ledger_plan_row ledger_plan_copy[] = {
    {LEDGER_STEP_LOOK, ledger_step_look_for_source,
     LEDGER_TO(INSPECT) | LEDGER_TO(SURVEY) | LEDGER_TO(OVER)},
    {LEDGER_STEP_INSPECT, inspect, LEDGER_TO(SURVEY) | LEDGER_TO(OVER)},
    {LEDGER_STEP_REPLAY, ledger_step_replay},
    {LEDGER_STEP_LOOK_AGAIN, ledger_step_look_again},
    {LEDGER_STEP_PROBE, probe_again},
    {LEDGER_STEP_CLAIM, claim_to_copy},
    {LEDGER_STEP_WRITE, ledger_step_write},
    {LEDGER_STEP_CHECK, ledger_step_check_written},
    {LEDGER_STEP_OPEN, ledger_step_open, LEDGER_TO(OVER)},
    {LEDGER_STEP_OVER},
};
