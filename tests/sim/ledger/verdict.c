#include "tests/sim/ledger/history.h"

#define NO_ACCOUNT_NAMED BOOKS_ACCOUNTS

static void object(struct history_verdict *verdict, enum ledger_cause cause, uint32_t account) {
    verdict->causes[account] |= 1U << cause;
}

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

/* ---- what a posting or a reversal moves. False: it cannot. ---- */

enum ledger_cause history_why_not_open(const struct history *history, uint32_t id, uint64_t ts) {
    const struct history_fate *fate = history_fate_at(history, id, ts);
    if (!fate || fate->cause != LEDGER_CAUSE_NONE) return LEDGER_CAUSE_NO_TRANSFER;
    if (fate->content->transfer.kind != LEDGER_PENDING) return LEDGER_CAUSE_NOT_PENDING;
    if (history_is_open(fate, ts)) return LEDGER_CAUSE_NONE;
    if (fate->end == LEDGER_POSTING) return LEDGER_CAUSE_ALREADY_POSTED;
    return fate->end == LEDGER_VOID ? LEDGER_CAUSE_ALREADY_VOIDED : LEDGER_CAUSE_EXPIRED;
}

static bool resolve_posting(const struct history *history, uint64_t ts,
                            struct history_verdict *verdict) {
    const enum ledger_cause cause = history_why_not_open(history, verdict->original, ts);
    const struct books_legs *pending = &history->fates[verdict->original].legs;
    bool fits = true;
    if (cause != LEDGER_CAUSE_NONE) {
        object(verdict, cause, NO_ACCOUNT_NAMED);
        return false;
    }
    if (verdict->legs.named == 0) verdict->legs = *pending;
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++) {
        const txn_amount aside = history_debit(pending->amounts[account]);
        verdict->held_change.amounts[account] = -aside;
        if (!books_name(&verdict->legs, account) ||
            (books_name(pending, account) && -verdict->legs.amounts[account] <= aside))
            continue;
        object(verdict, LEDGER_CAUSE_EXCEEDS_ORIGINAL, account);
        fits = false;
    }
    verdict->legs.named = pending->named;
    return fits;
}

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
    if (cause == LEDGER_CAUSE_NOT_PENDING) return named;
    if (cause == LEDGER_CAUSE_ALREADY_POSTED) {
        verdict->original = named->posting;
        return &history->fates[named->posting];
    }
    object(verdict, cause == LEDGER_CAUSE_NO_TRANSFER ? cause : LEDGER_CAUSE_NOT_POSTED,
           NO_ACCOUNT_NAMED);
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
        object(verdict, LEDGER_CAUSE_EXCEEDS_ORIGINAL, account);
        fits = false;
    }
    if (verdict->legs.named == 0) object(verdict, LEDGER_CAUSE_EXCEEDS_ORIGINAL, NO_ACCOUNT_NAMED);
    return fits;
}

/* ---- accounts ---- */

static void judge_live_leg(const struct history_state *state, uint32_t account,
                           struct history_verdict *verdict) {
    const struct ledger_terms *terms = &state->terms;
    const txn_amount posted = verdict->posted_change.amounts[account];
    const txn_amount available = posted - verdict->held_change.amounts[account];
    if (terms->state == LEDGER_CLOSED) object(verdict, LEDGER_CAUSE_CLOSED, account);
    if (terms->state == LEDGER_IMPORTING) object(verdict, LEDGER_CAUSE_IMPORTING, account);
    if (terms->state == LEDGER_FROZEN && verdict->legs.amounts[account] < 0)
        object(verdict, LEDGER_CAUSE_FROZEN, account);
    if (available < 0 && terms->floor.is_set && state->available + available < terms->floor.amount)
        object(verdict, LEDGER_CAUSE_INSUFFICIENT_FUNDS, account);
    if (posted > 0 && terms->ceiling.is_set &&
        state->available + state->held + posted > terms->ceiling.amount)
        object(verdict, LEDGER_CAUSE_OVER_CEILING, account);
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
    if (asked->kind == LEDGER_PENDING)
        verdict->held_change.amounts[account] = history_debit(amount);
    else
        verdict->posted_change.amounts[account] = amount;
    if (state->terms.state == 0)
        object(verdict, LEDGER_CAUSE_NO_ACCOUNT, account);
    else if (asked->time_ms > 0 && state->terms.state != LEDGER_IMPORTING)
        object(verdict, LEDGER_CAUSE_NOT_IMPORTING, account);
    else if (asked->time_ms > 0 && asked->time_ms < newest_date_ms(&history->accounts[account], ts))
        object(verdict, LEDGER_CAUSE_OUT_OF_ORDER, account);
    else if (asked->time_ms == 0 && (amount != 0 || asked->kind != LEDGER_POSTING))
        judge_live_leg(state, account, verdict);
}

struct history_verdict history_verdict_at(const struct history *history,
                                          const struct books_content *content, uint64_t ts) {
    const struct ledger_transfer *asked = &content->transfer;
    struct history_verdict verdict = {.original = content->of, .legs = content->legs};
    const uint64_t order_ts = content->order != BOOKS_NONE ? history->order_ts[content->order] : 0;
    if (order_ts > 0 && order_ts <= ts)
        object(&verdict, asked->guard_count > 0 ? LEDGER_CAUSE_GUARD : LEDGER_CAUSE_OPERATION,
               NO_ACCOUNT_NAMED);
    if (asked->kind == LEDGER_POSTING && !resolve_posting(history, ts, &verdict)) return verdict;
    if (asked->kind == LEDGER_REVERSAL && !resolve_reversal(history, ts, &verdict)) return verdict;
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++)
        if (books_name(&verdict.legs, account)) judge_leg(history, asked, account, ts, &verdict);
    verdict.is_unbalanced =
        verdict.legs.amounts[BOOKS_DOLLAR_WORLD] + verdict.legs.amounts[BOOKS_DOLLARS] != 0;
    return verdict;
}

bool history_objects(const struct history *history, const struct books_content *content,
                     enum ledger_cause cause, uint32_t account, uint64_t from_ts, uint64_t to_ts) {
    if (cause == LEDGER_CAUSE_IMPORTING) return false; /* it makes a transfer wait instead */
    for (uint64_t ts = from_ts; ts <= to_ts && ts < UINT64_MAX; ts = history_next_ts(history, ts))
        if (history_verdict_at(history, content, ts).causes[account] >> cause & 1) return true;
    return false;
}
