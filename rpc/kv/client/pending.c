/* A request from its submission to its answer: its lists, its deadline, and a guest's way home. */
#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "range/lanes/lanes.h"
#include "rpc/kv/client/internal.h"

#define SPARE_MAX 4096U
#define SPARE_BYTES_MAX 4096U
/* What a request counts in the pipe's work beyond its own bytes. */
#define KV_WORK_PER_CALL 256U
/* With less time, a second attempt would only replace the real error by a time-out. */
#define RETURN_US_MIN 50000U

/* ---- pending ---- */

struct pending *kv_pending_new(struct kv_client *client) {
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

uint64_t kv_pending_work(const struct pending *pending) {
    return pending->packed.len + KV_WORK_PER_CALL;
}

bool kv_pending_is_guest(const struct pending *pending) {
    return pending->client != pending->home;
}

void kv_pending_enqueue(struct kv_client *client, struct pending *pending, uint64_t now_us) {
    pending->client = client;
    pending->id = client->next_id++;
    pace_enter(&client->pace, kv_pending_work(pending), now_us);
    heap_push(&client->deadlines, &pending->deadline, pending->deadline_us);
    list_push_back(&client->unsent, &pending->link);
}

/* Takes it out of every structure of the client that carries it. */
static void withdraw(struct pending *pending) {
    struct kv_client *client = pending->client;
    bool was_sent = idmap_remove(&client->sent_by_id, pending->id) != NULL;
    bool was_enqueued = pending->id != 0;
    if (!was_sent && was_enqueued) pace_withdraw(&client->pace, kv_pending_work(pending));
    if (was_sent && kv_pending_is_guest(pending)) client->guests_sent--;
    heap_remove(&client->deadlines, &pending->deadline);
    list_remove(&pending->link);
}

static void forget_left(struct pending *pending) {
    if (!pending->left) return;
    ASSERT(idmap_remove(&pending->left->returned_by_id, pending->left_id) == &pending->by_left_id);
    list_remove(&pending->in_left);
    pending->left = NULL;
}

static void recycle(struct kv_client *client, struct pending *pending) {
    if (client->spare_count >= SPARE_MAX || pending->packed.cap > SPARE_BYTES_MAX) {
        buf_done(&pending->packed);
        memory_free(pending);
        return;
    }
    client->spare_count++;
    list_push_front(&client->spare, &pending->link);
}

void kv_pending_finish_unary(struct pending *pending, const struct rpc_status *status,
                             struct slice response) {
    withdraw(pending);
    pending->home->outstanding--;
    pending->unary_done(pending->ctx, status, response);
    recycle(pending->home, pending);
}

/* What befalls a pipe is never the final answer to a UnaryCall. */
static void fail_unary(struct pending *pending, enum router_code code, const char *text) {
    const bool is_late = rpc_loop_now_us(pending->home->loop) >= pending->deadline_us;
    const struct rpc_status status = {is_late ? RPC_DEADLINE_EXCEEDED : RPC_UNAVAILABLE,
                                      slice_from_text(text),
                                      code == ROUTER_UNKNOWN ? REASON_OTHER : REASON_NOT_WRITTEN};
    kv_pending_finish_unary(pending, &status, SLICE_EMPTY);
}

void kv_pending_finish(struct pending *pending, const struct router_reply *reply) {
    static const char doubt[] =
        "the node that had the write did not report its outcome, and a second attempt has failed";
    struct kv_client *client = pending->home;
    withdraw(pending);
    forget_left(pending);
    client->outstanding--;
    if (pending->in_doubt && reply->code != ROUTER_OK && reply->code != ROUTER_UNKNOWN)
        pending->done(pending->ctx,
                      &(struct router_reply){.code = ROUTER_UNKNOWN,
                                             .text = slice_from_text(doubt),
                                             .retry_after_us = reply->retry_after_us});
    else
        pending->done(pending->ctx, reply);
    recycle(client, pending);
}

void kv_pending_finish_code(struct pending *pending, enum router_code code, const char *text) {
    struct router_reply reply = {.code = code, .text = slice_from_text(text)};
    if (pending->unary_done)
        fail_unary(pending, code, text);
    else
        kv_pending_finish(pending, &reply);
}

void kv_pending_finish_unheard(struct pending *pending, enum router_code read_code,
                               const char *text) {
    kv_pending_finish_code(pending, pending->is_write ? ROUTER_UNKNOWN : read_code, text);
}

/* ---- guests ---- */

bool kv_guest_return(struct pending *pending, bool may_have_run) {
    if (!kv_pending_is_guest(pending) || pending->home->closing) return false;
    uint64_t now_us = rpc_loop_now_us(pending->home->loop);
    if (may_have_run && !pending->repeatable) return false;
    if (pending->deadline_us < now_us + RETURN_US_MIN) return false;
    withdraw(pending);
    pending->in_doubt = may_have_run && pending->is_write;
    kv_pending_enqueue(pending->home, pending, now_us);
    return true;
}

void kv_guests_return(struct list_node *pendings, bool were_sent) {
    for (struct list_node *at = pendings->next, *next; at != pendings; at = next) {
        next = at->next;
        (void)kv_guest_return(CONTAINER_OF(at, struct pending, link), were_sent); /* or it stays */
    }
}

static void return_from_silence(struct kv_client *client) {
    LIST_FOR_EACH_SAFE (link, &client->sent) {
        struct pending *pending = CONTAINER_OF(link, struct pending, link);
        uint64_t id = pending->id;
        if (!kv_guest_return(pending, true)) continue;
        pending->left = client;
        pending->left_id = id;
        list_push_back(&client->returned, &pending->in_left);
        idmap_put(&client->returned_by_id, &pending->by_left_id, id);
    }
}

void kv_guests_forget_returned(struct kv_client *client) {
    while (!list_empty(&client->returned))
        forget_left(CONTAINER_OF(client->returned.next, struct pending, in_left));
}

void kv_guest_note_sent(struct kv_client *client, struct pending *pending, uint64_t now_us) {
    uint64_t half_us = pending->deadline_us > now_us ? (pending->deadline_us - now_us) / 2 : 0;
    uint64_t at_us = now_us + min_u64(max_u64(half_us, RETURN_US_MIN), KV_CLIENT_SILENCE_US);
    if (client->silent_at_us == 0 || at_us < client->silent_at_us) client->silent_at_us = at_us;
    client->guests_sent++;
    uint64_t allowance_us = range_lanes_allowance_us(pending->packed.len);
    if (allowance_us == 0) return;
    pending->carried_at_us = now_us + min_u64(KV_CLIENT_SILENCE_US + allowance_us, half_us);
}

/* Only the oldest open one counts, or a stream of large guests would hide a dead node for good. */
static uint64_t large_guest_carried_at_us(const struct kv_client *client) {
    LIST_FOR_EACH (link, &client->sent) {
        const struct pending *pending = CONTAINER_OF(link, struct pending, link);
        if (kv_pending_is_guest(pending) && pending->carried_at_us > 0)
            return pending->carried_at_us;
    }
    return 0;
}

void kv_guests_note_served(struct kv_client *client) {
    client->silent_at_us =
        client->guests_sent > 0 ? rpc_loop_now_us(client->loop) + KV_CLIENT_SILENCE_US : 0;
}

void kv_silence_arm(struct kv_client *client) {
    const struct heap_node *timer = &client->silence_timer.node;
    if (client->silent_at_us > 0 && (timer->slot == 0 || timer->key > client->silent_at_us))
        rpc_timer_start(client->loop, &client->silence_timer, client->silent_at_us);
}

void kv_silence_fire(struct rpc_timer *timer) {
    struct kv_client *client = CONTAINER_OF(timer, struct kv_client, silence_timer);
    if (client->silent_at_us > 0)
        client->silent_at_us = max_u64(client->silent_at_us, large_guest_carried_at_us(client));
    if (client->silent_at_us == 0 || client->silent_at_us > rpc_loop_now_us(client->loop)) return;
    client->silent_at_us = 0;
    client->silent = client->guests_sent > 0;
    client->events->on_silent(client->events_ctx);
    return_from_silence(client);
    kv_guests_return(&client->unsent, false);
}

/* ---- deadlines ---- */

void kv_deadlines_arm(struct kv_client *client) {
    const struct heap_node *first = heap_min(&client->deadlines);
    if (!first) {
        rpc_timer_stop(client->loop, &client->deadline_timer);
    } else if (client->deadline_timer.node.slot == 0 ||
               client->deadline_timer.node.key != first->key) {
        rpc_timer_start(client->loop, &client->deadline_timer, first->key);
    }
}

void kv_pending_finish_unconnected(struct pending *pending, enum router_code code) {
    struct buf text = buf_from_slice(rpc_failover_reason(pending->client->routers));
    bool question = text.len > 0 && text.data[text.len - 1] == '?';
    buf_printf(&text, "%s This attempt changed nothing", question ? "" : ".");
    kv_pending_finish_code(pending, code, (const char *)text.data);
    buf_done(&text);
}

void kv_deadlines_fire(struct rpc_timer *timer) {
    struct kv_client *client = CONTAINER_OF(timer, struct kv_client, deadline_timer);
    uint64_t now_us = rpc_loop_now_us(client->loop);
    struct heap_node *first;
    while ((first = heap_min(&client->deadlines)) && first->key <= now_us) {
        struct pending *pending = CONTAINER_OF(first, struct pending, deadline);
        if (idmap_get(&client->sent_by_id, pending->id)) {
            kv_pending_finish_unheard(pending, ROUTER_TIMEOUT, "the router did not answer in time");
        } else if (client->pipe_open) {
            kv_pending_finish_code(
                pending, ROUTER_TIMEOUT,
                "the connection to the router did not take the request in time; this "
                "attempt changed nothing");
        } else {
            kv_pending_finish_unconnected(pending, client->failure == ROUTER_OK ? ROUTER_UNAVAILABLE
                                                                                : client->failure);
        }
    }
    kv_deadlines_arm(client);
}
