#include "txn/ttl/overdue.h"

#include "txn/locks/span_locks.h"

/* Whether the key's deadline lies so far back, and nothing keeps it from expiring. */
static bool may_expire(const struct txn_evaluation *eval, const struct txn_overlay_key *key,
                       uint64_t after_ms) {
    const uint64_t deadline_ms = mvcc_deadline_ms(&key->newest);
    const uint64_t now_ms = txn_time_ms(eval->command->commit_ts, eval->span->clock.least_ms);
    return deadline_ms > 0 && deadline_ms + after_ms <= now_ms &&
           !txn_span_locks_have(eval, key->node.key);
}

enum status txn_overdue_expire(struct txn_evaluation *eval) {
    const struct txn_command *command = eval->command;
    struct txn_overlay *overlay = &eval->apply->overlay;
    for (uint32_t i = 0; i < command->op_count && eval->steps <= eval->apply->steps_max; i++) {
        struct txn_overlay_key *key = txn_overlay_key(overlay, command->ops[i].key);
        const enum status status = txn_overlay_load(overlay, key);
        if (status != STATUS_OK) return status;
        eval->steps += 1 + key->newest.value.len / TXN_STEP_BYTES;
        if (may_expire(eval, key, TXN_DUE_MS)) {
            txn_overlay_stage(overlay, key, MVCC_DELETE, SLICE_EMPTY);
            key->staged_lifetime.deadline_ms = key->newest.meta.deadline_ms;
        } else if (overlay->observer) {
            overlay->observer->spared(overlay->observer_ctx, key->node.key, &key->newest);
        }
    }
    txn_overlay_commit(overlay, eval->apply->batch, command->commit_ts);
    eval->apply->round_steps += eval->steps;
    eval->outcome->commit_ts = command->commit_ts;
    return STATUS_OK;
}

struct search {
    const struct txn_evaluation *eval;
    uint64_t steps; /* for values; the command pays for its own when it is evaluated */
    struct buf found;
    enum status status;
};

static void look_at(struct search *search, struct slice user_key) {
    struct txn_apply *apply = search->eval->apply;
    if (search->status != STATUS_OK || search->steps > apply->steps_max) return;
    struct txn_overlay_key *key = txn_overlay_key(&apply->overlay, user_key);
    search->status = txn_overlay_load(&apply->overlay, key);
    if (search->status != STATUS_OK) return;
    search->steps += key->newest.value.len / TXN_STEP_BYTES;
    if (!may_expire(search->eval, key, TXN_OVERDUE_MS)) return;
    encode_bytes(&search->found, user_key);
    encode_varint(&search->found, key->newest.meta.deadline_ms);
}

/* UNCHANGED says only that nothing was written, which is true until the key is deleted. */
static bool guard_sees_key(const struct txn_guard *guard) {
    return guard->kind != TXN_GUARD_UNCHANGED && guard->kind != TXN_GUARD_ANCHOR;
}

static bool op_sees_key(const struct txn_op *op) {
    return txn_op_traits(op->kind)->reads || op->tracked || op->keeps_ttl;
}

enum status txn_overdue_meet(struct txn_evaluation *eval) {
    const struct txn_command *command = eval->command;
    struct search search = {.eval = eval};
    if (!eval->span->has_deadlines) return STATUS_OK;
    for (uint32_t i = 0; i < command->guard_count; i++)
        if (guard_sees_key(&command->guards[i])) look_at(&search, command->guards[i].key);
    for (uint32_t i = 0; i < command->op_count; i++)
        if (op_sees_key(&command->ops[i])) look_at(&search, command->ops[i].key);
    if (search.found.len > 0)
        *eval->outcome =
            (struct txn_outcome){.result = TXN_LOCKED,
                                 .is_overdue = true,
                                 .detail = arena_copy(eval->arena, slice_from_buf(&search.found))};
    buf_done(&search.found);
    return search.status;
}
