/* The bound on the memory of a node's locks.
 *
 * Applying a command must not depend on it, because the replicas of a range lie on nodes with other
 * locks and other bounds. So the leader refuses a command before it is proposed, as BUSY. It counts
 * all locks of its node, those of the ranges that it follows too, and the locks that the prewrites
 * which it has admitted will take.
 *
 * New transactions are refused when half of the bound is used. The other half lets those that have
 * begun here take their remaining locks and end. Commands that free locks are never refused. */
#include "range/locks/internal.h"

#include "base/codec.h"
#include "base/resources/reached.h"
#include "range/requests/requests.h"
#include "txn/locks/fence.h"

static bool is_prewrite(const struct txn_command *command) {
    return command->part && command->part->phase == TXN_PREWRITE;
}

static uint64_t hash_of(const struct txn_id *id) {
    return checksum64(slice_make(id->bytes, sizeof(id->bytes)));
}

/* Its parts arrive together, so the first one may have done no more than reserve. No other new
 * transaction follows the one that has taken the table past half of the bound. */
static bool has_begun(struct range_worker *worker, const struct txn_id *id) {
    const struct range_store *store = worker->store;
    if (atomic_load(&store->last_lock_reserver) == hash_of(id)) return true;
    struct txn_lock lock;
    for (uint32_t i = 0; i < store->worker_count; i++)
        if (txn_locks_first_of(store->workers[i]->locks, SLICE_EMPTY, SLICE_EMPTY, id,
                               &worker->arena, &lock))
            return true;
    return false;
}

/* A large transaction may have a fence of its own. */
static bool has_other_holder(struct txn_locks *locks, const struct txn_id *id) {
    struct txn_id holder;
    bool found = txn_locks_next_holder(locks, NULL, &holder);
    while (found && (txn_id_equal(&holder, id) || txn_id_is_fence(&holder)))
        found = txn_locks_next_holder(locks, &holder, &holder);
    return found;
}

static bool is_alone(const struct range_store *store, const struct txn_id *id) {
    for (uint32_t i = 0; i < store->worker_count; i++)
        if (has_other_holder(store->workers[i]->locks, id)) return false;
    return true;
}

/* A transaction that is larger than the bound is let in when it is alone. A write of one range
 * takes locks only for its adds beside open escrows. */
static bool has_room(struct range_worker *worker, const struct txn_command *command) {
    struct range_store *store = worker->store;
    uint64_t bytes = range_locks_bytes(store), bytes_max = store->config.lock_bytes_max;
    if (bytes_max == 0 || bytes < bytes_max / 2) return true;
    if (!command->part) return bytes < bytes_max || !txn_command_has_escrow(command);
    if (!is_prewrite(command)) return true;
    return has_begun(worker, &command->part->id) &&
           (bytes < bytes_max || is_alone(store, &command->part->id));
}

bool range_lock_room_check(struct range_worker *worker, struct range_client *client,
                           uint64_t call_id, const struct txn_command *command) {
    if (has_room(worker, command)) return true;
    limit_reached(LIMIT_LOCK_MEMORY);
    range_refuse(worker, client, call_id, RANGE_REPLY_BUSY);
    return false;
}

void range_lock_room_reserve(struct range_pending *pending, const struct txn_command *command) {
    if (!is_prewrite(command)) return;
    pending->lock_bytes = txn_locks_bytes_of_prewrite(command);
    struct range_store *store = pending->replica->worker->store;
    atomic_store(&store->last_lock_reserver, hash_of(&command->part->id));
    atomic_fetch_add(&store->reserved_lock_bytes, pending->lock_bytes);
}
