/* Lists the open leases, or a user's holds, at one moment. */
#include "leases/call.h"

static void scan(struct lease_call *call);

/* False: the row cannot be read. */
static bool take_row(struct lease_call *call, const struct range_row *row) {
    struct lease_name name;
    struct slice suffix;
    struct lease_timer timer;
    if (!lease_row_parse(row->key, &name, &suffix) ||
        !lease_timer_decode(row->value, &call->scratch, &timer))
        return false;
    bool shown = name.kind == LEASE_KIND_HOLD ? lease_call_owns(call, &timer) : !timer.closed;
    if (!shown || name.id == call->name.id ||
        !lease_call_take_room(call, row->value.len + sizeof(struct txn_op) * timer.add_count))
        return true;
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
    if (reply->more && !call->reply.more) {
        buf_assign(&call->cursor, reply->resume);
        scan(call);
        return;
    }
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
    buf_assign(&call->cursor, call->timer_key);
    scan(call);
}
