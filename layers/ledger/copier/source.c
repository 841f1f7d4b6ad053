/* The steps that copies and repairs share. Each pass over the source is a walk and a verdict. */
#include "layers/ledger/copier/steps.h"

void ledger_source_begin_walk(struct ledger_copier *copier, const struct ledger_job *job) {
    ledger_step_open_rows(copier, job);
    buf_clear(&copier->merge.counter);
    ledger_walk_begin(&copier->walk, &job->claim, &copier->cursor, copier->survey.overlay);
}

const char *ledger_source_fault(const struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_walk *walk = &copier->walk;
    if (job->checksum == 0) job->checksum = walk->checksum;
    if (walk->checksum != job->checksum) return "has changed while it was read";
    if (walk->rows == 0 && copier->link->config.task == LEDGER_TASK_RESTORE)
        return "has no rows at that moment; choose another with --at";
    if (walk->rows == 0) return "has no rows at that moment; choose another";
    if (walk->newest_moment > job->claim.found_at) return "is ahead of this cluster's clock";
    return NULL;
}

enum ledger_step ledger_source_refuse(struct ledger_copier *copier, struct ledger_job *job) {
    buf_printf(&copier->refusal, "the source of the ledger %.*s %s",
               LEDGER_SLICE(job->claim.ledger), ledger_source_fault(copier, job));
    if (copier->walk.rows == 0 && job->claim.traces.drop_count > 0) {
        buf_printf(&copier->refusal, ". It was dropped. ");
        ledger_drop_explain(&copier->refusal, &job->claim, &job->claim.traces);
    }
    return ledger_step_give_up(copier, job);
}

/* ---- judging ---- */

/* Only its own moment has all that a drop may have deleted so far. */
static bool bars_repairs(const struct ledger_copier_config *config,
                         const struct ledger_marker *found) {
    if (found->kind == LEDGER_MARKER_DROP)
        return found->moment == 0 || found->moment != config->moment;
    return found->kind == LEDGER_MARKER_DISCARD;
}

enum ledger_step ledger_step_look_for_source(struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_copier_config *config = &copier->link->config;
    const struct ledger_marker *found = &job->claim.found;
    const bool goes_back = config->task == LEDGER_TASK_GO_BACK;
    if (!ledger_job_look(job)) return LEDGER_STEP_WAIT;
    if (found->kind == LEDGER_MARKER_RESTORE || found->kind == LEDGER_MARKER_REPAIR)
        copier->link->report.begun_moment = found->moment;
    if (ledger_marker_is_of_new_copy(found))
        return goes_back ? ledger_step_refuse_marker(copier, job) : LEDGER_STEP_INSPECT;
    if (config->task == LEDGER_TASK_LOAD && ledger_marker_is_dropped(found))
        return ledger_step_refuse_marker(copier, job);
    if (job->earlier == LEDGER_EARLIER_WRITTEN) return LEDGER_STEP_OVER;
    if (ledger_marker_leaves_whole(found->kind))
        return goes_back ? LEDGER_STEP_SURVEY : LEDGER_STEP_INSPECT;
    if (bars_repairs(config, found) || !config->may_repair)
        return ledger_step_refuse_marker(copier, job);
    return LEDGER_STEP_SURVEY;
}

/* Whether a raw deletion may have taken later transfers that the search could not see. A drop is
 * judged by its trace, and the operator has consented to what a recovery loses. A run that was
 * stopped has been judged before its first change. */
static bool may_hide_loss(const struct ledger_copier *copier, const struct ledger_job *job) {
    const struct ledger_vanished *vanished = &copier->vanished;
    const struct ledger_claim *claim = &job->claim;
    if (job->is_committed || claim->found.is_torn) return false;
    if (job->plan == ledger_plan_repair)
        return vanished->has_gap && copier->survey.lacking_transfers > 0 &&
               !copier->recall.is_source_dropped;
    if (copier->link->config.task == LEDGER_TASK_LOAD) return false;
    if (!claim->has_entry || claim->traces.drop_count > 0) return false;
    /* The name has had accounts. Books from before its drop are not the past of later ones. */
    if (claim->traces.vacated > 0)
        return !vanished->is_searched && copier->recall.newest_moment > claim->traces.vacated;
    return !vanished->is_searched || !vanished->has_deletions;
}

static void explain_loss(const struct ledger_copier *copier, struct buf *out) {
    if (copier->vanished.count > 0) {
        ledger_vanished_explain(&copier->vanished, out);
        return;
    }
    buf_printf(out,
               "Rows of it were deleted, and its history since the source's moment is not known. "
               "If it had later transfers, their ids could pay again. Choose the last moment "
               "before the deletion, with 'ledger go-back' or a continuous backup. ");
}

static void object_to_moment(struct ledger_copier *copier, const struct ledger_job *job) {
    struct buf text = {0};
    buf_printf(&text, "ledger %.*s: ", LEDGER_SLICE(job->claim.ledger));
    if (copier->link->config.accepts_damage) {
        buf_printf(&text, "--accept-damage consents to this. ");
        explain_loss(copier, &text);
        ledger_link_note(copier->link, "%.*s", (int)text.len - 1, buf_text(&text));
    } else {
        explain_loss(copier, &text);
        if (copier->refusal.len > 0)
            buf_printf(&text, "Also, %s", buf_text(&copier->refusal));
        else
            buf_printf(&text, "Only if such transfers shall stay lost, give --accept-damage");
        buf_assign(&copier->refusal, slice_from_buf(&text));
        copier->link->report.earlier_moment = 0;
    }
    buf_done(&text);
}

enum ledger_step ledger_step_replay(struct ledger_copier *copier, struct ledger_job *job) {
    if (ledger_step_begins(copier))
        ledger_vanished_begin(&copier->vanished, &job->claim, &copier->survey);
    if (!ledger_vanished_poll(&copier->vanished)) return LEDGER_STEP_WAIT;
    if (copier->vanished.count > 0 || may_hide_loss(copier, job)) object_to_moment(copier, job);
    /* The history does not tell what a recovery has lost, or which drop a consent gives up. */
    job->loses_nothing = copier->vanished.is_searched && !job->claim.found.is_torn &&
                         !copier->link->config.accepts_damage;
    ledger_vanished_done(&copier->vanished);
    return copier->refusal.len > 0 ? ledger_step_give_up(copier, job) : LEDGER_STEP_NEXT;
}

void ledger_source_conclude(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_traces *committed = ledger_job_copy_traces(copier, job);
    struct ledger_traces *opened = ledger_job_copy_traces(copier, job);
    struct buf reasons = {0};
    ledger_recall_conclude(&copier->recall, &copier->arena, committed, opened);
    job->committed_traces = committed;
    job->opened_traces = opened;
    job->claim.regains_tear = ledger_recall_undoes_torn_drop(&copier->recall);
    ledger_recall_object(&copier->recall, &reasons);
    ASSERT(reasons.len == 0 || copier->link->config.accepts_damage);
    if (reasons.len > 0)
        ledger_link_note(copier->link, "ledger %.*s: --accept-damage consents to this. %.*s",
                         LEDGER_SLICE(job->claim.ledger), (int)reasons.len - 1, buf_text(&reasons));
    buf_done(&reasons);
    ledger_recall_tell_of_drop(&job->claim, opened);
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
    const bool is_new_copy = job->plan == ledger_plan_copy;
    ASSERT(is_new_copy == !copier->survey.claim);
    if (ledger_step_begins(copier)) ledger_source_begin_walk(copier, job);
    while (ledger_claim_make_room(&job->claim) &&
           (read = ledger_walk_next(&copier->walk, &pair)) == LEDGER_READ_ROW)
        write_pair(copier, &job->claim, &pair);
    if (read != LEDGER_READ_END || !ledger_claim_flush(&job->claim)) return LEDGER_STEP_WAIT;
    if (ledger_source_fault(copier, job)) return ledger_source_refuse(copier, job);
    if (copier->link->config.task >= LEDGER_TASK_RESTORE &&
        (is_new_copy || copier->survey.lacking_transfers > 0))
        ledger_link_note(
            copier->link,
            "the ledger %.*s gets its transfers up to that moment. %sData that was redacted since "
            "may be back; redact those accounts once more",
            LEDGER_SLICE(job->claim.ledger),
            job->loses_nothing ? ""
                               : "Any later ones that have left no row here are lost, and a repeat "
                                 "would book them anew. ");
    return LEDGER_STEP_NEXT;
}

enum ledger_step ledger_step_check_written(struct ledger_copier *copier, struct ledger_job *job) {
    return ledger_step_check(copier, job,
                             "something else has written to it meanwhile, so run it again");
}
