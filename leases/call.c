#include "leases/call.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/resources/account.h"
#include "leases/audit.h"
#include "range/audit_rules.h"

#define ARENA_BLOCK_BYTES 16384U

static int64_t choose_id(const struct lease_env *env, const struct lease_request *request) {
    bool reserves = request->op == LEASE_HOLD_RESERVE;
    if (request->id != 0 || (request->op != LEASE_GRANT && !reserves)) return request->id;
    /* A repeated reservation must be the same command, or its request record would refuse it. */
    uint64_t bits = reserves && request->command && request->command->request_id.len > 0
                        ? checksum64_seeded(request->command->request_id, checksum64(request->user))
                        : env->random(env->ctx);
    return bits > 1 ? (int64_t)(bits >> 1) : 1;
}

struct lease_call *lease_call_new(const struct lease_env *env, const struct lease_request *request,
                                  lease_done_fn *done, void *ctx) {
    struct lease_call *call = MEMORY_NEW(struct lease_call);
    *call = (struct lease_call){
        .env = *env, .request = *request, .done = done, .ctx = ctx, .portion = LEASE_PORTION_KEYS};
    arena_init(&call->arena, ARENA_BLOCK_BYTES);
    arena_init(&call->scratch, ARENA_BLOCK_BYTES);
    call->request.user = arena_copy(&call->arena, request->user);
    /* Nothing copies a command that the operation does not take, so it would dangle. */
    if (!lease_op_takes_command(request->op)) call->request.command = NULL;
    /* A renewal is small, and refusing it for want of memory would end the lease. */
    call->request.account = request->op == LEASE_KEEP_ALIVE ? NULL : account_ref(request->account);
    if (request->deadline_us == 0)
        call->request.deadline_us = env->now_us(env->ctx) + LEASE_TIMEOUT_US;
    call->name.kind = request->op >= LEASE_HOLD_RESERVE ? LEASE_KIND_HOLD : LEASE_KIND_LEASE;
    call->name.id = call->reply.lease.id = choose_id(env, request);
    call->timer_key = lease_row_key(&call->arena, LEASE_ROW_TIMER, call->name, SLICE_EMPTY);
    call->marker_key = lease_row_key(&call->arena, LEASE_ROW_MARKER, call->name, SLICE_EMPTY);
    return call;
}

void lease_call_answer(struct lease_call *call, enum lease_result result) {
    /* Nobody hears that a lease has ended while it may have keys. */
    if (call->name.kind == LEASE_KIND_LEASE && result == LEASE_NOT_FOUND)
        ASSERT(!call->timer.closed);
    call->reply.result = result;
    call->done(call->ctx, &call->reply);
    account_unref(call->request.account);
    arena_done(&call->arena);
    arena_done(&call->scratch);
    buf_done(&call->value);
    buf_done(&call->cursor);
    buf_done(&call->items);
    memory_free(call);
}

void lease_call_fail(struct lease_call *call, enum router_code code, struct slice text) {
    call->reply = (struct lease_reply){.code = code,
                                       .text = text,
                                       .retry_after_us = call->reply.retry_after_us,
                                       .met_standby = call->reply.met_standby,
                                       .lease.id = call->name.id};
    if (call->has_closed) { /* the other codes promise that nothing has changed */
        call->reply.code = ROUTER_UNKNOWN;
        call->reply.text = SLICE_LITERAL("the lease is revoked, but some of its keys may remain "
                                         "for now; revoke it again to wait for their deletion");
    } else if (call->has_guessed && !call->guess_is_void && code != ROUTER_DENIED &&
               code != ROUTER_INVALID) {
        call->reply.code = ROUTER_UNKNOWN; /* no record keeps out a late copy of the guess */
        call->reply.text = SLICE_LITERAL("the hold's range has stopped answering; repeat the "
                                         "confirmation to learn its outcome");
    }
    lease_call_answer(call, LEASE_REFUSED);
}

void lease_call_fail_unreadable(struct lease_call *call) {
    lease_call_fail(call, ROUTER_UNAVAILABLE,
                    SLICE_LITERAL("a lease or hold has an unknown format; upgrade this program"));
}

void lease_call_fail_unaudited(struct lease_call *call) {
    lease_call_fail(call, ROUTER_BUSY, SLICE_LITERAL(RANGE_NO_AUDIT_ROOM));
}

static bool is_denial(const struct lease_call *call, const struct router_reply *reply) {
    const struct lease_steps sent = {call->sent.op_count, call->sent.ops};
    return reply->code == ROUTER_DENIED || lease_ending_met_safeguards(reply, sent);
}

static void replied(void *ctx, const struct router_reply *reply) {
    struct lease_call *call = ctx;
    if (!call->has_result) call->reply.retry_after_us = reply->retry_after_us;
    call->reply.met_standby = reply->reason == REASON_STANDBY;
    reply = lease_hold_follow_key(call, reply);
    if (!reply)
        lease_call_fail_unreadable(call);
    else if (reply->code == ROUTER_OK || (call->hears_denial && is_denial(call, reply)))
        call->on_reply(call, reply);
    else if (call->has_result)
        lease_call_answer(call, call->reply.result);
    else if (reply->code == ROUTER_DENIED && call->denial)
        lease_call_fail(call, reply->code, slice_from_text(call->denial));
    else
        lease_call_fail(call, reply->code, reply->text);
}

/* A full router refuses only a client's first request, and none that keeps a lease alive. */
static bool is_admitted(const struct lease_call *call) {
    bool has_asked = call->on_reply != NULL;
    bool is_reapers = call->due.version != 0 || call->tidies;
    return has_asked || is_reapers || call->request.op == LEASE_KEEP_ALIVE;
}

void lease_call_submit(struct lease_call *call, struct router_request request,
                       lease_reply_fn *then) {
    request.is_admitted = is_admitted(call);
    call->on_reply = then;
    request.deadline_us = call->request.deadline_us;
    request.account = call->request.account;
    router_submit(call->env.router, &request, call->env.now_us(call->env.ctx), replied, call);
}

void lease_call_send(struct lease_call *call, struct router_request request, lease_reply_fn *then) {
    if (request.op != ROUTER_WRITE) request.read_mode = RANGE_READ_AT;
    lease_call_submit(call, request, then);
}

void lease_call_write(struct lease_call *call, struct txn_command command, struct slice user,
                      lease_reply_fn *then) {
    ASSERT_CMP(command.guard_count, >, 0); /* so a slow or deposed writer is harmless */
    const struct txn_command *own = call->request.command;
    if (!lease_audit_write(call->request.auditor, &command, own ? own->op_count : 0)) {
        lease_call_fail_unaudited(call);
        return;
    }
    /* With a request id or an idempotency key, the router sees it through an election. */
    if (command.request_id.len == 0 && !call->request.once) {
        /* What follows a guess has its id, and so settles what became of it. */
        for (size_t i = 0; i < 2 && !call->has_guessed; i++)
            call->drawn_id[i] = call->env.random(call->env.ctx);
        command.request_id = slice_make(call->drawn_id, sizeof(call->drawn_id));
        command.short_lived = true;
    }
    const struct router_request request = {
        .op = ROUTER_WRITE, .user = user, .command = &command, .once = call->request.once};
    lease_call_send(call, request, then);
}

bool lease_call_take_timer(struct lease_call *call, const struct router_reply *reply) {
    arena_reset(&call->scratch);
    call->reply.ts = reply->as_of;
    call->version = reply->rows[0].version;
    call->timer = (struct lease_timer){0};
    buf_assign(&call->value, reply->rows[0].value);
    return call->version == 0 ||
           lease_timer_decode(slice_from_buf(&call->value), &call->scratch, &call->timer);
}

static void timer_read(struct lease_call *call, const struct router_reply *reply) {
    if (lease_call_take_timer(call, reply))
        call->decide(call);
    else
        lease_call_fail_unreadable(call);
}

void lease_call_read(struct lease_call *call) {
    const struct router_request request = {.op = ROUTER_GET,
                                           .user = call->request.user,
                                           .at = RANGE_AT_NOW,
                                           .with_meta = call->due.version != 0, /* true version */
                                           .key_count = 1,
                                           .keys = &call->timer_key};
    lease_call_send(call, request, timer_read);
}

bool lease_call_is_stale(const struct lease_call *call) {
    if (call->due.version == 0) return false;
    return call->due.version != call->version ||
           *call->due.failed_probes != call->due.failed_before;
}

bool lease_call_owns(const struct lease_call *call, const struct lease_timer *timer) {
    if (call->request.admin || call->request.user.len == 0) return true;
    return slice_equal(call->request.user, timer->owner);
}

void lease_call_deny(struct lease_call *call) {
    lease_call_fail(
        call, ROUTER_DENIED,
        SLICE_LITERAL("the lease or hold belongs to another user; log in as that user"));
}

bool lease_call_take_room(struct lease_call *call, size_t bytes) {
    call->item_bytes += bytes + RANGE_ROW_BYTES;
    call->reply.more =
        call->reply.count == LEASE_LIST_MAX || call->item_bytes > LEASE_LIST_BYTES_MAX;
    if (!call->reply.more) call->reply.count++;
    return !call->reply.more;
}

void lease_command_grow(struct txn_command *command, struct arena *arena, uint32_t extra) {
    struct txn_guard *guards =
        ARENA_NEW_ARRAY(arena, struct txn_guard, (size_t)command->guard_count + extra);
    struct txn_op *ops = ARENA_NEW_ARRAY(arena, struct txn_op, (size_t)command->op_count + extra);
    for (uint32_t i = 0; i < command->guard_count; i++)
        guards[i] = command->guards[i];
    for (uint32_t i = 0; i < command->op_count; i++)
        ops[i] = command->ops[i];
    command->guards = guards;
    command->ops = ops;
}

void lease_call_add_creation(struct lease_call *call, struct txn_command *command,
                             const struct lease_timer *timer) {
    lease_command_grow(command, &call->scratch, 2);
    command->guards[command->guard_count++] = lease_guard_version(call->timer_key, 0);
    command->ops[command->op_count++] =
        lease_op_put(call->timer_key, lease_timer_encode(&call->scratch, timer));
    command->ops[command->op_count++] = lease_op_put(call->marker_key, timer->owner);
}

static uint64_t port_now_us(void *ctx) {
    const struct lease_env *env = ctx;
    return env->now_us(env->ctx);
}

static void port_submit(void *ctx, const struct router_request *request, router_done_fn *done,
                        void *done_ctx) {
    const struct lease_env *env = ctx;
    router_submit(env->router, request, port_now_us(ctx), done, done_ctx);
}

struct router_port lease_env_port(struct lease_env *env) {
    return (struct router_port){env, port_submit, port_now_us};
}
