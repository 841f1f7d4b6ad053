/* Where work enters the coordinator: requests, writes that span ranges, and locks in the way. */
#include "router/coordinator/coordinator.h"

#include "router/bulk.h"
#include "router/coordinator/batch/batch.h"
#include "router/coordinator/commit/commit.h"
#include "router/metrics.h"
#include "router/time_of_day.h"
#include "storage/mvcc.h"
#include "txn/expiry.h"
#include "txn/locks/fence.h"

static void port_submit(void *ctx, const struct router_request *request, router_done_fn *done,
                        void *done_ctx) {
    router_coordinator_submit(ctx, request, done, done_ctx);
}

static uint64_t port_now_us(void *ctx) {
    return ((const struct router_coordinator *)ctx)->router->now_us;
}

static void end_write(struct coordinator_client *client, const struct router_reply *reply) {
    if (client->state == WRITE_COMMITTING) coordinator_client_detach(client);
    coordinator_member_leave(client);
    coordinator_client_stop_waiting(client);
    coordinator_wait_done(client);
    struct txn_outcome outcome;
    const struct router_reply told = coordinator_forward_end(client, reply, &outcome);
    coordinator_write_enter(client, WRITE_ENDED);
    client->done(client->ctx, &told);
}

struct router_coordinator *router_coordinator_new(struct router *router) {
    struct router_coordinator *coordinator = MEMORY_NEW(struct router_coordinator);
    coordinator->router = router;
    coordinator->end_write = end_write;
    router->blame = coordinator_blame;
    coordinator->wait_queues.recover = coordinator_recover;
    coordinator->stall_us = ROUTER_STALL_ATTEMPT_TIMEOUTS * router->config.attempt_timeout_us;
    coordinator->linger_alarm.fire = coordinator_linger_alarm;
    list_init(&coordinator->lingering);
    list_init(&coordinator->handed_over);
    list_init(&coordinator->interval_locks);
    coordinator->shortcuts.port = (struct router_port){coordinator, port_submit, port_now_us};
    router_batch_queues_init(&coordinator->batch_queues, router, &coordinator->wait_queues);
    coordinator_forwards_init(&coordinator->forwards, router);
    coordinator_proxy_init(&coordinator->proxy);
    return coordinator;
}

void router_coordinator_free(struct router_coordinator *coordinator) {
    ASSERT(router_coordinator_idle(coordinator) && list_empty(&coordinator->interval_locks));
    bytesmap_done(&coordinator->transactions);
    idmap_done(&coordinator->heartbeats);
    bytesmap_done(&coordinator->shortcuts.reads);
    coordinator_wait_queues_done(&coordinator->wait_queues);
    router_batch_queues_done(&coordinator->batch_queues);
    coordinator_forwards_done(&coordinator->forwards);
    coordinator_proxy_done(&coordinator->proxy);
    memory_free(coordinator);
}

void router_coordinator_stop_handing_over(struct router_coordinator *coordinator) {
    coordinator->keeps_keys = true;
}

bool router_coordinator_idle(const struct router_coordinator *coordinator) {
    return coordinator->transactions.count == coordinator_standing_interval_locks(coordinator) &&
           coordinator->wait_queues.for_keys.count == 0 && coordinator->batch_queues.waiting == 0;
}

/* Then the clean-up that lingers travels with its batch. */
static bool may_wait_in_batch_queue(const struct router_coordinator *coordinator,
                                    const struct router_request *request) {
    return request->op == ROUTER_WRITE &&
           router_batch_queues_may_take(&coordinator->batch_queues, request->command);
}

void router_coordinator_submit(struct router_coordinator *coordinator,
                               const struct router_request *request, router_done_fn *done,
                               void *ctx) {
    if (router_request_has_cuts(request)) {
        coordinator_submit_large(coordinator, request, done, ctx);
        return;
    }
    if (request->op == ROUTER_SCAN && request->claim) {
        coordinator_submit_interval_claim(coordinator, request,
                                          (struct router_callback){done, ctx});
        return;
    }
    const struct txn_part *header = request->op == ROUTER_WRITE ? request->command->part : NULL;
    if (coordinator->transactions.count > 0 && request->op != ROUTER_WRITE)
        coordinator_linger_suspend(coordinator);
    else if (coordinator->transactions.count > 0 && !header &&
             !may_wait_in_batch_queue(coordinator, request))
        router_coordinator_drain(coordinator);
    const struct router_callback callback = router_shortcuts_attach(
        &coordinator->shortcuts, request, (struct router_callback){done, ctx});
    struct router_call *call = router_call_start(
        coordinator->router, request, header ? coordinator_service(header->phase) : CALL_CLIENT, 0,
        callback.done, callback.ctx);
    if (!call) return;
    if (request->op == ROUTER_WRITE && !header && txn_command_holds_interval(request->command))
        call->age = TXN_FENCE_AGE;
    if (request->sequence == 0) return;
    ASSERT(request->op == ROUTER_WRITE && request->has_private_id && !header);
    struct coordinator_member *member = &coordinator_client(coordinator, call)->member;
    member->sequence = request->sequence;
    member->exact_ops = request->exact_ops;
}

static void refuse_too_many_pieces(struct router_call *call) {
    struct buf text = {0};
    buf_printf(&text,
               "the write has more than %u guards and operations, as an interval counts once "
               "for each range that it lies in; guard or clear fewer or shorter intervals",
               TXN_COMMAND_PARTS_MAX);
    if (router_call_part(call)->uncertain)
        router_call_abandon(call, slice_from_buf(&text));
    else
        router_call_fail(call, ROUTER_INVALID, slice_from_buf(&text));
    buf_done(&text);
}

void router_assume_time_of_day(struct router *router, uint64_t wall_ms, uint64_t now_us) {
    struct router_coordinator *coordinator = router->coordinator;
    ASSERT_CMP(coordinator->heard_ts, ==, 0);
    coordinator->heard_ts = wall_ms << MVCC_TS_COUNTER_BITS;
    coordinator->heard_us = now_us;
    coordinator->is_time_assumed = true;
}

/* It is dated (txn/expiry.h) once the coordinator can estimate the oracle's time. */
static struct txn_id draw_id(const struct router_coordinator *coordinator) {
    struct prng *prng = &coordinator->router->prng;
    struct txn_id id;
    const uint64_t words[2] = {prng_next(prng), prng_next(prng)};
    _Static_assert(sizeof(words) == sizeof(id.bytes), "an id is two random words");
    memcpy(id.bytes, words, sizeof(words));
    const uint64_t now_ts = coordinator_oracle_ts(coordinator);
    if (now_ts > 0) txn_id_date(&id, now_ts);
    return id;
}

static void begin_transaction(struct coordinator_client *client) {
    struct router_call *call = client->call;
    struct router_part *part = router_call_part(call);
    struct txn_id id = draw_id(client->coordinator);
    if (client->fence) txn_id_make_fence(&id);
    struct router_transaction *transaction =
        coordinator_new(client->coordinator, &id, COORDINATOR_OWNER);
    if (!coordinator_cut(transaction, call->command, &client->large, &call->missing)) {
        call->missing = arena_copy(&call->arena, call->missing);
        coordinator_member_leave(client);
        router_admit_release(client->call);
        coordinator_end(transaction);
        router_part_await_map(part);
        return;
    }
    if (client->fence) coordinator_fence_mark(client->fence, transaction);
    metric_add(&metric_router_transactions_total, 1);
    if (!client->member.was_counted) router_unbatched_count(client->member.cause);
    client->member.was_counted = true;
    transaction->age = call->age;
    if (call->user.len > 0) transaction->user = arena_copy(&transaction->arena, call->user);
    transaction->client = client;
    transaction->hands_over = call->holds_claims && !client->coordinator->keeps_keys;
    client->transaction = transaction;
    client->was_uncertain = part->uncertain;
    coordinator_write_enter(client, WRITE_COMMITTING);
    part->uncertain = true; /* should its deadline pass meanwhile */
    coordinator_heartbeat_start(transaction);
    bool stalled = coordinator_watch_for_stalls(transaction);
    coordinator_prewrite(transaction, stalled ? COORDINATOR_GIVING_UP : COORDINATOR_PREWRITING);
}

bool router_coordinator_begin_batch(struct router_coordinator *coordinator) {
    if (list_empty(&coordinator->batch_queues.due)) return false;
    router_coordinator_drain(coordinator); /* it brings back the members that were left out */
    struct router_batch_queue *queue = router_batch_queues_flush(&coordinator->batch_queues);
    if (!queue) return true;
    const struct txn_id id = draw_id(coordinator);
    struct router_transaction *transaction = coordinator_new(coordinator, &id, COORDINATOR_OWNER);
    if (!coordinator_batch_cut(transaction, queue)) {
        coordinator_end(transaction);
        return true;
    }
    metric_add(&metric_router_groups_total, 1);
    metric_add(&metric_router_group_members_total, transaction->batch->members);
    metric_add(&metric_router_transactions_total, transaction->batch->members);
    transaction->batch->on_empty = coordinator_heartbeat_stop;
    coordinator_heartbeat_start(transaction);
    bool stalled = coordinator_watch_for_stalls(transaction);
    ASSERT(!stalled); /* such a range gets no members */
    coordinator_prewrite(transaction, COORDINATOR_PREWRITING);
    return true;
}

/* False: the write is of no sequence, or cannot be a member. */
static bool enter_sequence(struct coordinator_client *client, const struct txn_command *command) {
    struct coordinator_member *member = &client->member;
    const uint64_t sequence = member->sequence;
    member->sequence = 0;
    return sequence != 0 &&
           router_batch_queue_enter_sequence(&client->coordinator->batch_queues, &member->place,
                                             client->call, command, sequence);
}

/* A write whose earlier attempt may be open joins no batch. */
static enum router_unbatched_cause enter_batch_queue(struct coordinator_client *client,
                                                     const struct txn_command *command) {
    struct coordinator_member *member = &client->member;
    bool skips = member->skips_batch;
    member->skips_batch = false;
    if (skips || member->unbatched) return member->cause;
    if (router_call_part(client->call)->uncertain) return ROUTER_UNBATCHED_TROUBLE;
    if (enter_sequence(client, command)) return ROUTER_UNBATCHED_NO_CAUSE;
    return router_batch_queue_enter(&client->coordinator->batch_queues, &member->place,
                                    client->call, command);
}

/* One that has taken turns at a key makes way for the next, so a queue of unbatched writes turns
 * into a batch. */
static bool waits_in_batch_queue(struct coordinator_client *client,
                                 const struct txn_command *command) {
    client->member.cause = enter_batch_queue(client, command);
    if (client->member.cause != ROUTER_UNBATCHED_NO_CAUSE) return false;
    coordinator_write_enter(client, WRITE_QUEUED);
    coordinator_key_leave(client);
    return true;
}

static bool hold_in_sequence(struct router_call *call) {
    struct coordinator_client *client = coordinator_client_of(call);
    if (!client || !enter_sequence(client, router_write_command(call))) return false;
    coordinator_write_enter(client, WRITE_QUEUED);
    return true;
}

bool router_coordinator_hold(struct router_coordinator *coordinator, struct router_call *call) {
    if (hold_in_sequence(call)) return true;
    struct router_batch_queue *queue =
        router_batch_queues_find_flushing(&coordinator->batch_queues, call);
    if (!queue) return false;
    struct coordinator_client *client = coordinator_client(coordinator, call);
    if (client->member.unbatched || client->member.skips_batch) return false;
    router_batch_queue_join(queue, &client->member.place);
    coordinator_write_enter(client, WRITE_QUEUED);
    return true;
}

bool router_coordinator_parks(const struct router_call *call) {
    struct coordinator_client *client = coordinator_client_of(call);
    return client && coordinator_wait_parks(client);
}

static void await_turn(struct coordinator_client *client) {
    coordinator_member_leave(client);
    coordinator_retry_leave(client);
    coordinator_key_await_turn(client);
}

static void begin_attempt(struct coordinator_client *client, const struct txn_command *command) {
    if (coordinator_forward(client, command) || waits_in_batch_queue(client, command)) return;
    if (coordinator_key_take_turn(client))
        begin_transaction(client);
    else
        await_turn(client);
}

/* A sequence is admitted as a whole, or its second batch would meet the locks of its first. */
static bool has_turn(const struct coordinator_client *client) {
    return coordinator_key_head(client) == client ||
           (client->member.sequence != 0 &&
            router_batch_queues_have_sequence(&client->coordinator->batch_queues, client->call,
                                              client->member.sequence));
}

void router_coordinator_begin(struct router_coordinator *coordinator, struct router_call *call) {
    const struct txn_command *command = router_write_command(call);
    struct coordinator_client *client = coordinator_client(coordinator, call);
    struct router_part *part = router_call_part(call);
    if (!router_intervals_fit(&coordinator->router->cache, command))
        refuse_too_many_pieces(call);
    else if (part->uncertain && !call->has_request_id)
        router_part_abandon(part, "the range was split while it was written to");
    else if (!has_turn(client) && router_admit_awaits_leader(call, command))
        coordinator_client_stop_waiting(client); /* others must not wait behind it */
    else if (router_admit_prewrites(call, command, has_turn(client)))
        begin_attempt(client, command);
}

/* A lock for update expires by itself: there is nothing to recover. */
static void meet_lock(struct router_coordinator *coordinator, struct router_part *part,
                      const struct txn_lock *lock) {
    if (lock->ts > 0) coordinator_note_holder(part->call, lock);
    if (lock->ts > 0 && part->locks_met >= ROUTER_LOCKS_MET_MAX)
        coordinator_recover(coordinator, lock);
    if (part->call->op != ROUTER_WRITE) return;
    struct coordinator_client *client = coordinator_client(coordinator, part->call);
    if (router_part_is_late_after_lock(part, 0)) {
        coordinator_client_stop_waiting(client);
    } else if (lock->ts == 0) {
        coordinator_claims_note(client, lock);
        coordinator_claims_join(client);
    } else if (coordinator_lock_has_outlasted(client, lock, &client->wait.stay, false)) {
        coordinator_lock_give_up_place(client, lock);
    }
}

/* The leader has waited for a while. Behind the lock that was met it may name all that are old
 * (range_lock_refuse), which are resolved side by side. */
void router_coordinator_on_locked(struct router_coordinator *coordinator, struct router_part *part,
                                  struct slice detail) {
    struct router_call *call = part->call;
    struct txn_lock lock;
    coordinator_linger_suspend(coordinator);
    if (call->service != CALL_CLIENT) {
        router_call_answer(call, &(struct txn_outcome){.result = TXN_LOCKED, .detail = detail});
    } else {
        part->locks_met++;
        router_part_pause_for_lock(part);
        if (txn_lock_decode(detail, &lock) == STATUS_OK) meet_lock(coordinator, part, &lock);
    }
    struct decoder in = decoder_make(detail);
    if (txn_lock_decode_next(&in, &lock) == STATUS_OK)
        router_coordinator_resolve(coordinator, decode_fixed(&in, decoder_left(&in)));
}
