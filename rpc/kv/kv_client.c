/* The client of flotilla.v1.KeyValue: its life, what it admits, and unary calls. client/internal.h
 * tells the way of a request. */
#include "rpc/kv/kv_client.h"

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/grpc/piped.h"
#include "rpc/kv/client/internal.h"
#include "rpc/limits.h"
#include "rpc/link/unary_caller.h"

#define SERVER "a router or a node"
#define TIMEOUT_US_DEFAULT 5000000u
/* A call fits into any message that is not full yet, with its tag, length, id and timeout. */
#define CALL_BYTES_MAX (RPC_MESSAGE_BYTES_MAX - KV_PIPE_MESSAGE_BYTES - 64u)
/* A pipe with more than this unsent takes no guests, so that many pipes hold little more than one.
 */
#define GUEST_BYTES_MAX (4u * 1024u * 1024u)
#define PIPE_PATIENCE_S 12u
/* A PipeRequest with one empty call, which every release refuses at once. So a pipe whose calls
 * wait for a lock is not silent. */
#define PIPE_PROBE "\x0a\x00"

/* ---- unary calls ---- */

static void on_unary_done(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct pending *pending = ctx;
    struct kv_client *client = pending->client;
    const struct kv_method *method = kv_method_of(pending->request_case);
    Flotilla__V1__PipeReply reply = FLOTILLA__V1__PIPE_REPLY__INIT;
    struct router_reply answer;
    struct buf text = {0};
    ProtobufCMessage *message = NULL;
    arena_reset(&client->reply_arena);
    reply.code = status->code;
    reply.reason = (Flotilla__V1__Reason)status->reason;
    reply.retry_after_us = status->retry_after_us;
    if (status->code == RPC_OK &&
        rpc_message_unpack_response(&client->reply_arena, method->response, bytes, &text,
                                    &message) != STATUS_OK)
        reply.code = RPC_INTERNAL;
    if (message) {
        reply.response_case =
            (Flotilla__V1__PipeReply__ResponseCase)((int)pending->request_case + 2);
        reply.get = (Flotilla__V1__GetResponse *)(void *)message; /* whichever it is */
    } else {
        buf_append(&text, status->text);
        reply.text = buf_text(&text);
    }
    kv_reply_from_proto(&client->reply_arena, pending->request_case, true, &reply, &answer);
    kv_pending_finish(pending, &answer);
    buf_done(&text);
}

static void on_looked_up(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct pending *pending = ctx;
    struct arena *arena = &pending->client->reply_arena;
    Flotilla__V1__PipeReply reply = FLOTILLA__V1__PIPE_REPLY__INIT;
    struct router_reply answer = {.code = ROUTER_OK};
    struct buf text = buf_from_slice(status->text);
    ProtobufCMessage *message = NULL;
    arena_reset(arena);
    reply.code = status->code;
    reply.reason = FLOTILLA__V1__REASON__REASON_NOT_WRITTEN;
    reply.retry_after_us = status->retry_after_us;
    if (status->code == RPC_OK &&
        rpc_message_unpack_response(arena, &flotilla__v1__look_up_response__descriptor, bytes,
                                    &text, &message) != STATUS_OK) {
        reply.code = RPC_UNAVAILABLE;
    }
    reply.text = buf_text(&text);
    reply.response_case = FLOTILLA__V1__PIPE_REPLY__RESPONSE_WRITE;
    if (message) reply.write = ((const Flotilla__V1__LookUpResponse *)(void *)message)->outcome;
    if (reply.code != RPC_OK || reply.write)
        kv_reply_from_proto(arena,
                            reply.write ? FLOTILLA__V1__PIPE_CALL__REQUEST_WRITE
                                        : FLOTILLA__V1__PIPE_CALL__REQUEST_GET,
                            false, &reply, &answer);
    kv_pending_finish(pending, &answer);
    buf_done(&text);
}

static void call_unary(struct pending *pending, const char *path, const ProtobufCMessage *message,
                       uint64_t timeout_us, rpc_response_fn *done) {
    struct kv_client *client = pending->client;
    if (!client->channel) {
        client->channel = rpc_client_new(client->loop, buf_text(&client->addresses));
        rpc_client_expect(client->channel, SERVER);
    }
    struct rpc_call_options options = {.timeout_us = timeout_us,
                                       .wait_for_ready = !client->fail_fast,
                                       .retry = !pending->is_write,
                                       .retry_slow_connect = !pending->is_write};
    list_push_back(&client->unary_calls, &pending->link);
    rpc_client_call_message(client->channel, path, message, &options, done, pending);
}

static void look_up(struct kv_client *client, const struct router_once *once, uint64_t timeout_us,
                    router_done_fn *done, void *ctx) {
    Flotilla__V1__LookUpRequest message = FLOTILLA__V1__LOOK_UP_REQUEST__INIT;
    struct pending *pending = kv_pending_new(client);
    struct buf owner = buf_from_slice(once->owner);
    message.idempotency_key = rpc_bytes_from_slice(once->key);
    message.scope = rpc_bytes_from_slice(once->scope);
    message.owner = buf_text(&owner);
    pending->done = done;
    pending->ctx = ctx;
    call_unary(pending, KV_METHOD("LookUp"), &message.base, timeout_us, on_looked_up);
    buf_done(&owner);
}

/* ---- the public face ---- */

static void end_of_turn(struct rpc_turn_hook *hook) {
    kv_client_flush(CONTAINER_OF(hook, struct kv_client, hook));
}

struct kv_client *kv_client_new(struct rpc_loop *loop, const struct kv_client_config *config) {
    struct kv_client *client = MEMORY_NEW(struct kv_client);
    client->loop = loop;
    client->addresses = buf_from_slice(slice_from_text(config->address));
    client->unary = config->unary;
    client->fail_fast = config->fail_fast;
    client->once = config->once;
    client->hints = config->hints;
    client->events = config->events;
    client->events_ctx = config->ctx;
    client->default_timeout_us =
        config->default_timeout_us > 0 ? config->default_timeout_us : TIMEOUT_US_DEFAULT;
    client->outstanding_max =
        config->outstanding_max > 0 ? config->outstanding_max : KV_CLIENT_OUTSTANDING_DEFAULT;
    client->next_id = 1;
    prng_init(&client->prng, prng_seed_from_system());
    client->reopen_timer.fire = kv_pipe_reopen;
    client->deadline_timer.fire = kv_deadlines_fire;
    client->silence_timer.fire = kv_silence_fire;
    client->watchdog = (struct kv_watchdog){
        .loop = loop, .patience_s = PIPE_PATIENCE_S, .probe = SLICE_LITERAL(PIPE_PROBE)};
    client->hook.end_of_turn = end_of_turn;
    list_init(&client->unsent);
    list_init(&client->sent);
    list_init(&client->unary_calls);
    list_init(&client->spare);
    list_init(&client->returned);
    arena_init(&client->request_arena, 0);
    arena_init(&client->reply_arena, 0);
    rpc_loop_add_hook(loop, &client->hook);
    if (client->unary) {
        client->channel = rpc_client_new(loop, config->address);
        rpc_client_expect(client->channel, SERVER);
    } else {
        client->routers = rpc_failover_new(loop, config->address, SERVER);
        kv_pipe_dial(client);
    }
    return client;
}

void kv_client_stop(struct kv_client *client) {
    if (!client || client->closing) return;
    client->closing = true;
    rpc_client_free(client->channel);   /* ends the unary calls, with their callbacks */
    rpc_failover_free(client->routers); /* and the pipe */
    while (!list_empty(&client->unsent))
        kv_pending_finish_code(CONTAINER_OF(client->unsent.next, struct pending, link),
                               ROUTER_UNAVAILABLE,
                               "the client is shutting down; this attempt changed nothing");
}

void kv_client_free(struct kv_client *client) {
    if (!client) return;
    kv_client_stop(client);
    ASSERT_CMP(client->outstanding, ==, 0);
    kv_watchdog_done(&client->watchdog);
    rpc_timer_stop(client->loop, &client->silence_timer);
    rpc_timer_stop(client->loop, &client->reopen_timer);
    rpc_timer_stop(client->loop, &client->deadline_timer);
    rpc_loop_remove_hook(client->loop, &client->hook);
    struct list_node *link;
    while ((link = list_pop_front(&client->spare))) {
        struct pending *pending = CONTAINER_OF(link, struct pending, link);
        buf_done(&pending->packed);
        memory_free(pending);
    }
    ASSERT(list_empty(&client->returned)); /* the pipe has ended */
    idmap_done(&client->returned_by_id);
    idmap_done(&client->sent_by_id);
    heap_done(&client->deadlines);
    arena_done(&client->request_arena);
    arena_done(&client->reply_arena);
    buf_done(&client->out);
    buf_done(&client->addresses);
    buf_done(&client->address);
    memory_free(client);
}

static void pack(struct pending *pending, const Flotilla__V1__PipeCall *call, size_t len) {
    buf_reserve(&pending->packed, len);
    size_t written =
        protobuf_c_message_pack(&call->base, pending->packed.data + pending->packed.len);
    ASSERT_CMP(written, ==, len);
    pending->packed.len += len;
}

static void refuse(enum router_code code, const char *text, router_done_fn *done, void *ctx) {
    struct router_reply reply = {.code = code, .text = slice_from_text(text)};
    if (code == ROUTER_BUSY) reply.retry_after_us = 10000;
    done(ctx, &reply);
}

static void refuse_large(size_t len, router_done_fn *done, void *ctx) {
    struct buf text = {0};
    buf_printf(&text, "the request has %zu bytes; at most %u are allowed", len, CALL_BYTES_MAX);
    refuse(ROUTER_INVALID, (const char *)text.data, done, ctx);
    buf_done(&text);
}

/* A pipe that is being opened again is waited for: nothing is known of the next one. */
static bool queue_is_too_long(const struct kv_client *client, uint64_t now_us, uint64_t left_us) {
    if (client->pace.queued >= KV_CLIENT_UNSENT_BYTES_MAX) return true;
    return client->pipe_open &&
           pace_wait_us(&client->pace, now_us) > pace_patience_us(now_us, now_us + left_us);
}

static void refuse_busy(struct kv_client *client, uint64_t now_us, router_done_fn *done,
                        void *ctx) {
    struct router_reply reply = {
        .code = ROUTER_BUSY,
        .retry_after_us = pace_refuse(&client->pace, now_us, &client->prng),
        .text = slice_from_text("the connection to the router is too backed up to send this in "
                                "time; this attempt changed nothing"),
    };
    done(ctx, &reply);
}

void kv_client_submit(struct kv_client *client, const struct router_request *request,
                      router_done_fn *done, void *ctx) {
    kv_client_submit_via(client, client, request, done, ctx);
}

/* Returns the client that carries the request, and fills in a default deadline. NULL: the request
 * has been refused. */
static struct kv_client *admit(struct kv_client *home, struct kv_client *via, uint64_t *deadline_us,
                               router_done_fn *done, void *ctx) {
    if (home->closing) {
        refuse(ROUTER_UNAVAILABLE, "the client is shutting down; this attempt changed nothing",
               done, ctx);
        return NULL;
    }
    if (home->outstanding >= home->outstanding_max) {
        refuse(ROUTER_BUSY, "too many requests are under way in the client", done, ctx);
        return NULL;
    }
    uint64_t now_us = rpc_loop_now_us(home->loop);
    if (*deadline_us == 0) *deadline_us = now_us + home->default_timeout_us;
    if (*deadline_us <= now_us) {
        refuse(ROUTER_TIMEOUT, "the deadline passed; this attempt changed nothing", done, ctx);
        return NULL;
    }
    uint64_t left_us = *deadline_us - now_us;
    if (via->pace.queued >= GUEST_BYTES_MAX || queue_is_too_long(via, now_us, left_us)) via = home;
    if (via == home && queue_is_too_long(home, now_us, left_us)) {
        refuse_busy(home, now_us, done, ctx);
        return NULL;
    }
    arena_reset(&home->request_arena);
    return via;
}

/* NULL: the call is too large, and has been refused. */
static struct pending *take_call(struct kv_client *home, const Flotilla__V1__PipeCall *call,
                                 uint64_t deadline_us, router_done_fn *done, void *ctx) {
    size_t len = protobuf_c_message_get_packed_size(&call->base);
    if (len > CALL_BYTES_MAX) {
        refuse_large(len, done, ctx);
        return NULL;
    }
    struct pending *pending = kv_pending_new(home);
    pending->request_case = call->request_case;
    pending->deadline_us = deadline_us;
    pending->done = done;
    pending->ctx = ctx;
    if (!home->unary) pack(pending, call, len);
    return pending;
}

void kv_client_submit_via(struct kv_client *home, struct kv_client *via,
                          const struct router_request *request, router_done_fn *done, void *ctx) {
    if (request->op >= ROUTER_TRANSFER) {
        refuse(ROUTER_INVALID, "leaders and replicas are moved by `flotilla admin`", done, ctx);
        return;
    }
    uint64_t now_us = rpc_loop_now_us(home->loop), deadline_us = request->deadline_us;
    via = admit(home, via, &deadline_us, done, ctx);
    if (!via) return;
    if (request->op == ROUTER_GET && request->once) {
        look_up(home, request->once, deadline_us - now_us, done, ctx);
        return;
    }
    Flotilla__V1__PipeCall call;
    kv_request_to_proto(&home->request_arena, request, &call);
    struct pending *pending = take_call(home, &call, deadline_us, done, ctx);
    if (!pending) return;
    pending->is_write = request->op == ROUTER_WRITE;
    pending->repeatable =
        !pending->is_write || request->once || request->command->request_id.len > 0;
    if (home->unary)
        call_unary(pending, kv_method_of(call.request_case)->path, kv_call_message(&call),
                   deadline_us - now_us, on_unary_done);
    else
        kv_pending_enqueue(via, pending, now_us);
}

void kv_client_submit_hold(struct kv_client *client, const struct lease_request *request,
                           router_done_fn *done, void *ctx) {
    bool reserves = request->op == LEASE_HOLD_RESERVE;
    if (client->unary || (!reserves && request->op != LEASE_HOLD_CONFIRM)) {
        refuse(ROUTER_INVALID, "this client only reserves and confirms, by a pipe", done, ctx);
        return;
    }
    uint64_t deadline_us = request->deadline_us;
    if (!admit(client, client, &deadline_us, done, ctx)) return;
    Flotilla__V1__PipeCall call = FLOTILLA__V1__PIPE_CALL__INIT;
    call.request_case = reserves ? FLOTILLA__V1__PIPE_CALL__REQUEST_RESERVE_HOLD
                                 : FLOTILLA__V1__PIPE_CALL__REQUEST_CONFIRM_HOLD;
    call.reserve_hold = kv_lease_to_proto(&client->request_arena, request); /* whichever it is */
    struct pending *pending = take_call(client, &call, deadline_us, done, ctx);
    if (!pending) return;
    pending->is_write = true;
    kv_pending_enqueue(client, pending, rpc_loop_now_us(client->loop));
}

bool kv_client_submit_unary(struct kv_client *client, const struct rpc_unary_attempt *attempt) {
    client->joins = true;
    if (!kv_client_takes_guests(client) ||
        !rpc_methods_include(rpc_stream_piped_methods(client->pipe), attempt->method))
        return false;
    Flotilla__V1__UnaryCall unary = FLOTILLA__V1__UNARY_CALL__INIT;
    unary.method = (char *)attempt->method; /* it is only read */
    unary.request = rpc_bytes_from_slice(attempt->request);
    Flotilla__V1__PipeCall call = FLOTILLA__V1__PIPE_CALL__INIT;
    call.request_case = FLOTILLA__V1__PIPE_CALL__REQUEST_UNARY;
    call.unary = &unary;
    const uint64_t now_us = rpc_loop_now_us(client->loop);
    struct pending *pending = kv_pending_new(client);
    pending->is_write = true;
    pending->deadline_us = now_us + attempt->timeout_us;
    pending->unary_done = attempt->done;
    pending->ctx = attempt->ctx;
    pack(pending, &call, protobuf_c_message_get_packed_size(&call.base));
    kv_pending_enqueue(client, pending, now_us);
    return true;
}

bool kv_client_connected(const struct kv_client *client) {
    return client->unary || client->pipe_open;
}

uint32_t kv_client_outstanding(const struct kv_client *client) {
    return client->outstanding;
}

struct slice kv_client_address(const struct kv_client *client) {
    return slice_from_buf(&client->address);
}
