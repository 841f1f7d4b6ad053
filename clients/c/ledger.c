/* A call of the ledger's service, and its report. */
#include "clients/c/ledger.h"

#define NEEDS_A_SERVER \
    "only routers and nodes keep ledgers; connect by `addresses` instead of `placement`"

const struct ledger_reply *library_ledger_ask(const struct flotilla_ledger *ledger,
                                              struct library_ledger_call call) {
    static const struct ledger_reply needs_a_server = {
        LEDGER_INVALID, {(const uint8_t *)NEEDS_A_SERVER, sizeof(NEEDS_A_SERVER) - 1}};
    struct flotilla *db = ledger->db;
    if (db->route.own_router) return &needs_a_server;
    call.request.ledger = library_text_slice(ledger->name);
    call.timeout_us = library_timeout_us(ledger->timeout_ms);
    return library_ledger_call(db->client, db->ledgers, &call);
}

static enum flotilla_code code_of(const struct ledger_reply *reply) {
    static const enum flotilla_code codes[] = {
        [LEDGER_DONE] = FLOTILLA_OK,          [LEDGER_DECLINED] = FLOTILLA_REFUSED,
        [LEDGER_MISMATCH] = FLOTILLA_REFUSED, [LEDGER_NOT_FOUND] = FLOTILLA_REFUSED,
        [LEDGER_INVALID] = FLOTILLA_INVALID,  [LEDGER_DENIED] = FLOTILLA_DENIED,
        [LEDGER_DAMAGED] = FLOTILLA_DAMAGED};
    return reply->result == LEDGER_FAILED ? library_code(reply->failure.code)
                                          : codes[reply->result];
}

struct flotilla_transfer_outcome library_ledger_outcome(struct arena *arena,
                                                        const struct ledger_reply *reply) {
    static const enum flotilla_refusal refusals[LEDGER_FAILED + 1] = {
        [LEDGER_DECLINED] = FLOTILLA_REFUSAL_DECLINED,
        [LEDGER_MISMATCH] = FLOTILLA_REFUSAL_MISMATCH,
        [LEDGER_NOT_FOUND] = FLOTILLA_REFUSAL_MISSING};
    return (struct flotilla_transfer_outcome){
        .code = code_of(reply),
        .refusal = refusals[reply->result],
        .text = arena_copy_text(arena, reply->text),
        .decline = library_ledger_decline(arena, &reply->decline),
        .version = reply->transfer_count > 0 ? reply->transfers->record.version : 0,
        .replayed = reply->replayed};
}

enum flotilla_code library_ledger_report(struct flotilla *db, const struct ledger_reply *reply) {
    const enum flotilla_code code = library_report_text(db, code_of(reply), reply->text);
    const struct flotilla_transfer_outcome told =
        library_ledger_outcome(library_report_arena(db), reply);
    struct flotilla_report *report = &db->reports.last;
    report->refusal = told.refusal;
    report->decline = told.decline;
    report->version = told.version;
    report->replayed = told.replayed;
    report->standby = code == FLOTILLA_INVALID && reply->failure.reason == REASON_STANDBY;
    return code;
}
