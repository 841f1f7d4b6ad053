/* The steps that need no source. */
#include "ledger/copier/steps.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/numbers.h"

#define REFUSAL_BYTES_MAX 2048U
#define FENCE_PAGE_ROWS 256U /* so many entries of one account are read in vain, at most */

static enum ledger_task task_of(const struct ledger_copier *copier) {
    return copier->link->config.task;
}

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

static void open_accounts(struct ledger_copier *copier, const struct ledger_job *job,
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

static enum ledger_step judge_for_source(struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_copier_config *config = &copier->link->config;
    const struct ledger_marker *found = &job->claim.found;
    const bool goes_back = config->task == LEDGER_TASK_GO_BACK;
    if (found->kind == LEDGER_MARKER_RESTORE || found->kind == LEDGER_MARKER_REPAIR)
        copier->link->report.begun_moment = found->moment;
    if (ledger_marker_is_of_new_copy(found))
        return goes_back ? ledger_step_refuse_marker(copier, job) : LEDGER_STEP_INSPECT;
    if (job->earlier == LEDGER_EARLIER_WRITTEN) return LEDGER_STEP_OVER;
    if (ledger_marker_leaves_whole(found->kind))
        return goes_back ? LEDGER_STEP_SURVEY : LEDGER_STEP_INSPECT;
    if (found->kind == LEDGER_MARKER_DROP || found->kind == LEDGER_MARKER_DISCARD ||
        !config->may_repair)
        return ledger_step_refuse_marker(copier, job);
    return LEDGER_STEP_SURVEY;
}

/* A discard has no fence, so it cannot finish a pause. */
static enum ledger_step judge_for_discard(struct ledger_copier *copier,
                                          const struct ledger_job *job) {
    const enum ledger_marker_kind found = job->claim.found.kind;
    if (found == LEDGER_MARKER_LOAD && copier->link->config.account_count == 0)
        return LEDGER_STEP_FIND_DRAFTS;
    if (found == LEDGER_MARKER_PAUSING || (job->is_committed && found != LEDGER_MARKER_DISCARD))
        return ledger_step_refuse_marker(copier, job);
    return LEDGER_STEP_FIND_DRAFTS;
}

enum ledger_step ledger_step_look(struct ledger_copier *copier, struct ledger_job *job) {
    const enum ledger_task task = task_of(copier);
    if (!ledger_claim_look(&job->claim)) return job->step;
    const enum ledger_marker_kind found = job->claim.found.kind;
    job->judged_version = job->claim.found_version;
    job->is_committed = !ledger_marker_leaves_whole(found);
    if (task >= LEDGER_TASK_IMPORT) return judge_for_source(copier, job);
    if (task == LEDGER_TASK_DISCARD) return judge_for_discard(copier, job);
    if (found == LEDGER_MARKER_NONE) return LEDGER_STEP_PROBE;
    if (task == LEDGER_TASK_RESUME && (!job->is_committed || found == LEDGER_MARKER_UNKNOWN))
        return copier->link->config.accepts_damage ? LEDGER_STEP_OPEN : LEDGER_STEP_CHECK;
    if (task == LEDGER_TASK_DROP || !job->is_committed) return LEDGER_STEP_LOOK_AGAIN;
    return ledger_step_refuse_marker(copier, job);
}

enum ledger_step ledger_step_probe(struct ledger_copier *copier, struct ledger_job *job) {
    const struct range_row *row;
    if (ledger_step_begins(copier))
        router_cursor_open(&copier->cursor, job->claim.span.start, job->claim.span.end,
                           RANGE_AT_NOW, 1);
    if (!router_cursor_peek(&copier->cursor, &copier->link->pager, &row)) return job->step;
    if (copier->link->config.may_be_empty) return LEDGER_STEP_LOOK_AGAIN;
    if (!row && task_of(copier) != LEDGER_TASK_DROP)
        return ledger_step_refuse(
            copier, job, "there is no ledger %.*s%s", LEDGER_SLICE(job->claim.ledger),
            task_of(copier) == LEDGER_TASK_PAUSE
                ? "; if it was deleted, keep programs from beginning it anew with --deleted"
                : "");
    if (!row || task_of(copier) == LEDGER_TASK_RESUME) return LEDGER_STEP_CONFIRM;
    return LEDGER_STEP_LOOK_AGAIN;
}

enum ledger_step ledger_step_confirm(struct ledger_copier *copier, struct ledger_job *job) {
    if (!ledger_claim_confirm_open(&job->claim)) return job->step;
    copier->link->report.unchanged++;
    return LEDGER_STEP_OVER;
}

/* ---- pausing ---- */

/* The first look may be too old for the claim's guard. */
enum ledger_step ledger_step_look_again(struct ledger_copier *copier, struct ledger_job *job) {
    if (!ledger_claim_look(&job->claim)) return job->step;
    if (job->claim.found_version != job->judged_version)
        return ledger_step_refuse_as_changed(copier, job);
    return job->is_new_copy && !job->is_committed ? LEDGER_STEP_PROBE_AGAIN : LEDGER_STEP_CLAIM;
}

enum ledger_step ledger_step_probe_again(struct ledger_copier *copier, struct ledger_job *job) {
    const struct range_row *row;
    if (ledger_step_begins(copier)) open_accounts(copier, job, 1);
    if (!router_cursor_peek(&copier->cursor, &copier->link->pager, &row)) return job->step;
    return row ? ledger_step_refuse_as_changed(copier, job) : LEDGER_STEP_CLAIM;
}

static bool was_paused(const struct ledger_job *job) {
    const struct ledger_marker *found = &job->claim.found;
    return found->stays_paused || found->kind == LEDGER_MARKER_PAUSING ||
           found->kind == LEDGER_MARKER_PAUSED;
}

/* The marker under which the source's rows are written. That of a restore of release 0.5.0 stays,
 * since it tells the next run that the accounts may be of any moment. */
static struct ledger_marker working_marker(const struct ledger_copier *copier,
                                           const struct ledger_job *job) {
    struct ledger_marker marker = {LEDGER_MARKER_REPAIR, job->checksum, copier->link->config.moment,
                                   was_paused(job)};
    if (task_of(copier) == LEDGER_TASK_DROP)
        return job->claim.found.kind == LEDGER_MARKER_DROP
                   ? job->claim.found
                   : (struct ledger_marker){LEDGER_MARKER_DROP, .moment = job->fenced_at};
    if (task_of(copier) == LEDGER_TASK_DISCARD)
        return (struct ledger_marker){LEDGER_MARKER_DISCARD, job->claim.stamp,
                                      .stays_paused = marker.stays_paused};
    if (job->claim.found.kind == LEDGER_MARKER_RESTORE) return job->claim.found;
    if (task_of(copier) == LEDGER_TASK_GO_BACK) marker.kind = LEDGER_MARKER_GO_BACK;
    if (job->is_new_copy)
        marker.kind =
            task_of(copier) == LEDGER_TASK_IMPORT ? LEDGER_MARKER_IMPORT : LEDGER_MARKER_RESTORE;
    if (task_of(copier) == LEDGER_TASK_LOAD) marker.kind = LEDGER_MARKER_LOAD;
    return marker;
}

static bool discards_load(const struct ledger_copier *copier, const struct ledger_job *job) {
    return task_of(copier) == LEDGER_TASK_DISCARD && job->claim.found.kind == LEDGER_MARKER_LOAD;
}

static struct ledger_marker first_marker(const struct ledger_copier *copier,
                                         const struct ledger_job *job) {
    const bool drops = task_of(copier) == LEDGER_TASK_DROP;
    if (job->is_new_copy || discards_load(copier, job) || (drops && job->is_committed))
        return working_marker(copier, job);
    if (job->is_committed || was_paused(job)) return job->claim.found;
    const bool pauses = drops || task_of(copier) == LEDGER_TASK_PAUSE;
    return (struct ledger_marker){pauses ? LEDGER_MARKER_PAUSING : LEDGER_MARKER_PREPARING};
}

enum ledger_step ledger_step_claim(struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_marker marker = first_marker(copier, job);
    if (!ledger_claim_take(&job->claim, marker, job->is_new_copy && !job->is_committed))
        return job->step;
    job->is_committed = !ledger_marker_leaves_whole(marker.kind);
    if (task_of(copier) == LEDGER_TASK_PAUSE && marker.kind == LEDGER_MARKER_PAUSED) {
        copier->link->report.unchanged++;
        return LEDGER_STEP_OVER;
    }
    if (discards_load(copier, job)) return LEDGER_STEP_FIND_DRAFTS;
    if (task_of(copier) == LEDGER_TASK_DISCARD)
        return job->is_committed ? LEDGER_STEP_ERASE_DRAFTS : LEDGER_STEP_STAMP_DRAFTS;
    return job->is_new_copy ? LEDGER_STEP_WRITE : LEDGER_STEP_FENCE;
}

enum ledger_step ledger_step_fence(struct ledger_copier *copier, struct ledger_job *job) {
    if (ledger_step_begins(copier)) open_accounts(copier, job, FENCE_PAGE_ROWS);
    if (!ledger_claim_fence(&job->claim, &copier->cursor)) return job->step;
    const uint64_t last_write = copier->link->pager.outcome.commit_ts;
    if (last_write > job->claim.version) job->fenced_at = last_write;
    if (task_of(copier) == LEDGER_TASK_PAUSE) return LEDGER_STEP_OPEN;
    if (task_of(copier) != LEDGER_TASK_DROP) return LEDGER_STEP_SURVEY;
    return job->is_committed ? LEDGER_STEP_ERASE : LEDGER_STEP_COMMIT;
}

/* ---- while it is paused ---- */

enum ledger_step ledger_step_erase(struct ledger_copier *copier, struct ledger_job *job) {
    ASSERT(job->is_committed);
    if (ledger_step_begins(copier)) {
        const uint64_t moment = job->claim.written.moment;
        if (moment > 0)
            ledger_link_note(copier->link, "the version before the deletion is %" PRIu64, moment);
        ledger_step_open_rows(copier, job);
    }
    return ledger_claim_erase(&job->claim, &copier->cursor) ? LEDGER_STEP_OPEN : job->step;
}

enum ledger_step ledger_step_save(struct ledger_copier *copier, struct ledger_job *job) {
    const struct ledger_copier_config *config = &copier->link->config;
    const bool is_saved =
        job->claim.found.kind == LEDGER_MARKER_GO_BACK && job->claim.found.source == job->checksum;
    if (config->save && !is_saved && !config->save(config->ctx, &copier->refusal))
        return ledger_step_give_up(copier, job);
    ledger_survey_tell(&copier->survey);
    return LEDGER_STEP_COMMIT;
}

enum ledger_step ledger_step_commit(struct ledger_copier *copier, struct ledger_job *job) {
    if (!ledger_claim_change(&job->claim, working_marker(copier, job))) return job->step;
    job->is_committed = true;
    if (task_of(copier) == LEDGER_TASK_DISCARD) return LEDGER_STEP_ERASE_DRAFTS;
    if (task_of(copier) == LEDGER_TASK_DROP) return LEDGER_STEP_ERASE;
    copier->link->report.rebooked += copier->survey.later_transfers + copier->survey.later_changes;
    copier->link->report.left_out += copier->survey.left_out;
    return LEDGER_STEP_WRITE;
}

/* ---- opening ---- */

void ledger_step_tell_damage(struct ledger_copier *copier, const struct ledger_job *job) {
    const struct slice ledger = job->claim.ledger;
    ledger_link_note(
        copier->link, "the ledger %.*s is damaged (%s); `flotilla ledger check %.*s` tells more",
        LEDGER_SLICE(ledger), ledger_proof_finding(&copier->proof), LEDGER_SLICE(ledger));
}

static enum ledger_step judge_damage(struct ledger_copier *copier, const struct ledger_job *job) {
    const struct slice ledger = job->claim.ledger;
    const char *finding = ledger_proof_finding(&copier->proof);
    if (copier->link->config.accepts_damage) {
        ledger_step_tell_damage(copier, job);
        return LEDGER_STEP_OPEN;
    }
    if (task_of(copier) == LEDGER_TASK_RESUME && !copier->proof.check)
        return ledger_step_refuse(
            copier, job,
            "the ledger %.*s has no accounts, and stays paused. If it was deleted, repair it with "
            "go-back or a restore. If the name was mistyped, 'ledger drop' removes the pause",
            LEDGER_SLICE(ledger));
    return ledger_step_refuse(
        copier, job, "the ledger %.*s is damaged (%s), and stays paused; %s", LEDGER_SLICE(ledger),
        finding,
        task_of(copier) == LEDGER_TASK_RESUME
            ? "repair it with go-back or a restore, or open it as it is with --accept-damage"
            : "something else has written to it meanwhile, so run it again");
}

enum ledger_step ledger_step_check(struct ledger_copier *copier, struct ledger_job *job) {
    const struct range_row *row;
    if (ledger_step_begins(copier)) ledger_step_open_rows(copier, job);
    while (ledger_claim_renew(&job->claim) &&
           router_cursor_peek(&copier->cursor, &copier->link->pager, &row)) {
        if (!row) {
            (void)ledger_proof_end(&copier->proof); /* the verdict is enough */
            return copier->proof.is_unsound ? judge_damage(copier, job) : LEDGER_STEP_OPEN;
        }
        ledger_proof_take(&copier->proof, row);
        copier->cursor.taken++;
        copier->link->report.rows_checked++;
    }
    return job->step;
}

/* It ends this run's claim. An operator's pause outlasts a discard, a copy or a repair. */
enum ledger_step ledger_step_open(struct ledger_copier *copier, struct ledger_job *job) {
    const enum ledger_task task = task_of(copier);
    const bool stays_paused = task >= LEDGER_TASK_DISCARD && was_paused(job);
    struct ledger_marker marker = {LEDGER_MARKER_NONE};
    if (task == LEDGER_TASK_PAUSE || stays_paused) marker.kind = LEDGER_MARKER_PAUSED;
    if (task == LEDGER_TASK_RESUME) job->claim.version = job->judged_version;
    if (!ledger_claim_change(&job->claim, marker)) return job->step;
    if (stays_paused)
        ledger_link_note(copier->link,
                         "the ledger %.*s stays paused; `flotilla ledger resume %.*s` opens it",
                         LEDGER_SLICE(job->claim.ledger), LEDGER_SLICE(job->claim.ledger));
    if (copier->refusal.len > 0) ledger_link_fail(copier->link, slice_from_buf(&copier->refusal));
    return LEDGER_STEP_OVER;
}
