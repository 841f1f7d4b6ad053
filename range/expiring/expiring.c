/* Which range expires keys when. A range that has nothing to do is only in the heap of alarms, or
 * nowhere, so it stays quiescent.
 *
 * A worker spends a bounded number of steps in each tick on keys that nobody waits for. Beside
 * clients it spends few, but always enough to delete twice as many keys as those write. */
#include "range/expiring/internal.h"

#include "base/numbers.h"
#include "range/formats/entry.h"
#include "range/metrics.h"
#include "range/requests/requests.h"

#define INDEX_BYTES_MAX (32U << 20)
#define QUEUE_BYTES_SHARE 4U
#define COMMAND_STEPS 256U /* about a millisecond of each replica */
#define STEPS_PER_TICK_ALONE 4096U
#define STEPS_PER_TICK_BESIDE_CLIENTS 32U
#define YIELD_US 20000U
#define ALARMS_PER_SERVE 64U
#define COMMANDS_PER_SERVE 64U
/* A range stays marked so long after it has last been given a deadline. */
#define UNMARK_MS 60000U

void range_expiring_init(struct range_worker *worker, range_expiring_room_fn *has_room) {
    const struct range_store_config *config = &worker->store->config;
    struct range_worker_expiring *all = worker->expiring;
    const uint64_t share = config->queue_bytes / config->workers / QUEUE_BYTES_SHARE;
    list_init(&all->due);
    list_init(&all->searching);
    all->has_room = has_room;
    all->bytes_max =
        range_limit(config->expiring_bytes,
                    (uint32_t)(share > 0 ? min_u64(share, INDEX_BYTES_MAX) : INDEX_BYTES_MAX));
}

void range_expiring_done(struct range_worker *worker) {
    ASSERT(worker->expiring->bytes == 0 && worker->expiring->alarms.count == 0);
    heap_done(&worker->expiring->alarms);
}

/* ---- time ---- */

void range_expiring_yield(struct range_worker *worker) {
    worker->expiring->yields_until_us = worker->now_us + YIELD_US;
}

void range_expiring_tick(struct range_worker *worker) {
    struct range_worker_expiring *all = worker->expiring;
    const bool yields = worker->now_us < all->yields_until_us;
    all->steps_left =
        (yields ? STEPS_PER_TICK_BESIDE_CLIENTS : STEPS_PER_TICK_ALONE) + 2 * all->written;
    all->written = 0;
}

static void ring(struct range_replica *replica, uint64_t now_ms) {
    struct range_replica_expiring *own = replica->expiring;
    if (range_index_next(replica, now_ms) && !own->command && list_empty(&own->in_due))
        list_push_back(&replica->worker->expiring->due, &own->in_due);
    if (range_index_search_ms(own) <= now_ms) range_expiring_search_begin(replica);
    if (own->by_key.count == 0 && own->horizon_ms == RANGE_NEVER_MS &&
        list_empty(&own->in_searching) && replica->range_state.has_deadlines &&
        own->unmark_ms <= now_ms) {
        own->unmark_ms = now_ms + UNMARK_MS;
        range_expiring_unmark(replica);
    }
    range_index_schedule(replica);
}

static void ring_alarms(struct range_worker *worker) {
    struct heap *alarms = &worker->expiring->alarms;
    const uint64_t now_ms = range_expiring_now_ms(worker);
    for (uint32_t i = 0; i < ALARMS_PER_SERVE && now_ms > 0; i++) {
        const struct heap_node *first = heap_min(alarms);
        if (!first || first->key > now_ms) return;
        ring(RANGE_REPLICA_OF(heap_pop(alarms), range_replica_expiring, alarm), now_ms);
    }
}

static void send_commands(struct range_worker *worker, bool may_send) {
    struct range_worker_expiring *all = worker->expiring;
    for (uint32_t i = 0; i < COMMANDS_PER_SERVE && !list_empty(&all->due); i++) {
        struct range_replica *replica =
            RANGE_REPLICA_OF(all->due.next, range_replica_expiring, in_due);
        struct range_replica_expiring *own = replica->expiring;
        const uint64_t steps_max =
            own->waiter_count > 0 ? COMMAND_STEPS : min_u64(all->steps_left, COMMAND_STEPS);
        if (steps_max == 0) return;
        list_remove(&own->in_due);
        if (may_send)
            all->steps_left -= min_u64(range_expiring_send(replica, steps_max), all->steps_left);
        if (!own->command) range_expiring_release(replica);
        range_index_schedule(replica);
    }
}

void range_expiring_serve(struct range_worker *worker) {
    const struct range_worker_expiring *all = worker->expiring;
    if (all->alarms.count == 0 && list_empty(&all->due) && list_empty(&all->searching)) return;
    const bool is_on = !worker->stopped && range_expires_keys(worker->store);
    if (is_on) ring_alarms(worker);
    if (is_on) range_expiring_search_serve(worker);
    send_commands(worker, is_on);
}

/* ---- what the range holds ---- */

static void update(struct range_replica *replica, struct slice key,
                   const struct mvcc_version *newest) {
    if (replica->leads)
        range_index_update(
            replica, &(struct range_deadline){key, mvcc_deadline_ms(newest), newest->value.len});
}

void range_expiring_spared(struct range_replica *replica, struct slice key,
                           const struct mvcc_version *newest) {
    update(replica, key, newest);
    if (replica->leads) range_bars_raise(replica, key);
}

void range_expiring_written(struct range_replica *replica, struct slice key,
                            const struct mvcc_version *version) {
    if (mvcc_deadline_ms(version) > 0) {
        range_expiring_mark(replica);
        replica->expiring->unmark_ms = range_expiring_now_ms(replica->worker) + UNMARK_MS;
        replica->worker->expiring->written += replica->leads;
    } else if (version->meta.deadline_ms > 0 && replica->leads) {
        metric_add(&metric_range_keys_expired_total, 1);
    }
    if (replica->range_state.has_deadlines) update(replica, key, version);
}

void range_expiring_imported(struct range_replica *replica, const struct raft_entry *entry) {
    if (range_entry_rules(payload_slice(entry->payload)).imports_no_deadlines) return;
    range_expiring_mark(replica);
    range_expiring_begin(replica);
}

/* ---- with the life and the role of the replica ---- */

void range_expiring_attach(struct range_replica *replica) {
    *replica->expiring =
        (struct range_replica_expiring){.replica = replica, .horizon_ms = RANGE_NEVER_MS};
    list_init(&replica->expiring->in_due);
    list_init(&replica->expiring->in_searching);
}

static void end_search(struct range_replica *replica) {
    list_remove(&replica->expiring->in_searching);
    replica->disk_reads[RANGE_DISK_DEADLINES] = NULL; /* it gives that up */
    buf_done(&replica->expiring->search_next);
}

void range_expiring_begin(struct range_replica *replica) {
    if (!replica->leads || !replica->range_state.has_deadlines) return;
    end_search(replica);
    replica->expiring->horizon_ms = replica->expiring->search_ms = 0;
    range_index_schedule(replica);
}

void range_expiring_forget(struct range_replica *replica) {
    struct range_replica_expiring *own = replica->expiring;
    if (own->command) own->command->ended = NULL;
    range_expiring_release(replica);
    end_search(replica);
    list_remove(&own->in_due);
    heap_remove(&replica->worker->expiring->alarms, &own->alarm);
    range_index_clear(replica);
    range_bars_drop(own, RANGE_NEVER_MS);
    range_expiring_attach(replica);
}
