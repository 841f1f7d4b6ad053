/* The locks of transactions over several ranges: which keys of a worker are locked, by whom.
 *
 * Every lock is a row of the `lock` family, or lies as one inside the row of its part
 * (part_rows.h). It is written with the entry that makes it. This table has all locks of one
 * worker's ranges, and all rows of their parts (open_parts.h). Only a value in a row of its own
 * must be read. The table knows keys, not ranges: a split only cuts intervals (txn_apply_split).
 * When keys go to another worker, their locks move to its table. Who replaces the rows of a span
 * otherwise than by commands loads it anew.
 *
 *   row    key    enc(user key) ‖ locked_ts u64 ‖ kind u8
 *          value  version u8 (2) ‖ kind u8 ‖ ts u64 ‖ locked_ts u64 ‖ transaction id (16) ‖
 *                 age, request (varints) ‖ anchor, part (varint length, bytes each) ‖ by kind:
 *            PUT             value
 *            INTERVAL        end
 *            CLEAR           is_vacant u8 ‖ as_of varint ‖ end
 *            ESCROW, ADDED   delta, minimum, maximum (zigzag varints)
 *
 * A lock of a group has version 4, and before what its kind has: members (bytes) ‖ down (zigzag).
 * The table has its members too, values included.
 *
 * The lock of a tracked put has version 5, and its `meta` before the value. That of a put which
 * expires has version 6, and its `lifetime` there.
 *
 * With bit 6 in the version the lock `journals`, and has its `entries` (bytes) behind the part.
 *
 * With bit 7 in the version, anchor and part are short keys (txn/reserved/short_form.h). The table
 * has key, anchor and part without their prefix, whatever the row does. An `end` is always whole.
 *
 * The locks of a key are in the order of `ts`: who asks hears of the lowest that matters.
 *
 * A search or a change takes time in the logarithm of the number of locks, on average
 * (lock_table.h). The table refuses nothing, or replicas would differ: leaders keep it in size
 * (range/locks/lock_room.c).
 *
 * Threads: any may search. Only the table's worker locks and unlocks keys. */
#ifndef FLOTILLA_TXN_LOCKS_H
#define FLOTILLA_TXN_LOCKS_H

#include "storage/engine.h"
#include "storage/row_meta.h"
#include "txn/command.h"
#include "txn/ttl/lifetime.h"

enum txn_lock_kind {
    TXN_LOCK_PUT = 1,
    TXN_LOCK_DELETE,
    /* Those that are shared: */
    TXN_LOCK_READ, /* a guard was evaluated on it: it stays as it is until the transaction ends */
    TXN_LOCK_INTERVAL, /* the same for all of [key, end), which lies in one range */
    TXN_LOCK_ESCROW,   /* an add that is open (escrow.c) */
    TXN_LOCK_ADDED,    /* one that is committed at `ts`, and held back by an open one below it */
    /* It deletes [key, end), which lies in one range, and shares that with no other transaction.
     * Since cluster version 11. */
    TXN_LOCK_CLEAR,
};

struct txn_lock {
    struct slice key;
    enum txn_lock_kind kind;
    bool journals;  /* it will write entries, and stands for the head of its key's journal */
    bool is_vacant; /* CLEAR: it spares nothing, and its transaction writes nothing there */
    bool short_row; /* the command that took it had `short_keys` */
    /* These three lack the prefix of reserved keys: in the table, and after txn_lock_decode_row. A
     * lock that the table hands out has them whole. */
    bool key_prefixed, anchor_prefixed, part_prefixed;
    uint64_t ts;        /* the transaction commits at this timestamp or later */
    uint64_t locked_ts; /* of the command that took it; `ts` may differ when ADDED or in a group */
    struct txn_id id;
    uint64_t age;
    uint64_t request;    /* in the anchor's part: a hash of the request id; 0: none */
    struct slice anchor; /* where the transaction's record is */
    struct slice part;   /* where that of the part is (struct txn_part, key) */
    struct slice value;  /* of PUT; a search leaves it out */
    struct slice end;    /* of INTERVAL and CLEAR, exclusive */
    uint64_t as_of;      /* of CLEAR, as in its operation */
    txn_amount delta, minimum, maximum; /* of ESCROW and ADDED */
    /* If it `journals`, and is no group's. Of ESCROW and ADDED, the note. Of PUT and DELETE, as
     * txn_journal_pack makes them; a search leaves those out. */
    struct slice entries;
    /* Of a group (member_writes.h); else empty. Its ESCROW has the `up`, `floor` and `ceiling` of
     * struct txn_adds in the three fields above. Its ADDED commits member i at `ts` + i. */
    struct slice members;
    txn_amount down;
    struct mvcc_meta meta;        /* of a tracked PUT */
    struct txn_lifetime lifetime; /* of a PUT */
};

static inline bool txn_lock_is_add(const struct txn_lock *lock) {
    return lock->kind == TXN_LOCK_ESCROW || lock->kind == TXN_LOCK_ADDED;
}

/* Of an INTERVAL or a CLEAR. */
static inline bool txn_lock_covers(const struct txn_lock *lock, struct slice key) {
    return slice_compare(lock->key, key) <= 0 && slice_compare(key, lock->end) < 0;
}

struct txn_locks;
struct txn_open_part;

struct txn_locks *txn_locks_new(void);
void txn_locks_free(struct txn_locks *locks);

/* Forgets the locks and parts of [start, end); empty end: no end. */
void txn_locks_clear(struct txn_locks *locks, struct slice start, struct slice end);
/* Replaces them by the rows of the engine, and the engine's clears in that span too. */
enum status txn_locks_load(struct txn_locks *locks, struct storage_engine *engine,
                           struct slice start, struct slice end) MUST_CHECK;
/* Moves them to a table that has none there. No round may have changed them without writing them.
 * Meanwhile, another thread's search may find them in neither table. */
void txn_locks_move(struct txn_locks *from, struct slice start, struct slice end,
                    struct txn_locks *to);

uint64_t txn_locks_count(const struct txn_locks *locks); /* cheap */
uint64_t txn_locks_bytes(const struct txn_locks *locks); /* of memory; cheap */
/* What the locks of a PREWRITE would add to that, at most. */
uint64_t txn_locks_bytes_of_prewrite(const struct txn_command *command);

/* Key, kind and timestamps tell a lock from all others. It must be absent, or present. */
void txn_locks_add(struct txn_locks *locks, const struct txn_lock *added);
/* Returns the part that had it; NULL: it had a row of its own. */
struct txn_open_part *txn_locks_remove(struct txn_locks *locks, const struct txn_lock *lock);
/* Fills in the value and the entries of a lock that came from the table. False: only its own row
 * has the value. */
bool txn_locks_fetch_value(struct txn_locks *locks, struct arena *arena, struct txn_lock *lock);

/* Which locks of single keys matter to who asks. A CLEAR is a write of each of its keys: a search
 * hands it out as one that begins at the first key that was asked for. */
struct txn_lock_filter {
    bool writes_only; /* READ ones do not */
    bool but_adds;    /* ESCROW and ADDED ones do not */
    uint64_t at;      /* only those that may commit at or below it; 0: all */
    uint64_t request; /* txn_locks_find only: of attempts of this request alone; 0: of all */
    /* Of the locks that stand for a head, only those of counters from this key on; empty: all. */
    struct slice counters_from;
};

/* The first one in [start, end) that matters; copied into the arena. False: there is none. It is
 * that of a key before `start` if txn_locks_heading finds one. */
bool txn_locks_first(struct txn_locks *locks, struct slice start, struct slice end,
                     const struct txn_lock_filter *filter, struct arena *arena,
                     struct txn_lock *ret_lock);
/* The same, of the last key in the span that has one. */
bool txn_locks_last(struct txn_locks *locks, struct slice start, struct slice end,
                    const struct txn_lock_filter *filter, struct arena *arena,
                    struct txn_lock *ret_lock);
/* On the key itself. */
bool txn_locks_find(struct txn_locks *locks, struct slice key, const struct txn_lock_filter *filter,
                    struct arena *arena, struct txn_lock *ret_lock);
/* A lock that will write to the journal of a counter in whose head the key lies (heads.c). It hands
 * out the lowest lock of that counter, which is the one to wait for. */
bool txn_locks_heading(struct txn_locks *locks, struct slice key,
                       const struct txn_lock_filter *filter, struct arena *arena,
                       struct txn_lock *ret_lock);
/* What may write the key: as txn_locks_find, or as txn_locks_heading if it could be an entry. */
bool txn_locks_meet(struct txn_locks *locks, struct slice key, const struct txn_lock_filter *filter,
                    struct arena *arena, struct txn_lock *ret_lock);
/* A lock on a name in the counter's head at `ts`, or an interval that begins in the head. */
bool txn_locks_in_head(struct txn_locks *locks, struct slice counter, uint64_t ts,
                       struct arena *arena, struct txn_lock *ret_lock);
/* An interval that has the key in it, of those that begin at `start` (of the range) or behind;
 * `cut`: and before the key. */
bool txn_locks_covering(struct txn_locks *locks, struct slice start, struct slice key, bool cut,
                        struct arena *arena, struct txn_lock *ret_lock);
/* An INTERVAL that overlaps [start, end), likewise; none of a fence, if it `passes_fences`. */
bool txn_locks_overlapping(struct txn_locks *locks, struct slice start, struct slice end,
                           bool passes_fences, struct arena *arena, struct txn_lock *ret_lock);
/* A CLEAR that has the key, and begins before it. It is handed out whole. */
bool txn_locks_clear_across(struct txn_locks *locks, struct slice key, struct arena *arena,
                            struct txn_lock *ret_lock);
/* The first lock in [start, end) that the transaction holds: of any kind but ADDED. */
bool txn_locks_first_of(struct txn_locks *locks, struct slice start, struct slice end,
                        const struct txn_id *id, struct arena *arena, struct txn_lock *ret_lock);
/* The same, but it passes over the locks of `group`, which may be NULL. */
bool txn_locks_first_beside(struct txn_locks *locks, struct slice start, struct slice end,
                            const struct txn_id *id, const struct txn_open_part *group,
                            struct arena *arena, struct txn_lock *ret_lock);
/* The first transaction that holds any, by id, behind `after`; NULL: of all. False: none. */
bool txn_locks_next_holder(struct txn_locks *locks, const struct txn_id *after,
                           struct txn_id *ret_id);
/* One lock of each transaction that holds any in [start, end) since `ts` or before. The callback
 * borrows each, and must not call the table. */
typedef void txn_lock_fn(void *ctx, const struct txn_lock *lock);
void txn_locks_each_holder(struct txn_locks *locks, struct slice start, struct slice end,
                           uint64_t ts, txn_lock_fn *each, void *ctx);
/* Whether there is such a lock; it looks at those of the span alone. */
bool txn_locks_any_since(struct txn_locks *locks, struct slice start, struct slice end,
                         uint64_t ts);
/* The lowest timestamp at which anything of [start, end) may still commit; UINT64_MAX: nothing is
 * locked for writing there. */
uint64_t txn_locks_lowest(struct txn_locks *locks, struct slice start, struct slice end);
/* The same of the READ locks there. It may overlook those of a group, which no record follows. */
uint64_t txn_locks_lowest_read(struct txn_locks *locks, struct slice start, struct slice end);

/* The ESCROW and ADDED locks of a key. */
struct txn_adds {
    uint64_t count, weight; /* of the adds (limits.h) */
    txn_amount committed;   /* the deltas of the ADDED ones */
    txn_amount up, down;    /* those of the open ones that are positive, and negative */
    /* Every open add keeps its bounds while the key's value, with all that is committed, is at most
     * ceiling - up and at least floor - down. */
    txn_amount ceiling, floor;
};

static inline bool txn_escrow_takes(txn_amount delta) {
    const txn_amount most = (txn_amount)1 << TXN_ESCROW_DELTA_BITS;
    return delta >= -most && delta <= most;
}

#define TXN_NO_ADDS ((struct txn_adds){.ceiling = TXN_AMOUNT_MAX, .floor = TXN_AMOUNT_MIN})

struct txn_adds txn_adds_of_open(txn_amount delta, txn_amount minimum, txn_amount maximum);
void txn_adds_merge(struct txn_adds *sums, const struct txn_adds *more);
struct txn_adds txn_locks_sum_adds(struct txn_locks *locks, struct slice key);

/* ---- bytes ---- */
void txn_lock_encode_row_key(struct buf *out, const struct txn_lock *lock);
void txn_lock_encode_row(struct buf *out, const struct txn_lock *lock);
/* Borrows from `row`; the key is not in it. */
enum status txn_lock_decode_row(struct slice row, struct txn_lock *ret_lock) MUST_CHECK;
/* What the detail of TXN_LOCKED says: key, ts, and whose it is. */
void txn_lock_encode(struct buf *out, const struct txn_lock *lock);
/* A range may name more locks behind the one that was met. The next one, and the first one: */
enum status txn_lock_decode_next(struct decoder *in, struct txn_lock *ret_lock) MUST_CHECK;
enum status txn_lock_decode(struct slice bytes, struct txn_lock *ret_lock) MUST_CHECK;
bool txn_id_equal(const struct txn_id *a, const struct txn_id *b);

#endif
