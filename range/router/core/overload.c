/* More writes than a range can do: the router must not make it worse.
 *
 *   - What the range has of this router's writes and has not answered is the queue that the next
 * one waits in, wherever it is: in this router's stream, in the node's mailbox, in the log. When
 *     that takes half of the time that a write has left, it is refused here (base/pace.h), and
 *     costs the node nothing.
 *   - BUSY is waited out as long as the range answers others: what it has done pays for a
 *     tenth of an attempt more. So attempts exceed requests by a tenth at most, whatever happens.
 *   - A node that answers others of the range is not silent: who waits in its queue is not sent
 *     once more (router_part_timer). */
#include "base/numbers.h"
#include "base/resources/account.h"
#include "range/router/core/operations.h"

static uint64_t left_us(const struct router_call *call) {
    uint64_t now_us = call->router->now_us, deadline_us = call->deadline.node.key;
    return deadline_us > now_us ? deadline_us - now_us : 0;
}

/* NULL: the part was sent to another one, which is forgotten. */
static struct route *route_of(const struct router_part *part) {
    struct route *route = router_part_last_route(part);
    return route && route->serial == part->route_serial ? route : NULL;
}

void router_overload_send(struct router_part *part, struct route *route) {
    struct router_call *call = part->call;
    if (call->op != ROUTER_WRITE) return;
    part->route_serial = route->serial;
    part->work = call->command.len + ROUTER_WORK_PER_WRITE;
    pace_enter(&route->pace, part->work, call->router->now_us);
}

void router_overload_leave(struct router_part *part) {
    if (part->work == 0) return;
    struct route *route = route_of(part);
    if (route) pace_withdraw(&route->pace, part->work);
    part->work = 0;
}

void router_overload_served(struct router_part *part) {
    struct route *route = router_part_last_route(part);
    if (route && route->retry_credit < ROUTER_RETRY_CREDIT_MAX) route->retry_credit++;
    route = route_of(part);
    if (part->work == 0 || !route) return;
    pace_serve(&route->pace, part->work, part->call->router->now_us);
    part->work = 0;
}

static uint32_t retry_after_us(struct router *router, struct route *route) {
    uint32_t us = pace_refuse(&route->pace, router->now_us);
    return (uint32_t)prng_between(&router->prng, us / 2 + 1, us + us / 2);
}

/* What may have been done already goes on until it is known: its client is told nothing sooner. So
 * does an urgent step. */
bool router_overload_persists(const struct router_part *part) {
    return part->uncertain || part->call->service == CALL_URGENT_STEP;
}

bool router_overload_refuses(struct router_part *part, struct route *route) {
    struct router_call *call = part->call;
    struct router *router = call->router;
    if (call->op != ROUTER_WRITE) return false;
    if (pace_wait_us(&route->pace, router->now_us) <= left_us(call) / 2) return false;
    part->obstacle = OBSTACLE_BUSY;
    call->retry_after_us = retry_after_us(router, route);
    return true;
}

/* Whether a part that was told BUSY is worth another attempt after the pause. */
bool router_overload_may_retry(struct router_part *part, struct route *route, uint64_t pause_us) {
    if (router_overload_persists(part)) return true;
    if (part->busy > ROUTER_BUSY_MAX ||
        pause_us + ROUTER_ANSWER_MARGIN_US_MAX >= left_us(part->call))
        return false;
    if (!route) return true;
    if (route->retry_credit < ROUTER_RETRY_COST) return false;
    route->retry_credit -= ROUTER_RETRY_COST;
    return true;
}

/* The part's node has answered for the range since so long ago, though not this part. */
bool router_overload_heard(const struct router_part *part, const struct route *route,
                           uint64_t patience_us) {
    return route && !route->searching && route->leader_node == part->node_id &&
           route->heard_us > 0 && part->call->router->now_us < route->heard_us + patience_us;
}

/* A client's call against its account (base/resources/account.h). Calls without one are not held.
 *
 * How large an answer will be is known only when it comes, and reserving the worst case would let a
 * few reads of a silent range keep out all others. So a scan reserves a page that shrinks with the
 * room, and a get reserves nothing. Rows that come without room for them are dropped. Their part
 * pauses until it can reserve that much, and then asks again. */

/* A page takes this part of the room, so that room is left however many scans are under way. */
#define PAGE_ROOM_DIVISOR 8U

bool router_room_begin(struct router_call *call, struct account *account) {
    if (!account || call->claim || call->service != CALL_CLIENT) return true;
    size_t bytes = sizeof(*call) + sizeof(struct router_part) + call->arena.used_bytes;
    if (!account_admits(account, ACCOUNT_REQUESTS, bytes)) {
        router_call_fail(call, ROUTER_BUSY,
                         SLICE_LITERAL("the router is short of memory for requests"));
        return false;
    }
    call->room.account = account_ref(account);
    account_recharge(account, ACCOUNT_REQUESTS, &call->room.request_bytes, bytes);
    if (call->op != ROUTER_SCAN || call->byte_limit <= ACCOUNT_SMALL_BYTES) return true;

    size_t room =
        min_u64(account_room(account, ACCOUNT_ANSWERS), account_room(account, ACCOUNT_FETCHES));
    if (account_is_behind(account, ACCOUNT_ANSWERS) || account_is_behind(account, ACCOUNT_FETCHES))
        room = 0;
    size_t page = room / PAGE_ROOM_DIVISOR;
    call->byte_limit = (uint32_t)min_u64(call->byte_limit, max_u64(page, ROUTER_PAGE_BYTES_MIN));
    if (page >= ROUTER_PAGE_BYTES_MIN)
        account_recharge(account, ACCOUNT_FETCHES, &call->room.reserved_bytes, call->byte_limit);
    return true;
}

void router_room_end(struct router_call *call) {
    struct router_room *room = &call->room;
    account_release(room->account, ACCOUNT_FETCHES, room->reserved_bytes);
    account_release(room->account, ACCOUNT_REQUESTS, room->request_bytes);
    account_unref(room->account);
    *room = (struct router_room){0};
}

/* What a call that waits keeps reserved. Small rows are not counted: many calls of one client could
 * otherwise wait for each other. */
static size_t kept_bytes(const struct router_call *call) {
    return call->row_bytes > ACCOUNT_SMALL_BYTES ? call->row_bytes : 0;
}

/* While it asks, the call's own reservation must not stand in its way. */
static bool reserve(struct router_call *call, size_t bytes) {
    struct router_room *room = &call->room;
    account_recharge(room->account, ACCOUNT_FETCHES, &room->reserved_bytes, 0);
    bool granted = account_admits(room->account, ACCOUNT_ANSWERS, bytes) &&
                   account_admits(room->account, ACCOUNT_FETCHES, bytes);
    account_recharge(room->account, ACCOUNT_FETCHES, &room->reserved_bytes,
                     granted ? bytes : kept_bytes(call));
    return granted;
}

void router_room_wait(struct router_part *part) {
    part->obstacle = OBSTACLE_MEMORY;
    router_part_back_off(part);
}

bool router_room_to_ask(struct router_part *part) {
    struct router_call *call = part->call;
    if (call->room.needed_bytes <= call->room.reserved_bytes ||
        reserve(call, call->room.needed_bytes))
        return true;
    router_room_wait(part);
    return false;
}

/* A get that has more keys to read expects values like those that it has seen. */
static size_t expected_bytes(const struct router_call *call, const struct range_reply *reply,
                             size_t bytes) {
    uint64_t rows = (uint64_t)call->answered + reply->row_count;
    if (call->op != ROUTER_GET || rows == 0 || rows >= call->wanted) return bytes;
    return max_u64(bytes, min_u64(bytes * call->wanted / rows, ROUTER_REPLY_BYTES_MAX));
}

bool router_room_for_rows(struct router_part *part, const struct range_reply *reply) {
    struct router_call *call = part->call;
    struct router_room *room = &call->room;
    if (!room->account || (call->op != ROUTER_GET && call->op != ROUTER_SCAN)) return true;
    size_t bytes = call->row_bytes;
    for (uint32_t i = 0; i < reply->row_count; i++)
        bytes += RANGE_ROW_BYTES + reply->rows[i].key.len + reply->rows[i].value.len;
    if (bytes <= room->reserved_bytes) return true;
    size_t expected = expected_bytes(call, reply, bytes);
    bool passes_through = expected == bytes || bytes <= ACCOUNT_SMALL_BYTES;
    if (passes_through ? account_admits(room->account, ACCOUNT_ANSWERS, bytes)
                       : reserve(call, expected))
        return true;
    room->needed_bytes = expected;
    account_recharge(room->account, ACCOUNT_FETCHES, &room->reserved_bytes, kept_bytes(call));
    router_room_wait(part);
    return false;
}
