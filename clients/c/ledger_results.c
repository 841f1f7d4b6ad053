#include "clients/c/ledger_results.h"

const struct flotilla_decline *library_ledger_decline(struct arena *arena,
                                                      const struct ledger_decline *from) {
    if (from->cause == LEDGER_CAUSE_NONE) return NULL;
    struct flotilla_decline *decline = arena_alloc(arena, sizeof(*decline));
    *decline = (struct flotilla_decline){.cause = (enum flotilla_cause)from->cause,
                                         .account = arena_copy_text(arena, from->account),
                                         .index = from->index,
                                         .refusal = from->refusal == TXN_DONE
                                                        ? FLOTILLA_REFUSAL_NONE
                                                        : library_refusal(from->refusal)};
    return decline;
}

const struct flotilla_balances *library_ledger_balances(struct arena *arena,
                                                        const struct ledger_balances *from) {
    struct flotilla_balances *balances = arena_alloc(arena, sizeof(*balances));
    *balances = (struct flotilla_balances){
        .posted = library_amount_text(arena, ledger_posted(from->available, from->held)),
        .held = library_amount_text(arena, from->held),
        .available = library_amount_text(arena, from->available),
        .at = from->at,
        .exact = from->exact};
    return balances;
}

static const char *copy_bound(struct arena *arena, struct ledger_bound bound) {
    return bound.is_set ? library_amount_text(arena, bound.amount) : "none";
}

const struct flotilla_account *library_ledger_account(struct arena *arena,
                                                      const struct ledger_account *from) {
    struct flotilla_account *account = arena_alloc(arena, sizeof(*account));
    *account = (struct flotilla_account){
        .id = arena_copy_text(arena, from->id),
        .currency = arena_copy_text(arena, slice_from_text(from->terms.currency)),
        .decimals = from->terms.decimals,
        .state = (enum flotilla_account_state)from->terms.state,
        .floor = copy_bound(arena, from->terms.floor),
        .ceiling = copy_bound(arena, from->terms.ceiling),
        .data = library_copy_terminated(arena, from->data),
        .balances = library_ledger_balances(arena, &from->balances)};
    return account;
}

/* `reversed` may be NULL. */
static const struct flotilla_booked_leg *copy_legs(struct arena *arena,
                                                   const struct ledger_leg *from, uint32_t count,
                                                   const txn_amount *reversed) {
    struct flotilla_booked_leg *legs =
        ARENA_NEW_ARRAY(arena, struct flotilla_booked_leg, count + 1);
    for (uint32_t i = 0; i < count; i++)
        legs[i] = (struct flotilla_booked_leg){
            .account = arena_copy_text(arena, from[i].account),
            .amount = library_amount_text(arena, from[i].amount),
            .currency = arena_copy_text(arena, from[i].currency),
            .reversed = library_amount_text(arena, reversed ? reversed[i] : 0)};
    return legs;
}

static const char *const *copy_ids(struct arena *arena, const struct slice *from, uint32_t count) {
    const char **ids = ARENA_NEW_ARRAY(arena, const char *, count + 1);
    for (uint32_t i = 0; i < count; i++)
        ids[i] = arena_copy_text(arena, from[i]);
    return ids;
}

const struct flotilla_transfer *library_ledger_transfer(struct arena *arena,
                                                        const struct ledger_history *from) {
    const struct ledger_record *record = &from->record;
    struct flotilla_transfer *transfer = arena_alloc(arena, sizeof(*transfer));
    const uint32_t remaining_count = from->remaining ? record->leg_count : 0;
    *transfer = (struct flotilla_transfer){
        .id = arena_copy_text(arena, record->id),
        .kind = (enum flotilla_transfer_kind)record->kind,
        .state = (enum flotilla_transfer_state)ledger_history_state(from),
        .legs = copy_legs(arena, record->legs, record->leg_count, from->reversed),
        .leg_count = record->leg_count,
        .of = arena_copy_text(arena, record->of),
        .data = library_copy_terminated(arena, record->data),
        .version = record->version,
        .imported = record->imported,
        .decline = library_ledger_decline(arena, &record->decline),
        .deadline_ms = record->moment_ms,
        .ended_at = from->end ? from->end->version : 0,
        .posting = from->end ? arena_copy_text(arena, from->end->posting) : "",
        .reversals = copy_ids(arena, from->reversals, from->reversal_count),
        .reversal_count = from->reversal_count,
        .more_reversals = from->more_reversals,
        .user = arena_copy_text(arena, record->user),
        .redacted = record->redacted,
        .forced = record->forced,
        .keep_open = record->keep_open,
        .postings = copy_ids(arena, from->postings, from->posting_count),
        .posting_count = from->posting_count,
        .adjustments = copy_ids(arena, from->adjustments, from->adjustment_count),
        .adjustment_count = from->adjustment_count,
        .remaining = copy_legs(arena, from->remaining, remaining_count, NULL),
        .remaining_count = remaining_count};
    return transfer;
}

struct flotilla_account_entry library_ledger_entry(struct arena *arena,
                                                   const struct ledger_entry *from) {
    return (struct flotilla_account_entry){
        .version = from->version,
        .transfer = arena_copy_text(arena, from->transfer),
        .kind = (enum flotilla_transfer_kind)from->kind,
        .amount = library_amount_text(arena, from->movement.posted),
        .held_amount = library_amount_text(arena, from->movement.held),
        .posted = library_amount_text(arena, ledger_posted(from->available, from->held)),
        .held = library_amount_text(arena, from->held),
        .available = library_amount_text(arena, from->available),
        .imported = from->imported,
        .record = from->record ? library_ledger_transfer(arena, from->record) : NULL};
}

struct flotilla_recorded_change library_ledger_change(struct arena *arena,
                                                      const struct ledger_change_record *from) {
    return (struct flotilla_recorded_change){
        .id = arena_copy_text(arena, from->id),
        .version = from->version,
        .user = arena_copy_text(arena, from->user),
        .opened = from->what & LEDGER_CHANGED_OPENED,
        .changed_state = from->what & LEDGER_CHANGED_STATE,
        .changed_floor = from->what & LEDGER_CHANGED_FLOOR,
        .changed_ceiling = from->what & LEDGER_CHANGED_CEILING,
        .changed_data = from->what & LEDGER_CHANGED_DATA,
        .redacted = from->what & LEDGER_CHANGED_REDACTED,
        .currency = arena_copy_text(arena, slice_from_text(from->terms.currency)),
        .decimals = from->terms.decimals,
        .state = (enum flotilla_account_state)from->terms.state,
        .floor = copy_bound(arena, from->terms.floor),
        .ceiling = copy_bound(arena, from->terms.ceiling)};
}

const struct flotilla_ledger_total *library_ledger_total(struct arena *arena,
                                                         const struct ledger_total *from) {
    struct flotilla_ledger_total *total = arena_alloc(arena, sizeof(*total));
    *total = (struct flotilla_ledger_total){.currency = arena_copy_text(arena, from->currency),
                                            .decimals = from->decimals,
                                            .prefix = arena_copy_text(arena, from->prefix),
                                            .accounts = from->accounts,
                                            .debits = library_amount_text(arena, from->debits),
                                            .credits = library_amount_text(arena, from->credits),
                                            .held = library_amount_text(arena, from->held)};
    return total;
}
