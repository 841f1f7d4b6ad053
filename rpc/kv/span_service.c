/* KeyValue.DeleteSpan: sends the requests of router/span_delete.h in the caller's name, until
 * the span is done or the call's time is nearly over. */
#include "base/memory.h"
#include "base/numbers.h"
#include "base/prng.h"
#include "base/resources/account.h"
#include "router/span_delete.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/kv_service.h"
#include "rpc/kv/service_internal.h"

#define TIMEOUT_US_DEFAULT 5000000u
/* A server does not learn that a unary call was cancelled, so this bounds what goes on unwanted. */
#define TIMEOUT_US_MAX 30000000u
#define BRIEF_US_MAX 2000000u
#define PAGES_MIN 16U

struct span_call {
    struct kv_caller caller;
    struct router_span_delete deletion;
    uint64_t last_check_us; /* no scan of the check begins later */
    uint64_t last_scan_us;  /* no portion begins later, so that the last one has time to end */
    uint64_t page_us;       /* of a count, so that several fit into the call */
    uint64_t deadline_us;   /* a little before the caller's */
    size_t charged_bytes;   /* for the page that is being deleted */
    bool only_dates;        /* it deletes nothing, and answers with the `as_of` of its first scan */
    bool answered_once;     /* a request behind the date and the check has succeeded */
    bool has_written;       /* the last request was a write */
};

static void span_call_free(struct span_call *call) {
    router_span_delete_done(&call->deletion);
    access_policy_unref(call->caller.policy);
    memory_free(call);
}

/* A portion counts as the rows that its scan was given room for. Among the requests it would stand
 * in the way of its own write. */
static void charge(struct span_call *call, size_t bytes) {
    account_recharge(rpc_call_account(call->caller.call), ACCOUNT_FETCHES, &call->charged_bytes,
                     bytes);
}

static void answer(struct span_call *call) {
    const struct router_span_delete *deletion = &call->deletion;
    Flotilla__V1__DeleteSpanResponse response = FLOTILLA__V1__DELETE_SPAN_RESPONSE__INIT;
    response.deleted = deletion->deleted;
    response.portions = deletion->portions;
    response.as_of = deletion->as_of;
    response.cleared_at = deletion->cleared_at;
    response.more = !deletion->finished;
    if (response.more) response.resume = rpc_bytes_from_slice(slice_from_buf(&deletion->start));
    rpc_call_reply_message(call->caller.call, &response.base);
    span_call_free(call);
}

static void fail(struct span_call *call, const struct router_reply *reply) {
    struct arena arena = {0};
    const char *advice =
        reply->code == ROUTER_UNKNOWN ? ": keys may be gone, and repeating the call is safe" : "";
    struct buf text = {0};
    if (call->deletion.cleared_at > 0)
        buf_printf(&text, "the keys are deleted, but could not be counted: ");
    buf_printf(&text, "%s%s", kv_printable(&arena, reply->text), advice);
    const struct rpc_status status = {kv_code_from_router(reply->code), slice_from_buf(&text),
                                      kv_reason_of(reply), reply->retry_after_us};
    rpc_call_fail_status(call->caller.call, &status);
    buf_done(&text);
    arena_done(&arena);
    span_call_free(call);
}

static void on_reply(void *ctx, const struct router_reply *reply);

/* Each call checks anew, so a search among very many deleted rows must leave time for a portion. */
static uint64_t deadline_of_check(const struct span_call *call) {
    return call->last_check_us + (call->deadline_us - call->last_check_us) / 2;
}

static void go_on(struct span_call *call) {
    if (call->deletion.finished || rpc_call_is_cut_off(call->caller.call) ||
        (call->only_dates && call->answered_once)) {
        answer(call);
        return;
    }
    struct router_request request = router_span_delete_next(&call->deletion);
    bool scans = request.op == ROUTER_SCAN;
    if ((scans || call->has_written) && call->answered_once &&
        rpc_loop_now_us(call->caller.backend->loop) >= call->last_scan_us) {
        answer(call);
        return;
    }
    request.deadline_us = scans && call->answered_once ? call->last_scan_us : call->deadline_us;
    if (request.count_only) request.page_us = min_u64(request.page_us, call->page_us);
    if (call->deletion.check.scans) request.deadline_us = deadline_of_check(call);
    request.is_admitted = call->answered_once;
    charge(call, call->deletion.arena.used_bytes);
    kv_access_submit(&call->caller, &request, on_reply, call);
}

/* A call that has deleted something says so, and where to go on. What has stopped it stops the next
 * call too, unless it has passed by then. */
static void on_reply(void *ctx, const struct router_reply *reply) {
    struct span_call *call = ctx;
    charge(call, 0);
    struct router_span_check *check = &call->deletion.check;
    const bool is_of_check = check->scans;
    call->has_written = call->deletion.step == ROUTER_SPAN_WRITE;
    const bool was_dating = call->deletion.step == ROUTER_SPAN_DATE;
    const struct router_reply taken = router_span_delete_take(&call->deletion, reply);
    bool out_of_time = taken.code == ROUTER_TIMEOUT && call->answered_once && !call->has_written;
    if (taken.code == ROUTER_OK) {
        call->answered_once = !is_of_check && (!was_dating || call->only_dates);
        if (check->scans && rpc_loop_now_us(call->caller.backend->loop) >= call->last_check_us)
            router_span_check_done(check);
        go_on(call);
    } else if (call->deletion.portions > 0 || out_of_time) {
        answer(call);
    } else {
        fail(call, &taken);
    }
}

static void begin(const struct kv_backend *backend, struct rpc_call *rpc,
                  const Flotilla__V1__DeleteSpanRequest *request) {
    uint64_t timeout_us = rpc_call_timeout_us(rpc), now_us = rpc_loop_now_us(backend->loop);
    if (timeout_us == UINT64_MAX) timeout_us = TIMEOUT_US_DEFAULT;
    if (timeout_us > TIMEOUT_US_MAX) timeout_us = TIMEOUT_US_MAX;
    struct span_call *call = MEMORY_NEW(struct span_call);
    call->caller = kv_caller_of_call(backend, rpc);
    access_policy_ref(call->caller.policy);
    call->page_us = timeout_us / PAGES_MIN + 1;
    call->last_check_us = now_us + timeout_us / 4;
    call->last_scan_us = now_us + (rpc_call_is_brief(rpc) ? min_u64(timeout_us / 4, BRIEF_US_MAX)
                                                          : timeout_us * 3 / 4);
    /* Such a client may have several attempts under way. One that began late would take a later
     * `as_of`, and delete what the client has written since another one was answered. */
    call->only_dates = rpc_call_is_brief(rpc) && request->as_of == 0;
    call->deadline_us = now_us + timeout_us * 19 / 20;
    const struct router_span_delete_config config = {
        .start = rpc_slice_from_bytes(request->start),
        .end = rpc_slice_from_bytes(request->end),
        .as_of = request->as_of,
        .cleared_at = request->cleared_at,
        .has_consent = request->may_damage_ledgers,
        .protected_prefix = router_protected_prefix(backend->router),
        .nonce = {prng_seed_from_system(), prng_seed_from_system()}};
    router_span_delete_init(&call->deletion, &config);
    go_on(call);
}

void kv_delete_span(const struct kv_backend *backend, struct rpc_call *call, struct slice bytes) {
    struct arena arena = {0};
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    if (rpc_message_unpack_request(&arena, &flotilla__v1__delete_span_request__descriptor, bytes,
                                   &error, &message) == STATUS_OK) {
        const Flotilla__V1__DeleteSpanRequest *request = (const void *)message;
        if (request->end.len > 0 || request->to_last_key)
            begin(backend, call, request);
        else
            buf_printf(&error,
                       "the span has no end; to delete up to the last key, set to_last_key");
    }
    if (error.len > 0) rpc_call_fail(call, RPC_INVALID_ARGUMENT, "%s", buf_text(&error));
    buf_done(&error);
    arena_done(&arena);
}
