#include "router/interactive/turns.h"

#include "base/assert.h"
#include "base/numbers.h"

static bool is_among(struct slice key, const struct slice *keys, uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        if (slice_equal(keys[i], key)) return true;
    return false;
}

void router_txn_note_contended(struct router_txn *txn, struct slice key) {
    if (is_among(key, txn->contended, txn->contended_count)) return;
    if (!txn->contended)
        txn->contended = ARENA_NEW_ARRAY(&txn->arena, struct slice, ROUTER_TXN_CONTENDED_KEYS_MAX);
    if (txn->contended_count == ROUTER_TXN_CONTENDED_KEYS_MAX)
        memmove(txn->contended, txn->contended + 1, --txn->contended_count * sizeof(struct slice));
    txn->contended[txn->contended_count++] = arena_copy(&txn->arena, key);
}

void router_txn_end_turns(struct router_txn *txn) {
    if (txn->turns.count == 0) return;
    struct slice keys[ROUTER_TXN_CONTENDED_KEYS_MAX];
    struct range_claim claim = txn->turns.claim;
    struct router_request release = {.op = ROUTER_GET, .claim = &claim, .keys = keys};
    claim.action = RANGE_CLAIM_RELEASE;
    claim.is_turn = false;
    for (uint32_t i = 0; i < txn->turns.count; i++)
        if (!is_among(txn->turns.keys[i], txn->locks.keys, txn->locks.held))
            keys[release.key_count++] = txn->turns.keys[i];
    router_lock_set_clear(&txn->turns);
    router_txn_notify(&txn->port, release);
}

static void on_answer(void *ctx, const struct router_reply *reply);

static void ask(struct router_txn *txn) {
    struct router_request request = router_lock_set_request(&txn->turns, RANGE_CLAIM_ACQUIRE);
    txn->turns.claim.holds_others = false; /* it need not give way, by rule 3 */
    request.deadline_us = txn->turns_until_us;
    router_txn_submit(txn, request, on_answer);
}

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct router_txn *txn = ctx;
    struct router_lock_set *turns = &txn->turns;
    if (!router_txn_take_answer(txn)) return;
    if (router_txn_is_server_end(reply->reason)) {
        router_txn_note_ended(txn, reply->reason, reply->text);
        txn->after_turns(txn);
        return;
    }
    const bool has_answer = reply->code == ROUTER_OK;
    if (has_answer)
        turns->held = (uint32_t)min_u64(turns->held + router_claims_held(reply), turns->count);
    const bool has_all = turns->held == turns->count;
    if (!has_all && has_answer && txn->port.now_us(txn->port.ctx) < txn->turns_until_us) {
        ask(txn);
        return;
    }
    if (!has_all) router_txn_end_turns(txn);
    txn->after_turns(txn);
}

void router_txn_take_turns(struct router_txn *txn, router_txn_step_fn *then) {
    if (txn->contended_count == 0 || txn->turns_until_us > 0 || txn->options.read_only ||
        !router_txn_is_open(txn)) {
        then(txn);
        return;
    }
    const uint64_t now_us = txn->port.now_us(txn->port.ctx);
    const uint64_t left_us = txn->deadline_us - min_u64(now_us, txn->deadline_us);
    txn->turns_until_us = now_us + 1 + min_u64(left_us, txn->options.call_timeout_us) / 2;
    txn->turns.claim = txn->locks.claim;
    txn->turns.claim.is_turn = true;
    for (uint32_t i = 0; i < txn->contended_count; i++)
        ASSERT(router_lock_set_want(&txn->turns, &txn->arena, txn->contended[i]));
    txn->after_turns = then;
    ask(txn);
}
