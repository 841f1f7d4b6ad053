/* An attempt of a part: how it is encoded for a node, and how long its answer is waited for. */
#include "base/numbers.h"
#include "range/protocol/client_name.h"
#include "router/core/operations.h"
#include "txn/reserved.h"

static struct slice *keys_in_order(const struct router_part *part) {
    const struct router_call *call = part->call;
    struct slice *keys =
        ARENA_NEW_ARRAY(&call->router->scratch, struct slice, part->last - part->first);
    for (uint32_t i = part->first; i < part->last; i++)
        keys[i - part->first] = call->keys[call->order[i]];
    return keys;
}

/* Patience stops growing after so many silences, here and in search.c. */
#define DOUBLINGS_MAX 4U
#define QUARTERINGS_MAX 11U /* they leave nothing of the largest page */

/* A page that a slow disk cannot read within the longest patience may outlast the deadline too.
 * So from then on each silence quarters it. A node returns the first row whatever its size. */
static uint32_t page_bytes(const struct router_part *part) {
    uint32_t bytes = part->call->byte_limit - (uint32_t)part->call->row_bytes;
    if (part->silences <= DOUBLINGS_MAX) return bytes;
    uint32_t quarterings = part->silences - DOUBLINGS_MAX;
    bytes >>= 2 * (quarterings < QUARTERINGS_MAX ? quarterings : QUARTERINGS_MAX);
    return bytes > 0 ? bytes : 1;
}

static void fill_scan(const struct router_part *part, struct range_request *request) {
    const struct router_call *call = part->call;
    request->start = call->piece_start;
    request->end = call->piece_end;
    request->reverse = call->reverse;
    request->is_ordered = router_scan_is_undated(call);
    request->keys_only = call->keys_only;
    request->count_only = call->count_only;
    request->sample_bytes = call->sample_bytes;
    request->row_limit = call->row_limit - call->row_count;
    request->byte_limit = page_bytes(part);
}

static uint64_t node_timeout_us(const struct router_call *call) {
    uint64_t now_us = call->router->now_us, deadline_us = call->deadline.node.key;
    if (deadline_us <= now_us) return 1;
    uint64_t left_us = deadline_us - now_us, margin_us = left_us / 16;
    if (margin_us > ROUTER_ANSWER_MARGIN_US_MAX) margin_us = ROUTER_ANSWER_MARGIN_US_MAX;
    return left_us - margin_us;
}

enum range_request_kind router_request_kind(enum router_op op) {
    static const enum range_request_kind kinds[] = {[ROUTER_GET] = RANGE_GET,
                                                    [ROUTER_SCAN] = RANGE_SCAN,
                                                    [ROUTER_WRITE] = RANGE_WRITE,
                                                    [ROUTER_TRANSFER] = RANGE_TRANSFER,
                                                    [ROUTER_CHANGE_REPLICAS] =
                                                        RANGE_CHANGE_REPLICAS,
                                                    [ROUTER_DESCRIBE] = RANGE_DESCRIBE,
                                                    [ROUTER_SPLIT] = RANGE_SPLIT,
                                                    [ROUTER_MERGE] = RANGE_MERGE,
                                                    [ROUTER_WATCH] = RANGE_WATCH,
                                                    [ROUTER_CLOSE] = RANGE_CLOSE,
                                                    [ROUTER_RENEW] = RANGE_RENEW,
                                                    [ROUTER_EXPORT] = RANGE_EXPORT,
                                                    [ROUTER_IMPORT] = RANGE_IMPORT};
    return kinds[op];
}

/* A read says `reserved` only where that makes a difference. A write says it in its command, and
 * exports need not. */
static bool reaches_reserved_rows(const struct range_request *request) {
    if (request->key_count > 0) /* a GET, whose keys are in order */
        return txn_key_is_reserved(request->keys[request->key_count - 1]);
    bool has_span =
        request->kind == RANGE_SCAN || (request->kind == RANGE_WATCH && !request->watch->exports);
    return has_span && (request->end.len == 0 || txn_key_is_reserved(request->end));
}

/* A write says so in its command. */
static bool wants_short_keys(const struct range_request *request) {
    if (request->kind == RANGE_GET || request->kind == RANGE_SCAN) return request->reserved;
    if (request->kind == RANGE_WATCH) return request->reserved || request->watch->exports;
    return request->kind == RANGE_EXPORT;
}

/* Operators ask who holds a lock and who waits for it, so other requests are spared the bytes. */
static struct slice client_of(const struct router_part *part) {
    const struct router_call *call = part->call;
    const struct range_claim *claim = call->op == ROUTER_GET ? call->claim : NULL;
    bool is_shown =
        claim && (claim->action == RANGE_CLAIM_ACQUIRE || claim->action == RANGE_CLAIM_RENEW ||
                  claim->action == RANGE_CLAIM_AWAIT);
    if (!is_shown && part->locks_met == 0) return SLICE_EMPTY;
    if (claim && (claim->for_write || claim->end.len > 0)) return claim->client;
    return range_client_name_encode(account_caller(call->admittance.account),
                                    &call->router->scratch);
}

static void encode_attempt(struct router_part *part, const struct route *route, struct buf *frame) {
    const struct router_call *call = part->call;
    struct range_request request = {.call_id = part->attempt.id,
                                    .kind = router_request_kind(call->op),
                                    .user = call->user,
                                    .client = client_of(part),
                                    .range_id = route->descriptor.range_id,
                                    .epoch = route->descriptor.epoch,
                                    .timeout_us = node_timeout_us(call),
                                    .read_mode = call->read_mode,
                                    .follower = part->at_follower,
                                    .at = call->at,
                                    .with_meta = call->with_meta,
                                    .max_age_ms = call->max_age_ms,
                                    .command = call->command,
                                    .to_node = call->to_node,
                                    .change_count = call->change_count,
                                    .changes = call->changes};
    if (call->read_mode == RANGE_READ_STALE && call->follower && call->at > 0) {
        request.read_mode = RANGE_READ_AT; /* stale.c */
        request.follower = true;
    }
    if (call->chosen_us > 0 && request.read_mode == RANGE_READ_AT && call->at != RANGE_AT_NOW &&
        !request.follower && router_has(call->router, FEATURE_DEADLINES))
        request.fresh_us = 1 + call->router->now_us - call->chosen_us;
    if (call->op == ROUTER_SPLIT || call->op == ROUTER_MERGE) request.split_key = call->anchor;
    if (call->op == ROUTER_CHANGE_REPLICAS) request.epoch = call->epoch;
    /* A leader knows a transaction's locks by its request id, which a scope replaces. */
    request.holds_claims = call->op == ROUTER_WRITE && call->holds_claims;
    if (call->op == ROUTER_SCAN) fill_scan(part, &request);
    if (call->op == ROUTER_WATCH) router_watch_fill(part, &request);
    if (call->op == ROUTER_EXPORT) router_export_fill(call, &request);
    if (call->op == ROUTER_IMPORT) router_import_fill(call, &request);
    if (call->op == ROUTER_CLOSE) request.close = call->close;
    if (call->op == ROUTER_RENEW) request.renew = call->renew;
    if (call->op == ROUTER_GET) {
        request.key_count = part->last - part->first;
        request.keys = keys_in_order(part);
        request.claim = call->claim;
        request.is_part = call->parting.state == ROUTER_PARTS_NEWEST;
        request.record_id = call->record_id;
    }
    request.reserved = !call->narrowed && reaches_reserved_rows(&request);
    request.short_keys = wants_short_keys(&request);
    range_request_encode(frame, &request);
}

static uint64_t patience_us(const struct router_part *part) {
    const struct router *router = part->call->router;
    uint64_t patience_us = router_part_bypasses_leader(part) ? ROUTER_SEARCH_PATIENCE_US
                                                             : router->config.attempt_timeout_us;
    patience_us <<= min_u64(part->silences, DOUBLINGS_MAX);
    if (part->call->op == ROUTER_WRITE)
        patience_us = max_u64(patience_us, router_silence_write_us(router, part->node_id));
    return patience_us + router_part_transfer_us(part);
}

/* Silence is only watched where something can be done about it. */
void router_part_send(struct router_part *part, struct route *route, uint64_t node_id) {
    struct router *router = part->call->router;
    struct router_node *node = router_node(router, node_id);
    if (part->call->op == ROUTER_WATCH) router_watch_prepare(part, route);
    arena_reset(&router->scratch);
    idmap_put(&router->attempts, &part->attempt, router->next_attempt_id++);
    encode_attempt(part, route, router_node_frame(router, node));
    part->state = PART_FRAMED;
    part->node_id = node_id;
    part->range_id = route->descriptor.range_id;
    part->sent = route->descriptor.epoch;
    if (!route->searching) part->obstacle = OBSTACLE_NONE;
    bool waits = router_call_is_direct(part->call) || /* its deadline is all the patience with it */
                 (part->call->op == ROUTER_WATCH && !part->is_probe); /* to be answered late */
    if (!router_part_bypasses_leader(part) && !waits) router_silence_sent(router, route, node_id);
    list_push_back(&node->framed, &part->link);
    router_overload_send(part, route);
    part->asked_us = router->now_us;
    if (router_part_repeatable(part) && !waits)
        router_timer_set(router, &part->timer, router->now_us + patience_us(part));
    if (node->frame.len >= ROUTER_FRAME_BYTES) router_node_send(router, node);
}

static void unanswered(struct router_part *part) {
    struct router *router = part->call->router;
    struct route *route = router_part_last_route(part);
    const struct router_wait wait = {.awaited = part->call->op == ROUTER_WRITE ? ROUTER_AWAITS_WRITE
                                                                               : ROUTER_AWAITS_READ,
                                     .since_us = part->asked_us,
                                     .timeout_us = patience_us(part)};
    const bool is_at_leader = route && !route->searching && route->leader_node == part->node_id;
    const uint64_t silent_us = is_at_leader ? router_silent_at_us(router, route, wait) : 0;
    if (router->now_us < silent_us) { /* another attempt would stand in the same queue */
        router_timer_set(router, &part->timer, silent_us);
        return;
    }
    part->silences++;
    router_overdue_note(part);
    if (route && (route->leader_node == 0 || route->leader_node == part->node_id))
        route->silent_node = part->node_id;
    if (is_at_leader) route_search(router, route, part->node_id);
    router_part_give_up(part, "the node did not answer");
}

/* The end of a pause, or a node that keeps silent: others are asked who leads by now. */
void router_part_timer(struct router_part *part) {
    struct router *router = part->call->router;
    if (part->state == PART_SENT && router_part_stale(part)) {
        part->silences++;
        router_overdue_note(part);
        router_node(router, part->node_id)->silent = true;
        router->retries_total++;
        part->asked++; /* the next replica (stale.c) */
        router_part_ready(part);
    } else if (part->state == PART_SENT && part->at_follower) {
        router_overdue_note(part);
        router_nearby_unanswered(part);
    } else if (part->state == PART_SENT) {
        unanswered(part);
    } else if (part->state == PART_PAUSED) {
        router->retries_total++;
        router_part_ready(part);
    } else if (part->state == PART_WAITING) { /* a write across ranges (admit/leaders.c) */
        router_part_ready(part);
    } else {
        /* Still in a frame: its owner has not flushed for that long. */
        ASSERT_CMP(part->state, ==, PART_FRAMED);
        router_timer_set(router, &part->timer, router->now_us + router->config.attempt_timeout_us);
    }
}
