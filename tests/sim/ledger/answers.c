/* An answer must be true of the history at some moment between its call's first attempt and its
 * reply. Each `is_true_of_` function asks that of one moment. */
#include <inttypes.h>

#include "tests/sim/ledger/archiving.h"
#include "tests/sim/ledger/history.h"

#define RULE_ANSWERS "every answer of a ledger is true of its history"

struct trial {
    const struct history *history;
    const struct books_call *call;
    uint64_t ts;
};

static const struct history_state *subject_state(const struct trial *trial) {
    return history_state_at(trial->history, trial->call->subject, trial->ts);
}

static bool is_of_call(const struct trial *trial, uint64_t ts) {
    return trial->call->asked_ts <= ts && ts <= trial->call->told_ts;
}

/* Up to which version the account's entries were archived when the call was answered. */
static uint64_t archived_until(const struct trial *trial) {
    return archiving_opening_at(&trial->history->accounts[trial->call->subject],
                                trial->call->told_ts);
}

/* ---- accounts ---- */

static bool has_terms(const struct trial *trial) {
    const struct books_answer *answer = &trial->call->answer;
    return answer->account_count == 1 && answer->accounts->number == trial->call->subject &&
           history_same_terms(&answer->accounts->terms, &subject_state(trial)->terms);
}

/* A repeat under a change id tells the first result, but the terms of its own moment. */
static bool has_terms_by_now(const struct trial *trial) {
    if (trial->call->request.change_id.len == 0 || !trial->call->answer.replayed)
        return has_terms(trial);
    for (struct trial later = *trial; later.ts <= trial->call->told_ts;
         later.ts = history_next_ts(trial->history, later.ts))
        if (has_terms(&later)) return subject_state(trial)->terms.state != 0;
    return false;
}

static bool is_true_of_redaction(const struct trial *trial) {
    return trial->call->answer.result == LEDGER_DONE &&
           history_is_redacted(trial->history, trial->call, trial->ts);
}

static bool is_true_of_opening(const struct trial *trial) {
    const struct books_answer *answer = &trial->call->answer;
    const struct history_state *state = subject_state(trial);
    const bool is_same = history_same_bounds(&state->terms, &trial->call->request.change.terms);
    if (!has_terms_by_now(trial) || answer->result != (is_same ? LEDGER_DONE : LEDGER_MISMATCH))
        return false;
    return !is_same || answer->replayed ||
           history_state_at(trial->history, trial->call->subject, trial->ts - 1)->terms.state == 0;
}

static bool is_true_of_update(const struct trial *trial) {
    const struct books_answer *answer = &trial->call->answer;
    const struct history_state *state = subject_state(trial);
    const struct ledger_terms asked =
        history_changed_terms(state->terms, &trial->call->request.change);
    if (!has_terms_by_now(trial)) return false;
    if (state->terms.state == LEDGER_IMPORTING && trial->call->request.change.terms.state != 0)
        return answer->cause == LEDGER_CAUSE_IMPORTING;
    if (history_same_terms(&asked, &state->terms)) return answer->result == LEDGER_DONE;
    if (state->terms.state == LEDGER_CLOSED) return answer->cause == LEDGER_CAUSE_CLOSED;
    return answer->cause == LEDGER_CAUSE_NOT_EMPTY && asked.state == LEDGER_CLOSED &&
           (state->available != 0 || state->held != 0);
}

/* By the entries' versions, which an import takes from the past. */
static bool are_balances(const struct history_account *account,
                         const struct ledger_balances *balances) {
    size_t count = account->entry_count;
    while (count > 0 && account->entries[count - 1].entry.version > balances->at)
        count--;
    const struct books_entry last =
        count > 0 ? account->entries[count - 1].entry : (struct books_entry){0};
    return balances->available == last.available && balances->held == last.held;
}

/* A moment that the cluster had reached when it was asked gets an exact answer. */
static bool is_true_of_balances(const struct trial *trial, const struct ledger_balances *balances) {
    const uint64_t until = trial->call->request.until;
    if (subject_state(trial)->terms.state == LEDGER_IMPORTING) return !balances->exact;
    if (!balances->exact)
        return until > trial->call->asked_ts || balances->at < archived_until(trial);
    return (until > 0 ? balances->at == until : is_of_call(trial, balances->at)) &&
           are_balances(&trial->history->accounts[trial->call->subject], balances);
}

static bool is_true_of_account(const struct trial *trial) {
    return has_terms(trial) && is_true_of_balances(trial, &trial->call->answer.accounts->balances);
}

/* ---- statements ---- */

static bool same_entries(const struct books_entry *a, const struct books_entry *b) {
    return a->version == b->version && a->id == b->id && a->kind == b->kind &&
           a->imported == b->imported && a->posted_change == b->posted_change &&
           a->held_change == b->held_change && a->available == b->available && a->held == b->held;
}

/* A statement's oldest entry, if that is an opening entry. */
static const struct books_entry *opening_of(const struct books_call *call) {
    const struct books_statement *statement = &call->statement;
    if (statement->count == 0) return NULL;
    const struct books_entry *oldest =
        &statement->entries[call->request.newest_first ? statement->count - 1 : 0];
    return oldest->kind == LEDGER_OPENING ? oldest : NULL;
}

static bool has_all_entries(const struct trial *trial) {
    const struct ledger_request *request = &trial->call->request;
    const struct books_statement *statement = &trial->call->statement;
    const struct history_account *account = &trial->history->accounts[trial->call->subject];
    size_t shown = 0;
    const struct books_entry *opening = opening_of(trial->call);
    for (size_t i = 0; i < account->entry_count; i++) {
        const struct books_entry *due =
            &account->entries[request->newest_first ? account->entry_count - 1 - i : i].entry;
        if (opening && due->version <= opening->version) {
            shown += due->version == opening->version && due->available == opening->available &&
                     due->held == opening->held && request->after == 0;
            continue;
        }
        if (due->version <= request->after || due->version > statement->closing.at ||
            (due->posted_change == 0 && !request->with_pending))
            continue;
        if (shown == statement->count || !same_entries(&statement->entries[shown++], due))
            return false;
    }
    return shown == statement->count;
}

static bool has_records(const struct trial *trial) {
    const struct books_call *call = trial->call;
    for (size_t i = 0; i < call->statement.count; i++) {
        const struct books_entry *entry = &call->statement.entries[i];
        const bool is_due = call->request.with_transfers && entry->kind != LEDGER_OPENING;
        if (is_due != (entry->record != NULL)) return false;
        if (is_due && !history_tells(entry->record,
                                     history_fate_at(trial->history, entry->id, call->told_ts)))
            return false;
    }
    return true;
}

static bool is_true_of_statement(const struct trial *trial) {
    const struct books_statement *statement = &trial->call->statement;
    if (subject_state(trial)->terms.state == 0 || !has_records(trial)) return false;
    if (statement->is_inexact)
        return subject_state(trial)->terms.state == LEDGER_IMPORTING ||
               trial->call->request.until > trial->call->asked_ts ||
               trial->call->request.after < archived_until(trial);
    return statement->closing.exact && is_true_of_balances(trial, &statement->closing) &&
           has_all_entries(trial);
}

/* ---- transfers ---- */

/* For an id that has an outcome. */
static bool is_outcome(const struct books_answer *answer, const struct books_content *content,
                       const struct history_fate *fate) {
    if (fate->content != content) return answer->result == LEDGER_MISMATCH;
    return answer->result == (fate->cause == LEDGER_CAUSE_NONE ? LEDGER_DONE : LEDGER_DECLINED) &&
           answer->cause == fate->cause && answer->cause_account == fate->cause_account &&
           answer->transfer_count == 1 && history_tells(answer->transfers, fate);
}

static bool is_true_of_transfer(const struct trial *trial) {
    const struct books_call *call = trial->call;
    const struct history_fate *fate = history_fate_at(trial->history, call->subject, trial->ts);
    if (fate) return is_outcome(&call->answer, call->contents[0], fate);
    if (call->answer.result != LEDGER_INVALID) return false;
    const struct history_verdict verdict =
        history_verdict_at(trial->history, call->contents[0], trial->ts);
    return verdict.is_unbalanced || verdict.is_ambiguous;
}

static bool is_true_of_void(const struct trial *trial) {
    const struct books_answer *answer = &trial->call->answer;
    const enum ledger_cause cause =
        history_why_not_open(trial->history, trial->call->subject, trial->ts);
    const struct history_fate *fate = &trial->history->fates[trial->call->subject];
    if (cause != LEDGER_CAUSE_ALREADY_VOIDED && cause != LEDGER_CAUSE_EXPIRED)
        return answer->result == LEDGER_DECLINED && answer->cause == cause;
    return answer->result == LEDGER_DONE && answer->transfers->ended_at == fate->end_ts &&
           (answer->replayed || (fate->end == LEDGER_VOID && fate->end_ts == trial->ts));
}

static enum ledger_transfer_state state_of(const struct history_fate *fate, uint64_t ts) {
    if (fate->cause != LEDGER_CAUSE_NONE) return LEDGER_IS_DECLINED;
    if (history_is_open(fate, ts)) return LEDGER_IS_PENDING;
    if (!fate->last_step || history_step_at(fate, ts)->ts >= fate->end_ts) return LEDGER_IS_POSTED;
    return fate->end == LEDGER_VOID ? LEDGER_IS_VOIDED : LEDGER_IS_EXPIRED;
}

/* An adjustment shows the end of its pending transfer, and only the posting that ended it. */
static bool tells_end(const struct books_told_transfer *told, const struct history_fate *pending,
                      uint64_t ts) {
    const struct books_ids *postings = &history_step_at(pending, ts)->postings;
    if (told->adjustments.count > 0) return false;
    if (history_is_open(pending, ts)) return told->ended_at == 0 && told->postings.count == 0;
    if (told->ended_at != pending->end_ts) return false;
    if (state_of(pending, ts) != LEDGER_IS_POSTED) return told->postings.count == 0;
    return told->postings.count == 1 && told->postings.last == postings->last;
}

static bool is_true_of_look_up(const struct trial *trial) {
    const struct books_call *call = trial->call;
    const struct history_fate *fate = history_fate_at(trial->history, call->subject, trial->ts);
    const struct books_told_transfer *told = call->answer.transfers;
    uint32_t count;
    if (call->answer.result == LEDGER_NOT_FOUND) return !fate;
    if (!history_tells(told, fate)) return false;
    const bool is_adjustment = books_adjusts(fate->content) && fate->cause == LEDGER_CAUSE_NONE;
    const struct history_fate *whole =
        is_adjustment ? &trial->history->fates[fate->original] : fate;
    if (told->state != state_of(whole, trial->ts) ||
        !(is_adjustment ? tells_end : history_tells_steps)(told, whole, trial->ts))
        return false;
    const struct books_legs reversed =
        history_reversed(trial->history, call->subject, trial->ts, &count);
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++) {
        const txn_amount sum = reversed.amounts[account];
        if (told->reversed.amounts[account] != (sum < 0 ? -sum : sum)) return false;
    }
    return told->reversal_count == count;
}

/* If an import is written, the moment is that of its commit. */
static bool is_true_of_import(const struct trial *trial) {
    const struct books_call *call = trial->call;
    bool is_written = !call->request.dry_run;
    for (uint32_t i = 0; i < call->request.transfer_count; i++)
        is_written &= call->answer.outcomes[i].result == LEDGER_DONE;
    for (uint32_t i = 0; i < call->request.transfer_count; i++) {
        const struct books_content *content = call->contents[i];
        const struct books_answer *outcome = &call->answer.outcomes[i];
        const struct history_fate *fate = history_fate_at(trial->history, content->id, trial->ts);
        if (outcome->replayed && outcome->result == LEDGER_DECLINED && /* by an earlier attempt */
            history_objects(trial->history, content, outcome->cause, outcome->cause_account,
                            call->asked_ts, trial->ts))
            continue;
        if (fate ? !is_outcome(outcome, content, fate) : is_written || outcome->replayed)
            return false;
        if (!fate && outcome->result == LEDGER_DONE && !call->request.dry_run) return false;
        if (!fate && outcome->result != LEDGER_DONE && outcome->cause != LEDGER_CAUSE_WITHHELD &&
            !history_objects(trial->history, content, outcome->cause, outcome->cause_account,
                             trial->ts, trial->ts))
            return false;
    }
    return true;
}

/* ---- all ---- */

static bool is_true(const struct trial *trial) {
    static bool (*const judges[])(const struct trial *) = {
        [LEDGER_OPEN_ACCOUNT] = is_true_of_opening, [LEDGER_UPDATE_ACCOUNT] = is_true_of_update,
        [LEDGER_GET_ACCOUNT] = is_true_of_account,  [LEDGER_MAKE_TRANSFER] = is_true_of_transfer,
        [LEDGER_VOID_TRANSFER] = is_true_of_void,   [LEDGER_GET_TRANSFER] = is_true_of_look_up,
        [LEDGER_STATEMENT] = is_true_of_statement,  [LEDGER_IMPORT] = is_true_of_import,
        [LEDGER_REDACT] = is_true_of_redaction};
    const enum ledger_op op = trial->call->request.op;
    if (trial->call->answer.result == LEDGER_NOT_FOUND && op != LEDGER_GET_TRANSFER)
        return op != LEDGER_MAKE_TRANSFER && op != LEDGER_VOID_TRANSFER &&
               subject_state(trial)->terms.state == 0;
    return judges[op](trial);
}

/* A client may ship an order when it hears that the payment is no repeat. */
static void judge_news(struct history *history, const struct books_call *call) {
    struct history_fate *fate = &history->fates[call->subject];
    if (call->request.op != LEDGER_MAKE_TRANSFER || call->answer.replayed ||
        call->answer.result > LEDGER_DECLINED)
        return;
    if (fate->was_news || fate->ts <= call->asked_ts)
        sim_broken(history->books->sim, "at most one answer about an id is no replay", "t%u",
                   call->subject);
    fate->was_news = true;
}

void history_judge_answer(struct history *history, const struct books_call *call) {
    const struct books_answer *answer = &call->answer;
    struct trial trial = {history, call, call->asked_ts};
    if (books_call_reports(call)) {
        history_judge_report(history, call);
        return;
    }
    while (!is_true(&trial)) {
        trial.ts = history_next_ts(history, trial.ts);
        if (trial.ts > call->told_ts || trial.ts == UINT64_MAX)
            sim_broken(history->books->sim, RULE_ANSWERS,
                       "call %d about %u, from %" PRIu64 " to %" PRIu64
                       ": result %d, cause %s, replayed %d",
                       call->request.op, call->subject, call->asked_ts, call->told_ts,
                       answer->result, ledger_cause_name(answer->cause), answer->replayed);
    }
    judge_news(history, call);
}
