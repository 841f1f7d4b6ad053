/* Who may make a ledger's call, and the audit of forced transfers. */
#include "layers/ledger/rpc/serving.h"
#include "range/audit_rules.h"

/* The key is that of the transfer's record. An id may be personal, so the detail has none. */
static void audit_forced(struct ledger_serving *serving, const struct ledger_request *request) {
    const struct ledger_key record = {LEDGER_ROW_RECORD, request->ledger,
                                      .hash = ledger_hash(&serving->arena, request->transfers->id)};
    struct buf detail = {0};
    buf_printf(&detail, "permitted: ledger=");
    buf_append(&detail, request->ledger);
    rpc_call_audit(serving->caller.call,
                   &(struct audit_event){.kind = AUDIT_DATA,
                                         .action = "ledger force",
                                         .detail = slice_from_buf(&detail),
                                         .key = ledger_key_encode(&serving->arena, &record),
                                         .succeeded = true});
    buf_done(&detail);
}

enum router_code ledger_serving_admit(struct ledger_serving *serving,
                                      const struct ledger_request *request, struct buf *error) {
    if (!ledger_name_is_valid(request->ledger)) return ROUTER_OK;
    const enum access_permission needed = ledger_permission(request);
    const struct ledger_span span =
        ledger_span_of(&serving->arena, ledger_prefix(&serving->arena, request->ledger));
    const enum router_code code =
        kv_access_check_span(&serving->caller, needed, span.start, span.end, error);
    if (code != ROUTER_OK || needed != ACCESS_LEDGER_FORCE) return code;
    if (!serving->has_audit_room && !audit_has_room_for_data()) {
        buf_printf(error, RANGE_NO_AUDIT_ROOM);
        return ROUTER_BUSY;
    }
    serving->has_audit_room = true;
    audit_forced(serving, request);
    return ROUTER_OK;
}

struct ledger_reply ledger_refusal(enum router_code code, struct slice text) {
    struct ledger_reply refusal = {.result = LEDGER_FAILED, .text = text, .failure.code = code};
    if (code == ROUTER_INVALID) refusal.result = LEDGER_INVALID;
    if (code == ROUTER_DENIED) refusal.result = LEDGER_DENIED;
    return refusal;
}
