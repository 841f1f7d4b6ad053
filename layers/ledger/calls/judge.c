#include "layers/ledger/calls/judge.h"

static struct ledger_decline because(enum ledger_cause cause, struct slice account) {
    return (struct ledger_decline){.cause = cause, .account = account};
}

static struct ledger_decline no_objection(void) {
    return because(LEDGER_CAUSE_NONE, SLICE_EMPTY);
}

struct ledger_decline ledger_judge_pending(const struct ledger_record *pending,
                                           const struct ledger_end *end) {
    if (pending->decline.cause != LEDGER_CAUSE_NONE)
        return because(LEDGER_CAUSE_NO_TRANSFER, SLICE_EMPTY);
    if (!ledger_is_authorization(pending)) return because(LEDGER_CAUSE_NOT_PENDING, SLICE_EMPTY);
    if (!end || end->kind == LEDGER_PENDING) return no_objection();
    if (end->kind == LEDGER_POSTING || end->posting.len > 0)
        return because(LEDGER_CAUSE_ALREADY_POSTED, SLICE_EMPTY);
    return because(end->kind == LEDGER_VOID ? LEDGER_CAUSE_ALREADY_VOIDED : LEDGER_CAUSE_EXPIRED,
                   SLICE_EMPTY);
}

struct ledger_decline ledger_judge_adjustment(struct arena *arena,
                                              const struct ledger_transfer *asked,
                                              const struct ledger_authorization *pending,
                                              struct ledger_record *record) {
    record->leg_count = asked->leg_count;
    record->legs = ARENA_NEW_ARRAY(arena, struct ledger_leg, asked->leg_count + 1);
    for (uint32_t i = 0; i < asked->leg_count; i++) {
        struct ledger_leg leg = {asked->legs[i].account, asked->legs[i].amount};
        const uint32_t at = ledger_find_leg(&pending->rest, leg.account);
        if (at == pending->rest.leg_count)
            return because(LEDGER_CAUSE_EXCEEDS_ORIGINAL, leg.account);
        if (!ledger_amount_fits(pending->rest.legs[at].amount + leg.amount))
            return because(LEDGER_CAUSE_OVERFLOW, leg.account);
        leg.released = ledger_authorization_release(pending, record, at, leg.amount);
        if (leg.released < 0) return because(LEDGER_CAUSE_EXCEEDS_ORIGINAL, leg.account);
        record->legs[i] = leg;
    }
    return no_objection();
}

struct ledger_decline ledger_judge_posting(struct arena *arena, const struct ledger_transfer *asked,
                                           const struct ledger_authorization *pending,
                                           struct ledger_record *record) {
    const struct ledger_record *rest = &pending->rest;
    struct ledger_leg *legs = ARENA_NEW_ARRAY(arena, struct ledger_leg, rest->leg_count + 1);
    bool moves = false;
    record->leg_count = rest->leg_count;
    record->legs = legs;
    for (uint32_t i = 0; i < rest->leg_count; i++)
        legs[i] = (struct ledger_leg){rest->legs[i].account,
                                      asked->leg_count == 0 ? rest->legs[i].amount : 0};
    for (uint32_t i = 0; i < asked->leg_count; i++) {
        const struct ledger_leg *leg = &asked->legs[i];
        const uint32_t at = ledger_find_leg(rest, leg->account);
        if (at == rest->leg_count ||
            ledger_authorization_release(pending, record, at, leg->amount) < 0)
            return because(LEDGER_CAUSE_EXCEEDS_ORIGINAL, leg->account);
        legs[at].amount = leg->amount;
    }
    for (uint32_t i = 0; i < rest->leg_count; i++) {
        legs[i].released = ledger_authorization_release(pending, record, i, legs[i].amount);
        moves |= legs[i].amount != 0;
    }
    return moves ? no_objection() : because(LEDGER_CAUSE_EXCEEDS_ORIGINAL, SLICE_EMPTY);
}

/* What would undo the rest of the leg. */
static txn_amount rest_of(const struct ledger_leg *leg, txn_amount reversed) {
    const txn_amount whole = leg->amount < 0 ? -leg->amount : leg->amount;
    const txn_amount rest = reversed >= 0 && reversed < whole ? whole - reversed : 0;
    return leg->amount < 0 ? rest : -rest;
}

static bool lies_within(txn_amount amount, txn_amount rest) {
    return rest < 0 ? amount >= rest && amount <= 0 : amount >= 0 && amount <= rest;
}

struct ledger_decline ledger_judge_reversal(struct arena *arena,
                                            const struct ledger_transfer *asked,
                                            const struct ledger_record *original,
                                            const txn_amount *reversed,
                                            struct ledger_record *record) {
    record->leg_count = 0;
    record->legs = ARENA_NEW_ARRAY(arena, struct ledger_leg, original->leg_count + 1);
    for (uint32_t i = 0; i < asked->leg_count; i++) {
        const struct ledger_leg *leg = &asked->legs[i];
        const uint32_t at = ledger_find_leg(original, leg->account);
        if (at == original->leg_count ||
            !lies_within(leg->amount, rest_of(&original->legs[at], reversed[at])))
            return because(LEDGER_CAUSE_EXCEEDS_ORIGINAL, leg->account);
        record->legs[record->leg_count++] = (struct ledger_leg){leg->account, leg->amount};
    }
    for (uint32_t i = 0; asked->leg_count == 0 && i < original->leg_count; i++) {
        const struct ledger_leg *leg = &original->legs[i];
        const txn_amount rest = rest_of(leg, reversed[i]);
        if (rest != 0) record->legs[record->leg_count++] = (struct ledger_leg){leg->account, rest};
    }
    if (record->leg_count == 0) return because(LEDGER_CAUSE_EXCEEDS_ORIGINAL, SLICE_EMPTY);
    return no_objection();
}

/* A posting keeps the accounts of its pending transfer, so one without an amount may have closed.
 * Lowering is like a void, which no state forbids. */
static bool ignores_state(const struct ledger_record *record, const struct ledger_leg *leg) {
    if (ledger_is_adjustment(record)) return leg->amount == 0 || leg->released > 0;
    return record->kind == LEDGER_POSTING && leg->amount == 0;
}

struct ledger_decline ledger_judge_states(const struct ledger_record *record,
                                          const struct ledger_terms *terms) {
    for (uint32_t i = 0; i < record->leg_count; i++) {
        const struct ledger_leg *leg = &record->legs[i];
        if (ignores_state(record, leg)) continue;
        if (terms[i].state == LEDGER_CLOSED) return because(LEDGER_CAUSE_CLOSED, leg->account);
        if (terms[i].state == LEDGER_IMPORTING)
            return because(LEDGER_CAUSE_IMPORTING, leg->account);
        if (terms[i].state == LEDGER_FROZEN && leg->amount < 0 && !record->forced)
            return because(LEDGER_CAUSE_FROZEN, leg->account);
    }
    return no_objection();
}
