/* Interactive transactions, by optimistic concurrency control (Kung and Robinson, 1981) as in
 * FoundationDB. Reads see one snapshot and the transaction's own writes. Writes are buffered. The
 * commit is one write, guarded by "what was read is unchanged". Before it the cluster holds nothing
 * for a transaction but its turns, and the locks for update that it asks for. The promises are in
 * docs/transactions.md.
 *
 * Deterministic: requests and time go through a port, behind which is a router or a client of one.
 * One owner thread, that of the port. A transaction has one read or commit under way at most;
 * meanwhile it may only be renewed or freed. A callback comes exactly once, possibly before its
 * call returns, and may go on with the transaction or free it. */
#ifndef FLOTILLA_ROUTER_INTERACTIVE_H
#define FLOTILLA_ROUTER_INTERACTIVE_H

#include "router/claims/interval_set.h"
#include "router/watch.h"

#define ROUTER_TXN_TIMEOUT_US_MAX 300000000u
#define ROUTER_TXN_CALL_TIMEOUT_US_DEFAULT 5000000u
/* The version of a row that the transaction itself has written. */
#define ROUTER_TXN_OWN_VERSION UINT64_MAX
#define ROUTER_TXN_CONTENDED_KEYS_MAX 16U

struct router_txn;

struct router_txn_options {
    /* Copied; needed unless it is read-only. Of the attempts under one id, one commits at most. As
     * a key it is their anchor. */
    struct slice request_id;
    bool fresh_id; /* no other attempt may commit: one without writes need not ask the anchor */
    /* Nothing was ever sent under its request id, so its gets need no timestamp (floating.h). */
    bool is_first_attempt;
    /* Copied; as the view of the last attempt has them. It waits for their turns (turns.h). */
    const struct slice *contended_keys;
    uint32_t contended_count;
    /* Copied; needs `fresh_id`. Of the transactions and writes under one key, the first that
     * commits or is refused decides (struct router_once). */
    struct slice idempotency_key;
    struct slice fingerprint; /* copied; it and the next two need that key */
    struct slice scope;       /* copied; the key at which the outcome is kept, without a result */
    bool same_steps;
    uint64_t timeout_us;      /* for all of it; 0: ROUTER_TXN_TIMEOUT_US_MAX */
    uint64_t call_timeout_us; /* for each read and the commit; 0: the default */
    bool snapshot_isolation;  /* what is written must be unchanged, instead of what was read */
    bool read_only;           /* it may read any amount */
    uint64_t at;              /* read-only, at this timestamp; 0: the first read takes one */
    enum txn_priority priority;
    uint64_t age; /* in deadlocks: a time of the port, another for each attempt; 0: now */
};

enum router_txn_state {
    ROUTER_TXN_OPEN = 0,
    ROUTER_TXN_COMMITTED,
    ROUTER_TXN_UNKNOWN, /* settled by committing again, another attempt, or router_txn_status */
    /* ---- not committed; another attempt may succeed ---- */
    ROUTER_TXN_CONFLICT,
    ROUTER_TXN_UNAVAILABLE, /* overload, no quorum */
    /* ---- not committed ---- */
    ROUTER_TXN_ABORTED, /* all that router_txn_status knows; or `lease_ended` */
    ROUTER_TXN_REFUSED, /* by an insert or an add, or for its request id */
    ROUTER_TXN_DEADLINE,
    ROUTER_TXN_TOO_LARGE,
    ROUTER_TXN_INVALID,
    ROUTER_TXN_DENIED, /* a permission is missing */
};

/* What it means for a transaction that a request has failed, and has changed nothing. */
enum router_txn_state router_txn_state_of_failure(enum router_code code);

struct router_txn_outcome {
    enum router_txn_state state;
    uint64_t commit_ts; /* COMMITTED; without writes, that of the snapshot (0: no reads) */
    bool replayed; /* COMMITTED, REFUSED: an earlier attempt was; this one has changed nothing */
    enum txn_result refusal; /* REFUSED */
    struct slice
        key; /* CONFLICT: that was written, else the start of its interval; REFUSED: which */
    struct slice text; /* for people; empty when OPEN or COMMITTED */
    /* Under an idempotency key, as in router_once_reply: */
    struct slice result;
    bool steps_differed;
    bool lease_ended;  /* ABORTED: a write named a lease that has ended, or never existed */
    bool met_standby;  /* INVALID: for REASON_STANDBY */
    enum reason ended; /* INVALID: REASON_ENDED or REASON_IDLE, if a server has ended it */
};
/* The outcome is valid during the call, and no longer than its transaction. */
typedef void router_txn_done_fn(void *ctx, const struct router_txn_outcome *outcome);

/* Slices are valid until the transaction is freed. */
struct router_txn_view {
    struct router_txn_outcome outcome;
    /* Both are empty under an idempotency key, which only a repeat settles. */
    struct slice request_id;
    struct slice anchor; /* both are final once a step was sent */
    uint64_t start_ts;   /* of its snapshot; 0: it has none yet, or that floats */
    /* For the next attempt: keys that it writes, and on which it or an earlier one has lost. */
    const struct slice *contended_keys;
    uint32_t contended_count;
    uint64_t deadline_us;
    uint64_t savepoint; /* names the present for router_txn_roll_back_to */
    size_t memory_bytes;
    /* The keys that it has locked for update, then those that it waits for; until its next step. */
    const struct slice *lock_keys;
    uint32_t lock_count;
    bool waits_for_turn;
    struct router_interval_set intervals; /* that it has locked, or is locking */
    /* The last read was a scan, whose page must now be unchanged; until the next read. */
    bool has_guarded;
    struct router_interval guarded;
    uint64_t scan_id; /* of the last read, if that was a scan: for router_txn_continue_scan */
};

/* The port is copied. With bad options the transaction is INVALID from the start. */
struct router_txn *router_txn_new(const struct router_port *port,
                                  const struct router_txn_options *options);
/* Lets a fresh id begin with the key, as far as that is text and 40 bytes allow. The anchor then
 * lies in the key's range, which spares a transaction of that range its second phase. It does
 * nothing the second time, or once a step was sent. Later attempts must be given the new id. */
void router_txn_anchor_at(struct router_txn *txn, struct slice key);
/* Rolls back, unless a commit was sent. No callback comes any more. NULL is fine. */
void router_txn_free(struct router_txn *txn);
struct router_txn_view router_txn_view(const struct router_txn *txn);

/* A GET or SCAN, answered as by the router; its mode, timestamp and deadline are ignored.
 * `for_update`: what it shows must be unchanged at the commit, under snapshot isolation and without
 * writes, too. A read that fails may be repeated while the transaction is OPEN. */
void router_txn_read(struct router_txn *txn, const struct router_request *request, bool for_update,
                     router_done_fn *done, void *ctx);
/* Likewise, but what it shows is never checked, so it causes no conflict. */
void router_txn_read_snapshot(struct router_txn *txn, const struct router_request *request,
                              router_done_fn *done, void *ctx);
/* A scan shows the transaction's writes as they were at its first page, whatever is written or
 * rolled back later. So call this before each further page, with the `scan_id` of the page before.
 * With 0, or an id from another transaction, the next scan is a new one. */
void router_txn_continue_scan(struct router_txn *txn, uint64_t scan_id);
/* The caller never saw this part of one page's `guarded`, so that page causes no conflict there.
 * It may be said once for each page, also in its callback. More makes the commit INVALID. */
void router_txn_unread(struct router_txn *txn, struct router_interval interval);
/* Locks the keys of a GET, and then reads their newest values for update. It waits until the
 * transaction's deadline at most. A lock that cannot be had ends the transaction. Locks go when it
 * ends or is freed, for which the port must still work.
 *
 * A SCAN locks its whole interval, unless that lies in one which is locked already. All pages of a
 * locked interval show the moment of its first, and all of it must be unchanged since then. */
void router_txn_lock(struct router_txn *txn, const struct router_request *request,
                     router_done_fn *done, void *ctx);
/* What keeps its locks alive, if the owner gives it to router_txn_notify every
 * RANGE_CLAIM_RENEW_US. No keys: it holds none. The keys stay as they are until it is freed, the
 * claim until the next call. Each of the view's `intervals` needs a request with that claim, too.
 */
struct router_request router_txn_renewal(struct router_txn *txn);
/* Sends RENEW or RELEASE for all its locks, through its own port. It still counts them as held.
 * The callback of a call that is under way may come meanwhile, and must not free it then. */
void router_txn_tell_locks(struct router_txn *txn, enum range_claim_action action);
/* A server has refused its renewal for REASON_ENDED or REASON_IDLE, which ends it if it is open. */
void router_txn_note_ended(struct router_txn *txn, enum reason reason, struct slice text);
/* Buffers a copy. Inserts and bounds are judged at the commit. A write that cannot be taken ends
 * the transaction, so that no commit is without it. */
void router_txn_write(struct router_txn *txn, const struct txn_op *op);
/* Likewise for a put or insert whose key ends with the lease. The commit has a tracked put for it,
 * so the port must attach those (leases/write.h). The failure of a guard that the port has
 * added means `lease_ended`. */
void router_txn_write_with_lease(struct router_txn *txn, const struct txn_op *op, int64_t lease);
/* The commit confirms or releases the hold, so the port must take `hold_ends` (leases/write.h).
 * Reads do not show what that will write. If the hold is not open then, the transaction is REFUSED
 * with HOLD_ENDED. */
void router_txn_end_hold(struct router_txn *txn, const struct router_hold_end *hold_end);
/* Copies what the commit stores under the idempotency key. Without a key, or with a result that is
 * too large, the transaction ends. */
void router_txn_set_result(struct router_txn *txn, struct slice result);
/* Drops the writes made since the savepoint. Reads stay: the caller may have acted on them. */
void router_txn_roll_back_to(struct router_txn *txn, uint64_t savepoint);
/* Ends the transaction. Of one that has ended it tells the outcome again; an UNKNOWN one is sent
 * again, until its deadline. */
void router_txn_commit(struct router_txn *txn, router_txn_done_fn *done, void *ctx);

/* What became of a transaction or write of the last TXN_REQUEST_WINDOW_MS: COMMITTED, or ABORTED,
 * and then it never will be. UNKNOWN: ask again. INVALID: the question is. Arguments are copied;
 * the deadline is as in a request. An empty anchor is that of an interactive transaction. */
void router_txn_status(const struct router_port *port, struct slice request_id, struct slice anchor,
                       uint64_t deadline_us, router_txn_done_fn *done, void *ctx);

#endif
