/* The plan that deletes drafts (drafts.h).
 *
 * 1. An import changes the terms of every account that it names, and so does a seal. So a draft is
 *    as it was judged if its terms have the same versions.
 * 2. Only writes that guard the marker can change a draft. So a discard needs no fence, and writes
 *    no row of another account. Guessed transfers between sealed accounts may go on meanwhile.
 * 3. The chosen accounts get a stamp, which the marker then names. Their terms are deleted last, so
 *    the next run finds the same choice.
 * 4. Declines and decisions stay, so that no late attempt takes effect in the next draft. Each
 *    account leaves a trace (undecided.h), so that its live transfers go on waiting.
 * 5. A half loaded ledger is one draft, whose terms have the stamp 0. The load may write more of it
 *    until it loses the marker, so the accounts are found again after that.
 * 6. The next draft begins before the ledger opens (next_draft.c). */
#include "layers/ledger/calls/undecided.h"
#include "layers/ledger/copier/steps.h"

/* ---- judging ---- */

/* A discard has no fence, so it cannot finish a pause. */
static enum ledger_step look_to_discard(struct ledger_copier *copier, struct ledger_job *job) {
    if (!ledger_job_look(job)) return LEDGER_STEP_WAIT;
    const enum ledger_marker_kind found = job->claim.found.kind;
    if (found == LEDGER_MARKER_LOAD && copier->link->config.account_count == 0)
        return LEDGER_STEP_NEXT;
    if (found == LEDGER_MARKER_PAUSING || (job->is_committed && found != LEDGER_MARKER_DISCARD))
        return ledger_step_refuse_marker(copier, job);
    return LEDGER_STEP_NEXT;
}

static enum ledger_step find_imports(struct ledger_copier *copier, struct ledger_job *job) {
    return ledger_job_read_imports(copier, job) ? LEDGER_STEP_NEXT : LEDGER_STEP_WAIT;
}

static enum ledger_step judge_drafts(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_copier_report *report = &copier->link->report;
    ledger_drafts_choose(&copier->drafts, &copier->imports.imports, &copier->refusal);
    const bool is_idle =
        report->draft.accounts + report->draft.given_up + report->draft.unfinished == 0;
    if (job->claim.found.kind == LEDGER_MARKER_PREPARING && (copier->refusal.len > 0 || is_idle)) {
        if (copier->refusal.len > 0) buf_printf(&copier->refusal, ". Also, ");
        return ledger_step_refuse_marker(copier, job);
    }
    if (copier->refusal.len > 0) return ledger_step_give_up(copier, job);
    if (job->claim.version > 0) return LEDGER_STEP_ERASE_DRAFTS; /* invariant 5 */
    if (job->is_committed) return LEDGER_STEP_NEXT;
    if (is_idle) {
        if (job->claim.found.kind == LEDGER_MARKER_NONE) return LEDGER_STEP_CONFIRM;
        report->unchanged++;
        return LEDGER_STEP_OVER;
    }
    if (report->draft.accounts == 0) return LEDGER_STEP_NEXT; /* it deletes no row */
    (void)ledger_proof_end(&copier->proof);                   /* the verdict is enough */
    if (!copier->proof.is_unsound) return LEDGER_STEP_NEXT;
    return ledger_step_refuse(copier, job,
                              "the ledger %.*s is damaged (%s), so its drafts cannot be told from "
                              "the rest; first repair it with go-back or a restore",
                              LEDGER_SLICE(job->claim.ledger),
                              ledger_proof_finding(&copier->proof));
}

static enum ledger_step find_drafts(struct ledger_copier *copier, struct ledger_job *job) {
    const struct range_row *row;
    if (ledger_step_begins(copier)) {
        ASSERT_CMP(copier->count, ==, 1);
        ledger_drafts_done(&copier->drafts);
        copier->drafts = (struct ledger_drafts){&job->claim};
        copier->link->report.draft = (struct ledger_draft_report){0};
        ledger_step_open_rows(copier, job);
    }
    for (; router_cursor_peek(&copier->cursor, &copier->link->pager, &row);
         copier->cursor.taken++) {
        if (!row) return judge_drafts(copier, job);
        ledger_drafts_take(&copier->drafts, row);
        if (!job->is_committed) ledger_proof_take(&copier->proof, row);
    }
    return LEDGER_STEP_WAIT;
}

/* ---- stamping ---- */

static struct ledger_marker discard_marker(const struct ledger_job *job) {
    return (struct ledger_marker){LEDGER_MARKER_DISCARD, job->claim.stamp,
                                  .stays_paused = ledger_job_was_paused(job)};
}

static enum ledger_step claim_to_discard(struct ledger_copier *copier, struct ledger_job *job) {
    const bool is_load = job->claim.found.kind == LEDGER_MARKER_LOAD;
    const struct ledger_marker marker =
        is_load ? discard_marker(job) : ledger_job_first_marker(job, LEDGER_MARKER_PREPARING);
    if (!ledger_job_claim(job, marker, false)) return LEDGER_STEP_WAIT;
    if (is_load) return LEDGER_STEP_NEXT;
    return job->is_committed ? LEDGER_STEP_ERASE_DRAFTS : LEDGER_STEP_STAMP_DRAFTS;
}

static const struct ledger_draft_account *chosen_from(const struct ledger_draft_account *account) {
    while (account && !account->is_chosen)
        account = account->next;
    return account;
}

/* Valid until the next call. */
static struct slice terms_key(struct ledger_drafts *drafts, struct slice account) {
    const struct ledger_key key = {LEDGER_ROW_TERMS, drafts->claim->ledger, account};
    arena_reset(&drafts->scratch);
    return ledger_key_encode(&drafts->scratch, &key);
}

static enum ledger_step stamp_drafts(struct ledger_copier *copier, struct ledger_job *job) {
    const struct range_row *row;
    if (ledger_step_begins(copier)) {
        ledger_step_open_rows(copier, job);
        copier->next_draft = chosen_from(copier->drafts.first);
    }
    while (copier->next_draft) {
        const struct slice key = terms_key(&copier->drafts, copier->next_draft->node.key);
        router_cursor_skip(&copier->cursor, key);
        if (!ledger_claim_make_room(&job->claim) ||
            !router_cursor_peek(&copier->cursor, &copier->link->pager, &row))
            return LEDGER_STEP_WAIT;
        const int order = row ? slice_compare(row->key, key) : 1;
        if (order > 0 || (order == 0 && row->version != copier->next_draft->terms_version)) {
            ledger_claim_done(&job->claim); /* drops the stamps that are not written yet */
            return ledger_step_refuse_as_changed(copier, job);
        }
        copier->cursor.taken++;
        if (order < 0) continue;
        ledger_claim_stamp(&job->claim, row);
        copier->next_draft = chosen_from(copier->next_draft->next);
    }
    return ledger_claim_flush(&job->claim) ? LEDGER_STEP_NEXT : LEDGER_STEP_WAIT;
}

static enum ledger_step commit_discard(struct ledger_copier *copier, struct ledger_job *job) {
    return ledger_job_commit(job, discard_marker(job)) ? LEDGER_STEP_NEXT : LEDGER_STEP_WAIT;
}

/* ---- deleting ---- */

static void delete_row(struct ledger_claim *claim, struct slice key) {
    ledger_claim_add(claim, (struct txn_op){.kind = TXN_OP_DELETE, .key = key});
    claim->link->report.rows_deleted++;
}

static bool is_drafted_transfer(struct ledger_drafts *drafts, const struct range_row *row) {
    struct ledger_record record;
    if (!ledger_record_decode(&drafts->scratch, row->value, row->version, &record) ||
        record.decline.cause != LEDGER_CAUSE_NONE)
        return false;
    for (uint32_t i = 0; i < record.leg_count; i++)
        if (!ledger_drafts_chosen(drafts, record.legs[i].account)) return false;
    return record.imported;
}

/* The repeat of a change must not be told that it is done, once its account is gone. */
static void withhold_change(struct ledger_drafts *drafts, struct ledger_claim *claim,
                            const struct range_row *row) {
    struct ledger_decision decision;
    if (!ledger_decision_decode(row->value, &decision) || decision.result != LEDGER_DONE ||
        decision.subject.len == 0 || !ledger_drafts_chosen(drafts, decision.subject))
        return;
    decision.result = LEDGER_DECLINED;
    decision.decline = (struct ledger_decline){LEDGER_CAUSE_WITHHELD, decision.subject};
    decision.index = 0;
    decision.text = SLICE_LITERAL("the change was discarded with its account");
    ledger_claim_add(claim,
                     (struct txn_op){TXN_OP_PUT, .key = row->key,
                                     .value = ledger_decision_encode(&drafts->scratch, &decision)});
}

static void erase_if_drafted(struct ledger_copier *copier, struct ledger_claim *claim,
                             const struct range_row *row) {
    struct ledger_drafts *drafts = &copier->drafts;
    struct slice counter = row->key;
    struct txn_journal_name name;
    struct ledger_key key;
    arena_reset(&drafts->scratch);
    const bool is_entry = txn_journal_key_parse(row->key, &counter, &name);
    if (!ledger_key_decode(&drafts->scratch, counter, &key)) return;
    if (key.row == LEDGER_ROW_DECISION) withhold_change(drafts, claim, row);
    if (key.row == LEDGER_ROW_RECORD && is_drafted_transfer(drafts, row))
        delete_row(claim, row->key);
    if (key.row == LEDGER_ROW_TERMS && ledger_drafts_chosen(drafts, key.account))
        ledger_claim_add(claim, ledger_trace_put(&drafts->scratch, claim->ledger, key.account));
    if (key.row == LEDGER_ROW_TERMS || key.row > LEDGER_ROW_DIRECTORY) return;
    if (ledger_drafts_chosen(drafts, key.account))
        delete_row(claim, row->key);
    else if (is_entry) /* the rest of its journal need not be read */
        router_cursor_skip(&copier->cursor, ledger_span_of(&drafts->scratch, counter).end);
}

static enum ledger_step erase_drafts(struct ledger_copier *copier, struct ledger_job *job) {
    struct ledger_claim *claim = &job->claim;
    const struct range_row *row;
    if (ledger_step_begins(copier)) ledger_step_open_rows(copier, job);
    while (ledger_claim_make_room(claim) &&
           router_cursor_peek(&copier->cursor, &copier->link->pager, &row)) {
        if (!row) return ledger_claim_flush(claim) ? LEDGER_STEP_NEXT : LEDGER_STEP_WAIT;
        copier->cursor.taken++;
        erase_if_drafted(copier, claim, row);
    }
    return LEDGER_STEP_WAIT;
}

static enum ledger_step erase_terms(struct ledger_copier *copier, struct ledger_job *job) {
    if (ledger_step_begins(copier)) copier->next_draft = chosen_from(copier->drafts.first);
    for (; copier->next_draft; copier->next_draft = chosen_from(copier->next_draft->next)) {
        if (!ledger_claim_make_room(&job->claim)) return LEDGER_STEP_WAIT;
        delete_row(&job->claim, terms_key(&copier->drafts, copier->next_draft->node.key));
    }
    return ledger_claim_flush(&job->claim) ? LEDGER_STEP_NEXT : LEDGER_STEP_WAIT;
}

const struct ledger_plan_row ledger_plan_discard[] = {
    {LEDGER_STEP_LOOK, look_to_discard},
    {LEDGER_STEP_FIND_IMPORTS, find_imports},
    {LEDGER_STEP_FIND_DRAFTS, find_drafts, LEDGER_TO(CONFIRM) | LEDGER_TO(OVER)},
    {LEDGER_STEP_LOOK_AGAIN, ledger_step_look_again},
    {LEDGER_STEP_CLAIM, claim_to_discard, LEDGER_TO(STAMP_DRAFTS) | LEDGER_TO(ERASE_DRAFTS)},
    {LEDGER_STEP_FIND_DRAFTS, find_drafts, LEDGER_TO(ERASE_DRAFTS)}, /* only of a load */
    {LEDGER_STEP_STAMP_DRAFTS, stamp_drafts, LEDGER_TO(OPEN)},
    {LEDGER_STEP_COMMIT, commit_discard},
    {LEDGER_STEP_ERASE_DRAFTS, erase_drafts},
    {LEDGER_STEP_ERASE_TERMS, erase_terms},
    {LEDGER_STEP_NEXT_DRAFT, ledger_step_next_draft},
    {LEDGER_STEP_OPEN, ledger_step_open, LEDGER_TO(OVER)},
    /* It has no drafts. */
    {LEDGER_STEP_CONFIRM, ledger_step_confirm, LEDGER_TO(OVER)},
    {LEDGER_STEP_OVER},
};
