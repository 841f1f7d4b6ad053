/* Who waits for an answer: sessions as a worker sees them, and pending requests.
 *
 * A worker keeps one range_client per session that something of is under way here: replies of a
 * turn gather in its frame and leave together. The reference counts are plain integers, because
 * only the worker touches them; the session itself is retained once. */
#include "range/requests/internal.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/resources/reached.h"
#include "range/inbox/inbox.h"
#include "range/metrics.h"

#define FREE_PENDINGS_MAX 4096u
/* A larger answer to a read is withheld from a session that is behind. */
#define ALWAYS_SENT_BYTES 4096u
#define KEPT_FRAME_BYTES_MAX (128u << 10)

struct range_client *range_client_get(struct range_worker *worker, struct range_session *session) {
    uint64_t id = (uint64_t)(uintptr_t)session;
    struct idmap_node *node = idmap_get(&worker->clients->by_session, id);
    struct range_client *client = NULL;
    if (node) {
        client = CONTAINER_OF(node, struct range_client, by_session);
    } else {
        client = MEMORY_NEW(struct range_client);
        client->session = session;
        session->retain(session);
        list_init(&client->in_dirty);
        idmap_put(&worker->clients->by_session, &client->by_session, id);
    }
    client->refs++;
    return client;
}

static void mark_dirty(struct range_worker *worker, struct range_client *client) {
    if (list_empty(&client->in_dirty)) list_push_back(&worker->clients->dirty, &client->in_dirty);
}

void range_client_put(struct range_worker *worker, struct range_client *client) {
    ASSERT_CMP(client->refs, >, 0);
    client->refs--;
    mark_dirty(worker, client);
}

static void send_frame(struct range_client *client) {
    if (client->frame.len == 0) return;
    range_session_send_take(client->session, &client->frame);
    /* A session with a watch keeps its client for long, and there may be thousands of those. */
    if (client->frame.cap > KEPT_FRAME_BYTES_MAX) buf_done(&client->frame);
}

static bool withholds(struct range_session *session, const struct range_reply *reply,
                      size_t bytes) {
    bool reads = reply->kind == RANGE_GET || reply->kind == RANGE_SCAN ||
                 reply->kind == RANGE_WATCH || reply->kind == RANGE_EXPORT;
    return bytes > ALWAYS_SENT_BYTES && reply->code == RANGE_REPLY_OK && reads &&
           session->is_behind && session->is_behind(session);
}

static void encode_with_short_keys(struct buf *frame, struct range_reply reply) {
    reply.short_keys = true;
    range_reply_encode(frame, &reply);
}

/* A few bytes can ask for megabytes, and a worker reads faster than a router takes its replies. A
 * read has changed nothing, so its answer can give way to BUSY without a pause (request.h). */
void range_client_reply(struct range_worker *worker, struct range_client *client,
                        const struct range_reply *reply) {
    struct arena arena = {0};
    reply = range_hide_bounds(worker, client, reply, &arena);
    if (client->frame.len == 0) range_frame_begin(&client->frame);
    size_t before = client->frame.len;
    if (client->takes_short_keys)
        encode_with_short_keys(&client->frame, *reply);
    else
        range_reply_encode(&client->frame, reply);
    if (withholds(client->session, reply, client->frame.len - before)) {
        limit_reached(LIMIT_SESSION_REPLIES);
        client->frame.len = before;
        range_reply_encode(&client->frame, &(struct range_reply){.call_id = reply->call_id,
                                                                 .code = RANGE_REPLY_BUSY});
    }
    arena_done(&arena);
    mark_dirty(worker, client);
    if (client->frame.len >= RANGE_FRAME_FLUSH_BYTES) send_frame(client);
}

static void client_free(struct range_worker *worker, struct range_client *client) {
    idmap_remove(&worker->clients->by_session, client->by_session.id);
    buf_done(&client->frame);
    client->session->release(client->session);
    memory_free(client);
}

void range_clients_flush(struct range_worker *worker) {
    struct list_node *node;
    while ((node = list_pop_front(&worker->clients->dirty)) != NULL) {
        struct range_client *client = CONTAINER_OF(node, struct range_client, in_dirty);
        send_frame(client);
        client->decoded_bytes = 0;
        if (client->refs == 0) client_free(worker, client);
    }
}

void range_clients_free(struct range_worker *worker) {
    struct idmap_node *node;
    while ((node = idmap_next(&worker->clients->by_session, NULL)) != NULL) {
        struct range_client *client = CONTAINER_OF(node, struct range_client, by_session);
        list_remove(&client->in_dirty);
        client_free(worker, client);
    }
    idmap_done(&worker->clients->by_session);
    while (worker->clients->free_pendings) {
        struct range_pending *next =
            (struct range_pending *)worker->clients->free_pendings->link.next;
        memory_free(worker->clients->free_pendings);
        worker->clients->free_pendings = next;
    }
    heap_done(&worker->clients->deadlines);
}

void range_refuse_text(struct range_worker *worker, struct range_client *client, uint64_t call_id,
                       enum range_reply_code code, struct slice text) {
    struct range_reply reply = {
        .call_id = call_id, .code = code, .retry_after_us = RANGE_RETRY_AFTER_US, .text = text};
    if (code == RANGE_REPLY_INVALID) reply.reason = REASON_OTHER;
    if (code == RANGE_REPLY_BUSY) metric_add(&metric_range_refused_busy_total, 1);
    if (code == RANGE_REPLY_UNKNOWN) metric_add(&metric_range_unknown_total, 1);
    range_client_reply(worker, client, &reply);
}

void range_refuse_invalid(struct range_worker *worker, struct range_client *client,
                          uint64_t call_id, enum reason reason, struct slice text) {
    struct range_reply reply = {
        .call_id = call_id, .code = RANGE_REPLY_INVALID, .reason = reason, .text = text};
    range_client_reply(worker, client, &reply);
}

void range_refuse_busy(struct range_worker *worker, struct range_client *client, uint64_t call_id,
                       uint32_t retry_after_us) {
    struct range_reply reply = {
        .call_id = call_id, .code = RANGE_REPLY_BUSY, .retry_after_us = retry_after_us};
    metric_add(&metric_range_refused_busy_total, 1);
    range_client_reply(worker, client, &reply);
}

void range_refuse(struct range_worker *worker, struct range_client *client, uint64_t call_id,
                  enum range_reply_code code) {
    range_refuse_text(worker, client, call_id, code, SLICE_EMPTY);
}

void range_refuse_not_leader(const struct range_replica *replica, struct range_client *client,
                             uint64_t call_id) {
    struct range_reply reply = {.call_id = call_id,
                                .code = RANGE_REPLY_NOT_LEADER,
                                .leader_node = range_replica_leader_node(replica),
                                .descriptor = &replica->descriptor};
    metric_add(&metric_range_refused_not_leader_total, 1);
    range_client_reply(replica->worker, client, &reply);
}

void range_refuse_stale_epoch(const struct range_replica *replica, struct range_client *client,
                              uint64_t call_id) {
    const struct range_descriptor *sibling = &replica->sibling;
    struct range_reply reply = {.call_id = call_id,
                                .code = RANGE_REPLY_STALE_EPOCH,
                                .descriptor = &replica->descriptor,
                                .sibling = sibling->range_id ? sibling : NULL};
    metric_add(&metric_range_refused_epoch_total, 1);
    range_client_reply(replica->worker, client, &reply);
}

static struct range_pending *take_free(struct range_worker *worker) {
    struct range_pending *pending = worker->clients->free_pendings;
    if (!pending) return (struct range_pending *)memory_alloc(sizeof(struct range_pending));
    worker->clients->free_pendings = (struct range_pending *)pending->link.next;
    worker->clients->free_count--;
    return pending;
}

/* The free list chains over link.next, the first field: see take_free. */
_Static_assert(offsetof(struct range_pending, link) == 0, "the free list casts link to pending");

struct range_pending *range_pending_new(struct range_replica *replica, struct range_client *client,
                                        struct range_item *frame, enum range_pending_state state,
                                        uint64_t call_id, uint64_t deadline_us) {
    struct range_worker *worker = replica->worker;
    struct range_pending *pending = take_free(worker);
    *pending = (struct range_pending){
        .replica = replica, .client = client, .frame = frame, .state = state, .call_id = call_id};
    list_init(&pending->link);
    client->refs++;
    range_item_ref(frame);
    heap_push(&worker->clients->deadlines, &pending->deadline, deadline_us);
    worker->clients->pending_count++;
    return pending;
}

void range_pending_release_frame(struct range_pending *pending) {
    if (!pending->frame) return;
    range_item_unref(pending->frame);
    pending->frame = NULL;
}

/* The frame that it borrows from may have calls for other ranges of the worker that it leaves. */
static void take_own_frame(struct range_pending *pending) {
    if (!pending->frame) return;
    struct range_item *own = range_item_of_call(pending->bytes);
    range_pending_release_frame(pending);
    pending->frame = own;
    pending->bytes = range_item_bytes(own);
}

static size_t wait_bytes(const struct range_pending *pending) {
    return pending->state == RANGE_PENDING_LOCKED_COMMAND ? pending->bytes.len : 0;
}

void range_pending_move(struct range_pending *pending, struct range_worker *to) {
    struct range_worker *from = pending->replica->worker;
    struct range_client *client = range_client_get(to, pending->client->session);
    uint64_t deadline_us = pending->deadline.key;
    range_client_put(from, pending->client);
    pending->client = client;
    heap_remove(&from->clients->deadlines, &pending->deadline);
    heap_push(&to->clients->deadlines, &pending->deadline, deadline_us);
    from->clients->pending_count--;
    to->clients->pending_count++;
    if (pending->state == RANGE_PENDING_WATCH) {
        from->clients->watch_count--;
        to->clients->watch_count++;
    }
    if (pending->lock) {
        from->clients->lock_wait_count--;
        to->clients->lock_wait_count++;
        from->clients->lock_wait_bytes -= wait_bytes(pending);
        to->clients->lock_wait_bytes += wait_bytes(pending);
    }
    take_own_frame(pending);
    pending->first_ask = pending->last_ask = 0; /* the former worker's asks are not for it */
    pending->turn = 0;
}

bool range_pending_begin_wait(struct range_pending *pending, struct slice lock) {
    struct range_worker_clients *waits = pending->replica->worker->clients;
    size_t bytes = wait_bytes(pending);
    if (waits->lock_wait_count >= RANGE_LOCK_WAITS_MAX) return false;
    if (bytes > 0 && waits->lock_wait_bytes + bytes > RANGE_LOCK_WAIT_BYTES_MAX) return false;
    /* A command keeps no more than it is charged for. */
    if (bytes > 0 && range_item_bytes(pending->frame).len > bytes) take_own_frame(pending);
    pending->lock = range_item_of_call(lock);
    waits->lock_wait_count++;
    waits->lock_wait_bytes += bytes;
    return true;
}

uint32_t range_pending_lock_wait_count(const struct range_worker *worker) {
    return worker->clients->lock_wait_count;
}

void range_pending_begin_watch(struct range_pending *pending) {
    pending->replica->worker->clients->watch_count++;
}

void range_pending_end_watch(struct range_pending *pending) {
    pending->replica->worker->clients->watch_count--;
    pending->state = RANGE_PENDING_READ;
}

void range_pending_set_deadline(struct range_pending *pending, uint64_t deadline_us) {
    struct heap *deadlines = &pending->replica->worker->clients->deadlines;
    heap_remove(deadlines, &pending->deadline);
    heap_push(deadlines, &pending->deadline, deadline_us);
}

bool range_pending_near_deadline(const struct range_pending *pending) {
    const struct range_worker *worker = pending->replica->worker;
    return worker->now_us + 2 * (uint64_t)worker->store->config.tick_us > pending->deadline.key;
}

struct txn_lock range_pending_awaited(const struct range_pending *pending) {
    struct txn_lock lock;
    enum status status = txn_lock_decode(range_item_bytes(pending->lock), &lock);
    ASSERT(status == STATUS_OK); /* it was encoded here */
    return lock;
}

void range_pending_end_wait(struct range_pending *pending) {
    pending->replica->worker->clients->lock_wait_count--;
    pending->replica->worker->clients->lock_wait_bytes -= wait_bytes(pending);
    list_remove(&pending->link);
    range_item_unref(pending->lock);
    pending->lock = NULL;
}

void range_pending_reserve(struct range_pending *pending, struct range_reservation *reservation) {
    ASSERT(!pending->replica->commands->reservation);
    pending->replica->commands->reservation = reservation;
    pending->reserves = true;
}

const struct range_reservation *range_pending_reservation(const struct range_replica *replica) {
    return replica->commands->reservation;
}

static void uncount_command(struct range_pending *pending) {
    struct range_replica *replica = pending->replica;
    ASSERT_CMP(replica->commands->pending_count, >, 0);
    ASSERT_CMP(replica->commands->pending_bytes, >=, pending->bytes.len);
    replica->commands->pending_count--;
    replica->commands->pending_bytes -= pending->bytes.len;
    replica->worker->clients->pending_bytes -= pending->bytes.len;
    if (pending->state != RANGE_PENDING_WAITING) return;
    range_overload_withdraw(pending);
    range_in_flight_leave(pending, 0);
    replica->commands->waiting_count--;
    if (replica->commands->waiting_count == 0) list_remove(&replica->commands->in_waiting);
}

void range_pending_free(struct range_pending *pending) {
    struct range_worker *worker = pending->replica->worker;
    if (pending->ended) pending->ended(pending);
    if (pending->state == RANGE_PENDING_WAITING || pending->state == RANGE_PENDING_PROPOSED)
        uncount_command(pending);
    if (pending->state == RANGE_PENDING_WAITING && pending->passes)
        worker->commands->has_lost_passer = true;
    if (pending->state == RANGE_PENDING_WATCH) worker->clients->watch_count--;
    if (pending->lock) range_pending_end_wait(pending);
    if (pending->reserves) {
        memory_free(pending->replica->commands->reservation);
        pending->replica->commands->reservation = NULL;
    }
    if (pending->lock_bytes > 0) {
        uint64_t reserved =
            atomic_fetch_sub(&worker->store->reserved_lock_bytes, pending->lock_bytes);
        ASSERT_CMP(reserved, >=, pending->lock_bytes);
    }
    memory_free(pending->written.many);
    list_remove(&pending->link);
    heap_remove(&worker->clients->deadlines, &pending->deadline);
    range_pending_release_frame(pending);
    range_client_put(worker, pending->client);
    worker->clients->pending_count--;
    if (worker->clients->free_count >= FREE_PENDINGS_MAX) {
        memory_free(pending);
        return;
    }
    pending->link.next = (struct list_node *)(void *)worker->clients->free_pendings;
    worker->clients->free_pendings = pending;
    worker->clients->free_count++;
}

void range_pending_refuse_text(struct range_pending *pending, enum range_reply_code code,
                               struct slice text) {
    if (code == RANGE_REPLY_NOT_LEADER)
        range_refuse_not_leader(pending->replica, pending->client, pending->call_id);
    else if (code == RANGE_REPLY_STALE_EPOCH)
        range_refuse_stale_epoch(pending->replica, pending->client, pending->call_id);
    else
        range_refuse_text(pending->replica->worker, pending->client, pending->call_id, code, text);
    range_pending_free(pending);
}

void range_pending_refuse_invalid(struct range_pending *pending, enum reason reason,
                                  struct slice text) {
    range_refuse_invalid(pending->replica->worker, pending->client, pending->call_id, reason, text);
    range_pending_free(pending);
}

void range_pending_refuse(struct range_pending *pending, enum range_reply_code code) {
    range_pending_refuse_text(pending, code, SLICE_EMPTY);
}

void range_pending_refuse_all(struct list_node *list, enum range_reply_code code) {
    LIST_FOR_EACH_SAFE (node, list)
        range_pending_refuse(range_pending_of(node), code);
}
