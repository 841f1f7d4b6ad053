/* Writes over several ranges, and transactions whose coordinator is gone: two-phase commit as
 * txn/participant/transaction.h has it, here from the side that asks.
 *
 *   PREWRITE  every part is asked to lock its keys, all at once. When all have, the transaction is
 *             committed and its client hears so
 *   CHECK     parts of which nobody is sure; it ends with all locked, or one that never will be.
 *             If a range does not answer, the router that began it may give it up (stall.c)
 *   FINISH    the anchor's range keeps the outcome. A refusal is told to the client only now
 *   RELEASE   the other ranges do as was decided
 *   FORGET    nobody can ask any more. Only who has begun the transaction may say so: who finishes
 *             another's does not know whether that one still wants to hear the outcome
 *
 * Each question is a write of its own, which the router sees through as any other; it may be asked
 * twice. A transaction that was rolled back for others' sake is tried again as a new one, as old as
 * the first. What there is to do after the client was answered goes on by itself; if this router
 * dies, whoever meets a lock goes on from CHECK at the anchor (recovery.c). */
#include "range/router/coordinator/transaction.h"

#include <inttypes.h>

#include "base/log.h"
#include "range/router/metrics.h"
#include "txn/participant/transaction.h"

/* Questions that fail again and again are left to whoever meets the locks. */
#define FAILURES_MAX 8u
/* A part is sent again so often for locks that are on their way out. */
#define RESENDS_MAX 3u
/* Enough for a transaction of two parts; thousands may be open. */
#define ARENA_BLOCK_BYTES 4096u

static void advance(struct router_transaction *transaction);

/* ---- asking ---- */

static void close_one(struct router_transaction *transaction) {
    ASSERT_CMP(transaction->open, >, 0);
    if (--transaction->open == 0) advance(transaction);
}

/* Some may be answered at once: the phase is not over before all are asked (close_one). */
static void begin_phase(struct router_transaction *transaction, enum phase phase) {
    transaction->phase = phase;
    transaction->open++;
}

static void on_answer(void *ctx, const struct router_reply *reply);

/* 0: the router's default. A prewrite ends just before the client's time does, which then hears
 * what stood in the way. So does the wait for a stalled range. */
static uint64_t deadline_of(const struct hold_part *part, enum txn_phase phase) {
    const struct router_transaction *transaction = part->transaction;
    const struct router *router = transaction->router;
    if (!transaction->call) return 0;
    uint64_t client_us = transaction->call->deadline.node.key - 1;
    if (phase == TXN_PREWRITE || (phase == TXN_RELEASE && part->stalled)) return client_us;
    bool outlasts_default = client_us > router->now_us + router->config.default_timeout_us;
    return phase == TXN_FINISH && transaction->given_up && outlasts_default ? client_us : 0;
}

/* `fields` and `command` have what the phase has of its own. */
static void ask(struct hold_part *part, enum txn_phase phase, struct txn_part *fields,
                struct txn_command *command) {
    struct router_transaction *transaction = part->transaction;
    struct router *router = transaction->router;
    struct router_request request = {.op = ROUTER_WRITE, .command = command};
    fields->phase = phase;
    fields->id = transaction->id;
    fields->age = transaction->age;
    fields->anchor = transaction->anchor;
    fields->key = part->key;
    command->part = fields;
    if (phase == TXN_PREWRITE) request.user = transaction->user;
    request.deadline_us = deadline_of(part, phase);
    if (part->unanswered_us == 0) part->unanswered_us = router->now_us;
    transaction->open++;
    part->question = router_submit_after(router, &request, 0, on_answer, part);
}

void coordinator_withdraw(struct router_transaction *transaction) {
    begin_phase(transaction, transaction->phase);
    for (uint32_t i = 0; i < transaction->part_count; i++)
        if (transaction->parts[i].question)
            router_call_expire(transaction->parts[i].question, NULL);
    close_one(transaction);
}

static void stop_heartbeat(struct router_transaction *transaction) {
    if (transaction->heartbeat) router_heartbeat_stop(transaction->heartbeat);
    transaction->heartbeat = NULL;
}

static void ask_plainly(struct hold_part *part, enum txn_phase phase) {
    struct txn_part fields = {0};
    struct txn_command command = {0};
    ask(part, phase, &fields, &command);
}

static void prewrite(struct hold_part *part) {
    struct router_transaction *transaction = part->transaction;
    struct txn_part fields = {0};
    struct txn_command command = part->command;
    struct buf others = {0}, numbers = {0};
    if (part == transaction->parts) {
        command.request_id = transaction->request_id;
        for (uint32_t i = 1; i < transaction->part_count; i++)
            encode_bytes(&others, transaction->parts[i].key);
        for (uint32_t i = 0; i < transaction->number_count; i++)
            encode_varint(&numbers, transaction->number_parts[i]);
        fields = (struct txn_part){.fingerprint = transaction->fingerprint,
                                   .other_count = transaction->part_count - 1,
                                   .others = slice_from_buf(&others),
                                   .number_count = transaction->number_count,
                                   .numbers = slice_from_buf(&numbers)};
    }
    ask(part, TXN_PREWRITE, &fields, &command);
    buf_done(&others);
    buf_done(&numbers);
}

static void check_unknown(struct router_transaction *transaction) {
    begin_phase(transaction, CHECK);
    for (uint32_t i = 0; i < transaction->part_count; i++)
        if (transaction->parts[i].hold == HOLD_UNKNOWN)
            ask_plainly(&transaction->parts[i], TXN_CHECK);
    close_one(transaction);
}

static void finish(struct router_transaction *transaction) {
    struct txn_part fields = {.fingerprint = transaction->fingerprint,
                              .commit_ts = transaction->commit_ts,
                              .inserts = transaction->inserts};
    struct txn_command command = {.request_id = transaction->request_id};
    if (txn_command_is_attempt(&transaction->parts->command)) { /* its conflict is not for good */
        command.guards = transaction->parts->command.guards;
        command.guard_count = 1;
    }
    struct buf outcome = {0};
    if (transaction->told) txn_outcome_encode(&outcome, &transaction->outcome);
    fields.outcome = slice_from_buf(&outcome);
    begin_phase(transaction, FINISH);
    ask(transaction->parts, TXN_FINISH, &fields, &command);
    buf_done(&outcome);
    close_one(transaction);
}

static void release_from(struct hold_part *part, struct slice from) {
    struct txn_part fields = {.commit_ts = part->transaction->commit_ts, .from = from};
    struct txn_command command = {0};
    ask(part, TXN_RELEASE, &fields, &command);
}

static void release(struct router_transaction *transaction) {
    begin_phase(transaction, RELEASE);
    transaction->all_released = true;
    if (transaction->given_up) stop_heartbeat(transaction); /* its client may wait for long */
    for (uint32_t i = 0; i < transaction->part_count; i++) {
        struct hold_part *part = &transaction->parts[i];
        /* What was committed is released everywhere: who said that a part is over may have done
         * half of it. */
        bool locked = part->hold != HOLD_NEVER || transaction->commit_ts > 0;
        if ((locked || part->stalled) && part->first.len > 0) release_from(part, part->first);
    }
    close_one(transaction);
}

static void forget(struct router_transaction *transaction) {
    begin_phase(transaction, FORGET);
    ask_plainly(transaction->parts, TXN_FORGET);
    close_one(transaction);
}

/* ---- the client ---- */

void router_transaction_leave(struct router_call *call) {
    if (!call->transaction) return;
    stop_heartbeat(call->transaction);
    call->transaction->call = NULL;
    call->transaction = NULL;
}

static struct router_part *part_of(const struct router_call *call) {
    return CONTAINER_OF(call->parts.next, struct router_part, in_call);
}

static void answer(struct router_transaction *transaction) {
    struct router_call *call = transaction->call;
    struct router_reply reply = {.code = ROUTER_OK, .outcome = &transaction->outcome};
    if (!call) return;
    router_transaction_leave(call);
    router_call_finish(call, &reply);
}

/* Nothing came of it: its client hears what stood in the way, or it is tried once more. (Or it was
 * done, and the next attempt finds the results.) */
static void give_back(struct router_transaction *transaction) {
    struct router_call *call = transaction->call;
    struct router *router = transaction->router;
    if (!call) return;
    struct router_part *part = part_of(call);
    router_transaction_leave(call);
    part->uncertain = call->was_uncertain || transaction->commit_ts > 0;
    if (transaction->failed != ROUTER_OK && !part->uncertain) {
        call->retry_after_us = ROUTER_RETRY_AFTER_US;
        router_call_fail(call, transaction->failed, slice_from_buf(&transaction->why));
        return;
    }
    metric_add(&metric_router_transactions_retried_total, 1);
    router_part_pause(part, router_backoff_us(router, router->config.backoff_min_us,
                                              router->config.backoff_max_us, part->pauses++));
}

void coordinator_free(struct router_transaction *transaction) {
    if (transaction->call) router_transaction_leave(transaction->call);
    ASSERT(bytesmap_remove(&transaction->router->transactions, transaction->by_id.key));
    router_timer_clear(transaction->router, &transaction->stall_timer);
    buf_done(&transaction->why);
    arena_done(&transaction->arena);
    memory_free(transaction);
}

/* ---- deciding ---- */

/* Every result in the order of the operations; false: an answer that had some is lost. */
static bool merge_numbers(struct router_transaction *transaction, struct txn_outcome *outcome) {
    uint32_t count = transaction->number_count;
    if (count > 0) outcome->numbers = ARENA_NEW_ARRAY(&transaction->arena, int64_t, count);
    for (uint32_t i = 0; i < transaction->part_count; i++)
        transaction->parts[i].next_number = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (transaction->number_parts[i] >= transaction->part_count) return false;
        struct hold_part *part = &transaction->parts[transaction->number_parts[i]];
        if (part->next_number == part->number_count) return false;
        outcome->numbers[i] = part->numbers[part->next_number++];
    }
    outcome->number_count = count;
    return true;
}

void coordinator_set_committed(struct router_transaction *transaction, uint64_t commit_ts) {
    transaction->commit_ts = commit_ts;
    transaction->outcome = (struct txn_outcome){.result = TXN_DONE, .commit_ts = commit_ts};
    transaction->told = merge_numbers(transaction, &transaction->outcome);
}

static uint64_t greatest_lock_ts(const struct router_transaction *transaction) {
    uint64_t greatest = 0;
    for (uint32_t i = 0; i < transaction->part_count; i++)
        if (transaction->parts[i].lock_ts > greatest) greatest = transaction->parts[i].lock_ts;
    return greatest;
}

static uint32_t count_holds(const struct router_transaction *transaction, enum hold hold) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < transaction->part_count; i++)
        if (transaction->parts[i].hold == hold) count++;
    return count;
}

static bool is_untouched(const struct router_transaction *transaction) {
    for (uint32_t i = 0; i < transaction->part_count; i++)
        if (!transaction->parts[i].untouched) return false;
    return true;
}

static bool is_of_a_guard(const struct txn_outcome *outcome) {
    return outcome->result == TXN_REFUSED_GUARD || outcome->result == TXN_REFUSED_TOO_OLD;
}

/* Guards come before operations. A guard that has met a lock may yet fail: then the client must
 * hear of a conflict, and not that an operation which it made from an old read is refused for good.
 */
static bool is_refusal_premature(const struct router_transaction *transaction) {
    if (!transaction->told || is_of_a_guard(&transaction->outcome)) return false;
    for (uint32_t i = 0; i < transaction->part_count; i++) {
        const struct hold_part *part = &transaction->parts[i];
        bool guarded = part->command.guard_count > txn_command_is_attempt(&part->command);
        if (guarded && part->hold != HOLD_LOCKED && !part->refused) return true;
    }
    return false;
}

/* Another router has finished it. If the results are lost with an answer, the request's next
 * attempt finds them in its record. */
static void go_on_committed(struct router_transaction *transaction) {
    if (transaction->told) {
        answer(transaction);
    } else if (transaction->call && !transaction->call->has_request_id) {
        struct router_call *call = transaction->call;
        router_transaction_leave(call);
        router_call_abandon(call, SLICE_LITERAL("the write was done, and its results were lost"));
    }
    coordinator_linger(transaction, release);
}

static void after_finish(struct router_transaction *transaction) {
    if (!transaction->kept) {
        if (transaction->failures++ < FAILURES_MAX)
            finish(transaction);
        else
            coordinator_free(transaction);
    } else if (transaction->commit_ts > 0) {
        go_on_committed(transaction);
    } else {
        if (transaction->told) answer(transaction);
        release(transaction);
    }
}

void coordinator_decide(struct router_transaction *transaction) {
    if (transaction->kept) { /* the anchor was asked, and knew */
        after_finish(transaction);
    } else if (is_untouched(transaction)) {
        give_back(transaction);
        coordinator_free(transaction);
    } else if (count_holds(transaction, HOLD_LOCKED) == transaction->part_count) {
        coordinator_set_committed(transaction, greatest_lock_ts(transaction));
        ASSERT(transaction->told); /* every lock has told its results */
        answer(transaction);
        coordinator_linger(transaction, finish);
    } else if (count_holds(transaction, HOLD_NEVER) > 0 || transaction->given_up) {
        if (is_refusal_premature(transaction)) transaction->told = false; /* it is tried again */
        finish(transaction);
    } else if (transaction->failures++ < FAILURES_MAX) {
        check_unknown(transaction);
    } else {
        coordinator_free(transaction); /* its client hears UNKNOWN */
    }
}

static void advance(struct router_transaction *transaction) {
    bool forgets = transaction->phase == RELEASE && transaction->commit_ts > 0 &&
                   transaction->all_released && !transaction->recovers;
    if (transaction->router->closing) {
        coordinator_free(transaction);
    } else if (transaction->phase == PREWRITE || transaction->phase == CHECK) {
        coordinator_decide(transaction);
    } else if (transaction->phase == FINISH) {
        after_finish(transaction);
    } else if (forgets) {
        coordinator_linger(transaction, forget);
    } else {
        if (transaction->given_up) coordinator_after_stall(transaction);
        give_back(transaction);
        coordinator_free(transaction);
    }
}

/* ---- answers ---- */

void coordinator_keep_numbers(struct hold_part *part, const struct txn_outcome *outcome) {
    part->number_count = outcome->number_count;
    if (outcome->number_count == 0) return;
    part->numbers = ARENA_NEW_ARRAY(&part->transaction->arena, int64_t, outcome->number_count);
    memcpy(part->numbers, outcome->numbers, outcome->number_count * sizeof(int64_t));
}

static void keep_outcome(struct router_transaction *transaction,
                         const struct txn_outcome *outcome) {
    transaction->outcome = *outcome;
    transaction->outcome.detail = SLICE_EMPTY;
    transaction->told = true;
    if (outcome->number_count == 0) return;
    transaction->outcome.numbers =
        ARENA_NEW_ARRAY(&transaction->arena, int64_t, outcome->number_count);
    memcpy(transaction->outcome.numbers, outcome->numbers, outcome->number_count * sizeof(int64_t));
}

static void resolve_detail(struct router *router, struct slice detail) {
    struct txn_lock lock;
    if (txn_lock_decode(detail, &lock) == STATUS_OK) router_transaction_recover(router, &lock);
}

/* As the whole command would have been refused. */
static void keep_refusal(struct hold_part *part, const struct txn_outcome *outcome) {
    struct router_transaction *transaction = part->transaction;
    uint32_t guard_count = part->command.guard_count, index = outcome->index;
    bool guards = is_of_a_guard(outcome);
    /* Guards come before operations; else the first one counts. */
    bool precedes = guards && !transaction->kept && !is_of_a_guard(&transaction->outcome);
    if (transaction->told && !precedes) return;
    keep_outcome(transaction, outcome);
    if (outcome->result == TXN_REFUSED_WORK)
        transaction->outcome.index =
            index < guard_count ? part->guard_of[index]
                                : transaction->guard_count + part->op_of[index - guard_count];
    else
        transaction->outcome.index = guards ? part->guard_of[index] : part->op_of[index];
}

static bool is_older(const struct router_transaction *transaction, const struct txn_lock *lock) {
    if (transaction->age != lock->age) return transaction->age < lock->age;
    return memcmp(transaction->id.bytes, lock->id.bytes, sizeof(lock->id.bytes)) < 0;
}

struct router_transaction *coordinator_find(const struct router *router,
                                            const struct txn_lock *lock) {
    struct bytesmap_node *node =
        bytesmap_get(&router->transactions, slice_make(lock->id.bytes, sizeof(lock->id.bytes)));
    return node ? CONTAINER_OF(node, struct router_transaction, by_id) : NULL;
}

/* A client's next write meets the locks of its last one. That one is committed and waits for
 * nobody, so asking again is safe, and cheaper than a roll-back. In a crowd it is so only for
 * the one whose turn it is. */
static bool follows_commit(const struct hold_part *part, const struct txn_lock *lock) {
    const struct router_transaction *holder = coordinator_find(part->transaction->router, lock);
    const struct router_call *call = part->transaction->call;
    const struct txn_waiter *waiter = &call->key_wait.waiter;
    return holder && holder->commit_ts > 0 && part->resends < RESENDS_MAX &&
           (waiter->queue ? txn_waiter_holds(waiter) : part_of(call)->pauses == 0);
}

/* Those that want the same keys share one queue, whichever key each found locked first. */
static void join_queue(const struct hold_part *part, struct slice key) {
    const struct router_transaction *transaction = part->transaction;
    struct router_key_waits *waits = &transaction->router->key_waits;
    struct router_key_wait *wait = &transaction->call->key_wait;
    for (uint32_t i = 0; i < transaction->part_count; i++)
        router_key_wait_join_any(waits, wait, transaction->age, &transaction->parts[i].command);
    router_key_wait_join(waits, wait, transaction->age, &part->command, key);
}

/* The older one waits, the younger one goes out of the way (range/locks/lock_wait.c); but nobody
 * goes out of the way of the dead for ever. */
static void meet_lock(struct hold_part *part, struct slice detail) {
    struct router_transaction *transaction = part->transaction;
    struct txn_lock lock;
    bool for_update = detail.len == 0;
    /* A write that is about to wait for a stalled range takes no place ahead of others. */
    bool lines_up = transaction->call && !transaction->given_up;
    if (for_update && lines_up) router_write_claim_keys(transaction->call);
    if (txn_lock_decode(detail, &lock) != STATUS_OK || !transaction->call) return;
    if (lines_up &&
        transaction->guard_count == txn_command_is_attempt(&transaction->parts->command))
        join_queue(part, lock.key);
    bool older = is_older(transaction, &lock);
    if (older || part_of(transaction->call)->pauses >= ROUTER_LOCK_PAUSES_MAX)
        router_transaction_recover(transaction->router, &lock);
    if (!older && !follows_commit(part, &lock)) return;
    part->resends++;
    prewrite(part);
}

static void on_prewritten(struct hold_part *part, const struct router_reply *reply) {
    struct router_transaction *transaction = part->transaction;
    const struct txn_outcome *outcome = reply->outcome;
    if (reply->code == ROUTER_UNKNOWN) return;
    if (reply->code != ROUTER_OK) {
        /* This one was proposed nowhere. But LOCKED leaves no mark: a copy of the one before it may
         * have locked the part, or may still do so. */
        part->untouched = part->resends == 0;
        if (part->untouched) part->hold = HOLD_NEVER;
        if (transaction->failed == ROUTER_OK) buf_append(&transaction->why, reply->text);
        transaction->failed = reply->code;
    } else if (outcome->result == TXN_LOCKED) {
        meet_lock(part, outcome->detail);
    } else if (outcome->replayed || outcome->result == TXN_REFUSED_REQUEST_ID_REUSED) {
        keep_outcome(transaction, outcome); /* an earlier attempt has decided */
        part->hold = HOLD_NEVER;
        transaction->kept = true;
    } else if (outcome->result == TXN_DONE) {
        part->hold = HOLD_LOCKED;
        part->lock_ts = outcome->commit_ts;
        coordinator_keep_numbers(part, outcome);
    } else if (outcome->result == TXN_ENDED) {
        part->hold = HOLD_NEVER;
    } else if (outcome->result != TXN_REFUSED_WRONG_RANGE) {
        part->hold = HOLD_NEVER;
        part->refused = true;
        keep_refusal(part, outcome);
    }
}

/* The anchor's own locks are gone, unless some are in another range by now, or over the budget. */
static void pass_over_anchor(struct hold_part *part, struct slice detail) {
    struct slice start, end_key;
    if (part->first.len == 0 || txn_answered_span_decode(detail, &start, &end_key) != STATUS_OK)
        return;
    if (slice_compare(part->first, start) >= 0 &&
        (end_key.len == 0 || slice_compare(part->last, end_key) < 0))
        part->first = SLICE_EMPTY;
}

static void on_finished(struct hold_part *part, const struct router_reply *reply) {
    struct router_transaction *transaction = part->transaction;
    if (reply->code != ROUTER_OK) return;
    const struct txn_outcome *outcome = reply->outcome;
    if (outcome->result == TXN_LOCKED) {
        resolve_detail(transaction->router, outcome->detail);
        /* It is rolled back, but its refusal is not kept. Who has the anchor may be waiting for its
         * other locks: they are released, and the request is tried again. */
        transaction->kept = true;
        transaction->told = false;
        return;
    }
    transaction->kept = true;
    if (outcome->result == TXN_COMMITTED) {
        if (transaction->commit_ts == 0) coordinator_set_committed(transaction, outcome->commit_ts);
        pass_over_anchor(part, outcome->detail);
    } else if (outcome->result == TXN_ENDED) {
        /* Recovery hears this of a commit, too, when its coordinator has said FORGET since. */
        if (transaction->commit_ts > 0 && !transaction->recovers)
            log_error("router_transaction_rolled_back",
                      "commit_ts=%" PRIu64 " reason=\"all its parts were locked\"",
                      transaction->commit_ts);
        transaction->commit_ts = 0;
        pass_over_anchor(part, outcome->detail);
    } else {
        keep_outcome(transaction, outcome); /* an earlier attempt has decided */
    }
}

static void on_released(struct hold_part *part, const struct router_reply *reply) {
    struct slice start, end_key;
    if (reply->code == ROUTER_OK) part->stalled = false;
    if (reply->code != ROUTER_OK ||
        txn_answered_span_decode(reply->outcome->detail, &start, &end_key) != STATUS_OK) {
        part->transaction->all_released = false;
    } else if (end_key.len > 0 &&
               (reply->outcome->index > 0 || slice_compare(part->last, end_key) >= 0)) {
        release_from(part, arena_copy(&part->transaction->arena, end_key));
    }
}

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct hold_part *part = ctx;
    struct router_transaction *transaction = part->transaction;
    part->question = NULL;
    if (reply->code == ROUTER_OK) part->unanswered_us = 0;
    if (!transaction->router->closing) {
        if (transaction->phase == PREWRITE) on_prewritten(part, reply);
        if (transaction->phase == CHECK) coordinator_on_checked(part, reply);
        if (transaction->phase == FINISH) on_finished(part, reply);
        if (transaction->phase == RELEASE) on_released(part, reply);
    }
    close_one(transaction);
}

/* ---- beginning ---- */

struct router_transaction *coordinator_new(struct router *router, const struct txn_id *id) {
    struct router_transaction *transaction = MEMORY_NEW(struct router_transaction);
    transaction->router = router;
    arena_init(&transaction->arena, ARENA_BLOCK_BYTES);
    transaction->id = *id;
    bytesmap_put(&router->transactions, &transaction->by_id,
                 slice_make(transaction->id.bytes, sizeof(id->bytes)));
    return transaction;
}

static void draw_id(struct router *router, struct txn_id *id) {
    const uint64_t words[2] = {prng_next(&router->prng), prng_next(&router->prng)};
    _Static_assert(sizeof(words) == sizeof(id->bytes), "an id is two random words");
    memcpy(id->bytes, words, sizeof(words));
}

bool router_transaction_begin(struct router_part *part, struct slice *ret_missing) {
    struct router_call *call = part->call;
    struct txn_id id;
    draw_id(call->router, &id);
    struct router_transaction *transaction = coordinator_new(call->router, &id);
    if (!coordinator_cut(transaction, call->command, ret_missing)) {
        *ret_missing = arena_copy(&call->arena, *ret_missing);
        coordinator_free(transaction);
        return false;
    }
    transaction->age = call->age;
    if (call->user.len > 0) transaction->user = arena_copy(&transaction->arena, call->user);
    call->was_uncertain = part->uncertain;
    call->transaction = transaction;
    transaction->call = call;
    transaction->heartbeat = router_heartbeat_start(call->router, &id, transaction->anchor);
    part->state = PART_TRANSACTION;
    part->uncertain = true;
    coordinator_watch_for_stalls(transaction);
    begin_phase(transaction, PREWRITE);
    for (uint32_t i = 0; i < transaction->part_count; i++)
        if (transaction->parts[i].hold == HOLD_UNKNOWN) prewrite(&transaction->parts[i]);
    close_one(transaction);
    return true;
}
