#include "ledger/judge.h"

#include "ledger/booking.h"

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
    if (pending->kind != LEDGER_PENDING) return because(LEDGER_CAUSE_NOT_PENDING, SLICE_EMPTY);
    if (!end) return no_objection();
    if (end->kind == LEDGER_POSTING) return because(LEDGER_CAUSE_ALREADY_POSTED, SLICE_EMPTY);
    return because(end->kind == LEDGER_VOID ? LEDGER_CAUSE_ALREADY_VOIDED : LEDGER_CAUSE_EXPIRED,
                   SLICE_EMPTY);
}

struct ledger_decline ledger_judge_posting(struct arena *arena, const struct ledger_transfer *asked,
                                           const struct ledger_record *pending,
                                           struct ledger_record *record) {
    record->leg_count = pending->leg_count;
    record->legs = ARENA_NEW_ARRAY(arena, struct ledger_leg, pending->leg_count + 1);
    for (uint32_t i = 0; i < pending->leg_count; i++) {
        const struct ledger_leg *leg = &pending->legs[i];
        record->legs[i] = (struct ledger_leg){.account = leg->account,
                                              .amount = asked->leg_count == 0 ? leg->amount : 0,
                                              .released = leg->amount < 0 ? -leg->amount : 0};
    }
    for (uint32_t i = 0; i < asked->leg_count; i++) {
        const struct ledger_leg *leg = &asked->legs[i];
        const uint32_t at = ledger_find_leg(pending, leg->account);
        if (at == pending->leg_count || -leg->amount > record->legs[at].released)
            return because(LEDGER_CAUSE_EXCEEDS_ORIGINAL, leg->account);
        record->legs[at].amount = leg->amount;
    }
    return no_objection();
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
 */
struct ledger_decline ledger_judge_states(const struct ledger_record *record,
                                          const struct ledger_terms *terms) {
    for (uint32_t i = 0; i < record->leg_count; i++) {
        const struct ledger_leg *leg = &record->legs[i];
        if (leg->amount == 0 && record->kind == LEDGER_POSTING) continue;
        if (terms[i].state == LEDGER_CLOSED) return because(LEDGER_CAUSE_CLOSED, leg->account);
        if (terms[i].state == LEDGER_IMPORTING)
            return because(LEDGER_CAUSE_IMPORTING, leg->account);
        if (terms[i].state == LEDGER_FROZEN && leg->amount < 0)
            return because(LEDGER_CAUSE_FROZEN, leg->account);
    }
    return no_objection();
}
