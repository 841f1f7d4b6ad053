/* Lists the open leases, or a user's holds, at one moment. */
#include "base/assert.h"
#include "leases/call.h"

static void scan(struct lease_call *call);

static bool has_key(struct lease_steps steps, struct slice key) {
    for (uint32_t i = 0; i < steps.count; i++)
        if (slice_equal(steps.ops[i].key, key)) return true;
    return false;
}

static bool touches(const struct lease_timer *timer, struct slice key) {
    return has_key((struct lease_steps){timer->add_count, timer->adds}, key) ||
           has_key((struct lease_steps){timer->step_count, timer->steps}, key) ||
           has_key(timer->on_release, key) || has_key(timer->on_lapse, key);
}

static bool is_wanted(const struct lease_call *call, const struct lease_timer *timer) {
    if (call->name.kind == LEASE_KIND_LEASE) return !timer->closed;
    return call->request.key.len == 0 || touches(timer, call->request.key);
}

/* False: the row cannot be read. */
static bool take_row(struct lease_call *call, const struct range_row *row) {
    struct lease_name name;
    struct slice suffix;
    struct lease_timer timer;
    if (!lease_row_parse(row->key, &name, &suffix) ||
        !lease_timer_decode(row->value, &call->scratch, &timer))
        return false;
    if (name.id == call->name.id) return true;
    const bool wanted = is_wanted(call, &timer);
    const bool shown = wanted && (name.kind == LEASE_KIND_LEASE || lease_call_owns(call, &timer));
    if (shown &&
        !lease_call_take_room(call, row->value.len + sizeof(struct txn_op) * timer.add_count))
        return true;
    call->reply.resume_id = name.id;
    call->reply.others_left_out |= wanted && !shown;
    if (!shown) return true;
    struct txn_op *adds = ARENA_NEW_ARRAY(&call->arena, struct txn_op, timer.add_count);
    for (uint32_t i = 0; i < timer.add_count; i++) {
        adds[i] = timer.adds[i];
        adds[i].key = arena_copy(&call->arena, adds[i].key);
        adds[i].value = SLICE_EMPTY; /* a list has no notes */
    }
    const struct lease_info info = {.id = name.id,
                                    .ttl_ms = timer.ttl_ms,
                                    .left_ms =
                                        lease_timer_left_ms(&timer, row->version, call->reply.ts),
                                    .renewed_ts = row->version,
                                    .refusal = timer.refusal,
                                    .add_count = timer.add_count,
                                    .adds = adds,
                                    .refused_key = arena_copy(&call->arena, timer.refused_key)};
    buf_append(&call->items, slice_make(&info, sizeof(info)));
    return true;
}

static void scanned(struct lease_call *call, const struct router_reply *reply) {
    call->reply.ts = reply->as_of;
    for (uint32_t i = 0; i < reply->row_count && !call->reply.more; i++) {
        if (take_row(call, &reply->rows[i])) continue;
        lease_call_fail_unreadable(call);
        return;
    }
    /* A key may match few of many holds, so its page ends with the first scan that finds any. */
    if (call->request.key.len > 0 && call->reply.resume_id != 0) call->reply.more |= reply->more;
    if (reply->more && !call->reply.more) {
        buf_assign(&call->cursor, reply->resume);
        scan(call);
        return;
    }
    if (!call->reply.more) call->reply.resume_id = 0;
    ASSERT(!call->reply.more || call->reply.resume_id != 0); /* the next page begins further on */
    call->reply.list = (const void *)call->items.data;
    lease_call_answer(call, LEASE_DONE);
}

static void scan(struct lease_call *call) {
    arena_reset(&call->scratch);
    const struct lease_name last = {call->name.kind, -1};
    const struct router_request request = {
        .op = ROUTER_SCAN,
        .user = call->request.user,
        .at = call->reply.ts ? call->reply.ts : RANGE_AT_NOW,
        .start = slice_from_buf(&call->cursor),
        .end = lease_row_end(&call->scratch, LEASE_ROW_TIMER, last)};
    lease_call_send(call, request, scanned);
}

void lease_list_begin(struct lease_call *call) {
    call->request.key = arena_copy(&call->arena, call->request.key);
    buf_assign(&call->cursor, call->timer_key);
    scan(call);
}
