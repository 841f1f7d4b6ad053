#include "layers/ledger/ledger.h"

#include "base/memory.h"
#include "layers/ledger/calls/call.h"
#include "layers/ledger/calls/validate.h"

#define ARENA_BLOCK_BYTES 4096U

static const struct {
    ledger_step_fn *begin;
    enum access_permission permission;
} ops[] = {
    [LEDGER_OPEN_ACCOUNT] = {ledger_open_begin, ACCESS_LEDGER},
    [LEDGER_UPDATE_ACCOUNT] = {ledger_update_begin, ACCESS_LEDGER},
    [LEDGER_GET_ACCOUNT] = {ledger_get_account_begin, ACCESS_READ},
    [LEDGER_LIST_ACCOUNTS] = {ledger_list_accounts_begin, ACCESS_READ},
    [LEDGER_MAKE_TRANSFER] = {ledger_transfer_begin, ACCESS_LEDGER},
    [LEDGER_VOID_TRANSFER] = {ledger_void_begin, ACCESS_LEDGER},
    [LEDGER_GET_TRANSFER] = {ledger_get_transfer_begin, ACCESS_READ},
    [LEDGER_LIST_PENDING] = {ledger_list_pending_begin, ACCESS_READ},
    [LEDGER_STATEMENT] = {ledger_statement_begin, ACCESS_READ},
    [LEDGER_IMPORT] = {ledger_import_begin, ACCESS_LEDGER_ADMIN},
    [LEDGER_ARCHIVE] = {ledger_archive_begin, ACCESS_LEDGER_ADMIN},
    [LEDGER_LIST_CHANGES] = {ledger_list_changes_begin, ACCESS_READ},
    [LEDGER_REDACT] = {ledger_redact_begin, ACCESS_LEDGER_ADMIN},
    [LEDGER_TRIAL_BALANCE] = {ledger_list_accounts_begin, ACCESS_READ},
    [LEDGER_LIST_TRANSFERS] = {ledger_list_transfers_begin, ACCESS_READ},
    [LEDGER_EXPIRE_TRANSFER] = {ledger_void_begin, ACCESS_LEDGER},
};

enum access_permission ledger_permission(const struct ledger_request *request) {
    const struct ledger_change *change = &request->change;
    const struct ledger_terms *terms = &change->terms;
    if (request->op == LEDGER_OPEN_ACCOUNT &&
        (!terms->floor.is_set || terms->floor.amount < 0 || terms->state == LEDGER_IMPORTING))
        return ACCESS_LEDGER_ADMIN;
    if (request->op == LEDGER_UPDATE_ACCOUNT &&
        (terms->state != 0 || change->seals || change->sets_floor || change->sets_ceiling))
        return ACCESS_LEDGER_ADMIN;
    if (request->op == LEDGER_MAKE_TRANSFER && request->transfer_count == 1 &&
        request->transfers->forced)
        return ACCESS_LEDGER_FORCE;
    return ops[request->op].permission;
}

enum ledger_transfer_state ledger_history_state(const struct ledger_history *history) {
    if (history->record.decline.cause != LEDGER_CAUSE_NONE) return LEDGER_IS_DECLINED;
    if (history->record.kind != LEDGER_PENDING) return LEDGER_IS_POSTED;
    if (!history->end) return LEDGER_IS_PENDING;
    if (history->end->kind == LEDGER_POSTING || history->end->posting.len > 0)
        return LEDGER_IS_POSTED;
    return history->end->kind == LEDGER_VOID ? LEDGER_IS_VOIDED : LEDGER_IS_EXPIRED;
}

struct ledger_call *ledger_call_new(const struct ledger_env *env,
                                    const struct ledger_request *request, ledger_done_fn *done,
                                    void *ctx) {
    struct ledger_call *call = MEMORY_NEW(struct ledger_call);
    *call = (struct ledger_call){.env = *env,
                                 .request = request,
                                 .done = done,
                                 .ctx = ctx,
                                 .is_admitted = request->is_admitted,
                                 .only_reads = ledger_permission(request) == ACCESS_READ};
    arena_init(&call->arena, ARENA_BLOCK_BYTES);
    if (!ledger_id_is_valid(env->user)) call->env.user = SLICE_EMPTY;
    return call;
}

void ledger_submit(const struct ledger_env *env, const struct ledger_request *request,
                   ledger_done_fn *done, void *ctx) {
    struct buf error = {0};
    struct ledger_call *call = ledger_call_new(env, request, done, ctx);
    if (ledger_validate_request(request, &error))
        ops[request->op].begin(call);
    else
        ledger_call_refuse(call, LEDGER_INVALID, "%s", buf_text(&error));
    buf_done(&error);
}
