/* Requests of clients: every check that can be made before anything is proposed or read. A request
 * leaves this file answered, refused, or pending with a deadline. */
#include "base/resources/reached.h"
#include "range/worker/worker.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/log.h"
#include "range/import/import.h"
#include "range/metrics.h"
#include "range/protocol/import_message.h"
#include "range/worker/reserve.h"
#include "txn/evaluate.h"
#include "txn/reserved.h"
#include "txn/safeguards.h"
#include "txn/status_probe.h"

/* Of one session in one turn: some 60,000 reserved keys. A byte of a request can stand for the
 * prefix of one, so RANGE_TURN_CLIENTS_BYTES alone would let a turn unfold gigabytes. */
#define DECODED_BYTES_MAX (256U << 20)

/* One call on its way through the checks. */
struct admission {
    struct range_worker *worker;
    struct range_item *frame;
    struct range_client *client;
    struct slice call;
    struct range_request request;
    struct range_replica *replica;
};

static void refuse(const struct admission *call, enum range_reply_code code) {
    range_refuse(call->worker, call->client, call->request.call_id, code);
}

static void note_stall(const struct admission *call, enum stall_cause cause) {
    if (call->request.kind == RANGE_WRITE) range_stalls_note(call->replica, cause);
}

static void refuse_invalid(const struct admission *call, struct buf *text) {
    range_refuse_text(call->worker, call->client, call->request.call_id, RANGE_REPLY_INVALID,
                      slice_from_buf(text));
    buf_done(text);
}

/* What it has waited in the mailbox is part of its time. */
static uint64_t deadline_of(const struct admission *call) {
    uint64_t timeout_us = call->request.timeout_us;
    if (timeout_us == 0) timeout_us = RANGE_TIMEOUT_US_DEFAULT;
    if (timeout_us > RANGE_TIMEOUT_US_MAX) timeout_us = RANGE_TIMEOUT_US_MAX;
    return call->frame->arrived_us + timeout_us;
}

static struct range_pending *make_pending(const struct admission *call,
                                          enum range_pending_state state) {
    return range_pending_new(call->replica, call->client, call->frame, state, call->request.call_id,
                             deadline_of(call));
}

/* A replica that is itself behind cannot tell the router anything newer: it only points at who
 * leads. */
static bool check_epoch(const struct admission *call) {
    const struct range_epoch *asked = &call->request.epoch;
    const struct range_epoch *own = &call->replica->descriptor.epoch;
    if (asked->conf_version == own->conf_version && asked->span_version == own->span_version)
        return true;
    if (asked->conf_version > own->conf_version || asked->span_version > own->span_version) {
        range_refuse_not_leader(call->replica, call->client, call->request.call_id);
        return false;
    }
    range_refuse_stale_epoch(call->replica, call->client, call->request.call_id);
    return false;
}

/* Replicas come and go without a change of what the others hold. */
static bool check_span(const struct admission *call) {
    uint64_t asked = call->request.epoch.span_version;
    uint64_t own = call->replica->descriptor.epoch.span_version;
    if (asked == own) return true;
    if (asked > own)
        range_refuse_not_leader(call->replica, call->client, call->request.call_id);
    else
        range_refuse_stale_epoch(call->replica, call->client, call->request.call_id);
    return false;
}

static bool check_leader(const struct admission *call) {
    if (call->replica->leads) return true;
    note_stall(call, STALL_ELECTIONS);
    range_refuse_not_leader(call->replica, call->client, call->request.call_id);
    return false;
}

/* Nothing is answered from the data of a barred replica, the outcome of a write included. */
static bool check_barred(const struct admission *call) {
    const enum range_request_kind kind = call->request.kind;
    if (!range_replica_is_barred(call->replica) || kind == RANGE_TRANSFER ||
        kind == RANGE_CHANGE_REPLICAS || kind == RANGE_IMPORT)
        return true;
    if (!check_leader(call)) return false;
    range_transfer_if_barred(call->replica); /* a quiet leader is not ticked */
    note_stall(call, STALL_ELECTIONS);
    refuse(call, RANGE_REPLY_BUSY);
    return false;
}

/* A frozen range is about to be absorbed, or goes on in a moment. Its leadership may move. */
static bool check_frozen(const struct admission *call) {
    if (call->replica->range_state.freeze.left_id == 0 || call->request.kind == RANGE_TRANSFER)
        return true;
    note_stall(call, STALL_FROZEN);
    refuse(call, RANGE_REPLY_BUSY);
    return false;
}

/* A leader that unsafe recovery has forced may still have keys that a newer range serves. If its
 * log has given it a majority again, it may yet begin a new history, which no watch must pass. */
static bool check_recovered(const struct admission *call) {
    bool follows = call->request.kind == RANGE_WATCH || call->request.kind == RANGE_EXPORT;
    if (!range_unsafe_recovery_pending(call->replica) &&
        !(follows && range_unsafe_recovery_concerns(call->replica)))
        return true;
    note_stall(call, STALL_RECOVERY);
    refuse(call, RANGE_REPLY_BUSY);
    return false;
}

/* A restore waits for the locks that were taken before it closed the cluster, so the steps that end
 * them must pass. A refusal must not be recorded, since it could replace a restored record. */
static bool only_settles(const struct txn_part *part) {
    if (!part) return false;
    if (part->phase == TXN_FINISH) return part->commit_ts > 0 || part->outcome.len == 0;
    return part->phase == TXN_CHECK || part->phase == TXN_PUSH || part->phase == TXN_RELEASE ||
           part->phase == TXN_FORGET;
}

static bool check_open_for(const struct admission *call, const struct txn_command *command) {
    const struct range_store *store = call->worker->store;
    if (range_store_takes_writes(store) || only_settles(command->part)) return true;
    range_refuse_text(call->worker, call->client, call->request.call_id, RANGE_REPLY_UNAVAILABLE,
                      slice_from_text(range_phase_closed_text(store).text));
    return false;
}

/* The steps of transactions still find room in a queue that a flood of writes has filled. Those
 * that end locks find it behind the prewrites too, which may be waiting for these very locks. */
static uint64_t bound_for(const struct txn_part *part, uint64_t most) {
    if (only_settles(part)) return most + most / 4 + 1;
    return part ? most + most / 8 : most;
}

static bool check_room_for(const struct admission *call, size_t bytes,
                           const struct txn_part *part) {
    const struct range_worker *worker = call->worker;
    const struct range_replica *replica = call->replica;
    uint32_t pending_max = range_limit(worker->store->config.pending_max, RANGE_PENDING_MAX);
    bool full =
        worker->clients->pending_count >= bound_for(part, RANGE_WORKER_PENDING_MAX) ||
        worker->clients->pending_bytes + bytes >
            range_worker_queue_bytes(worker, RANGE_WORKER_PENDING_BYTES_MAX) ||
        worker->clients->held_bytes >=
            range_worker_queue_bytes(worker, RANGE_WORKER_HELD_BYTES_MAX) ||
        replica->commands->pending_count >= bound_for(part, pending_max) ||
        /* A command larger than the bound is let in when it is alone. */
        (replica->commands->pending_bytes > 0 &&
         replica->commands->pending_bytes + bytes > bound_for(part, RANGE_PENDING_BYTES_MAX));
    if (full) note_stall(call, STALL_OVERLOAD);
    if (full) range_overload_refuse(call->replica, call->client, call->request.call_id);
    return !full;
}

static bool check_room(const struct admission *call) {
    return check_room_for(call, 0, NULL);
}

/* A step of a transaction passes the queue, so its length does not count. */
static bool check_time(const struct admission *call, bool is_step) {
    uint64_t deadline_us = deadline_of(call);
    if (deadline_us <= call->worker->now_us) {
        metric_add(&metric_range_expired_total, 1);
        refuse(call, RANGE_REPLY_TIMEOUT);
        return false;
    }
    if (is_step) return true;
    if (range_overload_admits(call->replica, deadline_us) &&
        range_overload_admits_large(call->worker, call->request.command.len, deadline_us))
        return true;
    metric_add(&metric_range_refused_late_total, 1);
    note_stall(call, STALL_OVERLOAD);
    range_overload_refuse(call->replica, call->client, call->request.call_id);
    return false;
}

static void describe_span(struct buf *text, const struct range_descriptor *descriptor) {
    buf_printf(text, "range %" PRIu64 " [%s, %s)", descriptor->range_id,
               log_key(slice_from_buf(&descriptor->start)),
               log_key(slice_from_buf(&descriptor->end)));
}

/* One that has a request id may have been done before a split came between its keys: who has its
 * anchor is asked, and txn_evaluate answers. */
static bool concerns(const struct range_descriptor *descriptor, const struct txn_command *command) {
    if (command->request_id.len > 0 &&
        range_descriptor_contains(descriptor, txn_command_anchor(command)))
        return true;
    return txn_command_within(command, slice_from_buf(&descriptor->start),
                              slice_from_buf(&descriptor->end));
}

static bool check_command(const struct admission *call, const struct txn_command *command) {
    const struct range_descriptor *descriptor = &call->replica->descriptor;
    struct buf text = {0};
    enum status status = txn_command_check(command, &text);
    if (status == STATUS_OK && txn_ops_have_clear(command->ops, command->op_count) &&
        !range_store_has(call->worker->store, FEATURE_CLEARS)) {
        buf_printf(&text,
                   "a clear needs cluster version 11; finalize the upgrade, or use delete-span");
        status = STATUS_INVALID;
    }
    if (status == STATUS_OK && !concerns(descriptor, command)) {
        buf_printf(&text, "the command has a key outside of ");
        describe_span(&text, descriptor);
        status = STATUS_INVALID;
    }
    if (status == STATUS_OK) {
        buf_done(&text);
        return true;
    }
    refuse_invalid(call, &text);
    return false;
}

/* A router may hear of the cluster's version before this node does. */
static bool check_ttls(const struct admission *call, const struct txn_command *command) {
    const bool is_own = txn_command_expires_keys(command);
    if (!is_own && (range_store_has(call->worker->store, FEATURE_DEADLINES) ||
                    !txn_ops_have_ttl(command->ops, command->op_count)))
        return true;
    range_refuse_text(
        call->worker, call->client, call->request.call_id,
        is_own ? RANGE_REPLY_INVALID : RANGE_REPLY_UNAVAILABLE,
        is_own ? SLICE_LITERAL("only a range's leader expires its keys")
               : SLICE_LITERAL("this node has not heard of cluster version 11 yet; try again"));
    return false;
}

static bool check_disk(const struct admission *call, const struct txn_command *command) {
    return range_reserve_admits(call->replica, call->client, call->request.call_id, command);
}

static bool check_informed(const struct admission *call) {
    struct buf text = {0};
    if (range_store_check_informed(call->worker->store, &text) == STATUS_OK) return true;
    range_refuse_text(call->worker, call->client, call->request.call_id, RANGE_REPLY_UNAVAILABLE,
                      slice_from_buf(&text));
    buf_done(&text);
    return false;
}

/* A group hears DENIED, upon which its members go alone; after INVALID, a router of the last
 * release would form no groups for a while. */
static bool check_safeguards(const struct admission *call, const struct txn_command *command) {
    const struct txn_op *raw = txn_safeguards_refused_op(command);
    if (!raw) return true;
    struct buf text = {0};
    range_protected_explain(call->worker->store->config.protected_prefix, raw->key, &text);
    bool is_group = command->part && txn_part_is_of_group(command->part);
    range_refuse_text(call->worker, call->client, call->request.call_id,
                      is_group ? RANGE_REPLY_DENIED : RANGE_REPLY_INVALID, slice_from_buf(&text));
    buf_done(&text);
    return false;
}

static bool has_bookkeeping(const struct txn_command *command) {
    for (uint32_t i = 0; i < command->op_count; i++)
        if (command->ops[i].is_bookkeeping) return true;
    return false;
}

/* 0: there is no bar. The request is read first, since the setting is stored before that ends. */
static uint64_t floor_of_bar(const struct range_store *store) {
    const uint64_t requested = atomic_load(&store->bar_floor);
    const uint64_t set = store->settings.ledger_bar;
    if (set > 0 || requested == 0) return set;
    return clock_monotonic_us(store->clock) < atomic_load(&store->bar_until_us) ? requested : 0;
}

/* An unsafe recovery keeps bookkeeping out of the ranges that it has recovered, until it has
 * paused the layer. Only those ranges have a term or an epoch as high as its floor. After
 * UNAVAILABLE, a router would keep its keys locked, and so keep the pause waiting. */
static bool check_bar(const struct admission *call, const struct txn_command *command) {
    const struct range_replica *replica = call->replica;
    const uint64_t floor = floor_of_bar(call->worker->store);
    if (floor == 0 ||
        (raft_term(replica->raft) < floor && replica->descriptor.epoch.span_version < floor) ||
        !has_bookkeeping(command))
        return true;
    const struct slice text =
        range_protected_bar_text(call->worker->store->config.protected_prefix);
    if (command->part && txn_part_is_of_group(command->part))
        range_refuse_text(call->worker, call->client, call->request.call_id, RANGE_REPLY_DENIED,
                          text);
    else
        range_refuse_invalid(call->worker, call->client, call->request.call_id, REASON_NOT_WRITTEN,
                             text);
    return false;
}

static bool has_lock_waits(const struct range_replica *replica) {
    return replica->watches->behind_locks > 0 ||
           !list_empty(&replica->lock_waits->behind_locks.requests);
}

/* A group of many ranges would need an entry in each of them to release its locks. Watches and
 * requests that wait for a lock are not kept waiting. */
static bool may_defer(const struct range_replica *replica, const struct txn_part *part) {
    return part && part->phase == TXN_RELEASE && txn_part_is_of_group(part) &&
           !has_lock_waits(replica);
}

/* A prewrite makes way for those that have waited for its keys, or for their expiry. */
static bool check_way(const struct admission *call, const struct txn_command *step) {
    const struct slice key = range_expiring_barred_key(call->replica, step);
    struct slice lock;
    if (key.len > 0)
        lock = range_reservation_refusal(call->replica, key);
    else if (!range_lock_wait_bars(call->replica, step, &lock))
        return true;
    range_refuse_text(call->worker, call->client, call->request.call_id, RANGE_REPLY_LOCKED, lock);
    return false;
}

/* What reaches the log is evaluated by every replica, so it is decoded and checked in full here. */
static void admit_write(struct admission *call) {
    struct slice bytes = call->request.command;
    struct buf text = {0};
    struct txn_command command;
    if (bytes.len > TXN_COMMAND_BYTES_MAX) {
        buf_printf(&text, "the command is %zu bytes, the limit is %u", bytes.len,
                   TXN_COMMAND_BYTES_MAX);
        refuse_invalid(call, &text);
        return;
    }
    if (txn_command_decode(bytes, &call->worker->arena, &command) != STATUS_OK) {
        buf_printf(&text, "the command's bytes are malformed or of an unknown version");
        refuse_invalid(call, &text);
        return;
    }
    call->client->takes_short_keys |= command.short_keys;
    if (!check_disk(call, &command)) return;
    /* A standby must take no step of a transaction, and the bar and the version are settings. */
    const bool needs_settings = command.part || has_bookkeeping(&command) ||
                                txn_ops_have_clear(command.ops, command.op_count);
    if (needs_settings && !check_informed(call)) return;
    if (!check_open_for(call, &command) || !check_safeguards(call, &command) ||
        !check_bar(call, &command) || !check_ttls(call, &command))
        return;
    bool is_step = command.part != NULL;
    if (!check_command(call, &command) || !check_room_for(call, bytes.len, command.part)) return;
    if (!check_time(call, is_step)) return;
    if (!range_lock_room_check(call->worker, call->client, call->request.call_id, &command)) {
        note_stall(call, STALL_OVERLOAD);
        return;
    }
    if (command.part && !check_way(call, &command)) return;
    /* It may be refused within this turn, and so never be seen waiting. */
    if (range_propose_oracle_wait_us(call->worker) >= RANGE_TIMESTAMP_PATIENCE_US)
        note_stall(call, STALL_TIMESTAMPS);
    struct range_pending *pending = make_pending(call, RANGE_PENDING_WAITING);
    pending->bytes = bytes;
    pending->arrived_us = call->frame->arrived_us;
    pending->admitted_us = call->worker->now_us;
    pending->has_request_id = command.request_id.len > 0;
    pending->settles = only_settles(command.part);
    pending->passes = is_step;
    pending->may_defer = may_defer(call->replica, command.part);
    range_in_flight_note(pending, &command);
    const bool has_claims = call->replica->lock_waits->claims.queues.count > 0;
    if (command.part)
        range_delay_admit_step(pending, &command, has_claims || has_lock_waits(call->replica));
    range_lock_room_reserve(pending, &command);
    if (call->request.client.len > 0) range_contention_name(pending, call->request.client);
    if (has_claims && !call->request.holds_claims)
        range_update_locks_write(pending, &command);
    else if (!command.part || !range_lock_wait_in_line(pending, &command))
        range_propose_enqueue(pending);
    if (has_claims && call->request.holds_claims && !command.part)
        range_update_locks_follow(call->replica, &command);
    if (command.part && command.part->phase == TXN_FINISH)
        range_lock_wait_hand_over(call->replica, command.part);
    if (command.part && command.part->early && command.part->commit_ts > 0)
        range_announced_note(call->replica, command.part,
                             call->replica->watches->by_call.count > 0);
}

static bool check_key(const struct admission *call, struct slice key, struct buf *text) {
    if (key.len == 0 || !txn_key_fits(key, call->request.reserved)) {
        buf_printf(text, "a key is %zu bytes; it must be 1 to %u", key.len, TXN_KEY_BYTES_MAX);
        return false;
    }
    if (range_descriptor_contains(&call->replica->descriptor, key)) return true;
    buf_printf(text, "key %s is outside of ", log_key(key));
    describe_span(text, &call->replica->descriptor);
    return false;
}

static bool check_read(const struct admission *call) {
    const struct range_request *request = &call->request;
    struct buf text = {0};
    bool good = true;
    if (request->kind == RANGE_GET) {
        if (request->key_count == 0) buf_printf(&text, "a get must name at least one key");
        good = request->key_count > 0;
        for (uint32_t i = 0; good && i < request->key_count; i++)
            good = check_key(call, request->keys[i], &text);
    } else if (!txn_bound_fits(request->start, request->reserved) ||
               !txn_bound_fits(request->end, request->reserved)) {
        buf_printf(&text, "a bound of the scan is longer than %u bytes", TXN_BOUND_BYTES_MAX);
        good = false;
    }
    if (!good) refuse_invalid(call, &text);
    return good;
}

static struct range_pending *make_pending_read(const struct admission *call) {
    struct range_pending *pending = make_pending(call, RANGE_PENDING_READ);
    pending->bytes = call->call;
    pending->issued_ts = call->request.issued_ts;
    pending->present_us = call->request.present_us;
    pending->quorum = call->request.read_mode == RANGE_READ_INDEX;
    return pending;
}

static void admit_claim(const struct admission *call) {
    if (call->request.claim->action == RANGE_CLAIM_AWAIT)
        range_lock_wait_await(make_pending_read(call), &call->request);
    else
        range_update_locks_claim(make_pending(call, RANGE_PENDING_CLAIM), &call->request);
}

/* Scans by range, and reads that any replica might serve, promise no order against
 * other ranges. A request's record does not depend on the other writes of its anchor. */
static enum range_flight flight_before(const struct admission *call) {
    const struct range_request *request = &call->request;
    if (request->is_ordered) return range_in_flight_of_all(call->replica);
    if (request->kind != RANGE_GET || request->follower || request->read_mode == RANGE_READ_STALE ||
        request->record_id.len > 0)
        return RANGE_FLIGHT_NONE;
    return range_in_flight(call->replica, request->keys, request->key_count);
}

static void admit_read(struct admission *call) {
    if (!check_read(call)) return;
    if (call->request.kind == RANGE_GET && call->request.claim) {
        admit_claim(call);
        return;
    }
    if (call->request.read_mode == RANGE_READ_AT) {
        if (range_read_serve_at_once(call->replica, call->client, &call->request)) return;
        if (check_room(call)) range_read_at_enqueue(make_pending_read(call), call->request.at);
        return;
    }
    call->request.issued_ts = call->worker->oracle.newest_ts;
    const enum range_flight flight = flight_before(call);
    if (flight != RANGE_FLIGHT_NONE) {
        if (check_room(call))
            range_read_behind_writes(make_pending_read(call), flight == RANGE_FLIGHT_ASKED);
        return;
    }
    if (range_read_serve_at_once(call->replica, call->client, &call->request))
        metric_add(&metric_range_reads_leased_total, 1);
    else if (check_room(call))
        range_read_enqueue(make_pending_read(call));
}

/* One that is to be fresher than this replica is is the leader's, like any other. */
static bool is_stale_read(const struct admission *call) {
    const struct range_request *request = &call->request;
    return request->read_mode == RANGE_READ_STALE &&
           (request->max_age_ms == 0 || range_read_is_fresh(call->replica, request));
}

/* `is_behind`: it waits for the round that applies what its follower has gathered. */
static void admit_stale_read(struct admission *call, bool is_behind) {
    call->request.max_age_ms = 0; /* that is settled */
    if (range_replica_is_of_standby(call->replica)) {
        range_refuse_not_leader(call->replica, call->client, call->request.call_id);
        return;
    }
    if (!check_span(call) || !check_read(call)) return;
    if (is_behind || !range_read_serve_at_once(call->replica, call->client, &call->request)) {
        if (!check_room(call)) return;
        range_read_enqueue_stale(make_pending_read(call));
    }
    range_read_count_stale(&call->request);
}

/* A snapshot needs no leader where its timestamp is applied. */
static void admit_follower_read(struct admission *call) {
    if (!check_span(call) || !check_frozen(call) || !check_recovered(call) || !check_read(call))
        return;
    bool snapshot = call->request.read_mode == RANGE_READ_AT;
    if (snapshot && range_read_serve_at_once(call->replica, call->client, &call->request)) return;
    if (snapshot || !range_read_follower_may_ask(call->replica))
        range_refuse_not_leader(call->replica, call->client, call->request.call_id);
    else if (check_room(call))
        range_read_enqueue(make_pending_read(call));
}

/* Of a watch or an export. They may name reserved keys without saying so. */
static bool check_bounds(const struct admission *call) {
    const struct range_request *request = &call->request;
    struct slice position =
        request->kind == RANGE_WATCH ? request->watch->position.key : SLICE_EMPTY;
    if (txn_bound_fits(request->start, true) && txn_bound_fits(request->end, true) &&
        txn_bound_fits(position, true))
        return true;
    struct buf text = {0};
    buf_printf(&text, "a bound of the watch or export is longer than %u bytes",
               TXN_BOUND_BYTES_MAX);
    refuse_invalid(call, &text);
    return false;
}

static bool check_export(const struct admission *call) {
    if (!check_informed(call)) return false;
    const char *problem = range_export_problem(call->replica, &call->request);
    if (problem)
        range_refuse_text(call->worker, call->client, call->request.call_id, RANGE_REPLY_INVALID,
                          slice_from_text(problem));
    return !problem;
}

static void admit_export(const struct admission *call) {
    if (check_bounds(call) && check_export(call) && check_room(call))
        range_export_enqueue(make_pending_read(call), call->request.export);
}

/* It may wait for long, so it keeps a copy of its call instead of the frame. */
static void admit_watch(const struct admission *call) {
    const struct range_request *request = &call->request;
    const struct range_descriptor *descriptor = &call->replica->descriptor;
    struct slice last = slice_from_buf(&descriptor->end);
    bool of_users = !request->reserved && !request->watch->exports;
    struct slice end = of_users ? txn_users_end(request->end) : request->end;
    bool within = slice_compare(request->start, slice_from_buf(&descriptor->start)) >= 0 &&
                  (last.len == 0 || (end.len > 0 && slice_compare(end, last) <= 0));
    struct buf text = {0};
    if (!within) {
        buf_printf(&text, "the watch extends outside of ");
        describe_span(&text, descriptor);
        refuse_invalid(call, &text);
        return;
    }
    if (!check_bounds(call) || (request->watch->exports && !check_export(call))) return;
    if (call->worker->clients->watch_count >= RANGE_WATCHES_MAX) {
        limit_reached(LIMIT_RANGE_WATCHES);
        refuse(call, RANGE_REPLY_BUSY);
        return;
    }
    struct range_item *item = range_item_of_call(call->call);
    struct range_pending *pending =
        range_pending_new(call->replica, call->client, item, RANGE_PENDING_WATCH,
                          call->request.call_id, deadline_of(call));
    range_item_unref(item);
    pending->bytes = range_item_bytes(item);
    range_watch_enqueue(pending);
}

/* It is the worker's business, not one range's. */
static void admit_close(const struct admission *call) {
    if (check_informed(call))
        range_closing_begin(call->worker, call->client, &call->request, deadline_of(call));
}

static void admit_transfer(struct admission *call) {
    const struct range_replica_ref *to =
        range_descriptor_on_node(&call->replica->descriptor, call->request.to_node);
    if (!to || !range_replica_stays_voter(to)) {
        struct buf text = {0};
        buf_printf(&text, "range %" PRIu64 " has no voter on node %" PRIu64,
                   range_replica_id(call->replica), call->request.to_node);
        refuse_invalid(call, &text);
        return;
    }
    if (!check_room(call)) return;
    struct range_pending *pending = make_pending(call, RANGE_PENDING_TRANSFER);
    pending->to_node = call->request.to_node;
    range_transfer_request(pending);
}

static void admit_change(struct admission *call) {
    struct buf text = {0};
    struct raft_log_id id;
    if (!check_room(call)) return;
    enum status status = range_change_propose(call->replica, &call->request, &text, &id);
    if (status == STATUS_INVALID) {
        refuse_invalid(call, &text);
        return;
    }
    if (status != STATUS_OK) {
        refuse(call, RANGE_REPLY_BUSY);
        return;
    }
    struct range_pending *pending = make_pending(call, RANGE_PENDING_CHANGE);
    pending->id = id;
    list_push_back(&call->replica->changes->requests, &pending->link);
    range_pending_release_frame(pending);
}

static enum status propose_admin(const struct admission *call, struct buf *text,
                                 struct raft_log_id *ret_id) {
    const struct range_request *request = &call->request;
    if (request->kind == RANGE_IMPORT)
        return range_import_admit(call->replica, call->client, request, text, ret_id);
    if (request->kind == RANGE_SPLIT)
        return range_split_propose(call->replica, request->split_key, text, ret_id);
    return range_merge_propose(call->replica, request->split_key, text, ret_id);
}

/* An admin command that waits for its entry, or for what comes of it. */
static void admit_admin(const struct admission *call) {
    struct buf text = {0};
    struct raft_log_id id;
    if (call->request.kind == RANGE_IMPORT && (!check_disk(call, NULL) || !check_informed(call)))
        return;
    if (!check_room(call)) return;
    enum status status = propose_admin(call, &text, &id);
    if (status == STATUS_INVALID) {
        refuse_invalid(call, &text);
        return;
    }
    if (status == STATUS_UNAVAILABLE) {
        range_refuse_text(call->worker, call->client, call->request.call_id,
                          RANGE_REPLY_UNAVAILABLE, slice_from_buf(&text));
        buf_done(&text);
        return;
    }
    if (status != STATUS_OK) {
        refuse(call, RANGE_REPLY_BUSY);
        return;
    }
    if (id.index == 0) return; /* an import that needs no entry */
    struct range_pending *pending = make_pending(call, RANGE_PENDING_ADMIN);
    pending->id = id;
    range_admin_wait(pending);
}

/* What the leader knows of its replicas; it changes nothing and waits for nothing. */
static void admit_describe(const struct admission *call) {
    struct range_replica_progress progress[RANGE_REPLICAS_MAX];
    struct range_replicas known;
    range_change_look(call->replica, progress, &known);
    struct range_reply reply = {.call_id = call->request.call_id,
                                .code = RANGE_REPLY_OK,
                                .kind = RANGE_DESCRIBE,
                                .descriptor = known.descriptor,
                                .term = known.term,
                                .commit_index = known.commit_index,
                                .progress_count = known.progress_count,
                                .progress = progress};
    range_client_reply(call->worker, call->client, &reply);
}

/* Whether the range is at another worker of this node by now (migration.c). */
static bool pass_on(const struct admission *call) {
    struct range_worker *owner = range_store_owner(call->worker->store, call->request.range_id);
    if (owner == call->worker) return false;
    if (!range_inbox_pass_on_call(owner, call->client->session, call->call))
        refuse(call, RANGE_REPLY_BUSY);
    return true;
}

/* Of a call that is not decoded. */
static void peek_call_id(struct admission *call) {
    uint64_t range_id;
    enum status status = range_request_peek(call->call, &call->request.call_id, &range_id);
    ASSERT(status == STATUS_OK); /* the head was checked on arrival */
}

static void admit_call(struct admission *call) {
    /* Nothing decoded for an earlier call is needed any more. */
    arena_reset(&call->worker->arena);
    enum status status = range_request_decode(call->call, &call->worker->arena, &call->request);
    if (status != STATUS_OK) {
        peek_call_id(call);
        struct buf text = {0};
        buf_printf(&text, "the request is malformed or of a kind unknown to this version");
        refuse_invalid(call, &text);
        return;
    }
    call->client->takes_short_keys |= call->request.short_keys;
    if (call->worker->stopped) {
        range_refuse_text(call->worker, call->client, call->request.call_id,
                          RANGE_REPLY_UNAVAILABLE, SLICE_LITERAL("this node is shutting down"));
        return;
    }
    if (!range_authorize(call->worker, call->client, &call->request)) return;
    if (range_congestion_take(call->worker, call->client, &call->request)) return;
    if (!range_phase_admits(call->worker, call->client, &call->request)) return;
    if (call->request.kind == RANGE_CLOSE) {
        admit_close(call);
        return;
    }
    call->replica = range_worker_find(call->worker, call->request.range_id);
    if (!call->replica) {
        if (pass_on(call)) return;
        if (!range_absorb_redirect(call->worker, call->client, &call->request))
            refuse(call, RANGE_REPLY_NO_RANGE);
        return;
    }
    if (call->request.kind == RANGE_DESCRIBE) {
        if (check_leader(call)) admit_describe(call);
        return;
    }
    if (!check_barred(call)) return;
    bool reads = call->request.kind == RANGE_GET || call->request.kind == RANGE_SCAN;
    if (reads)
        call->request.present_us =
            range_overdue_present_us(&call->request, call->frame->arrived_us);
    bool is_behind = reads && !call->replica->leads && range_apply_keep_up(call->replica);
    if (reads && is_stale_read(call)) {
        admit_stale_read(call, is_behind);
        return;
    }
    if (call->request.follower && !call->replica->leads) {
        admit_follower_read(call);
        return;
    }
    if (call->request.kind == RANGE_IMPORT &&
        range_import_stages(call->request.import, &(struct range_import){0})) {
        admit_admin(call);
        return;
    }
    if (!check_epoch(call) || !check_leader(call) || !check_frozen(call)) return;
    if (!check_recovered(call)) return;
    if (call->request.kind == RANGE_WRITE)
        admit_write(call);
    else if (call->request.kind == RANGE_TRANSFER)
        admit_transfer(call);
    else if (call->request.kind == RANGE_CHANGE_REPLICAS)
        admit_change(call);
    else if (call->request.kind == RANGE_WATCH)
        admit_watch(call);
    else if (call->request.kind == RANGE_EXPORT)
        admit_export(call);
    else if (call->request.kind == RANGE_SPLIT || call->request.kind == RANGE_MERGE ||
             call->request.kind == RANGE_IMPORT)
        admit_admin(call);
    else
        admit_read(call);
}

void range_admit_frame(struct range_worker *worker, struct range_item *item) {
    struct decoder calls;
    enum status status = range_frame_open(range_item_bytes(item), &calls);
    ASSERT(status == STATUS_OK); /* checked on arrival */
    struct range_client *client = range_client_get(worker, item->session);
    struct admission call = {.worker = worker, .frame = item, .client = client};
    int64_t count = 0;
    while (range_frame_next(&calls, &call.call)) {
        if (client->decoded_bytes < DECODED_BYTES_MAX) {
            admit_call(&call);
            client->decoded_bytes += worker->arena.used_bytes;
        } else {
            peek_call_id(&call);
            refuse(&call, RANGE_REPLY_BUSY);
        }
        count++;
    }
    range_item_hold(item, &worker->clients->held_bytes);
    range_expiring_yield(worker);
    metric_add(&metric_range_requests_total, count);
    range_client_put(worker, client);
}
