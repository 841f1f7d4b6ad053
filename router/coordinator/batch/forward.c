#include "router/coordinator/batch/forward.h"

#include "base/numbers.h"
#include "router/coordinator/internal.h"
#include "router/metrics.h"

static struct coordinator_client *client_at(struct list_node *link) {
    return CONTAINER_OF(link, struct coordinator_client, forward.link);
}

static void detach(struct coordinator_client *client) {
    struct coordinator_forward *forward = &client->forward;
    if (client->state != WRITE_FORWARDING && client->state != WRITE_FORWARDED) return;
    if (client->state == WRITE_FORWARDED)
        ASSERT(idmap_remove(&client->coordinator->forwards.by_id, forward->by_id.id));
    list_remove(&forward->link);
    router_timer_clear(client->call->router, &forward->alarm.timer);
}

/* The write goes on at this router. */
static void take_back(struct coordinator_client *client, bool is_in_doubt) {
    struct router_part *part = router_call_part(client->call);
    detach(client);
    coordinator_write_enter(client, WRITE_ROUTING);
    client->forward.was_given_up = is_in_doubt;
    part->uncertain = is_in_doubt;
    router_admit_release(client->call);
    router_part_ready(part);
}

static void give_up(struct coordinator_client *client) {
    metric_add(&metric_router_forwards_lost_total, 1);
    router_offers_pass_over(&client->coordinator->forwards.offers, client->forward.node_id);
    take_back(client, true);
}

/* The proxy has the time to roll back a batch that stalls, and to say so. */
static uint64_t silent_at_us(const struct coordinator_client *client) {
    const uint64_t timeout_us =
        client->coordinator->stall_us + client->call->router->config.attempt_timeout_us;
    return router_admit_silent_at_us(
        client->call,
        (struct router_wait){ROUTER_AWAITS_PROGRESS, client->forward.sent_us, timeout_us});
}

/* A write that later ones have overtaken is in a batch that waits for another write's range. It
 * gives back its permits, or it would close the queues of healthy nodes. */
static void on_alarm(struct router_alarm *alarm) {
    struct coordinator_client *client =
        CONTAINER_OF(alarm, struct coordinator_client, forward.alarm);
    const uint64_t silent_us = silent_at_us(client);
    if (client->call->router->now_us >= silent_us) {
        give_up(client);
        return;
    }
    if (client->coordinator->forwards.decided_sent_us > client->forward.sent_us)
        router_admit_release(client->call);
    router_timer_set(client->call->router, &alarm->timer, silent_us);
}

void router_coordinator_lose_proxy(struct router_coordinator *coordinator, uint64_t node_id) {
    router_offers_pass_over(&coordinator->forwards.offers, node_id);
    LIST_FOR_EACH_SAFE (link, &coordinator->forwards.sent)
        if (client_at(link)->forward.node_id == node_id) give_up(client_at(link));
}

static void on_silence(struct router_offers *offers, uint64_t node_id) {
    router_coordinator_lose_proxy(offers->router->coordinator, node_id);
}

void coordinator_forwards_init(struct coordinator_forwards *forwards, struct router *router) {
    router_offers_init(&forwards->offers, router, on_silence);
    list_init(&forwards->queued);
    list_init(&forwards->sent);
}

void coordinator_forwards_done(struct coordinator_forwards *forwards) {
    ASSERT_CMP(forwards->offers.open, ==, 0);
    router_timer_clear(forwards->offers.router, &forwards->offers.alarm.timer);
    idmap_done(&forwards->by_id);
    buf_done(&forwards->frame);
}

/* ---- the way out ---- */

static bool is_first_attempt(const struct coordinator_client *client) {
    const struct coordinator_member *member = &client->member;
    return client->call->attempts == 0 && !router_call_part(client->call)->uncertain &&
           !member->unbatched && !member->skips_batch && member->misses == 0;
}

static bool is_fit(const struct coordinator_client *client, const struct txn_command *command) {
    const struct router *router = client->call->router;
    const uint32_t nodes_min = router->config.forward_nodes_min;
    return nodes_min > 0 && router->nodes.count >= nodes_min && is_first_attempt(client) &&
           client->member.sequence == 0 && !client->call->holds_claims &&
           !router_admit_is_probe(client->call) &&
           router_unbatched_cause_of(command) == ROUTER_UNBATCHED_NO_CAUSE;
}

/* A write with less time could not be repeated if the proxy were silent. */
static bool has_time(const struct router_call *call) {
    const struct router *router = call->router;
    return call->deadline.node.key >
           router->now_us + router->config.attempt_timeout_us + 2 * ROUTER_OFFER_US;
}

bool coordinator_forward(struct coordinator_client *client, const struct txn_command *command) {
    struct coordinator_forwards *forwards = &client->coordinator->forwards;
    struct coordinator_forward *forward = &client->forward;
    if (forward->choice != FORWARD_NEW) return false;
    forward->choice = is_fit(client, command) ? FORWARD_KEPT : FORWARD_UNFIT;
    if (forward->choice == FORWARD_UNFIT) return false;
    forward->node_id = router_offers_enter(&forwards->offers, client->call);
    if (forward->node_id == 0 || !has_time(client->call)) return false;
    if (!client->call->has_request_id) router_write_draw_id(client->call, command);
    client->call->has_private_id = false;
    forward->choice = FORWARD_CHOSEN;
    coordinator_write_enter(client, WRITE_FORWARDING);
    list_push_back(&forwards->queued, &forward->link);
    return true;
}

/* The deadline is on the proxy's clock, so a write that reaches it too late costs nothing. */
static void encode_write(struct coordinator_forwards *forwards, struct coordinator_client *client) {
    const struct router_call *call = client->call;
    struct router *router = call->router;
    struct coordinator_forward *forward = &client->forward;
    const uint64_t end_us = call->deadline.node.key;
    const struct range_forward_message write = {
        .kind = RANGE_FORWARD_WRITE,
        .id = router->next_attempt_id++,
        .deadline_us = end_us - ROUTER_ANSWER_MARGIN_US_MAX + forwards->offers.clock_offset_us,
        .age = call->age,
        .user = call->user,
        .command = call->command};
    range_forward_encode(&forwards->frame, &write);
    coordinator_write_enter(client, WRITE_FORWARDED);
    idmap_put(&forwards->by_id, &forward->by_id, write.id);
    forward->alarm.fire = on_alarm;
    forward->sent_us = router->now_us;
    router_timer_set(router, &forward->alarm.timer, silent_at_us(client));
    router_call_part(call)->uncertain = true;
}

/* False: nothing was sent. */
static bool send_queued(struct coordinator_forwards *forwards) {
    const struct router_io *io = &forwards->offers.router->io;
    if (!forwards->offers.is_accepted) return false;
    const uint64_t node_id = forwards->offers.node_id;
    buf_clear(&forwards->frame);
    LIST_FOR_EACH (link, &forwards->queued) {
        client_at(link)->forward.node_id = node_id;
        encode_write(forwards, client_at(link));
    }
    if (io->send(io->ctx, node_id, slice_from_buf(&forwards->frame)) == STATUS_OK) return true;
    router_offers_pass_over(&forwards->offers, node_id);
    return false;
}

bool router_coordinator_send_forwards(struct router_coordinator *coordinator) {
    struct coordinator_forwards *forwards = &coordinator->forwards;
    if (list_empty(&forwards->queued)) return false;
    const bool is_sent = send_queued(forwards);
    while (!list_empty(&forwards->queued)) {
        if (is_sent)
            list_push_back(&forwards->sent, list_pop_front(&forwards->queued));
        else
            take_back(client_at(forwards->queued.next), false);
        metric_add(&metric_router_forwards_total, is_sent);
    }
    return true;
}

/* ---- the way back ---- */

static void receive_outcome(struct coordinator_forwards *forwards, uint64_t node_id,
                            const struct range_forward_message *reply) {
    struct idmap_node *by_id = idmap_get(&forwards->by_id, reply->id);
    if (!by_id) return; /* it was given up */
    struct coordinator_client *client =
        CONTAINER_OF(by_id, struct coordinator_client, forward.by_id);
    struct router *router = client->call->router;
    if (client->forward.node_id != node_id) return;
    if (reply->kind == RANGE_FORWARD_DECIDED) {
        router->logical_ts = max_u64(router->logical_ts, reply->outcome.commit_ts);
        forwards->decided_sent_us = max_u64(forwards->decided_sent_us, client->forward.sent_us);
        router_admit_hear_forwarded(client->call, client->forward.sent_us);
        router_call_part(client->call)->uncertain = false;
        router_call_answer(client->call, &reply->outcome);
    } else if (reply->kind == RANGE_FORWARD_RETURNED) {
        metric_add(&metric_router_forwards_returned_total, 1);
        take_back(client, false);
    } else {
        give_up(client);
    }
}

enum status router_coordinator_receive_from_proxy(struct router_coordinator *coordinator,
                                                  uint64_t node_id, struct slice frame) {
    struct arena *arena = &coordinator->router->reply_arena;
    struct decoder in = range_forward_open(frame);
    struct range_forward_message reply;
    for (arena_reset(arena); range_forward_next(&in, arena, &reply); arena_reset(arena)) {
        switch (reply.kind) {
        case RANGE_FORWARD_ACCEPTED:
        case RANGE_FORWARD_UNSHARED:
        case RANGE_FORWARD_FULL:
            router_offers_receive(&coordinator->forwards.offers, node_id, &reply);
            break;
        case RANGE_FORWARD_DECIDED:
        case RANGE_FORWARD_RETURNED:
        case RANGE_FORWARD_UNKNOWN:
            receive_outcome(&coordinator->forwards, node_id, &reply);
            break;
        case RANGE_FORWARD_OFFER:
        case RANGE_FORWARD_WRITE:
            return STATUS_CORRUPTION;
        }
    }
    return in.failed ? STATUS_CORRUPTION : STATUS_OK;
}

/* Nothing records that a presumed guard has failed, and it may hold again for the proxy. */
static bool may_be_overturned(const struct coordinator_client *client,
                              const struct txn_outcome *outcome) {
    if (!client->forward.was_given_up) return false;
    const struct txn_command *command = router_write_command(client->call);
    return txn_guess_was_wrong(command, outcome);
}

struct router_reply coordinator_forward_end(struct coordinator_client *client,
                                            const struct router_reply *reply,
                                            struct txn_outcome *storage) {
    const struct router_call *call = client->call;
    struct router_reply reported = *reply;
    if (client->forward.choice == FORWARD_NEW || client->forward.choice == FORWARD_UNFIT)
        return reported;
    const bool is_own = client->forward.choice == FORWARD_KEPT && reply->code == ROUTER_OK;
    router_offers_leave(&client->coordinator->forwards.offers,
                        is_own ? call->router->now_us - call->begun_us : 0);
    detach(client);
    if (reply->code != ROUTER_OK) return reported;
    if (may_be_overturned(client, reply->outcome))
        return (struct router_reply){
            .code = ROUTER_UNKNOWN,
            .text = SLICE_LITERAL("the node that coordinated the write did not answer; the outcome "
                                  "is unknown"),
            .anchor = reply->anchor};
    if (call->has_drawn_id) { /* its client has sent it once */
        *storage = *reply->outcome;
        storage->replayed = false;
        reported.outcome = storage;
    }
    return reported;
}
