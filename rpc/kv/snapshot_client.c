#include "rpc/kv/snapshot_client.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "rpc/kv/client/watchdog.h"
#include "rpc/kv/kv_messages.h"

#define REDIAL_US_MIN 100000U
#define REDIAL_US_MAX 2000000U
#define PATIENCE_S 18U /* a server confirms the hold every 5 s */

struct snapshot_client {
    struct rpc_loop *loop;
    struct rpc_failover *routers;
    struct rpc_timer redial;
    struct kv_watchdog watchdog;
    Flotilla__V1__HoldSnapshotRequest request; /* of the next call */
    const struct snapshot_client_events *events;
    void *ctx;
    uint64_t pause_us; /* before the next round of calls */
    bool offered;      /* a server of this round may have the method */
    bool closing;
};

static void dial(struct snapshot_client *client);

static void on_open(void *ctx, struct rpc_stream *stream) {
    struct snapshot_client *client = ctx;
    rpc_failover_taken(client->routers);
}

static void on_message(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    struct snapshot_client *client = ctx;
    struct arena arena = {0};
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    if (rpc_message_unpack_response(&arena, &flotilla__v1__hold_snapshot_response__descriptor,
                                    bytes, &error, &message) == STATUS_OK) {
        const Flotilla__V1__HoldSnapshotResponse *response = (const void *)message;
        client->request.version = response->version;
        client->request.holder = response->holder;
        client->pause_us = REDIAL_US_MIN;
        client->watchdog.doublings = 0;
        kv_watchdog_clear(&client->watchdog);
        kv_watchdog_expect(&client->watchdog, stream);
        client->events->held(client->ctx, response->version);
    } else {
        rpc_stream_close(stream, RPC_INTERNAL, "%s", buf_text(&error));
    }
    buf_done(&error);
    arena_done(&arena);
}

static void on_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct snapshot_client *client = ctx;
    kv_watchdog_clear(&client->watchdog);
    if (client->closing) return;
    const enum rpc_failover_verdict verdict = rpc_failover_end(client->routers, status);
    const bool offered = client->offered || status->code != RPC_UNIMPLEMENTED;
    client->offered = offered && verdict == RPC_FAILOVER_NEXT;
    struct rpc_status last = *status;
    if (status->code == RPC_INVALID_ARGUMENT || (!offered && verdict != RPC_FAILOVER_NEXT)) {
        last.code = RPC_INVALID_ARGUMENT;
        client->events->over(client->ctx, &last);
    } else if (verdict == RPC_FAILOVER_DENIED || status->code == RPC_PERMISSION_DENIED) {
        last.code = RPC_PERMISSION_DENIED;
        client->events->over(client->ctx, &last);
    } else if (verdict == RPC_FAILOVER_NEXT) {
        dial(client);
    } else {
        if (verdict != RPC_FAILOVER_LOST) last.text = rpc_failover_reason(client->routers);
        client->events->lost(client->ctx, verdict, last.text);
        rpc_timer_start(client->loop, &client->redial,
                        rpc_loop_now_us(client->loop) + client->pause_us);
        client->pause_us = min_u64(2 * client->pause_us, REDIAL_US_MAX);
    }
}

static void dial(struct snapshot_client *client) {
    static const struct rpc_stream_events events = {
        .on_open = on_open, .on_message = on_message, .on_close = on_close};
    struct rpc_stream *stream =
        rpc_client_open(rpc_failover_begin(client->routers), KV_METHOD("HoldSnapshot"),
                        &(struct rpc_open_options){0}, &events, client);
    kv_watchdog_expect(&client->watchdog, stream);
    /* Should it fail, on_close follows. */
    if (rpc_stream_send_message(stream, &client->request.base) == STATUS_OK)
        rpc_stream_half_close(stream);
}

static void on_redial(struct rpc_timer *timer) {
    dial(CONTAINER_OF(timer, struct snapshot_client, redial));
}

struct snapshot_client *snapshot_client_new(struct rpc_loop *loop, const char *address,
                                            uint64_t version,
                                            const struct snapshot_client_events *events,
                                            void *ctx) {
    struct snapshot_client *client = MEMORY_NEW(struct snapshot_client);
    *client =
        (struct snapshot_client){.loop = loop,
                                 .routers = rpc_failover_new(loop, address, "a router or a node"),
                                 .redial.fire = on_redial,
                                 .watchdog = {.loop = loop, .patience_s = PATIENCE_S},
                                 .request = FLOTILLA__V1__HOLD_SNAPSHOT_REQUEST__INIT,
                                 .events = events,
                                 .ctx = ctx,
                                 .pause_us = REDIAL_US_MIN};
    client->request.version = version;
    rpc_timer_start(loop, &client->redial, 0);
    return client;
}

void snapshot_client_free(struct snapshot_client *client) {
    client->closing = true;
    rpc_timer_stop(client->loop, &client->redial);
    rpc_failover_free(client->routers); /* ends the call */
    kv_watchdog_done(&client->watchdog);
    memory_free(client);
}
