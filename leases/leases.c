/* A lease is absent, open or closed. Each call reads the timer, decides, and writes under a guard
 * on what it has read. If the guard fails, it begins again. */
#include "leases/leases.h"

#include "base/assert.h"
#include "leases/call.h"
#include "leases/renew.h"

void lease_mark_if_short(struct txn_op *put, uint64_t ttl_ms) {
    ASSERT(txn_op_traits(put->kind)->tracks);
    put->tracked = ttl_ms <= RANGE_RENEW_TTL_MS_MAX;
    put->lease = put->tracked ? RANGE_TIMER_IN_MEMORY : RANGE_TIMER_LOGGED;
}

static void renewed(struct lease_call *call, const struct router_reply *reply) {
    if (reply->outcome->result != TXN_DONE) {
        lease_call_read(call);
        return;
    }
    call->reply.ts = reply->outcome->commit_ts;
    call->reply.lease.ttl_ms = call->reply.lease.left_ms = call->timer.ttl_ms;
    lease_call_answer(call, LEASE_DONE);
}

static void grant(struct lease_call *call) {
    struct txn_command command = {0};
    call->timer = (struct lease_timer){.ttl_ms = call->request.ttl_ms, .owner = call->request.user};
    lease_call_add_creation(call, &command, &call->timer);
    ASSERT(slice_equal(command.ops[0].key, call->timer_key));
    lease_mark_if_short(&command.ops[0], call->timer.ttl_ms);
    lease_call_write(call, command, call->request.user, renewed);
}

/* A renewal keeps the value, so it does not make this guard fail. */
static struct txn_guard still_open(const struct lease_call *call) {
    ASSERT(call->version > 0 && !call->timer.closed && lease_call_owns(call, &call->timer));
    return (struct txn_guard){
        .kind = TXN_GUARD_EQUALS, .key = call->timer_key, .value = slice_from_buf(&call->value)};
}

static void renew(struct lease_call *call) {
    struct txn_guard guard = still_open(call);
    struct txn_op op = lease_op_put(call->timer_key, guard.value);
    lease_mark_if_short(&op, call->timer.ttl_ms);
    const struct txn_command command = {
        .guard_count = 1, .guards = &guard, .op_count = 1, .ops = &op};
    lease_call_write(call, command, call->request.user, renewed);
}

static void closed(struct lease_call *call, const struct router_reply *reply) {
    call->has_closed = reply->outcome->result == TXN_DONE;
    lease_call_read(call);
}

static void close_lease(struct lease_call *call) {
    struct txn_guard guard = still_open(call);
    ASSERT(!lease_call_is_stale(call)); /* it expires only at the version that was timed */
    if (call->due.version) guard = lease_guard_version(call->timer_key, call->due.version);
    struct txn_op ops[2];
    struct txn_command command = {.guard_count = 1, .guards = &guard, .ops = ops};
    lease_add_closing(&command, &call->scratch, call->name.id, call->timer, call->version);
    lease_call_write(call, command, call->request.user, closed);
}

static void tell_time_to_live(struct lease_call *call) {
    call->reply.lease.ttl_ms = call->timer.ttl_ms;
    call->reply.lease.left_ms = lease_timer_left_ms(&call->timer, call->version, call->reply.ts);
    if (call->request.with_keys && !call->timer.closed)
        lease_attachments_walk(call);
    else
        lease_call_answer(call, LEASE_DONE);
}

/* Only the reaper changes a shared lease. */
static void decide_shared(struct lease_call *call) {
    enum lease_op op = call->request.op;
    const bool is_reapers = call->due.version != 0;
    if (is_reapers && call->timer.closed)
        lease_drain(call);
    else if (is_reapers && lease_call_is_stale(call))
        lease_call_answer(call, LEASE_NOT_FOUND);
    else if (is_reapers)
        close_lease(call);
    else if (op == LEASE_GRANT)
        lease_call_answer(call, LEASE_EXISTS);
    else if (op != LEASE_TIME_TO_LIVE)
        lease_call_fail(call, ROUTER_DENIED,
                        SLICE_LITERAL("keys with a ttl share this lease, so it cannot be renewed "
                                      "or revoked; put or delete the key instead"));
    else if (call->request.with_keys && !lease_call_owns(call, &call->timer))
        lease_call_deny(call);
    else
        tell_time_to_live(call);
}

static void decide(struct lease_call *call) {
    enum lease_op op = call->request.op;
    bool is_public = op == LEASE_TIME_TO_LIVE && !call->request.with_keys;
    if (call->timer.shared)
        decide_shared(call);
    else if (call->timer.closed) /* nobody hears that a lease has ended while it has keys */
        lease_attachments_walk(call);
    else if (call->has_closed)
        lease_call_answer(call, LEASE_DONE);
    else if (op == LEASE_GRANT && call->version == 0)
        grant(call);
    else if (op == LEASE_GRANT)
        lease_call_answer(call, LEASE_EXISTS);
    else if (call->version == 0 || lease_call_is_stale(call))
        lease_call_answer(call, LEASE_NOT_FOUND);
    else if (!is_public && !lease_call_owns(call, &call->timer))
        lease_call_deny(call);
    else if (op == LEASE_KEEP_ALIVE)
        renew(call);
    else if (op == LEASE_REVOKE)
        close_lease(call);
    else
        tell_time_to_live(call);
}

static void begin(struct lease_call *call) {
    const struct lease_request *request = &call->request;
    bool creates = request->op == LEASE_GRANT || request->op == LEASE_HOLD_RESERVE;
    call->decide = decide;
    if (creates && (request->ttl_ms < LEASE_TTL_MS_MIN || request->ttl_ms > LEASE_TTL_MS_MAX))
        lease_call_fail(call, ROUTER_INVALID,
                        SLICE_LITERAL("a time to live must be from 1 to 9,000,000,000 seconds"));
    else if (request->op == LEASE_LIST || request->op == LEASE_HOLD_LIST)
        lease_list_begin(call);
    else if (call->name.kind == LEASE_KIND_HOLD)
        lease_hold_begin(call);
    else if (request->op == LEASE_WRITE)
        lease_write_begin(call);
    else if (creates)
        grant(call);
    else
        lease_call_read(call);
}

void lease_begin_call(const struct lease_env *env, const struct lease_request *request,
                      lease_done_fn *done, void *ctx) {
    begin(lease_call_new(env, request, done, ctx));
}

void lease_submit(const struct lease_env *env, const struct lease_request *request,
                  lease_done_fn *done, void *ctx) {
    if (request->op == LEASE_KEEP_ALIVE)
        lease_renew(env, request, &(struct lease_renewal){request->id, ctx}, 1, done);
    else
        lease_begin_call(env, request, done, ctx);
}

void lease_expire(const struct lease_env *env, struct lease_name name, struct lease_due due,
                  lease_done_fn *done, void *ctx) {
    const struct lease_request request = {
        .op = name.kind == LEASE_KIND_HOLD ? LEASE_HOLD_RELEASE : LEASE_REVOKE, .id = name.id};
    struct lease_call *call = lease_call_new(env, &request, done, ctx);
    call->due = due;
    begin(call);
}
