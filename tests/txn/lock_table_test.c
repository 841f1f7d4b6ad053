/* Every question to the table of locks, against a search through a plain list. */
#include "base/prng.h"
#include "tests/txn/harness.h"
#include "txn/locks/lock_table.h"
#include "txn/reserved.h"

#define SLOTS 60u
#define KEYS 6u

static struct range_under_test range;
static struct txn_lock slots[SLOTS]; /* kind 0: free. locked_ts is the position + 1 */
static struct prng prng;
static struct slice start, end; /* of the questions at hand */

/* From the fourth on they have the prefix of reserved keys, and the first ones as their names. */
static struct slice key_at(uint64_t position) {
    static struct slice reserved[3];
    if (position < 3) return slice_make(&"abc"[position], 1);
    if (position == 3) return txn_reserved_prefix();
    if (reserved[position - 4].len == 0)
        reserved[position - 4] =
            txn_reserved_key(&range.arena, slice_make(&"abc"[position - 4], 1));
    return reserved[position - 4];
}

static uint64_t position_of(struct slice key) {
    uint64_t position = 0;
    while (position <= KEYS && !slice_equal(key, key_at(position)))
        position++;
    return position;
}

static bool in_span(const struct txn_lock *lock) {
    return lock->kind != 0 && slice_compare(lock->key, start) >= 0 &&
           (end.len == 0 || slice_compare(lock->key, end) < 0);
}

static uint64_t order_of(const struct txn_lock *lock, bool reverse) {
    uint64_t key = reverse ? 255u - position_of(lock->key) : position_of(lock->key);
    return key << 24 | lock->ts << 16 | (uint64_t)lock->kind << 8 | lock->locked_ts;
}

static void keep_first(const struct txn_lock **first, const struct txn_lock *lock, bool reverse) {
    if (!*first || order_of(lock, reverse) < order_of(*first, reverse)) *first = lock;
}

static void expect_same(bool found, const struct txn_lock *got, const struct txn_lock *wanted) {
    cr_assert_eq(found, wanted != NULL);
    if (!wanted) return;
    cr_assert(order_of(got, false) == order_of(wanted, false) && got->age == wanted->age &&
              txn_id_equal(&got->id, &wanted->id) && slice_equal(got->end, wanted->end) &&
              slice_equal(got->anchor, wanted->anchor) && slice_equal(got->part, wanted->part));
}

static void check_searches(void) {
    const struct txn_lock_filter filter = {prng_below(&prng, 2), prng_below(&prng, 2),
                                           prng_below(&prng, 4), prng_below(&prng, 2)};
    const struct txn_lock *first = NULL, *last = NULL, *held = NULL;
    const struct txn_id id = {.bytes[15] = 1};
    struct txn_lock got;
    for (const struct txn_lock *lock = slots; lock < slots + SLOTS; lock++) {
        if (!in_span(lock)) continue;
        if (lock->kind != TXN_LOCK_ADDED && lock->id.bytes[15] == 1) keep_first(&held, lock, false);
        if (lock->kind == TXN_LOCK_INTERVAL ||
            (filter.writes_only && lock->kind == TXN_LOCK_READ) ||
            (filter.but_adds && lock->kind >= TXN_LOCK_ESCROW) ||
            (filter.at > 0 && lock->ts > filter.at) ||
            (filter.request > 0 && lock->request != filter.request))
            continue;
        keep_first(&first, lock, false);
        keep_first(&last, lock, true);
    }
    expect_same(txn_locks_find(range.locks, start, &filter, &range.arena, &got), &got,
                first && slice_equal(first->key, start) ? first : NULL);
    expect_same(txn_locks_first_of(range.locks, start, end, &id, &range.arena, &got), &got, held);
    if (filter.request > 0) return;
    expect_same(txn_locks_first(range.locks, start, end, &filter, &range.arena, &got), &got, first);
    expect_same(txn_locks_last(range.locks, start, end, &filter, &range.arena, &got), &got, last);
}

static void check_sums(void) {
    struct txn_adds wanted = TXN_NO_ADDS;
    for (const struct txn_lock *lock = slots; lock < slots + SLOTS; lock++) {
        if (lock->kind < TXN_LOCK_ESCROW || !slice_equal(lock->key, start)) continue;
        wanted.count++;
        if (lock->kind == TXN_LOCK_ADDED) {
            wanted.committed += lock->delta;
            continue;
        }
        int64_t up = lock->delta > 0 ? lock->delta : 0, down = lock->delta - up;
        wanted.up += up;
        wanted.down += down;
        if (lock->maximum - down < wanted.ceiling) wanted.ceiling = lock->maximum - down;
        if (lock->minimum - up > wanted.floor) wanted.floor = lock->minimum - up;
    }
    struct txn_adds got = txn_locks_sum_adds(range.locks, start);
    cr_assert(got.count == wanted.count && got.committed == wanted.committed);
    cr_assert(got.up == wanted.up && got.down == wanted.down);
    cr_assert(got.ceiling == wanted.ceiling && got.floor == wanted.floor);
}

static void check_covering(struct slice key, bool cut) {
    uint64_t covering = 0;
    struct txn_lock got;
    for (const struct txn_lock *lock = slots; lock < slots + SLOTS; lock++)
        if (lock->kind == TXN_LOCK_INTERVAL && slice_compare(lock->key, start) >= 0 &&
            position_of(lock->key) + cut <= position_of(key) && slice_compare(key, lock->end) < 0)
            covering |= UINT64_C(1) << lock->locked_ts;
    bool found = txn_locks_covering(range.locks, start, key, cut, &range.arena, &got);
    cr_assert(found ? covering >> got.locked_ts & 1 : covering == 0);
}

static void count_holder(void *ctx, const struct txn_lock *lock) {
    cr_assert(slice_equal(lock->key, slots[lock->age].key) &&
              slice_equal(lock->anchor, slots[lock->age].anchor));
    *(uint32_t *)ctx += 1u << 8 * lock->id.bytes[15];
}

static void check_ages(uint64_t ts) {
    uint64_t lowest = UINT64_MAX, count = 0;
    uint32_t holders = 0, named = 0;
    bool any = false;
    for (const struct txn_lock *lock = slots; lock < slots + SLOTS; lock++) {
        count += lock->kind != 0;
        if (!in_span(lock)) continue;
        bool writes = lock->kind != TXN_LOCK_READ && lock->kind != TXN_LOCK_INTERVAL;
        if (writes && lock->ts < lowest) lowest = lock->ts;
        if (lock->ts > ts) continue;
        any = true;
        if (lock->kind != TXN_LOCK_ADDED) holders |= 1u << 8 * lock->id.bytes[15];
    }
    cr_assert_eq(txn_locks_count(range.locks), count);
    cr_assert_eq(txn_locks_any_since(range.locks, start, end, ts), any);
    cr_assert_eq(txn_locks_lowest(range.locks, start, end), lowest);
    txn_locks_each_holder(range.locks, start, end, ts, count_holder, &named);
    cr_assert_eq(named, holders);
}

/* Takes or frees the lock of a slot, in the table and in the engine. */
static void toggle(uint64_t slot) {
    struct txn_lock *lock = &slots[slot];
    struct buf key = {0}, row = {0};
    if (lock->kind != 0) {
        txn_lock_encode_row_key(&key, lock);
        storage_batch_delete(range.batch, STORAGE_LOCK, slice_from_buf(&key));
        txn_locks_remove(range.locks, lock);
        lock->kind = 0;
    } else {
        uint64_t at = prng_below(&prng, KEYS);
        *lock = (struct txn_lock){.key = key_at(at),
                                  .locked_ts = slot + 1,
                                  .age = slot,
                                  .request = slot % 3,
                                  .short_row = slot % 2,
                                  .anchor = key_at(slot % KEYS),
                                  .part = key_at(slot / KEYS % KEYS)};
        lock->kind = slot < 4 ? TXN_LOCK_INTERVAL : (enum txn_lock_kind)(1 + prng_below(&prng, 6));
        lock->ts = 1 + prng_below(&prng, 3);
        lock->id.bytes[15] = (uint8_t)prng_below(&prng, 3);
        lock->delta = (int64_t)prng_below(&prng, 20) - 10;
        lock->minimum = -(int64_t)prng_below(&prng, 100);
        lock->maximum = (int64_t)prng_below(&prng, 100);
        if (lock->kind == TXN_LOCK_INTERVAL) lock->end = key_at(prng_between(&prng, at + 1, KEYS));
        txn_lock_encode_row_key(&key, lock);
        txn_lock_encode_row(&row, lock);
        storage_batch_put(range.batch, STORAGE_LOCK, slice_from_buf(&key), slice_from_buf(&row));
        txn_locks_add(range.locks, lock);
    }
    cr_assert_eq(storage_write(range.engine, range.batch, STORAGE_SYNCED), STATUS_OK);
    storage_batch_clear(range.batch);
    buf_done(&key);
    buf_done(&row);
}

Test(txn_lock_table, answers_as_a_plain_list_does) {
    range_init(&range);
    prng_init(&prng, 1);
    for (int step = 0; step < 3000; step++) {
        uint64_t from = prng_below(&prng, KEYS), to = prng_below(&prng, KEYS);
        start = key_at(from);
        end = to > from ? key_at(to) : SLICE_EMPTY;
        toggle(prng_below(&prng, step < 1000 ? SLOTS / 4 : SLOTS)); /* sparse, then dense */
        if (step % 7 == 0)
            cr_assert_eq(txn_locks_load(range.locks, range.engine, start, end), STATUS_OK);
        check_searches();
        check_sums();
        check_covering(key_at(prng_between(&prng, from, KEYS)), step % 2);
        check_ages(prng_below(&prng, 4));
    }
    range_done(&range);
}

/* Fills some free slots with the locks of a group's part. */
static void add_group(uint64_t step) {
    static const uint8_t members[] = {0, 0, 4, 0};
    const struct txn_id id = {.bytes[15] = (uint8_t)prng_below(&prng, 3)};
    struct slice name = arena_copy(&range.arena, slice_make(&step, sizeof(step)));
    struct txn_open_part *part = txn_open_part_new(range.locks, name, &id);
    uint64_t ts = 1 + prng_below(&prng, 3), first = prng_below(&prng, KEYS);
    for (uint64_t left = 1 + prng_below(&prng, 4); left > 0; left--) {
        uint64_t slot = prng_below(&prng, SLOTS);
        if (slots[slot].kind != 0) continue;
        slots[slot] = (struct txn_lock){.key = key_at((first + prng_below(&prng, 3)) % KEYS),
                                        .kind = slot % 2 ? TXN_LOCK_PUT : TXN_LOCK_ESCROW,
                                        .ts = ts,
                                        .locked_ts = slot + 1,
                                        .id = id,
                                        .age = slot,
                                        .request = slot % 3,
                                        .anchor = key_at(slot % KEYS),
                                        .part = name,
                                        .delta = (int64_t)slot,
                                        .minimum = -(int64_t)slot,
                                        .maximum = 100,
                                        .members = slice_make(members, sizeof(members))};
        if (slot % 5 == 0) { /* these may outlast the part's locks for writing */
            slots[slot].kind = TXN_LOCK_READ;
            slots[slot].members = SLICE_EMPTY;
        }
        txn_open_part_add(range.locks, part, &slots[slot]);
        slots[slot].minimum += slots[slot].delta; /* as check_sums reads a lone add */
    }
    txn_open_part_publish(range.locks, part, 0);
}

static void free_slot(uint64_t slot) {
    if (slots[slot].kind != 0) txn_locks_remove(range.locks, &slots[slot]);
    slots[slot].kind = 0;
}

/* As a release does: the first lock of a holder. */
static void release_one(void) {
    const struct txn_id id = {.bytes[15] = (uint8_t)prng_below(&prng, 3)};
    struct txn_lock lock;
    if (txn_locks_first_of(range.locks, SLICE_EMPTY, SLICE_EMPTY, &id, &range.arena, &lock))
        free_slot(lock.age);
}

/* Most questions sort some parts, so each step asks only one kind. */
Test(txn_lock_table, hashed_locks_answer_as_a_plain_list_does) {
    uint32_t steps_with_hashed = 0;
    range_init(&range);
    prng_init(&prng, 2);
    for (uint64_t step = 0; step < 20000; step++) {
        uint64_t from = prng_below(&prng, KEYS), to = prng_below(&prng, KEYS);
        start = key_at(from);
        end = to > from ? key_at(to) : SLICE_EMPTY;
        add_group(step);
        for (uint64_t left = prng_below(&prng, 7); left > 0; left--)
            release_one();
        free_slot(prng_below(&prng, SLOTS));
        steps_with_hashed += range.locks->parts_by_key.root != NULL;
        check_sums();
        if (step % 3 == 0) check_searches();
        if (step % 3 == 1) check_ages(prng_below(&prng, 4));
    }
    cr_assert_gt(steps_with_hashed, 5000);
    range_done(&range);
}

static void load_with_fault(enum status fault) {
    struct buf key = {0}, row = {0};
    range_init(&range);
    prng_init(&prng, 1);
    toggle(0);
    memory_engine_fail_after(range.engine, 0, fault);
    cr_assert_eq(txn_locks_load(range.locks, range.engine, start, end), fault);
    memory_engine_fail_after(range.engine, 0, STATUS_OK);
    txn_lock_encode_row_key(&key, &(struct txn_lock){.key = text("B")});
    txn_lock_encode_row(&row, slots);
    const struct slice rows[][2] = {{slice_from_buf(&key), text("\x09")},
                                    {text("A"), slice_from_buf(&row)}};
    for (int i = 0; i < 2; i++) {
        storage_batch_put(range.batch, STORAGE_LOCK, rows[i][0], rows[i][1]);
        cr_assert_eq(storage_write(range.engine, range.batch, STORAGE_SYNCED), STATUS_OK);
        storage_batch_clear(range.batch);
        cr_assert_eq(txn_locks_load(range.locks, range.engine, start, end),
                     i == 0 ? STATUS_UNSUPPORTED : STATUS_CORRUPTION);
    }
    buf_done(&key);
    buf_done(&row);
    range_done(&range);
}

Test(txn_lock_table, load_skips_nothing_that_it_cannot_read) {
    load_with_fault(STATUS_IO);
}

Test(txn_lock_table, load_skips_no_corrupt_block) {
    load_with_fault(STATUS_CORRUPTION);
}

/* Another worker may remove a lock as soon as it was found. */
Test(txn_lock_table, locks_are_copied_on_their_way_in_and_out) {
    uint8_t bytes[] = "kzap";
    struct txn_lock got[2];
    range_init(&range);
    txn_locks_add(range.locks, &(struct txn_lock){.kind = TXN_LOCK_INTERVAL,
                                                  .key = {bytes, 1},
                                                  .end = {bytes + 1, 1},
                                                  .anchor = {bytes + 2, 1},
                                                  .part = {bytes + 3, 1},
                                                  .value = {bytes, 1}});
    explicit_bzero(bytes, sizeof(bytes));
    for (int i = 0; i < 2; i++)
        cr_assert(txn_locks_covering(range.locks, start, text("m"), false, &range.arena, &got[i]));
    cr_assert(got->anchor.data[0] == 'a' && got->part.data[0] == 'p' && got->value.len == 0);
    cr_assert(got[0].key.data != got[1].key.data && got[0].end.data != got[1].end.data);
    cr_assert(got[0].anchor.data != got[1].anchor.data && got[0].part.data != got[1].part.data);
    range_done(&range);
}
