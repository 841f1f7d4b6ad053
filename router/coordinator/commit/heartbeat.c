/* Heartbeats of a coordinator, which renew the time to live of its locks
 * (txn/participant/transaction.h). Most transactions end before their first one.
 *
 * The transactions that are anchored in one range beat together, in one command. The next round
 * follows a pause after the answer, so a slow range gets fewer commands, and not more. A heartbeat
 * counts from its timestamp, but is answered only after two syncs. So a few small rounds may
 * overlap, or locks would expire on a slow disk although their coordinator lives. */
#include "router/coordinator/commit/commit.h"

/* A younger transaction is left to the next round, which it may not live to see. */
#define FIRST_BEAT_US_MIN (ROUTER_HEARTBEAT_US / 2)
/* An unanswered round is followed after this, unless so many commands are unanswered. */
#define OVERLAP_US (TXN_LOCK_TTL_MS * 1000U * 3 / 5)
#define OVERLAP_COMMANDS_MAX 8U

/* Of one range. It lives while it has transactions, or a round is under way. */
struct router_heartbeat {
    struct idmap_node by_range; /* coordinator.heartbeats */
    struct router_coordinator *coordinator;
    struct router_alarm alarm; /* when the next round is due */
    struct list_node transactions;
    uint32_t open; /* commands that are not answered */
};

static struct router_transaction *transaction_of(struct list_node *link) {
    return CONTAINER_OF(link, struct router_transaction, in_heartbeat);
}

static void free_if_unused(struct router_heartbeat *heartbeat) {
    if (heartbeat->open > 0 || !list_empty(&heartbeat->transactions)) return;
    router_timer_clear(heartbeat->coordinator->router, &heartbeat->alarm.timer);
    ASSERT(idmap_remove(&heartbeat->coordinator->heartbeats, heartbeat->by_range.id));
    memory_free(heartbeat);
}

static void close_one(struct router_heartbeat *heartbeat, uint64_t next_us) {
    if (--heartbeat->open > 0) return;
    router_timer_set(heartbeat->coordinator->router, &heartbeat->alarm.timer, next_us);
    free_if_unused(heartbeat);
}

/* After a failure, all there is to do is to send the next round. */
static void on_answer(void *ctx, const struct router_reply *reply) {
    struct router_heartbeat *heartbeat = ctx;
    close_one(heartbeat, heartbeat->coordinator->router->now_us + ROUTER_HEARTBEAT_US);
}

/* `beats` has each transaction as `others` does. The first of them is named by the header. */
static void send_beats(struct router_heartbeat *heartbeat, struct slice beats, uint32_t count) {
    struct decoder in = decoder_make(beats);
    struct slice first = decode_bytes(&in);
    struct txn_part header = {.phase = count > 1 ? TXN_HEARTBEATS : TXN_HEARTBEAT,
                              .other_count = count - 1,
                              .others = decode_fixed(&in, decoder_left(&in))};
    memcpy(header.id.bytes, first.data, sizeof(header.id));
    header.anchor = header.key =
        slice_make(first.data + sizeof(header.id), first.len - sizeof(header.id));
    const struct txn_command command = {.part = &header};
    const struct router_request request = {.op = ROUTER_WRITE, .command = &command};
    heartbeat->open++;
    router_call_start(heartbeat->coordinator->router, &request, CALL_URGENT_STEP, 0, on_answer,
                      heartbeat);
}

/* From a copy, because a command may be answered at once, and transactions may end with that. */
static void send_round(struct router_heartbeat *heartbeat, struct slice beats) {
    struct decoder in = decoder_make(beats);
    while (decoder_left(&in) > 0) {
        size_t left = decoder_left(&in);
        uint32_t count = 0;
        for (; count < TXN_HEARTBEATS_MAX && decoder_left(&in) > 0; count++)
            (void)decode_bytes(&in); /* only where it ends counts here */
        send_beats(heartbeat, slice_make(beats.data + beats.len - left, left - decoder_left(&in)),
                   count);
    }
}

static void beat(struct router_alarm *alarm);

/* A new round begins at `first_us`. One that exists keeps its time. */
static void join(struct router_transaction *transaction, uint64_t range_id, uint64_t first_us) {
    struct router_coordinator *coordinator = transaction->coordinator;
    struct idmap_node *node = idmap_get(&coordinator->heartbeats, range_id);
    struct router_heartbeat *heartbeat =
        node ? CONTAINER_OF(node, struct router_heartbeat, by_range) : NULL;
    if (!heartbeat) {
        heartbeat = MEMORY_NEW(struct router_heartbeat);
        heartbeat->coordinator = coordinator;
        heartbeat->alarm.fire = beat;
        list_init(&heartbeat->transactions);
        idmap_put(&coordinator->heartbeats, &heartbeat->by_range, range_id);
        router_timer_set(coordinator->router, &heartbeat->alarm.timer, first_us);
    }
    transaction->heartbeat = heartbeat;
    list_push_back(&heartbeat->transactions, &transaction->in_heartbeat);
}

/* True: its anchor is in another range by now, after a split or a merge. */
static bool follow_anchor(struct router_transaction *transaction) {
    const struct route *route = coordinator_route(transaction->participants);
    if (!route || route->descriptor.range_id == transaction->heartbeat->by_range.id) return false;
    list_remove(&transaction->in_heartbeat);
    join(transaction, route->descriptor.range_id, transaction->coordinator->router->now_us);
    return true;
}

static void beat(struct router_alarm *alarm) {
    struct router_heartbeat *heartbeat = CONTAINER_OF(alarm, struct router_heartbeat, alarm);
    uint64_t now_us = heartbeat->coordinator->router->now_us;
    uint64_t oldest_us = now_us; /* of those that are left to the next round */
    struct buf beats = {0};
    heartbeat->open++; /* the round itself, until all of it is sent */
    LIST_FOR_EACH_SAFE (link, &heartbeat->transactions) {
        struct router_transaction *transaction = transaction_of(link);
        if (follow_anchor(transaction)) continue;
        if (now_us < transaction->begun_us + FIRST_BEAT_US_MIN) {
            if (transaction->begun_us < oldest_us) oldest_us = transaction->begun_us;
            continue;
        }
        encode_varint(&beats, sizeof(transaction->id) + transaction->anchor.len);
        buf_append(&beats, slice_make(transaction->id.bytes, sizeof(transaction->id)));
        buf_append(&beats, transaction->anchor);
    }
    send_round(heartbeat, slice_from_buf(&beats));
    buf_done(&beats);
    if (heartbeat->open <= OVERLAP_COMMANDS_MAX && !list_empty(&heartbeat->transactions))
        router_timer_set(heartbeat->coordinator->router, &alarm->timer, now_us + OVERLAP_US);
    close_one(heartbeat, oldest_us + ROUTER_HEARTBEAT_US);
}

void coordinator_heartbeat_start(struct router_transaction *transaction) {
    const struct route *route = coordinator_route(transaction->participants);
    ASSERT(route); /* it was just cut by the cache */
    transaction->begun_us = transaction->coordinator->router->now_us;
    join(transaction, route->descriptor.range_id, transaction->begun_us + ROUTER_HEARTBEAT_US);
}

void coordinator_heartbeat_stop(struct router_transaction *transaction) {
    struct router_heartbeat *heartbeat = transaction->heartbeat;
    if (!heartbeat) return;
    transaction->heartbeat = NULL;
    list_remove(&transaction->in_heartbeat);
    free_if_unused(heartbeat);
}
