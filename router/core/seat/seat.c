/* A client's call on its way in: past its user's limits (base/resources/tenants.h), and through the
 * door of the node that leads its first key (router/fair/door.h).
 *
 * Both come before its first attempt, so a refusal here has changed nothing. A call whose
 * transaction has locks waits for neither, since others may be waiting for those locks. */
#include <inttypes.h>

#include "base/numbers.h"
#include "base/resources/tenants.h"
#include "router/core/operations.h"
#include "router/metrics.h"

/* A user who is over its limit by more than this is told when to retry. */
#define LIMIT_WAIT_US_MAX 1000000U
/* A call that has locks is refused only when its user is over by so much. */
#define LIMIT_OVERDRAFT_US 10000000U

static bool is_of_client(const struct router_call *call) {
    if (call->service != CALL_CLIENT) return false;
    if (call->op == ROUTER_EXPORT || call->op == ROUTER_IMPORT) return true;
    bool is_data = call->op == ROUTER_GET || call->op == ROUTER_SCAN || call->op == ROUTER_WRITE;
    return is_data && (call->narrowed || call->seat.account);
}

static bool has_locks(const struct router_call *call) {
    return call->holds_claims || (call->claim && call->claim->holds_others);
}

/* A limit must neither take a living client's locks, nor keep them from others. */
static bool keeps_or_frees_locks(const struct router_call *call) {
    return call->claim && call->claim->action != RANGE_CLAIM_ACQUIRE;
}

void router_seat_begin(struct router_call *call, const struct router_request *request) {
    struct router_seat *seat = &call->seat;
    seat->account = account_ref(request->account);
    if (!is_of_client(call) || keeps_or_frees_locks(call)) return;
    if (call->op != ROUTER_WRITE) call->holds_claims = request->claim_age > 0;
    seat->stage = SEAT_NEW;
    seat->bytes = call->command.len + request->import.len;
    for (uint32_t i = 0; call->op == ROUTER_GET && i < call->key_count; i++)
        seat->bytes += call->keys[i].len;
    if (call->op == ROUTER_WRITE)
        seat->ticket.work = fair_work(request->command->op_count, seat->bytes);
    else if (call->op == ROUTER_GET)
        seat->ticket.work = fair_work(call->key_count, seat->bytes);
    else if (call->op == ROUTER_IMPORT)
        seat->ticket.work = FAIR_BULK_WORK;
}

static uint64_t patience_us(const struct router_call *call) {
    uint64_t now_us = call->router->now_us, deadline_us = call->deadline.node.key;
    return deadline_us > now_us ? (deadline_us - now_us) / 2 : 0;
}

/* ---- limits ---- */

static void refuse_at_limit(struct router_call *call, const struct tenant_delay *delay) {
    struct buf text = {0};
    call->retry_after_us = (uint32_t)min_u64(delay->wait_us, UINT32_MAX);
    buf_printf(&text,
               "this user is over its limit of %" PRIu64 " %s per second at this server; retry in "
               "%" PRIu64 " ms",
               delay->limit, delay->unit, delay->wait_us / 1000 + 1);
    router_call_fail(call, ROUTER_BUSY, slice_from_buf(&text));
    buf_done(&text);
}

static bool pass_limits(struct router_part *part) {
    struct router_call *call = part->call;
    struct tenant *tenant = account_tenant(call->seat.account);
    if (!tenant) return true;
    const struct tenant_request request = {
        .bytes = call->seat.bytes,
        .now_us = call->router->now_us,
        .wait_us_max =
            has_locks(call) ? LIMIT_OVERDRAFT_US : min_u64(patience_us(call), LIMIT_WAIT_US_MAX)};
    struct tenant_delay delay = tenant_admit(tenant, &request);
    bool is_refused = delay.wait_us > request.wait_us_max;
    if (delay.wait_us == 0 || (has_locks(call) && !is_refused)) return true;
    metric_add(&metric_router_requests_limited_total, 1);
    if (is_refused)
        refuse_at_limit(call, &delay);
    else
        router_part_pause(part, delay.wait_us);
    return false;
}

/* ---- doors ---- */

/* A program with a router of its own is one party. */
static uint32_t party_of(const struct router_call *call) {
    uint64_t seed = call->router->config.seed;
    if (!call->seat.account) return (uint32_t)(seed ^ seed >> 32) << 1 | FAIR_PARTY_IS_PART;
    struct account_party party = account_party(call->seat.account);
    return party.hash << 1 | (party.is_connection ? FAIR_PARTY_IS_PART : 0);
}

static void refuse_at_door(struct router_call *call) {
    call->retry_after_us =
        (uint32_t)prng_between(&call->router->prng, ROUTER_DOOR_RETRY_US / 2, ROUTER_DOOR_RETRY_US);
    router_call_fail(call, ROUTER_BUSY,
                     SLICE_LITERAL("this client asks for more than its share of a busy node; send "
                                   "less at once, and retry after a pause"));
}

/* Bulk work always advances, so it goes in when its patience ends. Those who wait leave half of the
 * router to the others. */
static bool wait_at_door(struct router_part *part) {
    struct router_call *call = part->call;
    struct router_seat *seat = &call->seat;
    struct router *router = call->router;
    bool is_crowded = router->outstanding > router->config.outstanding_max / 2 ||
                      router->outstanding_bytes > router->config.outstanding_bytes_max / 2;
    if (router->now_us < seat->until_us && !is_crowded) {
        router_part_pause(part, seat->until_us - router->now_us);
        router_door_review(seat->door);
        return false;
    }
    if (seat->ticket.work < FAIR_BULK_WORK) {
        refuse_at_door(call);
        return false;
    }
    fair_force(&seat->ticket, router->now_us);
    seat->stage = SEAT_PASSED;
    return true;
}

/* A lock for update may be waited for at the node, which says nothing of the node's queues. */
static bool enter_door(struct router_part *part, const struct route *route) {
    struct router_call *call = part->call;
    struct router_seat *seat = &call->seat;
    struct router *router = call->router;
    seat->stage = SEAT_PASSED;
    if (route->leader_node == 0 || route->searching || call->claim || call->holds_claims)
        return true;
    seat->door = &router_node(router, route->leader_node)->door;
    if (fair_enter(&seat->door->fair, &seat->ticket, party_of(call), router->now_us)) return true;
    metric_add(&metric_router_requests_held_back_total, 1);
    seat->stage = SEAT_AT_DOOR;
    seat->until_us = router->now_us + patience_us(call);
    return wait_at_door(part);
}

bool router_seat_pass(struct router_part *part, const struct route *route) {
    struct router_seat *seat = &part->call->seat;
    if (seat->stage == SEAT_PASSED) return true;
    if (seat->stage == SEAT_AT_DOOR) return wait_at_door(part);
    bool is_new = seat->stage == SEAT_NEW;
    seat->stage = SEAT_PAID;
    return (!is_new || pass_limits(part)) && enter_door(part, route);
}
