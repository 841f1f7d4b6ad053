/* The state of an interactive transaction, and the steps that all its calls share. Private to this
 * folder. A transaction is OPEN until router_txn_end gives it its outcome, once.
 *
 * 1. All reads show start_ts (floating.h), but those under a lock, which are of now, or of the
 * first read of their locked interval. A key is guarded from its oldest read on.
 * 2. Serializable: whatever a read has shown of the stored state is under a guard, absence too,
 *    unless it was a snapshot read or its caller says that it went unread. The guards hold at the
 *    commit timestamp, so the same reads would have given the same there.
 * 3. Snapshot isolation: every key that is written is under a guard; the first committer wins.
 * 4. All that it keeps is charged against the limits of one write. The guard of a key and one write
 *    of it count as one key, and so do pages that join. Nothing else is given back.
 * 5. The anchor depends on the request id alone, or on the scope, so all attempts meet at one
 *    record (txn/attempt.h). The id is final once anything was sent.
 * 6. One that has locked an interval waits for no key for long, since anybody may be waiting at its
 *    fence. Its commit passes fences and locks for update (txn/locks/fence.h). It does wait for
 *    other intervals, where leaders see the deadlocks (range/locks/interval_claims.c).
 * 7. All pages of a scan show the writes of one moment, that of its first page. */
#ifndef FLOTILLA_ROUTER_INTERACTIVE_STATE_H
#define FLOTILLA_ROUTER_INTERACTIVE_STATE_H

#include "router/interactive/interactive.h"
#include "router/interactive/read_set.h"
#include "router/interactive/write_buffer.h"

#define ARENA_BLOCK_BYTES 4096U
#define RUN_AGAIN "run the transaction again under the same request id"
#define RUN_AGAIN_UNDER_KEY "run the transaction again under the same idempotency key"

enum router_txn_read_kind {
    ROUTER_TXN_READ_PLAIN,
    ROUTER_TXN_READ_FOR_UPDATE, /* checked at the commit in any case, but not locked */
    ROUTER_TXN_READ_SNAPSHOT,   /* never checked */
    ROUTER_TXN_READ_LOCKED,
};

struct buffered_hold_ends {
    struct router_hold_ends list;
    uint64_t serials[ROUTER_HOLD_ENDS_MAX]; /* among those of the writes */
};

typedef void router_txn_step_fn(struct router_txn *txn);
typedef void router_txn_fixed_fn(struct router_txn *txn, const struct router_reply *failure);

struct router_floating {
    bool is_allowed;
    uint32_t count, cap; /* of the stored rows that were shown; 0: the snapshot does not float */
    struct slice *keys;
    uint64_t *versions;
    size_t bytes;
    /* ---- while it is being fixed ---- */
    uint64_t holds_ts, changed_ts; /* 0: no change is known */
    uint32_t probes;
    uint32_t probed; /* the keys that this probe has found unchanged so far */
    router_txn_fixed_fn *then;
};

struct router_txn {
    struct router_port port;
    struct router_txn_options options;
    struct router_txn_outcome outcome;
    struct arena arena; /* of all that it keeps */
    uint64_t start_ts, deadline_us;
    bool pinned; /* something was read without a lock: start_ts moves no more */
    struct router_floating floating;
    struct slice *contended;
    uint32_t contended_count;
    struct router_lock_set turns;
    uint64_t turns_until_us; /* it waits for them so long; 0: it has not begun to */
    bool locks_for_turns;    /* only its turns have made the commit lock what it writes */
    struct router_lock_set locks;
    struct router_interval_set intervals; /* under the claim of `locks` */
    bool has_shortcuts; /* its router has read with a lock, and may release the locks too */
    struct router_write_buffer writes;
    struct buffered_hold_ends *hold_ends; /* NULL until the first */
    struct router_once once;              /* its key is empty if it has none */
    bool is_anchored;                     /* its request id is final */
    struct router_read_set reads;
    bool has_page; /* the last read was a scan, and has added this interval to `reads`: */
    struct buf page_start, page_end;
    uint64_t continued_scan_id;        /* for the next read; 0: none */
    struct router_buffered *scan_last; /* the last write that the last scan shows; NULL: none */
    bool validates;                    /* something was read for update */
    size_t charged_parts, charged_bytes;
    int64_t last_lease; /* that a write has named, even a dropped one; 0: none */
    /* ---- the call that is under way ---- */
    enum { CALL_NONE, CALL_AWAITED, CALL_ABANDONED } call;
    struct arena call_arena;
    struct router_request read;
    enum router_txn_read_kind read_kind;
    router_txn_step_fn *after_turns, *after_locks;
    uint64_t waits_since_us; /* for locks */
    struct txn_command command;
    router_done_fn *read_done;
    router_txn_done_fn *commit_done;
    void *ctx;
};

static inline bool router_txn_is_open(const struct router_txn *txn) {
    return txn->outcome.state == ROUTER_TXN_OPEN;
}

static inline bool router_txn_floats(const struct router_txn *txn) {
    return txn->floating.count > 0;
}

static inline bool router_txn_has_key(const struct router_txn *txn) {
    return txn->once.key.len > 0;
}

static inline bool router_txn_holds_locks(const struct router_txn *txn) {
    return txn->locks.held > 0 || txn->intervals.count > 0;
}

static inline int32_t router_txn_claim_priority(const struct router_txn *txn) {
    const enum txn_priority priority = txn->options.priority;
    return (priority == TXN_PRIORITY_HIGH) - (priority == TXN_PRIORITY_LOW);
}

static inline bool router_txn_is_server_end(enum reason reason) {
    return reason == REASON_ENDED || reason == REASON_IDLE;
}

static inline uint32_t router_txn_hold_end_count(const struct router_txn *txn) {
    return txn->hold_ends ? txn->hold_ends->list.count : 0;
}

/* Gives an open transaction its outcome, and releases its locks. The text is copied. */
void router_txn_end(struct router_txn *txn, enum router_txn_state state, struct slice text);
void router_txn_end_too_large(struct router_txn *txn);

/* These four may end the transaction, and return whether it is open. Every step begins with one of
 * the first two. */
bool router_txn_goes_on(struct router_txn *txn);
bool router_txn_may_write(struct router_txn *txn);
/* `paired`: it takes no further place among the keys. */
bool router_txn_charge(struct router_txn *txn, size_t bytes, bool paired);
bool router_txn_check_command(struct router_txn *txn, const struct txn_command *command);

/* Of the last scan: a tag of the transaction, and then the serial of `scan_last`. Never 0. */
uint64_t router_txn_scan_id(const struct router_txn *txn);
/* Sets `scan_last`, at the beginning of a read. */
void router_txn_choose_writes(struct router_txn *txn);

/* From start_ts on, unless the key has a guard. */
void router_txn_guard_key(struct router_txn *txn, struct slice key);

/* The transaction may be gone when this returns. `done` gets it, and begins with the next. The
 * request may have a deadline that is earlier than the transaction would give it. */
void router_txn_submit(struct router_txn *txn, struct router_request request, router_done_fn *done);
/* False: its owner has freed it meanwhile, and now the rest is gone. */
bool router_txn_take_answer(struct router_txn *txn);

#endif
