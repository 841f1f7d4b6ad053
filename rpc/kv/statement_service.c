/* A call alternates between reads and pauses until its statement is finished.
 *
 * 1. A call has one read under way or is paused, never both. Its timer runs only in a pause.
 * 2. Its account is charged only during a read or a pause, so a call that ends owes nothing. */
#include "rpc/kv/statement_service.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/resources/account.h"
#include "router/statement.h"
#include "rpc/kv/amounts.h"
#include "rpc/kv/kv_messages.h"

#define TIMEOUT_US_DEFAULT (5000000U + ROUTER_STATEMENT_WAIT_US_MAX)

struct statement_service {
    const struct kv_backend *backend;
    const bool *ready;
    struct list_node paused; /* the server bounds its calls */
};

struct statement_call {
    struct statement_service *service;
    struct kv_caller caller;
    struct list_node link; /* service.paused, until the timer fires */
    struct rpc_timer timer;
    struct router_statement statement;
    uint64_t deadline_us;
    size_t charged_bytes; /* for the entries so far */
};

static void charge(struct statement_call *call, size_t bytes) {
    account_recharge(rpc_call_account(call->caller.call), ACCOUNT_FETCHES, &call->charged_bytes,
                     bytes);
}

static bool is_paused(const struct statement_call *call) {
    return call->timer.node.slot != 0;
}

static void statement_call_free(struct statement_call *call) {
    ASSERT(!is_paused(call));               /* invariant 1 */
    ASSERT_CMP(call->charged_bytes, ==, 0); /* invariant 2 */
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
    balance->missing = from->missing;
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
    entry->origin = (Flotilla__V1__JournalEntry__Origin)from->entry.origin;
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
    ASSERT(!is_paused(call)); /* invariant 1 */
    struct router_request request = router_statement_next(&call->statement);
    request.deadline_us = call->deadline_us;
    charge(call, call->statement.arena.used_bytes);
    kv_access_submit(&call->caller, &request, on_reply, call);
}

static void end_pause(struct statement_call *call) {
    rpc_timer_stop(call->service->backend->loop, &call->timer);
    list_remove(&call->link);
}

static void fail_cut_off(struct statement_call *call) {
    charge(call, 0);
    rpc_call_fail(call->caller.call, RPC_UNAVAILABLE, "the server has ended the call; ask again");
    statement_call_free(call);
}

static void on_pause_over(struct rpc_timer *timer) {
    struct statement_call *call = CONTAINER_OF(timer, struct statement_call, timer);
    end_pause(call);
    if (rpc_call_is_cut_off(call->caller.call))
        fail_cut_off(call);
    else
        read_on(call);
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
    struct rpc_loop *loop = call->service->backend->loop;
    uint64_t now_us = rpc_loop_now_us(loop);
    uint64_t left_us = call->deadline_us - min_u64(now_us, call->deadline_us);
    uint64_t pause_us = router_statement_take(statement, reply, left_us);
    if (pause_us > 0) {
        charge(call, statement->arena.used_bytes);
        list_push_back(&call->service->paused, &call->link);
        rpc_timer_start(loop, &call->timer, now_us + pause_us);
        return;
    }
    if (!statement->finished) {
        read_on(call);
        return;
    }
    rpc_call_reply_message(call->caller.call, write_page(&statement->arena, statement));
    statement_call_free(call);
}

/* ---- requests ---- */

static void begin(struct statement_service *service, struct rpc_call *rpc,
                  const struct router_statement_request *request, struct buf *error) {
    const struct kv_backend *backend = service->backend;
    uint64_t timeout_us = kv_call_timeout_us(rpc);
    struct statement_call *call = MEMORY_NEW(struct statement_call);
    call->service = service;
    call->timer.fire = on_pause_over;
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

static void serve(struct statement_service *service, struct rpc_call *call, struct slice bytes,
                  const ProtobufCMessageDescriptor *descriptor) {
    if (!*service->ready) {
        rpc_call_fail_status(call, &kv_not_ready);
        return;
    }
    struct arena arena = {0};
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    if (rpc_message_unpack_request(&arena, descriptor, bytes, &error, &message) == STATUS_OK) {
        const struct router_statement_request request = read_request(message);
        begin(service, call, &request, &error);
    }
    if (error.len > 0) rpc_call_fail(call, RPC_INVALID_ARGUMENT, "%s", buf_text(&error));
    buf_done(&error);
    arena_done(&arena);
}

static void serve_statement(void *service, struct rpc_call *call, struct slice bytes) {
    serve(service, call, bytes, &flotilla__v1__statement_request__descriptor);
}

static void serve_balance(void *service, struct rpc_call *call, struct slice bytes) {
    serve(service, call, bytes, &flotilla__v1__balance_request__descriptor);
}

struct statement_service *statement_service_new(const struct kv_backend *backend,
                                                const bool *ready) {
    static const struct rpc_method methods[] = {{RPC_METHOD(KV_METHOD("Statement"), RPC_ROLE_USER),
                                                 .unary = serve_statement, .kind = RPC_KIND_SCAN},
                                                {RPC_METHOD(KV_METHOD("Balance"), RPC_ROLE_USER),
                                                 .unary = serve_balance, .kind = RPC_KIND_READ}};
    struct statement_service *service = MEMORY_NEW(struct statement_service);
    *service = (struct statement_service){.backend = backend, .ready = ready};
    list_init(&service->paused);
    rpc_server_add(backend->server, methods, sizeof(methods) / sizeof(*methods), service);
    return service;
}

void statement_service_free(struct statement_service *service) {
    LIST_FOR_EACH_SAFE (link, &service->paused) {
        struct statement_call *call = CONTAINER_OF(link, struct statement_call, link);
        end_pause(call);
        fail_cut_off(call);
    }
    memory_free(service);
}
