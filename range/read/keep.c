/* Which rows the leaders' tables keep, and for how long.
 *
 * Rows enter when a read has had to ask the engine, as far as caches/row_room.c admits them. A
 * table follows the writes to what it knows while it is also being read, and forgets those keys
 * otherwise. Each worker has a clock, whose hand goes through its tables in the order of their
 * keys. It evicts what nobody has read for a whole round: slowly, or quickly when room is short. */
#include "range/read/permit.h"

#include "base/assert.h"
#include "base/numbers.h"
#include "range/caches/caches.h"
#include "txn/reserved.h"

#define WRITES_PER_READ 8U /* that a table follows */
#define WRITE_CREDIT_MAX 4096U
/* Whether an older read is still the newest would take a long search among the effects. */
#define FILL_AGE_TS_MAX (UINT64_C(50) << MVCC_TS_COUNTER_BITS)
#define SLOW_ROUND_TICKS 30000U /* five minutes */
#define QUICK_ROUND_TICKS 64U
#define SWEEP_STEPS_MAX 4096U /* of a tick: about a millisecond, if all of them evict */

static void settle_bytes(struct range_worker *worker, struct range_permit *permit) {
    const bool is_gone = !permit->replica && permit->table.count == 0;
    const uint64_t bytes = is_gone ? 0 : sizeof(*permit) + permit->table.bytes;
    range_row_room_change(worker->store->row_room, (int64_t)(bytes - permit->charged_bytes));
    permit->charged_bytes = bytes;
}

/* ---- fills ---- */

struct range_fill_basis range_keep_basis(const struct range_replica *replica, uint64_t at) {
    if (!replica->leads || !range_store_takes_writes(replica->worker->store) ||
        range_replica_is_of_standby(replica))
        return (struct range_fill_basis){0};
    return (struct range_fill_basis){.replica_id = replica->replica_id,
                                     .permits_ended = replica->reads->permits_ended,
                                     .ts = min_u64(at, replica->applied.last_commit_ts)};
}

static bool may_fill(const struct range_replica *replica, const struct range_fill_basis *basis) {
    return replica && replica->leads && basis->ts > 0 && basis->replica_id == replica->replica_id &&
           basis->permits_ended == replica->reads->permits_ended &&
           replica->applied.last_commit_ts <= basis->ts + FILL_AGE_TS_MAX;
}

/* The read has met no lock, so a version that it does not show lies above its basis. */
static bool is_unwritten(const struct range_replica *replica, const struct range_fill_basis *basis,
                         struct slice start, struct slice end) {
    struct range_effects_search search = {
        .start = start, .end = end, .after = basis->ts, .until = MVCC_TS_MAX};
    return range_effects_find(replica, NULL, &search);
}

static struct range_permit *begin_fill(struct range_replica *replica) {
    struct range_permit *permit = range_permit_make(replica);
    range_keep_note_reads(permit, 1);
    range_permit_lock(permit);
    replica->worker->reads->entry_count -= permit->table.count;
    return permit;
}

static void end_fill(struct range_permit *permit) {
    struct range_worker *worker = permit->replica->worker;
    worker->reads->entry_count += permit->table.count;
    range_permit_unlock(permit);
    settle_bytes(worker, permit);
}

bool range_keep_row(struct range_replica *replica, const struct range_fill_basis *basis,
                    struct slice key, const struct range_row *row) {
    if (!may_fill(replica, basis) || txn_key_is_reserved(key) ||
        !range_descriptor_contains(&replica->descriptor, key))
        return false;
    struct range_row_room *room = replica->worker->store->row_room;
    if (!range_row_room_wants(room, key) ||
        !range_row_room_has(room, range_table_entry_bytes(key.len, row->value.len)))
        return false;
    uint8_t behind[TXN_KEY_BYTES_MAX + 1];
    ASSERT_CMP(key.len, <, sizeof(behind));
    memcpy(behind, key.data, key.len);
    behind[key.len] = 0;
    if (!is_unwritten(replica, basis, key, slice_make(behind, key.len + 1))) return false;
    struct range_permit *permit = begin_fill(replica);
    range_table_fill_key(&permit->table, key, row);
    end_fill(permit);
    return true;
}

/* It wants a page if it wants most of its rows. The bounds stand for a page without any. */
static bool admits_page(struct range_row_room *room, const struct range_table_page *page) {
    uint64_t bytes = range_table_entry_bytes(page->start.len, 0);
    bytes += range_table_entry_bytes(page->end.len, 0);
    uint32_t wanted = page->count == 0 && range_row_room_wants(room, page->start);
    for (uint32_t i = 0; i < page->count; i++) {
        bytes += range_table_entry_bytes(page->rows[i].key.len, page->rows[i].value.len);
        wanted += range_row_room_wants(room, page->rows[i].key);
    }
    return 2 * wanted > page->count && range_row_room_has(room, bytes);
}

void range_keep_page(struct range_replica *replica, const struct range_fill_basis *basis,
                     const struct range_scan *scan, const struct range_reply *page) {
    if (!may_fill(replica, basis) || !scan->is_of_users || scan->keys_only || page->count_only)
        return;
    const struct range_table_page read = {
        .start = page->more && scan->reverse ? page->resume : scan->start,
        .end = page->more && !scan->reverse ? page->resume : scan->end,
        .rows = page->rows,
        .count = page->row_count,
        .reverse = scan->reverse,
        .ts = basis->ts};
    if (slice_compare(read.start, read.end) >= 0 ||
        !admits_page(replica->worker->store->row_room, &read) ||
        !is_unwritten(replica, basis, read.start, read.end))
        return;
    struct range_permit *permit = begin_fill(replica);
    range_table_fill_page(&permit->table, &read);
    end_fill(permit);
}

/* ---- writes ---- */

void range_keep_note_reads(struct range_permit *permit, uint64_t reads) {
    permit->write_credit =
        min_u64(permit->write_credit + reads * WRITES_PER_READ, WRITE_CREDIT_MAX);
}

void range_keep_write(struct range_permit *permit, struct slice key,
                      const struct mvcc_version *version) {
    ASSERT(permit->is_paused);
    if (txn_key_is_reserved(key)) return;
    struct range_worker *worker = permit->replica->worker;
    const uint64_t count = permit->table.count;
    const bool keeps = permit->write_credit > 0 &&
                       range_row_room_fits(worker->store->row_room,
                                           range_table_entry_bytes(key.len, version->value.len));
    if (!range_table_write(&permit->table, key, version, keeps)) return;
    permit->write_credit -= keeps;
    worker->reads->entry_count += permit->table.count - count;
    settle_bytes(worker, permit);
}

/* ---- eviction ---- */

/* Returns the steps that are left. */
static uint64_t sweep_table(struct range_worker *worker, struct range_permit *permit,
                            uint64_t steps) {
    const uint64_t count = permit->table.count;
    range_permit_lock(permit);
    steps = range_table_sweep(&permit->table, steps, !permit->replica);
    range_permit_unlock(permit);
    worker->reads->entry_count -= count - permit->table.count;
    settle_bytes(worker, permit);
    return steps;
}

void range_keep_free_ended(struct range_worker *worker, uint64_t steps) {
    while (steps > 0 && !list_empty(&worker->reads->ended)) {
        struct range_permit *permit =
            CONTAINER_OF(worker->reads->ended.next, struct range_permit, in_worker);
        steps = sweep_table(worker, permit, steps);
        if (permit->table.count == 0) range_permit_free(permit);
    }
}

/* The hand is in the first table, which goes to the back when the hand has passed it. */
static void move_hand(struct range_worker *worker, uint64_t steps) {
    struct list_node *permits = &worker->reads->permits;
    while (steps > 0 && !list_empty(permits)) {
        struct range_permit *permit = CONTAINER_OF(permits->next, struct range_permit, in_worker);
        steps = sweep_table(worker, permit, steps);
        if (steps == 0) return;
        steps--;
        list_remove(&permit->in_worker);
        list_push_back(permits, &permit->in_worker);
        if (permit->table.count == 0) range_permit_end(permit->replica);
    }
}

void range_keep_tick(struct range_worker *worker) {
    struct range_worker_reads *reads = worker->reads;
    range_keep_free_ended(worker, SWEEP_STEPS_MAX);
    if (list_empty(&reads->permits)) return;
    const bool is_short =
        list_empty(&reads->ended) && range_row_room_is_short(worker->store->row_room);
    const uint64_t speed = is_short ? SLOW_ROUND_TICKS / QUICK_ROUND_TICKS : 1;
    reads->hand_owed += (reads->entry_count + 1) * speed;
    move_hand(worker, min_u64(reads->hand_owed / SLOW_ROUND_TICKS, SWEEP_STEPS_MAX));
    reads->hand_owed %= SLOW_ROUND_TICKS;
}
