#include "rpc/kv/watch_client.h"

#include "base/assert.h"
#include "base/containers/hashmap.h"
#include "base/memory.h"
#include "rpc/grpc/holds_lock.h"
#include "rpc/kv/client/watchdog.h"
#include "rpc/kv/kv_messages.h"

#define REDIAL_US_MIN 100000u
#define REDIAL_US_MAX 2000000u
/* An idle watch hears of its progress every 10 s at least. */
#define PATIENCE_S 18u

/* The last version that was told of a key, since the progress that a new call would go on from. */
struct told_key {
    struct bytesmap_node node; /* its key lies behind the struct */
    uint64_t version;
};

struct watch_client {
    struct rpc_loop *loop;
    struct rpc_failover *routers;
    struct rpc_timer redial;
    struct kv_watchdog watchdog;
    struct buf request;   /* packed, but for `after` */
    uint64_t after;       /* RANGE_WATCH_FROM_NOW, or where the next call begins */
    struct bytesmap told; /* struct told_key */
    struct arena arena;
    const struct watch_client_events *events;
    void *ctx;
    uint64_t pause_us;
    bool offered; /* a server of this round may have the method */
    bool over, closing;
};

static void dial(struct watch_client *client);

static void forget_up_to(struct watch_client *client, uint64_t version) {
    const struct bytesmap_node *node = bytesmap_next(&client->told, NULL);
    while (node) {
        struct told_key *key = CONTAINER_OF((struct bytesmap_node *)node, struct told_key, node);
        node = bytesmap_next(&client->told, node);
        if (key->version > version) continue;
        bytesmap_remove(&client->told, key->node.key);
        memory_free(key);
    }
}

/* False: it was told before. */
static bool remember(struct watch_client *client, struct slice key, uint64_t version) {
    struct bytesmap_node *node = bytesmap_get(&client->told, key);
    struct told_key *told = node ? CONTAINER_OF(node, struct told_key, node) : NULL;
    if (!told) {
        told = memory_alloc(sizeof(*told) + key.len);
        *told = (struct told_key){0};
        memcpy(told + 1, key.data, key.len);
        bytesmap_put(&client->told, &told->node, slice_make((uint8_t *)(told + 1), key.len));
    }
    if (version <= told->version) return false;
    told->version = version;
    return true;
}

static void hear(struct watch_client *client, const Flotilla__V1__WatchResponse *response,
                 size_t index) {
    const Flotilla__V1__Event *message = response->events[index];
    struct range_event event = {.key = rpc_slice_from_bytes(message->key),
                                .version = message->version,
                                .deleted = message->deleted,
                                .deadline_ms = message->expires_at_ms,
                                .value = rpc_slice_from_bytes(message->value),
                                .previous_version = message->previous_version,
                                .previous_value = rpc_slice_from_bytes(message->previous_value)};
    /* Before the first progress, a new call "from now" would miss what follows this event. */
    if (event.version <= client->after) client->after = event.version - 1;
    if (!remember(client, event.key, event.version)) return;
    bool is_last = index + 1 < response->n_events
                       ? response->events[index + 1]->version != event.version
                       : response->progress >= event.version;
    if (client->events->changed_in_order)
        client->events->changed_in_order(client->ctx, &event, is_last);
    else
        client->events->changed(client->ctx, &event);
}

static void on_message(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    struct watch_client *client = ctx;
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    arena_reset(&client->arena);
    if (rpc_message_unpack_response(&client->arena, &flotilla__v1__watch_response__descriptor,
                                    bytes, &error, &message) != STATUS_OK) {
        rpc_stream_close(stream, RPC_INTERNAL, "%.*s", (int)error.len, (const char *)error.data);
        buf_done(&error);
        return;
    }
    const Flotilla__V1__WatchResponse *response = (const void *)message;
    client->pause_us = REDIAL_US_MIN;
    kv_watchdog_clear(&client->watchdog);
    kv_watchdog_expect(&client->watchdog, stream);
    if (response->progress > client->after) client->watchdog.doublings = 0;
    for (size_t i = 0; i < response->n_events; i++)
        hear(client, response, i);
    if (response->progress > 0) {
        client->after = response->progress;
        forget_up_to(client, response->progress);
        client->events->progress(client->ctx, response->progress);
    }
    if (response->history_broken && client->events->broken) {
        client->over = true;
        client->events->broken(client->ctx, response->compacted,
                               SLICE_LITERAL(ROUTER_WATCH_BROKEN_TEXT));
    } else if (response->compacted > 0) {
        client->over = true;
        client->events->over(
            client->ctx, response->compacted,
            SLICE_LITERAL("the changes since that version are no longer retained"));
    }
}

static void on_open(void *ctx, struct rpc_stream *stream) {
    struct watch_client *client = ctx;
    rpc_failover_taken(client->routers);
}

static void redial_later(struct watch_client *client) {
    rpc_timer_start(client->loop, &client->redial,
                    rpc_loop_now_us(client->loop) + client->pause_us);
    client->pause_us *= 2;
    if (client->pause_us > REDIAL_US_MAX) client->pause_us = REDIAL_US_MAX;
}

static void on_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct watch_client *client = ctx;
    kv_watchdog_clear(&client->watchdog);
    if (client->closing || client->over) return;
    enum rpc_failover_verdict verdict = rpc_failover_end(client->routers, status);
    bool offered = client->offered || status->code != RPC_UNIMPLEMENTED;
    client->offered = offered && verdict == RPC_FAILOVER_NEXT;
    if (status->reason == REASON_STANDBY && client->events->met_standby) {
        client->over = true;
        client->events->met_standby(client->ctx, status->text);
    } else if (status->reason == REASON_ENDED && client->events->ended) {
        client->over = true;
        client->events->ended(client->ctx, status->text);
    } else if (status->code == RPC_INVALID_ARGUMENT || (!offered && verdict != RPC_FAILOVER_NEXT)) {
        client->over = true;
        client->events->over(client->ctx, 0, status->text);
    } else if (verdict == RPC_FAILOVER_DENIED || status->code == RPC_PERMISSION_DENIED) {
        client->over = true;
        client->events->denied(client->ctx, status->text);
    } else if (verdict == RPC_FAILOVER_NEXT) {
        dial(client);
    } else {
        struct slice why =
            verdict == RPC_FAILOVER_LOST ? status->text : rpc_failover_reason(client->routers);
        if (client->events->lost) client->events->lost(client->ctx, verdict, why);
        redial_later(client);
    }
}

static const struct rpc_stream_events stream_events = {
    .on_open = on_open, .on_message = on_message, .on_close = on_close};

/* Two encodings of a message, one after the other, are both merged: `after` comes behind. */
static void dial(struct watch_client *client) {
    Flotilla__V1__WatchRequest rest = FLOTILLA__V1__WATCH_REQUEST__INIT;
    uint8_t packed[16];
    if (client->after != RANGE_WATCH_FROM_NOW) rest.after = client->after > 0 ? client->after : 1;
    size_t len = protobuf_c_message_get_packed_size(&rest.base);
    ASSERT_CMP(len, <=, sizeof(packed));
    struct slice parts[] = {slice_from_buf(&client->request),
                            slice_make(packed, protobuf_c_message_pack(&rest.base, packed))};
    struct rpc_open_options options = {.stream = {.merge = true}};
    struct rpc_client *router = rpc_failover_begin(client->routers);
    struct rpc_stream *stream =
        client->events->holds_lock
            ? rpc_client_open_holding_lock(router, KV_WATCH, &options, &stream_events, client)
            : rpc_client_open(router, KV_WATCH, &options, &stream_events, client);
    kv_watchdog_expect(&client->watchdog, stream);
    /* Should it fail, on_close follows. */
    if (rpc_stream_send_parts(stream, parts, 2) == STATUS_OK) rpc_stream_half_close(stream);
}

static void on_redial(struct rpc_timer *timer) {
    dial(CONTAINER_OF(timer, struct watch_client, redial));
}

static void pack_request(struct watch_client *client, const struct router_interval *intervals,
                         uint32_t count, bool previous_values) {
    Flotilla__V1__WatchRequest request = FLOTILLA__V1__WATCH_REQUEST__INIT;
    request.previous_values = previous_values;
    request.ordered = client->events->changed_in_order != NULL;
    request.n_intervals = count;
    request.intervals = ARENA_NEW_ARRAY(&client->arena, Flotilla__V1__Interval *, count);
    for (uint32_t i = 0; i < count; i++) {
        request.intervals[i] =
            KV_NEW(&client->arena, Flotilla__V1__Interval, flotilla__v1__interval);
        request.intervals[i]->start = rpc_bytes_from_slice(intervals[i].start);
        request.intervals[i]->end = rpc_bytes_from_slice(intervals[i].end);
    }
    buf_reserve(&client->request, protobuf_c_message_get_packed_size(&request.base));
    client->request.len = protobuf_c_message_pack(&request.base, client->request.data);
}

struct watch_client *watch_client_new(struct rpc_loop *loop, const char *address,
                                      const struct router_interval *intervals, uint32_t count,
                                      uint64_t after, bool previous_values,
                                      const struct watch_client_events *events, void *ctx) {
    struct watch_client *client = MEMORY_NEW(struct watch_client);
    client->loop = loop;
    client->routers = rpc_failover_new(loop, address, "a router or a node");
    client->redial.fire = on_redial;
    client->watchdog = (struct kv_watchdog){.loop = loop, .patience_s = PATIENCE_S};
    client->after = after;
    client->events = events;
    client->ctx = ctx;
    client->pause_us = REDIAL_US_MIN;
    arena_init(&client->arena, 0);
    pack_request(client, intervals, count, previous_values);
    dial(client);
    return client;
}

void watch_client_move(struct watch_client *client, const char *address) {
    client->closing = true;
    rpc_failover_free(client->routers);
    client->closing = false;
    client->routers = rpc_failover_new(client->loop, address, "a router or a node");
    if (!client->over) rpc_timer_start(client->loop, &client->redial, 0);
}

void watch_client_free(struct watch_client *client) {
    if (!client) return;
    client->closing = true;
    rpc_timer_stop(client->loop, &client->redial);
    rpc_failover_free(client->routers); /* ends the call */
    kv_watchdog_done(&client->watchdog);
    forget_up_to(client, UINT64_MAX);
    bytesmap_done(&client->told);
    buf_done(&client->request);
    arena_done(&client->arena);
    memory_free(client);
}
