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

#include "base/resources/reached.h"
#include "range/requests/requests.h"
#include "txn/locks/fence.h"

static bool is_prewrite(const struct txn_command *command) {
    return command->part && command->part->phase == TXN_PREWRITE;
}

/* Its parts arrive together, so the first one may have done no more than reserve. No other new
 * transaction follows the one that has taken the table past half of the bound. */
static bool has_begun(struct range_worker *worker, const struct txn_id *id) {
    struct txn_locks *locks = worker->store->locks;
    struct txn_lock lock;
    return txn_locks_reserved_last(locks, id) ||
           txn_locks_first_of(locks, SLICE_EMPTY, SLICE_EMPTY, id, &worker->arena, &lock);
}

/* A large transaction may have a fence of its own. */
static bool has_other_holder(struct txn_locks *locks, const struct txn_id *id) {
    struct txn_id holder;
    bool found = txn_locks_next_holder(locks, NULL, &holder);
    while (found && (txn_id_equal(&holder, id) || txn_id_is_fence(&holder)))
        found = txn_locks_next_holder(locks, &holder, &holder);
    return found;
}

/* A transaction that is larger than the bound is let in when it is alone. A write of one range
 * takes locks only for its adds beside open escrows. */
static bool has_room(struct range_worker *worker, const struct txn_command *command) {
    struct range_store *store = worker->store;
    uint64_t bytes = txn_locks_bytes(store->locks), bytes_max = store->config.lock_bytes_max;
    if (bytes_max == 0 || bytes < bytes_max / 2) return true;
    if (!command->part) return bytes < bytes_max || !txn_command_has_escrow(command);
    if (!is_prewrite(command)) return true;
    return has_begun(worker, &command->part->id) &&
           (bytes < bytes_max || !has_other_holder(store->locks, &command->part->id));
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
    txn_locks_reserve(pending->replica->worker->store->locks, &command->part->id,
                      pending->lock_bytes);
}
