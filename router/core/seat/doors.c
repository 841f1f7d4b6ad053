/* A router's doors (router/fair/door.h): their alarms, their pleas, and the calls that leave
 * and so make room for others. */
#include "base/resources/tenants.h"
#include "router/core/calls.h"

static void let_in(struct fair_ticket *ticket) {
    struct router_call *call = CONTAINER_OF(ticket, struct router_call, seat.ticket);
    call->seat.stage = SEAT_PASSED;
    router_part_ready(router_call_part(call));
}

void router_door_review(struct router_door *door) {
    uint64_t next_us = fair_review(&door->fair, door->router->now_us);
    if (next_us == UINT64_MAX)
        router_timer_clear(door->router, &door->alarm.timer);
    else
        router_timer_set(door->router, &door->alarm.timer, next_us);
}

static void on_alarm(struct router_alarm *alarm) {
    router_door_review(CONTAINER_OF(alarm, struct router_door, alarm));
}

void router_door_init(struct router_door *door, struct router *router) {
    uint32_t window_min = router->config.window_min;
    bool is_narrow = window_min > 0 && window_min < FAIR_FLOOR_DEFAULT;
    *door = (struct router_door){.router = router, .alarm.fire = on_alarm};
    fair_door_init(&door->fair, is_narrow ? window_min : FAIR_FLOOR_DEFAULT, let_in);
}

void router_door_done(struct router_door *door) {
    router_timer_clear(door->router, &door->alarm.timer);
    fair_door_done(&door->fair);
}

void router_door_tell(struct router_door *door, struct buf *frame) {
    struct range_plea plea;
    if (!feature_is_on(FEATURE_LOAD_SIGNALS, door->router->cluster_version) ||
        !fair_tell(&door->fair, door->router->now_us, &plea))
        return;
    range_request_encode(frame, &(struct range_request){.call_id = range_plea_pack(plea),
                                                        .kind = RANGE_GET,
                                                        .range_id = RANGE_PLEA_RANGE_ID,
                                                        .read_mode = RANGE_READ_STALE});
}

/* An export or a count may pass many keys for a small answer. */
static bool is_slow_by_itself(const struct router_call *call) {
    if (call->op == ROUTER_EXPORT || call->count_only || call->holder.anchor_range_id != 0)
        return true;
    LIST_FOR_EACH (link, &call->parts)
        if (CONTAINER_OF(link, struct router_part, in_call)->locks_met > 0) return true;
    return false;
}

void router_seat_end(struct router_call *call, const struct router_reply *reply) {
    struct router_seat *seat = &call->seat;
    struct tenant *tenant = account_tenant(seat->account);
    bool is_served = reply->code == ROUTER_OK;
    if (tenant && is_served && call->row_bytes > 0)
        tenant_charge(tenant, call->row_bytes, call->router->now_us);
    if (seat->door) {
        size_t bytes = call->row_bytes + (reply->export ? reply->export->rows.len : 0);
        uint32_t work = is_served ? fair_work(reply->row_count, bytes) : 0;
        seat->ticket.is_slow_by_itself = is_slow_by_itself(call);
        fair_leave(&seat->door->fair, &seat->ticket, work, call->router->now_us);
        router_door_review(seat->door);
    }
    account_unref(seat->account);
    *seat = (struct router_seat){0};
}
