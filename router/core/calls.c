/* The life of a call: made, answered once, recycled. */
#include <inttypes.h>

#include "base/log.h"
#include "router/core/operations.h"
#include "router/core/scan_ahead.h"
#include "txn/locks/fence.h"

#define CALL_ARENA_BLOCK_BYTES 1024u

static struct router_call *spare_call(struct router *router) {
    struct list_node *link = list_pop_front(&router->spare_calls);
    if (!link) {
        struct router_call *call = MEMORY_NEW(struct router_call);
        arena_init(&call->arena, CALL_ARENA_BLOCK_BYTES);
        return call;
    }
    router->spare_call_count--;
    struct router_call *call = CONTAINER_OF(link, struct router_call, in_router);
    struct arena arena = call->arena;
    *call = (struct router_call){.arena = arena};
    return call;
}

struct router_call *router_call_new(struct router *router) {
    struct router_call *call = spare_call(router);
    call->router = router;
    call->deadline.kind = TIMER_CALL;
    call->begun_us = router->now_us;
    call->instant_failures = router->instant_failures;
    list_init(&call->parts);
    list_push_back(&router->calls, &call->in_router);
    return call;
}

static void call_recycle(struct router_call *call) {
    struct router *router = call->router;
    if (router->spare_call_count >= ROUTER_SPARE_MAX) {
        arena_done(&call->arena);
        memory_free(call);
        return;
    }
    if (call->arena.used_bytes > ROUTER_SPARE_BYTES_MAX) arena_done(&call->arena);
    arena_reset(&call->arena);
    router->spare_call_count++;
    list_push_front(&router->spare_calls, &call->in_router);
}

bool router_call_make_snapshot(struct router_call *call) {
    if (call->read_mode != RANGE_READ_LINEARIZABLE || call->per_range) return false;
    call->read_mode = RANGE_READ_AT;
    call->at = RANGE_AT_NOW;
    return true;
}

struct router_part *router_part_new(struct router_call *call) {
    struct router *router = call->router;
    struct list_node *link = list_pop_front(&router->spare_parts);
    struct router_part *part;
    if (link) {
        router->spare_part_count--;
        part = CONTAINER_OF(link, struct router_part, link);
    } else {
        part = memory_alloc(sizeof(*part));
    }
    *part = (struct router_part){.call = call, .timer = {.kind = TIMER_PART}};
    list_init(&part->link);
    list_init(&part->overdue);
    list_push_back(&call->parts, &part->in_call);
    return part;
}

void router_part_free(struct router_part *part) {
    struct router *router = part->call->router;
    struct route *route = router_part_last_route(part);
    router_part_detach(part);
    router_overdue_forget(part);
    list_remove(&part->in_call);
    /* A search that waits for this part's answer goes on with another one. */
    if (route) route_probe_failed(router, route, part->attempt.id);
    if (router->spare_part_count >= ROUTER_SPARE_MAX) {
        memory_free(part);
        return;
    }
    router->spare_part_count++;
    list_push_front(&router->spare_parts, &part->link);
}

static void free_parts(struct router_call *call) {
    LIST_FOR_EACH_SAFE (link, &call->parts)
        router_part_free(CONTAINER_OF(link, struct router_part, in_call));
}

struct router_part *router_call_renew_part(struct router_call *call) {
    free_parts(call);
    return router_part_new(call);
}

void router_call_finish(struct router_call *call, const struct router_reply *reply) {
    struct router *router = call->router;
    router_stages_done(call, reply->code);
    router_admit_end(call, reply);
    router_ahead_end(call);
    free_parts(call);
    router_timer_clear(router, &call->deadline);
    list_remove(&call->in_router);
    router_place_leave(call);
    router_room_end(call);
    struct router_reply told = *reply;
    if (call->op == ROUTER_WRITE) told.anchor = call->anchor;
    const uint32_t outer_failures = router->instant_failures;
    const bool fails_at_once = reply->code != ROUTER_OK && call->begun_us == router->now_us;
    router->instant_failures = fails_at_once ? call->instant_failures + 1 : 0;
    call->done(call->ctx, &told); /* may submit */
    router->instant_failures = outer_failures;
    call_recycle(call);
}

static void refuse_protected(struct router_call *call, struct slice key) {
    struct buf text = {0};
    range_protected_explain(call->router->config.protected_prefix, key, &text);
    router_call_fail(call, ROUTER_INVALID, slice_from_buf(&text));
    buf_done(&text);
}

void router_call_answer(struct router_call *call, const struct txn_outcome *outcome) {
    if (outcome->result == TXN_REFUSED_PROTECTED && call->service == CALL_CLIENT) {
        refuse_protected(call, outcome->detail);
        return;
    }
    const bool was_in_doubt = call->op == ROUTER_WRITE && router_call_part(call)->uncertain;
    router_call_finish(call, &(struct router_reply){.code = ROUTER_OK,
                                                    .outcome = outcome,
                                                    .was_in_doubt = was_in_doubt});
}

static bool has_clients_id(const struct router_call *call) {
    return call->has_request_id && !call->has_drawn_id;
}

/* What a failure says of the state. An attempt that has not reached the record of its request id
 * speaks for itself alone. A step leaves the verdict to its sender. */
static const char *verdict_of(const struct router_call *call, enum router_code code) {
    bool unchanged = code == ROUTER_BUSY || code == ROUTER_TIMEOUT || code == ROUTER_UNAVAILABLE;
    if (!unchanged || call->op != ROUTER_WRITE || call->service != CALL_CLIENT) return NULL;
    return has_clients_id(call) ? "this attempt changed nothing" : "nothing was changed";
}

void router_call_fail(struct router_call *call, enum router_code code, struct slice text) {
    struct router_reply reply = {.code = code, .text = text};
    if (code == ROUTER_INVALID && call->met_standby) reply.reason = REASON_STANDBY;
    const char *verdict = verdict_of(call, code);
    struct buf told = {0};
    if (verdict) {
        buf_append(&told, text);
        buf_printf(&told, "; %s", verdict);
        if (has_clients_id(call)) {
            reply.advice_offset = (uint32_t)told.len;
            buf_printf(&told, "; retry with the same request id");
        }
        reply.text = slice_from_buf(&told);
    }
    if (code == ROUTER_BUSY)
        reply.retry_after_us =
            call->retry_after_us > 0 ? call->retry_after_us : ROUTER_RETRY_AFTER_US;
    router_call_finish(call, &reply);
    buf_done(&told);
}

/* Says nothing about an earlier attempt: that may have brought the range to where it stands by now,
 * or a node of another version may have proposed what this one finds invalid, or the user may still
 * have had the permission. */
void router_part_refuse(struct router_part *part, enum router_code code, struct slice why) {
    struct router_call *call = part->call;
    bool has_effect = router_call_changes(call) || call->op == ROUTER_TRANSFER;
    router_call_fail(call, has_effect && part->uncertain ? ROUTER_UNKNOWN : code, why);
}

/* Whether something may have been proposed whose outcome nobody has told. */
static bool is_uncertain(const struct router_call *call) {
    if (!router_call_changes(call)) return false;
    LIST_FOR_EACH (link, &call->parts) {
        const struct router_part *part = CONTAINER_OF(link, struct router_part, in_call);
        /* A FRAMED attempt leaves at the next flush, whether its call still waits or not. */
        if (part->uncertain || part->state == PART_SENT || part->state == PART_FRAMED) return true;
    }
    return false;
}

/* The bounds of a range are keys, perhaps of other users. */
static void describe_route(struct buf *out, const struct router_call *call,
                           const struct route *route) {
    const struct range_descriptor *range = &route->descriptor;
    buf_printf(out, "range %" PRIu64, range->range_id);
    if (call->user.len > 0) return;
    buf_printf(out, " [\"%s\", \"%s\")",
               range->start.len ? log_bytes(slice_from_buf(&range->start)) : "",
               range->end.len ? log_bytes(slice_from_buf(&range->end)) : "");
}

static void describe_nodes(struct buf *out, const struct range_descriptor *range) {
    for (uint32_t i = 0; i < range->replica_count; i++)
        buf_printf(out, "%s%" PRIu64, i > 0 ? ", " : " on nodes ", range->replicas[i].node_id);
}

static void describe_no_leader(struct buf *out, const struct router_call *call,
                               const struct route *route) {
    const struct range_descriptor *range = &route->descriptor;
    describe_route(out, call, route);
    if (call->router->now_us < route->complaint_until_us) {
        buf_printf(out, ": ");
        buf_append(out, slice_from_buf(&route->complaint));
        return;
    }
    if (route->silent_node != 0 && route->hinted_node == route->silent_node) {
        buf_printf(out, ": the leader, node %" PRIu64 ", did not answer in time",
                   route->silent_node);
        return;
    }
    if (route->silent_node != 0)
        buf_printf(out, ": node %" PRIu64 " did not answer in time, and no other is known to lead",
                   route->silent_node);
    else
        buf_printf(out, route->searching && route->rounds == 0
                            ? ": its leader had not been found yet"
                            : ": no leader elected");
    buf_printf(out, "; replicas");
    describe_nodes(out, range);
}

/* A leader tells a request that waits for a lock sooner than this. */
static bool has_silent_leader(const struct router *router, const struct route *route) {
    return route_is_silent(router, route, router->config.attempt_timeout_us / 2);
}

bool route_is_failing(const struct router *router, const struct route *route) {
    return route->rounds > 0 || route->silent_node != 0 ||
           router->now_us < route->complaint_until_us || has_silent_leader(router, route);
}

void route_describe_failure(struct buf *out, const struct router_call *call,
                            const struct route *route) {
    if (!has_silent_leader(call->router, route)) {
        describe_no_leader(out, call, route);
        return;
    }
    describe_route(out, call, route);
    buf_printf(out, ": node %" PRIu64 " has not answered within the deadline", route->leader_node);
}

/* What stands in the part's way, and which code that is when nothing was proposed. */
static enum router_code describe_obstacle(const struct router_part *part, struct buf *out) {
    const struct router_call *call = part->call;
    const struct router *router = call->router;
    const struct route *route = router_part_last_route(part);
    if (part->state == PART_UNROUTED) {
        buf_printf(out, router->map_seen
                            ? "no range is known for the key; placement has no complete range map"
                            : "placement has not answered; is `flotilla placement` running at the "
                              "address that the router was given?");
        return ROUTER_UNAVAILABLE;
    }
    if (part->obstacle == OBSTACLE_MEMORY && part->state == PART_PAUSED) {
        buf_printf(out,
                   "there was no memory for the answer; read the earlier ones, ask for less at "
                   "once, or retry after a pause");
        return ROUTER_BUSY;
    }
    if (!route) {
        buf_printf(out, "the deadline passed");
        return ROUTER_TIMEOUT;
    }
    if (part->obstacle == OBSTACLE_BUSY) {
        describe_route(out, call, route);
        buf_printf(out, ": overloaded; retry after a pause");
        return ROUTER_BUSY;
    }
    if (part->obstacle == OBSTACLE_NO_REPLICA) {
        describe_route(out, call, route);
        buf_printf(out, ": no replica answers; they are");
        describe_nodes(out, &route->descriptor);
        return ROUTER_UNAVAILABLE;
    }
    if (part->state == PART_WAITING || part->obstacle == OBSTACLE_NO_LEADER) {
        describe_no_leader(out, call, route);
        return ROUTER_UNAVAILABLE;
    }
    describe_route(out, call, route);
    bool waits_for_lock = part->locks_met > 0 && !route_is_failing(router, route);
    if ((part->state == PART_SENT || part->state == PART_FRAMED) && !waits_for_lock) {
        buf_printf(out, ": node %" PRIu64 " has not answered within the deadline", part->node_id);
    } else {
        buf_printf(out, ": the deadline passed");
    }
    return ROUTER_TIMEOUT;
}

/* Replaces the text if the call waits for a failing range other than the part's. */
static bool blame_other_range(const struct router_part *part, struct buf *text) {
    const struct router_call *call = part->call;
    if (call->service != CALL_CLIENT || part->state == PART_UNROUTED) return false;
    if (call->router->blame(call, text)) return true;
    LIST_FOR_EACH (link, &call->parts) {
        const struct router_part *other = CONTAINER_OF(link, struct router_part, in_call);
        const struct route *route = router_part_last_route(other);
        if (!route || !route_is_failing(call->router, route)) continue;
        if (other == part) return false;
        buf_clear(text);
        route_describe_failure(text, call, route);
        return true;
    }
    return false;
}

static const char *uncertain_advice(const struct router_call *call) {
    if (call->op == ROUTER_IMPORT) return ""; /* a restore sends it again */
    if (call->op == ROUTER_CHANGE_REPLICAS)
        return "; the outcome is unknown: check the range's replicas";
    if (call->op == ROUTER_SPLIT || call->op == ROUTER_MERGE)
        return "; the outcome is unknown: try again, or check the ranges";
    return has_clients_id(call) ? "; the outcome is unknown"
                                : "; the outcome is unknown: it may or may not have been written "
                                  "(a request id would make a retry safe)";
}

/* Ends the call as UNKNOWN, and adds the way out to `text`. */
static void fail_uncertain(struct router_call *call, struct buf *text) {
    struct router_reply reply = {.code = ROUTER_UNKNOWN};
    buf_printf(text, "%s", uncertain_advice(call));
    if (call->op == ROUTER_WRITE && has_clients_id(call)) {
        reply.advice_offset = (uint32_t)text->len;
        buf_printf(text, ": retry with the same request id, or ask Status with the anchor %s",
                   log_bytes(call->anchor));
    }
    reply.text = slice_from_buf(text);
    router_call_finish(call, &reply);
}

void router_call_expire(struct router_call *call, const struct router_part *part) {
    struct buf text = {0};
    ASSERT(!list_empty(&call->parts)); /* a call without parts has been answered */
    if (call->op == ROUTER_SCAN && router_scan_answer_early(call)) return;
    if (!part) part = router_call_part(call);
    enum router_code code = describe_obstacle(part, &text);
    bool blamed = code != ROUTER_BUSY && blame_other_range(part, &text);
    if (!blamed && txn_id_is_fence(&call->holder.id))
        buf_printf(&text, "; a key lies in an interval that was locked (`flotilla admin "
                          "contention` says by whom)");
    else if (!blamed && (part->locks_met > 0 || call->holder.anchor_range_id != 0))
        buf_printf(&text, "; a key was locked (`flotilla admin contention` says by whom)");
    if (is_uncertain(call)) {
        fail_uncertain(call, &text);
    } else {
        if (router_call_changes(call) && call->op != ROUTER_WRITE)
            buf_printf(&text, "; nothing was changed");
        router_call_fail(call, code, slice_from_buf(&text));
    }
    buf_done(&text);
}

void router_call_abandon(struct router_call *call, struct slice why) {
    struct buf text = {0};
    buf_append(&text, why);
    if (is_uncertain(call))
        fail_uncertain(call, &text);
    else
        router_call_fail(call, ROUTER_UNAVAILABLE, slice_from_buf(&text));
    buf_done(&text);
}

void router_part_abandon(struct router_part *part, const char *why) {
    const struct route *route = router_part_last_route(part);
    struct buf text = {0};
    if (route) describe_route(&text, part->call, route);
    buf_printf(&text, "%s%s", route ? ": " : "", why);
    (void)blame_other_range(part, &text); /* either text will do */
    router_call_abandon(part->call, slice_from_buf(&text));
    buf_done(&text);
}

void router_part_give_up(struct router_part *part, const char *why) {
    struct router *router = part->call->router;
    struct route *route = router_part_last_route(part);
    uint64_t attempt_id = part->attempt.id;
    part->uncertain = true;
    if (router_part_repeatable(part)) {
        router->retries_total++;
        router_part_ready(part);
    } else {
        router_part_abandon(part, why);
    }
    if (route) route_probe_failed(router, route, attempt_id);
}
