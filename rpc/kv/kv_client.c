/* The client of flotilla.v1.KeyValue. A request is packed when it is submitted and waits as a
 * `pending` in one of two lists: unsent (its bytes are still here) or sent (the pipe has them).
 *
 *   submit ──▶ unsent ──end of turn, while the pipe is open──▶ sent ──reply──▶ done
 *                │                                              │
 *                └── deadline: nothing was sent                 └── pipe lost, or deadline + grace
 *
 * Deadlines are watched by one timer over a heap: the router answers at the deadline itself, so
 * this only speaks for a router that is frozen or away.
 *
 * What is unsent is a queue like every other: one that is longer than its requests are patient
 * would hand over nothing but what has no time left. So who would wait for half of his time here is
 * refused at once (base/pace.h), which costs the connection nothing.
 *
 * A guest is in the lists of the client whose pipe it takes, and counts as outstanding at its home.
 * From either list it can return to the `unsent` of its home, once. */
#include "rpc/kv/kv_client.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/containers/hashmap.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/pace.h"
#include "base/prng.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/limits.h"
#include "rpc/link/failover.h"
#include "rpc/security/login/login.h"

#define SERVER "a router or a node"
#define TIMEOUT_US_DEFAULT 5000000u
/* How long after a deadline the router's own word for it is still awaited. */
#define DEADLINE_GRACE_US 250000u
#define REOPEN_US_MIN 20000u
#define REOPEN_US_MAX 500000u
/* While the channel backs off, an attempt fails without leaving the process. */
#define REOPEN_UNREACHABLE_US_MAX 50000u
#define SPARE_MAX 4096u
#define SPARE_BYTES_MAX 4096u
/* One message to the router; larger batches take several. */
#define MESSAGE_BYTES (256u * 1024u)
/* A call fits into any message that is not full yet, with its tag, length, id and timeout. */
#define CALL_BYTES_MAX (RPC_MESSAGE_BYTES_MAX - MESSAGE_BYTES - 64u)
/* The pipe is given no more than this ahead of what the connection takes: what waits here is
 * certain not to have been sent when its deadline passes, and leaves with the time that it still
 * has. */
#define PIPE_AHEAD_BYTES (1024u * 1024u)
/* What a request counts in the pipe's work beyond its own bytes. */
#define KV_WORK_PER_CALL 256u
/* With less time, a second attempt would only replace the real error by a time-out. */
#define RETURN_US_MIN 50000u
/* A pipe with more than this unsent takes no guests, so that many pipes hold little more than one.
 */
#define GUEST_BYTES_MAX (4u * 1024u * 1024u)

struct pending {
    struct kv_client *client;  /* that carries it */
    struct kv_client *home;    /* another one, if it is a guest */
    struct list_node link;     /* client.unsent, client.sent, or client.unary */
    struct idmap_node by_id;   /* client.sent_by_id, while sent */
    struct heap_node deadline; /* client.deadlines; not for unary */
    kv_request_case request_case;
    bool is_write;
    bool repeatable; /* a read, or a write with a request id */
    bool in_doubt;   /* a write that may have been done as a guest */
    uint64_t id, deadline_us;
    struct buf packed; /* PipeCall, but for its id and timeout_us, which are known when it leaves */
    router_done_fn *done;
    void *ctx;
};

struct kv_client {
    struct rpc_loop *loop;
    struct rpc_client *channel;   /* for unary calls, */
    struct rpc_failover *routers; /* or for the pipe */
    bool unary, fail_fast, once;
    enum rpc_hints hints;
    const struct kv_client_events *events;
    void *events_ctx;
    struct buf address; /* of the last attempt to open the pipe */
    enum router_code
        failure; /* of the last round of attempts to open the pipe; OK: none is known */
    uint64_t default_timeout_us;
    uint32_t outstanding_max, outstanding;
    uint64_t next_id;
    struct rpc_stream *pipe; /* NULL: being reopened, or unary */
    bool pipe_open;          /* the router has taken it */
    bool pipe_outdated;      /* a certificate that it began with has been renewed */
    uint64_t pipe_login;     /* generation of the token that it was opened with */
    bool closing;
    uint64_t reopen_us;
    struct rpc_timer reopen_timer, deadline_timer;
    struct rpc_turn_hook hook;
    struct list_node unsent, sent, unary_calls, spare;
    struct pace pace; /* of the pipe: bytes of what is unsent */
    struct prng prng;
    uint32_t spare_count;
    struct idmap sent_by_id;
    struct heap deadlines;
    struct arena request_arena, reply_arena;
    struct buf out;
    uint32_t guests_sent;
    uint64_t silent_at_us; /* unless the pipe serves a request before; 0: no guest waits for that */
    bool silent;           /* and nothing has come since */
    struct rpc_timer silence_timer;
};

static void pipe_dial(struct kv_client *client);

/* ---- pending ---- */

static struct pending *pending_new(struct kv_client *client) {
    struct list_node *link = list_pop_front(&client->spare);
    struct pending *pending;
    struct buf packed = {0};
    if (link) {
        client->spare_count--;
        pending = CONTAINER_OF(link, struct pending, link);
        packed = pending->packed;
    } else {
        pending = memory_alloc(sizeof(*pending));
    }
    buf_clear(&packed);
    *pending = (struct pending){.client = client, .home = client, .packed = packed};
    list_init(&pending->link);
    client->outstanding++;
    return pending;
}

static uint64_t work_of(const struct pending *pending) {
    return pending->packed.len + KV_WORK_PER_CALL;
}

static bool is_guest(const struct pending *pending) {
    return pending->client != pending->home;
}

static void enqueue(struct kv_client *client, struct pending *pending, uint64_t now_us) {
    pending->client = client;
    pending->id = client->next_id++;
    pace_enter(&client->pace, work_of(pending), now_us);
    heap_push(&client->deadlines, &pending->deadline, pending->deadline_us);
    list_push_back(&client->unsent, &pending->link);
}

/* Takes it out of every structure of the client that carries it. */
static void withdraw(struct pending *pending) {
    struct kv_client *client = pending->client;
    bool was_sent = idmap_remove(&client->sent_by_id, pending->id) != NULL;
    if (!was_sent && !client->unary) pace_withdraw(&client->pace, work_of(pending));
    if (was_sent && is_guest(pending)) client->guests_sent--;
    heap_remove(&client->deadlines, &pending->deadline);
    list_remove(&pending->link);
}

/* The callback may submit. */
static void finish(struct pending *pending, const struct router_reply *reply) {
    static const char doubt[] = "the node that had the write did not say what became of it, and a "
                                "second attempt has failed";
    struct kv_client *client = pending->home;
    withdraw(pending);
    client->outstanding--;
    if (pending->in_doubt && reply->code != ROUTER_OK && reply->code != ROUTER_UNKNOWN)
        pending->done(pending->ctx,
                      &(struct router_reply){.code = ROUTER_UNKNOWN,
                                             .text = slice_from_text(doubt),
                                             .retry_after_us = reply->retry_after_us});
    else
        pending->done(pending->ctx, reply);
    if (client->spare_count >= SPARE_MAX || pending->packed.cap > SPARE_BYTES_MAX) {
        buf_done(&pending->packed);
        memory_free(pending);
        return;
    }
    client->spare_count++;
    list_push_front(&client->spare, &pending->link);
}

static void finish_code(struct pending *pending, enum router_code code, const char *text) {
    struct router_reply reply = {.code = code, .text = slice_from_text(text)};
    finish(pending, &reply);
}

/* The pipe had it and is gone or silent. */
static void finish_unheard(struct pending *pending, enum router_code read_code, const char *text) {
    finish_code(pending, pending->is_write ? ROUTER_UNKNOWN : read_code, text);
}

/* ---- guests ---- */

/* `may_have_run`: its server has it, or had it. False: it is no guest, or cannot return. */
static bool return_home(struct pending *pending, bool may_have_run) {
    if (!is_guest(pending) || pending->home->closing) return false;
    uint64_t now_us = rpc_loop_now_us(pending->home->loop);
    if (may_have_run && !pending->repeatable) return false;
    if (pending->deadline_us < now_us + RETURN_US_MIN) return false;
    withdraw(pending);
    pending->in_doubt = may_have_run && pending->is_write;
    enqueue(pending->home, pending, now_us);
    return true;
}

static void return_guests(struct list_node *pendings, bool were_sent) {
    for (struct list_node *at = pendings->next, *next; at != pendings; at = next) {
        next = at->next;
        (void)return_home(CONTAINER_OF(at, struct pending, link), were_sent); /* or it stays */
    }
}

static void note_guest_sent(struct kv_client *client, const struct pending *pending,
                            uint64_t now_us) {
    uint64_t half_us = pending->deadline_us > now_us ? (pending->deadline_us - now_us) / 2 : 0;
    uint64_t at_us = now_us + min_u64(max_u64(half_us, RETURN_US_MIN), KV_CLIENT_SILENCE_US);
    if (client->silent_at_us == 0 || at_us < client->silent_at_us) client->silent_at_us = at_us;
    client->guests_sent++;
}

static void note_served(struct kv_client *client) {
    client->silent_at_us =
        client->guests_sent > 0 ? rpc_loop_now_us(client->loop) + KV_CLIENT_SILENCE_US : 0;
}

/* The timer is moved only to make it earlier, since every reply would move it. */
static void arm_silence(struct kv_client *client) {
    const struct heap_node *timer = &client->silence_timer.node;
    if (client->silent_at_us > 0 && (timer->slot == 0 || timer->key > client->silent_at_us))
        rpc_timer_start(client->loop, &client->silence_timer, client->silent_at_us);
}

/* The pipe stays open: a write that cannot return may still get its answer. */
static void on_silence(struct rpc_timer *timer) {
    struct kv_client *client = CONTAINER_OF(timer, struct kv_client, silence_timer);
    if (client->silent_at_us == 0 || client->silent_at_us > rpc_loop_now_us(client->loop)) return;
    client->silent_at_us = 0;
    client->silent = client->guests_sent > 0;
    client->events->on_silent(client->events_ctx);
    return_guests(&client->sent, true);
    return_guests(&client->unsent, false);
}

/* ---- deadlines ---- */

static void arm_deadlines(struct kv_client *client) {
    const struct heap_node *first = heap_min(&client->deadlines);
    if (!first) {
        rpc_timer_stop(client->loop, &client->deadline_timer);
    } else if (client->deadline_timer.node.slot == 0 ||
               client->deadline_timer.node.key != first->key) {
        rpc_timer_start(client->loop, &client->deadline_timer, first->key);
    }
}

static void finish_unconnected(struct pending *pending, enum router_code code) {
    struct buf text = buf_from_slice(rpc_failover_reason(pending->client->routers));
    bool question = text.len > 0 && text.data[text.len - 1] == '?';
    buf_printf(&text, "%s This attempt changed nothing", question ? "" : ".");
    finish_code(pending, code, (const char *)text.data);
    buf_done(&text);
}

static void on_deadline(struct rpc_timer *timer) {
    struct kv_client *client = CONTAINER_OF(timer, struct kv_client, deadline_timer);
    uint64_t now_us = rpc_loop_now_us(client->loop);
    struct heap_node *first;
    while ((first = heap_min(&client->deadlines)) && first->key <= now_us) {
        struct pending *pending = CONTAINER_OF(first, struct pending, deadline);
        if (idmap_get(&client->sent_by_id, pending->id)) {
            finish_unheard(pending, ROUTER_TIMEOUT, "the router did not answer in time");
        } else if (client->pipe_open) {
            finish_code(pending, ROUTER_TIMEOUT,
                        "the connection to the router did not take the request in time; this "
                        "attempt changed nothing");
        } else {
            finish_unconnected(pending,
                               client->failure == ROUTER_OK ? ROUTER_UNAVAILABLE : client->failure);
        }
    }
    arm_deadlines(client);
}

/* ---- the pipe ---- */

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
        pace_serve(&client->pace, work_of(pending), now_us);
        if (is_guest(pending)) note_guest_sent(client, pending, now_us);
        idmap_put(&client->sent_by_id, &pending->by_id, pending->id);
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
        while (!list_empty(&client->unsent) && client->out.len < MESSAGE_BYTES) {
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

void kv_client_flush(struct kv_client *client) {
    if (client->pipe_open && (client->once || !list_empty(&client->unsent))) {
        /* A pipe ends with its credentials, so it is drained and replaced while they hold. */
        if (has_newest_credentials(client))
            flush(client);
        else if (list_empty(&client->sent))
            rpc_stream_close(client->pipe, RPC_CANCELLED, "there are newer credentials");
    }
    arm_deadlines(client);
    arm_silence(client);
}

static void end_of_turn(struct rpc_turn_hook *hook) {
    kv_client_flush(CONTAINER_OF(hook, struct kv_client, hook));
}

static void on_pipe_up(void *ctx, struct rpc_stream *stream) {
    struct kv_client *client = ctx;
    rpc_failover_taken(client->routers);
    client->pipe_open = true;
    client->pipe_outdated = false;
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
        finish(pending, &told.reply);
    else
        finish_code(pending, ROUTER_UNKNOWN, "the router's answer does not match this request");
    buf_done(&error);
}

/* False: it shows no sign that the server can serve. */
static bool on_reply(struct kv_client *client, const Flotilla__V1__PipeReply *reply) {
    if (reply->hint && client->events) pass_on_hint(client, reply->hint);
    struct idmap_node *node = idmap_get(&client->sent_by_id, reply->id);
    if (!node) return reply->code == RPC_OK; /* it is answered, or has returned to its home */
    struct pending *pending = CONTAINER_OF(node, struct pending, by_id);
    if (kv_request_is_of_hold(pending->request_case) && reply->code == RPC_OK) {
        finish_hold(pending, reply);
        return true;
    }
    struct router_reply answer;
    kv_reply_from_proto(&client->reply_arena, pending->request_case, false, reply, &answer);
    bool served = !is_unserved(answer.code);
    if (served || !return_home(pending, answer.code == ROUTER_UNKNOWN)) finish(pending, &answer);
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
    client->silent = false;
    for (size_t i = 0; i < response->n_replies; i++)
        served |= on_reply(client, response->replies[i]);
    if (served) note_served(client);
}

/* What waits for the connection is told why there is none. */
static void fail_unsent(struct kv_client *client) {
    struct list_node failed; /* callbacks may submit, but not to this list */
    list_init(&failed);
    while (!list_empty(&client->unsent))
        list_push_back(&failed, list_pop_front(&client->unsent));
    while (!list_empty(&failed))
        finish_unconnected(CONTAINER_OF(failed.next, struct pending, link), client->failure);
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
        finish_unheard(CONTAINER_OF(lost.next, struct pending, link), ROUTER_UNAVAILABLE,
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
    client->pipe = NULL;
    client->pipe_open = client->silent = false;
    client->silent_at_us = 0;
    if (client->events && !client->closing) client->events->on_close(client->events_ctx);
    return_guests(&client->sent, true);
    return_guests(&client->unsent, false);
    fail_sent(client, status->text);
    if (client->closing || client->once) return;
    enum rpc_failover_verdict verdict = rpc_failover_end(client->routers, status);
    if (verdict == RPC_FAILOVER_NEXT) {
        pipe_dial(client);
        return;
    }
    client->failure = failure_of(verdict);
    if (kv_client_failure(client, NULL) != ROUTER_OK) fail_unsent(client);
    reopen_later(client,
                 verdict == RPC_FAILOVER_UNREACHABLE ? REOPEN_UNREACHABLE_US_MAX : REOPEN_US_MAX);
}

static void on_reopen(struct rpc_timer *timer) {
    pipe_dial(CONTAINER_OF(timer, struct kv_client, reopen_timer));
}

static void pipe_dial(struct kv_client *client) {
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
    finish(pending, &answer);
    buf_done(&text);
}

static void submit_unary(struct pending *pending, const Flotilla__V1__PipeCall *call,
                         uint64_t timeout_us) {
    struct kv_client *client = pending->client;
    struct rpc_call_options options = {.timeout_us = timeout_us,
                                       .wait_for_ready = !client->fail_fast,
                                       .retry = !pending->is_write};
    list_push_back(&client->unary_calls, &pending->link);
    rpc_client_call_message(client->channel, kv_method_of(pending->request_case)->path,
                            kv_call_message(call), &options, on_unary_done, pending);
}

/* ---- the public face ---- */

struct kv_client *kv_client_new(struct rpc_loop *loop, const struct kv_client_config *config) {
    struct kv_client *client = MEMORY_NEW(struct kv_client);
    client->loop = loop;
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
    client->reopen_timer.fire = on_reopen;
    client->deadline_timer.fire = on_deadline;
    client->silence_timer.fire = on_silence;
    client->hook.end_of_turn = end_of_turn;
    list_init(&client->unsent);
    list_init(&client->sent);
    list_init(&client->unary_calls);
    list_init(&client->spare);
    arena_init(&client->request_arena, 0);
    arena_init(&client->reply_arena, 0);
    rpc_loop_add_hook(loop, &client->hook);
    if (client->unary) {
        client->channel = rpc_client_new(loop, config->address);
        rpc_client_expect(client->channel, SERVER);
    } else {
        client->routers = rpc_failover_new(loop, config->address, SERVER);
        pipe_dial(client);
    }
    return client;
}

void kv_client_stop(struct kv_client *client) {
    if (!client || client->closing) return;
    client->closing = true;
    rpc_client_free(client->channel);   /* ends the unary calls, with their callbacks */
    rpc_failover_free(client->routers); /* and the pipe */
    while (!list_empty(&client->unsent))
        finish_code(CONTAINER_OF(client->unsent.next, struct pending, link), ROUTER_UNAVAILABLE,
                    "the client is shutting down; this attempt changed nothing");
}

void kv_client_free(struct kv_client *client) {
    if (!client) return;
    kv_client_stop(client);
    ASSERT_CMP(client->outstanding, ==, 0);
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
    idmap_done(&client->sent_by_id);
    heap_done(&client->deadlines);
    arena_done(&client->request_arena);
    arena_done(&client->reply_arena);
    buf_done(&client->out);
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
    return client->pipe_open && pace_wait_us(&client->pace, now_us) > left_us / 2;
}

static void refuse_busy(struct kv_client *client, uint64_t now_us, router_done_fn *done,
                        void *ctx) {
    uint32_t us = pace_refuse(&client->pace, now_us);
    struct router_reply reply = {
        .code = ROUTER_BUSY,
        .retry_after_us = (uint32_t)prng_between(&client->prng, us / 2 + 1, us + us / 2),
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
    struct pending *pending = pending_new(home);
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
    Flotilla__V1__PipeCall call;
    kv_request_to_proto(&home->request_arena, request, &call);
    struct pending *pending = take_call(home, &call, deadline_us, done, ctx);
    if (!pending) return;
    pending->is_write = request->op == ROUTER_WRITE;
    pending->repeatable =
        !pending->is_write || request->once || request->command->request_id.len > 0;
    if (home->unary)
        submit_unary(pending, &call, deadline_us - now_us);
    else
        enqueue(via, pending, now_us);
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
    enqueue(client, pending, rpc_loop_now_us(client->loop));
}

bool kv_client_connected(const struct kv_client *client) {
    return client->unary || client->pipe_open;
}

enum router_code kv_client_failure(const struct kv_client *client, struct buf *why) {
    bool waits = !client->fail_fast && client->failure != ROUTER_DENIED;
    if (waits || client->failure == ROUTER_OK) return ROUTER_OK;
    if (why) buf_append(why, rpc_failover_reason(client->routers));
    return client->failure;
}

uint32_t kv_client_outstanding(const struct kv_client *client) {
    return client->outstanding;
}

bool kv_client_takes_guests(const struct kv_client *client) {
    return client->pipe_open && !client->closing && !client->silent &&
           has_newest_credentials(client);
}

struct slice kv_client_address(const struct kv_client *client) {
    return slice_from_buf(&client->address);
}
