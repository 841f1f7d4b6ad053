/* Attempts whose node was slow rather than gone.
 *
 * Silence cannot tell the two apart, so a part is sent again, here or elsewhere. If only the last
 * attempt counted, one that needs longer than the router's patience would never end. So a part
 * remembers the attempts that it has stopped waiting for, and takes the first answer that any of
 * them brings. A read was sent after its call began, and so keeps the promise of its read mode. The
 * attempts of a write or an import are copies, which a range may see in any order anyway.
 *
 * They are forgotten when the part takes an answer, because its next question is another one. */
#include "router/core/routes.h"

/* Of one part; the oldest gives way. At the longest patience of a search, these last for 50 s. */
#define OVERDUE_MAX 32U

/* An attempt, and the fields of its part and call that its answer is judged by. */
struct overdue {
    struct idmap_node by_id;  /* router.overdue */
    struct list_node in_part; /* part.overdue */
    struct router_part *part;
    uint64_t node_id, range_id, sent_us;
    struct range_epoch sent;
    bool at_follower, too_old;
    uint32_t last;                       /* GET */
    struct slice piece_start, piece_end; /* SCAN; the call owns them */
};

static void forget(struct overdue *overdue) {
    struct router_part *part = overdue->part;
    ASSERT(idmap_remove(&part->call->router->overdue, overdue->by_id.id) == &overdue->by_id);
    list_remove(&overdue->in_part);
    part->overdue_count--;
    memory_free(overdue);
}

static void forget_oldest(struct router_part *part) {
    forget(CONTAINER_OF(part->overdue.next, struct overdue, in_part));
}

void router_overdue_forget(struct router_part *part) {
    LIST_FOR_EACH_SAFE (link, &part->overdue)
        forget(CONTAINER_OF(link, struct overdue, in_part));
}

void router_overdue_note(struct router_part *part) {
    struct router_call *call = part->call;
    ASSERT_CMP(part->state, ==, PART_SENT);
    bool reads = call->op == ROUTER_GET || call->op == ROUTER_SCAN || call->op == ROUTER_EXPORT ||
                 call->op == ROUTER_RENEW || call->op == ROUTER_DESCRIBE || part->is_probe;
    /* A claim changes the node's queues, so only the answer to its last attempt is true. */
    if ((!reads && call->op != ROUTER_WRITE && call->op != ROUTER_IMPORT) || call->claim) return;
    if (!router_part_repeatable(part)) return; /* it ends here */
    if (part->overdue_count == OVERDUE_MAX) forget_oldest(part);
    struct overdue *overdue = MEMORY_NEW(struct overdue);
    *overdue = (struct overdue){.part = part,
                                .node_id = part->node_id,
                                .range_id = part->range_id,
                                .sent_us = call->last_sent_us,
                                .sent = part->sent,
                                .at_follower = part->at_follower,
                                .too_old = part->too_old,
                                .last = part->last,
                                .piece_start = call->piece_start,
                                .piece_end = call->piece_end};
    idmap_put(&call->router->overdue, &overdue->by_id, part->attempt.id);
    list_push_back(&part->overdue, &overdue->in_part);
    part->overdue_count++;
}

/* The part gives up whatever it has begun since. */
static void go_back_to(const struct overdue *overdue) {
    struct router_part *part = overdue->part;
    struct route *route = router_part_last_route(part);
    router_part_ready(part);
    if (route) route_probe_failed(part->call->router, route, part->attempt.id);
    part->node_id = overdue->node_id;
    part->range_id = overdue->range_id;
    part->call->last_sent_us = overdue->sent_us;
    part->sent = overdue->sent;
    part->at_follower = overdue->at_follower;
    part->too_old = overdue->too_old;
    part->call->piece_start = overdue->piece_start;
    part->call->piece_end = overdue->piece_end;
}

struct router_part *router_overdue_answered(struct router *router, uint64_t node_id,
                                            const struct range_reply *reply) {
    struct idmap_node *known = idmap_get(&router->overdue, reply->call_id);
    if (!known) return NULL;
    struct overdue *overdue = CONTAINER_OF(known, struct overdue, by_id);
    struct router_part *part = overdue->part;
    if (overdue->node_id != node_id) return NULL;
    /* A get that was cut or trimmed meanwhile has no places for these rows. */
    bool usable =
        reply->code == RANGE_REPLY_OK && router_part_is_listed(part) && part->last == overdue->last;
    if (usable) go_back_to(overdue);
    forget(overdue);
    return usable ? part : NULL;
}
