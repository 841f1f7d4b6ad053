#include "layers/ledger/calls/choice.h"

#include "layers/ledger/calls/call.h"

/* Appends the sentence, and is false. */
#define REJECT(error, ...) (buf_printf(error, __VA_ARGS__), false)

/* The legs of one currency. */
struct currency {
    uint32_t first, last_source, rest; /* positions; the last two count if there is such a leg */
    uint32_t sources, rests;
    txn_amount credits, debits; /* of its fixed legs, without a sign */
};

bool ledger_has_choices(const struct ledger_transfer *transfer) {
    for (uint32_t i = 0; i < transfer->leg_count; i++)
        if (transfer->legs[i].choice != LEDGER_CHOICE_FIXED) return true;
    return false;
}

static void count_leg(struct currency *currency, const struct ledger_leg *leg, uint32_t position) {
    if (ledger_leg_is_source(leg)) {
        currency->sources++;
        currency->last_source = position;
    } else if (leg->choice == LEDGER_CHOICE_REST) {
        currency->rests++;
        currency->rest = position;
    } else if (leg->amount > 0) {
        currency->credits += leg->amount;
    } else {
        currency->debits -= leg->amount;
    }
}

/* False: an earlier leg has the same currency as the one at `first`. */
static bool gather_currency(const struct ledger_transfer *transfer,
                            const struct ledger_terms *terms, uint32_t first,
                            struct currency *currency) {
    *currency = (struct currency){.first = first};
    for (uint32_t i = 0; i < transfer->leg_count; i++) {
        if (!ledger_same_currency(&terms[first], &terms[i])) continue;
        if (i < first) return false;
        count_leg(currency, &transfer->legs[i], i);
    }
    return true;
}

/* ---- validation ---- */

static bool validate_leg(const struct ledger_leg *leg, struct buf *error) {
    if (leg->choice > LEDGER_CHOICE_LAST)
        return REJECT(error, "account %.*s: there is no such choice", LEDGER_TEXT(leg->account));
    if (!ledger_amount_fits(leg->amount))
        return REJECT(error, "the amounts must lie between -2^126 and 2^126");
    if (leg->choice == LEDGER_CHOICE_UP_TO)
        return leg->amount < 0 ||
               REJECT(error, "account %.*s: `up_to` is a debit, so its amount must be negative",
                      LEDGER_TEXT(leg->account));
    return leg->choice == LEDGER_CHOICE_FIXED || leg->amount == 0 ||
           REJECT(error, "account %.*s: `%s` takes no amount; use `up_to` to set a limit",
                  LEDGER_TEXT(leg->account), ledger_choice_name(leg->choice));
}

bool ledger_validate_choices(const struct ledger_transfer *transfer, struct buf *error) {
    struct currency all = {0};
    if (transfer->of.len > 0)
        return REJECT(error, "the ledger chooses no amounts for a posting, a reversal or an "
                             "adjustment; give each leg its amount");
    for (uint32_t i = 0; i < transfer->leg_count; i++) {
        if (!validate_leg(&transfer->legs[i], error)) return false;
        count_leg(&all, &transfer->legs[i], i);
        if (!ledger_amount_fits(all.credits) || !ledger_amount_fits(all.debits))
            return REJECT(error, "the fixed debits and credits must each sum to less than 2^126");
    }
    return all.sources > 0 || all.credits > 0 || all.debits > 0 ||
           REJECT(error, "all amounts are 0; a transfer must move something");
}

/* NULL: it can balance. */
static const char *flaw_of(const struct currency *currency) {
    if (currency->rests > 1) return "have more than one `rest`; keep one";
    if (currency->rests == 1) return NULL;
    if (currency->sources > 0 && currency->credits <= currency->debits)
        return "have no credit for their chosen debits; add one, or a leg that takes the `rest`";
    if (currency->sources == 0 && currency->credits != currency->debits)
        return "do not sum to zero; correct them, or add a leg that takes the `rest`";
    return NULL;
}

bool ledger_validate_choices_balance(const struct ledger_transfer *transfer,
                                     const struct ledger_terms *terms, struct buf *error) {
    struct currency currency;
    for (uint32_t i = 0; i < transfer->leg_count; i++) {
        if (!gather_currency(transfer, terms, i, &currency)) continue;
        const char *flaw = flaw_of(&currency);
        if (flaw)
            return REJECT(error, "the legs in %s (%u decimals), such as account %.*s, %s",
                          terms[i].currency, terms[i].decimals,
                          LEDGER_TEXT(transfer->legs[i].account), flaw);
    }
    return true;
}

/* ---- choosing ---- */

/* Rules 1 and 2. A raw write may have left any number as `available`. */
static struct ledger_chosen draw(const struct ledger_leg *source, txn_amount wanted,
                                 const struct ledger_terms *terms, txn_amount available) {
    const txn_amount floor = terms->floor.amount;
    if (source->choice == LEDGER_CHOICE_UP_TO && -source->amount < wanted) wanted = -source->amount;
    if (wanted == 0 || available >= floor + wanted)
        return (struct ledger_chosen){.amount = -wanted};
    return (struct ledger_chosen){.amount = available > floor ? floor - available : 0,
                                  .is_exhausted = true};
}

/* Rules 3 and 4. False: the currency is not covered. */
static bool settle(const struct ledger_transfer *transfer, const struct currency *currency,
                   const struct ledger_terms *terms, const txn_amount *available,
                   struct ledger_chosen *chosen) {
    const txn_amount credits = currency->credits;
    const txn_amount enough = credits > currency->debits ? credits : LEDGER_AMOUNT_MAX;
    txn_amount debits = currency->debits;
    bool has_sweep = false;
    for (uint32_t i = currency->first; i < transfer->leg_count; i++) {
        const struct ledger_leg *leg = &transfer->legs[i];
        if (!ledger_leg_is_source(leg) || !ledger_same_currency(&terms[currency->first], &terms[i]))
            continue;
        const bool sweeps = leg->choice == LEDGER_CHOICE_ALL && currency->rests > 0;
        const txn_amount limit = sweeps ? LEDGER_AMOUNT_MAX : enough;
        chosen[i] = draw(leg, limit > debits ? limit - debits : 0, &terms[i], available[i]);
        debits -= chosen[i].amount;
        has_sweep |= sweeps;
    }
    if (currency->rests == 0) return debits == credits;
    if (has_sweep && debits < credits) return false;
    chosen[currency->rest].amount = debits - credits;
    return true;
}

struct ledger_decline ledger_choose(const struct ledger_transfer *transfer,
                                    const struct ledger_terms *terms, const txn_amount *available,
                                    struct ledger_chosen *chosen) {
    const struct ledger_leg *last_source = NULL;
    const struct ledger_leg *lacking = NULL;
    struct currency currency;
    bool moves = false;
    for (uint32_t i = 0; i < transfer->leg_count; i++)
        chosen[i] = (struct ledger_chosen){.amount = transfer->legs[i].amount};
    for (uint32_t i = 0; i < transfer->leg_count; i++) {
        if (gather_currency(transfer, terms, i, &currency) &&
            !settle(transfer, &currency, terms, available, chosen) && !lacking)
            lacking = &transfer->legs[currency.last_source];
        if (ledger_leg_is_source(&transfer->legs[i])) last_source = &transfer->legs[i];
        moves |= chosen[i].amount != 0;
    }
    if (!moves) lacking = last_source;
    if (!lacking) return (struct ledger_decline){.cause = LEDGER_CAUSE_NONE};
    return (struct ledger_decline){LEDGER_CAUSE_INSUFFICIENT_FUNDS, lacking->account};
}
