/* Clients that leave answers or events unread. The core's memory quota does not count those, and a
 * request of 30 bytes can ask for a megabyte.
 *
 * They are charged to the client's account until the core has sent them, and the account stops a
 * slow client from getting more. Only while a pool is full, so that others wait for it, are the
 * calls and streams ended that have not taken a message for RPC_UNREAD_PATIENCE_US.
 *
 * Cancelling frees nothing while the peer blocks its socket. If the memory is not back after the
 * same time again, the connection is closed. */
#include "base/resources/answer_room.h"
#include "base/resources/reached.h"
#include "rpc/grpc/server/server_internal.h"
#include "rpc/metrics.h"

#define UNREAD "the server is short of memory, and this client has stopped reading"
/* The core does not tell how much of a message it has sent, so a large one gets time by its size.
 */
#define LARGE_BYTES_PER_US 8U

struct sweep {
    uint64_t now_us;
    struct bytesmap blocked; /* peers whose connections are to be closed */
    struct arena arena;      /* of that map's nodes */
};

static bool has_waited(const struct sweep *sweep, uint64_t since_us) {
    return since_us > 0 && since_us + RPC_UNREAD_PATIENCE_US <= sweep->now_us;
}

static void note_blocked(struct sweep *sweep, const char *peer) {
    if (bytesmap_get(&sweep->blocked, slice_from_text(peer))) return;
    bytesmap_put(&sweep->blocked, arena_alloc(&sweep->arena, sizeof(struct bytesmap_node)),
                 slice_from_text(peer));
}

/* The caller of a local call keeps a copy in the pool, also of an answer with a ticket. */
static bool keeps_others_waiting(const struct sweep *sweep,
                                 const struct rpc_unread_answer *answer) {
    if (answer->ticket &&
        has_waited(sweep, answer->since_us + answer->bytes / LARGE_BYTES_PER_US) &&
        answer_room_is_awaited(answer->account))
        return true;
    return (!answer->ticket || answer->call.local) && has_waited(sweep, answer->since_us) &&
           account_room(answer->account, ACCOUNT_ANSWERS) == 0;
}

static void visit_answer(struct sweep *sweep, struct rpc_unread_answer *answer) {
    if (has_waited(sweep, answer->ended_us)) note_blocked(sweep, answer->peer);
    if (answer->ended_us > 0 || !keeps_others_waiting(sweep, answer)) return;
    answer->ended_us = sweep->now_us;
    if (!answer->peer) answer->peer = rpc_carrier_get_peer(answer->call);
    limit_reached(LIMIT_UNREAD);
    /* Not with the code of a refusal: a write has been done. */
    rpc_carrier_cancel(answer->call, GRPC_STATUS_CANCELLED, UNREAD "; ask for less at once");
}

/* Only the client knows how far it has read: its library drops what it has buffered. */
static const char *farewell(const struct rpc_stream *stream) {
    if (stream->options.place == ACCOUNT_WATCH)
        return UNREAD "; watch again with `after` set to the last progress that it has read";
    return UNREAD "; the outcome of what was under way is unknown";
}

static void visit_stream(struct sweep *sweep, struct rpc_stream *stream) {
    if (!stream->account) return;
    if (has_waited(sweep, stream->cut_us)) note_blocked(sweep, stream->peer);
    if (stream->cut_us > 0 || !has_waited(sweep, rpc_stream_sending_since_us(stream)) ||
        account_room(stream->account, rpc_stream_pool(stream)) > 0)
        return;
    stream->cut_us = sweep->now_us;
    limit_reached(LIMIT_UNREAD);
    rpc_stream_cut(stream, RPC_RESOURCE_EXHAUSTED, farewell(stream));
}

void rpc_server_bound_unread(struct rpc_server *server) {
    struct sweep sweep = {.now_us = rpc_loop_now_us(server->loop)};
    LIST_FOR_EACH (at, &server->unread)
        visit_answer(&sweep, CONTAINER_OF(at, struct rpc_unread_answer, node));
    LIST_FOR_EACH (at, &server->streams)
        visit_stream(&sweep, CONTAINER_OF(at, struct rpc_stream, owner_node));
    if (sweep.blocked.count > 0) rpc_server_disconnect(server->port, &sweep.blocked);
    bytesmap_done(&sweep.blocked);
    arena_done(&sweep.arena);

    struct client_share_view view = client_share_view(server->config.share);
    server->overdrawn = view.used_bytes - view.excess_bytes > RPC_OVERDRAFT_FACTOR * view.bytes;
    metric_set(&metric_rpc_client_memory_bytes, (int64_t)view.used_bytes);
    metric_set(&metric_rpc_client_memory_limit_bytes, (int64_t)view.bytes);
}
