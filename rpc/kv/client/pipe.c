/* The Pipe stream of a client: it sends what is unsent, reads the replies, and is opened again. */
#include "base/assert.h"
#include "base/codec.h"
#include "rpc/kv/client/internal.h"
#include "rpc/security/login/login.h"

/* How long after a deadline the router's own word for it is still awaited. */
#define DEADLINE_GRACE_US 250000U
#define REOPEN_US_MIN 20000U
#define REOPEN_US_MAX 500000U
/* While the channel backs off, an attempt fails without leaving the process. */
#define REOPEN_UNREACHABLE_US_MAX 50000U
/* The pipe is given no more than this ahead of what the connection takes: what waits here is
 * certain not to have been sent when its deadline passes, and leaves with the time that it still
 * has. */
#define PIPE_AHEAD_BYTES (1024U * 1024U)

/* False: the queue is full, or the pipe is about to be gone. */
static bool send_out(struct kv_client *client, struct list_node *batch) {
    enum status status = rpc_stream_send(client->pipe, slice_from_buf(&client->out));
    buf_clear(&client->out);
    while (status != STATUS_OK && !list_empty(batch)) {
        struct list_node *last = batch->prev; /* back to where they were */
        list_remove(last);
        list_push_front(&client->unsent, last);
    }
    struct list_node *link;
    while ((link = list_pop_front(batch))) {
        struct pending *pending = CONTAINER_OF(link, struct pending, link);
        list_push_back(&client->sent, link);
        uint64_t now_us = rpc_loop_now_us(client->loop);
        pace_serve(&client->pace, kv_pending_work(pending), now_us);
        if (kv_pending_is_guest(pending)) kv_guest_note_sent(client, pending, now_us);
        idmap_put(&client->sent_by_id, &pending->by_id, pending->id);
        if (pending->unary_done) continue; /* its server answers ahead of the deadline */
        /* From now on the router speaks for the deadline. */
        uint64_t deadline_us = pending->deadline.key + DEADLINE_GRACE_US;
        heap_remove(&client->deadlines, &pending->deadline);
        heap_push(&client->deadlines, &pending->deadline, deadline_us);
    }
    return status == STATUS_OK;
}

static size_t varint_bytes(uint64_t value) {
    size_t bytes = 1;
    while (value >>= 7)
        bytes++;
    return bytes;
}

/* A call as a field of PipeRequest, with the time that it has from now on. */
static void append_call(struct kv_client *client, const struct pending *pending) {
    uint64_t now_us = rpc_loop_now_us(client->loop), deadline_us = pending->deadline.key;
    uint64_t timeout_us = deadline_us > now_us ? deadline_us - now_us : 1;
    size_t len = pending->packed.len + 1 + varint_bytes(pending->id) + 1 + varint_bytes(timeout_us);
    encode_u8(&client->out, (1 << 3) | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED); /* calls = 1 */
    encode_varint(&client->out, len);
    size_t before = client->out.len;
    buf_append(&client->out, slice_from_buf(&pending->packed));
    encode_u8(&client->out, (1 << 3) | PROTOBUF_C_WIRE_TYPE_VARINT); /* id = 1 */
    encode_varint(&client->out, pending->id);
    encode_u8(&client->out, (2 << 3) | PROTOBUF_C_WIRE_TYPE_VARINT); /* timeout_us = 2 */
    encode_varint(&client->out, timeout_us);
    ASSERT_CMP(client->out.len - before, ==, len);
}

static bool has_room(struct kv_client *client) {
    return rpc_stream_queued_bytes(client->pipe) < PIPE_AHEAD_BYTES;
}

/* What was submitted leaves in few messages; what a full queue does not take waits for the next
 * turn, which the completion of a send brings about. */
static void flush(struct kv_client *client) {
    struct list_node batch;
    list_init(&batch);
    while (!list_empty(&client->unsent) && has_room(client)) {
        while (!list_empty(&client->unsent) && client->out.len < KV_PIPE_MESSAGE_BYTES) {
            struct list_node *link = list_pop_front(&client->unsent);
            append_call(client, CONTAINER_OF(link, struct pending, link));
            list_push_back(&batch, link);
        }
        if (!send_out(client, &batch)) return;
    }
}

static bool has_newest_credentials(const struct kv_client *client) {
    return !client->pipe_outdated &&
           client->pipe_login == rpc_login_generation(rpc_loop_login(client->loop));
}

/* What is unsent waits for the next server, and the pipe ends when it owes no answer. */
static void leave(struct kv_client *client) {
    kv_guests_return(&client->unsent, false);
    if (list_empty(&client->sent))
        rpc_stream_close(client->pipe, RPC_UNAVAILABLE, "the server is shutting down");
}

/* A UnaryCall does not wait for the next pipe, whose server may not know it. */
static void fail_unsent_unary(struct kv_client *client) {
    while (!list_empty(&client->unsent)) {
        struct pending *first = CONTAINER_OF(client->unsent.next, struct pending, link);
        if (!first->unary_done || kv_client_takes_guests(client)) return;
        kv_pending_finish_code(first, ROUTER_UNAVAILABLE,
                               "the connection has ended; this attempt changed nothing");
    }
}

void kv_client_flush(struct kv_client *client) {
    fail_unsent_unary(client);
    if (client->pipe_open && client->pipe_leaving) {
        leave(client);
    } else if (client->pipe_open &&
               (client->once || client->joins || !list_empty(&client->unsent))) {
        /* A pipe ends with its credentials, so it is drained and replaced while they hold. */
        if (has_newest_credentials(client))
            flush(client);
        else if (list_empty(&client->sent))
            rpc_stream_close(client->pipe, RPC_CANCELLED, "there are newer credentials");
    }
    /* A pipe for guests alone has a stricter rule: kv_silence_fire. */
    if (!client->once && client->pipe && (!client->pipe_open || !list_empty(&client->sent)))
        kv_watchdog_expect(&client->watchdog, client->pipe);
    kv_deadlines_arm(client);
    kv_silence_arm(client);
}

static void on_pipe_up(void *ctx, struct rpc_stream *stream) {
    struct kv_client *client = ctx;
    rpc_failover_taken(client->routers);
    kv_watchdog_clear(&client->watchdog);
    client->pipe_open = true;
    client->pipe_outdated = client->pipe_leaving = false;
    client->reopen_us = 0;
    /* How long it was away says nothing about how fast it is. */
    uint64_t waiting = client->pace.queued;
    pace_clear(&client->pace);
    if (waiting > 0) pace_enter(&client->pace, waiting, rpc_loop_now_us(client->loop));
    client->failure = ROUTER_OK;
    if (client->events) client->events->on_open(client->events_ctx, rpc_stream_peer(stream));
}

static void on_pipe_outdated(void *ctx, struct rpc_stream *stream) {
    struct kv_client *client = ctx;
    client->pipe_outdated = true;
}

static void pass_on_hint(const struct kv_client *client, const Flotilla__V1__Hint *message) {
    const struct kv_hint hint = {.start = rpc_slice_from_bytes(message->start),
                                 .end = rpc_slice_from_bytes(message->end),
                                 .cluster_id = message->cluster_id,
                                 .node_id = message->node_id,
                                 .address = slice_from_text(message->address)};
    client->events->on_hint(client->events_ctx, &hint);
}

/* These are the answers of a server that is cut off from the others. */
static bool is_unserved(enum router_code code) {
    return code == ROUTER_UNAVAILABLE || code == ROUTER_TIMEOUT || code == ROUTER_UNKNOWN;
}

struct hold_reply {
    struct router_reply reply;
    const struct kv_lease_answer *answer;
};

const struct kv_lease_answer *kv_client_hold_answer(const struct router_reply *reply) {
    ASSERT_CMP(reply->code, ==, ROUTER_OK);
    return ((const struct hold_reply *)reply)->answer;
}

static void finish_hold(struct pending *pending, const Flotilla__V1__PipeReply *reply) {
    struct buf error = {0};
    struct hold_reply told = {0};
    if (reply->response_case == FLOTILLA__V1__PIPE_REPLY__RESPONSE_HOLD)
        told.answer = kv_lease_from_proto(&pending->client->reply_arena, reply->hold, &error);
    if (told.answer)
        kv_pending_finish(pending, &told.reply);
    else
        kv_pending_finish_code(pending, ROUTER_UNKNOWN,
                               "the router's answer does not match this request");
    buf_done(&error);
}

static void finish_unary(struct pending *pending, const Flotilla__V1__PipeReply *reply) {
    const struct rpc_status status = {.code = (enum rpc_code)reply->code,
                                      .text = slice_from_text(reply->text),
                                      .reason = (enum reason)reply->reason,
                                      .retry_after_us = (uint32_t)reply->retry_after_us};
    if (status.code != RPC_OK)
        kv_pending_finish_unary(pending, &status, SLICE_EMPTY);
    else if (reply->response_case == FLOTILLA__V1__PIPE_REPLY__RESPONSE_UNARY)
        kv_pending_finish_unary(pending, &status, rpc_slice_from_bytes(reply->unary));
    else
        kv_pending_finish_code(pending, ROUTER_UNKNOWN,
                               "the router's answer does not match this request");
}

/* Only a success counts. Any other reply leaves the call to the attempt at its home. */
static void on_late_reply(struct kv_client *client, const Flotilla__V1__PipeReply *reply) {
    struct idmap_node *node = idmap_get(&client->returned_by_id, reply->id);
    if (!node || reply->code != RPC_OK) return;
    struct pending *pending = CONTAINER_OF(node, struct pending, by_left_id);
    struct router_reply answer;
    kv_reply_from_proto(&client->reply_arena, pending->request_case, false, reply, &answer);
    if (answer.code == ROUTER_OK) kv_pending_finish(pending, &answer);
}

/* False: it shows no sign that the server can serve. */
static bool on_reply(struct kv_client *client, const Flotilla__V1__PipeReply *reply) {
    if (reply->hint && client->events) pass_on_hint(client, reply->hint);
    struct idmap_node *node = idmap_get(&client->sent_by_id, reply->id);
    if (!node) { /* it is answered, or has returned to its home */
        on_late_reply(client, reply);
        return reply->code == RPC_OK;
    }
    struct pending *pending = CONTAINER_OF(node, struct pending, by_id);
    if (pending->unary_done) {
        finish_unary(pending, reply);
        return reply->code == RPC_OK;
    }
    if (kv_request_is_of_hold(pending->request_case) && reply->code == RPC_OK) {
        finish_hold(pending, reply);
        return true;
    }
    struct router_reply answer;
    kv_reply_from_proto(&client->reply_arena, pending->request_case, false, reply, &answer);
    bool served = !is_unserved(answer.code);
    if (served || !kv_guest_return(pending, answer.code == ROUTER_UNKNOWN))
        kv_pending_finish(pending, &answer);
    return served;
}

static void on_pipe_message(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    struct kv_client *client = ctx;
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    arena_reset(&client->reply_arena);
    if (rpc_message_unpack_response(&client->reply_arena, &flotilla__v1__pipe_response__descriptor,
                                    bytes, &error, &message) != STATUS_OK) {
        rpc_stream_close(stream, RPC_INTERNAL, "unreadable replies from the router");
        buf_done(&error);
        return;
    }
    const Flotilla__V1__PipeResponse *response =
        (const Flotilla__V1__PipeResponse *)(void *)message;
    bool served = response->serving;
    kv_watchdog_clear(&client->watchdog);
    client->watchdog.doublings = 0;
    client->silent = false;
    client->pipe_leaving |= response->leaving;
    for (size_t i = 0; i < response->n_replies; i++)
        served |= on_reply(client, response->replies[i]);
    if (served) kv_guests_note_served(client);
}

/* What waits for the connection is told why there is none. */
static void fail_unsent(struct kv_client *client) {
    struct list_node failed; /* callbacks may submit, but not to this list */
    list_init(&failed);
    while (!list_empty(&client->unsent))
        list_push_back(&failed, list_pop_front(&client->unsent));
    while (!list_empty(&failed))
        kv_pending_finish_unconnected(CONTAINER_OF(failed.next, struct pending, link),
                                      client->failure);
}

static void fail_sent(struct kv_client *client, struct slice why) {
    struct list_node lost; /* callbacks may submit, but not to this list */
    list_init(&lost);
    while (!list_empty(&client->sent))
        list_push_back(&lost, list_pop_front(&client->sent));
    struct buf text = {0};
    buf_printf(&text, "the connection to the router was lost: %.*s", (int)why.len,
               (const char *)why.data);
    while (!list_empty(&lost))
        kv_pending_finish_unheard(CONTAINER_OF(lost.next, struct pending, link), ROUTER_UNAVAILABLE,
                                  (const char *)text.data);
    buf_done(&text);
}

static enum router_code failure_of(enum rpc_failover_verdict verdict) {
    switch (verdict) {
    case RPC_FAILOVER_NEXT:
    case RPC_FAILOVER_LOST:
    case RPC_FAILOVER_CONNECTING:
        return ROUTER_OK;
    case RPC_FAILOVER_UNREACHABLE:
    case RPC_FAILOVER_REFUSED:
        return ROUTER_UNAVAILABLE;
    case RPC_FAILOVER_BUSY:
        return ROUTER_BUSY;
    case RPC_FAILOVER_DENIED:
        return ROUTER_DENIED;
    }
    return ROUTER_UNAVAILABLE;
}

static void reopen_later(struct kv_client *client, uint64_t most_us) {
    client->reopen_us = client->reopen_us == 0 ? REOPEN_US_MIN : client->reopen_us * 2;
    if (client->reopen_us > most_us) client->reopen_us = most_us;
    rpc_timer_start(client->loop, &client->reopen_timer,
                    rpc_loop_now_us(client->loop) + client->reopen_us);
}

static void on_pipe_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct kv_client *client = ctx;
    kv_watchdog_clear(&client->watchdog);
    client->pipe = NULL;
    client->pipe_open = client->silent = false;
    client->silent_at_us = 0;
    if (client->events && !client->closing) client->events->on_close(client->events_ctx);
    kv_guests_forget_returned(client);
    kv_guests_return(&client->sent, true);
    kv_guests_return(&client->unsent, false);
    fail_sent(client, status->text);
    if (client->closing || client->once) return;
    enum rpc_failover_verdict verdict = rpc_failover_end(client->routers, status);
    if (verdict == RPC_FAILOVER_NEXT) {
        kv_pipe_dial(client);
        return;
    }
    client->failure = failure_of(verdict);
    if (kv_client_failure(client, NULL) != ROUTER_OK) fail_unsent(client);
    reopen_later(client,
                 verdict == RPC_FAILOVER_UNREACHABLE ? REOPEN_UNREACHABLE_US_MAX : REOPEN_US_MAX);
}

void kv_pipe_reopen(struct rpc_timer *timer) {
    kv_pipe_dial(CONTAINER_OF(timer, struct kv_client, reopen_timer));
}

void kv_pipe_dial(struct kv_client *client) {
    static const struct rpc_stream_events events = {.on_open = on_pipe_up,
                                                    .on_message = on_pipe_message,
                                                    .on_outdated = on_pipe_outdated,
                                                    .on_close = on_pipe_close};
    /* Not wait_for_ready: then the core would never say why there is no connection. */
    struct rpc_open_options options = {.stream = {.merge = true}, .hints = client->hints};
    struct rpc_client *server = rpc_failover_begin(client->routers);
    buf_assign(&client->address, slice_from_text(rpc_client_address(server)));
    client->pipe_login = rpc_login_generation(rpc_loop_login(client->loop));
    client->pipe = rpc_client_open(server, KV_PIPE, &options, &events, client);
    if (!rpc_failover_failed(client->routers)) client->failure = ROUTER_OK;
}

enum router_code kv_client_failure(const struct kv_client *client, struct buf *why) {
    bool waits = !client->fail_fast && client->failure != ROUTER_DENIED;
    if (waits || client->failure == ROUTER_OK) return ROUTER_OK;
    if (why) buf_append(why, rpc_failover_reason(client->routers));
    return client->failure;
}

bool kv_client_takes_guests(const struct kv_client *client) {
    return client->pipe_open && !client->pipe_leaving && !client->closing && !client->silent &&
           has_newest_credentials(client);
}
