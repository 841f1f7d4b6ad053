/* Lets a client's call in. Its stage goes from NEW to PASSED, through PAID if its user has a rate
 * (user_limits.c). Any other call is PASSED from the start. Beside the invariants of admit.h:
 *
 *  A1  A call enters one queue's load at most, once, as it becomes PASSED.
 *  A2  Only a call that has PASSED waits in a queue, and `waits_in` names that queue.
 *  A3  A call is not throttled when it takes permits after a wait.
 *
 * A write that needs permits of several full queues waits in only one, the longest. When its turn
 * comes there, it may overdraw the others up to OVERDRAFT times their permits. Otherwise it would
 * need room in all of them at one moment, which steady load never leaves. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "base/resources/reached.h"
#include "base/resources/tenants.h"
#include "range/limits.h"
#include "router/core/admit/queues.h"
#include "router/core/operations.h"
#include "router/metrics.h"

#define OVERDRAFT 2U
/* Enough to find the leader. An overloaded node loses many ranges at once, and each has these. */
#define RANGE_PERMITS 2U

_Static_assert(2 * (ADMISSION_QUEUE_US + ADMISSION_GROUP_US_MAX) < TXN_LOCK_TTL_MS * 1000,
               "the two rounds between a commit and its release take less than a lock's life");

/* ---- queues ---- */

static void on_alarm(struct router_alarm *alarm);

/* Its alarm rings only if somebody waits in it, or if it is a range's. */
static void arm(struct router_queue *queue) {
    queue->alarm.fire = on_alarm;
    router_queue_review_soon(queue);
}

/* The queue of the range's leader if it is responsive. Otherwise its own, which lasts while it is
 * used. */
static struct router_queue *queue_for(const struct router_call *call, uint64_t range_id) {
    struct router *router = call->router;
    const uint64_t timeout_us =
        call->admittance.is_readmitted ? ROUTER_SUSPECT_US : router->config.attempt_timeout_us;
    const struct route *route = route_cache_by_id(&router->cache, range_id);
    if (route_is_responsive(router, route, timeout_us))
        return &router_node(router, route->leader_node)->queue;
    struct idmap_node *node = idmap_get(&router->range_queues, range_id);
    if (node) return CONTAINER_OF(node, struct router_queue, by_range);
    struct router_queue *queue = MEMORY_NEW(struct router_queue);
    router_queue_init(queue, router, RANGE_PERMITS);
    idmap_put(&router->range_queues, &queue->by_range, range_id);
    arm(queue);
    return queue;
}

void router_admit_hear(const struct router_call *prewrite, enum txn_result result,
                       uint32_t group_parts) {
    struct router *router = prewrite->router;
    if (prewrite->last_node_id == 0) return; /* a split has refused it before it was sent */
    struct router_queue *queue = &router_node(router, prewrite->last_node_id)->queue;
    uint64_t latency_us = router->now_us - prewrite->last_sent_us;
    if (result == TXN_LOCKED) latency_us -= min_u64(latency_us, RANGE_LOCK_PATIENCE_US);
    queue->admission.window.has_slow_disk =
        admission_has_slow_disk(&queue->admission, router->now_us);
    admission_window_note_group(&queue->admission.window, group_parts,
                                queue->admission.waiting_for_permits);
    admission_window_note_prewrite(&queue->admission.window, latency_us, result == TXN_LOCKED,
                                   router->now_us);
    router_queue_review_soon(queue);
}

/* ---- permits ---- */

/* A key without a known range needs none: the attempt will only wait for the range map. */
static void want_range_of(struct router_call *call, struct slice key) {
    struct router_admittance *own = &call->admittance;
    const struct route *route = route_cache_find(&call->router->cache, key);
    if (!route) return;
    for (uint32_t i = 0; i < own->permit_count; i++)
        if (own->permits[i].range_id == route->descriptor.range_id) return;
    if (own->permit_count == own->permit_cap) {
        own->permit_cap = 2 * own->permit_cap + 2;
        struct router_permit *grown =
            ARENA_NEW_ARRAY(&call->arena, struct router_permit, own->permit_cap);
        for (uint32_t i = 0; i < own->permit_count; i++)
            grown[i] = own->permits[i];
        own->permits = grown;
    }
    own->permits[own->permit_count++] =
        (struct router_permit){.call = call, .range_id = route->descriptor.range_id};
}

static void want_permits(struct router_call *call, const struct txn_command *command) {
    call->admittance.permit_count = 0;
    call->admittance.ticket.needs_permit = true;
    for (uint32_t i = 0; i < command->guard_count; i++)
        want_range_of(call, command->guards[i].key);
    for (uint32_t i = 0; i < command->op_count; i++)
        want_range_of(call, command->ops[i].key);
}

static void take_permits(struct router_call *call) {
    struct router_admittance *own = &call->admittance;
    own->has_begun |= own->ticket.needs_permit;
    for (uint32_t i = 0; i < own->permit_count; i++)
        admission_take(&queue_for(call, own->permits[i].range_id)->admission,
                       &own->permits[i].permit, call->router->now_us);
}

static bool is_outdated(const struct router *router, const struct router_permit *its) {
    if (!its->permit.queue) return false;
    const struct route *route = route_cache_by_id(&router->cache, its->range_id);
    return CONTAINER_OF(its->permit.queue, struct router_queue, admission)->node_id != 0 &&
           !route_is_responsive(router, route, ROUTER_SUSPECT_US);
}

bool router_admit_revoke(struct router_call *call) {
    struct router_admittance *own = &call->admittance;
    for (uint32_t i = 0; i < own->permit_count; i++) {
        if (!is_outdated(call->router, &own->permits[i])) continue;
        own->is_readmitted = true;
        router_admit_release(call);
        return true;
    }
    return false;
}

uint64_t router_admit_silent_at_us(const struct router_call *call, struct router_wait wait) {
    const struct router *router = call->router;
    if (call->admittance.permit_count == 0) return router_silent_at_us(router, NULL, wait);
    uint64_t first_us = UINT64_MAX;
    for (uint32_t i = 0; i < call->admittance.permit_count; i++) {
        const struct route *route =
            route_cache_by_id(&router->cache, call->admittance.permits[i].range_id);
        first_us = min_u64(first_us, router_silent_at_us(router, route, wait));
    }
    return first_us;
}

void router_admit_hear_forwarded(const struct router_call *call, uint64_t sent_us) {
    for (uint32_t i = 0; i < call->admittance.permit_count; i++) {
        const struct router_permit *its = &call->admittance.permits[i];
        struct route *route = route_cache_by_id(&call->router->cache, its->range_id);
        if (route) router_silence_heard_forwarded(call->router, route, sent_us);
        if (its->permit.queue)
            admission_window_note_forwarded(&its->permit.queue->window,
                                            call->router->now_us - sent_us);
    }
}

bool router_admit_is_probe(const struct router_call *call) {
    for (uint32_t i = 0; i < call->admittance.permit_count; i++) {
        const struct admission_queue *queue = call->admittance.permits[i].permit.queue;
        if (queue && CONTAINER_OF(queue, struct router_queue, admission)->node_id == 0) return true;
    }
    return false;
}

/* Of the write's queues that are full, the one in which it would wait longest. NULL: none is. With
 * a `factor` of 1, a queue is also full for the moment in which others have yet to take its room.
 */
static struct router_queue *find_full(struct router_call *call, uint32_t factor) {
    struct router_queue *found = NULL;
    for (uint32_t i = 0; i < call->admittance.permit_count; i++) {
        struct router_queue *queue = queue_for(call, call->admittance.permits[i].range_id);
        const struct admission_queue *its = &queue->admission;
        if (its->window.permits_taken < (uint64_t)factor * its->window.permits &&
            (factor > 1 || its->waiting_for_permits == 0))
            continue;
        if (!found || (uint64_t)its->waiting * found->admission.window.permits >
                          (uint64_t)found->admission.waiting * its->window.permits)
            found = queue;
    }
    return found;
}

/* ---- waiting ---- */

static void shed(struct router_call *call) {
    struct router_admittance *own = &call->admittance;
    struct buf text = {0};
    ASSERT(!own->has_begun && !router_call_part(call)->uncertain); /* admit.h, invariant 2 */
    call->retry_after_us =
        pace_refuse(admission_pace(&own->ticket), call->router->now_us, &call->router->prng);
    if (own->ticket.state == TICKET_THROTTLED) {
        buf_printf(&text, "this client asks for more than its share of a busy node; send less at "
                          "once, and retry after a pause");
    } else {
        limit_reached(LIMIT_RANGE_REQUESTS);
        buf_printf(&text, "node %" PRIu64 ": overloaded with transactions; retry after a pause",
                   own->waits_in->node_id);
    }
    router_call_fail(call, ROUTER_BUSY, slice_from_buf(&text));
    buf_done(&text);
}

static bool is_bulk(const struct admission_ticket *ticket) {
    return ticket->state == TICKET_THROTTLED && ticket->work >= ADMISSION_BULK_WORK;
}

/* A call keeps its place until only the time for its work is left: a quarter of what it came with,
 * or two of the node's writes, up to a half. Bulk work needs that half. A write that runs out of
 * time later costs far more than a refusal. */
static uint64_t wait_us_max(struct router_call *call, uint64_t node_id) {
    uint64_t half_us = pace_patience_us(call->router->now_us, call->deadline.node.key);
    if (is_bulk(&call->admittance.ticket)) return half_us;
    uint64_t work_us =
        call->op == ROUTER_WRITE ? router_silence_write_us(call->router, node_id) : 0;
    return 2 * half_us - min_u64(max_u64(work_us, half_us / 2), half_us);
}

/* A call is shed when its patience would end before its turn. New throttled work also leaves half
 * of the router to others. But bulk work always advances, and a write that wants a range without a
 * leader waits until its deadline, to hear which range that is. True: it goes on out of turn. */
static bool keep_waiting(struct router_call *call, uint64_t expected_us) {
    struct router_admittance *own = &call->admittance;
    struct router *router = call->router;
    ASSERT(own->stage == ADMITTANCE_PASSED && own->ticket.line && own->waits_in); /* A2 */
    bool is_throttled = own->ticket.state == TICKET_THROTTLED;
    bool is_crowded = router->outstanding > router->config.outstanding_max / 2 ||
                      router->outstanding_bytes > router->config.outstanding_bytes_max / 2;
    if (own->has_begun || own->waits_in->node_id == 0) {
        router_call_part(call)->state = PART_ADMITTING;
    } else if (router->now_us + (is_bulk(&own->ticket) ? 0 : expected_us) < own->until_us &&
               !(is_throttled && is_crowded && !call->is_admitted)) {
        router_part_pause(router_call_part(call), own->until_us - router->now_us);
    } else if (is_bulk(&own->ticket)) {
        router_admit_release(call);
        admission_open(&own->ticket, router->now_us);
        return true;
    } else {
        shed(call);
    }
    return false;
}

static void mute_everywhere(struct router *router, uint32_t tenant_id) {
    for (struct idmap_node *each = NULL; (each = idmap_next(&router->nodes, each));)
        admission_mute(&CONTAINER_OF(each, struct router_node, by_id)->queue.admission, tenant_id,
                       router->now_us);
}

static bool wait_in(struct router_queue *queue, struct router_call *call) {
    struct router_admittance *own = &call->admittance;
    uint64_t now_us = call->router->now_us;
    uint64_t age = call->op == ROUTER_WRITE ? call->age : txn_age(TXN_PRIORITY_NORMAL, 0);
    uint32_t rank = own->has_begun ? ADMISSION_RANK_BEGUN : 1 + (uint32_t)(age >> TXN_AGE_TS_BITS);
    own->waits_in = queue;
    own->until_us = now_us + wait_us_max(call, queue->node_id);
    uint64_t expected_us = admission_wait(&queue->admission, &own->ticket, rank, now_us);
    if (admission_finds_backlog(&own->ticket, now_us))
        mute_everywhere(call->router, own->ticket.tenant_id);
    arm(queue);
    return keep_waiting(call, expected_us);
}

/* A write that has had its turn here goes to the front of a queue that it would overdraw. */
static void let_in(struct router_call *call) {
    struct router_admittance *own = &call->admittance;
    ASSERT(!own->ticket.line && own->ticket.state != TICKET_THROTTLED); /* A3 */
    struct router_queue *next = find_full(call, OVERDRAFT);
    if (next) {
        own->waits_in = next;
        (void)admission_wait(&next->admission, &own->ticket, ADMISSION_RANK_BEGUN,
                             call->router->now_us); /* its patience goes on */
        arm(next);
        router_part_pause(router_call_part(call), 0); /* it looks whether to keep waiting there */
        return;
    }
    take_permits(call);
    router_part_ready(router_call_part(call));
}

/* When the first of the ranges is silent for which the write still has a permit. */
static uint64_t owed_silent_at_us(const struct router_call *call, struct router_wait wait) {
    uint64_t first_us = UINT64_MAX;
    for (uint32_t i = 0; i < call->admittance.permit_count; i++) {
        const struct router_permit *its = &call->admittance.permits[i];
        if (!its->permit.queue) continue;
        const struct route *route = route_cache_by_id(&call->router->cache, its->range_id);
        first_us = min_u64(first_us, router_silent_at_us(call->router, route, wait));
    }
    return first_us;
}

/* A write that waits for a silent range gives back all its permits, or it would close the queues of
 * healthy nodes. Further writes of that range wait in its own queue. Returns when to look again. */
static uint64_t review_permits(struct router_queue *queue) {
    struct router *router = queue->router;
    const struct list_node *permits = &queue->admission.permits;
    const uint64_t timeout_us = router->config.attempt_timeout_us;
    uint64_t next_us = UINT64_MAX;
    for (const struct list_node *link = permits->next; link != permits;) {
        const struct router_permit *its = CONTAINER_OF(link, struct router_permit, permit.link);
        const struct router_wait wait = {ROUTER_AWAITS_PROGRESS, its->permit.taken_us, timeout_us};
        if (router->now_us < wait.since_us + timeout_us) /* the rest are younger still */
            return min_u64(next_us, wait.since_us + timeout_us);
        const uint64_t silent_us = owed_silent_at_us(its->call, wait);
        if (router->now_us < silent_us) {
            next_us = min_u64(next_us, silent_us);
            link = link->next;
        } else {
            router_admit_release(its->call);
            link = permits->next; /* it may have had several here */
        }
    }
    return next_us;
}

/* A node's writes also wait for its followers, which the tenant may flood as leaders. So shares
 * must descend together: alone, each would gain nothing, and be taken back. */
static void signal_everywhere(struct router *router, const struct admission_queue *from) {
    for (struct idmap_node *each = NULL; (each = idmap_next(&router->nodes, each));)
        admission_pass_signal(from,
                              &CONTAINER_OF(each, struct router_node, by_id)->queue.admission);
}

static void on_alarm(struct router_alarm *alarm) {
    struct router_queue *queue = CONTAINER_OF(alarm, struct router_queue, alarm);
    struct admission_queue *admission = &queue->admission;
    const uint64_t now_us = queue->router->now_us;
    const uint64_t grace_us = router_silence_grace_us(queue->router, queue->node_id);
    const uint64_t permits_us =
        min_u64(review_permits(queue), now_us + queue->router->config.attempt_timeout_us);
    uint64_t next_us = admission_review(admission, grace_us, now_us);
    for (struct admission_ticket *ticket; (ticket = admission_next(admission, now_us));) {
        let_in(CONTAINER_OF(ticket, struct router_call, admittance.ticket));
        next_us = admission_review(admission, grace_us, now_us);
    }
    if (admission_window_is_on_trial(&admission->window))
        signal_everywhere(queue->router, admission);
    if (admission->waiting > 0)
        router_timer_set(queue->router, &alarm->timer, min_u64(next_us, permits_us));
    else if (queue->node_id == 0 && admission->window.permits_taken == 0)
        router_range_queue_free(queue);
}

/* ---- coming in ---- */

/* A program with a router of its own is one tenant. */
static uint32_t tenant_of(const struct router_call *call) {
    uint64_t seed = call->router->config.seed;
    const struct account *account = call->admittance.account;
    if (!account) return (uint32_t)(seed ^ seed >> 32) << 1 | ADMISSION_TENANT_IS_PART;
    struct account_party party = account_party(account);
    return party.hash << 1 | (party.is_connection ? ADMISSION_TENANT_IS_PART : 0);
}

/* A lock for update may be waited for at the node, which says nothing of the node's queues. */
bool router_admit_call(struct router_part *part, const struct route *route) {
    struct router_call *call = part->call;
    struct router_admittance *own = &call->admittance;
    if (own->ticket.line) return keep_waiting(call, 0);
    if (own->stage == ADMITTANCE_PASSED) return true;
    if (!router_admit_user(part)) return false;
    ASSERT(!own->counts_in && own->ticket.state == TICKET_UNCOUNTED); /* A1 */
    own->stage = ADMITTANCE_PASSED;
    own->ticket.tenant_id = tenant_of(call);
    if (route->leader_node == 0 || route->searching || call->claim || call->holds_claims)
        return true;
    own->counts_in = &router_node(call->router, route->leader_node)->queue;
    if (admission_enter(&own->counts_in->admission, &own->ticket, call->router->now_us))
        return true;
    metric_add(&metric_router_requests_held_back_total, 1);
    if (call->op == ROUTER_WRITE && !router_write_fits(part, route))
        want_permits(call, router_write_command(call)); /* so that it waits once for both */
    part->fits = false; /* a fence or a large write must not pass for one of a single range */
    return wait_in(own->counts_in, call);
}

bool router_admit_prewrites(struct router_call *call, const struct txn_command *command,
                            bool has_turn) {
    struct router_admittance *own = &call->admittance;
    ASSERT(!own->ticket.line);
    for (uint32_t i = 0; i < own->permit_count; i++)
        if (own->permits[i].permit.queue) return true;
    want_permits(call, command);
    own->has_begun |= router_call_part(call)->uncertain || call->holds_claims;
    struct router_queue *queue = has_turn ? NULL : find_full(call, 1);
    if (!queue) {
        take_permits(call);
        return true;
    }
    metric_add(&metric_router_transactions_queued_total, 1);
    return wait_in(queue, call);
}
