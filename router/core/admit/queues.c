/* The life of a router's admission queues, and how a call leaves them. Nothing here makes a call go
 * on: that is left to a queue's alarm (admit.c). */
#include "router/core/admit/queues.h"

#include "base/numbers.h"
#include "base/resources/tenants.h"
#include "range/limits.h"
#include "router/core/operations.h"

void router_queue_init(struct router_queue *queue, struct router *router, uint32_t permits_min) {
    *queue = (struct router_queue){.router = router};
    admission_queue_init(&queue->admission, permits_min, router->now_us);
}

void router_queue_done(struct router_queue *queue) {
    router_timer_clear(queue->router, &queue->alarm.timer);
    admission_queue_done(&queue->admission);
}

void router_range_queue_free(struct router_queue *queue) {
    ASSERT(idmap_remove(&queue->router->range_queues, queue->by_range.id));
    router_queue_done(queue);
    memory_free(queue);
}

void router_range_queues_done(struct router *router) {
    for (struct idmap_node *each; (each = idmap_next(&router->range_queues, NULL));)
        router_range_queue_free(CONTAINER_OF(each, struct router_queue, by_range));
    idmap_done(&router->range_queues);
}

void router_queue_review_soon(struct router_queue *queue) {
    if (queue->admission.waiting > 0 || queue->node_id == 0)
        router_timer_set(queue->router, &queue->alarm.timer, queue->router->now_us);
}

void router_queue_tell(struct router_queue *queue, struct buf *frame) {
    struct router *router = queue->router;
    struct range_signal signal;
    if (!admission_tell(&queue->admission, router->now_us, &signal)) return;
    const struct range_request request = {.call_id = router->next_attempt_id++,
                                          .kind = RANGE_SIGNAL,
                                          .signal = range_signal_pack(signal)};
    range_request_encode(frame, &request);
}

uint64_t router_admit_queue_us(const struct router *router, uint64_t node_id) {
    const struct idmap_node *node = idmap_get(&router->nodes, node_id);
    if (!node) return 0;
    const struct admission_latency *latency =
        &CONTAINER_OF(node, struct router_node, by_id)->queue.admission.window.prewrites;
    return latency->base_us ? latency->mean_us - min_u64(latency->base_us, latency->mean_us) : 0;
}

static void give_back(struct admission_permit *permit) {
    if (!permit->queue) return;
    router_queue_review_soon(CONTAINER_OF(permit->queue, struct router_queue, admission));
    admission_give_back(permit);
}

void router_admit_return(struct router_call *call, uint64_t range_id) {
    struct router_admittance *own = &call->admittance;
    for (uint32_t i = 0; i < own->permit_count; i++)
        if (own->permits[i].range_id == range_id) give_back(&own->permits[i].permit);
}

void router_admit_release(struct router_call *call) {
    struct router_admittance *own = &call->admittance;
    for (uint32_t i = 0; i < own->permit_count; i++)
        give_back(&own->permits[i].permit);
    if (!own->ticket.line) return;
    admission_stop_waiting(&own->ticket);
    router_queue_review_soon(own->waits_in);
}

void router_admit_rest(struct router_call *call) {
    struct router_admittance *own = &call->admittance;
    router_admit_release(call);
    if (!own->counts_in) return;
    const uint32_t tenant_id = own->ticket.tenant_id;
    admission_leave(&own->ticket, 0, call->router->now_us);
    own->ticket.tenant_id = tenant_id; /* once awake, it waits for permits in its tenant's turn */
    router_queue_review_soon(own->counts_in);
    own->counts_in = NULL;
}

/* An export, a count or a sample may pass many keys for a small answer. */
static bool is_slow_by_itself(const struct router_call *call) {
    if (call->op == ROUTER_EXPORT || call->count_only || call->sample_bytes > 0 ||
        call->holder.anchor_range_id != 0)
        return true;
    LIST_FOR_EACH (link, &call->parts)
        if (CONTAINER_OF(link, struct router_part, in_call)->locks_met > 0) return true;
    return false;
}

void router_admit_end(struct router_call *call, const struct router_reply *reply) {
    struct router_admittance *own = &call->admittance;
    struct tenant *tenant = account_tenant(own->account);
    bool is_served = reply->code == ROUTER_OK;
    if (tenant && is_served && call->row_bytes > 0)
        tenant_charge(tenant, call->row_bytes, call->router->now_us);
    router_admit_release(call);
    if (own->counts_in) {
        size_t bytes = call->row_bytes + (reply->export ? reply->export->rows.len : 0);
        own->ticket.is_slow_by_itself = is_slow_by_itself(call);
        admission_leave(&own->ticket, is_served ? admission_work(reply->row_count, bytes) : 0,
                        call->router->now_us);
        router_queue_review_soon(own->counts_in);
    }
    account_unref(own->account);
    *own = (struct router_admittance){0};
}
