/* What becomes of the members of a group. */
#include "router/coordinator/batch/group.h"

#include "router/metrics.h"

static void leave_group(struct coordinator_client *client) {
    struct router_transaction *transaction = client->transaction;
    if (!transaction) return;
    client->transaction = NULL;
    transaction->group->clients[client->member.index] = NULL;
    if (--transaction->group->client_count == 0) transaction->group->on_empty(transaction);
}

void coordinator_member_leave(struct coordinator_client *client) {
    leave_group(client);
    router_lane_leave(&client->member.place);
}

/* From its next attempt on. The first cause stands. */
static void ban(struct coordinator_member *member, enum router_alone_cause cause) {
    if (!member->alone) member->cause = cause;
    member->alone = true;
}

void coordinator_member_go_alone(struct coordinator_client *client, enum router_alone_cause cause) {
    ASSERT_CMP(cause, !=, ROUTER_ALONE_NO_CAUSE);
    coordinator_member_leave(client);
    coordinator_write_enter(client, WRITE_ROUTING);
    client->member.skips_lane = true;
    client->member.cause = cause;
    router_part_pause(router_call_part(client->call), 0);
}

/* ---- questions ---- */

/* Only the owner has the shares. They name every member that any copy of its prewrite has had. */
static bool takes_excerpt(const struct participant *participant, const struct txn_part *header) {
    const struct router_transaction *transaction = participant->transaction;
    return header->phase == TXN_RELEASE && participant->share_count > 0 &&
           transaction->group->fates.members > 0 &&
           feature_is_on(FEATURE_LARGE_GROUPS, transaction->coordinator->router->cluster_version);
}

void coordinator_group_fill(const struct participant *participant, struct txn_part *header) {
    struct router_transaction *transaction = participant->transaction;
    const struct router_group *group = transaction->group;
    struct buf bytes = {0};
    if (header->phase == TXN_PREWRITE) {
        for (uint32_t i = 0; i < participant->share_count; i++)
            txn_share_encode(&bytes, &participant->shares[i], group->members);
        header->members = (uint16_t)group->members;
        header->patience = participant->patience;
        header->shares = arena_copy(&transaction->arena, slice_from_buf(&bytes));
    } else if (header->commit_ts > 0 && takes_excerpt(participant, header)) {
        txn_excerpt_encode(&bytes, &group->fates, participant->shares, participant->share_count);
        header->decision = arena_copy(&transaction->arena, slice_from_buf(&bytes));
    } else if (header->commit_ts > 0) {
        header->decision = group->decision;
    }
    buf_done(&bytes);
}

bool coordinator_group_waits_for(const struct participant *participant, struct slice key) {
    const struct txn_command *command = &participant->command;
    for (const struct txn_op *op = command->ops; op < command->ops + command->op_count; op++)
        if (txn_group_op_takes_turns(op) && slice_equal(op->key, key)) return true;
    return false;
}

/* A large group might never find the keys of all members free. Meanwhile its locks in the other
 * ranges would make their holders roll back, and come again. */
bool coordinator_group_stop_waiting(struct participant *participant, struct slice key) {
    const struct txn_command *command = &participant->command;
    uint32_t writers = 0;
    for (uint32_t i = 0; i < command->op_count; i++)
        writers += slice_equal(command->ops[i].key, key);
    if (writers == participant->transaction->group->members) return false;
    /* Such a part is refused only for a key that the leader keeps for a waiting write. */
    if (participant->patience == TXN_NEVER_WAITS)
        return coordinator_group_withdraw(participant, key);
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

/* A copy of the earlier prewrite may still come first. Then its verdicts are the part's. */
bool coordinator_group_withdraw(struct participant *participant, struct slice key) {
    struct coordinator_client **clients = participant->transaction->group->clients;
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
                ban(&clients[share->member]->member, ROUTER_ALONE_CONTENTION);
            any = true;
        } else {
            keep_share(kept, &next);
        }
        next.ops += next.op_count;
        next.guards += next.guard_count;
    }
    return any;
}

void coordinator_group_note_claim(const struct participant *participant,
                                  const struct txn_lock *lock) {
    const struct txn_op *op = participant->command.ops;
    for (uint32_t i = 0; i < participant->share_count; i++) {
        const struct txn_share *share = &participant->shares[i];
        struct coordinator_client *client = participant->transaction->group->clients[share->member];
        for (uint32_t left = txn_share_op_count(share); left > 0; left--, op++)
            if (client && slice_equal(op->key, lock->key)) coordinator_claims_note(client, lock);
    }
}

void coordinator_group_give_way(const struct router_transaction *transaction,
                                const struct txn_lock *lock) {
    const struct router_group *group = transaction->group;
    for (uint32_t i = 0; i < group->members; i++)
        if (group->clients[i]) coordinator_lock_join(group->clients[i], lock);
}

bool coordinator_group_give_up_place(struct participant *participant, const struct txn_lock *lock) {
    const struct router_group *group = participant->transaction->group;
    for (uint32_t i = 0; i < group->members; i++)
        if (group->clients[i] &&
            !coordinator_lock_has_outlasted(group->clients[i], lock, &participant->stay, true))
            return false;
    for (uint32_t i = 0; i < group->members; i++)
        if (group->clients[i]) coordinator_lock_give_up_place(group->clients[i], lock);
    return true;
}

/* ---- the decision ---- */

void coordinator_group_learn(struct router_transaction *transaction, uint32_t members,
                             struct slice decision) {
    if (members == 0 && decision.len == 0) return;
    if (!transaction->group) {
        transaction->group = arena_alloc(&transaction->arena, sizeof(*transaction->group));
        *transaction->group = (struct router_group){.members = members};
    }
    if (decision.len > 0) transaction->group->decision = arena_copy(&transaction->arena, decision);
}

bool coordinator_group_decide(struct router_transaction *transaction) {
    struct arena *arena = &transaction->arena;
    struct slice *verdicts = ARENA_NEW_ARRAY(arena, struct slice, transaction->participant_count);
    struct buf decision = {0};
    for (uint32_t i = 0; i < transaction->participant_count; i++)
        verdicts[i] = transaction->participants[i].verdicts;
    enum status status = txn_group_decide(transaction->group->members, verdicts,
                                          transaction->participant_count, arena, &decision);
    if (status == STATUS_OK) coordinator_group_learn(transaction, 0, slice_from_buf(&decision));
    buf_done(&decision);
    return status == STATUS_OK;
}

/* ---- the members ---- */

/* It stays until its locks are released, because its next attempt would meet them. */
static void leave_out(struct coordinator_client *client) {
    if (client->state != WRITE_LEFT_OUT) coordinator_write_enter(client, WRITE_LEFT_OUT);
    router_call_part(client->call)->uncertain = false;
    router_lane_arrive(&client->member.place);
    router_admit_release(client->call);
}

/* Each range costs a group an entry, however few members it has. Without this, clients that wait
 * for their answers would stay in two groups that take turns. At a key that groups overwrite, the
 * first client to return would use up a whole turn alone. Members that hardly share a range gain
 * nothing by waiting. */
static void expect_return(const struct router_transaction *transaction) {
    const struct router_group *group = transaction->group;
    bool thin = group->members < ROUTER_GROUP_THIN_MEMBERS * transaction->participant_count;
    bool shares_keys = transaction->participants->patience == TXN_NEVER_WAITS;
    bool sparse = shares_keys && group->members >= ROUTER_SPARSE_MEMBERS_MIN &&
                  group->members < transaction->participant_count;
    for (uint32_t i = 0; i < group->members; i++) {
        if (!group->clients[i]) continue;
        const struct router_lane_place *place = &group->clients[i]->member.place;
        place->lane->sparse = sparse;
        if (!sparse && (thin || !shares_keys)) router_lane_expect_return(place);
    }
}

void coordinator_group_answer(struct router_transaction *transaction) {
    struct router_group *group = transaction->group;
    struct txn_decision decision;
    if (transaction->commit_ts == 0 || group->client_count == 0) return;
    if (txn_decision_decode(group->decision, transaction->commit_ts, &transaction->arena,
                            &decision) != STATUS_OK ||
        decision.members != group->members || decision.excerpt) {
        coordinator_group_abandon(transaction);
        return;
    }
    group->fates = decision;
    for (uint32_t i = 0; i < group->members; i++) {
        struct coordinator_client *client = group->clients[i];
        const struct txn_outcome *outcome = &decision.outcomes[i];
        if (!client) continue;
        if (outcome->result == TXN_ENDED) ban(&client->member, ROUTER_ALONE_SENT_BACK);
        if (txn_member_is_left_out(outcome)) leave_out(client);
    }
    expect_return(transaction);
    for (uint32_t i = 0; i < group->members; i++)
        if (group->clients[i] && !txn_member_is_left_out(&decision.outcomes[i]))
            router_call_answer(group->clients[i]->call, &decision.outcomes[i]);
}

/* Each waits for the first range that has left it out. One that has only counted on another member
 * joins the next group. */
static void line_up_left_outs(struct router_transaction *transaction) {
    const struct router_group *group = transaction->group;
    if (group->client_count == 0 || group->fates.members == 0) return;
    bool is_in_line[TXN_GROUP_MEMBERS_MAX] = {0};
    for (uint32_t i = 0; i < transaction->participant_count; i++) {
        const struct participant *part = &transaction->participants[i];
        struct decoder in = decoder_make(part->verdicts);
        struct txn_member_verdict verdict;
        while (txn_member_verdict_next(&in, &transaction->arena, &verdict) &&
               verdict.member < group->members) {
            struct coordinator_client *client = group->clients[verdict.member];
            if (verdict.outcome.result != TXN_LOCKED || is_in_line[verdict.member] || !client ||
                client->member.alone || client->sleep.wants_claims)
                continue;
            is_in_line[verdict.member] = true;
            coordinator_retry_join(client, part, verdict.outcome.index);
        }
    }
}

/* After a roll-back, or a turn at a key in vain, all members pause equally long, so that they stay
 * together. */
static uint64_t pause_of(const struct router_transaction *transaction) {
    const struct router_group *group = transaction->group;
    struct router *router = transaction->coordinator->router;
    uint32_t first = 0;
    if (group->client_count == 0) return 0;
    while (!group->clients[first])
        first++;
    bool was_in_vain = group->client_count == group->members &&
                       group->clients[first]->member.place.lane->key.len > 0;
    if (transaction->commit_ts > 0 && !was_in_vain) return 0;
    return router_backoff_us(router, router->config.backoff_min_us, DELAY_PREVIOUS_BATCH_US,
                             group->clients[first]->member.misses);
}

/* Of the writes that overwrite one key, only the first goes alone, and clears the way. Were it all,
 * the groups behind them would lose to them and break up in turn, for ever. */
static bool is_out_of_tries(struct coordinator_member *member, bool first) {
    if (++member->misses < ROUTER_GROUP_MISSES_MAX) return false;
    member->misses = 0;
    return first || member->place.lane->key.len == 0;
}

static void try_again(struct coordinator_client *client, uint64_t pause_us) {
    struct coordinator_member *member = &client->member;
    if (member->alone || member->skips_lane) {
        coordinator_member_go_alone(client, member->cause);
    } else if (coordinator_sleep_is_due(client) || member->place.lane->is_sequence) {
        coordinator_member_leave(client);
        coordinator_write_enter(client, WRITE_ROUTING);
        router_part_pause(router_call_part(client->call), pause_us);
    } else {
        coordinator_lock_leave(client);
        coordinator_write_enter(client, WRITE_QUEUED);
        router_lane_wait_again(&member->place, pause_us);
    }
}

void coordinator_group_give_back(struct router_transaction *transaction) {
    struct router_group *group = transaction->group;
    struct router_lanes *lanes = &transaction->coordinator->lanes;
    uint64_t pause_us = pause_of(transaction);
    /* Lone writes would only add to a load that was too much for their group. */
    bool has_failed = transaction->failed != ROUTER_OK && transaction->failed != ROUTER_BUSY &&
                      transaction->failed != ROUTER_TIMEOUT;
    if (transaction->failed == ROUTER_INVALID)
        lanes->closed_until_us = lanes->router->now_us + ROUTER_LANES_CLOSED_US;
    line_up_left_outs(transaction);
    for (uint32_t i = 0; group->client_count > 0 && i < group->members; i++)
        if (group->clients[i]) coordinator_claims_join(group->clients[i]);
    for (uint32_t i = group->members; group->client_count > 0 && i-- > 0;) {
        struct coordinator_client *client = group->clients[i];
        if (!client) continue;
        metric_add(&metric_router_transactions_retried_total, 1);
        leave_out(client);
        leave_group(client);
        client->member.was_left_out = transaction->commit_ts > 0;
        if (has_failed)
            ban(&client->member, ROUTER_ALONE_TROUBLE);
        else if (is_out_of_tries(&client->member, group->client_count == 0))
            ban(&client->member, ROUTER_ALONE_CONTENTION);
        try_again(client, pause_us);
    }
}

void coordinator_group_abandon(struct router_transaction *transaction) {
    struct router_group *group = transaction->group;
    for (uint32_t i = 0; group->client_count > 0; i++) {
        struct coordinator_client *client = group->clients[i];
        if (!client) continue;
        if (client->state == WRITE_LEFT_OUT) {
            coordinator_member_go_alone(client, ROUTER_ALONE_TROUBLE);
            continue;
        }
        coordinator_member_leave(client);
        coordinator_write_enter(client, WRITE_IN_DOUBT);
        coordinator_client_stop_waiting(client);
    }
}
