#include "tests/sim/ledger/history.h"

/* ---- terms ---- */

struct ledger_terms history_changed_terms(struct ledger_terms terms,
                                          const struct ledger_change *change) {
    if (terms.state == LEDGER_IMPORTING)
        terms.state = change->seals ? LEDGER_OPEN : LEDGER_IMPORTING;
    else if (change->terms.state != 0)
        terms.state = change->terms.state;
    if (change->sets_floor) terms.floor = change->terms.floor;
    if (change->sets_ceiling) terms.ceiling = change->terms.ceiling;
    return terms;
}

bool history_same_bounds(const struct ledger_terms *a, const struct ledger_terms *b) {
    return a->floor.is_set == b->floor.is_set && a->floor.amount == b->floor.amount &&
           a->ceiling.is_set == b->ceiling.is_set && a->ceiling.amount == b->ceiling.amount;
}

bool history_same_terms(const struct ledger_terms *a, const struct ledger_terms *b) {
    return strcmp(a->currency, b->currency) == 0 && a->decimals == b->decimals &&
           a->state == b->state && history_same_bounds(a, b);
}

/* ---- what a reversal moves ---- */

struct books_legs history_reversed(const struct history *history, uint32_t id, uint64_t ts,
                                   uint32_t *ret_count) {
    struct books_legs sum = {0};
    *ret_count = 0;
    for (uint32_t other = 0; other < history->id_count; other++) {
        const struct history_fate *fate = history_fate_at(history, other, ts);
        if (!fate || fate->cause != LEDGER_CAUSE_NONE || fate->original != id ||
            fate->content->transfer.kind != LEDGER_REVERSAL)
            continue;
        ++*ret_count;
        for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++)
            sum.amounts[account] += fate->legs.amounts[account];
    }
    return sum;
}

/* NULL: the verdict says why there is none. */
static const struct history_fate *find_reversed(const struct history *history, uint64_t ts,
                                                struct history_verdict *verdict) {
    const struct history_fate *named = &history->fates[verdict->original];
    const enum ledger_cause cause = history_why_not_open(history, verdict->original, ts);
    const struct history_step *step = history_step_at(named, ts);
    if (cause == LEDGER_CAUSE_NOT_PENDING && !books_adjusts(named->content)) return named;
    if (step && step->postings.count > 0) {
        verdict->is_ambiguous = step->postings.count > 1;
        verdict->original = step->postings.last;
        return verdict->is_ambiguous ? NULL : &history->fates[verdict->original];
    }
    history_object(verdict, cause == LEDGER_CAUSE_NO_TRANSFER ? cause : LEDGER_CAUSE_NOT_POSTED,
                   HISTORY_NO_ACCOUNT);
    return NULL;
}

static bool resolve_reversal(const struct history *history, uint64_t ts,
                             struct history_verdict *verdict) {
    const struct history_fate *original = find_reversed(history, ts, verdict);
    const bool takes_all = verdict->legs.named == 0;
    uint32_t count;
    bool fits = true;
    if (!original) return false;
    const struct books_legs reversed = history_reversed(history, verdict->original, ts, &count);
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++) {
        const txn_amount left = -(original->legs.amounts[account] + reversed.amounts[account]);
        txn_amount *amount = &verdict->legs.amounts[account];
        if (takes_all && left != 0) {
            verdict->legs.named |= 1U << account;
            *amount = left;
        }
        const bool is_within =
            left < 0 ? left <= *amount && *amount <= 0 : 0 <= *amount && *amount <= left;
        if (!books_name(&verdict->legs, account) ||
            (books_name(&original->legs, account) && is_within))
            continue;
        history_object(verdict, LEDGER_CAUSE_EXCEEDS_ORIGINAL, account);
        fits = false;
    }
    if (verdict->legs.named == 0)
        history_object(verdict, LEDGER_CAUSE_EXCEEDS_ORIGINAL, HISTORY_NO_ACCOUNT);
    return fits;
}

/* ---- accounts ---- */

static void apply_force(uint32_t account, struct history_verdict *verdict) {
    const uint32_t ignored = 1U << LEDGER_CAUSE_FROZEN | 1U << LEDGER_CAUSE_INSUFFICIENT_FUNDS |
                             1U << LEDGER_CAUSE_OVER_CEILING;
    verdict->needs_force |= (verdict->causes[account] & ignored) != 0;
    verdict->causes[account] &= ~ignored;
}

static void judge_live_leg(const struct history_state *state, uint32_t account,
                           struct history_verdict *verdict) {
    const struct ledger_terms *terms = &state->terms;
    const txn_amount posted = verdict->posted_change.amounts[account];
    const txn_amount available = posted - verdict->held_change.amounts[account];
    if (terms->state == LEDGER_CLOSED) history_object(verdict, LEDGER_CAUSE_CLOSED, account);
    if (terms->state == LEDGER_IMPORTING) history_object(verdict, LEDGER_CAUSE_IMPORTING, account);
    if (terms->state == LEDGER_FROZEN && verdict->legs.amounts[account] < 0)
        history_object(verdict, LEDGER_CAUSE_FROZEN, account);
    if (available < 0 && terms->floor.is_set && state->available + available < terms->floor.amount)
        history_object(verdict, LEDGER_CAUSE_INSUFFICIENT_FUNDS, account);
    if (posted > 0 && terms->ceiling.is_set &&
        state->available + state->held + posted > terms->ceiling.amount)
        history_object(verdict, LEDGER_CAUSE_OVER_CEILING, account);
}

static uint64_t newest_date_ms(const struct history_account *account, uint64_t ts) {
    for (size_t i = account->entry_count; i-- > 0;)
        if (account->entries[i].ts <= ts) return account->entries[i].date_ms;
    return 0;
}

static void judge_leg(const struct history *history, const struct ledger_transfer *asked,
                      uint32_t account, uint64_t ts, struct history_verdict *verdict) {
    const struct history_state *state = history_state_at(history, account, ts);
    const txn_amount amount = verdict->legs.amounts[account];
    const uint32_t of_choice = verdict->causes[account]; /* no force fills an empty source */
    if (asked->kind != LEDGER_PENDING)
        verdict->posted_change.amounts[account] = amount;
    else if (asked->of.len == 0)
        verdict->held_change.amounts[account] = history_debit(amount);
    if (state->terms.state == 0)
        history_object(verdict, LEDGER_CAUSE_NO_ACCOUNT, account);
    else if (asked->time_ms > 0 && state->terms.state != LEDGER_IMPORTING)
        history_object(verdict, LEDGER_CAUSE_NOT_IMPORTING, account);
    else if (asked->time_ms > 0 && asked->time_ms < newest_date_ms(&history->accounts[account], ts))
        history_object(verdict, LEDGER_CAUSE_OUT_OF_ORDER, account);
    else if (asked->time_ms == 0 && !(verdict->exempt >> account & 1))
        judge_live_leg(state, account, verdict);
    if (asked->forced) apply_force(account, verdict);
    verdict->causes[account] |= of_choice;
}

struct history_verdict history_verdict_at(const struct history *history,
                                          const struct books_content *content, uint64_t ts) {
    const struct ledger_transfer *asked = &content->transfer;
    struct history_verdict verdict = {.original = content->of, .legs = content->legs};
    const uint64_t order_ts = content->order != BOOKS_NONE ? history->order_ts[content->order] : 0;
    if (order_ts > 0 && order_ts <= ts)
        history_object(&verdict,
                       asked->guard_count > 0 ? LEDGER_CAUSE_GUARD : LEDGER_CAUSE_OPERATION,
                       HISTORY_NO_ACCOUNT);
    if (content->has_choices) history_choose(history, content, ts, &verdict);
    if (books_is_step(content) && !history_resolve_step(history, asked, ts, &verdict))
        return verdict;
    if (asked->kind == LEDGER_REVERSAL && !resolve_reversal(history, ts, &verdict)) return verdict;
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++)
        if (books_name(&verdict.legs, account)) judge_leg(history, asked, account, ts, &verdict);
    verdict.is_unbalanced = !content->has_choices && !history_balances(&verdict.legs);
    return verdict;
}

bool history_objects(const struct history *history, const struct books_content *content,
                     enum ledger_cause cause, uint32_t account, uint64_t from_ts, uint64_t to_ts) {
    if (cause == LEDGER_CAUSE_IMPORTING) return false; /* it makes a transfer wait instead */
    for (uint64_t ts = from_ts; ts <= to_ts && ts < UINT64_MAX; ts = history_next_ts(history, ts))
        if (history_verdict_at(history, content, ts).causes[account] >> cause & 1) return true;
    return false;
}
