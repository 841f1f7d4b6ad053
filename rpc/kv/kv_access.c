#include "base/assert.h"
#include "base/memory.h"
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

/* No client can say that its id is private, so such a claim is one of a layer's own calls. */
static bool permits_bookkeeping_claim(struct range_permission_check *check,
                                      const struct router_request *request) {
    if (!request->claim || !request->has_private_id) return false;
    for (uint32_t i = 0; i < request->key_count; i++)
        if (!range_permits_key(check, ACCESS_LEDGER, request->keys[i])) return false;
    return true;
}

static bool permits(struct range_permission_check *check, const struct router_request *request) {
    if (request->op == ROUTER_GET)
        return permits_bookkeeping_claim(check, request) ||
               range_permits_get(check, request->keys, request->key_count, request->claim);
    if (request->op == ROUTER_SCAN && request->claim)
        return range_permits_interval_claim(check, request->start, request->end, request->claim);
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

enum router_code kv_access_check_permissions(const struct kv_caller *caller,
                                             const struct txn_command *command, struct buf *error) {
    struct range_permission_check check = check_of(caller);
    if (caller->user.len == 0 || range_permits_command(&check, command)) return ROUTER_OK;
    return deny(caller, &check, error);
}

enum router_code kv_access_check_read(const struct kv_caller *caller, struct slice key,
                                      struct buf *error) {
    struct range_permission_check check = check_of(caller);
    if (caller->user.len == 0 || range_permits_key(&check, ACCESS_READ, key)) return ROUTER_OK;
    return deny(caller, &check, error);
}

enum router_code kv_access_check_span(const struct kv_caller *caller,
                                      enum access_permission permission, struct slice start,
                                      struct slice end, struct buf *error) {
    struct range_permission_check check = check_of(caller);
    if (caller->user.len == 0 || range_permits_span(&check, permission, start, end))
        return ROUTER_OK;
    return deny(caller, &check, error);
}

enum router_code kv_access_check_reader(const struct kv_caller *caller, struct buf *error) {
    const struct access_policy *policy = check_of(caller).policy;
    if (caller->user.len > 0 && policy && access_allows_some_key(policy, caller->user, ACCESS_READ))
        return ROUTER_OK;
    return kv_access_check_span(caller, ACCESS_READ, SLICE_EMPTY, SLICE_EMPTY, error);
}

enum router_code kv_access_check_all_keys(const struct kv_caller *caller, struct buf *error) {
    return kv_access_check_span(caller, ACCESS_WRITE, SLICE_EMPTY, SLICE_EMPTY, error);
}

bool kv_access_may_write(const struct kv_caller *caller, const struct router_interval *interval) {
    struct range_permission_check check = check_of(caller);
    return caller->user.len == 0 ||
           range_permits_span(&check, ACCESS_WRITE, interval->start, interval->end);
}

/* A node's text may name a key, which a record's detail must not. */
void kv_access_note_denial(const struct kv_caller *caller) {
    record(caller, &(struct audit_event){
                       .kind = AUDIT_REFUSAL,
                       .detail = SLICE_LITERAL("denied by the lease or hold: it has another owner, "
                                               "or writes a key that the user may not")});
}

/* ---- calls on leases and holds ---- */

/* Only leases/ learns whose lease or hold a call names, and which keys its end writes. A witness
 * keeps the caller until the reply, so that these are audited too. */
struct witness {
    struct kv_caller caller; /* with references to its stream and its policy */
    struct range_auditor auditor;
    union {
        lease_done_fn *lease_done;
        router_done_fn *write_done;
    };
    void *ctx;
};

static struct witness *witness_new(const struct kv_caller *caller, void *ctx) {
    struct witness *witness = MEMORY_NEW(struct witness);
    *witness = (struct witness){.caller = *caller, .ctx = ctx};
    if (caller->stream) rpc_stream_ref(caller->stream);
    witness->caller.policy = access_policy_ref(
        caller->call ? caller->policy : rpc_server_policy(caller->backend->server));
    witness->auditor =
        (struct range_auditor){access_audit_rules(witness->caller.policy), record, &witness->caller,
                               router_protected_prefix(caller->backend->router)};
    return witness;
}

static void witness_free(struct witness *witness) {
    access_policy_unref(witness->caller.policy);
    rpc_stream_unref(witness->caller.stream);
    memory_free(witness);
}

static void on_lease_reply(void *ctx, const struct lease_reply *reply) {
    struct witness *witness = ctx;
    if (reply->code == ROUTER_DENIED) kv_access_note_denial(&witness->caller);
    witness->lease_done(witness->ctx, reply);
    witness_free(witness);
}

static void on_holds_ended(void *ctx, const struct router_reply *reply) {
    struct witness *witness = ctx;
    if (reply->code == ROUTER_DENIED) kv_access_note_denial(&witness->caller);
    witness->write_done(witness->ctx, reply);
    witness_free(witness);
}

static struct account *account_of(const struct kv_caller *caller) {
    return caller->call ? rpc_call_account(caller->call) : rpc_stream_account(caller->stream);
}

/* Other calls may finish deleting the keys of a lease that has ended, but that is not their doing.
 */
static bool ends_its_subject(enum lease_op op) {
    return op == LEASE_REVOKE || op == LEASE_HOLD_CONFIRM || op == LEASE_HOLD_RELEASE;
}

void kv_access_submit_lease(const struct kv_caller *caller, const struct lease_env *env,
                            const struct lease_request *request, lease_done_fn *done, void *ctx) {
    struct witness *witness = witness_new(caller, ctx);
    witness->lease_done = done;
    struct lease_request named = *request;
    named.user = caller->user;
    named.admin = kv_access_is_admin(caller);
    named.account = account_of(caller);
    named.auditor = ends_its_subject(request->op) ? &witness->auditor : NULL;
    lease_submit(env, &named, on_lease_reply, witness);
}

static void submit_hold_ends(const struct kv_caller *caller, struct router_request request,
                             router_done_fn *done, void *ctx) {
    struct witness *witness = witness_new(caller, ctx);
    witness->write_done = done;
    struct router_hold_ends ends = *request.hold_ends;
    ends.admin = kv_access_is_admin(caller);
    ends.auditor = &witness->auditor;
    request.hold_ends = &ends;
    kv_request_ids_submit(caller, &request, on_holds_ended, witness);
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
    const struct range_auditor auditor = {access_audit_rules(check.policy), record, caller,
                                          router_protected_prefix(caller->backend->router)};
    if (auditor.rules.count == 0 || request->op == ROUTER_GET || request->claim) return ROUTER_OK;
    if (request->op == ROUTER_SCAN ? audit_scan(&auditor, &check, request)
                                   : range_audit_command(&auditor, request->command))
        return ROUTER_OK;
    buf_printf(error, RANGE_NO_AUDIT_ROOM);
    return ROUTER_BUSY;
}

enum router_code kv_access_check_write(const struct kv_caller *caller,
                                       const struct txn_command *command, struct buf *error) {
    return admit(caller, &(struct router_request){.op = ROUTER_WRITE, .command = command}, error);
}

static enum router_code admit_stand_in(const struct kv_caller *caller,
                                       const struct router_request *request, struct buf *error) {
    struct arena arena = {0};
    const struct router_request stand_in = caller->backend->open_rows->stand_in(&arena, request);
    const enum router_code code = admit(caller, &stand_in, error);
    arena_done(&arena);
    return code;
}

void kv_access_submit(const struct kv_caller *caller, const struct router_request *request,
                      router_done_fn *done, void *ctx) {
    struct buf text = {0};
    enum router_code code = router_open_rows_admit(caller->backend->open_rows, request)
                                ? admit_stand_in(caller, request, &text)
                                : admit(caller, request, &text);
    if (code != ROUTER_OK) {
        done(ctx, &(struct router_reply){.code = code, .text = slice_from_buf(&text)});
        buf_done(&text);
        return;
    }
    struct router_request charged = *request;
    charged.account = account_of(caller);
    if (request->hold_ends)
        submit_hold_ends(caller, charged, done, ctx);
    else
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
