#include "layers/ledger/calls/unfinished.h"

#include "layers/ledger/calls/decision.h"

#define RETRY_AFTER_US 250000U

enum { ENTRY, DECISION, ROWS };

static void fail_for_now(struct ledger_call *call, struct slice text) {
    call->reply = (struct ledger_reply){
        .failure = {.code = ROUTER_UNAVAILABLE, .retry_after_us = RETRY_AFTER_US}};
    ledger_call_refuse(call, LEDGER_FAILED, "%.*s", LEDGER_TEXT(text));
}

void ledger_call_await_import(struct ledger_call *call, const struct ledger_import_trace *trace,
                              struct slice account) {
    struct buf text = {0};
    ledger_import_trace_explain(&text, trace, call->request->ledger, account);
    fail_for_now(call, slice_from_buf(&text));
    buf_done(&text);
}

/* False: the call is answered. */
static bool take_entry(struct ledger_call *call, const struct range_row *row,
                       struct ledger_catalog_entry *ret_entry, struct ledger_imports *ret_imports) {
    const uint64_t draft = call->request->draft;
    if (!ledger_imports_read(&call->arena, row->value, row->version, ret_entry, ret_imports)) {
        ledger_call_damaged(call, "catalog entry of", call->request->ledger);
        return false;
    }
    if (draft == 0 || draft == ret_imports->draft) return true;
    ledger_call_refuse(call, LEDGER_INVALID,
                       "a discard, a drop or a repair has ended this import's draft");
    return false;
}

bool ledger_call_take_imports(struct ledger_call *call, const struct range_row *row,
                              struct ledger_imports *ret_imports) {
    struct ledger_catalog_entry entry;
    return take_entry(call, row, &entry, ret_imports);
}

bool ledger_call_may_seal(struct ledger_call *call, const struct range_row *row) {
    struct ledger_imports imports;
    if (!ledger_call_take_imports(call, row, &imports)) return false;
    const struct ledger_import_trace *trace = ledger_imports_naming(&imports, call->request->id);
    if (trace) ledger_call_await_import(call, trace, call->request->id);
    return !trace;
}

/* ---- telling and changing the traces ---- */

static void read_entry(struct ledger_call *call);

static void on_peeked(struct ledger_call *call, const struct router_reply *reply) {
    struct ledger_imports imports;
    if (!ledger_call_take_imports(call, reply->rows, &imports)) return;
    call->reply.imports = ledger_imports_encode(&call->arena, &imports);
    ledger_call_answer(call, LEDGER_DONE);
}

static void on_written(struct ledger_call *call, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_DONE)
        ledger_call_answer(call, LEDGER_DONE);
    else
        read_entry(call);
}

/* A late attempt must not bring back the trace of an import that has ended since. */
static bool needs_decision(const struct ledger_call *call) {
    return call->request->begins.len > 0 && ledger_call_has_id(call);
}

/* False: the call is answered. */
static bool change_traces(struct ledger_call *call, struct ledger_imports *imports) {
    const struct ledger_request *request = call->request;
    struct ledger_imports begun;
    for (uint32_t i = 0; i < request->completed_count; i++)
        ledger_imports_remove(imports, request->completed[i]);
    if (request->begins.len == 0) return true;
    if (!ledger_imports_decode(request->begins, &begun) || begun.count != 1) {
        ledger_call_refuse(call, LEDGER_INVALID, "`begins` is not the trace of one import");
        return false;
    }
    ledger_imports_remove(imports, begun.traces->digest);
    const struct ledger_import_trace *obstacle = ledger_imports_obstacle(imports, begun.traces);
    if (obstacle) {
        ledger_call_await_import(call, obstacle, SLICE_EMPTY);
        return false;
    }
    imports->traces[imports->count++] = *begun.traces;
    return true;
}

static void on_entry(struct ledger_call *call, const struct router_reply *reply) {
    const struct slice ledger = call->request->ledger;
    struct arena *arena = &call->arena;
    struct ledger_catalog_entry entry;
    struct ledger_imports imports;
    if (!take_entry(call, &reply->rows[ENTRY], &entry, &imports)) return;
    const bool is_repeat = needs_decision(call) && reply->rows[DECISION].version > 0;
    if (is_repeat || (call->request->begins.len == 0 && imports.count == 0)) {
        ledger_call_answer(call, LEDGER_DONE);
        return;
    }
    if (!change_traces(call, &imports)) return;
    if (!ledger_catalog_set(arena, &entry, LEDGER_CATALOG_IMPORTS,
                            ledger_imports_encode(arena, &imports))) {
        ledger_call_refuse(call, LEDGER_INVALID, "the ledger's catalog entry is full");
        return;
    }
    struct txn_guard guard = ledger_catalog_guard(arena, ledger, &entry);
    struct txn_op ops[ROWS] = {ledger_catalog_put(arena, ledger, &entry)};
    struct txn_command command = {.guard_count = 1, .guards = &guard, .op_count = 1, .ops = ops};
    command.reserved = true; /* so the entry needs no permission of its own */
    if (needs_decision(call))
        ops[command.op_count++] =
            ledger_decision_insert(call, (struct ledger_decision){.result = LEDGER_DONE});
    ledger_call_write(call, command, on_written);
}

static void read_entry(struct ledger_call *call) {
    struct slice keys[ROWS] = {ledger_catalog_key(&call->arena, call->request->ledger)};
    if (needs_decision(call)) keys[DECISION] = ledger_decision_key(call);
    ledger_call_get(call, LEDGER_NEW_SNAPSHOT, keys, needs_decision(call) ? ROWS : 1, on_entry);
}

void ledger_traces_begin(struct ledger_call *call) {
    if (call->request->dry_run) { /* it is answered also while the ledger is paused */
        struct slice *key = arena_alloc(&call->arena, sizeof(*key));
        *key = ledger_catalog_key(&call->arena, call->request->ledger);
        ledger_call_peek(call, key, 1, on_peeked);
    } else {
        read_entry(call);
    }
}
