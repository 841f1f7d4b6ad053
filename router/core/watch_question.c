/* WATCH: one question of a watch, to the range that holds its first key.
 *
 * A search for the leader repeats its attempts after a short silence, and an answer with events may
 * be slow and costly. So during a search the call sends a *probe* instead: a question from now on,
 * which a leader answers at once and without events. The question itself follows that answer. */
#include "base/numbers.h"
#include "router/core/operations.h"

bool router_watch_begin(struct router_call *call, const struct router_request *request) {
    call->start = arena_copy(&call->arena, request->start);
    call->end = arena_copy(&call->arena, request->end);
    call->watch = arena_alloc(&call->arena, sizeof(*call->watch));
    *call->watch = *request->watch;
    call->watch->position.key = arena_copy(&call->arena, request->watch->position.key);
    call->watch->position.within = arena_copy(&call->arena, request->watch->position.within);
    return true;
}

/* What is asked of one range ends where the range ends. */
void router_watch_fit(struct router_part *part, const struct route *route) {
    struct router_call *call = part->call;
    struct slice end = route_end_for(route, call->narrowed);
    bool ends_here = end.len == 0 || (call->end.len > 0 && slice_compare(call->end, end) <= 0);
    call->piece_end = ends_here ? call->end : arena_copy(&call->arena, end);
}

struct range_watch_position router_position_within(const struct range_watch_position *position,
                                                   struct slice start, struct slice end) {
    struct range_watch_position within = *position;
    if (position->until == 0) return within;
    if (end.len > 0 && slice_compare(position->key, end) >= 0)
        return (struct range_watch_position){.after = position->until};
    if (slice_compare(position->key, start) < 0) {
        within.key = start;
        within.key_after = position->after;
        within.within = SLICE_EMPTY;
    }
    return within;
}

/* When an answer is here that the node gives at once. */
static uint64_t answered_by_us(const struct router_call *call) {
    return call->router->now_us + ROUTER_WATCH_MARGIN_US + call->slack_us;
}

static void leave_time_for_answer(struct router_call *call) {
    if (call->moves_deadline && call->deadline.node.key < answered_by_us(call))
        router_timer_set(call->router, &call->deadline, answered_by_us(call));
}

void router_watch_prepare(struct router_part *part, const struct route *route) {
    part->is_probe = route->searching;
    if (!part->is_probe) router_overdue_forget(part); /* they are probes */
    if (part->call->router->now_us > part->call->begun_us) leave_time_for_answer(part->call);
}

/* A new call would not hear the answers to this one's probes. */
bool router_watch_outlasts_search(struct router_call *call) {
    const struct router_part *part = router_call_part(call);
    if (!call->moves_deadline || (part->state != PART_WAITING && !part->is_probe)) return false;
    leave_time_for_answer(call);
    return true;
}

/* While a question for a part of the interval waits, nobody would watch the rest. */
static uint64_t wait_at_node_us(const struct router_part *part) {
    const struct router_call *call = part->call;
    if (part->is_probe || !slice_equal(call->piece_end, call->end)) return 1;
    uint64_t deadline_us = call->deadline.node.key;
    return deadline_us > answered_by_us(call) ? deadline_us - answered_by_us(call) : 1;
}

void router_watch_fill(const struct router_part *part, struct range_request *request) {
    const struct router_call *call = part->call;
    request->timeout_us = wait_at_node_us(part);
    request->start = call->start;
    request->end = call->piece_end;
    struct range_watch_question *watch = arena_alloc(&call->router->scratch, sizeof(*watch));
    watch->position = router_position_within(&call->watch->position, call->start, call->piece_end);
    if (part->is_probe)
        watch->position = (struct range_watch_position){.after = RANGE_WATCH_FROM_NOW};
    watch->previous_values = call->watch->previous_values;
    watch->with_meta = call->watch->with_meta;
    watch->exports = call->watch->exports;
    request->watch = watch;
}

static bool events_are_sound(const struct router_call *call, const struct range_reply *reply) {
    if (reply->watch->exports != call->watch->exports) return false;
    if (reply->watch->exports) return router_export_rows_are_sound(call, reply->watch->rows);
    for (uint32_t i = 0; i < reply->watch->event_count; i++) {
        const struct range_event *event = &reply->watch->events[i];
        if (event->version <= event->previous_version ||
            slice_compare(event->key, call->start) < 0 ||
            (call->piece_end.len > 0 && slice_compare(event->key, call->piece_end) >= 0))
            return false;
    }
    return true;
}

enum status router_watch_reply(struct router_part *part, const struct range_reply *reply) {
    struct router_call *call = part->call;
    struct router_reply done = {
        .code = ROUTER_OK, .resume = call->piece_end, .watch = reply->watch};
    if (!events_are_sound(call, reply)) return STATUS_CORRUPTION;
    if (part->is_probe)
        router_part_ready(part);
    else
        router_call_finish(call, &done);
    return STATUS_OK;
}
