/* The command that expires keys. It takes the way of a client's write, so reads, watches and
 * backups see it in the same order as any other. A range has one under way at most. */
#include "range/expiring/internal.h"

#include <stdlib.h>

#include "base/memory.h"
#include "range/inbox/inbox.h"
#include "range/locks/locks.h"
#include "range/requests/requests.h"

/* A key that was locked, or whose command has failed, is looked at again after so long. */
#define RETRY_MS 250U
#define COMMAND_US 3000000U
#define KEY_BYTES_PER_STEP 256U

/* ---- its sender, who needs no answer ---- */

static void drop_frame(struct range_session *session, struct slice frame) {}

static void stay(struct range_session *session) {}

static struct range_session own_session = {.send = drop_frame, .retain = stay, .release = stay};

/* ---- locks ---- */

/* A key that is always locked for update by one transaction or the next must still expire. So only
 * a lock from before the key was due counts. */
static bool is_claimed(const struct range_replica *replica, struct slice key,
                       uint64_t deadline_ms) {
    const uint64_t since_us = range_update_locks_held_since_us(replica, key);
    return since_us != UINT64_MAX &&
           range_time_least_ms(replica->worker->store, since_us) < deadline_ms + TXN_DUE_MS;
}

static bool is_locked(const struct range_replica *replica, struct slice key) {
    struct txn_locks *locks = replica->worker->locks;
    if (txn_locks_count(locks) == 0) return false;
    struct arena arena = {0};
    struct txn_lock lock;
    const bool found = txn_locks_find(locks, key, &(struct txn_lock_filter){0}, &arena, &lock) ||
                       txn_locks_covering(locks, slice_from_buf(&replica->descriptor.start), key,
                                          false, &arena, &lock);
    arena_done(&arena);
    return found;
}

bool range_expiring_is_held(struct range_replica *replica, struct slice key, uint64_t deadline_ms) {
    return is_claimed(replica, key, deadline_ms) || is_locked(replica, key);
}

/* ---- the command ---- */

void range_expiring_release(struct range_replica *replica) {
    struct range_replica_expiring *own = replica->expiring;
    for (uint32_t i = 0; i < own->waiter_count; i++) {
        range_refuse(replica->worker, own->waiters[i].client, own->waiters[i].call_id,
                     RANGE_REPLY_AGAIN);
        range_client_put(replica->worker, own->waiters[i].client);
    }
    memory_free(own->waiters);
    own->waiters = NULL;
    own->waiter_count = own->waiter_cap = 0;
}

static void on_ended(struct range_pending *pending) {
    struct range_replica *replica = pending->replica;
    ASSERT(replica->expiring->command == pending);
    replica->expiring->command = NULL;
    replica->expiring->is_stuck = replica->worker->now_us >= pending->deadline.key;
    range_expiring_release(replica);
    range_index_schedule(replica);
}

static void enqueue(struct range_replica *replica, const struct txn_command *command) {
    struct range_worker *worker = replica->worker;
    buf_clear(&worker->scratch);
    txn_command_encode(&worker->scratch, command);
    struct range_item *item = range_item_of_call(slice_from_buf(&worker->scratch));
    struct range_client *client = range_client_get(worker, &own_session);
    struct range_pending *pending = range_pending_new(replica, client, item, RANGE_PENDING_WAITING,
                                                      0, worker->now_us + COMMAND_US);
    pending->bytes = range_item_bytes(item);
    range_item_unref(item);
    range_client_put(worker, client);
    pending->arrived_us = pending->admitted_us = worker->now_us;
    pending->passes = true;
    pending->ended = on_ended;
    replica->expiring->command = pending;
    range_in_flight_note(pending, command);
    range_propose_enqueue(pending);
}

static int compare_ops(const void *a, const void *b) {
    return slice_compare(((const struct txn_op *)a)->key, ((const struct txn_op *)b)->key);
}

/* A write that has met the key holds its lock for update, or no transaction does. */
static bool may_name(struct range_replica *replica, const struct range_expiring_key *key) {
    const bool is_met = key->by_time.key == 0;
    return is_met ? !is_locked(replica, key->by_key.key)
                  : !range_expiring_is_held(replica, key->by_key.key, key->deadline_ms);
}

uint64_t range_expiring_send(struct range_replica *replica, uint64_t steps_max) {
    struct range_worker *worker = replica->worker;
    const uint64_t now_ms = range_expiring_now_ms(worker);
    struct txn_command command = {.ops = memory_alloc(steps_max * sizeof(struct txn_op))};
    struct range_expiring_key *key = NULL;
    uint64_t steps = 0;
    while (steps < steps_max && (key = range_index_next(replica, now_ms)) != NULL) {
        const struct slice name = key->by_key.key;
        steps += 1 + name.len / KEY_BYTES_PER_STEP;
        if (!range_descriptor_contains(&replica->descriptor, name)) {
            range_index_remove(replica, key);
            continue;
        }
        range_index_postpone(replica, key, now_ms + RETRY_MS);
        if (may_name(replica, key)) {
            command.ops[command.op_count++] =
                (struct txn_op){.kind = TXN_OP_DELETE, .if_due = true, .key = name};
            steps += key->value_bytes / TXN_STEP_BYTES;
        } else if (is_locked(replica, name)) {
            range_bars_raise(replica, name);
        }
    }
    qsort(command.ops, command.op_count, sizeof(struct txn_op), compare_ops);
    if (command.op_count > 0 &&
        worker->expiring->has_room(replica, txn_command_encoded_bytes(&command)))
        enqueue(replica, &command);
    else if (command.op_count > 0)
        replica->expiring->is_stuck = true;
    memory_free(command.ops);
    return steps;
}
