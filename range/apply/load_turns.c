/* Loads beside other writers.
 *
 * The installation of a load's table stops its worker for several syncs, and any other write needs
 * several of the worker's turns. So while others write, the node advises clients against loads.
 * The tables that come anyway go in one at a time, with rests between, and a write meets one of
 * them at most. A replica does not wait if its own writers would, or if it has fallen behind.
 *
 * This only advises and delays, so workers that race for the store's word do no harm. */
#include "range/apply/internal.h"

#include "base/numbers.h"
#include "txn/reserved.h"

/* A small write adds so much to a credit that runs down with time. A node *has writers* while the
 * credit is above half of its most, which takes eight writes a second. */
#define WRITE_CREDIT_US 125000U
#define CREDIT_US_MAX UINT64_C(2000000)
#define SMALL_OPS_MAX 100U
#define REST_FACTOR 3U /* times what the last installation took */
#define REST_US_MIN 10000U
#define REST_US_MAX 100000U
#define BEHIND_BYTES (UINT64_C(16) << 20)

void range_load_turns_note_write(struct range_replica *replica, const struct txn_command *command) {
    if (command->op_count == 0 || command->op_count > SMALL_OPS_MAX ||
        txn_key_is_reserved(command->ops->key))
        return;
    struct range_store *store = replica->worker->store;
    const uint64_t now_us = replica->worker->now_us;
    const uint64_t until_us =
        max_u64(atomic_load(&store->writers_until_us), now_us) + WRITE_CREDIT_US;
    if (until_us <= now_us + CREDIT_US_MAX) atomic_store(&store->writers_until_us, until_us);
    replica->applying->writers_until_us = now_us + CREDIT_US_MAX / 2;
}

bool range_store_has_writers(const struct range_store *store, uint64_t now_us) {
    return atomic_load(&store->writers_until_us) > now_us + CREDIT_US_MAX / 2;
}

void range_load_turns_note_table(struct range_worker *worker, uint64_t begin_us, uint64_t end_us) {
    const uint64_t rest_us = max_u64(REST_FACTOR * (end_us - begin_us), REST_US_MIN);
    worker->applying->rests_until_us = end_us + min_u64(rest_us, REST_US_MAX);
}

bool range_load_awaits_turn(const struct range_replica *replica) {
    return replica->apply.load.table && !replica->applying->has_load_turn;
}

static bool must_rest(const struct range_replica *replica) {
    const struct range_worker *worker = replica->worker;
    return worker->now_us < worker->applying->rests_until_us &&
           range_store_has_writers(worker->store, worker->now_us) &&
           worker->now_us >= replica->applying->writers_until_us &&
           range_apply_bytes(replica) < BEHIND_BYTES;
}

void range_load_turns_give(struct range_worker *worker) {
    struct range_worker_applying *apply = worker->applying;
    for (uint32_t i = 0; i < apply->held_count; i++) {
        struct range_replica *replica = apply->held_jobs[i].replica;
        if (!range_load_awaits_turn(replica) || must_rest(replica)) continue;
        replica->applying->has_load_turn = true;
        apply->rests_until_us = worker->now_us + REST_US_MIN;
    }
}
