/* Two-phase commit as txn/participant/transaction.h has it, from the side that asks. state.h names
 * the states, and `advance` makes the transition at the end of each round.
 *
 * When all participants have locked, the transaction is committed and its client hears so. A
 * refusal is told only when the anchor has recorded it. A transaction that was rolled back for
 * others' sake is tried again as a new one, as old as the first.
 *
 * Each question is a write of its own, and may be asked twice. What is left to do after the client
 * was answered goes on by itself. If this router dies, another one recovers it. */
#include "router/coordinator/commit/commit.h"

#include <inttypes.h>

#include "base/log.h"
#include "router/bulk.h"
#include "router/coordinator/batch/batch.h"
#include "router/metrics.h"
#include "storage/mvcc.h"
#include "txn/locks/fence.h"
#include "txn/participant/transaction.h"

/* Questions that fail again and again are left to whoever meets the locks. */
#define FAILURES_MAX 8u
/* A participant is sent again so often for locks that are on their way out. */
#define RESENDS_MAX 3u
/* A batch's part hears of one lock for update at a time. After so many, its members commit
 * unbatched. */
#define WITHDRAWALS_MAX 8U
/* Enough for a transaction of two participants; thousands may be open. */
#define ARENA_BLOCK_BYTES 4096u

static void advance(struct router_transaction *transaction);

/* ---- life ---- */

struct router_transaction *coordinator_new(struct router_coordinator *coordinator,
                                           const struct txn_id *id, enum coordinator_role role) {
    struct router_transaction *transaction = MEMORY_NEW(struct router_transaction);
    transaction->coordinator = coordinator;
    transaction->role = role;
    transaction->id = *id;
    coordinator->recoveries += role == COORDINATOR_RECOVERER;
    arena_init(&transaction->arena, ARENA_BLOCK_BYTES);
    bytesmap_put(&coordinator->transactions, &transaction->by_id,
                 slice_make(transaction->id.bytes, sizeof(id->bytes)));
    return transaction;
}

void coordinator_end(struct router_transaction *transaction) {
    ASSERT_CMP(transaction->open, ==, 0);
    coordinator_enter(transaction, COORDINATOR_ENDED);
    coordinator_client_abandon(transaction);
    ASSERT(bytesmap_remove(&transaction->coordinator->transactions, transaction->by_id.key));
    router_timer_clear(transaction->coordinator->router, &transaction->stall_alarm.timer);
    transaction->coordinator->recoveries -= transaction->role == COORDINATOR_RECOVERER;
    buf_done(&transaction->why);
    arena_done(&transaction->arena);
    memory_free(transaction);
}

/* ---- asking ---- */

/* A question may be answered at once. So the round counts as an open question itself, which its
 * caller closes when all are asked. */
static void begin_round(struct router_transaction *transaction, enum coordinator_state state) {
    coordinator_enter(transaction, state);
    transaction->open++;
}

static void close_one(struct router_transaction *transaction) {
    ASSERT_CMP(transaction->open, >, 0);
    if (--transaction->open == 0) advance(transaction);
}

static void on_answer(void *ctx, const struct router_reply *reply);

/* 0: the router's default. A prewrite ends just before the client's time does, which then hears
 * what stood in the way. So does the wait for a stalled range. */
static uint64_t deadline_of(const struct participant *participant, enum txn_phase phase) {
    const struct router_transaction *transaction = participant->transaction;
    const struct router *router = transaction->coordinator->router;
    if (transaction->batch && phase == TXN_PREWRITE) return transaction->batch->deadline_us - 1;
    if (!transaction->client) return 0;
    uint64_t client_us = transaction->client->call->deadline.node.key - 1;
    if (phase == TXN_PREWRITE || (phase == TXN_RELEASE && participant->stalled)) return client_us;
    bool outlasts_default = client_us > router->now_us + router->config.default_timeout_us;
    return transaction->state == COORDINATOR_ABANDONING && outlasts_default ? client_us : 0;
}

static bool needs_no_mark(const struct participant *participant, const struct txn_part *header) {
    const struct router_transaction *transaction = participant->transaction;
    bool ends_part =
        header->phase == TXN_FORGET || (header->phase == TXN_RELEASE && !header->early);
    return ends_part && participant->sent_once && transaction->commit_ts > 0;
}

/* `header` and `command` have what the phase has of its own. */
static void ask(struct participant *participant, enum txn_phase phase, struct txn_part *header,
                struct txn_command *command) {
    struct router_transaction *transaction = participant->transaction;
    struct router *router = transaction->coordinator->router;
    struct router_request request = {.op = ROUTER_WRITE, .command = command};
    header->phase = phase;
    header->id = transaction->id;
    header->age = transaction->age;
    header->anchor = transaction->anchor;
    header->key = participant->key;
    header->unmarked = needs_no_mark(participant, header);
    if (transaction->batch) coordinator_batch_fill(participant, header);
    command->part = header;
    if (phase == TXN_PREWRITE) request.user = transaction->user;
    if (phase == TXN_PREWRITE && transaction->client && transaction->client->call->holds_claims)
        request.claim_age = transaction->age; /* of a step, it only matters that it is not 0 */
    request.deadline_us = deadline_of(participant, phase);
    if (participant->unanswered_us == 0) participant->unanswered_us = router->now_us;
    transaction->open++;
    participant->phase = phase;
    participant->question =
        router_call_start(router, &request, coordinator_service(phase), 0, on_answer, participant);
}

static void ask_plainly(struct participant *participant, enum txn_phase phase) {
    struct txn_part header = {0};
    struct txn_command command = {0};
    ask(participant, phase, &header, &command);
}

static void prewrite(struct participant *participant) {
    struct router_transaction *transaction = participant->transaction;
    struct txn_part header = {0};
    struct txn_command command = participant->command;
    struct buf others = {0}, numbers = {0};
    if (participant == transaction->participants) {
        command.request_id = transaction->request_id;
        for (uint32_t i = 1; i < transaction->participant_count; i++)
            encode_bytes(&others, transaction->participants[i].key);
        /* An anchor names another part. A fence in one range names one that never comes. */
        bool is_unbatched = transaction->participant_count == 1;
        ASSERT(!is_unbatched || txn_id_is_fence(&transaction->id));
        if (is_unbatched) encode_bytes(&others, participant->last);
        for (uint32_t i = 0; i < transaction->number_count; i++)
            encode_varint(&numbers, transaction->number_sources[i]);
        header = (struct txn_part){.fingerprint = transaction->fingerprint,
                                   .other_count = transaction->participant_count - 1 + is_unbatched,
                                   .others = slice_from_buf(&others),
                                   .number_count = transaction->number_count,
                                   .numbers = slice_from_buf(&numbers)};
    }
    ask(participant, TXN_PREWRITE, &header, &command);
    buf_done(&others);
    buf_done(&numbers);
}

void coordinator_prewrite(struct router_transaction *transaction, enum coordinator_state state) {
    begin_round(transaction, state);
    for (uint32_t i = 0; i < transaction->participant_count; i++)
        if (transaction->participants[i].hold == HOLD_UNKNOWN)
            prewrite(&transaction->participants[i]);
    close_one(transaction);
}

static void prewrite_next(const struct participant *participant) {
    const struct router_transaction *transaction = participant->transaction;
    struct participant *next = participant->next;
    if (!next || transaction->state != COORDINATOR_PREWRITING || !transaction->client ||
        transaction->outcome || transaction->failed != ROUTER_OK)
        return;
    next->hold = HOLD_UNKNOWN;
    next->untouched = false;
    prewrite(next);
}

void coordinator_give_up(struct router_transaction *transaction) {
    begin_round(transaction, COORDINATOR_GIVING_UP);
    for (uint32_t i = 0; i < transaction->participant_count; i++)
        if (transaction->participants[i].question)
            router_call_expire(transaction->participants[i].question, NULL);
    close_one(transaction);
}

static void check_unknown(struct router_transaction *transaction) {
    begin_round(transaction, COORDINATOR_CHECKING);
    for (uint32_t i = 0; i < transaction->participant_count; i++)
        if (transaction->participants[i].hold == HOLD_UNKNOWN)
            ask_plainly(&transaction->participants[i], TXN_CHECK);
    close_one(transaction);
}

static void ask_to_finish(struct router_transaction *transaction, bool early) {
    struct txn_part header = {.fingerprint = transaction->fingerprint,
                              .commit_ts = transaction->commit_ts,
                              .inserts = transaction->inserts,
                              .early = early};
    struct txn_command command = {.request_id = transaction->request_id};
    const struct txn_command *anchored = &transaction->participants->command;
    command.reserved = anchored->reserved;
    command.short_lived = anchored->short_lived;
    if (!transaction->batch &&
        txn_command_is_attempt(anchored)) { /* its conflict is not for good */
        command.guards = anchored->guards;
        command.guard_count = 1;
    }
    struct buf outcome = {0};
    if (transaction->outcome && !transaction->guessed_wrong) {
        struct txn_outcome recorded = *transaction->outcome;
        recorded.detail = SLICE_EMPTY; /* no record keeps the key that was written */
        txn_outcome_encode(&outcome, &recorded);
    }
    header.outcome = slice_from_buf(&outcome);
    ask(transaction->participants, TXN_FINISH, &header, &command);
    buf_done(&outcome);
}

static void finish(struct router_transaction *transaction, enum coordinator_state state) {
    begin_round(transaction, state);
    ask_to_finish(transaction, false);
    close_one(transaction);
}

/* All participants hear of the commit at once. Only an owner that can no longer give up may say so
 * before the anchor has recorded it. */
static void hand_over(struct router_transaction *transaction) {
    ASSERT_CMP(transaction->state, ==, COORDINATOR_COMMITTED);
    metric_add(&metric_router_transactions_handed_over_total, 1);
    begin_round(transaction, COORDINATOR_COMMITTING);
    ask_to_finish(transaction, true);
    for (uint32_t i = 1; i < transaction->participant_count; i++) {
        struct participant *participant = &transaction->participants[i];
        struct txn_part header = {
            .commit_ts = transaction->commit_ts, .from = participant->key, .early = true};
        struct txn_command command = {0};
        ask(participant, TXN_RELEASE, &header, &command);
    }
    close_one(transaction);
}

static void release_from(struct participant *participant, struct slice from) {
    struct txn_part header = {.commit_ts = participant->transaction->commit_ts, .from = from};
    struct txn_command command = {0};
    ask(participant, TXN_RELEASE, &header, &command);
}

/* Asks the first of a line that needs it, from this participant on. */
static void release_line(struct participant *participant) {
    for (; participant; participant = participant->next) {
        const struct router_transaction *transaction = participant->transaction;
        /* What was committed is released everywhere: who said that a participant is over may have
         * done half of it. */
        bool locked = participant->hold != HOLD_NEVER || transaction->commit_ts > 0;
        if ((locked || participant->stalled) && participant->first.len > 0) {
            release_from(participant, participant->first);
            return;
        }
    }
}

static void release(struct router_transaction *transaction, enum coordinator_state state) {
    begin_round(transaction, state);
    if (transaction->role == COORDINATOR_RECOVERER) coordinator_form_lines(transaction);
    for (uint32_t i = 0; i < transaction->participant_count; i++)
        if (!transaction->participants[i].follows) release_line(&transaction->participants[i]);
    if (transaction->batch) coordinator_batch_give_back(transaction);
    close_one(transaction);
}

void coordinator_resume(struct router_transaction *transaction) {
    if (transaction->state == COORDINATOR_COMMITTED && transaction->hands_over) {
        hand_over(transaction);
    } else if (transaction->state == COORDINATOR_COMMITTED) {
        finish(transaction, COORDINATOR_COMMITTING);
    } else if (transaction->state == COORDINATOR_RECORDED) {
        release(transaction, COORDINATOR_RELEASING);
    } else {
        begin_round(transaction, COORDINATOR_FORGETTING);
        ask_plainly(transaction->participants, TXN_FORGET);
        close_one(transaction);
    }
}

/* ---- deciding ---- */

/* Every result in the order of the operations; false: an answer that had some is lost. */
static bool merge_numbers(struct router_transaction *transaction, struct txn_outcome *outcome) {
    uint32_t count = transaction->number_count;
    if (count > 0) outcome->numbers = ARENA_NEW_ARRAY(&transaction->arena, txn_amount, count);
    for (uint32_t i = 0; i < transaction->participant_count; i++)
        transaction->participants[i].next_number = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (transaction->number_sources[i] >= transaction->participant_count) return false;
        struct participant *participant =
            &transaction->participants[transaction->number_sources[i]];
        if (participant->next_number == participant->number_count) return false;
        outcome->numbers[i] = participant->numbers[participant->next_number++];
    }
    outcome->number_count = count;
    return true;
}

void coordinator_set_committed(struct router_transaction *transaction, uint64_t commit_ts) {
    transaction->commit_ts = commit_ts;
    struct txn_outcome *outcome = arena_alloc(&transaction->arena, sizeof(*outcome));
    *outcome = (struct txn_outcome){.result = TXN_DONE, .commit_ts = commit_ts};
    transaction->outcome = merge_numbers(transaction, outcome) ? outcome : NULL;
}

static uint64_t greatest_lock_ts(const struct router_transaction *transaction) {
    uint64_t greatest = 0;
    for (uint32_t i = 0; i < transaction->participant_count; i++)
        if (transaction->participants[i].lock_ts > greatest)
            greatest = transaction->participants[i].lock_ts;
    return greatest;
}

static uint32_t count_holds(const struct router_transaction *transaction, enum hold hold) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < transaction->participant_count; i++)
        if (transaction->participants[i].hold == hold) count++;
    return count;
}

static bool is_untouched(const struct router_transaction *transaction) {
    for (uint32_t i = 0; i < transaction->participant_count; i++)
        if (!transaction->participants[i].untouched) return false;
    return true;
}

static bool is_of_a_guard(const struct txn_outcome *outcome) {
    return outcome->result == TXN_REFUSED_GUARD || outcome->result == TXN_REFUSED_TOO_OLD;
}

/* Guards come before operations. A guard that has met a lock may yet fail: then the client must
 * hear of a conflict, and not that an operation which it made from an old read is refused for good.
 */
static bool is_refusal_premature(const struct router_transaction *transaction) {
    if (!transaction->outcome || is_of_a_guard(transaction->outcome)) return false;
    for (uint32_t i = 0; i < transaction->participant_count; i++) {
        const struct participant *participant = &transaction->participants[i];
        if (participant->follows && participant->untouched) continue; /* it would never be asked */
        bool guarded =
            participant->command.guard_count > txn_command_is_attempt(&participant->command);
        if (guarded && participant->hold != HOLD_LOCKED && !participant->refused) return true;
    }
    return false;
}

static bool is_released(const struct router_transaction *transaction) {
    for (uint32_t i = 0; i < transaction->participant_count; i++)
        if (transaction->participants[i].first.len > 0) return false;
    return true;
}

static bool may_repeat_round(struct router_transaction *transaction) {
    return transaction->failures++ < FAILURES_MAX;
}

static void give_back(struct router_transaction *transaction) {
    coordinator_client_give_back(transaction);
    coordinator_end(transaction);
}

/* The anchor has told the outcome, whatever it was asked for. */
static void follow_record(struct router_transaction *transaction) {
    bool gave_up =
        transaction->state == COORDINATOR_GIVING_UP || transaction->state == COORDINATOR_ABANDONING;
    if (gave_up) coordinator_heartbeat_stop(transaction); /* its client may wait for long */
    coordinator_client_answer(transaction);
    if (transaction->commit_ts > 0) {
        coordinator_enter(transaction, COORDINATOR_RECORDED);
        coordinator_linger(transaction);
    } else {
        release(transaction, gave_up ? COORDINATOR_AWAITING_RANGE : COORDINATOR_ROLLING_BACK);
    }
}

/* A fence has all its locks, and keeps them until its call ends. Nobody is told "committed", so the
 * owner may still give up then (stall.c). */
static void stand(struct router_transaction *transaction) {
    if (!transaction->client) {
        coordinator_give_up(transaction);
        return;
    }
    struct router_fence *fence = transaction->client->fence;
    fence->standing = transaction;
    fence->settled(fence->ctx);
}

static void commit(struct router_transaction *transaction) {
    if (transaction->role == COORDINATOR_OWNER && txn_id_is_fence(&transaction->id)) {
        stand(transaction);
        return;
    }
    if (transaction->batch && !coordinator_batch_decide(transaction)) {
        log_error("router_group_undecided", "reason=\"a range's votes are malformed\"");
        coordinator_end(transaction);
        return;
    }
    coordinator_set_committed(transaction, greatest_lock_ts(transaction));
    ASSERT(transaction->outcome); /* every lock has told its results */
    if (transaction->role == COORDINATOR_RECOVERER) {
        finish(transaction, COORDINATOR_COMMITTING);
        return;
    }
    coordinator_enter(transaction, COORDINATOR_COMMITTED); /* before anybody is told */
    coordinator_client_answer(transaction);
    coordinator_linger(transaction);
}

void coordinator_decide(struct router_transaction *transaction) {
    bool gave_up = transaction->state == COORDINATOR_GIVING_UP;
    if (transaction->participants->recorded) {
        follow_record(transaction);
    } else if (is_untouched(transaction)) {
        give_back(transaction);
    } else if (gave_up || count_holds(transaction, HOLD_NEVER) > 0) {
        if (is_refusal_premature(transaction)) transaction->outcome = NULL; /* it is tried again */
        finish(transaction, gave_up ? COORDINATOR_ABANDONING : COORDINATOR_ABORTING);
    } else if (count_holds(transaction, HOLD_LOCKED) == transaction->participant_count) {
        commit(transaction);
    } else if (may_repeat_round(transaction)) {
        check_unknown(transaction);
    } else {
        coordinator_end(transaction); /* its client hears UNKNOWN */
    }
}

static void advance(struct router_transaction *transaction) {
    enum coordinator_state state = transaction->state;
    if (transaction->coordinator->router->closing) {
        coordinator_end(transaction);
    } else if (coordinator_state_undecided(state)) {
        coordinator_decide(transaction);
    } else if (state == COORDINATOR_COMMITTING || state == COORDINATOR_ABORTING ||
               state == COORDINATOR_ABANDONING) {
        if (transaction->participants->recorded)
            follow_record(transaction);
        else if (may_repeat_round(transaction))
            finish(transaction, state);
        else
            coordinator_end(transaction);
    } else if (state == COORDINATOR_RELEASING && transaction->role == COORDINATOR_OWNER &&
               is_released(transaction)) {
        coordinator_enter(transaction, COORDINATOR_RELEASED);
        coordinator_linger(transaction);
    } else {
        give_back(transaction);
    }
}

/* ---- answers ---- */

static txn_amount *copy_numbers(struct router_transaction *transaction,
                                const struct txn_outcome *outcome) {
    if (outcome->number_count == 0) return NULL;
    return memcpy(ARENA_NEW_ARRAY(&transaction->arena, txn_amount, outcome->number_count),
                  outcome->numbers, outcome->number_count * sizeof(txn_amount));
}

void coordinator_keep_numbers(struct participant *participant, const struct txn_outcome *outcome) {
    if (outcome->detail.len > 0)
        participant->votes = arena_copy(&participant->transaction->arena, outcome->detail);
    participant->number_count = outcome->number_count;
    participant->numbers = copy_numbers(participant->transaction, outcome);
}

static void keep_outcome(struct router_transaction *transaction,
                         const struct txn_outcome *outcome) {
    struct txn_outcome *kept = transaction->outcome =
        arena_alloc(&transaction->arena, sizeof(*kept));
    *kept = *outcome;
    transaction->guessed_wrong = false;
    kept->detail = outcome->result == TXN_REFUSED_GUARD ||
                           outcome->result == TXN_REFUSED_PROTECTED /* the key at fault */
                       ? arena_copy(&transaction->arena, outcome->detail)
                       : SLICE_EMPTY;
    kept->numbers = copy_numbers(transaction, outcome);
}

/* As the whole command would have been refused. */
static void keep_refusal(struct participant *participant, const struct txn_outcome *outcome) {
    struct router_transaction *transaction = participant->transaction;
    uint32_t guard_count = participant->command.guard_count, index = outcome->index;
    bool guards = is_of_a_guard(outcome);
    /* Guards come before operations; else the first one counts. */
    bool precedes = guards && !transaction->participants->recorded;
    if (transaction->outcome && (!precedes || is_of_a_guard(transaction->outcome))) return;
    keep_outcome(transaction, outcome);
    transaction->guessed_wrong = txn_refusal_is_unrecorded(&participant->command, outcome);
    if (outcome->result == TXN_REFUSED_WORK)
        transaction->outcome->index =
            index < guard_count
                ? participant->guard_of[index]
                : transaction->guard_count + participant->op_of[index - guard_count];
    else
        transaction->outcome->index =
            guards ? participant->guard_of[index] : participant->op_of[index];
}

static bool is_older(const struct router_transaction *transaction, const struct txn_lock *lock) {
    if (transaction->age != lock->age) return transaction->age < lock->age;
    return memcmp(transaction->id.bytes, lock->id.bytes, sizeof(lock->id.bytes)) < 0;
}

static uint32_t pauses_of(const struct coordinator_client *client) {
    return router_call_part(client->call)->pauses;
}

/* A client's next write meets the locks of its last one. That one is committed and waits for
 * nobody, so asking again is safe, and cheaper than a roll-back. In a crowd it is so only for
 * the one whose turn it is. */
static bool follows_commit(const struct participant *participant, const struct txn_lock *lock) {
    const struct router_transaction *transaction = participant->transaction;
    const struct router_transaction *holder = coordinator_find(transaction->coordinator, lock);
    const struct coordinator_client *head = coordinator_key_head(transaction->client);
    return holder && holder->commit_ts > 0 && participant->resends < RESENDS_MAX &&
           (head ? head == transaction->client : pauses_of(transaction->client) == 0);
}

/* Those that want the same keys share one queue, whichever key each found locked first. */
static void join_queue(const struct participant *participant, struct slice key) {
    const struct router_transaction *transaction = participant->transaction;
    for (uint32_t i = 0; i < transaction->participant_count; i++)
        coordinator_key_join_any(transaction->client, &transaction->participants[i].command);
    coordinator_key_join(transaction->client, &participant->command, key);
}

/* The older one waits, the younger one goes out of the way (range/locks/lock_wait.c); but nobody
 * goes out of the way of the dead for ever, or keeps its other locks behind one that lasts. */
static void meet_lock(struct participant *participant, struct slice detail) {
    struct router_transaction *transaction = participant->transaction;
    struct txn_lock lock;
    /* A write that is about to wait for a stalled range takes no place ahead of others. */
    bool lines_up = transaction->client && transaction->state != COORDINATOR_GIVING_UP;
    if (txn_lock_decode(detail, &lock) != STATUS_OK || !transaction->client) return;
    if (lock.ts == 0) { /* for update: there is nothing to recover, and no age to compare */
        if (lines_up) coordinator_claims_note(transaction->client, &lock);
        return;
    }
    coordinator_note_holder(transaction->client->call, &lock);
    if (lines_up && !coordinator_lock_lasts(transaction->client) &&
        transaction->guard_count == txn_command_is_attempt(&transaction->participants->command))
        join_queue(participant, lock.key);
    bool older = is_older(transaction, &lock);
    if (older || pauses_of(transaction->client) >= ROUTER_LOCK_PAUSES_MAX)
        coordinator_recover(transaction->coordinator, &lock);
    if (!older && !follows_commit(participant, &lock)) {
        if (lines_up) coordinator_lock_join(transaction->client, &lock);
        return;
    }
    if (older && lines_up &&
        coordinator_lock_has_outlasted(transaction->client, &lock, &participant->stay, true)) {
        coordinator_lock_give_up_place(transaction->client, &lock);
        return;
    }
    participant->resends++;
    prewrite(participant);
}

/* As meet_lock for a key that the batch overwrites. Any other is kept for a write that waits at the
 * leader, or locked for update: the batch goes on without the members that need it. */
static void meet_lock_in_batch(struct participant *participant, struct slice detail) {
    struct router_transaction *transaction = participant->transaction;
    struct txn_lock lock;
    if (txn_lock_decode(detail, &lock) != STATUS_OK) lock = (struct txn_lock){0};
    if (lock.ts == 0) {
        coordinator_batch_note_claim(participant, &lock);
        bool is_hopeless = participant->resends >= WITHDRAWALS_MAX;
        if (!coordinator_batch_withdraw(participant, is_hopeless ? SLICE_EMPTY : lock.key)) return;
    } else if (!coordinator_batch_waits_for(participant, lock.key)) {
        if (!coordinator_batch_withdraw(participant, lock.key)) return;
    } else if (is_older(transaction, &lock)) {
        coordinator_recover(transaction->coordinator, &lock);
        if (!coordinator_batch_stop_waiting(participant, lock.key) &&
            coordinator_batch_give_up_place(participant, &lock))
            return;
    } else {
        const struct router_transaction *holder = coordinator_find(transaction->coordinator, &lock);
        bool is_leaving = holder && holder->commit_ts > 0 && participant->resends < RESENDS_MAX;
        if (!is_leaving && !coordinator_batch_stop_waiting(participant, lock.key)) {
            coordinator_batch_give_way(transaction, &lock);
            return;
        }
    }
    participant->resends++;
    prewrite(participant);
}

uint64_t coordinator_oracle_ts(const struct router_coordinator *coordinator) {
    if (coordinator->heard_ts == 0) return 0;
    const uint64_t since_ms = (coordinator->router->now_us - coordinator->heard_us) / 1000;
    return coordinator->heard_ts + (since_ms << MVCC_TS_COUNTER_BITS);
}

static void hear_time(struct router_coordinator *coordinator, const struct txn_outcome *outcome) {
    const uint64_t known_ts = coordinator->is_time_assumed ? 0 : coordinator->heard_ts;
    if (outcome->replayed || outcome->commit_ts <= known_ts) return;
    coordinator->is_time_assumed = false;
    coordinator->heard_ts = outcome->commit_ts;
    coordinator->heard_us = coordinator->router->now_us;
}

static void on_prewritten(struct participant *participant, const struct router_reply *reply) {
    struct router_transaction *transaction = participant->transaction;
    const struct txn_outcome *outcome = reply->outcome;
    if (reply->code == ROUTER_UNKNOWN) return;
    if (reply->code == ROUTER_OK) hear_time(transaction->coordinator, outcome);
    if (reply->code != ROUTER_OK) {
        /* This one was proposed nowhere. But LOCKED leaves no mark: a copy of the one before it may
         * have locked the participant, or may still do so. */
        participant->untouched = participant->resends == 0;
        if (participant->untouched) participant->hold = HOLD_NEVER;
        if (transaction->failed == ROUTER_OK) buf_append(&transaction->why, reply->text);
        transaction->failed = reply->code;
        if (transaction->client)
            transaction->client->call->met_standby = reply->reason == REASON_STANDBY;
    } else if (outcome->result == TXN_LOCKED && transaction->batch) {
        meet_lock_in_batch(participant, outcome->detail);
    } else if (outcome->result == TXN_LOCKED) {
        meet_lock(participant, outcome->detail);
    } else if (outcome->replayed || outcome->result == TXN_REFUSED_REQUEST_ID_REUSED) {
        keep_outcome(transaction, outcome); /* an earlier attempt has decided */
        participant->hold = HOLD_NEVER;
        transaction->participants->recorded = true;
    } else if (outcome->result == TXN_DONE) {
        participant->hold = HOLD_LOCKED;
        participant->lock_ts = outcome->commit_ts;
        coordinator_keep_numbers(participant, outcome);
        prewrite_next(participant);
    } else if (outcome->result == TXN_ENDED) {
        participant->hold = HOLD_NEVER;
    } else if (outcome->result != TXN_REFUSED_WRONG_RANGE) {
        participant->hold = HOLD_NEVER;
        participant->refused = true;
        keep_refusal(participant, outcome);
    }
}

/* The anchor's own locks are gone, unless some are in another range by now, or over the budget. */
static void pass_over_anchor(struct participant *participant, struct slice detail) {
    struct slice start, end_key;
    if (participant->first.len == 0 ||
        txn_answered_span_decode(detail, &start, &end_key) != STATUS_OK)
        return;
    if (slice_compare(participant->first, start) >= 0 &&
        (end_key.len == 0 || slice_compare(participant->last, end_key) < 0))
        participant->first = SLICE_EMPTY;
}

static void on_finished(struct participant *participant, const struct router_reply *reply) {
    struct router_transaction *transaction = participant->transaction;
    participant->finish_in_doubt |= reply->code == ROUTER_UNKNOWN || reply->was_in_doubt;
    if (reply->code != ROUTER_OK) return;
    const struct txn_outcome *outcome = reply->outcome;
    struct txn_lock lock;
    participant->recorded = true;
    if (outcome->result == TXN_LOCKED) {
        if (txn_lock_decode(outcome->detail, &lock) == STATUS_OK)
            coordinator_recover(transaction->coordinator, &lock);
        /* It is rolled back, but its refusal is not kept. Who has the anchor may be waiting for its
         * other locks: they are released, and the request is tried again. */
        transaction->outcome = NULL;
    } else if (outcome->result == TXN_COMMITTED) {
        coordinator_batch_learn(transaction, 0, txn_answered_decision(outcome->detail));
        if (transaction->commit_ts == 0) coordinator_set_committed(transaction, outcome->commit_ts);
        pass_over_anchor(participant, outcome->detail);
    } else if (outcome->result == TXN_ENDED) {
        /* Recovery hears this of a commit, too, when its coordinator has said FORGET since. */
        if (transaction->commit_ts > 0 && transaction->role == COORDINATOR_OWNER)
            log_error("router_transaction_rolled_back",
                      "commit_ts=%" PRIu64 " reason=\"all its participants were locked\"",
                      transaction->commit_ts);
        transaction->commit_ts = 0;
        pass_over_anchor(participant, outcome->detail);
    } else {
        /* An earlier attempt has decided, or an earlier copy of this very step. */
        keep_outcome(transaction, outcome);
        if (transaction->client && participant->finish_in_doubt)
            transaction->client->was_uncertain = true;
    }
}

static void on_released(struct participant *participant, const struct router_reply *reply) {
    struct slice start, end_key;
    if (reply->code != ROUTER_OK) return;
    participant->stalled = false;
    if (txn_answered_span_decode(reply->outcome->detail, &start, &end_key) != STATUS_OK) return;
    bool has_more = end_key.len > 0 &&
                    (reply->outcome->index > 0 || slice_compare(participant->last, end_key) >= 0);
    if (participant->transaction->state == COORDINATOR_COMMITTING) {
        participant->released_early = !has_more;
    } else if (has_more) {
        release_from(participant, arena_copy(&participant->transaction->arena, end_key));
    } else {
        participant->first = SLICE_EMPTY;
        release_line(participant->next);
    }
}

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct participant *participant = ctx;
    struct router_transaction *transaction = participant->transaction;
    const struct router_call *question = participant->question;
    if (participant->phase == TXN_PREWRITE && question) {
        participant->sent_once =
            reply->code == ROUTER_OK && question->attempts == 1 && participant->resends == 0;
        coordinator_client_prewritten(participant, question, reply);
    }
    participant->question = NULL;
    if (reply->code == ROUTER_OK) participant->unanswered_us = 0;
    if (!transaction->coordinator->router->closing) {
        enum txn_phase phase = participant->phase;
        if (phase == TXN_PREWRITE) on_prewritten(participant, reply);
        if (phase == TXN_CHECK) coordinator_on_checked(participant, reply);
        if (phase == TXN_FINISH) on_finished(participant, reply);
        if (phase == TXN_RELEASE) on_released(participant, reply);
    }
    close_one(transaction);
}
