#include "base/assert.h"
#include "range/audit_rules.h"
#include "range/permissions.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/service_internal.h"

/* A unary caller's own deadline ends its call; the router's is a little earlier, so that the caller
 * hears what is known instead of hearing nothing. */
#define ANSWER_MARGIN_DIVISOR 20u
#define ANSWER_MARGIN_US_MAX 50000u
#define EXPORT_ROWS_MIN 1000U /* the first page of `flotilla export` */
#define NOT_READY KV_NOT_READY "; this attempt changed nothing"

const struct rpc_status kv_not_ready = {
    RPC_UNAVAILABLE, {(const uint8_t *)NOT_READY, sizeof(NOT_READY) - 1}, REASON_NOT_WRITTEN};

/* ---- callers ---- */

static struct slice user_of(const struct principal *principal) {
    if (principal->kind == PRINCIPAL_INSECURE) return SLICE_EMPTY;
    ASSERT(principal->kind == PRINCIPAL_USER && principal->name[0] != 0);
    if (strcmp(principal->name, ACCESS_ROOT) == 0) return SLICE_EMPTY;
    return slice_from_text(principal->name);
}

struct kv_caller kv_caller_of_call(const struct kv_backend *backend, struct rpc_call *call) {
    return (struct kv_caller){.backend = backend,
                              .call = call,
                              .user = user_of(rpc_call_principal(call)),
                              .policy = rpc_server_policy(backend->server)};
}

struct kv_caller kv_caller_of_stream(const struct kv_backend *backend, struct rpc_stream *stream) {
    return (struct kv_caller){
        .backend = backend, .stream = stream, .user = user_of(rpc_stream_principal(stream))};
}

uint64_t kv_call_timeout_us(const struct rpc_call *call) {
    uint64_t timeout_us = rpc_call_timeout_us(call);
    if (timeout_us == UINT64_MAX) return 0;
    if (timeout_us > KV_TIMEOUT_US_MAX + ANSWER_MARGIN_US_MAX) return KV_TIMEOUT_US_MAX;
    uint64_t margin_us = timeout_us / ANSWER_MARGIN_DIVISOR;
    if (margin_us > ANSWER_MARGIN_US_MAX) margin_us = ANSWER_MARGIN_US_MAX;
    return timeout_us > margin_us + 1 ? timeout_us - margin_us : 1;
}

void kv_call_fail(struct rpc_call *call, const Flotilla__V1__PipeReply *reply) {
    const struct rpc_status status = {.code = (enum rpc_code)reply->code,
                                      .text = slice_from_text(reply->text),
                                      .reason = (enum reason)reply->reason,
                                      .retry_after_us = (uint32_t)reply->retry_after_us};
    rpc_call_fail_status(call, &status);
}

/* ---- permissions ---- */

static struct range_permission_check check_of(const struct kv_caller *caller) {
    return (struct range_permission_check){
        .policy = caller->call ? caller->policy : rpc_server_policy(caller->backend->server),
        .user = caller->user};
}

static void record(const void *ctx, const struct audit_event *event) {
    const struct kv_caller *caller = ctx;
    if (caller->call)
        rpc_call_audit(caller->call, event);
    else
        rpc_stream_audit(caller->stream, event);
}

bool kv_access_is_admin(const struct kv_caller *caller) {
    if (caller->user.len == 0) return false;
    const struct access_policy *policy = check_of(caller).policy;
    return policy &&
           access_allows_span(policy, caller->user, ACCESS_ADMIN, SLICE_EMPTY, SLICE_EMPTY);
}

static enum router_code deny(const struct kv_caller *caller,
                             const struct range_permission_check *check, struct buf *error) {
    if (!check->policy) {
        buf_printf(error, "%s; this attempt changed nothing", RANGE_NO_POLICY);
        return ROUTER_UNAVAILABLE;
    }
    const struct audit_event event = range_denial_event(check);
    record(caller, &event);
    range_denial_describe(check, error);
    return ROUTER_DENIED;
}

static bool permits(struct range_permission_check *check, const struct router_request *request) {
    if (request->op == ROUTER_GET)
        return range_permits_get(check, request->keys, request->key_count, request->claim);
    if (request->op == ROUTER_SCAN) return range_permits_scan(check, request->start, request->end);
    ASSERT_CMP(request->op, ==, ROUTER_WRITE);
    return range_permits_command(check, request->command);
}

enum router_code kv_access_check_watch(const struct kv_caller *caller,
                                       const struct router_interval *intervals, uint32_t count,
                                       struct buf *error) {
    struct range_permission_check check = check_of(caller);
    for (uint32_t i = 0; caller->user.len > 0 && i < count; i++)
        if (!range_permits_span(&check, ACCESS_READ, intervals[i].start, intervals[i].end))
            return deny(caller, &check, error);
    return ROUTER_OK;
}

enum router_code kv_access_check_lock(const struct kv_caller *caller,
                                      const struct txn_command *command, struct buf *error) {
    struct range_permission_check check = check_of(caller);
    if (caller->user.len == 0 || range_permits_command(&check, command)) return ROUTER_OK;
    return deny(caller, &check, error);
}

/* ---- requests ---- */

/* An export is a series of scans. It shows by asking for many rows or for a whole prefix, or by
 * needing `backup`. */
static bool audit_scan(const struct range_auditor *auditor,
                       const struct range_permission_check *check,
                       const struct router_request *scan) {
    if (scan->keys_only) return true;
    bool may_read = check->user.len == 0 || access_allows_span(check->policy, check->user,
                                                               ACCESS_READ, scan->start, scan->end);
    bool is_small = scan->row_limit > 0 && scan->row_limit < EXPORT_ROWS_MIN;
    for (size_t i = 0; i < auditor->rules.count; i++) {
        const struct access_row *rule = &auditor->rules.items[i];
        bool exports = may_read && is_small
                           ? range_span_covers_rule(scan->start, scan->end, rule)
                           : range_span_overlaps_rule(scan->start, scan->end, rule);
        if (exports && !range_audit_rule(auditor, rule, "export", scan->start)) return false;
    }
    return true;
}

static enum router_code admit(const struct kv_caller *caller, const struct router_request *request,
                              struct buf *error) {
    struct range_permission_check check = check_of(caller);
    if (caller->user.len > 0 && !permits(&check, request)) return deny(caller, &check, error);
    const struct range_auditor auditor = {access_audit_rules(check.policy), record, caller};
    if (auditor.rules.count == 0 || request->op == ROUTER_GET) return ROUTER_OK;
    if (request->op == ROUTER_SCAN ? audit_scan(&auditor, &check, request)
                                   : range_audit_command(&auditor, request->command))
        return ROUTER_OK;
    buf_printf(error, "the audit log has no room for this request; retry after a pause");
    return ROUTER_BUSY;
}

enum router_code kv_access_check_write(const struct kv_caller *caller,
                                       const struct txn_command *command, struct buf *error) {
    return admit(caller, &(struct router_request){.op = ROUTER_WRITE, .command = command}, error);
}

void kv_access_submit(const struct kv_caller *caller, const struct router_request *request,
                      router_done_fn *done, void *ctx) {
    struct buf text = {0};
    enum router_code code = admit(caller, request, &text);
    if (code != ROUTER_OK) {
        done(ctx, &(struct router_reply){.code = code, .text = slice_from_buf(&text)});
        buf_done(&text);
        return;
    }
    struct router_request charged = *request;
    charged.account =
        caller->call ? rpc_call_account(caller->call) : rpc_stream_account(caller->stream);
    struct router_hold_ends ends;
    if (request->hold_ends) {
        ends = *request->hold_ends;
        ends.admin = kv_access_is_admin(caller);
        charged.hold_ends = &ends;
    }
    kv_request_ids_submit(caller, &charged, done, ctx);
}

static void port_submit(void *ctx, const struct router_request *request, router_done_fn *done,
                        void *done_ctx) {
    kv_access_submit(ctx, request, done, done_ctx);
}

static uint64_t port_now_us(void *ctx) {
    const struct kv_caller *caller = ctx;
    return rpc_loop_now_us(caller->backend->loop);
}

struct router_port kv_access_port(struct kv_caller *caller) {
    return (struct router_port){.ctx = caller, .submit = port_submit, .now_us = port_now_us};
}
