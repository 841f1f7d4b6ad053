/* Counts what a seed has brought about, so that a form which never occurs shows as 0. */
#include "tests/sim/ledger/history.h"

static void count_step(const struct history *history, const struct history_fate *fate,
                       const struct history_verdict *verdict, struct sim_life *life) {
    const struct ledger_transfer *asked = &fate->content->transfer;
    if (asked->kind == LEDGER_POSTING) {
        const struct history_fate *pending = &history->fates[fate->original];
        life->ledger_postings++;
        life->ledger_parts += history_is_open(pending, fate->ts);
        life->ledger_excesses += verdict->has_excess;
        life->ledger_late += !history_is_open(pending, fate->ts - 1);
        return;
    }
    txn_amount held = 0;
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++)
        held += verdict->held_change.amounts[account];
    life->ledger_raises += held > 0;
    life->ledger_lowerings += held < 0;
    life->ledger_deadlines += asked->timeout_ms > 0;
}

static void count_booking(const struct history *history, const struct history_fate *fate,
                          struct sim_life *life) {
    const struct books_content *content = fate->content;
    const struct history_verdict verdict = history_verdict_at(history, content, fate->ts - 1);
    life->ledger_done++;
    life->ledger_reversals += content->transfer.kind == LEDGER_REVERSAL;
    life->ledger_imports += content->transfer.time_ms > 0;
    life->ledger_expiries += fate->end == LEDGER_EXPIRY;
    life->ledger_forced += verdict.needs_force;
    if (books_is_step(content)) count_step(history, fate, &verdict, life);
    if (!content->has_choices) return;
    const struct history_verdict at_first = history_verdict_at(history, content, content->asked_ts);
    life->ledger_chosen++;
    life->ledger_overtaken += !history_same_amounts(&at_first.legs, &fate->legs);
}

static void count_report(const struct books_call *call, struct sim_life *life) {
    const enum ledger_op op = call->request.op;
    life->ledger_account_lists += op == LEDGER_LIST_ACCOUNTS;
    life->ledger_trial_balances += op == LEDGER_TRIAL_BALANCE;
    life->ledger_transfer_lists += op == LEDGER_LIST_TRANSFERS && call->report.transfer_count > 0;
    life->ledger_pending_lists += op == LEDGER_LIST_PENDING && call->report.transfer_count > 0;
    life->ledger_paged += call->report.pages > 1;
    life->ledger_statements +=
        call->request.with_transfers && call->statement.count > 0 && !call->statement.is_inexact;
}

void books_count(const struct books *books, struct sim_life *life) {
    const struct history *history = books->history;
    for (uint32_t id = 0; id < history->id_count; id++) {
        const struct history_fate *fate = &history->fates[id];
        if (fate->cause != LEDGER_CAUSE_NONE)
            life->ledger_declined++;
        else if (fate->content)
            count_booking(history, fate, life);
    }
    for (size_t i = 0; i < books->call_count; i++)
        if (books->calls[i]->answer.result == LEDGER_DONE) count_report(books->calls[i], life);
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++)
        life->ledger_closed +=
            history_state_at(history, account, UINT64_MAX)->terms.state == LEDGER_CLOSED;
}
