/* The amounts that a ledger must choose for a request, from the balances of one moment. */
#include "tests/sim/ledger/history.h"

struct currency {
    txn_amount sum; /* of the amounts so far */
    bool has_price; /* its fixed legs sum to a credit, at which all sources but sweeps stop */
    bool is_swept;  /* it has both ALL and REST */
    uint32_t last_source, rest; /* accounts */
};

static txn_amount smaller(txn_amount a, txn_amount b) {
    return a < b ? a : b;
}

static bool sweeps(const struct ledger_leg *source, const struct currency *currency) {
    return source->choice == LEDGER_CHOICE_ALL && currency->rest != BOOKS_NONE;
}

static txn_amount debit_of(const struct ledger_leg *source, const struct history_state *state,
                           const struct currency *currency) {
    const txn_amount floor = state->terms.floor.is_set ? state->terms.floor.amount : 0;
    txn_amount debit = state->available > floor ? state->available - floor : 0;
    if (source->choice == LEDGER_CHOICE_UP_TO) debit = smaller(debit, -source->amount);
    if (!currency->has_price || sweeps(source, currency)) return debit;
    return currency->sum > 0 ? smaller(debit, currency->sum) : 0;
}

void history_choose(const struct history *history, const struct books_content *content, uint64_t ts,
                    struct history_verdict *verdict) {
    struct currency currencies[BOOKS_CURRENCIES] = {{.rest = BOOKS_NONE}, {.rest = BOOKS_NONE}};
    txn_amount *amounts = verdict->legs.amounts;
    uint32_t last_source = HISTORY_NO_ACCOUNT;
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++) {
        struct currency *currency = &currencies[books_currency_of(account)];
        if (content->choices[account] == LEDGER_CHOICE_REST) currency->rest = account;
        if (content->choices[account] == LEDGER_CHOICE_FIXED) currency->sum += amounts[account];
        currency->has_price = currency->sum > 0;
    }
    for (uint32_t i = 0; i < content->transfer.leg_count; i++) {
        const struct ledger_leg *leg = &content->transfer.legs[i];
        if (leg->choice == LEDGER_CHOICE_FIXED || leg->choice == LEDGER_CHOICE_REST) continue;
        const uint32_t account = books_account_of(history->books, leg->account);
        struct currency *currency = &currencies[books_currency_of(account)];
        amounts[account] = -debit_of(leg, history_state_at(history, account, ts), currency);
        currency->sum += amounts[account];
        currency->is_swept |= sweeps(leg, currency);
        currency->last_source = last_source = account;
    }
    for (const struct currency *own = currencies; own < currencies + BOOKS_CURRENCIES; own++) {
        const bool balances = own->rest != BOOKS_NONE && !(own->is_swept && own->sum > 0);
        if (own->rest != BOOKS_NONE) amounts[own->rest] = balances ? -own->sum : 0;
        if (!balances && own->sum != 0)
            history_object(verdict, LEDGER_CAUSE_INSUFFICIENT_FUNDS, own->last_source);
    }
    if (!history_moves(&verdict->legs))
        history_object(verdict, LEDGER_CAUSE_INSUFFICIENT_FUNDS, last_source);
}
