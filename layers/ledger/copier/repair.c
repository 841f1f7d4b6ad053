/* The plan that repairs a ledger with books: it takes the source's rows, and books the later facts
 * on top. It judges twice. The first time changes nothing, so a refusal disturbs no payment. Only
 * the second time counts, since by then no call can write. The history is read only the first time,
 * since that may take long, and calls delete no facts. */
#include "layers/ledger/copier/steps.h"

/* ---- judging ---- */

static enum ledger_step leave_unchanged(struct ledger_copier *copier,
                                        const struct ledger_job *job) {
    const struct ledger_copier_config *config = &copier->link->config;
    copier->link->report.unchanged++;
    copier->link->report.rows_kept += copier->walk.rows;
    if (!config->may_repair && (!copier->existing || job->claim.traces.drop_count > 0))
        copier->existing = &job->claim;
    if (copier->proof.is_unsound) ledger_step_tell_damage(copier, job);
    if (config->may_repair)
        ledger_link_note(copier->link,
                         "the ledger %.*s is sound and lacks nothing of that moment, so it stays "
                         "as it is",
                         LEDGER_SLICE(job->claim.ledger));
    return LEDGER_STEP_OVER;
}

static enum ledger_step refuse_books(struct ledger_copier *copier, const struct ledger_job *job) {
    return ledger_step_refuse(
        copier, job, "the ledger %.*s has books here already, so its prefix is not empty; %s",
        LEDGER_SLICE(job->claim.ledger),
        copier->link->config.task == LEDGER_TASK_IMPORT
            ? "repair it with go-back or a restore. To replace it and lose its transfers here, "
              "export it, drop it, and import with --accept-damage"
            : "repair it with --missing-only, or choose another name with --into");
}

static bool is_source_proven(const struct ledger_copier *copier, const struct ledger_job *job) {
    const struct ledger_marker *found = &job->claim.found;
    return !copier->link->config.is_unproven ||
           (found->kind == LEDGER_MARKER_GO_BACK && found->source == job->checksum);
}

static enum ledger_step refuse_stranger(struct ledger_copier *copier,
                                        const struct ledger_job *job) {
    return ledger_step_refuse(
        copier, job,
        "the saved rows share no transfer with the ledger %.*s, so they may be another cluster's, "
        "and this one no longer retains their moment. Restore the ledger's prefix from a backup. "
        "If the ledger is gone, and the file is certainly its own, `flotilla import` takes it",
        LEDGER_SLICE(job->claim.ledger));
}

/* A deletion that is not undone calls for a verdict, and for a write that settles it. */
static bool has_open_deletion(const struct ledger_copier *copier, const struct ledger_job *job) {
    const struct ledger_traces *traces = &job->claim.traces;
    return copier->link->config.may_repair && (traces->drop_count > 0 || traces->awaits_undo);
}

static enum ledger_step judge_books(struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_copier_config *config = &copier->link->config;
    struct ledger_survey *survey = &copier->survey;
    const bool goes_back = config->task == LEDGER_TASK_GO_BACK;
    if (ledger_source_fault(copier, job)) return ledger_source_refuse(copier, job);
    (void)ledger_proof_end(&copier->proof); /* the verdict is enough */
    const bool is_sound = !copier->proof.is_unsound;
    /* A copy that was stopped may have opened these books with the same consent. */
    const bool may_stay = is_sound || (config->accepts_damage && !config->may_repair);
    if (!goes_back && may_stay && config->left_out_count == 0 && survey->lacking_rows == 0 &&
        job->claim.version == 0 && job->claim.found.kind <= LEDGER_MARKER_PAUSED &&
        !has_open_deletion(copier, job))
        return leave_unchanged(copier, job);
    if (!config->may_repair) return refuse_books(copier, job);
    if (!is_source_proven(copier, job) && survey->shared == 0 &&
        !ledger_recall_knows_books(&copier->recall))
        return refuse_stranger(copier, job);
    /* A ledger without a row is unsound too, but it has not begun anew. */
    const bool has_books = copier->proof.check != NULL;
    const bool has_work = !is_sound || survey->lacking_rows > 0 || survey->left_out > 0;
    ledger_recall_end(&copier->recall, &copier->walk, survey->lacking_rows == 0,
                      (has_books && has_work) || job->is_committed, is_sound);
    survey->has_other_history = !goes_back && survey->later_transfers > 0 &&
                                survey->lacking_transfers > 0 &&
                                (is_sound || survey->shared == 0) && !job->is_committed &&
                                survey->has_accounts && !copier->recall.is_source_dropped;
    return LEDGER_STEP_NEXT;
}

static enum ledger_step survey_books(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_pair pair;
    enum ledger_read read;
    /* Going back does not ask whether the present books are sound, except after a deletion. */
    const bool asks_soundness =
        copier->link->config.task != LEDGER_TASK_GO_BACK || has_open_deletion(copier, job);
    if (ledger_step_begins(copier)) {
        ASSERT(!copier->survey.claim);
        copier->survey =
            (struct ledger_survey){&job->claim, job->claim.found.kind == LEDGER_MARKER_RESTORE};
        ledger_survey_begin(&copier->survey);
        ledger_recall_begin(&copier->recall, &job->claim, job->is_committed);
        ledger_source_begin_walk(copier, job);
    }
    while ((read = ledger_walk_next(&copier->walk, &pair)) == LEDGER_READ_ROW) {
        const uint64_t left_out = copier->survey.left_out;
        ledger_survey_take(&copier->survey, &pair);
        ledger_recall_take(&copier->recall, &pair, copier->survey.left_out > left_out);
        if (pair.present && asks_soundness) ledger_proof_take(&copier->proof, pair.present);
    }
    return read == LEDGER_READ_END ? judge_books(copier, job) : LEDGER_STEP_WAIT;
}

static enum ledger_step read_originals(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_pair pair;
    enum ledger_read read;
    if (!copier->survey.needs_originals) return LEDGER_STEP_NEXT;
    if (ledger_step_begins(copier)) {
        ledger_step_open_rows(copier, job);
        router_cursor_skip(&copier->cursor, job->claim.span.end);
        ledger_walk_begin(&copier->walk, &job->claim, &copier->cursor, (struct ledger_overlay){0});
    }
    while ((read = ledger_walk_next(&copier->walk, &pair)) == LEDGER_READ_ROW)
        ledger_survey_take_again(&copier->survey, &pair);
    return read == LEDGER_READ_END ? LEDGER_STEP_NEXT : LEDGER_STEP_WAIT;
}

/* The pause writes all terms, so they count as new. */
static void rehearse_pair(struct ledger_copier *copier, const struct ledger_pair *pair) {
    const struct ledger_fate fate = ledger_merge_take(&copier->merge, pair);
    if (fate.kind == LEDGER_FATE_WRITTEN)
        ledger_proof_take_unwritten(&copier->proof, pair->bytes, fate.value);
    if (fate.kind != LEDGER_FATE_KEPT) return;
    if (pair->key.row == LEDGER_ROW_TERMS)
        ledger_proof_take_unwritten(&copier->proof, pair->bytes, pair->present->value);
    else
        ledger_proof_take(&copier->proof, pair->present);
}

/* With an earlier moment, --leave-out would mean more: older changes of an account, or a pending
 * transfer and not only its void. */
static bool depends_on_moment(const struct ledger_survey *survey) {
    LEDGER_EACH(node, &survey->transfers) {
        const struct ledger_later *later = CONTAINER_OF(node, struct ledger_later, node);
        if (later->is_left_out && later->booking.is_in_source) return true;
    }
    LEDGER_EACH(node, &survey->accounts) {
        if (CONTAINER_OF(node, struct ledger_surveyed_account, node)->is_left_out) return true;
    }
    return false;
}

/* One flag consents to losses and to damage, so the refusal tells of both. */
static void object_to_repair(struct ledger_copier *copier, const struct ledger_job *job) {
    struct buf reasons = {0};
    if (is_source_proven(copier, job) && !depends_on_moment(&copier->survey))
        copier->link->report.earlier_moment = ledger_recall_earlier_moment(&copier->recall);
    ledger_recall_object(&copier->recall, &reasons);
    if (!is_source_proven(copier, job) && copier->survey.lacking_rows > 0)
        buf_printf(&reasons,
                   "The saved rows have some that it lacks, and the cluster no longer retains "
                   "their moment. Make sure that they were not saved from a copy of this cluster, "
                   "or restore the ledger's prefix from a backup. ");
    ledger_survey_object(&copier->survey, &reasons);
    if (copier->proof.is_unsound)
        buf_printf(&reasons,
                   "The books would be damaged afterwards (%s). Choose a moment at which they were "
                   "sound%s. ",
                   ledger_proof_finding(&copier->proof),
                   copier->link->config.left_out_count > 0
                       ? ", and leave out the postings and reversals of what is left out"
                       : "");
    else if (reasons.len > 0)
        buf_printf(&reasons, "The books would be sound afterwards. ");
    if (reasons.len > 0)
        buf_printf(&copier->refusal,
                   "the repair of the ledger %.*s needs consent. %sTo consent to all of this, give "
                   "--accept-damage",
                   LEDGER_SLICE(job->claim.ledger), buf_text(&reasons));
    buf_done(&reasons);
}

/* Checks the rows that WRITE would leave. */
static enum ledger_step rehearse(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_pair pair;
    if (ledger_step_begins(copier)) {
        ledger_survey_rebook(&copier->survey);
        ledger_survey_find_mistake(&copier->survey, job->is_committed, &copier->refusal);
        if (copier->refusal.len > 0) return ledger_step_give_up(copier, job);
        if (copier->link->config.accepts_damage) return LEDGER_STEP_NEXT;
        ledger_source_begin_walk(copier, job);
    }
    for (;;) {
        const enum ledger_read read = ledger_walk_next(&copier->walk, &pair);
        if (read == LEDGER_READ_WAIT) return LEDGER_STEP_WAIT;
        if (read == LEDGER_READ_ROW)
            rehearse_pair(copier, &pair);
        else if (ledger_proof_end(&copier->proof))
            break;
        else
            ledger_source_begin_walk(copier, job);
    }
    object_to_repair(copier, job);
    if (job->row[1].step == LEDGER_STEP_REPLAY) return LEDGER_STEP_NEXT; /* which refuses */
    return copier->refusal.len > 0 ? ledger_step_give_up(copier, job) : LEDGER_STEP_NEXT;
}

/* ---- changing ---- */

static enum ledger_step claim_to_repair(struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_marker marker = ledger_job_first_marker(job, LEDGER_MARKER_PREPARING);
    return ledger_job_claim(job, marker, false) ? LEDGER_STEP_NEXT : LEDGER_STEP_WAIT;
}

static enum ledger_step save(struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_copier_config *config = &copier->link->config;
    const bool is_saved =
        job->claim.found.kind == LEDGER_MARKER_GO_BACK && job->claim.found.source == job->checksum;
    const enum ledger_read saved =
        config->save && !is_saved ? config->save(config->ctx, &copier->refusal) : LEDGER_READ_END;
    if (saved == LEDGER_READ_FAILED) return ledger_step_give_up(copier, job);
    if (saved != LEDGER_READ_END) {
        copier->link->report.due_us = config->port.now_us(config->port.ctx);
        return LEDGER_STEP_WAIT;
    }
    ledger_survey_tell(&copier->survey);
    ledger_source_conclude(copier, job);
    return LEDGER_STEP_NEXT;
}

/* That of a restore of release 0.5.0 stays, since it tells the next run that the accounts may be of
 * any moment. */
static struct ledger_marker repair_marker(const struct ledger_copier_config *config,
                                          const struct ledger_job *job) {
    const bool goes_back = config->task == LEDGER_TASK_GO_BACK;
    if (job->claim.found.kind == LEDGER_MARKER_RESTORE) return job->claim.found;
    return (struct ledger_marker){goes_back ? LEDGER_MARKER_GO_BACK : LEDGER_MARKER_REPAIR,
                                  job->checksum, config->moment, ledger_job_was_paused(job)};
}

static enum ledger_step commit_repair(struct ledger_copier *copier, struct ledger_job *job) {
    if (!ledger_job_commit(job, repair_marker(&copier->link->config, job))) return LEDGER_STEP_WAIT;
    copier->link->report.rebooked += copier->survey.later_transfers + copier->survey.later_changes;
    copier->link->report.left_out += copier->survey.left_out;
    return LEDGER_STEP_NEXT;
}

/* A refusal between CLAIM and COMMIT opens the ledger as it was. */
const struct ledger_plan_row ledger_plan_repair[] = {
    {LEDGER_STEP_LOOK, ledger_step_look_for_source, LEDGER_TO(SURVEY) | LEDGER_TO(OVER)},
    {LEDGER_STEP_SURVEY, survey_books, LEDGER_TO(OVER)},
    {LEDGER_STEP_ORIGINALS, read_originals},
    {LEDGER_STEP_REHEARSE, rehearse},
    {LEDGER_STEP_REPLAY, ledger_step_replay},
    {LEDGER_STEP_LOOK_AGAIN, ledger_step_look_again},
    {LEDGER_STEP_CLAIM, claim_to_repair},
    {LEDGER_STEP_FENCE, ledger_step_fence},
    {LEDGER_STEP_SURVEY, survey_books, LEDGER_TO(OPEN)},
    {LEDGER_STEP_ORIGINALS, read_originals},
    {LEDGER_STEP_REHEARSE, rehearse, LEDGER_TO(OPEN)},
    {LEDGER_STEP_SAVE, save, LEDGER_TO(OPEN)},
    {LEDGER_STEP_COMMIT, commit_repair},
    {LEDGER_STEP_NEXT_DRAFT, ledger_step_next_draft},
    {LEDGER_STEP_WRITE, ledger_step_write},
    {LEDGER_STEP_CHECK, ledger_step_check_written},
    {LEDGER_STEP_OPEN, ledger_step_open, LEDGER_TO(OVER)},
    {LEDGER_STEP_OVER},
};
