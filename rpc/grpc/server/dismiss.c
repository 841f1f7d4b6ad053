#include "rpc/grpc/server/dismiss.h"

#include "base/assert.h"
#include "rpc/grpc/server/server_internal.h"

/* ---- GOAWAY ---- */

/* grpc_core::Server::SendGoaways. The C interface sends GOAWAY only when it shuts the server down.
 * A grpc_server is that object (rpc/README.md says how this is checked). */
void rpc_core_send_goaways(grpc_server *core) __asm__("_ZN9grpc_core6Server11SendGoawaysEv");

static void send_goaways_inside_core(void *core) {
    rpc_core_send_goaways(core);
}

/* That function needs the core's execution context, which C cannot make. The core makes one to
 * destroy a byte buffer, and calls the destructors of its slices there, with no lock held. */
static void send_goaways(grpc_server *core) {
    grpc_slice slice = grpc_slice_new(core, 1, send_goaways_inside_core); /* It is never read. */
    grpc_byte_buffer *buffer = grpc_raw_byte_buffer_create(&slice, 1);
    grpc_slice_unref(slice);
    grpc_byte_buffer_destroy(buffer);
}

/* ---- what is open ---- */

static void end_dismissed(struct rpc_timer *timer) {
    struct rpc_server *server = CONTAINER_OF(timer, struct rpc_server, dismiss_timer);
    rpc_server_end_dismissed_calls(server);
    LIST_FOR_EACH (at, &server->streams) {
        struct rpc_stream *stream = CONTAINER_OF(at, struct rpc_stream, owner_node);
        if (stream->dismissed) rpc_stream_cut(stream, RPC_UNAVAILABLE, RPC_SERVER_DISMISSED);
    }
}

static void dismiss_on_loop(struct rpc_server *server, const void *ctx) {
    rpc_server_dismiss_calls(server);
    LIST_FOR_EACH (at, &server->streams) {
        struct rpc_stream *stream = CONTAINER_OF(at, struct rpc_stream, owner_node);
        if (stream->dismissed || !rpc_server_dismisses(stream->role, stream->call)) continue;
        stream->dismissed = true;
        const struct rpc_stream_events *events = stream->events;
        if (events && events->on_stopping) events->on_stopping(stream->ctx, stream);
    }
    server->dismiss_timer.fire = end_dismissed;
    rpc_timer_start(server->loop, &server->dismiss_timer,
                    rpc_loop_now_us(server->loop) + RPC_SERVER_DRAIN_US);
}

void rpc_server_dismiss_clients(struct rpc_server *server) {
    ASSERT(rpc_loop_on_thread(server->loop) && server->first == server && server->started);
    if (server->drain.done) return;
    /* First, so that a client whose stream ends does not open the next on the same connection. */
    send_goaways(server->core);
    dismiss_on_loop(server, NULL);
    rpc_server_each_branch(server, dismiss_on_loop, NULL);
}
