/* A write that needs several full windows waits at only one of them, the one with the longest
 * queue. When its turn comes there, it may overdraw the others up to OVERDRAFT times their size.
 * Otherwise it would need room in all of them at one moment, which steady load never leaves. */
#include "router/coordinator/admission.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "base/resources/reached.h"
#include "router/metrics.h"

#define OVERDRAFT 2U
/* Enough to find the leader. An overloaded node loses many ranges at once, and each has these. */
#define RANGE_PERMITS 2U
/* Writes that have begun, then new ones by their priority (txn/locks/priority.h). */
#define RANK_BEGUN 0U
#define RANKS 4U

/* A window, and the writes that wait for it. */
struct admission_queue {
    struct idmap_node by_id; /* of its node or its range */
    struct router_admission *admission;
    bool of_range;
    struct router_window window;
    struct list_node ranks[RANKS];
    struct pace pace;          /* each write that waits is one unit of work */
    struct router_alarm alarm; /* when to let writes in, or to free a queue that is unused */
};

static void on_alarm(struct router_alarm *alarm);

/* ---- queues ---- */

/* The work is left to an alarm, because a refusal calls the client back. */
static void review_soon(struct admission_queue *queue) {
    struct router *router = queue->admission->router;
    bool has_room = queue->pace.queued > 0 && queue->window.taken < queue->window.size;
    bool is_unused = queue->of_range && queue->pace.queued == 0 && queue->window.taken == 0;
    if (has_room || is_unused) router_timer_set(router, &queue->alarm.timer, router->now_us);
}

static struct admission_queue *queue_new(struct router_admission *admission, bool of_range) {
    const struct router *router = admission->router;
    struct admission_queue *queue = MEMORY_NEW(struct admission_queue);
    uint32_t size_min = of_range ? RANGE_PERMITS : router->config.window_min;
    queue->admission = admission;
    queue->of_range = of_range;
    queue->alarm.fire = on_alarm;
    router_window_init(&queue->window, size_min > 0 ? size_min : ROUTER_WINDOW_MIN_DEFAULT,
                       router->now_us);
    for (uint32_t rank = 0; rank < RANKS; rank++)
        list_init(&queue->ranks[rank]);
    review_soon(queue);
    return queue;
}

static void queue_free(struct admission_queue *queue) {
    struct router_admission *admission = queue->admission;
    ASSERT(queue->pace.queued == 0 && queue->window.taken == 0);
    ASSERT(idmap_remove(queue->of_range ? &admission->of_ranges : &admission->of_nodes,
                        queue->by_id.id));
    router_timer_clear(admission->router, &queue->alarm.timer);
    memory_free(queue);
}

static void free_queues(struct idmap *queues) {
    while (queues->count > 0)
        queue_free(CONTAINER_OF(idmap_next(queues, NULL), struct admission_queue, by_id));
    idmap_done(queues);
}

void router_admission_done(struct router_admission *admission) {
    free_queues(&admission->of_nodes);
    free_queues(&admission->of_ranges);
}

/* The queue of the range's present leader, or else its own. It is made on first use. */
static struct admission_queue *queue_for(struct router_admission *admission, uint64_t range_id) {
    const struct route *route = route_cache_by_id(&admission->router->cache, range_id);
    bool is_led = route && route->leader_node != 0 && !route->searching &&
                  route->stalled_us <= route->heard_us;
    struct idmap *queues = is_led ? &admission->of_nodes : &admission->of_ranges;
    uint64_t id = is_led ? route->leader_node : range_id;
    struct idmap_node *node = idmap_get(queues, id);
    if (node) return CONTAINER_OF(node, struct admission_queue, by_id);
    struct admission_queue *queue = queue_new(admission, !is_led);
    idmap_put(queues, &queue->by_id, id);
    return queue;
}

static struct router_applicant *first_waiting(const struct admission_queue *queue,
                                              uint32_t rank_max) {
    for (uint32_t rank = 0; rank <= rank_max; rank++)
        if (!list_empty(&queue->ranks[rank]))
            return CONTAINER_OF(queue->ranks[rank].next, struct router_applicant, in_queue);
    return NULL;
}

/* ---- permits ---- */

/* A key without a known range needs none: the attempt will only wait for the range map. */
static void want_range_of(struct router_applicant *applicant, struct slice key) {
    struct router_call *call = applicant->call;
    const struct route *route = route_cache_find(&call->router->cache, key);
    if (!route) return;
    for (uint32_t i = 0; i < applicant->permit_count; i++)
        if (applicant->permits[i].range_id == route->descriptor.range_id) return;
    if (applicant->permit_count == applicant->permit_cap) {
        applicant->permit_cap = 2 * applicant->permit_cap + 2;
        struct router_permit *grown =
            ARENA_NEW_ARRAY(&call->arena, struct router_permit, applicant->permit_cap);
        for (uint32_t i = 0; i < applicant->permit_count; i++)
            grown[i] = applicant->permits[i];
        applicant->permits = grown;
    }
    applicant->permits[applicant->permit_count++] =
        (struct router_permit){.range_id = route->descriptor.range_id};
}

static void want_ranges(struct router_applicant *applicant, const struct txn_command *command) {
    applicant->permit_count = 0;
    for (uint32_t i = 0; i < command->guard_count; i++)
        want_range_of(applicant, command->guards[i].key);
    for (uint32_t i = 0; i < command->op_count; i++)
        want_range_of(applicant, command->ops[i].key);
}

static bool has_permit(const struct router_applicant *applicant) {
    for (uint32_t i = 0; i < applicant->permit_count; i++)
        if (applicant->permits[i].window) return true;
    return false;
}

static void take_permits(struct router_admission *admission, struct router_applicant *applicant) {
    ASSERT(!applicant->waits_in);
    applicant->begun = true;
    for (uint32_t i = 0; i < applicant->permit_count; i++) {
        struct router_permit *permit = &applicant->permits[i];
        router_window_take(&queue_for(admission, permit->range_id)->window, permit,
                           admission->router->now_us);
    }
}

static void give_back(struct router_permit *permit) {
    if (!permit->window) return;
    struct admission_queue *queue = CONTAINER_OF(permit->window, struct admission_queue, window);
    router_window_give_back(permit);
    review_soon(queue);
}

void router_admission_return(struct router_applicant *applicant, uint64_t range_id) {
    for (uint32_t i = 0; i < applicant->permit_count; i++)
        if (applicant->permits[i].range_id == range_id) give_back(&applicant->permits[i]);
}

void router_admission_hear(struct router_admission *admission, const struct router_call *prewrite,
                           enum txn_result result) {
    struct idmap_node *node = idmap_get(&admission->of_nodes, prewrite->last_node_id);
    if (!node) return;
    struct admission_queue *queue = CONTAINER_OF(node, struct admission_queue, by_id);
    uint64_t now_us = admission->router->now_us;
    router_window_note(&queue->window, now_us - prewrite->last_sent_us, result == TXN_LOCKED,
                       now_us);
    review_soon(queue);
}

uint64_t router_admission_queue_us(const struct router_admission *admission, uint64_t node_id) {
    const struct idmap_node *node = idmap_get(&admission->of_nodes, node_id);
    if (!node) return 0;
    const struct router_window *window = &CONTAINER_OF(node, struct admission_queue, by_id)->window;
    return window->latency_us - min_u64(window->idle_us, window->latency_us);
}

/* ---- waiting ---- */

/* Expires old permits, and sees to it that the next expiry lets somebody in. */
static void await_room(struct admission_queue *queue) {
    struct router *router = queue->admission->router;
    uint64_t expiry_us = router_window_expire(&queue->window, router->now_us);
    if (queue->pace.queued > 0 && queue->window.taken >= queue->window.size)
        router_timer_set(router, &queue->alarm.timer, expiry_us);
    review_soon(queue);
}

static void line_up(struct admission_queue *queue, struct router_applicant *applicant,
                    uint32_t rank) {
    ASSERT(!applicant->waits_in && !has_permit(applicant)); /* invariant 1 */
    applicant->waits_in = queue;
    list_push_back(&queue->ranks[rank], &applicant->in_queue);
    pace_enter(&queue->pace, 1, queue->admission->router->now_us);
    await_room(queue);
}

static struct admission_queue *unlink_waiting(struct router_applicant *applicant) {
    struct admission_queue *queue = applicant->waits_in;
    applicant->waits_in = NULL;
    list_remove(&applicant->in_queue);
    return queue;
}

void router_admission_leave(struct router_applicant *applicant) {
    for (uint32_t i = 0; i < applicant->permit_count; i++)
        give_back(&applicant->permits[i]);
    if (!applicant->waits_in) return;
    struct admission_queue *queue = unlink_waiting(applicant);
    pace_withdraw(&queue->pace, 1);
    review_soon(queue);
}

/* Whether the write has less time left than it needs. One that wants a range without a leader waits
 * until its deadline, and then hears which range that is. */
static bool is_too_late(const struct admission_queue *queue,
                        const struct router_applicant *applicant, uint64_t needed_us) {
    const struct router_call *call = applicant->call;
    return !applicant->begun && !queue->of_range &&
           call->router->now_us + needed_us > call->deadline.node.key;
}

static void refuse(struct admission_queue *queue, struct router_applicant *applicant) {
    struct router_call *call = applicant->call;
    struct buf text = {0};
    ASSERT(!applicant->begun && !router_call_part(call)->uncertain); /* invariant 2 */
    limit_reached(LIMIT_RANGE_REQUESTS);
    uint32_t pause_us = pace_refuse(&queue->pace, call->router->now_us);
    call->retry_after_us =
        (uint32_t)prng_between(&call->router->prng, pause_us / 2 + 1, pause_us + pause_us / 2);
    buf_printf(&text, "node %" PRIu64 ": overloaded with transactions; retry after a pause",
               queue->by_id.id);
    router_call_fail(call, ROUTER_BUSY, slice_from_buf(&text));
    buf_done(&text);
}

/* Of the write's windows that are full, the one at which it would wait longest. NULL: none is. */
static struct admission_queue *find_obstacle(struct router_admission *admission,
                                             const struct router_applicant *applicant,
                                             uint32_t rank) {
    struct admission_queue *found = NULL;
    for (uint32_t i = 0; i < applicant->permit_count; i++) {
        struct admission_queue *queue = queue_for(admission, applicant->permits[i].range_id);
        if (queue->window.taken < queue->window.size && !first_waiting(queue, rank)) continue;
        if (!found ||
            queue->pace.queued * found->window.size > found->pace.queued * queue->window.size)
            found = queue;
    }
    return found;
}

/* How long a new write would wait. Those of a high priority pass the others. */
static uint64_t expected_wait_us(const struct admission_queue *queue, uint32_t rank) {
    for (uint32_t lower = rank + 1; lower < RANKS; lower++)
        if (!list_empty(&queue->ranks[lower])) return 0;
    return pace_wait_us(&queue->pace, queue->admission->router->now_us);
}

bool router_admission_enter(struct router_admission *admission, struct router_applicant *applicant,
                            const struct txn_command *command, bool has_turn) {
    struct router_call *call = applicant->call;
    if (has_permit(applicant)) return true;
    router_admission_leave(applicant);
    want_ranges(applicant, command);
    applicant->begun |= router_call_part(call)->uncertain || call->holds_claims;
    uint32_t rank = applicant->begun ? RANK_BEGUN : 1 + (uint32_t)(call->age >> TXN_AGE_TS_BITS);
    struct admission_queue *queue = has_turn ? NULL : find_obstacle(admission, applicant, rank);
    if (!queue) {
        take_permits(admission, applicant);
        return true;
    }
    if (is_too_late(queue, applicant, 2 * expected_wait_us(queue, rank))) {
        refuse(queue, applicant);
        return false;
    }
    metric_add(&metric_router_transactions_queued_total, 1);
    router_call_part(call)->state = PART_HELD;
    line_up(queue, applicant, rank);
    return false;
}

/* ---- going on ---- */

static struct admission_queue *find_overdrawn(struct router_admission *admission,
                                              const struct router_applicant *applicant) {
    for (uint32_t i = 0; i < applicant->permit_count; i++) {
        struct admission_queue *queue = queue_for(admission, applicant->permits[i].range_id);
        if (queue->window.taken >= (uint64_t)OVERDRAFT * queue->window.size) return queue;
    }
    return NULL;
}

/* A write that runs out of time in a group takes the whole group's work with it. */
static uint64_t needed_us(const struct admission_queue *queue, const struct router_call *call) {
    return max_u64((call->deadline.node.key - call->begun_us) / 4, 4 * queue->window.latency_us);
}

/* A write that has had its turn here goes to the front of the next queue. */
static void let_in(struct admission_queue *queue, struct router_applicant *applicant) {
    struct router_admission *admission = queue->admission;
    if (is_too_late(queue, applicant, needed_us(queue, applicant->call))) {
        refuse(queue, applicant); /* the end of its call takes it out of the queue */
        return;
    }
    pace_serve(&unlink_waiting(applicant)->pace, 1, admission->router->now_us);
    struct admission_queue *next = find_overdrawn(admission, applicant);
    if (next) {
        line_up(next, applicant, RANK_BEGUN);
        return;
    }
    take_permits(admission, applicant);
    router_part_ready(router_call_part(applicant->call));
}

static void on_alarm(struct router_alarm *alarm) {
    struct admission_queue *queue = CONTAINER_OF(alarm, struct admission_queue, alarm);
    struct router_window *window = &queue->window;
    (void)router_window_expire(window, queue->admission->router->now_us); /* see await_room */
    for (struct router_applicant *first;
         window->taken < window->size && (first = first_waiting(queue, RANKS - 1));)
        let_in(queue, first);
    if (queue->of_range && queue->pace.queued == 0 && window->taken == 0)
        queue_free(queue);
    else
        await_room(queue);
}
