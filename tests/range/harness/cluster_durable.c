/* What a worker has in memory is what a restart would load, and the tables of its store say the
 * same. A forgotten write shows here at once, also in a test that never restarts a node. */
#include "base/assert.h"
#include "range/worker/worker.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/range/harness/cluster.h"

/* Empty: there is no such row. Meets no fault that a test has armed. */
static struct buf peek(const struct range_worker *worker, enum storage_family family,
                       struct slice key) {
    struct buf row = {0};
    enum status status = memory_engine_peek(worker->store->engine, false, family, key, &row);
    ASSERT(status == STATUS_OK || status == STATUS_NOT_FOUND);
    return row;
}

static void check_row(const struct range_worker *worker, enum storage_family family,
                      struct slice key, const struct buf *expected) {
    struct buf row = peek(worker, family, key);
    ASSERT(slice_equal(slice_from_buf(&row), slice_from_buf(expected)));
    buf_done(&row);
}

static void check_record(const struct range_replica *replica) {
    struct range_replica_record record = {.tombstone = replica->life == RANGE_TOMBSTONE,
                                          .replica_id = replica->replica_id,
                                          .descriptor = replica->descriptor,
                                          .conf = replica->conf,
                                          .committed = replica->removed_at,
                                          .range_state = replica->range_state};
    struct buf expected = {0};
    uint8_t key[RANGE_RECORD_KEY_BYTES];
    range_record_key(key, range_replica_id(replica));
    range_replica_record_encode(&expected, &record);
    check_row(replica->worker, STORAGE_META, slice_make(key, sizeof(key)), &expected);
    buf_done(&expected);
}

/* A tombstone has none. The key is laid out in storage/raft_log.h. */
static void check_own_apply_state(const struct range_replica *replica) {
    struct buf key = {0}, expected = {0};
    encode_u8(&key, 's');
    encode_u64_be(&key, range_replica_id(replica));
    encode_u8(&key, RAFT_LOG_APPLY_STATE);
    if (replica->raft) range_apply_state_encode(&expected, &replica->applied);
    check_row(replica->worker, STORAGE_RAFT, slice_from_buf(&key), &expected);
    buf_done(&key);
    buf_done(&expected);
}

/* P2 of range/apply/positions.c. */
static void check_slot(const struct range_worker *worker, uint8_t slot) {
    const uint8_t key[] = {'p', (uint8_t)worker->index, slot};
    struct buf row = peek(worker, STORAGE_RAFT, slice_make(key, sizeof(key)));
    struct range_position_table table = {0};
    ASSERT(range_positions_decode(slice_from_buf(&row), &table) == STATUS_OK);
    size_t at = 0;
    LIST_FOR_EACH (node, &worker->applying->positions.slots[slot]) {
        const struct range_replica *replica =
            RANGE_REPLICA_OF(node, range_replica_applying, in_slot);
        ASSERT(replica->worker == worker && replica->life != RANGE_TOMBSTONE);
        while (at < table.count && table.items[at].range_id != range_replica_id(replica))
            at++;
        ASSERT_CMP(at, <, table.count);
        ASSERT(memcmp(&table.items[at].state, &replica->applied, sizeof(replica->applied)) == 0);
    }
    range_position_table_done(&table);
    buf_done(&row);
}

static void check_active(const struct range_replica *replica) {
    struct range_spans *spans = replica->worker->store->spans;
    struct slice start = slice_from_buf(&replica->descriptor.start);
    struct buf end = {0};
    check_record(replica);
    if (list_empty(&replica->applying->in_slot)) check_own_apply_state(replica);
    ASSERT_CMP(range_spans_begin_at(spans, start), ==, range_replica_id(replica));
    ASSERT_CMP(range_spans_other(spans, 0, start, SLICE_EMPTY, &end), ==,
               range_replica_id(replica));
    ASSERT(slice_equal(slice_from_buf(&end), slice_from_buf(&replica->descriptor.end)));
    buf_done(&end);
    const struct range_merge *merge = &replica->range_state.merge;
    if (!merge->over) ASSERT((merge->id == 0) == list_empty(&replica->merges->in_merging));
    ASSERT(!replica->apply.broadcast_commit);
}

static void check_tombstone(const struct range_replica *replica) {
    struct range_store *store = replica->worker->store;
    uint64_t range_id = range_replica_id(replica);
    ASSERT(!replica->orders->standing && !replica->heat->hot && !replica->unsynced);
    ASSERT(list_empty(&replica->size->in_queue) &&
           list_empty(&replica->lock_waits->behind_locks.requests));
    ASSERT(list_empty(&replica->forgetting->in_due));
    ASSERT(list_empty(&replica->forgetting->in_publishing));
    ASSERT(list_empty(&replica->reads->in_reading) && !replica->apply.held);
    /* The rows are a later replica's, or the snapshot that has ended this one is not in yet. */
    if (range_store_owner(store, range_id) != replica->worker) return;
    if (range_spans_holds(store->spans, range_id)) return;
    check_record(replica);
    check_own_apply_state(replica);
    if (store->worker_count > 1)
        ASSERT_CMP(range_owners_gone(store->owners, range_id), >=, replica->replica_id);
}

/* Keys that nobody gives back could never have a replica here again. */
static void check_no_span_is_left(const struct range_store *store) {
    size_t holders = 0;
    for (uint32_t i = 0; i < store->worker_count; i++) {
        if (store->workers[i]->snapshots->receive_count > 0) return;
        LIST_FOR_EACH (node, &store->workers[i]->all)
            holders += CONTAINER_OF(node, struct range_replica, in_all)->life != RANGE_TOMBSTONE;
    }
    ASSERT_CMP(store->spans->count, ==, holders);
}

void cluster_check_durable(const struct range_worker *worker) {
    size_t count = 0;
    LIST_FOR_EACH (node, &worker->all) {
        const struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_all);
        if (replica->life == RANGE_ACTIVE) check_active(replica);
        if (replica->life == RANGE_TOMBSTONE) check_tombstone(replica);
        count++;
    }
    ASSERT_CMP(worker->ranges.count, ==, count);
    for (uint8_t slot = 0; slot < RANGE_POSITION_SLOTS; slot++)
        if (!list_empty(&worker->applying->positions.slots[slot])) check_slot(worker, slot);
    check_no_span_is_left(worker->store);
}
