/* What a call tells beyond its code. */
#include "clients/c/internal.h"

#define INTERRUPTED_TEXT "interrupted; close the connection"

static const enum flotilla_code codes[] = {
    [ROUTER_TXN_OPEN] = FLOTILLA_OK,
    [ROUTER_TXN_COMMITTED] = FLOTILLA_OK,
    [ROUTER_TXN_UNKNOWN] = FLOTILLA_UNKNOWN,
    [ROUTER_TXN_CONFLICT] = FLOTILLA_CONFLICT,
    [ROUTER_TXN_UNAVAILABLE] = FLOTILLA_UNAVAILABLE,
    [ROUTER_TXN_ABORTED] = FLOTILLA_ABORTED,
    [ROUTER_TXN_REFUSED] = FLOTILLA_REFUSED,
    [ROUTER_TXN_DEADLINE] = FLOTILLA_DEADLINE,
    [ROUTER_TXN_TOO_LARGE] = FLOTILLA_TOO_LARGE,
    [ROUTER_TXN_INVALID] = FLOTILLA_INVALID,
    [ROUTER_TXN_DENIED] = FLOTILLA_DENIED,
};

enum flotilla_refusal library_refusal(enum txn_result result) {
    switch (result) {
    case TXN_REFUSED_GUARD:
        return FLOTILLA_REFUSAL_GUARD;
    case TXN_REFUSED_EXISTS:
        return FLOTILLA_REFUSAL_EXISTS;
    case TXN_REFUSED_NOT_A_NUMBER:
        return FLOTILLA_REFUSAL_NOT_A_NUMBER;
    case TXN_REFUSED_OVERFLOW:
        return FLOTILLA_REFUSAL_OVERFLOW;
    case TXN_REFUSED_BOUND:
        return FLOTILLA_REFUSAL_BOUND;
    case TXN_REFUSED_REQUEST_ID_REUSED:
        return FLOTILLA_REFUSAL_REQUEST_ID_REUSED;
    case TXN_REFUSED_MISSING:
        return FLOTILLA_REFUSAL_MISSING;
    case TXN_REFUSED_JOURNAL_KEYS:
        return FLOTILLA_REFUSAL_JOURNAL_KEYS;
    case TXN_REFUSED_JOURNAL_BOUND:
        return FLOTILLA_REFUSAL_JOURNAL_BOUND;
    case TXN_REFUSED_MISMATCH:
        return FLOTILLA_REFUSAL_MISMATCH;
    case TXN_REFUSED_HOLD_ENDED:
        return FLOTILLA_REFUSAL_HOLD_ENDED;
    default:
        return FLOTILLA_REFUSAL_OTHER;
    }
}

const struct flotilla_report *flotilla_last(const struct flotilla *db) {
    if (db->reports.id_is_fixed) *db->reports.id_is_fixed = true;
    return &db->reports.last;
}

struct arena *library_report_arena(struct flotilla *db) {
    return &db->reports.arenas[db->reports.used];
}

struct flotilla_bytes library_copy_terminated(struct arena *arena, struct slice bytes) {
    return (struct flotilla_bytes){arena_copy_text(arena, bytes), bytes.len};
}

const char *library_amount_text(struct arena *arena, txn_amount amount) {
    uint8_t text[TXN_AMOUNT_TEXT_BYTES_MAX];
    return arena_copy_text(arena, slice_make(text, txn_amount_format(amount, text)));
}

enum flotilla_code library_code(enum router_code code) {
    if (code == ROUTER_OK) return FLOTILLA_OK;
    return code == ROUTER_UNKNOWN ? FLOTILLA_UNKNOWN : codes[router_txn_state_of_failure(code)];
}

void library_report_ending(struct flotilla *db, enum reason reason) {
    if (db->reports.code != FLOTILLA_INVALID) return;
    db->reports.last.ended = reason == REASON_ENDED || reason == REASON_IDLE;
    db->reports.last.idle = reason == REASON_IDLE;
}

static enum flotilla_code report(struct flotilla *db, enum flotilla_code code,
                                 struct router_txn_view view) {
    struct library_reports *reports = &db->reports;
    if (code == FLOTILLA_UNAVAILABLE && library_client_interrupted(db->client)) {
        code = FLOTILLA_INTERRUPTED;
        view.outcome.text = SLICE_LITERAL(INTERRUPTED_TEXT);
    }
    reports->id_is_fixed = NULL;
    reports->used ^= 1;
    struct arena *arena = library_report_arena(db);
    arena_reset(arena);
    reports->last = (struct flotilla_report){
        .text = library_copy_terminated(arena, view.outcome.text).data,
        .key = library_copy_terminated(arena, view.outcome.key),
        .refusal = code == FLOTILLA_REFUSED ? library_refusal(view.outcome.refusal)
                                            : FLOTILLA_REFUSAL_NONE,
        .version = view.outcome.commit_ts,
        .replayed = view.outcome.replayed,
        .request_id = library_copy_terminated(arena, view.request_id),
        .anchor = library_copy_terminated(arena, view.anchor),
        .result = library_copy_terminated(arena, view.outcome.result),
        .steps_differed = view.outcome.steps_differed,
        .standby = code == FLOTILLA_INVALID && view.outcome.met_standby};
    reports->code = code;
    library_report_ending(db, view.outcome.ended);
    return code;
}

enum flotilla_code library_report(struct flotilla *db, const struct router_txn_view *view) {
    return report(db, codes[view->outcome.state], *view);
}

enum flotilla_code library_report_text(struct flotilla *db, enum flotilla_code code,
                                       struct slice text) {
    return report(db, code, (struct router_txn_view){.outcome.text = text});
}

enum flotilla_code library_report_invalid(struct flotilla *db, const char *text) {
    return library_report_text(db, FLOTILLA_INVALID, slice_from_text(text));
}

enum flotilla_code library_report_given_up(struct flotilla *db, enum flotilla_code code) {
    if (!library_client_interrupted(db->client)) return code;
    db->reports.last.text = INTERRUPTED_TEXT;
    db->reports.code = FLOTILLA_INTERRUPTED;
    return FLOTILLA_INTERRUPTED;
}
