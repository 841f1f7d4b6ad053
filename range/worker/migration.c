/* A replica goes to another worker of its node, as a step of its own. Its core, its requests, its
 * locks and its place in the queues go along; nothing is answered, elected or read anew.
 *
 *   wanted    the replica goes on working until, at the end of a turn, nothing of it is under way:
 *             no write, no round of effects, no snapshot, no merge
 *   handed    the other worker stands still for a moment (neighbour.c) and gets it; the table of
 *             owners says so
 *   followed  messages still come to the old worker, which passes them on, until its mailbox is
 *             empty at the end of a turn; from then on they go to the new one (owners.c)
 *
 * One after the other: a worker hands over the next one when the messages of the last have
 * followed. After a restart a range is where its id says. */
#include "range/worker/worker.h"

#include "base/assert.h"
#include "base/log.h"
#include "base/mutex.h"
#include "range/metrics.h"
#include "txn/evaluate.h"
#include "txn/locks/locks.h"

/* A replica that is not idle at the end of any turn of so long has other things to do. */
#define PATIENCE_US 5000000u

bool range_migration_begin(struct range_worker *worker, uint64_t range_id, uint32_t to) {
    struct range_worker_migrations *migrations = worker->migrations;
    ASSERT(to < worker->store->worker_count && to != worker->index);
    if (migrations->wanted != 0 || migrations->followed != 0) return false;
    migrations->wanted = range_id;
    migrations->to = to;
    migrations->until_us = worker->now_us + PATIENCE_US;
    return true;
}

/* ---- whether it can go ---- */

static bool may_go(const struct range_replica *replica) {
    return range_replica_is_idle(replica) && !range_disk_reads_for(replica) &&
           !replica->snapshots->receive && range_snapshot_lowest_index(replica) == UINT64_MAX &&
           !range_snapshot_reads(replica->worker, &replica->descriptor) &&
           list_empty(&replica->merges->in_merging) && list_empty(&replica->merges->requests) &&
           txn_locks_count(replica->worker->locks) <= RANGE_MIGRATION_LOCKS_MAX &&
           range_owners_settled(replica->worker->store->owners, range_replica_id(replica));
}

static bool is_ordinary(const struct range_worker *worker) {
    return !worker->stopped && !worker->draining && !worker->declines &&
           worker->room.room == RANGE_ROOM_ROOMY;
}

/* A tombstone of an earlier replica makes way. A vote that is still on its way to the disk there
 * must not be told in the name of this one (ballot.c). */
static bool may_come(struct range_worker *worker, uint64_t range_id) {
    struct range_replica *held = range_worker_find_any(worker, range_id);
    if (!is_ordinary(worker) || !list_empty(&worker->ballots->cast)) return false;
    if (!held) return true;
    if (held->life != RANGE_TOMBSTONE) return false;
    range_replica_free(held);
    return true;
}

/* ---- going ---- */

static void move_pending(struct list_node *list, struct range_worker *to) {
    LIST_FOR_EACH (node, list)
        range_pending_move(range_pending_of(node), to);
}

static void move_requests(struct range_replica *replica, struct range_worker *to) {
    struct range_worker *from = replica->worker;
    struct list_node *lists[] = {&replica->commands->waiting,
                                 &replica->commands->proposed,
                                 &replica->reads->unindexed,
                                 &replica->reads->indexed,
                                 &replica->transfer->requests,
                                 &replica->changes->requests,
                                 &replica->admin->requests,
                                 &replica->watches->arrived,
                                 &replica->watches->due,
                                 &replica->watches->asleep,
                                 &replica->watches->ahead,
                                 &replica->lock_waits->behind_locks.requests,
                                 &replica->lock_waits->behind_claims.requests};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        move_pending(lists[i], to);
    for (uint32_t i = 0; i < RANGE_READ_ROUNDS_MAX; i++)
        move_pending(&replica->reads->rounds[i].reads, to);
    range_read_at_move(replica, to);
    if (to->reads->context < from->reads->context) to->reads->context = from->reads->context;
    from->clients->pending_bytes -= replica->commands->pending_bytes;
    to->clients->pending_bytes += replica->commands->pending_bytes;
}

/* It is in the same queues as before, at their ends. */
static void move_places(struct range_replica *replica, struct range_worker *to) {
    struct {
        struct list_node *place, *list;
    } places[] = {{&replica->in_touched, &to->touched},
                  {&replica->in_awake, &to->awake},
                  {&replica->waking->in_waking, &to->liveness->waking},
                  {&replica->waking->in_resting, &to->liveness->resting},
                  {&replica->commands->in_waiting, &to->commands->waiting},
                  {&replica->reads->in_reading, &to->reads->reading},
                  {&replica->watches->in_changed, &to->watches->changed},
                  {&replica->lock_waits->behind_locks.in_worker, &to->lock_waits->behind_locks},
                  {&replica->lock_waits->behind_claims.in_worker, &to->lock_waits->behind_claims},
                  {&replica->report->in_stale, &to->report->stale}};
    for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
        if (list_empty(places[i].place)) continue;
        list_remove(places[i].place);
        list_push_back(places[i].list, places[i].place);
    }
}

static void leave(struct range_replica *replica) {
    struct range_worker *from = replica->worker;
    range_positions_keep(replica);
    range_log_unshare(replica);
    range_effects_forget(replica);
    range_status_unpublish(replica);
    idmap_remove(&from->ranges, range_replica_id(replica));
    if (from->report->sampled == &replica->in_all) from->report->sampled = replica->in_all.prev;
    list_remove(&replica->in_all);
    txn_apply_forget(from->apply.txn); /* others write these keys now */
}

/* Whom it relies on is heard by this worker, too, or it looks after them itself. */
static void arrive(struct range_replica *replica, struct range_worker *to) {
    replica->worker = to;
    idmap_put(&to->ranges, &replica->by_id, range_replica_id(replica));
    list_push_back(&to->all, &replica->in_all);
    txn_apply_forget(to->apply.txn);
    range_liveness_watch(replica);
    range_liveness_look_again(replica);
    range_expiring_begin(replica);
    range_unfit_follow(replica);
    range_replica_touch(replica);
    range_watch_changed(replica);
    range_status_publish(replica);
}

static void migrate(struct range_replica *replica, struct range_worker *to) {
    struct range_worker *from = replica->worker;
    uint64_t range_id = range_replica_id(replica);
    range_permit_end(replica); /* Its readers look at this worker's locks and writes. */
    range_expiring_forget(replica);
    move_requests(replica, to);
    move_places(replica, to);
    range_locks_move(replica, to);
    range_stalls_move(replica, to);
    range_overload_move(replica, to);
    range_in_flight_move(replica, to);
    range_size_move(replica, to);
    range_forget_move(replica, to);
    range_compare_move(replica, to);
    range_orders_move(replica, to);
    if (replica->leads) {
        atomic_fetch_add(&to->leader_count, 1);
        atomic_fetch_sub(&from->leader_count, 1);
    }
    leave(replica);
    arrive(replica, to);
    range_owners_move(from->store->owners, range_id, to->index);
    from->migrations->followed = range_id;
    metric_add(&metric_range_migrations_total, 1);
    log_info("range_migrated", "%s from_worker=%u to_worker=%u", replica->log_prefix, from->index,
             to->index);
}

/* False: not yet. */
static bool try_to_go(struct range_replica *replica, struct range_worker *to) {
    struct range_store *store = replica->worker->store;
    if (!may_go(replica) || pthread_mutex_trylock(&store->migrating) != 0) return false;
    bool goes = range_neighbour_hold_worker(replica->worker, to);
    if (goes) {
        goes = may_come(to, range_replica_id(replica));
        if (goes) migrate(replica, to);
        range_neighbour_release_worker(to);
    }
    mutex_unlock(&store->migrating);
    return goes;
}

void range_migration_follow(struct range_worker *worker) {
    struct range_worker_migrations *migrations = worker->migrations;
    if (migrations->wanted != 0) {
        struct range_replica *replica = range_worker_find(worker, migrations->wanted);
        if (replica) (void)range_apply_keep_up(replica); /* it goes when it is idle */
        bool over = !replica || !is_ordinary(worker) || worker->now_us >= migrations->until_us;
        if (over || try_to_go(replica, worker->store->workers[migrations->to]))
            migrations->wanted = 0;
    }
    if (migrations->followed != 0 &&
        range_owners_move_messages(worker->store->owners, migrations->followed, &worker->queued))
        migrations->followed = 0;
}
