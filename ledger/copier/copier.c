/* Takes each ledger through the steps of each stage (steps.h). */
#include "ledger/copier/copier.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "ledger/copier/steps.h"

static ledger_copier_step_fn *const steps[LEDGER_STEP_OVER] = {
    [LEDGER_STEP_LOOK] = ledger_step_look,
    [LEDGER_STEP_PROBE] = ledger_step_probe,
    [LEDGER_STEP_INSPECT] = ledger_step_inspect,
    [LEDGER_STEP_SURVEY] = ledger_step_survey,
    [LEDGER_STEP_ORIGINALS] = ledger_step_originals,
    [LEDGER_STEP_REHEARSE] = ledger_step_rehearse,
    [LEDGER_STEP_CONFIRM] = ledger_step_confirm,
    [LEDGER_STEP_LOOK_AGAIN] = ledger_step_look_again,
    [LEDGER_STEP_PROBE_AGAIN] = ledger_step_probe_again,
    [LEDGER_STEP_CLAIM] = ledger_step_claim,
    [LEDGER_STEP_FENCE] = ledger_step_fence,
    [LEDGER_STEP_ERASE] = ledger_step_erase,
    [LEDGER_STEP_FIND_DRAFTS] = ledger_step_find_drafts,
    [LEDGER_STEP_STAMP_DRAFTS] = ledger_step_stamp_drafts,
    [LEDGER_STEP_ERASE_DRAFTS] = ledger_step_erase_drafts,
    [LEDGER_STEP_ERASE_TERMS] = ledger_step_erase_terms,
    [LEDGER_STEP_SAVE] = ledger_step_save,
    [LEDGER_STEP_COMMIT] = ledger_step_commit,
    [LEDGER_STEP_WRITE] = ledger_step_write,
    [LEDGER_STEP_CHECK] = ledger_step_check,
    [LEDGER_STEP_OPEN] = ledger_step_open,
};

struct ledger_copier *ledger_copier_new(const struct ledger_copier_config *config) {
    struct ledger_copier *copier = MEMORY_NEW(struct ledger_copier);
    copier->link = ledger_link_new(config);
    copier->merge.survey = &copier->survey;
    copier->proof.seed = config->entropy[0];
    return copier;
}

void ledger_copier_free(struct ledger_copier *copier) {
    if (!copier) return;
    for (size_t i = 0; i < copier->count; i++)
        ledger_claim_done(&copier->jobs[i].claim);
    ledger_link_free(copier->link);
    router_cursor_done(&copier->cursor);
    ledger_walk_done(&copier->walk);
    ledger_proof_clear(&copier->proof);
    ledger_survey_done(&copier->survey);
    ledger_drafts_done(&copier->drafts);
    buf_done(&copier->merge.counter);
    buf_done(&copier->refusal);
    arena_done(&copier->arena);
    memory_free(copier->jobs);
    memory_free(copier);
}

void ledger_copier_add(struct ledger_copier *copier, struct slice ledger,
                       enum ledger_earlier earlier) {
    struct arena *arena = &copier->arena;
    ASSERT(ledger_name_is_valid(ledger) && copier->link->report.answers == 0);
    MEMORY_RESERVE(copier->jobs, copier->cap, copier->count + 1);
    copier->jobs[copier->count++] =
        (struct ledger_job){.claim = {copier->link, arena_copy(arena, ledger),
                                      ledger_span_of(arena, ledger_prefix(arena, ledger))},
                            .earlier = earlier};
}

static bool has_passed(const struct ledger_job *job, unsigned stage) {
    if (job->step == LEDGER_STEP_LOOK_AGAIN) return stage == LEDGER_STAGE_JUDGE;
    if (job->step == LEDGER_STEP_OPEN)
        return stage < (job->is_new_copy ? LEDGER_STAGE_OPEN : LEDGER_STAGE_WRITE);
    return job->step == LEDGER_STEP_OVER;
}

/* True: the job has passed the present stage. */
static bool advance(struct ledger_copier *copier, struct ledger_job *job) {
    copier->proof.ledger = job->claim.ledger;
    while (!has_passed(job, copier->stage)) {
        const enum ledger_step next = steps[job->step](copier, job);
        ASSERT(copier->stage > LEDGER_STAGE_JUDGE || !copier->link->report.has_begun);
        if (next == job->step || copier->link->report.error) return false;
        ASSERT(router_pager_is_idle(&copier->link->pager));
        job->step = next;
        copier->is_step_begun = false;
        ledger_proof_clear(&copier->proof);
    }
    ledger_survey_done(&copier->survey);
    ledger_claim_done(&job->claim);
    return true;
}

/* A run that was stopped while it opened its ledgers has left some of them finished. */
static void end_judging(struct ledger_copier *copier) {
    if (copier->existing.len == 0 || copier->continues) return;
    buf_printf(&copier->refusal,
               "the ledger %.*s is here already, so its prefix is not empty. It has all "
               "the source's accounts and transfers, so there is nothing to do for it",
               LEDGER_SLICE(copier->existing));
    ledger_link_fail(copier->link, slice_from_buf(&copier->refusal));
}

bool ledger_copier_poll(struct ledger_copier *copier, enum ledger_stage stage) {
    struct ledger_copier_report *report = &copier->link->report;
    report->due_us = UINT64_MAX;
    while (!report->error && copier->stage <= stage) {
        for (; copier->current < copier->count; copier->current++) {
            if (advance(copier, &copier->jobs[copier->current])) continue;
            report->due_us = min_u64(report->due_us, router_pager_retry_us(&copier->link->pager));
            return false;
        }
        if (copier->stage == LEDGER_STAGE_JUDGE) end_judging(copier);
        copier->current = 0;
        copier->stage++;
    }
    return !report->error;
}

const struct ledger_copier_report *ledger_copier_report(const struct ledger_copier *copier) {
    return &copier->link->report;
}
