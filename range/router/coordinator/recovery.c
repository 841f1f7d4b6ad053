/* Transaction recovery: what the answers to CHECK say, and how a router takes over the transaction
 * of another one. From there on it coordinates as if it had begun it (transaction.c).
 *
 * It begins with PUSH at the anchor. If the transaction has time to live, a second one follows when
 * that is over. A heartbeat in between ends the recovery. Time decides only when the parts are
 * checked, never what the outcome is. */
#include "range/router/coordinator/transaction.h"
#include "range/router/metrics.h"
#include "txn/participant/transaction.h"

/* Another router's transaction: its anchor says what else there is. */
static void learn_parts(struct router_transaction *transaction,
                        const struct txn_prewritten *prewritten) {
    struct arena *arena = &transaction->arena;
    struct hold_part *parts = ARENA_NEW_ARRAY(arena, struct hold_part, prewritten->other_count + 1);
    struct decoder others = decoder_make(prewritten->others);
    struct decoder numbers = decoder_make(prewritten->numbers);
    parts[0] = transaction->parts[0];
    for (uint32_t i = 1; i <= prewritten->other_count; i++)
        parts[i] = (struct hold_part){.transaction = transaction,
                                      .key = arena_copy(arena, decode_bytes(&others))};
    transaction->parts = parts;
    transaction->part_count = prewritten->other_count + 1;
    transaction->number_count = prewritten->number_count;
    transaction->number_parts = ARENA_NEW_ARRAY(arena, uint32_t, prewritten->number_count + 1);
    for (uint32_t i = 0; i < prewritten->number_count; i++)
        transaction->number_parts[i] = (uint32_t)decode_varint(&numbers);
    transaction->request_id = arena_copy(arena, prewritten->request_id);
    transaction->inserts = prewritten->inserts;
    transaction->fingerprint = prewritten->fingerprint;
}

static void add_locked_part(struct router_transaction *transaction, const struct txn_lock *lock) {
    transaction->parts[transaction->part_count++] = (struct hold_part){.transaction = transaction,
                                                                       .key = lock->part,
                                                                       .first = lock->key,
                                                                       .last = lock->key,
                                                                       .hold = HOLD_LOCKED};
}

/* The anchor of a decided transaction names no parts. Only the locks that were met are known. */
static void release_met(struct router_transaction *transaction) {
    const struct hold_part anchor = transaction->parts[0];
    struct decoder in = decoder_make(transaction->swept);
    struct txn_lock lock;
    uint32_t count = 2;
    while (txn_lock_decode_next(&in, &lock) == STATUS_OK)
        count++;
    transaction->parts = ARENA_NEW_ARRAY(&transaction->arena, struct hold_part, count);
    transaction->parts[0] = anchor;
    transaction->part_count = 1;
    add_locked_part(transaction, &transaction->met);
    in = decoder_make(transaction->swept);
    while (txn_lock_decode_next(&in, &lock) == STATUS_OK)
        if (!slice_equal(lock.key, transaction->met.key)) add_locked_part(transaction, &lock);
}

static void on_locked_part(struct hold_part *part, const struct txn_outcome *outcome) {
    struct router_transaction *transaction = part->transaction;
    struct txn_prewritten prewritten;
    struct slice detail = arena_copy(&transaction->arena, outcome->detail);
    if (txn_prewritten_decode(detail, &transaction->arena, &prewritten) != STATUS_OK) return;
    part->hold = HOLD_LOCKED;
    part->lock_ts = outcome->commit_ts;
    part->first = prewritten.first;
    part->last = prewritten.last;
    coordinator_keep_numbers(part, &prewritten.outcome);
    if (transaction->recovers && part == transaction->parts && prewritten.other_count > 0)
        learn_parts(transaction, &prewritten);
}

void coordinator_on_checked(struct hold_part *part, const struct router_reply *reply) {
    struct router_transaction *transaction = part->transaction;
    if (reply->code != ROUTER_OK) return;
    const struct txn_outcome *outcome = reply->outcome;
    bool anchor = part == transaction->parts;
    if (outcome->result == TXN_DONE) {
        on_locked_part(part, outcome);
        return;
    }
    if (outcome->result != TXN_ENDED && outcome->result != TXN_COMMITTED) return;
    part->hold = outcome->result == TXN_COMMITTED ? HOLD_LOCKED : HOLD_NEVER;
    if (!anchor) return;
    transaction->kept = true;
    if (outcome->result == TXN_COMMITTED)
        coordinator_set_committed(transaction, outcome->commit_ts);
    if (transaction->recovers) release_met(transaction);
}

static void on_pushed(void *ctx, const struct router_reply *reply);

static void push(struct router_transaction *transaction, uint64_t pause_us) {
    const struct txn_part part = {.phase = TXN_PUSH,
                                  .id = transaction->id,
                                  .anchor = transaction->anchor,
                                  .key = transaction->anchor,
                                  .alive_ts = transaction->met.ts,
                                  .expired = transaction->waited};
    const struct txn_command command = {.part = &part};
    const struct router_request request = {.op = ROUTER_WRITE, .command = &command};
    router_submit_after(transaction->router, &request, pause_us, on_pushed, transaction);
}

/* INVALID: the cluster knows no heartbeats yet, and the anchor is checked like any part. */
static void on_pushed(void *ctx, const struct router_reply *reply) {
    struct router_transaction *transaction = ctx;
    bool answered = reply->code == ROUTER_OK;
    if (answered ? reply->outcome->result != TXN_ALIVE : reply->code == ROUTER_INVALID) {
        metric_add(&metric_router_transactions_recovered_total, 1);
        coordinator_on_checked(transaction->parts, reply);
        coordinator_decide(transaction);
    } else if (answered && !transaction->waited) {
        uint64_t left_ms = (uint64_t)reply->outcome->number;
        transaction->waited = true;
        transaction->met.ts = reply->outcome->commit_ts;
        push(transaction, (left_ms < TXN_LOCK_TTL_MS ? left_ms : TXN_LOCK_TTL_MS) * 1000);
    } else {
        coordinator_free(transaction); /* who meets the lock again asks again */
    }
}

void router_transaction_recover(struct router *router, const struct txn_lock *lock) {
    if (coordinator_find(router, lock)) return; /* it is seen to */
    if (router->transactions.count >= router->config.outstanding_max) return;
    struct router_transaction *transaction = coordinator_new(router, &lock->id);
    struct arena *arena = &transaction->arena;
    transaction->recovers = true;
    transaction->age = lock->age;
    transaction->anchor = arena_copy(arena, lock->anchor);
    transaction->met = (struct txn_lock){
        .key = arena_copy(arena, lock->key), .ts = lock->ts, .part = arena_copy(arena, lock->part)};
    transaction->parts = ARENA_NEW_ARRAY(arena, struct hold_part, 1);
    transaction->parts[0] =
        (struct hold_part){.transaction = transaction, .key = transaction->anchor};
    transaction->part_count = 1;
    push(transaction, 0);
}

/* Takes the locks of the same transaction that follow `first`. A recovery keeps the longest list.
 */
static void keep_swept(struct router *router, const struct txn_lock *first, struct decoder *in) {
    struct router_transaction *transaction = coordinator_find(router, first);
    struct decoder ahead = *in;
    struct buf swept = {0};
    struct txn_lock lock;
    txn_lock_encode(&swept, first);
    while (txn_lock_decode_next(&ahead, &lock) == STATUS_OK && txn_id_equal(&lock.id, &first->id)) {
        txn_lock_encode(&swept, &lock);
        *in = ahead;
    }
    if (transaction && transaction->recovers && swept.len > transaction->swept.len)
        transaction->swept = arena_copy(&transaction->arena, slice_from_buf(&swept));
    buf_done(&swept);
}

void router_resolve_locks(struct router *router, struct slice locks, uint64_t now_us) {
    struct decoder in = decoder_make(locks);
    struct txn_lock lock;
    router_enter(router, now_us);
    while (router->outstanding < router->config.outstanding_max / 2 &&
           txn_lock_decode_next(&in, &lock) == STATUS_OK) {
        router_transaction_recover(router, &lock);
        keep_swept(router, &lock, &in);
    }
    router_settle(router);
}
