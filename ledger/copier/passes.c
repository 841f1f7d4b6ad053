/* The steps that read the source. Each is one walk, and then a verdict. */
#include "ledger/copier/steps.h"

static void begin_walk(struct ledger_copier *copier, const struct ledger_job *job) {
    ledger_step_open_rows(copier, job);
    buf_clear(&copier->merge.counter);
    ledger_walk_begin(&copier->walk, &job->claim, &copier->cursor, copier->survey.overlay);
}

static void skip_present_rows(struct ledger_copier *copier, const struct ledger_job *job) {
    router_cursor_skip(&copier->cursor, job->claim.span.end);
}

/* After each walk. NULL: nothing is wrong. */
static const char *fault_of_source(const struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_walk *walk = &copier->walk;
    if (job->checksum == 0) job->checksum = walk->checksum;
    if (walk->checksum != job->checksum) return "has changed while it was read";
    if (walk->rows == 0 && copier->link->config.task == LEDGER_TASK_RESTORE)
        return "has no rows at that moment; choose another with --at";
    if (walk->rows == 0) return "has no rows at that moment; choose another";
    if (walk->newest_moment > job->claim.found_at) return "is ahead of this cluster's clock";
    return NULL;
}

static enum ledger_step refuse_source(struct ledger_copier *copier, struct ledger_job *job) {
    return ledger_step_refuse(copier, job, "the source of the ledger %.*s %s",
                              LEDGER_SLICE(job->claim.ledger), fault_of_source(copier, job));
}

static void prove_unwritten(struct ledger_copier *copier, struct slice key, struct slice value) {
    const struct range_row row = {.key = key, .value = value, .version = LEDGER_PROOF_UNWRITTEN};
    ledger_proof_take(&copier->proof, &row);
}

/* ---- a ledger without books ---- */

/* A load's rows come from the ledger's own rules, so the check of the stored rows will do. */
static bool checks_source(const struct ledger_copier *copier) {
    return copier->link->config.task != LEDGER_TASK_LOAD;
}

static enum ledger_step judge_new_copy(struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_copier_config *config = &copier->link->config;
    const struct slice ledger = job->claim.ledger;
    if (copier->walk.rows == 0 && !job->is_committed) return LEDGER_STEP_OVER;
    if (fault_of_source(copier, job)) return refuse_source(copier, job);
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
    (void)ledger_proof_end(&copier->proof); /* the verdict is enough */
    if (checks_source(copier) && copier->proof.is_unsound && !config->accepts_damage)
        return ledger_step_refuse(copier, job,
                                  "the ledger %.*s is damaged at the source (%s); choose a moment "
                                  "at which it was sound, or copy it as it is with --accept-damage",
                                  LEDGER_SLICE(ledger), ledger_proof_finding(&copier->proof));
    copier->continues |= job->is_committed;
    job->is_new_copy = true;
    return LEDGER_STEP_LOOK_AGAIN;
}

/* Checks the source, unless the ledger turns out to have books. */
enum ledger_step ledger_step_inspect(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_pair pair;
    enum ledger_read read;
    if (ledger_step_begins(copier)) {
        begin_walk(copier, job);
        copier->cursor.at = RANGE_AT_NOW;
        if (job->is_committed) skip_present_rows(copier, job);
    }
    while ((read = ledger_walk_next(&copier->walk, &pair)) == LEDGER_READ_ROW) {
        if (pair.present && !ledger_pair_is_refusal(&pair)) return LEDGER_STEP_SURVEY;
        if (pair.wanted && checks_source(copier))
            prove_unwritten(copier, pair.bytes, pair.wanted->value);
    }
    return read == LEDGER_READ_END ? judge_new_copy(copier, job) : job->step;
}

/* ---- a ledger with books ---- */

static enum ledger_step leave_unchanged(struct ledger_copier *copier,
                                        const struct ledger_job *job) {
    const struct ledger_copier_config *config = &copier->link->config;
    copier->link->report.unchanged++;
    copier->link->report.rows_kept += copier->walk.rows;
    if (!config->may_repair) copier->existing = job->claim.ledger;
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
              "export it, and then drop it"
            : "repair it with --missing-only, or choose another name with --into");
}

static enum ledger_step judge_books(struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_copier_config *config = &copier->link->config;
    struct ledger_survey *survey = &copier->survey;
    const bool goes_back = config->task == LEDGER_TASK_GO_BACK;
    if (fault_of_source(copier, job)) return refuse_source(copier, job);
    (void)ledger_proof_end(&copier->proof); /* the verdict is enough */
    const bool is_sound = !copier->proof.is_unsound;
    /* A copy that was stopped may have opened these books with the same consent. */
    const bool may_stay = is_sound || (config->accepts_damage && !config->may_repair);
    if (!goes_back && may_stay && config->left_out_count == 0 && survey->lacking_rows == 0 &&
        job->claim.version == 0 && job->claim.found.kind <= LEDGER_MARKER_PAUSED)
        return leave_unchanged(copier, job);
    if (!config->may_repair) return refuse_books(copier, job);
    survey->has_other_history =
        !goes_back && survey->later_transfers > 0 && survey->lacking_transfers > 0 &&
        (is_sound || survey->shared == 0) && !job->is_committed && survey->has_accounts;
    return survey->needs_originals ? LEDGER_STEP_ORIGINALS : LEDGER_STEP_REHEARSE;
}

enum ledger_step ledger_step_survey(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_pair pair;
    enum ledger_read read;
    if (ledger_step_begins(copier)) {
        ASSERT(!copier->survey.claim);
        copier->survey =
            (struct ledger_survey){&job->claim, job->claim.found.kind == LEDGER_MARKER_RESTORE};
        ledger_survey_begin(&copier->survey);
        begin_walk(copier, job);
    }
    while ((read = ledger_walk_next(&copier->walk, &pair)) == LEDGER_READ_ROW) {
        ledger_survey_take(&copier->survey, &pair);
        /* Going back does not ask whether the present books are sound. */
        if (pair.present && copier->link->config.task != LEDGER_TASK_GO_BACK)
            ledger_proof_take(&copier->proof, pair.present);
    }
    return read == LEDGER_READ_END ? judge_books(copier, job) : job->step;
}

enum ledger_step ledger_step_originals(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_pair pair;
    enum ledger_read read;
    if (ledger_step_begins(copier)) {
        ledger_step_open_rows(copier, job);
        skip_present_rows(copier, job);
        ledger_walk_begin(&copier->walk, &job->claim, &copier->cursor, (struct ledger_overlay){0});
    }
    while ((read = ledger_walk_next(&copier->walk, &pair)) == LEDGER_READ_ROW)
        ledger_survey_take_again(&copier->survey, &pair);
    return read == LEDGER_READ_END ? LEDGER_STEP_REHEARSE : job->step;
}

/* The pause writes all terms, so they count as new. */
static void rehearse_pair(struct ledger_copier *copier, const struct ledger_pair *pair) {
    const struct ledger_fate fate = ledger_merge_take(&copier->merge, pair);
    if (fate.kind == LEDGER_FATE_WRITTEN) prove_unwritten(copier, pair->bytes, fate.value);
    if (fate.kind != LEDGER_FATE_KEPT) return;
    if (pair->key.row == LEDGER_ROW_TERMS)
        prove_unwritten(copier, pair->bytes, pair->present->value);
    else
        ledger_proof_take(&copier->proof, pair->present);
}

/* One flag consents to losses and to damage, so the refusal tells of both. */
static void object_to_repair(struct ledger_copier *copier, const struct ledger_job *job) {
    struct buf reasons = {0};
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
enum ledger_step ledger_step_rehearse(struct ledger_copier *copier, struct ledger_job *job) {
    const enum ledger_step next =
        job->claim.version > 0 ? LEDGER_STEP_SAVE : LEDGER_STEP_LOOK_AGAIN;
    struct ledger_pair pair;
    if (ledger_step_begins(copier)) {
        ledger_survey_rebook(&copier->survey);
        ledger_survey_find_mistake(&copier->survey, job->is_committed, &copier->refusal);
        if (copier->refusal.len > 0) return ledger_step_give_up(copier, job);
        if (copier->link->config.accepts_damage) return next;
        begin_walk(copier, job);
    }
    for (;;) {
        const enum ledger_read read = ledger_walk_next(&copier->walk, &pair);
        if (read == LEDGER_READ_WAIT) return job->step;
        if (read == LEDGER_READ_ROW)
            rehearse_pair(copier, &pair);
        else if (ledger_proof_end(&copier->proof))
            break;
        else
            begin_walk(copier, job);
    }
    object_to_repair(copier, job);
    return copier->refusal.len > 0 ? ledger_step_give_up(copier, job) : next;
}

/* ---- writing ---- */

static void write_pair(struct ledger_copier *copier, struct ledger_claim *claim,
                       const struct ledger_pair *pair) {
    struct ledger_copier_report *report = &copier->link->report;
    const struct ledger_fate fate = ledger_merge_take(&copier->merge, pair);
    if (fate.kind == LEDGER_FATE_WRITTEN) {
        ledger_claim_add(claim,
                         (struct txn_op){TXN_OP_PUT, .key = pair->bytes, .value = fate.value});
        report->rows_written++;
    } else if (fate.kind == LEDGER_FATE_KEPT) {
        report->rows_kept++;
    } else if (pair->present) {
        ledger_claim_add(claim, (struct txn_op){TXN_OP_DELETE, .key = pair->bytes});
        report->rows_deleted++;
    }
}

enum ledger_step ledger_step_write(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_pair pair;
    enum ledger_read read = LEDGER_READ_WAIT;
    ASSERT(job->is_committed && job->is_new_copy == !copier->survey.claim);
    if (ledger_step_begins(copier)) begin_walk(copier, job);
    while (ledger_claim_make_room(&job->claim) && ledger_claim_renew(&job->claim) &&
           (read = ledger_walk_next(&copier->walk, &pair)) == LEDGER_READ_ROW)
        write_pair(copier, &job->claim, &pair);
    if (read != LEDGER_READ_END || !ledger_claim_flush(&job->claim)) return job->step;
    if (fault_of_source(copier, job)) return refuse_source(copier, job);
    if (copier->link->config.task >= LEDGER_TASK_RESTORE &&
        (job->is_new_copy || copier->survey.lacking_transfers > 0))
        ledger_link_note(
            copier->link,
            "the ledger %.*s gets its transfers up to that moment. Any later ones "
            "that have left no row here are lost, and a repeat would book them anew. "
            "Data that was redacted since may be back; redact those accounts once more",
            LEDGER_SLICE(job->claim.ledger));
    return LEDGER_STEP_CHECK;
}
