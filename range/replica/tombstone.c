/* Tombstones of replicas are collected when nobody can ask for them any more.
 *
 * Without its tombstone a node takes a removed replica for one that is yet to be born: it votes for
 * it, and takes its snapshot. Only a replica with an outdated descriptor asks for that, but it may
 * have slept for a year. So time alone proves nothing. Placement tells when every node is there and
 * none has such a replica (range_store_all_current). A tombstone goes when that was told three
 * times since it was made, RANGE_TOMBSTONE_PAUSE_US apart:
 *
 *   1. may rest on reports that are older than the tombstone;
 *   2. rests on newer ones: nobody is left who would ask;
 *   3. what they had sent before has arrived or is lost.
 *
 * A forgotten node is not waited for: the transport hears only nodes that placement lists.
 *
 * The count is not durable: a node that starts begins anew. */
#include "range/replica/internal.h"

#include "base/assert.h"
#include "base/log.h"
#include "range/node/internal.h"
#include "range/node/node.h"
#include "storage/engine_impl.h"

#define CONFIRMATIONS 3u

void range_store_all_current(struct range_store *store) {
    uint64_t now_us = clock_monotonic_us(store->clock), pause_us = store->config.tombstone_pause_us;
    if (now_us < store->tombstones->next_us) return;
    store->tombstones->next_us = now_us + (pause_us > 0 ? pause_us : RANGE_TOMBSTONE_PAUSE_US);
    atomic_fetch_add(&store->tombstones->confirmations, 1);
}

/* It needs no sync: a tombstone that a crash brings back is collected again. */
static void delete_record(struct range_worker *worker, uint64_t range_id) {
    struct storage_batch *batch = storage_batch_new(worker->store->engine);
    uint8_t key[RANGE_RECORD_KEY_BYTES];
    range_record_key(key, range_id);
    storage_batch_delete(batch, STORAGE_META, slice_make(key, sizeof(key)));
    enum status status = storage_write(worker->store->engine, batch, STORAGE_BUFFERED);
    if (status != STATUS_OK)
        range_worker_fatal(worker, "deletion of a tombstone", range_id, status);
    storage_batch_free(batch);
}

/* Something counts on the range's staying with this worker: a later replica may be on its way. */
static bool is_in_use(struct range_worker *worker, uint64_t range_id) {
    return range_spans_holds(worker->store->spans, range_id) ||
           !list_empty(&worker->ballots->cast) ||
           !range_owners_settled(worker->store->owners, range_id);
}

void range_tombstone_look(struct range_replica *tombstone) {
    struct range_worker *worker = tombstone->worker;
    struct range_store *store = worker->store;
    uint64_t range_id = range_replica_id(tombstone);
    uint64_t confirmations = atomic_load(&store->tombstones->confirmations);
    ASSERT_CMP(tombstone->life, ==, RANGE_TOMBSTONE);
    if (tombstone->removal->collect_at == 0)
        tombstone->removal->collect_at = confirmations + CONFIRMATIONS;
    if (confirmations < tombstone->removal->collect_at || is_in_use(worker, range_id)) return;
    /* Else a split has given the range to another worker, and the record is a later replica's. */
    if (range_store_owner(store, range_id) == worker) {
        delete_record(worker, range_id);
        range_owners_forget(store->owners, range_id);
    }
    log_info("range_tombstone_collected", "%s", tombstone->log_prefix);
    range_replica_free(tombstone);
}
