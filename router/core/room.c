/* A client's call against its account (base/resources/account.h). Calls without one are not held.
 *
 * How large an answer will be is known only when it comes, and reserving the worst case would let a
 * few reads of a silent range keep out all others. So a scan reserves a page that shrinks with the
 * room, and a get reserves nothing. Rows that come without room for them are dropped. Their part
 * pauses until it can reserve that much, and then asks again. */
#include "base/numbers.h"
#include "base/resources/account.h"
#include "router/core/operations.h"

/* A page takes this part of the room, so that room is left however many scans are under way. */
#define PAGE_ROOM_DIVISOR 8U

bool router_room_begin(struct router_call *call, struct account *account) {
    if (!account || call->claim || call->service != CALL_CLIENT) return true;
    size_t bytes = sizeof(*call) + sizeof(struct router_part) + call->arena.used_bytes;
    if (!call->is_admitted && !account_admits(account, ACCOUNT_REQUESTS, bytes)) {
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
