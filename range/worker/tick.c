/* Time, into the Raft cores and into every part that waits for it. */
#include "range/worker/worker.h"

#include "raft/slow_sync.h"
#include "range/caches/caches.h"
#include "range/import/import.h"
#include "range/metrics.h"
#include "range/worker/reserve.h"

/* Every so many ticks one range is looked after: its size, and whether it still is one. */
#define SAMPLE_TICKS 10u

static void expire_requests(struct range_worker *worker) {
    for (;;) {
        struct heap_node *first = heap_min(&worker->clients->deadlines);
        if (!first || first->key > worker->now_us) return;
        struct range_pending *pending = CONTAINER_OF(first, struct range_pending, deadline);
        if (pending->state == RANGE_PENDING_WATCH) { /* it waited for what need not happen */
            range_watch_expire(pending);
            continue;
        }
        metric_add(&metric_range_expired_total, 1);
        range_stages_expired(pending);
        if (pending->state == RANGE_PENDING_WAITING || pending->state == RANGE_PENDING_PROPOSED)
            range_stalls_note(pending->replica, STALL_OTHER);
        range_pending_refuse(pending, range_pending_in_log(pending) ? RANGE_REPLY_UNKNOWN
                                                                    : RANGE_REPLY_TIMEOUT);
    }
}

/* Quiet ranges cost nothing here. One that goes quiet now leaves the list with its ready work, or
 * without any: a range of one replica tells nobody. */
static void tick_ranges(struct range_worker *worker, uint32_t missed_ticks) {
    LIST_FOR_EACH (node, &worker->awake) {
        struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_awake);
        if (replica->life == RANGE_INSTALLING) continue; /* what it would hear waits, too */
        raft_set_now(replica->raft, worker->now_us);
        if (missed_ticks > 0) raft_miss_ticks(replica->raft, missed_ticks);
        if (!replica->descriptor.joint && raft_tick_if_uneventful(replica->raft)) continue;
        range_resting_offer(replica);
        raft_allow_for_syncs(replica->raft, range_worker_expected_sync_us(worker));
        raft_tick(replica->raft);
        range_transfer_regain_lease(replica);
        range_transfer_if_barred(replica);
        range_replica_follow_role(replica);
        range_change_tick(replica);
        if (raft_has_ready(replica->raft) || raft_quiet(replica->raft))
            range_replica_touch(replica);
    }
}

static void look_after_one(struct range_worker *worker) {
    if (list_empty(&worker->all)) return;
    worker->report->sampled = worker->report->sampled->next;
    if (worker->report->sampled == &worker->all) worker->report->sampled = worker->all.next;
    struct range_replica *replica =
        CONTAINER_OF(worker->report->sampled, struct range_replica, in_all);
    if (replica->raft) {
        range_size_look(replica);
        range_size_remember(replica);
        range_compact_look(replica);
        range_split_when_large(replica);
        range_status_stale(replica);
    }
    if (replica->life == RANGE_TOMBSTONE)
        range_tombstone_look(replica);
    else
        range_remove_ask_membership(replica);
}

static void look_at_load(struct range_worker *worker) {
    if (!range_rates_due(worker)) return;
    range_usage_look(worker);
    LIST_FOR_EACH (node, &worker->awake) {
        struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_awake);
        range_rates_look(replica);
        range_partners_look(replica);
        range_split_load_look(replica);
    }
    range_balance_look(worker);
}

/* Takes the ticks that are due, RANGE_LATE_TICKS_MAX at most; the others are missed. */
static uint32_t take_ticks(struct range_worker *worker, uint32_t *ret_missed) {
    uint64_t tick_us = worker->store->config.tick_us;
    uint64_t due = 0;
    if (worker->next_tick_us <= worker->now_us)
        due = (worker->now_us - worker->next_tick_us) / tick_us + 1;
    uint64_t missed = due > RANGE_LATE_TICKS_MAX ? due - RANGE_LATE_TICKS_MAX : 0;
    worker->next_tick_us = missed ? worker->now_us + tick_us : worker->next_tick_us + due * tick_us;
    *ret_missed = missed > UINT16_MAX ? UINT16_MAX : (uint32_t)missed;
    return (uint32_t)(due - missed);
}

/* After a pause (a stopped process, a long turn) most ticks are missed: delivered at
 * once they would let a follower believe that its leader was silent all the time, while the
 * leader's messages are waiting in the mailbox behind them. But what this node owes to others goes
 * by all of them: a node whose turns are long must not look as if it were gone. */
static bool deliver_ticks(struct range_worker *worker) {
    uint32_t missed;
    uint32_t due = take_ticks(worker, &missed);
    worker->liveness->beat_elapsed += missed;
    for (uint32_t i = 0; i < due; i++) {
        worker->ticks++;
        range_liveness_tick(worker);
        range_beating_tick(worker);
        tick_ranges(worker, i == 0 ? missed : 0);
    }
    return due > 0;
}

/* What took long to copy into frames and the batch also takes long to write. Without heartbeats
 * between the two, one large entry can silence the worker for an election time-out. The ticks
 * themselves wait for the next turn, which first reads what the others have sent. */
void range_tick_send_overdue(struct range_worker *worker) {
    uint64_t tick_us = worker->store->config.tick_us;
    uint64_t now_us = clock_monotonic_us(worker->store->clock);
    if (now_us < worker->now_us + RANGE_LONG_TURN_TICKS * tick_us) return;
    uint64_t ticks = (now_us - worker->now_us) / tick_us;
    range_beating_if_overdue(worker, ticks);
    LIST_FOR_EACH (node, &worker->awake) {
        struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_awake);
        if (replica->leads && raft_beat_if_overdue(replica->raft, ticks))
            range_replica_touch(replica);
    }
    range_ready_take(worker);
    range_outbox_flush(worker);
}

void range_tick_interim(struct range_worker *worker) {
    if (!deliver_ticks(worker)) return;
    worker->long_sync->tick_owed = true;
    range_long_sync_tick(worker);
    expire_requests(worker);
}

void range_tick(struct range_worker *worker) {
    if (!deliver_ticks(worker) && !worker->long_sync->tick_owed) return;
    worker->long_sync->tick_owed = false;
    range_promise_tick(worker);
    range_resting_tick(worker);
    expire_requests(worker);
    range_closing_tick(worker);
    range_lock_wait_tick(worker);
    range_expiring_tick(worker);
    range_permit_tick(worker);
    range_keep_tick(worker);
    look_at_load(worker);
    range_stalls_tick(worker);
    range_snapshot_expire_receives(worker);
    range_import_expire(worker, worker->now_us);
    range_early_tick(worker);
    range_merge_tick(worker);
    range_orders_tick(worker);
    range_reserve_tick(worker);
    range_compact_tick(worker);
    range_forget_tick(worker);
    struct range_replica *measured = range_size_tick(worker);
    if (measured) range_split_when_large(measured);
    range_compare_tick(worker);
    range_cache_loan_tick(worker);
    if (range_unfit_tick(worker) || worker->draining || worker->room.room != RANGE_ROOM_ROOMY)
        range_transfer_drain(worker);
    if (worker->ticks % SAMPLE_TICKS == 0) look_after_one(worker);
}
