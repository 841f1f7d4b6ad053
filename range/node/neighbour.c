/* Another replica of this store, for a moment. Ranges that are merged need each other, and may
 * belong to different workers: then the other worker stands still while its replica is looked at or
 * changed, between two of its turns.
 *
 * A worker that always has something to do is never found idle, so it is waited for: when its turn
 * is over it lets the other one in. In a store one worker waits at a time, so no two can wait for
 * each other; and once in a turn, so that a turn has an end. */
#include "range/node/internal.h"

#include <time.h>

#include "base/assert.h"
#include "base/mutex.h"

static bool try_lock(struct range_worker *worker) {
    return pthread_mutex_trylock(&worker->turn_lock) == 0;
}

/* Short beside a turn, and nobody has to be woken. */
static void pause_briefly(void) {
    const struct timespec pause = {.tv_nsec = 20000};
    (void)nanosleep(&pause, NULL); /* a signal may cut it short */
}

/* False: it is not this worker's turn to wait. */
static bool wait_for(struct range_worker *worker, struct range_worker *owner) {
    struct range_store *store = worker->store;
    if (worker->visits->waited || atomic_exchange(&store->visit_waits, true)) return false;
    worker->visits->waited = true;
    atomic_store(&owner->visits->wanted, true);
    while (!try_lock(owner))
        pause_briefly();
    atomic_store(&owner->visits->wanted, false);
    atomic_store(&store->visit_waits, false);
    return true;
}

void range_neighbour_let_in(struct range_worker *worker) {
    if (!atomic_load(&worker->visits->wanted)) return;
    mutex_unlock(&worker->turn_lock);
    while (atomic_load(&worker->visits->wanted))
        pause_briefly();
    mutex_lock(&worker->turn_lock);
}

static bool hold_worker(struct range_worker *worker, struct range_worker *other, bool waits) {
    ASSERT(other != worker);
    if (!try_lock(other) && !(waits && wait_for(worker, other))) return false;
    if (other->syncing || other->stopped) { /* between the halves of a turn, in a simulation */
        mutex_unlock(&other->turn_lock);
        return false;
    }
    if (other->now_us < worker->now_us) other->now_us = worker->now_us;
    return true;
}

bool range_neighbour_hold_worker(struct range_worker *worker, struct range_worker *other) {
    return hold_worker(worker, other, true);
}

void range_neighbour_release_worker(struct range_worker *other) {
    mutex_unlock(&other->turn_lock);
    mailbox_kick(other->mailbox); /* what was begun there goes on with its next turn */
}

static bool hold(struct range_worker *worker, uint64_t range_id, bool waits,
                 struct range_neighbour *ret_neighbour) {
    struct range_worker *owner = range_store_owner(worker->store, range_id);
    if (owner != worker) {
        if (!hold_worker(worker, owner, waits)) return false;
        /* It may have gone to another worker meanwhile (migration.c), and does not any more. */
        if (range_store_owner(worker->store, range_id) != owner) {
            mutex_unlock(&owner->turn_lock);
            return false;
        }
    }
    *ret_neighbour = (struct range_neighbour){.replica = range_worker_find_any(owner, range_id),
                                              .held = owner != worker ? owner : NULL};
    return true;
}

bool range_neighbour_hold(struct range_worker *worker, uint64_t range_id,
                          struct range_neighbour *ret_neighbour) {
    return hold(worker, range_id, true, ret_neighbour);
}

bool range_neighbour_try(struct range_worker *worker, uint64_t range_id,
                         struct range_neighbour *ret_neighbour) {
    return hold(worker, range_id, false, ret_neighbour);
}

void range_neighbour_release(struct range_neighbour *neighbour) {
    struct range_worker *held = neighbour->held;
    *neighbour = (struct range_neighbour){0};
    if (held) range_neighbour_release_worker(held);
}
