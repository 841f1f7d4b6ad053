/* Transaction recovery: what the answers to CHECK say, and how a router takes over the transaction
 * of another one. From there on it coordinates as if it had begun it (transaction.c).
 *
 * It begins with PUSH at the anchor. If the transaction has time to live, a second one follows when
 * that is over. A heartbeat in between ends the recovery. Time decides only when the participants
 * are checked, never what the outcome is. */
#include "base/numbers.h"
#include "router/coordinator/batch/batch.h"
#include "router/coordinator/commit/commit.h"
#include "router/metrics.h"
#include "storage/mvcc.h"
#include "txn/participant/transaction.h"

/* Another router's transaction: its anchor says what else there is. */
static void learn_participants(struct router_transaction *transaction,
                               const struct txn_prewritten *prewritten) {
    struct arena *arena = &transaction->arena;
    struct participant *participants =
        ARENA_NEW_ARRAY(arena, struct participant, prewritten->other_count + 1);
    struct decoder others = decoder_make(prewritten->others);
    struct decoder numbers = decoder_make(prewritten->numbers);
    coordinator_batch_learn(transaction, prewritten->members, SLICE_EMPTY);
    participants[0] = transaction->participants[0];
    for (uint32_t i = 1; i <= prewritten->other_count; i++)
        participants[i] = (struct participant){.transaction = transaction,
                                               .key = arena_copy(arena, decode_bytes(&others))};
    transaction->participants = participants;
    transaction->participant_count = prewritten->other_count + 1;
    transaction->number_count = prewritten->number_count;
    transaction->number_sources = ARENA_NEW_ARRAY(arena, uint32_t, prewritten->number_count + 1);
    for (uint32_t i = 0; i < prewritten->number_count; i++)
        transaction->number_sources[i] = (uint32_t)decode_varint(&numbers);
    transaction->request_id = arena_copy(arena, prewritten->request_id);
    transaction->inserts = prewritten->inserts;
    transaction->fingerprint = prewritten->fingerprint;
}

static void add_locked_participant(struct router_transaction *transaction,
                                   const struct txn_lock *lock) {
    transaction->participants[transaction->participant_count++] =
        (struct participant){.transaction = transaction,
                             .key = lock->part,
                             .first = lock->key,
                             .last = lock->key,
                             .hold = HOLD_LOCKED};
}

/* Once it is decided, its anchor names no participants. Only the locks that were met are known. */
static void release_met(struct router_transaction *transaction) {
    const struct participant anchor = transaction->participants[0];
    struct decoder in = decoder_make(transaction->swept);
    struct txn_lock lock;
    uint32_t count = 2;
    while (txn_lock_decode_next(&in, &lock) == STATUS_OK)
        count++;
    transaction->participants = ARENA_NEW_ARRAY(&transaction->arena, struct participant, count);
    transaction->participants[0] = anchor;
    transaction->participant_count = 1;
    add_locked_participant(transaction, &transaction->met);
    in = decoder_make(transaction->swept);
    while (txn_lock_decode_next(&in, &lock) == STATUS_OK)
        if (!slice_equal(lock.key, transaction->met.key))
            add_locked_participant(transaction, &lock);
}

static void on_locked_participant(struct participant *participant,
                                  const struct txn_outcome *outcome) {
    struct router_transaction *transaction = participant->transaction;
    struct txn_prewritten prewritten;
    struct slice detail = arena_copy(&transaction->arena, outcome->detail);
    if (txn_prewritten_decode(detail, &transaction->arena, &prewritten) != STATUS_OK) return;
    participant->hold = HOLD_LOCKED;
    participant->lock_ts = outcome->commit_ts;
    participant->first = prewritten.first;
    participant->last = prewritten.last;
    coordinator_keep_numbers(participant, &prewritten.outcome);
    if (transaction->role == COORDINATOR_RECOVERER && participant == transaction->participants &&
        prewritten.other_count > 0)
        learn_participants(transaction, &prewritten);
}

void coordinator_on_checked(struct participant *participant, const struct router_reply *reply) {
    struct router_transaction *transaction = participant->transaction;
    if (reply->code != ROUTER_OK) return;
    const struct txn_outcome *outcome = reply->outcome;
    bool anchor = participant == transaction->participants;
    if (outcome->result == TXN_DONE) {
        on_locked_participant(participant, outcome);
        return;
    }
    if (outcome->result != TXN_ENDED && outcome->result != TXN_COMMITTED) return;
    participant->hold = outcome->result == TXN_COMMITTED ? HOLD_LOCKED : HOLD_NEVER;
    if (!anchor) return;
    participant->recorded = true;
    coordinator_batch_learn(transaction, 0, outcome->detail);
    if (outcome->result == TXN_COMMITTED)
        coordinator_set_committed(transaction, outcome->commit_ts);
    if (transaction->role == COORDINATOR_RECOVERER) release_met(transaction);
}

static void on_pushed(void *ctx, const struct router_reply *reply);

static void push(struct router_transaction *transaction, enum coordinator_state state,
                 uint64_t pause_us) {
    const struct txn_part header = {.phase = TXN_PUSH,
                                    .id = transaction->id,
                                    .anchor = transaction->anchor,
                                    .key = transaction->anchor,
                                    .alive_ts = transaction->met.ts,
                                    .expired = state == COORDINATOR_PUSHING_AGAIN};
    const struct txn_command command = {.part = &header};
    const struct router_request request = {.op = ROUTER_WRITE, .command = &command};
    coordinator_enter(transaction, state);
    router_call_start(transaction->coordinator->router, &request, CALL_URGENT_STEP, pause_us,
                      on_pushed, transaction);
}

static void on_pushed(void *ctx, const struct router_reply *reply) {
    struct router_transaction *transaction = ctx;
    bool answered = reply->code == ROUTER_OK;
    if (answered && reply->outcome->result != TXN_ALIVE) {
        metric_add(&metric_router_transactions_recovered_total, 1);
        coordinator_on_checked(transaction->participants, reply);
        coordinator_decide(transaction);
    } else if (answered && transaction->state == COORDINATOR_PUSHING) {
        uint64_t left_ms = (uint64_t)reply->outcome->number;
        transaction->met.ts = reply->outcome->commit_ts;
        push(transaction, COORDINATOR_PUSHING_AGAIN,
             (left_ms < TXN_LOCK_TTL_MS ? left_ms : TXN_LOCK_TTL_MS) * 1000);
    } else {
        coordinator_end(transaction); /* who meets the lock again asks again */
    }
}

static uint64_t grace_us_at(const struct router *router, struct slice key) {
    const struct route *route = route_cache_find(&router->cache, key);
    return route ? router_silence_grace_us(router, route->leader_node) : 0;
}

/* On slow nodes a living transaction outlasts the life of its locks, because its prewrite, its
 * finish and its release each stand in a queue. Every router that met them would add to that. */
static bool may_be_queued(const struct router_coordinator *coordinator,
                          const struct txn_lock *lock) {
    const struct router *router = coordinator->router;
    const uint64_t grace_ms =
        max_u64(grace_us_at(router, lock->anchor), grace_us_at(router, lock->key)) / 1000;
    const uint64_t now_ts = coordinator_oracle_ts(coordinator);
    if (grace_ms <= TXN_LOCK_TTL_MS || now_ts == 0) return false;
    return now_ts < lock->ts + (2 * grace_ms << MVCC_TS_COUNTER_BITS);
}

void coordinator_recover(struct router_coordinator *coordinator, const struct txn_lock *lock) {
    if (coordinator_find(coordinator, lock)) return; /* it is seen to */
    if (may_be_queued(coordinator, lock)) return;    /* who meets the lock again asks again */
    if (coordinator->recoveries >= coordinator->router->config.outstanding_max) return;
    struct router_transaction *transaction =
        coordinator_new(coordinator, &lock->id, COORDINATOR_RECOVERER);
    struct arena *arena = &transaction->arena;
    transaction->age = lock->age;
    transaction->anchor = arena_copy(arena, lock->anchor);
    transaction->met = (struct txn_lock){
        .key = arena_copy(arena, lock->key), .ts = lock->ts, .part = arena_copy(arena, lock->part)};
    transaction->participants = ARENA_NEW_ARRAY(arena, struct participant, 1);
    transaction->participants[0] =
        (struct participant){.transaction = transaction, .key = transaction->anchor};
    transaction->participant_count = 1;
    push(transaction, COORDINATOR_PUSHING, 0);
}

/* Takes the locks of the same transaction that follow `first`. A recovery keeps the longest list.
 */
static void keep_swept(struct router_coordinator *coordinator, const struct txn_lock *first,
                       struct decoder *in) {
    struct router_transaction *transaction = coordinator_find(coordinator, first);
    struct decoder ahead = *in;
    struct buf swept = {0};
    struct txn_lock lock;
    txn_lock_encode(&swept, first);
    while (txn_lock_decode_next(&ahead, &lock) == STATUS_OK && txn_id_equal(&lock.id, &first->id)) {
        txn_lock_encode(&swept, &lock);
        *in = ahead;
    }
    if (transaction && transaction->role == COORDINATOR_RECOVERER &&
        swept.len > transaction->swept.len)
        transaction->swept = arena_copy(&transaction->arena, slice_from_buf(&swept));
    buf_done(&swept);
}

void router_coordinator_resolve(struct router_coordinator *coordinator, struct slice locks) {
    const struct router *router = coordinator->router;
    struct decoder in = decoder_make(locks);
    struct txn_lock lock;
    while (router->outstanding - router->watch_calls < router->config.outstanding_max / 2 &&
           txn_lock_decode_next(&in, &lock) == STATUS_OK) {
        coordinator_recover(coordinator, &lock);
        keep_swept(coordinator, &lock, &in);
    }
}
