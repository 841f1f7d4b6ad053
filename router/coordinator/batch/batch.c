/* What becomes of the members of a batch. */
#include "router/coordinator/batch/batch.h"

#include "router/metrics.h"

static void leave_batch(struct coordinator_client *client) {
    struct router_transaction *transaction = client->transaction;
    if (!transaction) return;
    client->transaction = NULL;
    transaction->batch->clients[client->member.index] = NULL;
    if (--transaction->batch->client_count == 0) transaction->batch->on_empty(transaction);
}

void coordinator_member_leave(struct coordinator_client *client) {
    leave_batch(client);
    router_batch_queue_leave(&client->member.place);
}

/* From its next attempt on. The first cause stands. */
static void ban(struct coordinator_member *member, enum router_unbatched_cause cause) {
    if (!member->unbatched) member->cause = cause;
    member->unbatched = true;
}

void coordinator_member_unbatch(struct coordinator_client *client,
                                enum router_unbatched_cause cause) {
    ASSERT_CMP(cause, !=, ROUTER_UNBATCHED_NO_CAUSE);
    coordinator_member_leave(client);
    coordinator_write_enter(client, WRITE_ROUTING);
    client->member.skips_batch = true;
    client->member.cause = cause;
    router_part_pause(router_call_part(client->call), 0);
}

/* ---- requests ---- */

/* Only the owner has the shares. They name every member that any copy of its prewrite has had. */
static bool takes_excerpt(const struct participant *participant, const struct txn_part *header) {
    const struct router_transaction *transaction = participant->transaction;
    return header->phase == TXN_RELEASE && participant->share_count > 0 &&
           transaction->batch->outcomes.members > 0;
}

void coordinator_batch_fill(const struct participant *participant, struct txn_part *header) {
    struct router_transaction *transaction = participant->transaction;
    const struct router_batch *batch = transaction->batch;
    struct buf bytes = {0};
    if (header->phase == TXN_PREWRITE) {
        for (uint32_t i = 0; i < participant->share_count; i++)
            txn_share_encode(&bytes, &participant->shares[i], batch->members);
        header->members = (uint16_t)batch->members;
        header->patience = participant->patience;
        header->shares = arena_copy(&transaction->arena, slice_from_buf(&bytes));
    } else if (header->commit_ts > 0 && takes_excerpt(participant, header)) {
        txn_excerpt_encode(&bytes, &batch->outcomes, participant->shares, participant->share_count);
        header->decision = arena_copy(&transaction->arena, slice_from_buf(&bytes));
    } else if (header->commit_ts > 0) {
        header->decision = batch->decision;
    }
    buf_done(&bytes);
}

bool coordinator_batch_waits_for(const struct participant *participant, struct slice key) {
    const struct txn_command *command = &participant->command;
    for (const struct txn_op *op = command->ops; op < command->ops + command->op_count; op++)
        if (txn_group_op_takes_turns(op) && slice_equal(op->key, key)) return true;
    return false;
}

/* A large batch might never find the keys of all members free. Meanwhile its locks in the other
 * ranges would make their holders roll back, and come again. */
bool coordinator_batch_stop_waiting(struct participant *participant, struct slice key) {
    const struct txn_command *command = &participant->command;
    uint32_t writers = 0;
    for (uint32_t i = 0; i < command->op_count; i++)
        writers += slice_equal(command->ops[i].key, key);
    if (writers == participant->transaction->batch->members) return false;
    /* Such a participant is refused only for a key that the leader keeps for a waiting write. */
    if (participant->patience == TXN_NEVER_WAITS)
        return coordinator_batch_withdraw(participant, key);
    participant->patience = TXN_NEVER_WAITS;
    return true;
}

static bool names_key(const struct txn_command *share, struct slice key) {
    for (uint32_t i = 0; i < share->op_count; i++)
        if (key.len == 0 || slice_equal(share->ops[i].key, key)) return true;
    for (uint32_t i = 0; i < share->guard_count; i++)
        if (key.len == 0 || slice_equal(share->guards[i].key, key)) return true;
    return false;
}

/* The share lies at or behind the end of `kept`, in the same arrays. */
static void keep_share(struct txn_command *kept, const struct txn_command *share) {
    for (uint32_t i = 0; i < share->op_count; i++)
        kept->ops[kept->op_count++] = share->ops[i];
    for (uint32_t i = 0; i < share->guard_count; i++)
        kept->guards[kept->guard_count++] = share->guards[i];
}

/* A copy of the earlier prewrite may still come first. Then its votes are the participant's. */
bool coordinator_batch_withdraw(struct participant *participant, struct slice key) {
    struct coordinator_client **clients = participant->transaction->batch->clients;
    struct txn_command *kept = &participant->command;
    struct txn_command next = {.ops = kept->ops, .guards = kept->guards};
    bool any = false;
    kept->op_count = kept->guard_count = 0;
    for (uint32_t i = 0; i < participant->share_count; i++) {
        struct txn_share *share = &participant->shares[i];
        next.op_count = txn_share_op_count(share);
        next.guard_count = txn_share_guard_count(share);
        if (names_key(&next, key)) {
            *share = (struct txn_share){.member = share->member};
            if (key.len == 0 && clients[share->member])
                ban(&clients[share->member]->member, ROUTER_UNBATCHED_CONTENTION);
            any = true;
        } else {
            keep_share(kept, &next);
        }
        next.ops += next.op_count;
        next.guards += next.guard_count;
    }
    return any;
}

/* The lock may be the attempt's own, which a leader can tell only when that goes alone. */
static void meet_claim(struct coordinator_client *client, const struct txn_lock *lock) {
    if (txn_command_is_attempt(router_write_command(client->call)))
        ban(&client->member, ROUTER_UNBATCHED_TRANSACTION);
    else
        coordinator_claims_note(client, lock);
}

void coordinator_batch_note_claim(const struct participant *participant,
                                  const struct txn_lock *lock) {
    const struct txn_op *op = participant->command.ops;
    for (uint32_t i = 0; i < participant->share_count; i++) {
        const struct txn_share *share = &participant->shares[i];
        struct coordinator_client *client = participant->transaction->batch->clients[share->member];
        for (uint32_t left = txn_share_op_count(share); left > 0; left--, op++)
            if (client && slice_equal(op->key, lock->key)) meet_claim(client, lock);
    }
}

void coordinator_batch_give_way(const struct router_transaction *transaction,
                                const struct txn_lock *lock) {
    const struct router_batch *batch = transaction->batch;
    for (uint32_t i = 0; i < batch->members; i++)
        if (batch->clients[i]) coordinator_lock_join(batch->clients[i], lock);
}

bool coordinator_batch_give_up_place(struct participant *participant, const struct txn_lock *lock) {
    const struct router_batch *batch = participant->transaction->batch;
    for (uint32_t i = 0; i < batch->members; i++)
        if (batch->clients[i] &&
            !coordinator_lock_has_outlasted(batch->clients[i], lock, &participant->stay, true))
            return false;
    for (uint32_t i = 0; i < batch->members; i++)
        if (batch->clients[i]) coordinator_lock_give_up_place(batch->clients[i], lock);
    return true;
}

/* ---- the decision ---- */

void coordinator_batch_learn(struct router_transaction *transaction, uint32_t members,
                             struct slice decision) {
    if (members == 0 && decision.len == 0) return;
    if (!transaction->batch) {
        transaction->batch = arena_alloc(&transaction->arena, sizeof(*transaction->batch));
        *transaction->batch = (struct router_batch){.members = members};
    }
    if (decision.len > 0) transaction->batch->decision = arena_copy(&transaction->arena, decision);
}

bool coordinator_batch_decide(struct router_transaction *transaction) {
    struct arena *arena = &transaction->arena;
    struct slice *votes = ARENA_NEW_ARRAY(arena, struct slice, transaction->participant_count);
    struct buf decision = {0};
    for (uint32_t i = 0; i < transaction->participant_count; i++)
        votes[i] = transaction->participants[i].votes;
    enum status status = txn_group_decide(transaction->batch->members, votes,
                                          transaction->participant_count, arena, &decision);
    if (status == STATUS_OK) coordinator_batch_learn(transaction, 0, slice_from_buf(&decision));
    buf_done(&decision);
    return status == STATUS_OK;
}

/* ---- the members ---- */

/* It stays until its locks are released, because its next attempt would meet them. */
static void leave_out(struct coordinator_client *client) {
    if (client->state != WRITE_LEFT_OUT) coordinator_write_enter(client, WRITE_LEFT_OUT);
    router_call_part(client->call)->uncertain = false;
    router_batch_queue_settle(&client->member.place);
    router_admit_release(client->call);
}

/* Each range costs a batch an entry, however few members it has. Without this, clients that wait
 * for their answers would stay in two batches that take turns. At a key that batches overwrite, the
 * first client to return would use up a whole turn alone. Members that hardly share a range gain
 * nothing by waiting. */
static void expect_return(const struct router_transaction *transaction) {
    const struct router_batch *batch = transaction->batch;
    bool thin = batch->members < ROUTER_BATCH_THIN_MEMBERS * transaction->participant_count;
    bool shares_keys = transaction->participants->patience == TXN_NEVER_WAITS;
    bool sparse = shares_keys && batch->members >= ROUTER_SPARSE_MEMBERS_MIN &&
                  batch->members < transaction->participant_count;
    for (uint32_t i = 0; i < batch->members; i++) {
        if (!batch->clients[i]) continue;
        const struct router_batch_queue_place *place = &batch->clients[i]->member.place;
        place->queue->sparse = sparse;
        if (!sparse && (thin || !shares_keys)) router_batch_queue_expect_return(place);
    }
}

void coordinator_batch_answer(struct router_transaction *transaction) {
    struct router_batch *batch = transaction->batch;
    struct txn_decision decision;
    if (transaction->commit_ts == 0 || batch->client_count == 0) return;
    if (txn_decision_decode(batch->decision, transaction->commit_ts, &transaction->arena,
                            &decision) != STATUS_OK ||
        decision.members != batch->members || decision.excerpt) {
        coordinator_batch_abandon(transaction);
        return;
    }
    batch->outcomes = decision;
    for (uint32_t i = 0; i < batch->members; i++) {
        struct coordinator_client *client = batch->clients[i];
        const struct txn_outcome *outcome = &decision.outcomes[i];
        if (!client) continue;
        if (outcome->result == TXN_ENDED) ban(&client->member, ROUTER_UNBATCHED_SENT_BACK);
        if (txn_member_is_left_out(outcome)) leave_out(client);
    }
    expect_return(transaction);
    for (uint32_t i = 0; i < batch->members; i++)
        if (batch->clients[i] && !txn_member_is_left_out(&decision.outcomes[i]))
            router_call_answer(batch->clients[i]->call, &decision.outcomes[i]);
}

/* Each waits for the first range that has left it out. One that has only counted on another member
 * joins the next batch. */
static void queue_left_outs(struct router_transaction *transaction) {
    const struct router_batch *batch = transaction->batch;
    if (batch->client_count == 0 || batch->outcomes.members == 0) return;
    bool is_queued[TXN_GROUP_MEMBERS_MAX] = {0};
    for (uint32_t i = 0; i < transaction->participant_count; i++) {
        const struct participant *participant = &transaction->participants[i];
        struct decoder in = decoder_make(participant->votes);
        struct txn_member_verdict vote;
        while (txn_member_verdict_next(&in, &transaction->arena, &vote) &&
               vote.member < batch->members) {
            struct coordinator_client *client = batch->clients[vote.member];
            if (vote.outcome.result != TXN_LOCKED || is_queued[vote.member] || !client ||
                client->member.unbatched || client->wait.wants_claims)
                continue;
            is_queued[vote.member] = true;
            coordinator_retry_join(client, participant, vote.outcome.index);
        }
    }
}

/* After a roll-back, or a turn at a key in vain, all members pause equally long, so that they stay
 * together. */
static uint64_t pause_of(const struct router_transaction *transaction) {
    const struct router_batch *batch = transaction->batch;
    struct router *router = transaction->coordinator->router;
    uint32_t first = 0;
    if (batch->client_count == 0) return 0;
    while (!batch->clients[first])
        first++;
    bool was_in_vain = batch->client_count == batch->members &&
                       batch->clients[first]->member.place.queue->key.len > 0;
    if (transaction->commit_ts > 0 && !was_in_vain) return 0;
    return router_backoff_us(router, router->config.backoff_min_us, DELAY_PREVIOUS_BATCH_US,
                             batch->clients[first]->member.misses);
}

/* Of the writes that overwrite one key, only the first commits unbatched, and clears the way. Were
 * it all, the batches behind them would lose to them and break up in turn, for ever. */
static bool is_out_of_tries(struct coordinator_member *member, bool first) {
    if (++member->misses < ROUTER_BATCH_MISSES_MAX) return false;
    member->misses = 0;
    return first || member->place.queue->key.len == 0;
}

static void try_again(struct coordinator_client *client, uint64_t pause_us) {
    struct coordinator_member *member = &client->member;
    if (member->unbatched || member->skips_batch) {
        coordinator_member_unbatch(client, member->cause);
    } else if (coordinator_wait_is_due(client) || member->place.queue->is_sequence) {
        coordinator_member_leave(client);
        coordinator_write_enter(client, WRITE_ROUTING);
        router_part_pause(router_call_part(client->call), pause_us);
    } else {
        coordinator_lock_leave(client);
        coordinator_write_enter(client, WRITE_QUEUED);
        router_batch_queue_wait_again(&member->place, pause_us);
    }
}

void coordinator_batch_give_back(struct router_transaction *transaction) {
    struct router_batch *batch = transaction->batch;
    struct router_batch_queues *queues = &transaction->coordinator->batch_queues;
    uint64_t pause_us = pause_of(transaction);
    /* Unbatched writes would only add to a load that was too much for their batch. */
    bool has_failed = transaction->failed != ROUTER_OK && transaction->failed != ROUTER_BUSY &&
                      transaction->failed != ROUTER_TIMEOUT;
    if (transaction->failed == ROUTER_INVALID)
        queues->closed_until_us = queues->router->now_us + ROUTER_BATCH_QUEUES_CLOSED_US;
    queue_left_outs(transaction);
    for (uint32_t i = 0; batch->client_count > 0 && i < batch->members; i++)
        if (batch->clients[i]) coordinator_claims_join(batch->clients[i]);
    for (uint32_t i = batch->members; batch->client_count > 0 && i-- > 0;) {
        struct coordinator_client *client = batch->clients[i];
        if (!client) continue;
        metric_add(&metric_router_transactions_retried_total, 1);
        leave_out(client);
        leave_batch(client);
        client->member.was_left_out = transaction->commit_ts > 0;
        if (has_failed)
            ban(&client->member, ROUTER_UNBATCHED_TROUBLE);
        else if (is_out_of_tries(&client->member, batch->client_count == 0))
            ban(&client->member, ROUTER_UNBATCHED_CONTENTION);
        try_again(client, pause_us);
    }
}

void coordinator_batch_abandon(struct router_transaction *transaction) {
    struct router_batch *batch = transaction->batch;
    for (uint32_t i = 0; batch->client_count > 0; i++) {
        struct coordinator_client *client = batch->clients[i];
        if (!client) continue;
        if (client->state == WRITE_LEFT_OUT) {
            coordinator_member_unbatch(client, ROUTER_UNBATCHED_TROUBLE);
            continue;
        }
        coordinator_member_leave(client);
        coordinator_write_enter(client, WRITE_IN_DOUBT);
        coordinator_client_stop_waiting(client);
    }
}
