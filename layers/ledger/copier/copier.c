/* Takes each ledger through its plan (steps.h), stage by stage. */
#include "layers/ledger/copier/copier.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/ledger/copier/steps.h"

/* A copy goes on as a repair if it finds books. */
static const struct ledger_plan_row *const plans[] = {
    [LEDGER_TASK_PAUSE] = ledger_plan_pause,  [LEDGER_TASK_RESUME] = ledger_plan_resume,
    [LEDGER_TASK_DROP] = ledger_plan_drop,    [LEDGER_TASK_DISCARD] = ledger_plan_discard,
    [LEDGER_TASK_IMPORT] = ledger_plan_copy,  [LEDGER_TASK_LOAD] = ledger_plan_copy,
    [LEDGER_TASK_RESTORE] = ledger_plan_copy, [LEDGER_TASK_GO_BACK] = ledger_plan_repair,
};

struct ledger_copier *ledger_copier_new(const struct ledger_copier_config *config) {
    struct ledger_copier *copier = MEMORY_NEW(struct ledger_copier);
    copier->link = ledger_link_new(config);
    copier->renewal_us = UINT64_MAX;
    copier->merge.survey = &copier->survey;
    copier->proof.seed = config->entropy[0];
    return copier;
}

void ledger_copier_free(struct ledger_copier *copier) {
    if (!copier) return;
    for (size_t i = 0; i < copier->count; i++) {
        ledger_claim_done(&copier->jobs[i].claim);
        ledger_claim_free_traces(&copier->jobs[i].claim);
    }
    ledger_recall_done(&copier->recall);
    ledger_vanished_done(&copier->vanished);
    ledger_link_free(copier->link);
    router_cursor_done(&copier->cursor);
    ledger_walk_done(&copier->walk);
    ledger_proof_clear(&copier->proof);
    ledger_survey_done(&copier->survey);
    ledger_drafts_done(&copier->drafts);
    arena_done(&copier->imports.arena);
    buf_done(&copier->merge.counter);
    buf_done(&copier->refusal);
    arena_done(&copier->arena);
    memory_free(copier->jobs);
    memory_free(copier);
}

void ledger_copier_add(struct ledger_copier *copier, struct slice ledger,
                       enum ledger_earlier earlier) {
    struct arena *arena = &copier->arena;
    const struct ledger_plan_row *plan = plans[copier->link->config.task];
    ASSERT(ledger_name_is_valid(ledger) && copier->link->report.answers == 0);
    MEMORY_RESERVE(copier->jobs, copier->cap, copier->count + 1);
    copier->jobs[copier->count++] =
        (struct ledger_job){.claim = {copier->link, arena_copy(arena, ledger),
                                      ledger_span_of(arena, ledger_prefix(arena, ledger))},
                            .earlier = earlier,
                            .plan = plan,
                            .row = plan};
}

static bool has_passed(const struct ledger_job *job, unsigned stage) {
    const enum ledger_step step = job->row->step;
    if (step == LEDGER_STEP_LOOK_AGAIN) return stage == LEDGER_STAGE_JUDGE;
    if (step == LEDGER_STEP_OPEN)
        return stage < (job->plan == ledger_plan_copy ? LEDGER_STAGE_OPEN : LEDGER_STAGE_WRITE);
    return step == LEDGER_STEP_OVER;
}

static void take_exit(struct ledger_job *job, enum ledger_step step) {
    ASSERT(job->row->exits & (1U << step));
    if (job->plan == ledger_plan_copy && step == LEDGER_STEP_SURVEY)
        job->plan = job->row = ledger_plan_repair;
    do {
        ASSERT(job->row->step != LEDGER_STEP_OVER);
        job->row++;
    } while (job->row->step != step);
}

static void move_on(struct ledger_job *job, enum ledger_step next) {
    if (next == LEDGER_STEP_NEXT)
        job->row++;
    else
        take_exit(job, next);
    const enum ledger_step step = job->row->step;
    if (step >= LEDGER_STEP_FENCE && step <= LEDGER_STEP_WRITE)
        ASSERT_CMP(job->claim.version, >, 0); /* invariant 2 */
    if (step >= LEDGER_STEP_ERASE && step <= LEDGER_STEP_WRITE)
        ASSERT(!ledger_marker_leaves_whole(job->claim.written.kind)); /* invariant 4 */
}

/* True: the job has passed the present stage. */
static bool advance(struct ledger_copier *copier, struct ledger_job *job) {
    copier->proof.ledger = job->claim.ledger;
    while (!has_passed(job, copier->stage)) {
        const enum ledger_step next = job->row->poll(copier, job);
        ASSERT(copier->stage > LEDGER_STAGE_JUDGE || !copier->link->report.has_begun);
        if (next == LEDGER_STEP_WAIT || copier->link->report.error) return false;
        ASSERT(router_pager_is_idle(&copier->link->pager));
        move_on(job, next);
        copier->is_step_begun = false;
        ledger_proof_clear(&copier->proof);
    }
    ledger_survey_done(&copier->survey);
    ledger_claim_done(&job->claim);
    return true;
}

/* A run that was stopped while it opened its ledgers has left some of them finished. */
static void end_judging(struct ledger_copier *copier) {
    const struct ledger_claim *existing = copier->existing;
    if (!existing || copier->continues) return;
    buf_printf(&copier->refusal,
               "the ledger %.*s is here already, so its prefix is not empty. It has all "
               "the source's accounts and transfers, ",
               LEDGER_SLICE(existing->ledger));
    if (existing->traces.drop_count == 0) {
        buf_printf(&copier->refusal, "so there is nothing to do for it");
    } else {
        buf_printf(&copier->refusal, "but it was dropped earlier, so old ids could pay again. ");
        ledger_drop_explain(&copier->refusal, existing, &existing->traces);
    }
    ledger_link_fail(copier->link, slice_from_buf(&copier->refusal));
}

static bool run_stages(struct ledger_copier *copier, enum ledger_stage stage) {
    while (!copier->link->report.error && copier->stage <= stage) {
        for (; copier->current < copier->count; copier->current++) {
            struct ledger_job *job = &copier->jobs[copier->current];
            const bool has_advanced = advance(copier, job);
            copier->renewal_us = min_u64(copier->renewal_us, ledger_claim_renewal_us(&job->claim));
            if (!has_advanced) return false;
        }
        if (copier->stage == LEDGER_STAGE_JUDGE) end_judging(copier);
        copier->current = 0;
        copier->stage++;
    }
    return !copier->link->report.error;
}

/* ---- renewals ---- */

/* The job whose renewal is most overdue, or NULL. New copies keep theirs while others are made. */
static const struct ledger_job *find_due_job(struct ledger_copier *copier, uint64_t now_us) {
    const struct ledger_job *first = NULL;
    if (now_us < copier->renewal_us) return NULL;
    copier->renewal_us = UINT64_MAX;
    for (size_t i = 0; i < copier->count; i++) {
        const uint64_t due_us = ledger_claim_renewal_us(&copier->jobs[i].claim);
        if (due_us >= copier->renewal_us) continue;
        copier->renewal_us = due_us;
        first = &copier->jobs[i];
    }
    return now_us < copier->renewal_us ? NULL : first;
}

/* One at a time, thousands of markers would grow old. Those that are nearly due come along. */
static void choose_renewals(struct ledger_copier *copier, uint64_t now_us) {
    const struct ledger_job *first = find_due_job(copier, now_us);
    if (!first) return;
    const size_t start = (size_t)(first - copier->jobs);
    for (size_t i = 0; i < copier->count && copier->renewing_count < LEDGER_RENEWALS_MAX; i++) {
        struct ledger_claim *claim = &copier->jobs[(start + i) % copier->count].claim;
        if (ledger_claim_renewal_us(claim) <= now_us + LEDGER_MARKER_RENEWAL_US / 2)
            copier->renewing[copier->renewing_count++] = claim;
    }
}

static bool may_renew(const struct ledger_link *link) {
    return router_pager_is_idle(&link->pager) && !link->has_open_write;
}

/* A step sends its next request as soon as it has taken an answer. This leaves a gap there. */
static bool run_without_sending(struct ledger_copier *copier, enum ledger_stage stage) {
    struct router_pager *pager = &copier->link->pager;
    const uint64_t due_us = pager->due_us;
    pager->due_us = UINT64_MAX;
    const bool is_done = run_stages(copier, stage);
    pager->due_us = due_us;
    return is_done;
}

/* Renewals take turns with the steps' requests, so that neither starves. */
static bool run(struct ledger_copier *copier, enum ledger_stage stage) {
    struct ledger_link *link = copier->link;
    const uint64_t now_us = link->config.port.now_us(link->config.port.ctx);
    if (copier->renewing_count == 0 && link->pager.has_answer && find_due_job(copier, now_us) &&
        run_without_sending(copier, stage))
        return true;
    if (copier->renewing_count == 0 && may_renew(link)) choose_renewals(copier, now_us);
    if (copier->renewing_count > 0 &&
        !ledger_claims_renew(copier->renewing, copier->renewing_count))
        return false;
    copier->renewing_count = 0;
    return run_stages(copier, stage);
}

bool ledger_copier_poll(struct ledger_copier *copier, enum ledger_stage stage) {
    struct ledger_link *link = copier->link;
    struct ledger_copier_report *report = &link->report;
    report->due_us = UINT64_MAX;
    const bool is_done = run(copier, stage);
    report->due_us = min_u64(report->due_us, router_pager_retry_us(&link->pager));
    if (may_renew(link) && link->pager.failures == 0)
        report->due_us = min_u64(report->due_us, copier->renewal_us);
    return is_done;
}

const struct ledger_copier_report *ledger_copier_report(const struct ledger_copier *copier) {
    return &copier->link->report;
}
