/* KeyValue.Statement and Balance: they send the reads of router/statement.h in the caller's name.
 */
#include "base/memory.h"
#include "base/resources/account.h"
#include "router/statement.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/ledger/amounts.h"
#include "rpc/kv/service_internal.h"

#define TIMEOUT_US_DEFAULT 5000000U

struct statement_call {
    struct kv_caller caller;
    struct router_statement statement;
    uint64_t deadline_us;
    size_t charged_bytes; /* for the entries so far */
};

static void charge(struct statement_call *call, size_t bytes) {
    account_recharge(rpc_call_account(call->caller.call), ACCOUNT_FETCHES, &call->charged_bytes,
                     bytes);
}

static void statement_call_free(struct statement_call *call) {
    router_statement_done(&call->statement);
    access_policy_unref(call->caller.policy);
    memory_free(call);
}

/* ---- answers ---- */

static Flotilla__V1__BalanceResponse *write_balance(struct arena *arena,
                                                    const struct router_balance *from) {
    Flotilla__V1__BalanceResponse *balance =
        KV_NEW(arena, Flotilla__V1__BalanceResponse, flotilla__v1__balance_response);
    balance->sum = kv_amount_text(arena, from->sum);
    balance->gap = from->gap;
    balance->exact = from->exact;
    balance->at = from->at;
    return balance;
}

static Flotilla__V1__JournalEntry *write_entry(struct arena *arena,
                                               const struct router_statement_entry *from) {
    Flotilla__V1__JournalEntry *entry =
        KV_NEW(arena, Flotilla__V1__JournalEntry, flotilla__v1__journal_entry);
    entry->version = from->entry.name.version;
    entry->position = from->entry.name.position;
    entry->delta = kv_amount_text(arena, from->entry.delta);
    entry->sum = kv_amount_text(arena, from->entry.sum);
    entry->note = rpc_bytes_from_slice(from->entry.note);
    entry->gap = from->gap;
    entry->rewritten = from->rewritten;
    return entry;
}

static ProtobufCMessage *write_page(struct arena *arena, const struct router_statement *from) {
    if (from->request.balance_only) return &write_balance(arena, &from->closing)->base;
    Flotilla__V1__StatementResponse *page =
        KV_NEW(arena, Flotilla__V1__StatementResponse, flotilla__v1__statement_response);
    page->n_entries = from->count;
    page->entries = ARENA_NEW_ARRAY(arena, Flotilla__V1__JournalEntry *, from->count + 1);
    for (uint32_t i = 0; i < from->count; i++)
        page->entries[i] = write_entry(arena, &from->entries[i]);
    page->cursor = kv_printable(arena, from->cursor);
    if (from->has_closing) page->closing = write_balance(arena, &from->closing);
    return &page->base;
}

/* ---- reads ---- */

static void on_reply(void *ctx, const struct router_reply *reply);

static void read_on(struct statement_call *call) {
    struct router_request request = router_statement_next(&call->statement);
    request.deadline_us = call->deadline_us;
    charge(call, call->statement.arena.used_bytes);
    kv_access_submit(&call->caller, &request, on_reply, call);
}

static void on_reply(void *ctx, const struct router_reply *reply) {
    struct statement_call *call = ctx;
    struct router_statement *statement = &call->statement;
    charge(call, 0);
    if (reply->code != ROUTER_OK) {
        Flotilla__V1__PipeReply failure;
        kv_reply_to_proto(&statement->arena, FLOTILLA__V1__PIPE_CALL__REQUEST_SCAN, reply,
                          &failure);
        kv_call_fail(call->caller.call, &failure);
        statement_call_free(call);
        return;
    }
    router_statement_take(statement, reply);
    if (!statement->finished) {
        read_on(call);
        return;
    }
    rpc_call_reply_message(call->caller.call, write_page(&statement->arena, statement));
    statement_call_free(call);
}

/* ---- requests ---- */

static void begin(const struct kv_backend *backend, struct rpc_call *rpc,
                  const struct router_statement_request *request, struct buf *error) {
    uint64_t timeout_us = kv_call_timeout_us(rpc);
    struct statement_call *call = MEMORY_NEW(struct statement_call);
    call->caller = kv_caller_of_call(backend, rpc);
    access_policy_ref(call->caller.policy);
    call->deadline_us =
        rpc_loop_now_us(backend->loop) + (timeout_us > 0 ? timeout_us : TIMEOUT_US_DEFAULT);
    if (router_statement_init(&call->statement, request, error) == STATUS_OK)
        read_on(call);
    else
        statement_call_free(call);
}

static struct router_statement_request read_request(const ProtobufCMessage *message) {
    if (message->descriptor == &flotilla__v1__balance_request__descriptor) {
        const Flotilla__V1__BalanceRequest *balance = (const void *)message;
        return (struct router_statement_request){
            .key = rpc_slice_from_bytes(balance->key), .until = balance->at, .balance_only = true};
    }
    const Flotilla__V1__StatementRequest *page = (const void *)message;
    return (struct router_statement_request){.key = rpc_slice_from_bytes(page->key),
                                             .after = page->after,
                                             .until = page->until,
                                             .newest_first = page->newest_first,
                                             .limit = page->limit,
                                             .cursor = slice_from_text(page->cursor)};
}

static void serve(const struct kv_backend *backend, struct rpc_call *call, struct slice bytes,
                  const ProtobufCMessageDescriptor *descriptor) {
    struct arena arena = {0};
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    if (rpc_message_unpack_request(&arena, descriptor, bytes, &error, &message) == STATUS_OK) {
        const struct router_statement_request request = read_request(message);
        begin(backend, call, &request, &error);
    }
    if (error.len > 0) rpc_call_fail(call, RPC_INVALID_ARGUMENT, "%s", buf_text(&error));
    buf_done(&error);
    arena_done(&arena);
}

void kv_serve_statement(const struct kv_backend *backend, struct rpc_call *call,
                        struct slice bytes) {
    serve(backend, call, bytes, &flotilla__v1__statement_request__descriptor);
}

void kv_serve_balance(const struct kv_backend *backend, struct rpc_call *call, struct slice bytes) {
    serve(backend, call, bytes, &flotilla__v1__balance_request__descriptor);
}
