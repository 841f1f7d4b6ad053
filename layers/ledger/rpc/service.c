#include "layers/ledger/rpc/service.h"

#include "base/memory.h"
#include "base/prng.h"
#include "base/resources/account.h"
#include "layers/ledger/rows/catalog_requests.h"
#include "layers/ledger/rpc/message_limits.h"
#include "layers/ledger/rpc/serving.h"
#include "rpc/grpc/server/timing.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/kv_service.h"

#define TIMEOUT_US_DEFAULT 10000000U
#define ARENA_BLOCK_BYTES 4096U

struct method {
    const char *path;
    const ProtobufCMessageDescriptor *request;
    enum ledger_op op;
};

#define METHOD(name, request, op) \
    { LEDGER_METHOD(name), &flotilla__v1__##request##__descriptor, op }

static const struct method methods[] = {
    METHOD("OpenAccount", open_account_request, LEDGER_OPEN_ACCOUNT),
    METHOD("UpdateAccount", update_account_request, LEDGER_UPDATE_ACCOUNT),
    METHOD("GetAccount", get_account_request, LEDGER_GET_ACCOUNT),
    METHOD("ListAccounts", list_accounts_request, LEDGER_LIST_ACCOUNTS),
    METHOD("TrialBalance", trial_balance_request, LEDGER_TRIAL_BALANCE),
    METHOD("ListChanges", list_changes_request, LEDGER_LIST_CHANGES),
    METHOD("RedactAccount", redact_account_request, LEDGER_REDACT),
    METHOD("Transfer", transfer_request, LEDGER_MAKE_TRANSFER),
    METHOD("TransferBatch", transfer_batch_request, LEDGER_MAKE_TRANSFER),
    METHOD("VoidTransfer", transfer_name, LEDGER_VOID_TRANSFER),
    METHOD("GetTransfer", transfer_name, LEDGER_GET_TRANSFER),
    METHOD("ListPending", list_pending_request, LEDGER_LIST_PENDING),
    METHOD("ListTransfers", list_transfers_request, LEDGER_LIST_TRANSFERS),
    METHOD("AccountStatement", account_statement_request, LEDGER_STATEMENT),
    METHOD("ImportTransfers", import_transfers_request, LEDGER_IMPORT),
    METHOD("ArchiveEntries", archive_entries_request, LEDGER_ARCHIVE),
};
#define METHOD_COUNT (sizeof(methods) / sizeof(*methods))

struct route {
    struct rpc_method rpc;
    const struct method *method;
    struct ledger_service *service;
};

struct ledger_service {
    const struct kv_backend *backend;
    const bool *ready;
    struct ledger_memory *memory;
    struct list_node paused; /* the server bounds its calls */
    struct route routes[METHOD_COUNT];
};

/* ---- answers ---- */

static void charge(struct ledger_serving *serving, size_t bytes) {
    account_recharge(rpc_call_account(serving->caller.call), ACCOUNT_FETCHES,
                     &serving->charged_bytes, bytes);
}

static void serving_free(struct ledger_serving *serving) {
    ASSERT(!serving->paused);
    access_policy_unref(serving->caller.policy);
    arena_done(&serving->arena);
    memory_free(serving);
}

void ledger_serving_reply(struct ledger_serving *serving, const ProtobufCMessage *response) {
    charge(serving, 0);
    rpc_call_reply_message(serving->caller.call, response);
    serving_free(serving);
}

/* A failure does not say that nothing was written: an earlier step of the call may have been. */
static struct rpc_status status_of(const struct ledger_reply *failure) {
    const struct router_reply *cause = &failure->failure;
    if (failure->result == LEDGER_INVALID) return (struct rpc_status){.code = RPC_INVALID_ARGUMENT};
    if (failure->result == LEDGER_DENIED) return (struct rpc_status){.code = RPC_PERMISSION_DENIED};
    if (failure->result == LEDGER_DAMAGED)
        return (struct rpc_status){.code = RPC_FAILED_PRECONDITION};
    ASSERT_CMP(failure->result, ==, LEDGER_FAILED);
    ASSERT_CMP(cause->code, !=, ROUTER_INVALID); /* a plain stub would take that for final */
    return (struct rpc_status){.code = kv_code_from_router(cause->code),
                               .reason =
                                   cause->reason != REASON_NONE ? cause->reason : REASON_OTHER,
                               .retry_after_us = cause->retry_after_us};
}

void ledger_serving_fail(struct ledger_serving *serving, const struct ledger_reply *failure) {
    struct rpc_status status = status_of(failure);
    status.text = slice_from_text(kv_printable(&serving->arena, failure->text));
    charge(serving, 0);
    rpc_call_fail_status(serving->caller.call, &status);
    serving_free(serving);
}

static void on_reply(void *ctx, const struct ledger_reply *reply) {
    struct ledger_serving *serving = ctx;
    if (reply->result != LEDGER_DONE) rpc_call_mark_refused(serving->caller.call);
    if (reply->result >= LEDGER_INVALID && !reply->is_decision)
        ledger_serving_fail(serving, reply);
    else
        ledger_serving_reply(serving,
                             ledger_reply_to_proto(&serving->arena, &serving->request, reply));
}

/* ---- pauses ---- */

static struct ledger_call *end_pause(struct ledger_serving *serving) {
    struct ledger_call *call = serving->paused;
    rpc_timer_stop(serving->service->backend->loop, &serving->timer);
    list_remove(&serving->link);
    serving->paused = NULL;
    return call;
}

static void on_pause_over(struct rpc_timer *timer) {
    struct ledger_serving *serving = CONTAINER_OF(timer, struct ledger_serving, timer);
    if (rpc_call_is_cut_off(serving->caller.call))
        ledger_call_cancel(end_pause(serving));
    else
        ledger_call_resume(end_pause(serving));
}

static void begin_pause(void *ctx, struct ledger_call *call, uint64_t pause_us) {
    struct ledger_serving *serving = ctx;
    struct rpc_loop *loop = serving->service->backend->loop;
    serving->paused = call;
    list_push_back(&serving->service->paused, &serving->link);
    rpc_timer_start(loop, &serving->timer, rpc_loop_now_us(loop) + pause_us);
}

/* ---- requests ---- */

static struct ledger_serving *serving_new(const struct route *route, struct rpc_call *call) {
    const struct kv_backend *backend = route->service->backend;
    const uint64_t timeout_us = kv_call_timeout_us(call);
    struct ledger_serving *serving = MEMORY_NEW(struct ledger_serving);
    serving->service = route->service;
    serving->caller = kv_caller_of_call(backend, call);
    access_policy_ref(serving->caller.policy);
    arena_init(&serving->arena, ARENA_BLOCK_BYTES);
    serving->env =
        (struct ledger_env){route->service->memory, kv_access_port(&serving->caller), begin_pause};
    serving->env.clock = clock_system();
    if (rpc_call_principal(call)->kind == PRINCIPAL_USER)
        serving->env.user = slice_from_text(rpc_call_principal(call)->name);
    serving->request.op = route->method->op;
    serving->request.deadline_us =
        rpc_loop_now_us(backend->loop) + (timeout_us > 0 ? timeout_us : TIMEOUT_US_DEFAULT);
    serving->timer.fire = on_pause_over;
    return serving;
}

/* An amount that is no number fails the whole import, which would write nothing anyway. */
static bool read_import(struct ledger_serving *serving,
                        const Flotilla__V1__ImportTransfersRequest *import, struct buf *error) {
    struct ledger_transfer *transfers =
        ARENA_NEW_ARRAY(&serving->arena, struct ledger_transfer, import->n_transfers + 1);
    serving->request.transfers = transfers;
    serving->request.transfer_count = (uint32_t)import->n_transfers;
    for (size_t i = 0; i < import->n_transfers; i++) {
        if (ledger_transfer_from_proto(&serving->arena, import->transfers[i], &transfers[i], error))
            continue;
        buf_printf(error, " (transfer %zu)", i);
        return false;
    }
    return true;
}

static bool is_batch(const ProtobufCMessage *message) {
    return message->descriptor == &flotilla__v1__transfer_batch_request__descriptor;
}

static bool read_request(struct ledger_serving *serving, const ProtobufCMessage *message,
                         struct buf *error) {
    const void *asked = message;
    if (!ledger_request_from_proto(&serving->arena, message, &serving->request, error))
        return false;
    if (serving->request.op == LEDGER_IMPORT) return read_import(serving, asked, error);
    if (!is_batch(message) ||
        ((const Flotilla__V1__TransferBatchRequest *)asked)->n_transfers <= LEDGER_BATCH_MAX)
        return true;
    buf_printf(error, "a batch has at most %u transfers", LEDGER_BATCH_MAX);
    return false;
}

static void refuse(struct ledger_serving *serving, enum router_code code, struct slice text) {
    const struct ledger_reply failure = ledger_refusal(code, text);
    ledger_serving_fail(serving, &failure);
}

static void on_call(void *ctx, struct rpc_call *call, struct slice bytes) {
    const struct route *route = ctx;
    if (!*route->service->ready) {
        rpc_call_fail_status(call, &kv_not_ready);
        return;
    }
    struct ledger_serving *serving = serving_new(route, call);
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    enum router_code code = ROUTER_INVALID;
    if (rpc_message_unpack_request_within(&serving->arena,
                                          ledger_message_limits_of(route->method->request), bytes,
                                          &error, &message) == STATUS_OK &&
        read_request(serving, message, &error))
        code = ledger_serving_admit(serving, &serving->request, &error);
    charge(serving, serving->arena.used_bytes);
    if (code != ROUTER_OK)
        refuse(serving, code, slice_from_buf(&error));
    else if (is_batch(message))
        ledger_serve_batch(serving, (const void *)message);
    else
        ledger_submit(&serving->env, &serving->request, on_reply, serving);
    buf_done(&error);
}

static enum rpc_call_kind kind_of(enum ledger_op op) {
    if (op == LEDGER_GET_ACCOUNT || op == LEDGER_GET_TRANSFER) return RPC_KIND_READ;
    if (op == LEDGER_LIST_ACCOUNTS || op == LEDGER_LIST_PENDING || op == LEDGER_STATEMENT ||
        op == LEDGER_LIST_CHANGES || op == LEDGER_TRIAL_BALANCE || op == LEDGER_LIST_TRANSFERS)
        return RPC_KIND_SCAN;
    return op == LEDGER_IMPORT || op == LEDGER_ARCHIVE || op == LEDGER_REDACT
               ? RPC_KIND_BULK
               : RPC_KIND_BOOKKEEPING;
}

static void *service_new(const struct kv_backend *backend, const bool *ready) {
    struct ledger_service *service = MEMORY_NEW(struct ledger_service);
    service->backend = backend;
    service->ready = ready;
    service->memory = ledger_memory_new(prng_seed_from_system());
    list_init(&service->paused);
    for (size_t i = 0; i < METHOD_COUNT; i++) {
        struct route *route = &service->routes[i];
        *route = (struct route){{RPC_METHOD(methods[i].path, RPC_ROLE_USER), .unary = on_call,
                                 .kind = kind_of(methods[i].op)},
                                &methods[i],
                                service};
        rpc_server_add(backend->server, &route->rpc, 1, route);
    }
    return service;
}

static void service_free(void *ctx) {
    struct ledger_service *service = ctx;
    LIST_FOR_EACH_SAFE (link, &service->paused)
        ledger_call_cancel(end_pause(CONTAINER_OF(link, struct ledger_serving, link)));
    ledger_memory_free(service->memory);
    memory_free(service);
}

const struct kv_layer ledger_layer = {
    .service_new = service_new,
    .service_free = service_free,
    .piped_methods = LEDGER_METHOD("Transfer") "," LEDGER_METHOD("VoidTransfer"),
    .open_rows = &ledger_catalog_rows,
};
