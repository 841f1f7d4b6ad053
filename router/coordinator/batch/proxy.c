/* The batching proxy: it takes the forwarded writes of other routers into its own batches.
 *
 * Invariants:
 * 1. A forwarded write goes straight into its batch queue, as its user's write. Its own router has
 *    admitted it.
 * 2. It is never forwarded again. One that would be parked or commit unbatched is returned to its
 *    router, which knows the client. Only the *probe* stays (router_coordinator_returns).
 * 3. It is returned only while it is not `uncertain`.
 * 4. Sources and their writes are bounded. */
#include "router/proxy.h"

#include "base/numbers.h"
#include "router/coordinator/batch/batch.h"
#include "router/metrics.h"

#define SOURCES_MAX (ROUTER_PROXY_WRITES_MAX / 2)
#define OPEN_WRITES_MAX (2 * ROUTER_PROXY_WRITES_MAX)
#define OFFER_LIFE_US (5 * ROUTER_OFFER_US)
/* A source that was accepted stays until the capacity is exceeded by this part. */
#define SLACK_DIVISOR 4U

/* A router that has made an offer. It lives as long as that offer, or its writes. */
struct source {
    struct list_node in_sources, in_unflushed;
    struct router_coordinator *coordinator;
    struct router_peer *peer;       /* counted */
    struct range_forward_load load; /* zeros: its offer has lapsed, or found no capacity */
    bool is_accepted;
    uint32_t open_writes;
    struct router_alarm alarm;
    struct buf replies;
};

struct forwarded_write {
    struct source *source;
    uint64_t id;
    bool is_probe;
};

/* ---- sources ---- */

static struct source *source_at(struct list_node *link) {
    return CONTAINER_OF(link, struct source, in_sources);
}

static void free_source(struct source *source) {
    ASSERT_CMP(source->open_writes, ==, 0);
    source->coordinator->proxy.source_count--;
    router_timer_clear(source->coordinator->router, &source->alarm.timer);
    list_remove(&source->in_sources);
    list_remove(&source->in_unflushed);
    source->peer->release(source->peer);
    buf_done(&source->replies);
    memory_free(source);
}

static void keep_source(struct source *source) {
    struct router *router = source->coordinator->router;
    router_timer_set(router, &source->alarm.timer, router->now_us + OFFER_LIFE_US);
}

static void on_lapse(struct router_alarm *alarm) {
    struct source *source = CONTAINER_OF(alarm, struct source, alarm);
    source->load = (struct range_forward_load){0};
    source->is_accepted = false;
    if (source->open_writes > 0 || source->replies.len > 0)
        keep_source(source);
    else
        free_source(source);
}

/* NULL: there are too many. */
static struct source *source_for(struct router_coordinator *coordinator, struct router_peer *peer) {
    struct coordinator_proxy *proxy = &coordinator->proxy;
    LIST_FOR_EACH (link, &proxy->sources)
        if (source_at(link)->peer == peer) return source_at(link);
    if (proxy->source_count == SOURCES_MAX) return NULL;
    struct source *source = MEMORY_NEW(struct source);
    *source = (struct source){.coordinator = coordinator, .peer = peer, .alarm.fire = on_lapse};
    peer->retain(peer);
    list_init(&source->in_unflushed);
    list_push_back(&proxy->sources, &source->in_sources);
    proxy->source_count++;
    keep_source(source);
    return source;
}

static void reply_to(struct source *source, const struct range_forward_message *reply) {
    if (source->replies.len == 0)
        list_push_back(&source->coordinator->proxy.unflushed, &source->in_unflushed);
    range_forward_encode(&source->replies, reply);
}

void router_coordinator_answer_sources(struct router_coordinator *coordinator) {
    for (struct list_node *link; (link = list_pop_front(&coordinator->proxy.unflushed));) {
        struct source *source = CONTAINER_OF(link, struct source, in_unflushed);
        source->peer->send(source->peer, slice_from_buf(&source->replies));
        buf_clear(&source->replies);
    }
}

void coordinator_proxy_init(struct coordinator_proxy *proxy) {
    list_init(&proxy->sources);
    list_init(&proxy->unflushed);
}

void coordinator_proxy_done(struct coordinator_proxy *proxy) {
    LIST_FOR_EACH_SAFE (link, &proxy->sources)
        free_source(source_at(link));
}

/* ---- offers ---- */

/* Adds the other load if half of the ranges of either are common to both. */
static void add_if_shared(struct range_forward_load *sum, const struct range_forward_load *offered,
                          const struct range_forward_load *other) {
    struct range_forward_load both = *offered;
    range_forward_load_unite(&both, other);
    const uint32_t offered_ranges = range_forward_load_ranges(offered);
    const uint32_t other_ranges = range_forward_load_ranges(other);
    const uint32_t common = offered_ranges + other_ranges - range_forward_load_ranges(&both);
    if (common == 0 || 2 * common < min_u64(offered_ranges, other_ranges)) return;
    sum->writes += other->writes;
    range_forward_load_unite(sum, other);
}

/* The capacity counts open writes. Those pile up at a proxy that lacks CPU, so it then sends
 * sources on to the next node. */
static enum range_forward_kind judge_offer(const struct source *source) {
    const struct router_coordinator *coordinator = source->coordinator;
    const struct range_forward_load own = router_offers_kept_load(&coordinator->forwards.offers);
    struct range_forward_load shared = source->load;
    uint64_t writes = (uint64_t)own.writes + source->load.writes;
    add_if_shared(&shared, &source->load, &own);
    LIST_FOR_EACH (link, &coordinator->proxy.sources) {
        const struct source *other = source_at(link);
        if (other == source) continue;
        add_if_shared(&shared, &source->load, &other->load);
        if (other->is_accepted) writes += other->load.writes;
    }
    uint32_t capacity = router_proxy_capacity(&shared);
    if (source->is_accepted) capacity += capacity / SLACK_DIVISOR;
    if (writes > capacity) return RANGE_FORWARD_FULL;
    uint32_t lone_max = coordinator->router->config.lone_writes_max;
    if (lone_max == 0) lone_max = ROUTER_LONE_WRITES_MAX_DEFAULT;
    const bool makes_batches = shared.writes > source->load.writes && shared.writes > lone_max;
    return makes_batches ? RANGE_FORWARD_ACCEPTED : RANGE_FORWARD_UNSHARED;
}

static void take_offer(struct source *source, const struct range_forward_message *offer) {
    source->load = offer->load;
    const struct range_forward_message reply = {.kind = judge_offer(source),
                                                .id = offer->id,
                                                .clock_us = source->coordinator->router->now_us};
    source->is_accepted = reply.kind == RANGE_FORWARD_ACCEPTED;
    if (reply.kind == RANGE_FORWARD_FULL) source->load = (struct range_forward_load){0};
    keep_source(source);
    reply_to(source, &reply);
}

/* ---- forwarded writes ---- */

static void on_write_end(void *ctx, const struct router_reply *reply) {
    struct forwarded_write *forwarded = ctx;
    struct coordinator_proxy *proxy = &forwarded->source->coordinator->proxy;
    struct range_forward_message reported = {.kind = RANGE_FORWARD_RETURNED, .id = forwarded->id};
    /* Such a write's own router must know of the doubt, and then finds the same outcome. */
    const bool is_ambiguous = reply->was_in_doubt && reply->outcome->replayed;
    if (reply->code == ROUTER_OK && !is_ambiguous) {
        reported.kind = RANGE_FORWARD_DECIDED;
        reported.outcome = *reply->outcome;
        metric_add(&metric_router_gathered_total, 1);
    } else if (reply->code == ROUTER_UNKNOWN || is_ambiguous) {
        reported.kind = RANGE_FORWARD_UNKNOWN;
    }
    reply_to(forwarded->source, &reported);
    if (forwarded->is_probe) proxy->has_probe = false;
    forwarded->source->open_writes--;
    proxy->open_writes--;
    memory_free(forwarded);
}

static void return_write(struct router_call *call) {
    router_call_abandon(call, SLICE_LITERAL("no batch has taken the write"));
}

static void begin_write(struct source *source, const struct range_forward_message *write,
                        const struct txn_command *command) {
    struct router_coordinator *coordinator = source->coordinator;
    const struct router_request request = {.op = ROUTER_WRITE,
                                           .user = write->user,
                                           .deadline_us = write->deadline_us,
                                           .command = command};
    struct forwarded_write *forwarded = MEMORY_NEW(struct forwarded_write);
    *forwarded = (struct forwarded_write){.source = source, .id = write->id};
    source->open_writes++;
    coordinator->proxy.open_writes++;
    struct router_call *call =
        router_call_start(coordinator->router, &request, CALL_CLIENT, 0, on_write_end, forwarded);
    if (!call) return;
    call->age = write->age;
    struct coordinator_client *client = coordinator_client(coordinator, call);
    client->forward.choice = FORWARD_UNFIT;
    coordinator_write_enter(client, WRITE_QUEUED);
    if (!router_batch_queue_enter_forwarded(&coordinator->batch_queues, &client->member.place, call,
                                            command))
        return_write(call);
}

/* False: no router sends such a write. */
static bool take_write(struct source *source, const struct range_forward_message *write,
                       struct arena *arena) {
    const struct router_coordinator *coordinator = source->coordinator;
    struct txn_command command;
    if (txn_command_decode(write->command, arena, &command) != STATUS_OK || command.part ||
        command.commit_ts != 0 || command.unbounded || command.request_id.len == 0)
        return false;
    if (coordinator->proxy.open_writes < OPEN_WRITES_MAX &&
        write->deadline_us > coordinator->router->now_us)
        begin_write(source, write, &command);
    else
        reply_to(source,
                 &(struct range_forward_message){.kind = RANGE_FORWARD_RETURNED, .id = write->id});
    return true;
}

/* Only unbatched writes find a range's leader or its new bounds, and a proxy may have none of its
 * own. So one forwarded write at a time commits unbatched here, as a probe. */
bool router_coordinator_returns(struct router_call *call) {
    const struct coordinator_client *client = coordinator_client_of(call);
    if (!client || client->done != on_write_end) return false;
    struct forwarded_write *forwarded = client->ctx;
    struct coordinator_proxy *proxy = &client->coordinator->proxy;
    const enum router_unbatched_cause cause = client->member.cause;
    if (!proxy->has_probe && (cause == ROUTER_UNBATCHED_TROUBLE || cause == ROUTER_UNBATCHED_QUIET))
        proxy->has_probe = forwarded->is_probe = true;
    if (forwarded->is_probe) return false;
    return_write(call);
    return true;
}

/* ---- frames ---- */

enum status router_coordinator_proxy_receive(struct router_coordinator *coordinator,
                                             struct router_peer *peer, struct slice frame) {
    struct router *router = coordinator->router;
    struct source *source = source_for(coordinator, peer);
    if (!source) return router_proxy_decline(peer, frame);
    struct arena *arena = &router->reply_arena;
    struct decoder in = range_forward_open(frame);
    struct range_forward_message request;
    for (arena_reset(arena); range_forward_next(&in, arena, &request); arena_reset(arena)) {
        if (request.kind == RANGE_FORWARD_OFFER)
            take_offer(source, &request);
        else if (request.kind != RANGE_FORWARD_WRITE || !take_write(source, &request, arena))
            return STATUS_CORRUPTION;
    }
    return in.failed ? STATUS_CORRUPTION : STATUS_OK;
}

enum status router_proxy_decline(struct router_peer *peer, struct slice frame) {
    struct arena arena = {0};
    struct buf replies = {0};
    struct decoder in = range_forward_open(frame);
    struct range_forward_message request;
    while (range_forward_next(&in, &arena, &request)) {
        const bool is_offer = request.kind == RANGE_FORWARD_OFFER;
        const struct range_forward_message reply = {
            .kind = is_offer ? RANGE_FORWARD_FULL : RANGE_FORWARD_RETURNED, .id = request.id};
        if (!is_offer && request.kind != RANGE_FORWARD_WRITE) in.failed = true;
        range_forward_encode(&replies, &reply);
    }
    if (!in.failed && replies.len > 0) peer->send(peer, slice_from_buf(&replies));
    buf_done(&replies);
    arena_done(&arena);
    return in.failed ? STATUS_CORRUPTION : STATUS_OK;
}
