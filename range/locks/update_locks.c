/* Locks for update: a queue of claims per key, in the leader's memory alone. The first claim holds
 * the lock. Other claims and other writes wait; reads do not.
 *
 * They spare transactions their conflicts, and safety does not rest on them: the guards of the
 * commit see to that. So they are dropped whenever the leader or the span changes.
 *
 * Threads: the replica's worker.
 *
 * Deadlocks. A transaction that holds locks gives way when the holder that it would wait for is
 * blocked itself and outranks it (cautious waiting, Hsu and Zhang 1992, with ranks). In a cycle all
 * are blocked, so its lowest member gives way. A prewrite has locks elsewhere, and never waits:
 * its router claims the keys for it (range/router/coordinator/write_claims.c).
 *
 * A request waits for RANGE_CLAIM_PATIENCE_US at most, and is then sent again. */
#include "range/locks/internal.h"

#include "base/assert.h"
#include "base/memory.h"
#include "range/inbox/inbox.h"
#include "range/metrics.h"
#include "range/requests/requests.h"
#include "txn/status_probe.h"

struct queue {
    struct bytesmap_node by_key;
    struct list_node claims; /* the holder, then by priority, then as they came */
    uint32_t length, writes; /* all its claims; those for a write */
    uint8_t key[];
};

struct claim {
    struct list_node in_queue, in_replica;
    struct queue *queue;
    struct txn_id id; /* of its attempt */
    int32_t priority;
    uint64_t age, since_us, expires_us;
    bool granted; /* it is the first, and its transaction was told */
    bool blocked, for_write;
    struct slice request_id; /* in `bytes` */
    uint8_t bytes[TXN_REQUEST_ID_BYTES_MAX];
};

/* ---- queues ---- */

static struct txn_id id_of(const struct range_claim *asked) {
    const uint64_t words[2] = {checksum64(asked->request_id), asked->age};
    struct txn_id id;
    memcpy(id.bytes, words, sizeof(id.bytes));
    return id;
}

static struct claim *claim_at(const struct list_node *link) {
    return CONTAINER_OF(link, struct claim, in_queue);
}

static struct claim *holder_of(const struct queue *queue) {
    return claim_at(queue->claims.next);
}

/* If the claims of writes kept writes out, those would claim too, and the queue would never end. */
static bool excludes_writes(const struct claim *holder) {
    return holder->granted && !holder->for_write;
}

static struct queue *find_queue(const struct range_replica *replica, struct slice key) {
    struct bytesmap_node *node = bytesmap_get(&replica->update_locks->queues, key);
    return node ? CONTAINER_OF(node, struct queue, by_key) : NULL;
}

static struct claim *find_claim(const struct queue *queue, const struct txn_id *id) {
    if (!queue) return NULL;
    LIST_FOR_EACH (link, &queue->claims)
        if (txn_id_equal(&claim_at(link)->id, id)) return claim_at(link);
    return NULL;
}

static size_t claim_bytes(struct slice key) {
    return sizeof(struct claim) + sizeof(struct queue) + key.len;
}

static struct queue *add_queue(struct range_replica *replica, struct slice key) {
    struct range_update_locks *locks = replica->update_locks;
    struct queue *queue = memory_zalloc(sizeof(*queue) + key.len);
    memcpy(queue->key, key.data, key.len);
    list_init(&queue->claims);
    bytesmap_put(&locks->queues, &queue->by_key, slice_make(queue->key, key.len));
    if (list_empty(&locks->in_claimed))
        list_push_back(&replica->worker->lock_waits->claimed, &locks->in_claimed);
    return queue;
}

/* Writes get half of it. One without a claim tries again, but a transaction would fail. */
static bool has_room_for(const struct range_store *store, const struct queue *queue,
                         const struct range_claim *asked) {
    size_t bytes_max = asked->for_write ? RANGE_CLAIM_BYTES_MAX / 2 : RANGE_CLAIM_BYTES_MAX;
    if (atomic_load(&store->claim_bytes) >= bytes_max) return false;
    if (!queue) return true;
    if (asked->for_write && queue->writes == RANGE_CLAIMS_PER_KEY_MAX / 2) return false;
    return queue->length < RANGE_CLAIMS_PER_KEY_MAX;
}

/* NULL: there is no room. */
static struct claim *add_claim(struct range_replica *replica, struct slice key,
                               const struct range_claim *asked) {
    struct range_store *store = replica->worker->store;
    struct queue *queue = find_queue(replica, key);
    if (!has_room_for(store, queue, asked)) return NULL;
    if (!queue) queue = add_queue(replica, key);
    struct claim *claim = MEMORY_NEW(struct claim);
    *claim = (struct claim){.queue = queue,
                            .id = id_of(asked),
                            .priority = asked->priority,
                            .age = asked->age,
                            .for_write = asked->for_write,
                            .since_us = replica->worker->now_us,
                            .request_id = {claim->bytes, asked->request_id.len}};
    memcpy(claim->bytes, asked->request_id.data, asked->request_id.len);
    list_init(&claim->in_replica);
    struct list_node *next = &queue->claims;
    while (next->prev != queue->claims.next && claim_at(next->prev)->priority < claim->priority)
        next = next->prev;
    list_insert_before(next, &claim->in_queue);
    queue->length++;
    queue->writes += claim->for_write;
    atomic_fetch_add(&store->claim_bytes, claim_bytes(key));
    metric_add(&metric_range_update_claims, 1);
    return claim;
}

static void remove_claim(struct range_replica *replica, struct claim *claim) {
    struct queue *queue = claim->queue;
    atomic_fetch_sub(&replica->worker->store->claim_bytes, claim_bytes(queue->by_key.key));
    metric_add(&metric_range_update_claims, -1);
    list_remove(&claim->in_queue);
    list_remove(&claim->in_replica);
    queue->writes -= claim->for_write;
    memory_free(claim);
    if (--queue->length > 0) return;
    ASSERT(bytesmap_remove(&replica->update_locks->queues, queue->by_key.key));
    memory_free(queue);
}

/* Finds or makes the claim, and renews it. NULL: there is none. */
static struct claim *touch(struct range_replica *replica, struct slice key,
                           const struct range_claim *asked) {
    const struct txn_id id = id_of(asked);
    struct claim *claim = find_claim(find_queue(replica, key), &id);
    if (!claim && (asked->action == RANGE_CLAIM_ACQUIRE || asked->action == RANGE_CLAIM_RENEW))
        claim = add_claim(replica, key, asked);
    if (!claim) return NULL;
    claim->granted = claim == holder_of(claim->queue);
    claim->expires_us = replica->worker->now_us + RANGE_CLAIM_TTL_US;
    list_remove(&claim->in_replica);
    list_push_back(&replica->update_locks->claims, &claim->in_replica);
    return claim;
}

static void expire(struct range_replica *replica, uint64_t now_us) {
    LIST_FOR_EACH_SAFE (link, &replica->update_locks->claims) {
        struct claim *claim = CONTAINER_OF(link, struct claim, in_replica);
        if (claim->expires_us > now_us) return;
        remove_claim(replica, claim);
    }
}

/* ---- waiting ---- */

/* Of a claim the keys before `position` are held, and `next` is said of that one. */
static void answer(struct range_pending *pending, enum range_claim_answer next) {
    struct range_row rows[RANGE_CLAIM_KEYS_MAX];
    const struct range_reply reply = {.call_id = pending->call_id,
                                      .kind = RANGE_GET,
                                      .row_count = (uint32_t)pending->index,
                                      .rows = rows};
    for (uint32_t i = 0; i < reply.row_count; i++)
        rows[i] = (struct range_row){.version = i < pending->position ? RANGE_CLAIM_HELD
                                                                      : RANGE_CLAIM_WAITING};
    if (pending->position < reply.row_count) rows[pending->position].version = next;
    range_client_reply(pending->replica->worker, pending->client, &reply);
    range_pending_free(pending);
}

static void send_back(struct range_pending *pending) {
    if (pending->state == RANGE_PENDING_CLAIM) {
        answer(pending, RANGE_CLAIM_WAITING);
        return;
    }
    metric_add(&metric_range_refused_locked_total, 1);
    range_pending_refuse_text(pending, RANGE_REPLY_LOCKED, range_item_bytes(pending->lock));
}

/* Writes stand before claims, so they pass between one holder and the next. */
static void wait(struct range_pending *pending, const struct claim *holder, bool may_wait) {
    struct list_node *waiting = &pending->replica->update_locks->waiting;
    const struct txn_lock lock = {.key = holder->queue->by_key.key,
                                  .kind = TXN_LOCK_READ,
                                  .id = holder->id,
                                  .anchor = holder->request_id,
                                  .part = holder->request_id};
    struct buf detail = {0};
    txn_lock_encode(&detail, &lock);
    bool has_room = range_pending_begin_wait(pending, slice_from_buf(&detail));
    buf_done(&detail);
    if (!has_room) {
        range_pending_refuse(pending, RANGE_REPLY_BUSY);
        return;
    }
    if (pending->state == RANGE_PENDING_CLAIM)
        list_push_back(waiting, &pending->link);
    else
        list_push_front(waiting, &pending->link);
    if (may_wait)
        metric_add(&metric_range_lock_waits_total, 1);
    else
        send_back(pending);
}

static void write_again(struct range_pending *pending) {
    struct arena arena = {0};
    struct txn_command command;
    enum status status = txn_command_decode(pending->bytes, &arena, &command);
    ASSERT(status == STATUS_OK); /* it was decoded when it was admitted */
    range_pending_end_wait(pending);
    range_update_locks_write(pending, &command);
    arena_done(&arena);
}

static void wake(struct range_replica *replica) {
    LIST_FOR_EACH_SAFE (link, &replica->update_locks->waiting) {
        struct range_pending *pending = range_pending_of(link);
        const struct queue *queue = find_queue(replica, range_pending_awaited(pending).key);
        struct claim *holder = queue ? holder_of(queue) : NULL;
        bool claims = pending->state == RANGE_PENDING_CLAIM;
        if (!claims && !(holder && excludes_writes(holder))) {
            write_again(pending);
        } else if (claims && holder &&
                   slice_equal(pending->bytes, slice_make(&holder->id, sizeof(holder->id)))) {
            holder->granted = true;
            answer(pending, RANGE_CLAIM_HELD);
        } else if (replica->worker->now_us >= pending->admitted_us + RANGE_CLAIM_PATIENCE_US ||
                   (!claims && range_pending_near_deadline(pending))) {
            send_back(pending);
        }
    }
}

/* ---- claims ---- */

static bool outranks(const struct claim *claim, const struct claim *other) {
    if (claim->priority != other->priority) return claim->priority > other->priority;
    if (claim->age != other->age) return claim->age < other->age;
    return memcmp(&claim->id, &other->id, sizeof(claim->id)) < 0;
}

static void wait_or_give_way(struct range_pending *pending, const struct claim *claim,
                             bool holds_others) {
    const struct claim *holder = holder_of(claim->queue);
    if (holds_others && holder->blocked && outranks(holder, claim)) {
        metric_add(&metric_range_update_deadlocks_total, 1);
        answer(pending, RANGE_CLAIM_DEADLOCK);
        return;
    }
    range_pending_release_frame(pending);
    pending->frame = range_item_of_call(slice_make(&claim->id, sizeof(claim->id)));
    pending->bytes = range_item_bytes(pending->frame);
    pending->admitted_us = pending->replica->worker->now_us;
    pending->since_us =
        claim->since_us < pending->admitted_us ? claim->since_us : pending->admitted_us;
    wait(pending, holder, true);
}

static void acquire(struct range_pending *pending, const struct range_request *request) {
    for (; pending->position < request->key_count; pending->position++) {
        const struct claim *claim =
            touch(pending->replica, request->keys[pending->position], request->claim);
        if (claim && claim->granted) continue;
        if (claim)
            wait_or_give_way(pending, claim, request->claim->holds_others);
        else
            range_pending_refuse(pending, RANGE_REPLY_BUSY);
        return;
    }
    answer(pending, RANGE_CLAIM_HELD);
}

void range_update_locks_claim(struct range_pending *pending, const struct range_request *request) {
    struct range_replica *replica = pending->replica;
    enum range_claim_action action = request->claim->action;
    pending->index = request->key_count;
    if (action == RANGE_CLAIM_ACQUIRE) {
        acquire(pending, request);
        return;
    }
    for (uint32_t i = 0; i < request->key_count; i++) {
        struct claim *claim = touch(replica, request->keys[i], request->claim);
        if (!claim || action == RANGE_CLAIM_RENEW) continue;
        claim->blocked = action == RANGE_CLAIM_BLOCKED;
        if (action == RANGE_CLAIM_RELEASE) remove_claim(replica, claim);
    }
    answer(pending, RANGE_CLAIM_WAITING);
    if (action == RANGE_CLAIM_RELEASE) wake(replica);
}

/* ---- writes ---- */

/* Anywhere in the queue: who has lost its lock with a leader must get to hear of its conflict. */
static bool has_claim(const struct queue *queue, const struct txn_command *command) {
    struct slice request_id = command->part ? command->part->anchor : command->request_id;
    LIST_FOR_EACH (link, &queue->claims)
        if (slice_equal(claim_at(link)->request_id, request_id)) return true;
    return false;
}

static const struct claim *find_obstacle(const struct range_replica *replica,
                                         const struct txn_command *command) {
    if (txn_is_status_probe(command)) return NULL;
    for (uint32_t i = 0; i < command->op_count; i++) {
        const struct queue *queue = find_queue(replica, command->ops[i].key);
        if (queue && excludes_writes(holder_of(queue)) && !has_claim(queue, command))
            return holder_of(queue);
    }
    return NULL;
}

void range_update_locks_write(struct range_pending *pending, const struct txn_command *command) {
    const struct claim *holder = find_obstacle(pending->replica, command);
    pending->state = holder ? RANGE_PENDING_LOCKED_COMMAND : RANGE_PENDING_WAITING;
    pending->since_us = pending->replica->worker->now_us;
    if (!holder)
        range_propose_enqueue(pending);
    else
        wait(pending, holder, !command->part && !range_pending_near_deadline(pending));
}

/* ---- with time, and with the life of the replica ---- */

void range_update_locks_tick(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->lock_waits->claimed) {
        struct range_replica *replica = RANGE_REPLICA_OF(node, range_update_locks, in_claimed);
        struct range_update_locks *locks = replica->update_locks;
        expire(replica, worker->now_us);
        wake(replica);
        if (list_empty(&locks->claims) && list_empty(&locks->waiting)) list_remove(node);
    }
}

void range_update_locks_attach(struct range_replica *replica) {
    list_init(&replica->update_locks->claims);
    list_init(&replica->update_locks->waiting);
    list_init(&replica->update_locks->in_claimed);
}

void range_update_locks_drop(struct range_replica *replica, enum range_reply_code code) {
    struct range_update_locks *locks = replica->update_locks;
    range_pending_refuse_all(&locks->waiting, code);
    expire(replica, UINT64_MAX);
    bytesmap_done(&locks->queues);
    list_remove(&locks->in_claimed);
}
