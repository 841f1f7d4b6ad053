#include "tests/range/harness/router_wire.h"

struct wire wire;

#define NEW(type, count) ((type *)filled(0, sizeof(type) * (count)))

static void *filled(char byte, size_t len) {
    return memset(arena_alloc(&wire.arena, len + 1), byte, len + 1);
}

struct slice wire_bytes(char byte, size_t len) {
    return slice_make(filled(byte, len), len);
}

/* ---- invariants ---- */

static size_t length(const struct list_node *list) {
    size_t count = 0;
    LIST_FOR_EACH (link, list)
        count++;
    return count;
}

static size_t count_parts(const struct list_node *list, enum part_state state) {
    LIST_FOR_EACH (link, list) {
        const struct router_part *part = CONTAINER_OF(link, struct router_part, link);
        ASSERT_CMP(part->state, ==, state);
        ASSERT(state != PART_PAUSED || part->timer.node.slot != 0);
    }
    return length(list);
}

/* Returns how many parts wait for leaders. */
static size_t check_routes(const struct router *router) {
    size_t waiting = 0, searching = 0;
    for (size_t i = 0; i < router->cache.count; i++) {
        const struct route *route = router->cache.ordered[i];
        ASSERT(route == wire_route(route->descriptor.range_id));
        ASSERT(i == 0 || !range_descriptors_overlap(&router->cache.ordered[i - 1]->descriptor,
                                                    &route->descriptor));
        ASSERT(route->searching == (route->timer.node.slot != 0));
        ASSERT(route->searching || (route->probe_id == 0 && list_empty(&route->waiting)));
        ASSERT(route->searching || list_empty(&route->spanning));
        ASSERT(!route->searching || route->leader_node == 0);
        ASSERT(!route->searching || route->unheard_us == 0);
        ASSERT(router->attempts.count > 0 || route->pace.queued == 0);
        ASSERT_CMP(route->retry_credit, <=, ROUTER_RETRY_CREDIT_MAX);
        waiting += count_parts(&route->waiting, PART_WAITING);
        waiting += count_parts(&route->spanning, PART_WAITING);
        searching += route->searching;
    }
    ASSERT_CMP(searching, ==, length(&router->searching));
    ASSERT_CMP(router->cache.count, ==, router->cache.by_id.count);
    return waiting;
}

static void check(struct router *router) {
    size_t parts = 0, attempts = 0, bytes = 0;
    LIST_FOR_EACH (link, &router->calls) {
        const struct router_call *call = CONTAINER_OF(link, struct router_call, in_router);
        ASSERT(call->deadline.node.slot != 0 && !list_empty(&call->parts));
        bytes += call->charged_bytes;
        LIST_FOR_EACH (each, &call->parts)
            parts += router_part_is_listed(CONTAINER_OF(each, struct router_part, in_call));
    }
    for (uint64_t id = 1; id <= WIRE_NODES; id++) {
        const struct router_node *node = router_node(router, id);
        attempts += count_parts(&node->framed, PART_FRAMED) + count_parts(&node->sent, PART_SENT);
    }
    size_t idle = count_parts(&router->paused, PART_PAUSED) +
                  count_parts(&router->unrouted, PART_UNROUTED) + check_routes(router);
    ASSERT_CMP(parts, ==, attempts + idle);
    ASSERT_CMP(router->attempts.count, ==, attempts);
    ASSERT_CMP(router->outstanding, ==, length(&router->calls));
    ASSERT_CMP(router->outstanding_bytes, ==, bytes);
    ASSERT_CMP(router->spare_call_count, ==, length(&router->spare_calls));
    ASSERT_CMP(router->spare_part_count, ==, length(&router->spare_parts));
    ASSERT_CMP(router->refreshes_total, ==, wire.refreshes);
    ASSERT(list_empty(&router->unrouted) || router->refresh_timer.node.slot != 0);
    struct buf flaw = {0};
    ASSERT(router_coordinator_check(router->coordinator, &flaw));
    ASSERT(!router->entered && router_next_us(router) > router->now_us);
}

/* ---- network and time ---- */

static enum status on_send(void *ctx, uint64_t node_id, struct slice frame) {
    struct decoder calls;
    struct slice call;
    ASSERT_CMP(node_id, <=, WIRE_NODES);
    if (wire.send_status[node_id] != STATUS_OK) return wire.send_status[node_id];
    ASSERT(range_frame_open(arena_copy(&wire.arena, frame), &calls) == STATUS_OK);
    while (range_frame_next(&calls, &call)) {
        struct range_request request;
        ASSERT(range_request_decode(call, &wire.arena, &request) == STATUS_OK);
        if (request.kind == RANGE_SIGNAL) continue; /* no node here is congested */
        ASSERT(request.call_id != 0 && request.timeout_us != 0);
        ASSERT_CMP(wire.sent_count, <, WIRE_SENT_MAX);
        struct sent *sent = wire.sent[wire.sent_count++] = NEW(struct sent, 1);
        sent->node_id = node_id;
        sent->request = request;
    }
    return STATUS_OK;
}

static void on_refresh(void *ctx, const struct router_lack *lack) {
    wire.refreshes++;
    wire.lack = *lack;
    wire.lack.key = arena_copy(&wire.arena, lack->key);
}

void wire_done(void) {
    router_free(wire.router);
    ASSERT_CMP(wire.unanswered, ==, 0);
    arena_done(&wire.arena);
    memset(&wire, 0, sizeof(wire));
}

void wire_restart_empty(struct router_config config) {
    wire_done();
    wire.now_us = 10000 * MS;
    wire.as_of = 70;
    wire.router = router_new(&config, &(struct router_io){.send = on_send, .refresh = on_refresh});
}

void wire_start(void) {
    wire_restart_empty((struct router_config){0});
    wire_map(wire_range(1, "", "g", 5), 1);
    wire_map(wire_range(2, "g", "p", 5), 1);
    wire_map(wire_range(3, "p", "", 5), 1);
}

void wire_step(void) {
    check(wire.router);
    if (!wire.unflushed) router_flush(wire.router, wire.now_us);
    check(wire.router);
}

void wire_pass(uint64_t us) {
    const uint64_t until_us = wire.now_us + us;
    do {
        uint64_t next_us = router_next_us(wire.router);
        wire.now_us = next_us < until_us ? next_us : until_us;
        router_tick(wire.router, wire.now_us);
        wire_step();
    } while (wire.now_us < until_us);
}

uint64_t wire_await(void) {
    const uint64_t since_us = wire.now_us;
    while (wire.taken == wire.sent_count) {
        cr_assert_gt(wire.router->outstanding, 0, "no call is left that could send");
        wire_pass(router_next_us(wire.router) - wire.now_us);
    }
    return wire.now_us - since_us;
}

void wire_sent_after(uint64_t min_us, uint64_t max_us, int line) {
    uint64_t us = wire_await();
    cr_assert(min_us <= us && us <= max_us, "line %d: after %lu us", line, us);
}

void wire_down(uint64_t node_id) {
    router_node_down(wire.router, node_id, wire.now_us);
    wire_step();
}

void wire_up(uint64_t node_id) {
    router_node_up(wire.router, node_id, wire.now_us);
    wire_step();
}

/* ---- ranges ---- */

struct range_descriptor *wire_range(uint64_t id, const char *start, const char *end,
                                    uint64_t span_version) {
    struct range_descriptor *range = NEW(struct range_descriptor, 1);
    *range = (struct range_descriptor){.range_id = id,
                                       .start = {.data = (uint8_t *)start, .len = strlen(start)},
                                       .end = {.data = (uint8_t *)end, .len = strlen(end)},
                                       .epoch = {5, span_version},
                                       .next_replica_id = 9,
                                       .replica_count = 3};
    for (uint32_t i = 0; i < 3; i++)
        range->replicas[i] = (struct range_replica_ref){i + 5, i + 1, RANGE_VOTER};
    return range;
}

void wire_map(const struct range_descriptor *range, uint64_t leader_node) {
    const struct router_range entry = {.descriptor = *range, .leader_node = leader_node};
    router_set_ranges(wire.router, &entry, 1, wire.now_us);
    wire_step();
}

struct route *wire_route(uint64_t range_id) {
    return route_cache_by_id(&wire.router->cache, range_id);
}

void wire_forget(uint64_t range_id) {
    router_evict(wire.router, wire_route(range_id));
    wire_pass(0);
}

/* ---- clients ---- */

static void on_done(void *ctx, const struct router_reply *reply) {
    struct result *result = ctx;
    char *text = NEW(char, reply->text.len + 1);
    char *keys = NEW(char, reply->row_count + 1), *values = NEW(char, reply->row_count + 1);
    ASSERT(!result->done);
    ASSERT((reply->code == ROUTER_BUSY) == (reply->retry_after_us > 0));
    if (reply->text.len > 0) memcpy(text, reply->text.data, reply->text.len);
    for (uint32_t i = 0; i < reply->row_count; i++) {
        keys[i] = (char)reply->rows[i].key.data[0];
        values[i] = (char)reply->rows[i].value.data[0];
    }
    *result = (struct result){
        .done = true, .reply = *reply, .text = text, .keys = keys, .values = values};
    if (reply->right) result->range_id = reply->right->range_id;
    if (reply->outcome) result->outcome = reply->outcome->result;
    wire.unanswered--;
}

struct result *wire_submit(struct router_request request) {
    struct result *result = NEW(struct result, 1);
    if (wire.timeout_us > 0) request.deadline_us = wire.now_us + wire.timeout_us;
    wire.unanswered++;
    router_submit(wire.router, &request, wire.now_us, on_done, result);
    wire_step();
    return result;
}

struct slice *wire_keys(const char *keys) {
    struct slice *slices = NEW(struct slice, strlen(keys));
    for (size_t i = 0; keys[i]; i++)
        slices[i] = wire_bytes(keys[i], 1);
    return slices;
}

struct result *wire_get(const char *keys) {
    return SUBMIT(.op = ROUTER_GET, .keys = wire_keys(keys), .key_count = (uint32_t)strlen(keys));
}

struct result *wire_put(const char *keys, const char *request_id) {
    struct txn_command command = {.request_id = S(request_id),
                                  .ops = NEW(struct txn_op, strlen(keys))};
    for (; *keys; keys++)
        command.ops[command.op_count++] =
            (struct txn_op){.kind = TXN_OP_PUT, .key = wire_bytes(*keys, 1)};
    return SUBMIT(.op = ROUTER_WRITE, .command = &command);
}

struct result *wire_phase(enum txn_phase phase) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = S("a")};
    const struct txn_part part = {.phase = phase, .id = {{9}}, .anchor = S("b"), .key = S("a")};
    const struct txn_command command = {
        .part = &part, .ops = &op, .op_count = phase == TXN_PREWRITE};
    return SUBMIT(.op = ROUTER_WRITE, .command = &command);
}

struct result *wire_call(enum router_op op) {
    const struct range_replica_change change = {RANGE_ADD_LEARNER, 4};
    const struct range_watch_question question = {.position.after = 10};
    if (op == ROUTER_WRITE) return wire_put("a", "id");
    return SUBMIT(.op = op, .keys = wire_keys("a"), .key_count = 1, .start = S("b"), .end = S("e"),
                  .per_range = true, .range_id = 1, .to_node = 3, .epoch = {4, 5},
                  .changes = &change, .change_count = 1,
                  .split_key = S(op == ROUTER_MERGE ? "g" : "d"), .watch = &question);
}

void wire_ended(const struct result *result, enum router_code code, const char *words, int line) {
    cr_assert(result->done, "line %d: not answered", line);
    cr_assert(result->reply.code == code && strstr(result->text, words), "line %d: code %d: %s",
              line, result->reply.code, result->text);
}

/* ---- nodes ---- */

struct sent *wire_take(uint64_t node_id, int line) {
    cr_assert(wire.taken < wire.sent_count, "line %d: nothing was sent", line);
    struct sent *sent = wire.sent[wire.taken++];
    cr_assert(sent->node_id == node_id, "line %d: sent to node %lu", line, sent->node_id);
    return sent;
}

struct range_reply wire_success(const struct sent *sent) {
    const struct range_request *request = &sent->request;
    struct range_reply reply = {.kind = request->kind,
                                .dated = request->read_mode >= RANGE_READ_STALE,
                                .as_of = wire.as_of,
                                .row_count = request->key_count,
                                .rows = NEW(struct range_row, request->key_count),
                                .descriptor =
                                    wire_range(1, "", request->kind == RANGE_MERGE ? "p" : "d", 6)};
    for (uint32_t i = 0; i < reply.row_count; i++)
        reply.rows[i] = (struct range_row){.value = request->keys[i], .version = 1};
    if (request->kind == RANGE_SPLIT) reply.sibling = wire_range(4, "d", "g", 6);
    if (request->kind == RANGE_WATCH) reply.watch = NEW(struct range_watch_answer, 1);
    return reply;
}

enum status wire_try(const struct sent *sent, struct range_reply reply) {
    struct buf frame = {0};
    reply.call_id = sent->request.call_id;
    range_frame_begin(&frame);
    range_reply_encode(&frame, &reply);
    enum status status =
        router_replies(wire.router, sent->node_id, slice_from_buf(&frame), wire.now_us);
    memset(frame.data, '!', frame.len); /* it was only borrowed */
    buf_done(&frame);
    wire_step();
    return status;
}

void wire_reply(const struct sent *sent, struct range_reply reply) {
    cr_assert_eq(wire_try(sent, reply), STATUS_OK);
}

void wire_ok(const struct sent *sent) {
    wire_reply(sent, wire_success(sent));
}
