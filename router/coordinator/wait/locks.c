/* Writes that have met the lock of a transaction (wait.h). Their queue waits at the key's leader in
 * their place, outside the log and in nobody's way. Each time that the leader sends it back, it has
 * the holder recovered, unless that is alive. From the first time on, the lock *lasts*. */
#include "base/numbers.h"
#include "range/limits.h"
#include "router/coordinator/internal.h"
#include "router/coordinator/wait/queue.h"
#include "txn/locks/fence.h"

/* Long enough for a dead holder to be recovered. */
#define GRACE_US (UINT64_C(2000) * TXN_LOCK_TTL_MS)
#define GRACE_DOUBLINGS_MAX 8U
#define FENCES_MET_MAX 8U
/* A leader that has no room for waiters answers at once. */
#define ASK_EVERY_US (RANGE_LOCK_PATIENCE_US / 2)

/* Only the answer to its request frees it. */
struct lock_queue {
    struct wait_queue queue;
    struct bytesmap_node by_key; /* in `lasting`, if it `is_listed` */
    struct txn_lock lock;        /* its key, id and anchor; once it lasts, its kind too */
    uint64_t id, met_us, ask_us; /* when a write first met the lock; when it may ask again */
    bool lasts, is_listed;
};

static void on_answer(void *ctx, const struct router_reply *reply);

static void ask(struct lock_queue *waiting) {
    struct router *router = waiting->queue.coordinator->router;
    const struct txn_lock *lock = &waiting->lock;
    struct range_claim claim = {.action = RANGE_CLAIM_AWAIT,
                                .for_write = true,
                                .age = waiting->id,
                                .request_id = slice_make(lock->id.bytes, sizeof(lock->id.bytes))};
    const struct router_request request = {
        .op = ROUTER_GET, .claim = &claim, .key_count = 1, .keys = &lock->key};
    const uint64_t pause_us = waiting->ask_us - min_u64(waiting->ask_us, router->now_us);
    struct arena arena = {0};
    wait_queue_describe(&waiting->queue, &arena, &claim);
    waiting->ask_us = router->now_us + pause_us + ASK_EVERY_US;
    waiting->queue.is_asking = true;
    router_call_start(router, &request, CALL_STEP, pause_us, on_answer, waiting);
    arena_done(&arena);
}

static bool is_shared(const struct txn_lock *lock) {
    return lock->kind != TXN_LOCK_PUT && lock->kind != TXN_LOCK_DELETE &&
           lock->kind != TXN_LOCK_CLEAR;
}

static bool passes_fences(const struct router_call *call) {
    return call->age < txn_age(TXN_PRIORITY_NORMAL, 0);
}

/* Whether the write cannot be done while the lock is there. An escrow add that is near its bound,
 * or a prewrite that has made way for a waiting write, may get its turn sooner. */
static bool excludes(const struct txn_lock *lock, const struct router_call *call,
                     const struct txn_command *command) {
    const bool adds = lock->kind == TXN_LOCK_ESCROW || lock->kind == TXN_LOCK_ADDED;
    if (txn_id_is_fence(&lock->id) && passes_fences(call)) return false;
    for (uint32_t i = 0; i < command->op_count; i++)
        if (txn_op_writes(&command->ops[i], lock->key) && !(adds && command->ops[i].escrow))
            return true;
    for (uint32_t i = 0; (adds || !is_shared(lock)) && i < command->guard_count; i++) {
        const struct txn_guard *guard = &command->guards[i];
        const int order = slice_compare(guard->key, lock->key);
        if (order == 0 || (order < 0 && slice_compare(lock->key, guard->end) < 0)) return true;
    }
    return false;
}

/* For each write behind a lock that lasts. Invariant 4. */
static void settle_in(struct coordinator_client *client, const struct txn_lock *lock) {
    const struct txn_command *command = router_write_command(client->call);
    const bool is_fenced = txn_id_is_fence(&lock->id) && !passes_fences(client->call);
    if (!is_fenced && !excludes(lock, client->call, command))
        wait_place_doubt(&client->wait.for_lock);
    const struct wait_queue *turns = client->wait.for_key.queue;
    if (turns && !slice_equal(turns->by_name.key, lock->key)) coordinator_key_leave(client);
    coordinator_claims_leave(client);
    coordinator_retry_leave(client);
    coordinator_wait_look_again(client);
}

static void note_lasting(struct lock_queue *waiting) {
    struct bytesmap *lasting = &waiting->queue.coordinator->wait_queues.lasting;
    if (!bytesmap_get(lasting, waiting->lock.key)) {
        bytesmap_put(lasting, &waiting->by_key, waiting->lock.key);
        waiting->is_listed = true;
    }
    if (waiting->lasts) return;
    waiting->lasts = true;
    LIST_FOR_EACH (link, &waiting->queue.blocked)
        settle_in(wait_place_of(link)->client, &waiting->lock);
}

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct lock_queue *waiting = ctx;
    struct router_coordinator *coordinator = waiting->queue.coordinator;
    struct txn_lock lock;
    waiting->queue.is_asking = false;
    const bool is_locked = reply->code == ROUTER_OK && reply->outcome &&
                           txn_lock_decode(reply->outcome->detail, &lock) == STATUS_OK;
    if (is_locked) coordinator->wait_queues.recover(coordinator, &lock);
    if (is_locked && waiting->queue.blocked_count > 0) {
        const struct slice detail = reply->outcome->detail;
        waiting->lock.kind = (enum txn_lock_kind)detail.data[detail.len - 1];
        note_lasting(waiting);
        ask(waiting);
        return;
    }
    if (waiting->is_listed)
        ASSERT(bytesmap_remove(&coordinator->wait_queues.lasting, waiting->lock.key));
    /* The leader keeps the next fence out for a moment only (range/locks/fenced_writes.c). */
    if (reply->code == ROUTER_OK && txn_id_is_fence(&waiting->lock.id))
        wait_queue_hurry_all(&waiting->queue);
    wait_queue_done(&waiting->queue);
    memory_free(waiting);
}

/* A fence may stand for minutes before any number of keys. So all writes that wait for it share a
 * queue, which asks at the first one's key. */
static struct buf name_of(const struct txn_lock *lock) {
    struct buf name = buf_from_slice(slice_make(lock->id.bytes, sizeof(lock->id.bytes)));
    if (!txn_id_is_fence(&lock->id)) buf_append(&name, lock->key);
    return name;
}

static struct lock_queue *find_queue(const struct router_coordinator *coordinator,
                                     const struct txn_lock *lock) {
    struct buf name = name_of(lock);
    struct bytesmap_node *node =
        bytesmap_get(&coordinator->wait_queues.for_locks, slice_from_buf(&name));
    buf_done(&name);
    return node ? CONTAINER_OF(node, struct lock_queue, queue.by_name) : NULL;
}

static struct lock_queue *queue_new(struct router_coordinator *coordinator,
                                    const struct txn_lock *lock) {
    struct lock_queue *waiting = MEMORY_NEW(struct lock_queue);
    struct buf name = name_of(lock);
    wait_queue_init(&waiting->queue, coordinator, &coordinator->wait_queues.for_locks,
                    slice_from_buf(&name));
    buf_done(&name);
    waiting->lock = (struct txn_lock){.key = arena_copy(&waiting->queue.arena, lock->key),
                                      .id = lock->id,
                                      .anchor = arena_copy(&waiting->queue.arena, lock->anchor)};
    waiting->id = prng_next(&coordinator->router->prng);
    waiting->met_us = coordinator->router->now_us;
    return waiting;
}

/* ---- writes ---- */

/* A write of several ranges needs all of them free at once, and fences might take them in turns for
 * ever. So in the end it gets a high priority, which passes them. It takes no batch along. */
static void count_fence(struct coordinator_client *client, const struct txn_lock *fence) {
    struct coordinator_wait *wait = &client->wait;
    if (txn_id_equal(&wait->last_fence, &fence->id)) return;
    wait->last_fence = fence->id;
    if (++wait->fences_met != FENCES_MET_MAX) return;
    client->call->age = txn_age(TXN_PRIORITY_HIGH, client->call->age);
    client->member.unbatched = true;
    client->member.cause = ROUTER_UNBATCHED_CONTENTION;
}

void coordinator_lock_join(struct coordinator_client *client, const struct txn_lock *lock) {
    if (txn_id_is_fence(&lock->id)) count_fence(client, lock);
    if (client->wait.for_lock.queue) return;
    struct lock_queue *known = find_queue(client->coordinator, lock);
    struct lock_queue *waiting = known ? known : queue_new(client->coordinator, lock);
    coordinator_note_holder(client->call, lock);
    wait_place_take(&client->wait.for_lock, &waiting->queue, client);
    if (waiting->lasts) settle_in(client, &waiting->lock);
    if (!known) ask(waiting);
}

/* A place at the leader is what gets a write past rivals that follow each other, and a prewrite
 * that gives it up must roll back. So a write stays for longer each time. Holders that are merely
 * slow then cost it a few attempts, and cannot starve it. */
static uint64_t grace_us(const struct coordinator_client *client, bool is_prewrite) {
    const uint32_t step = client->wait.places_given_up + is_prewrite;
    return step == 0 ? 0 : GRACE_US << min_u64(step - 1, GRACE_DOUBLINGS_MAX);
}

bool coordinator_lock_has_outlasted(const struct coordinator_client *client,
                                    const struct txn_lock *lock, struct wait_stay *stay,
                                    bool is_prewrite) {
    const uint64_t now_us = client->call->router->now_us;
    if (client->large.cut_count > 0) return false;
    if (!txn_id_equal(&stay->holder, &lock->id)) *stay = (struct wait_stay){lock->id, now_us};
    const struct lock_queue *known = find_queue(client->coordinator, lock);
    if (known) stay->since_us = min_u64(stay->since_us, known->met_us);
    return now_us >= stay->since_us + grace_us(client, is_prewrite);
}

void coordinator_lock_give_up_place(struct coordinator_client *client,
                                    const struct txn_lock *lock) {
    if (!client->wait.for_lock.queue) client->wait.places_given_up++;
    coordinator_lock_join(client, lock);
}

void coordinator_lock_join_lasting(struct coordinator_client *client, struct slice key) {
    const struct bytesmap *lasting = &client->coordinator->wait_queues.lasting;
    if (lasting->count == 0) return;
    const bool is_suspect = bytesmap_get(lasting, key) != NULL;
    const struct txn_command *command = router_write_command(client->call);
    for (uint32_t i = 0; i < command->op_count + command->guard_count; i++) {
        struct bytesmap_node *node = bytesmap_get(lasting, coordinator_key_at(command, i));
        if (!node) continue;
        const struct txn_lock *lock = &CONTAINER_OF(node, struct lock_queue, by_key)->lock;
        if (excludes(lock, client->call, command)) coordinator_lock_join(client, lock);
    }
    if (!is_suspect || client->wait.for_lock.queue) return;
    client->member.skips_batch = true; /* only an unbatched write hears whose lock it meets */
    client->member.cause = ROUTER_UNBATCHED_CONTENTION;
}

void coordinator_lock_leave(struct coordinator_client *client) {
    wait_place_leave(&client->wait.for_lock);
}

bool coordinator_lock_lasts(const struct coordinator_client *client) {
    const struct wait_queue *queue = client->wait.for_lock.queue;
    return queue && CONTAINER_OF(queue, struct lock_queue, queue)->lasts;
}
