/* What nodes answer, and what it teaches. */
#include "router/core/operations.h"

#define COMPLAINT_BYTES_MAX 256u

/* An answer of whoever leads: a search is over. An answer that was still on its way when another
 * leader became known changes nothing. */
static void hear_leader(const struct router_part *part) {
    struct route *route = router_part_last_route(part);
    if (!route || router_part_bypasses_leader(part)) return;
    /* Only now: under short deadlines no single search lasts until placement is asked. */
    route->rounds = 0;
    if (route->searching || route->leader_node == 0) {
        route_found(part->call->router, route, part->node_id);
    } else if (route->leader_node == part->node_id) {
        route->hints_followed = 0;
    }
}

static enum status on_ok(struct router_part *part, const struct range_reply *reply) {
    struct router_call *call = part->call;
    if (reply->dated != router_part_dated(part)) return STATUS_CORRUPTION;
    if (reply->kind != router_request_kind(call->op)) return STATUS_CORRUPTION;
    hear_leader(part);
    router_overdue_forget(part);
    if (!router_room_for_rows(part, reply)) return STATUS_OK;
    if (reply->dated) router_stale_answered(part, reply->as_of);
    if (call->at == RANGE_AT_NOW) {
        call->at = reply->as_of;
        call->has_chosen_at = true;
        call->chosen_us = call->router->now_us;
        if (call->op == ROUTER_GET) router_get_release(call);
        router_get_parts_note_snapshot(call);
    }
    router_overload_served(part);
    switch (call->op) {
    case ROUTER_GET:
        return router_get_reply(part, reply);
    case ROUTER_SCAN:
        return router_scan_reply(part, reply);
    case ROUTER_WRITE:
        return router_write_reply(part, reply);
    case ROUTER_TRANSFER:
        router_call_finish(call, &(struct router_reply){.code = ROUTER_OK});
        return STATUS_OK;
    case ROUTER_CHANGE_REPLICAS:
        return router_change_reply(part, reply);
    case ROUTER_DESCRIBE:
        return router_describe_reply(part, reply);
    case ROUTER_SPLIT:
        return router_split_reply(part, reply);
    case ROUTER_MERGE:
        return router_merge_reply(part, reply);
    case ROUTER_WATCH:
        return router_watch_reply(part, reply);
    case ROUTER_EXPORT:
        return router_export_reply(part, reply);
    case ROUTER_IMPORT:
        router_import_reply(part, reply);
        return STATUS_OK;
    case ROUTER_RENEW:
        return router_renew_reply(part, reply);
    case ROUTER_CLOSE: /* it does not come here */
        break;
    }
    return STATUS_CORRUPTION;
}

/* The part is ready again; where it goes depends on what is known of the leader now. */
static void on_not_leader(struct router_part *part, const struct range_reply *reply) {
    struct router *router = part->call->router;
    uint64_t attempt_id = part->attempt.id, node_id = part->node_id, hint = reply->leader_node;
    if (reply->descriptor) (void)router_learn(router, reply->descriptor); /* if it is newer */
    struct route *route = router_part_last_route(part);
    part->obstacle = OBSTACLE_NO_LEADER;
    router_part_ready(part);
    if (!route) return;
    route->hinted_node = hint;
    if (route->silent_node == node_id) route->silent_node = 0; /* it speaks again */
    bool hint_helps = hint != 0 && hint != node_id && router_node_usable(router, hint);
    if (route->searching) {
        if (hint_helps) route->preferred_node = hint;
        route_probe_failed(router, route, attempt_id);
    } else if (route->leader_node == node_id || route->leader_node == 0) {
        if (hint_helps && route->hints_followed < ROUTER_HINTS_MAX) {
            route->leader_node = hint;
            route->hints_followed++;
            router->redirects_total++;
        } else {
            route_search(router, route, node_id);
        }
    }
}

/* Forty requests may be refused with the same descriptor: for those after the first the cache has
 * changed since they were sent, and they try again at once as well. */
static void on_stale_epoch(struct router_part *part, const struct range_reply *reply) {
    struct router *router = part->call->router;
    uint64_t attempt_id = part->attempt.id;
    router_learn_halves(router, part->node_id, reply);
    struct route *route = router_part_last_route(part);
    if (part->call->op == ROUTER_CHANGE_REPLICAS) {
        router_change_refused(part, SLICE_LITERAL("the range's replicas have changed meanwhile"));
        return;
    }
    bool changed = !route || route->descriptor.epoch.conf_version != part->sent.conf_version ||
                   route->descriptor.epoch.span_version != part->sent.span_version;
    router->redirects_total++;
    if (changed) {
        router_part_ready(part);
    } else {
        /* The node is behind the router, or said nothing that helps. */
        router_want_refresh(router);
        router_part_back_off(part);
    }
    if (route) route_probe_failed(router, route, attempt_id);
    /* Nobody serves what is cached, and nobody says what is there instead: placement is asked. */
    if (changed || part->pauses < ROUTER_STALE_PAUSES_MAX) return;
    route = router_part_last_route(part); /* it may be gone already */
    if (route) router_evict(router, route);
}

static void on_no_range(struct router_part *part) {
    struct router *router = part->call->router;
    struct route *route = router_part_last_route(part);
    uint64_t attempt_id = part->attempt.id, node_id = part->node_id;
    router_part_ready(part);
    router_want_refresh(router);
    if (!route) return;
    if (route->searching) {
        if (route->probe_id == attempt_id) route->absent++;
        route_probe_failed(router, route, attempt_id);
    } else if (route->leader_node == node_id || route->leader_node == 0) {
        route_search(router, route, node_id);
    }
}

static void on_busy(struct router_part *part, const struct range_reply *reply) {
    struct router_call *call = part->call;
    struct router *router = call->router;
    struct route *route = router_part_last_route(part);
    uint64_t attempt_id = part->attempt.id;
    if (call->op == ROUTER_CHANGE_REPLICAS) {
        router_change_refused(part, SLICE_LITERAL("another change of the range's replicas is under "
                                                  "way, or the learner has not caught up yet"));
        return;
    }
    bool reads = call->op == ROUTER_GET || call->op == ROUTER_SCAN || call->op == ROUTER_WATCH ||
                 call->op == ROUTER_EXPORT;
    if (reply->retry_after_us == 0 && reads) {
        hear_leader(part);
        router_room_wait(part); /* the node has withheld its answer (range/protocol/request.h) */
        return;
    }
    call->retry_after_us = reply->retry_after_us;
    part->obstacle = OBSTACLE_BUSY;
    uint64_t pause_us = router_backoff_us(router, router->config.backoff_min_us,
                                          router->config.backoff_max_us, part->busy);
    if (pause_us < reply->retry_after_us) pause_us = reply->retry_after_us;
    part->busy++;
    bool again = router_overload_may_retry(part, route, pause_us);
    router_part_pause(part, pause_us); /* it is not SENT any more */
    if (!again) router_call_expire(call, part);
    if (route) route_probe_failed(router, route, attempt_id);
}

/* A leader that cannot serve for now says why. It is asked again after a pause, and nobody else:
 * the others would only name it. Should it be going away, its stream ends or it refuses to lead.
 * Shortly before the deadline there is nothing to be won by asking once more, and certainty to be
 * lost. */
static void on_unavailable(struct router_part *part, const struct range_reply *reply) {
    struct router *router = part->call->router;
    struct route *route = router_part_last_route(part);
    uint64_t attempt_id = part->attempt.id, node_id = part->node_id;
    uint64_t deadline_us = part->call->deadline.node.key;
    uint64_t pause_us = router_backoff_us(router, router->config.backoff_min_us,
                                          router->config.backoff_max_us, part->pauses++);
    part->obstacle = OBSTACLE_NO_LEADER;
    if (router->now_us + pause_us + ROUTER_ANSWER_MARGIN_US_MAX > deadline_us)
        pause_us = deadline_us > router->now_us ? deadline_us - router->now_us + 1 : 1;
    router_part_pause(part, pause_us);
    if (!route) return;
    size_t len = reply->text.len < COMPLAINT_BYTES_MAX ? reply->text.len : COMPLAINT_BYTES_MAX;
    route->complaint_until_us = router->now_us + pause_us + router->config.attempt_timeout_us;
    buf_clear(&route->complaint);
    buf_printf(&route->complaint, "node %lu: ", node_id);
    buf_append(&route->complaint, slice_make(reply->text.data, len));
    route_probe_failed(router, route, attempt_id);
}

/* A write that is under way at its deadline ends as UNKNOWN. So one that has changed nothing is not
 * sent again in the last quarter of its time, or in the margin for an answer if that is less. */
bool router_part_is_late_after_lock(const struct router_part *part, uint64_t pause_us) {
    const struct router_call *call = part->call;
    uint64_t now_us = call->router->now_us, deadline_us = call->deadline.node.key;
    if (call->op != ROUTER_WRITE || part->uncertain) return false;
    uint64_t margin_us = (deadline_us - call->begun_us) / 4;
    if (margin_us > ROUTER_ANSWER_MARGIN_US_MAX) margin_us = ROUTER_ANSWER_MARGIN_US_MAX;
    return now_us + pause_us + margin_us > deadline_us;
}

void router_part_pause_for_lock(struct router_part *part) {
    struct router *router = part->call->router;
    uint64_t pause_us =
        router_backoff_us(router, router->config.backoff_min_us, router->config.backoff_max_us, 1);
    uint64_t deadline_us = part->call->deadline.node.key;
    if (deadline_us > router->now_us && router_part_is_late_after_lock(part, pause_us))
        pause_us = deadline_us - router->now_us + 1;
    router_part_pause(part, pause_us);
}

static void on_unknown(struct router_part *part) {
    struct router *router = part->call->router;
    struct route *route = router_part_last_route(part);
    uint64_t attempt_id = part->attempt.id;
    part->uncertain = true;
    if (router_part_repeatable(part)) {
        router_part_back_off(part);
    } else {
        router_part_abandon(part, "the deadline passed, or the range lost its leader after the "
                                  "proposal");
    }
    if (route) route_probe_failed(router, route, attempt_id);
}

static void on_invalid(struct router_part *part, const struct range_reply *reply) {
    const enum reason reason = reply->reason;
    const struct router_reply told = {
        .code = ROUTER_INVALID, .reason = reason, .text = reply->text};
    part->call->met_standby = reason == REASON_STANDBY;
    if ((reason == REASON_COMPACTED || reason == REASON_FUTURE) && !router_call_changes(part->call))
        router_call_finish(part->call, &told);
    else if (reason == REASON_NOT_WRITTEN) /* it will pass, but no lock is to await that */
        router_part_refuse(part, ROUTER_UNAVAILABLE, reply->text);
    else
        router_part_refuse(part, ROUTER_INVALID, reply->text);
}

/* A snapshot from before an overdue key's deletion would show that key for ever. */
static void on_again(struct router_part *part) {
    struct router_call *call = part->call;
    hear_leader(part);
    if (call->chosen_us == 0) {
        router_part_pause(part, 0);
    } else if (call->op == ROUTER_SCAN && call->ahead.is_question) {
        router_call_fail(call, ROUTER_UNAVAILABLE, SLICE_LITERAL("its scan asks again itself"));
    } else if (call->op == ROUTER_GET || !router_scan_answer_instead(call)) {
        call->chosen_us = 0;
        call->at = RANGE_AT_NOW;
        call->stale_seen = false;
        router_part_ready(call->op == ROUTER_GET ? router_get_start_over(call)
                                                 : router_scan_start_over(call));
    }
}

static bool refuses_to_serve(enum range_reply_code code) {
    return code == RANGE_REPLY_NOT_LEADER || code == RANGE_REPLY_NO_RANGE ||
           code == RANGE_REPLY_UNAVAILABLE;
}

/* The answer to a probe of a node's distance, or to an attempt that was given up. */
static enum status on_unawaited(struct router *router, uint64_t node_id,
                                const struct range_reply *reply) {
    bool is_signal = reply->code == RANGE_REPLY_OK && reply->kind == RANGE_SIGNAL;
    if (is_signal && reply->signal == RANGE_SIGNAL_SLOW_DISK) {
        admission_hear_slow_disk(&router_node(router, node_id)->queue.admission, router->now_us);
        return STATUS_OK;
    }
    if (is_signal) {
        admission_hear(&router_node(router, node_id)->queue.admission,
                       range_signal_unpack(reply->signal), router->now_us);
        return STATUS_OK;
    }
    if (router_nearby_probe_answered(router, node_id, reply->call_id)) return STATUS_OK;
    router_silence_heard_late(router, node_id, reply->call_id);
    struct router_part *part = router_overdue_answered(router, node_id, reply);
    if (!part) return STATUS_OK;
    router_silence_heard(part, reply);
    return on_ok(part, reply);
}

enum status router_on_reply(struct router *router, uint64_t node_id,
                            const struct range_reply *reply, struct router_part **ret_locked) {
    struct idmap_node *attempt = idmap_get(&router->attempts, reply->call_id);
    if (!attempt) return on_unawaited(router, node_id, reply);
    struct router_part *part = CONTAINER_OF(attempt, struct router_part, attempt);
    if (part->node_id != node_id || part->state != PART_SENT) return STATUS_CORRUPTION;
    if (part->call->op == ROUTER_CLOSE) return router_close_reply(part, reply);
    if (router_call_is_direct(part->call)) return router_stage_reply(part, reply);
    if (reply->reason == REASON_STANDBY && router_standby_refused(part)) return STATUS_OK;
    if (reply->reason == REASON_COMPACTED && router_standby_promoted(part)) return STATUS_OK;
    if (router_part_stale(part) && refuses_to_serve(reply->code)) {
        router_stale_refused(part, reply);
        return STATUS_OK;
    }
    /* Whatever a follower refuses, the leader's word counts. */
    if (part->at_follower && reply->code != RANGE_REPLY_OK) {
        router_nearby_refused(part, reply);
        return STATUS_OK;
    }
    router_silence_heard(part, reply);
    switch (reply->code) {
    case RANGE_REPLY_OK:
        return on_ok(part, reply);
    case RANGE_REPLY_NOT_LEADER:
        on_not_leader(part, reply);
        return STATUS_OK;
    case RANGE_REPLY_STALE_EPOCH:
        on_stale_epoch(part, reply);
        return STATUS_OK;
    case RANGE_REPLY_NO_RANGE:
        on_no_range(part);
        return STATUS_OK;
    case RANGE_REPLY_BUSY:
        on_busy(part, reply);
        return STATUS_OK;
    case RANGE_REPLY_AGAIN:
        on_again(part);
        return STATUS_OK;
    case RANGE_REPLY_TIMEOUT:
        /* The node's clock was a little faster: the call's own deadline answers it. */
        router_part_pause(part, router->config.default_timeout_us);
        return STATUS_OK;
    case RANGE_REPLY_UNKNOWN:
        on_unknown(part);
        return STATUS_OK;
    case RANGE_REPLY_INVALID:
        on_invalid(part, reply);
        return STATUS_OK;
    case RANGE_REPLY_DENIED:
        router_part_refuse(part, ROUTER_DENIED, reply->text);
        return STATUS_OK;
    case RANGE_REPLY_UNAVAILABLE:
        on_unavailable(part, reply);
        return STATUS_OK;
    case RANGE_REPLY_LOCKED:
        hear_leader(part);
        if (part->call->op == ROUTER_WRITE) router_overdue_forget(part); /* it may be cut anew */
        router_overload_locked(part);
        *ret_locked = part;
        return STATUS_OK;
    }
    return STATUS_CORRUPTION;
}
