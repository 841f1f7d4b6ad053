/* The drain before a server stops: no call begins, and clients' calls in flight may finish.
 *
 * It does not wait for what servers ask of each other. Those streams and polls never end by
 * themselves, clients' calls may need them, and their callers ask again elsewhere. */
#include "base/assert.h"
#include "base/log.h"
#include "rpc/grpc/server/server_internal.h"

#define POLL_US 2000u

static uint32_t count_awaited_streams(const struct rpc_server *server) {
    uint32_t count = 0;
    LIST_FOR_EACH (at, &server->streams)
        count += rpc_server_drain_awaits(CONTAINER_OF(at, struct rpc_stream, owner_node)->role);
    return count;
}

static void look(struct rpc_timer *timer) {
    struct rpc_server *server = CONTAINER_OF(timer, struct rpc_server, drain.timer);
    uint64_t now_us = rpc_loop_now_us(server->loop);
    uint32_t streams = count_awaited_streams(server);
    uint32_t calls = rpc_server_count_awaited_calls(server);
    bool waits = streams + calls > 0 && now_us < server->drain.deadline_us;
    if (waits || atomic_load(&server->branches_draining) > 0) {
        rpc_timer_start(server->loop, timer, now_us + POLL_US);
        return;
    }
    if (streams + calls > 0)
        log_warn("rpc_drain_incomplete", "calls_left=%u streams_left=%u", calls, streams);
    server->drain.done(server->drain.ctx);
}

static void branch_drained(void *ctx) {
    struct rpc_server *first = ctx;
    atomic_fetch_sub(&first->branches_draining, 1);
}

static void drain_branch(struct rpc_server *branch, const void *timeout_us) {
    atomic_fetch_add(&branch->first->branches_draining, 1);
    rpc_server_drain(branch, *(const uint64_t *)timeout_us, branch_drained, branch->first);
}

void rpc_server_drain(struct rpc_server *server, uint64_t timeout_us, void (*done)(void *ctx),
                      void *ctx) {
    ASSERT(rpc_loop_on_thread(server->loop) && !server->drain.done);
    uint64_t now_us = rpc_loop_now_us(server->loop);
    server->drain = (struct rpc_server_drain){
        .done = done, .ctx = ctx, .deadline_us = now_us + timeout_us, .timer.fire = look};
    LIST_FOR_EACH (at, &server->streams) {
        struct rpc_stream *stream = CONTAINER_OF(at, struct rpc_stream, owner_node);
        const struct rpc_stream_events *events = stream->events;
        if (events && events->on_stopping) events->on_stopping(stream->ctx, stream);
    }
    rpc_server_each_branch(server, drain_branch, &timeout_us);
    rpc_timer_start(server->loop, &server->drain.timer, now_us);
}
