/* What adjustments and postings make of a pending transfer. */
#include "tests/sim/ledger/history.h"

static int side_of(txn_amount amount) {
    return (amount > 0) - (amount < 0);
}

const struct history_step *history_step_at(const struct history_fate *fate, uint64_t ts) {
    const struct history_step *step = fate->last_step;
    while (step && step->ts > ts)
        step = step->before;
    return step;
}

enum ledger_cause history_why_not_open(const struct history *history, uint32_t id, uint64_t ts) {
    const struct history_fate *fate = history_fate_at(history, id, ts);
    if (!fate || fate->cause != LEDGER_CAUSE_NONE) return LEDGER_CAUSE_NO_TRANSFER;
    if (!fate->last_step) return LEDGER_CAUSE_NOT_PENDING;
    if (history_is_open(fate, ts)) return LEDGER_CAUSE_NONE;
    if (history_step_at(fate, ts)->ts >= fate->end_ts) return LEDGER_CAUSE_ALREADY_POSTED;
    return fate->end == LEDGER_VOID ? LEDGER_CAUSE_ALREADY_VOIDED : LEDGER_CAUSE_EXPIRED;
}

/* ---- one account's part in a step. False: it cannot have that amount. ---- */

static bool adjust_leg(txn_amount first, uint32_t account, struct history_verdict *verdict) {
    const txn_amount before = verdict->rest.amounts[account];
    const txn_amount after = before + verdict->legs.amounts[account];
    const int side = side_of(first != 0 ? first : before);
    verdict->rest.amounts[account] = after;
    if (history_magnitude(after) <= history_magnitude(before)) verdict->exempt |= 1U << account;
    return side_of(after) * side >= 0;
}

static bool post_leg(const struct ledger_transfer *asked, uint32_t account,
                     struct history_verdict *verdict) {
    const txn_amount amount = verdict->legs.amounts[account];
    txn_amount *rest = &verdict->rest.amounts[account];
    const bool exceeds = history_debit(amount) > history_debit(*rest);
    if (amount == 0) verdict->exempt |= 1U << account;
    verdict->has_excess |= exceeds;
    if (!asked->keep_open)
        *rest = 0;
    else if (side_of(amount) == side_of(*rest))
        *rest = history_magnitude(amount) < history_magnitude(*rest) ? *rest - amount : 0;
    return !exceeds || asked->may_exceed;
}

/* ---- steps ---- */

bool history_resolve_step(const struct history *history, const struct ledger_transfer *asked,
                          uint64_t ts, struct history_verdict *verdict) {
    const enum ledger_cause cause = history_why_not_open(history, verdict->original, ts);
    const struct history_fate *pending = &history->fates[verdict->original];
    const bool posts = asked->kind == LEDGER_POSTING;
    const bool is_late = asked->forced && cause == LEDGER_CAUSE_EXPIRED;
    bool fits = true;
    if (cause != LEDGER_CAUSE_NONE && !is_late)
        return history_object(verdict, cause, HISTORY_NO_ACCOUNT);
    const struct books_legs *before = &history_step_at(pending, ts)->rest;
    verdict->rest = *before;
    if (posts && verdict->legs.named == 0) {
        if (!history_moves(before) || !history_balances(before))
            return history_object(verdict, LEDGER_CAUSE_EXCEEDS_ORIGINAL, HISTORY_NO_ACCOUNT);
        verdict->legs = *before;
    }
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++) {
        const bool is_within = posts ? post_leg(asked, account, verdict)
                                     : adjust_leg(pending->legs.amounts[account], account, verdict);
        if (!is_within || (books_name(&verdict->legs, account) && !books_name(before, account)))
            fits = history_object(verdict, LEDGER_CAUSE_EXCEEDS_ORIGINAL, account);
        if (is_late) continue;
        verdict->held_change.amounts[account] =
            history_debit(verdict->rest.amounts[account]) - history_debit(before->amounts[account]);
    }
    if (posts) verdict->legs.named = before->named;
    return fits;
}

void history_take_step(struct history *history, struct history_fate *pending,
                       const struct history_fate *done, const struct books_legs *rest) {
    const struct ledger_transfer *asked = &done->content->transfer;
    struct history_step *step = arena_alloc(&history->arena, sizeof(*step));
    *step = pending->last_step ? *pending->last_step : (struct history_step){0};
    step->before = pending->last_step;
    step->ts = done->ts;
    step->rest = *rest;
    pending->last_step = step;
    if (asked->timeout_ms > 0) {
        step->deadline_ms = done->deadline_ms;
        step->earliest_expiry_ms = done->content->asked_ms + asked->timeout_ms;
    }
    if (books_adjusts(done->content)) books_ids_add(&step->adjustments, done->content->id);
    if (asked->kind != LEDGER_POSTING) return;
    books_ids_add(&step->postings, done->content->id);
    if (asked->keep_open || pending->end_ts > 0) return;
    pending->end = LEDGER_POSTING;
    pending->end_ts = done->ts;
}

/* ---- answers ---- */

static bool same_ids(const struct books_ids *a, const struct books_ids *b) {
    return a->count == b->count && a->checksum == b->checksum;
}

bool history_tells_steps(const struct books_told_transfer *told, const struct history_fate *fate,
                         uint64_t ts) {
    const struct history_step *step = history_step_at(fate, ts);
    if (!step) return told->postings.count + told->adjustments.count == 0;
    if (history_is_open(fate, ts) ? !history_same_amounts(&told->rest, &step->rest)
                                  : told->ended_at != fate->end_ts)
        return false;
    return told->deadline_ms == step->deadline_ms && same_ids(&told->postings, &step->postings) &&
           same_ids(&told->adjustments, &step->adjustments);
}
