/* Locks for update: a queue of claims per key (txn/locks/wait_queue.h), in the leader's memory
 * alone. The first claim holds the lock. Other claims and other writes wait; reads do not.
 *
 * The claims of intervals have one queue, and other rules for whose turn it is
 * (interval_claims.c). All else here holds for them too.
 *
 * They spare transactions their conflicts, and safety does not rest on them: the guards of the
 * commit see to that. So they are dropped whenever the leader or the span changes.
 *
 * Threads: the replica's worker.
 *
 * Deadlocks. A transaction that holds locks gives way when the holder that it would wait for is
 * blocked itself and outranks it (cautious waiting, Hsu and Zhang 1992, with ranks). In a cycle all
 * are blocked, so its lowest member gives way. A prewrite has locks elsewhere, and never waits:
 * its router claims the keys for it (router/coordinator/wait/wait.h).
 *
 * A waiter is answered as soon as its turn comes. After RANGE_CLAIM_PATIENCE_US it is sent back and
 * asks again, which is how deadlocks are found. One that holds nothing is in none, and stays
 * longer. */
#include "range/locks/claims.h"

#include "base/assert.h"
#include "base/memory.h"
#include "range/inbox/inbox.h"
#include "range/metrics.h"
#include "range/protocol/claim_id.h"
#include "range/requests/requests.h"
#include "range/stats/stats.h"
#include "txn/locks/fence.h"
#include "txn/status_probe.h"

/* Well below the time after which a router takes a leader for silent. */
#define LONG_PATIENCE_US (4 * (uint64_t)RANGE_CLAIM_PATIENCE_US)

/* A waiting claim of an interval has met a lock of this age, whose `key` and `part` are the bounds
 * of the claim itself. That lock never leaves the leader. */
#define AGE_OF_INTERVALS 1U

/* ---- queues ---- */

static struct txn_id id_of(const struct range_claim *asked) {
    const struct range_claim_id own = range_claim_id_of(asked);
    struct txn_id id;
    memcpy(id.bytes, own.words, sizeof(id.bytes));
    return id;
}

static struct claim *holder_of(const struct txn_wait_queue *queue) {
    return CONTAINER_OF(txn_wait_holder(queue), struct claim, waiter);
}

/* If the claims of writes kept writes out, those would claim too, and the queue would never end. */
static bool excludes_writes(const struct claim *holder) {
    return holder->granted && !holder->for_write;
}

static struct claim *find_claim(const struct txn_wait_queue *queue, const struct txn_id *id) {
    if (!queue) return NULL;
    LIST_FOR_EACH (link, &queue->waiters)
        if (txn_id_equal(&claim_at(link)->id, id)) return claim_at(link);
    return NULL;
}

static struct slice key_of(const struct claim *claim) {
    return claim_is_of_interval(claim) ? claim->start : claim->waiter.queue->by_key.key;
}

static struct txn_wait_table *table_of(const struct range_replica *replica, struct slice end) {
    return end.len > 0 ? &replica->lock_waits->intervals : &replica->lock_waits->claims;
}

static struct slice queue_key_of(struct slice key, struct slice end) {
    return end.len > 0 ? RANGE_INTERVAL_QUEUE_KEY : key;
}

/* Empty `end`: that of the key alone. */
static struct claim *find_own(const struct range_replica *replica, const struct txn_id *id,
                              struct slice key, struct slice end) {
    if (end.len > 0) return range_interval_claims_find(replica, id, key, end);
    return find_claim(txn_wait_find(&replica->lock_waits->claims, key), id);
}

/* NULL: it is the claim's turn. */
static const struct claim *obstacle_of(const struct range_replica *replica,
                                       const struct claim *claim) {
    if (claim->granted) return NULL;
    if (claim_is_of_interval(claim))
        return range_interval_claims_obstacle(claim, replica->worker->now_us);
    return txn_waiter_holds(&claim->waiter) ? NULL : holder_of(claim->waiter.queue);
}

static size_t claim_bytes(const struct claim *claim) {
    return sizeof(*claim) + TXN_REQUEST_ID_BYTES_MAX + claim->client.len +
           sizeof(struct txn_wait_queue) + key_of(claim).len + claim->end.len;
}

/* Writes get half of it. One without a claim tries again, but a transaction would fail. */
static bool has_room_for(const struct range_store *store, const struct txn_wait_queue *queue,
                         const struct range_claim *asked) {
    size_t bytes_max = asked->for_write ? RANGE_CLAIM_BYTES_MAX / 2 : RANGE_CLAIM_BYTES_MAX;
    if (atomic_load(&store->claim_bytes) >= bytes_max) return false;
    if (!queue || queue->length < RANGE_CLAIMS_PER_KEY_MAX / 2) return true;
    uint32_t writes = asked->for_write;
    LIST_FOR_EACH (link, &queue->waiters)
        writes += claim_at(link)->for_write;
    return queue->length < RANGE_CLAIMS_PER_KEY_MAX && writes <= RANGE_CLAIMS_PER_KEY_MAX / 2;
}

static struct slice keep(uint8_t **next, struct slice bytes) {
    const struct slice kept = slice_make(*next, bytes.len);
    if (bytes.len > 0) memcpy(*next, bytes.data, bytes.len);
    *next += bytes.len;
    return kept;
}

static struct claim *add_claim(struct range_replica *replica, struct slice key,
                               const struct range_request *request) {
    const struct range_claim *asked = request->claim;
    const struct slice start = asked->end.len > 0 ? key : SLICE_EMPTY;
    struct range_replica_lock_waits *waits = replica->lock_waits;
    struct range_worker *worker = replica->worker;
    struct claim *claim = memory_alloc(sizeof(*claim) + asked->request_id.len +
                                       request->client.len + start.len + asked->end.len);
    uint8_t *next = claim->bytes;
    *claim = (struct claim){.id = id_of(asked),
                            .age = asked->age,
                            .for_write = asked->for_write,
                            .since_us = worker->now_us};
    claim->request_id = keep(&next, asked->request_id);
    claim->client = keep(&next, request->client);
    claim->start = keep(&next, start);
    claim->end = keep(&next, asked->end);
    list_init(&claim->in_expiring);
    txn_wait_join(table_of(replica, claim->end), &claim->waiter, queue_key_of(key, claim->end),
                  (uint64_t)((int64_t)INT32_MAX - asked->priority));
    if (list_empty(&waits->behind_claims.in_worker))
        list_push_back(&worker->lock_waits->behind_claims, &waits->behind_claims.in_worker);
    atomic_fetch_add(&worker->store->claim_bytes, claim_bytes(claim));
    metric_add(&metric_range_update_claims, 1);
    return claim;
}

static void remove_claim(struct range_replica *replica, struct claim *claim) {
    atomic_fetch_sub(&replica->worker->store->claim_bytes, claim_bytes(claim));
    range_contention_forget_claim(replica, key_of(claim), &claim->id);
    metric_add(&metric_range_update_claims, -1);
    /* wake() finds the next holder, after the writes that pass before it. */
    (void)txn_wait_leave(table_of(replica, claim->end), &claim->waiter);
    list_remove(&claim->in_expiring);
    memory_free(claim);
}

static void grant(const struct range_replica *replica, struct claim *claim) {
    if (!claim->granted) claim->granted_us = replica->worker->now_us;
    claim->granted = true;
}

/* Finds or makes the claim, and renews it. NULL: there is none, or no room for it. */
static struct claim *touch(struct range_replica *replica, struct slice key,
                           const struct range_request *request) {
    const struct range_claim *asked = request->claim;
    const struct txn_id id = id_of(asked);
    const struct txn_wait_queue *queue =
        txn_wait_find(table_of(replica, asked->end), queue_key_of(key, asked->end));
    struct claim *claim = find_own(replica, &id, key, asked->end);
    bool adds = asked->action == RANGE_CLAIM_ACQUIRE || asked->action == RANGE_CLAIM_RENEW;
    if (!claim && adds && has_room_for(replica->worker->store, queue, asked))
        claim = add_claim(replica, key, request);
    if (!claim) return NULL;
    if (asked->action == RANGE_CLAIM_ACQUIRE) {
        claim->holds_others = asked->holds_others;
        claim->is_turn = asked->is_turn;
    }
    const bool has_gone_on = claim_is_of_interval(claim) && asked->action == RANGE_CLAIM_RENEW;
    if (has_gone_on || !obstacle_of(replica, claim)) grant(replica, claim);
    claim->expires_us = replica->worker->now_us + RANGE_CLAIM_TTL_US;
    list_remove(&claim->in_expiring);
    list_push_back(&replica->lock_waits->expiring, &claim->in_expiring);
    return claim;
}

static void expire(struct range_replica *replica, uint64_t now_us) {
    LIST_FOR_EACH_SAFE (link, &replica->lock_waits->expiring) {
        struct claim *claim = CONTAINER_OF(link, struct claim, in_expiring);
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
    range_stalls_note_lock(pending->replica, range_item_bytes(pending->lock), STALL_UPDATE_LOCK);
    range_contention_note(pending);
    if (pending->state == RANGE_PENDING_CLAIM) {
        answer(pending, RANGE_CLAIM_WAITING);
        return;
    }
    metric_add(&metric_range_refused_locked_total, 1);
    range_pending_refuse_text(pending, RANGE_REPLY_LOCKED, range_item_bytes(pending->lock));
}

static struct txn_lock lock_of(const struct claim *holder) {
    return (struct txn_lock){.key = key_of(holder),
                             .kind = TXN_LOCK_READ,
                             .id = holder->id,
                             .anchor = holder->request_id,
                             .part = holder->request_id};
}

/* Writes stand before claims, so they pass between one holder and the next. */
static void wait(struct range_pending *pending, struct txn_lock lock, bool may_wait) {
    struct list_node *waiting = &pending->replica->lock_waits->behind_claims.requests;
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

static uint64_t patience_us(const struct range_pending *pending) {
    bool has_time = pending->deadline.key > pending->admitted_us + 2 * LONG_PATIENCE_US;
    bool is_patient = pending->holds_nothing && pending->sleepers == 0;
    return is_patient && has_time ? LONG_PATIENCE_US : RANGE_CLAIM_PATIENCE_US;
}

/* The claim with the id `waiter` that has met this lock. NULL: it is gone. */
static struct claim *find_waiter(const struct range_replica *replica, const struct txn_lock *met,
                                 struct slice waiter) {
    struct txn_id id;
    ASSERT_CMP(waiter.len, ==, sizeof(id.bytes));
    memcpy(id.bytes, waiter.data, waiter.len);
    return find_own(replica, &id, met->key, met->age == AGE_OF_INTERVALS ? met->part : SLICE_EMPTY);
}

/* The claim of a waiting request, if its turn has come. */
static struct claim *find_turn(const struct range_pending *pending, const struct txn_lock *met) {
    const struct range_replica *replica = pending->replica;
    if (met->age == AGE_OF_INTERVALS) {
        struct claim *claim = find_waiter(replica, met, pending->bytes);
        return claim && !obstacle_of(replica, claim) ? claim : NULL;
    }
    const struct txn_wait_queue *queue = txn_wait_find(&replica->lock_waits->claims, met->key);
    struct claim *holder = queue ? holder_of(queue) : NULL;
    return holder && slice_equal(pending->bytes, slice_make(&holder->id, sizeof(holder->id)))
               ? holder
               : NULL;
}

static bool keeps_writes_out(const struct range_replica *replica, struct slice key) {
    const struct txn_wait_queue *queue = txn_wait_find(&replica->lock_waits->claims, key);
    return queue && excludes_writes(holder_of(queue));
}

static void end_long_turn(struct range_replica *replica, struct slice key) {
    const struct txn_wait_queue *queue = txn_wait_find(&replica->lock_waits->claims, key);
    struct claim *holder = queue ? holder_of(queue) : NULL;
    if (!holder || !holder->is_turn || !holder->granted ||
        replica->worker->now_us < holder->granted_us + RANGE_CLAIM_TURN_US)
        return;
    metric_add(&metric_range_turns_lost_total, 1);
    remove_claim(replica, holder);
}

static void wake(struct range_replica *replica) {
    LIST_FOR_EACH_SAFE (link, &replica->lock_waits->behind_claims.requests) {
        struct range_pending *pending = range_pending_of(link);
        const struct txn_lock met = range_pending_awaited(pending);
        bool claims = pending->state == RANGE_PENDING_CLAIM;
        if (met.age != AGE_OF_INTERVALS) end_long_turn(replica, met.key);
        struct claim *next = claims ? find_turn(pending, &met) : NULL;
        if (!claims && !keeps_writes_out(replica, met.key)) {
            write_again(pending);
        } else if (next) {
            grant(replica, next);
            answer(pending, RANGE_CLAIM_HELD);
        } else if (replica->worker->now_us >= pending->admitted_us + patience_us(pending) ||
                   (!claims && range_pending_near_deadline(pending))) {
            send_back(pending);
        }
    }
}

/* ---- claims ---- */

static void wait_or_give_way(struct range_pending *pending, const struct claim *claim,
                             bool holds_others) {
    const struct claim *holder = obstacle_of(pending->replica, claim);
    struct txn_lock met = lock_of(holder);
    if (holds_others && holder->blocked && claim_outranks(holder, claim)) {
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
    pending->holds_nothing =
        !holds_others && pending->position == 0 && (!claim->for_write || pending->sleepers > 0);
    if (claim_is_of_interval(claim)) {
        met.age = AGE_OF_INTERVALS;
        met.key = claim->start;
        met.part = claim->end;
    }
    wait(pending, met, true);
}

static void acquire(struct range_pending *pending, const struct range_request *request) {
    for (; pending->position < request->key_count; pending->position++) {
        const struct claim *claim =
            touch(pending->replica, request->keys[pending->position], request);
        if (claim && claim->granted) continue;
        if (claim && request->claim->only_tries)
            answer(pending, RANGE_CLAIM_WAITING);
        else if (claim)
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
    pending->sleepers = request->claim->sleepers;
    if (action == RANGE_CLAIM_ACQUIRE) {
        acquire(pending, request);
        return;
    }
    for (uint32_t i = 0; i < request->key_count; i++) {
        struct claim *claim = touch(replica, request->keys[i], request);
        if (!claim || action == RANGE_CLAIM_RENEW) continue;
        claim->blocked = action == RANGE_CLAIM_BLOCKED;
        if (action == RANGE_CLAIM_RELEASE) remove_claim(replica, claim);
    }
    answer(pending, RANGE_CLAIM_WAITING);
    if (action == RANGE_CLAIM_RELEASE) wake(replica);
}

/* ---- writes ---- */

/* Anywhere in the queue: who has lost its lock with a leader must get to hear of its conflict. */
static bool has_claim(const struct txn_wait_queue *queue, const struct txn_command *command) {
    struct slice request_id = command->part ? command->part->anchor : command->request_id;
    LIST_FOR_EACH (link, &queue->waiters)
        if (slice_equal(claim_at(link)->request_id, request_id)) return true;
    return false;
}

/* It overlooks the claims of `passed`, which may be NULL. */
static const struct claim *find_obstacle(const struct range_replica *replica,
                                         const struct txn_command *command,
                                         const struct txn_id *passed) {
    if (txn_is_status_probe(command)) return NULL;
    /* The holder's commit may be waiting at the fence of this write. A gateway's is short-lived. */
    if (txn_command_holds_interval(command)) return NULL;
    if (command->short_lived && txn_command_passes_fences(command)) return NULL;
    for (uint32_t i = 0; i < command->op_count; i++) {
        if (command->ops[i].kind == TXN_OP_CLEAR) continue;
        const struct txn_wait_queue *queue =
            txn_wait_find(&replica->lock_waits->claims, command->ops[i].key);
        if (queue && excludes_writes(holder_of(queue)) && !has_claim(queue, command) &&
            !(passed && txn_id_equal(passed, &holder_of(queue)->id)))
            return holder_of(queue);
    }
    return NULL;
}

uint64_t range_update_locks_held_since_us(const struct range_replica *replica, struct slice key) {
    const struct txn_wait_queue *queue = txn_wait_find(&replica->lock_waits->claims, key);
    const struct claim *holder = queue ? holder_of(queue) : NULL;
    return holder && excludes_writes(holder) && !holder->is_turn ? holder->granted_us : UINT64_MAX;
}

void range_update_locks_write(struct range_pending *pending, const struct txn_command *command) {
    const struct claim *holder = find_obstacle(pending->replica, command, NULL);
    pending->state = holder ? RANGE_PENDING_LOCKED_COMMAND : RANGE_PENDING_WAITING;
    pending->since_us = pending->replica->worker->now_us;
    pending->has_claims = holder && (command->part || command->op_count > 1);
    if (!holder)
        range_propose_enqueue(pending);
    else
        wait(pending, lock_of(holder), !command->part && !range_pending_near_deadline(pending));
}

static bool writes_key(const struct txn_command *command, struct slice key) {
    for (uint32_t i = 0; i < command->op_count; i++)
        if (slice_equal(command->ops[i].key, key)) return true;
    return false;
}

static bool waits_only_for(const struct range_pending *pending, const struct txn_id *holder) {
    struct txn_command command;
    enum status status =
        txn_command_decode(pending->bytes, &pending->replica->worker->arena, &command);
    ASSERT(status == STATUS_OK); /* it was decoded when it was admitted */
    return !find_obstacle(pending->replica, &command, holder);
}

static bool has_one_key(const struct txn_command *commit) {
    if (commit->op_count != 1) return false;
    for (uint32_t i = txn_command_is_attempt(commit); i < commit->guard_count; i++)
        if (commit->guards[i].end.len > 0 || !slice_equal(commit->guards[i].key, commit->ops->key))
            return false;
    return true;
}

/* A commit that waited for a lock on another key would be overtaken. */
static bool may_meet_lock(const struct range_replica *replica) {
    const struct range_descriptor *range = &replica->descriptor;
    return replica->worker->now_us < replica->lock_waits->prewritten_us + RANGE_CLAIM_TTL_US ||
           txn_locks_any_since(replica->worker->locks, slice_from_buf(&range->start),
                               slice_from_buf(&range->end), UINT64_MAX);
}

/* They share the commit's sync. Between two holders, the second would wait for one of their own. */
void range_update_locks_follow(struct range_replica *replica, const struct txn_command *commit) {
    if (!has_one_key(commit) && may_meet_lock(replica)) return;
    LIST_FOR_EACH_SAFE (link, &replica->lock_waits->behind_claims.requests) {
        struct range_pending *pending = range_pending_of(link);
        if (pending->state == RANGE_PENDING_CLAIM) return;
        const struct txn_lock met = range_pending_awaited(pending);
        if (!writes_key(commit, met.key) || !waits_only_for(pending, &met.id)) continue;
        range_pending_end_wait(pending);
        pending->state = RANGE_PENDING_WAITING;
        range_propose_enqueue(pending);
    }
}

/* ---- for operators ---- */

static const struct claim *find_holder(const struct range_replica *replica,
                                       const struct txn_lock *met, struct slice waiter) {
    if (met->age == AGE_OF_INTERVALS) {
        const struct claim *claim = find_waiter(replica, met, waiter);
        return claim ? obstacle_of(replica, claim) : NULL;
    }
    const struct txn_wait_queue *queue = txn_wait_find(&replica->lock_waits->claims, met->key);
    return queue ? holder_of(queue) : NULL;
}

bool range_update_locks_holder(const struct range_replica *replica, const struct txn_lock *met,
                               struct slice waiter, struct range_claim_holder *ret_holder) {
    const struct claim *claim = find_holder(replica, met, waiter);
    if (!claim) return false;
    const uint64_t now_us = replica->worker->now_us;
    *ret_holder = (struct range_claim_holder){
        .id = claim->id,
        .anchor = claim_is_of_interval(claim) ? claim->start : claim->request_id,
        .is_interval = claim_is_of_interval(claim),
        .client = claim->client,
        .is_transaction = !claim->for_write,
        .waits = claim->blocked,
        .held_us = claim->granted && claim->granted_us < now_us ? now_us - claim->granted_us : 0};
    return true;
}

struct slice range_update_locks_client(const struct range_replica *replica,
                                       const struct txn_lock *met, struct slice waiter) {
    const struct claim *claim = find_waiter(replica, met, waiter);
    return claim ? claim->client : SLICE_EMPTY;
}

/* ---- with time, and with the life of the replica ---- */

void range_update_locks_tick(struct range_worker *worker) {
    LIST_FOR_EACH_SAFE (node, &worker->lock_waits->behind_claims) {
        struct range_waiters *waiters = CONTAINER_OF(node, struct range_waiters, in_worker);
        struct range_replica *replica = waiters->replica;
        expire(replica, worker->now_us);
        wake(replica);
        if (list_empty(&replica->lock_waits->expiring) && list_empty(&waiters->requests))
            list_remove(node);
    }
}

void range_update_locks_drop(struct range_replica *replica, enum range_reply_code code) {
    range_pending_refuse_all(&replica->lock_waits->behind_claims.requests, code);
    expire(replica, UINT64_MAX);
    txn_wait_table_done(&replica->lock_waits->claims);
    txn_wait_table_done(&replica->lock_waits->intervals);
    list_remove(&replica->lock_waits->behind_claims.in_worker);
}
