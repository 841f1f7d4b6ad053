/* The coordinator's state of one attempt of a transaction. Private to the files named below; the
 * rest of the router calls what internal.h declares. */
#ifndef FLOTILLA_RANGE_ROUTER_TRANSACTION_H
#define FLOTILLA_RANGE_ROUTER_TRANSACTION_H

#include "range/router/internal.h"
#include "txn/locks/locks.h"

enum phase { PREWRITE, CHECK, FINISH, RELEASE, FORGET };

enum hold {
    HOLD_UNKNOWN,
    HOLD_LOCKED,
    HOLD_NEVER, /* it locks nothing, and never will (unless all is over, which the anchor knows) */
};

/* What lies in one range. */
struct hold_part {
    struct router_transaction *transaction;
    struct slice key;         /* its record's */
    struct slice first, last; /* keys that it locks; empty: none that would have to be released */
    struct slice next;        /* RELEASE: the first key of the next range */
    enum hold hold;
    bool untouched; /* its range has not even heard of it */
    bool refused;   /* it was evaluated, and a guard or an operation failed */
    bool stalled;   /* its range was silent: the next attempt waits until that has released it */
    struct router_call *question; /* that is not answered; NULL: none */
    uint64_t unanswered_us;       /* since when its range owes an answer; 0: it owes none */
    uint32_t resends;
    uint64_t lock_ts;
    uint32_t number_count, next_number; /* results of its adds */
    int64_t *numbers;
    struct txn_command command; /* its guards and operations, and which those are of the whole */
    uint32_t *guard_of, *op_of;
};

typedef void coordinator_step_fn(struct router_transaction *transaction);

struct router_transaction {
    struct bytesmap_node by_id; /* in router->transactions */
    struct router *router;
    struct router_call *call; /* that waits for it; NULL: it was answered, or is another router's */
    struct router_heartbeat *heartbeat; /* as long as `call`, or NULL */
    struct router_timer stall_timer;    /* of its owner alone, until it is decided */
    struct arena arena;
    enum phase phase;
    uint32_t open;       /* questions that are not answered */
    uint32_t failures;   /* of questions that had to be answered */
    bool recovers;       /* another router began it */
    struct txn_lock met; /* recovers: the lock that was in the way */
    struct slice swept;  /* recovers: its locks that a sweep has named, encoded */
    bool waited;         /* recovers: for the time to live that was left at met.ts */
    struct txn_id id;
    uint64_t age;
    struct slice anchor, request_id;
    struct slice user; /* of its prewrites; the other steps must not depend on a permission */
    bool inserts;
    uint64_t fingerprint;
    uint32_t part_count; /* [0] is the anchor's */
    struct hold_part *parts;
    uint32_t guard_count; /* of the whole */
    uint32_t number_count;
    uint32_t *number_parts; /* whose each result is */
    /* ---- what became of it ---- */
    uint64_t commit_ts;         /* 0: not committed, as far as is known */
    bool kept;                  /* the anchor has said so */
    bool told;                  /* `outcome` is what its client hears */
    struct txn_outcome outcome; /* of a commit, or a refusal for good */
    enum router_code failed;    /* a part could not be asked; OK: none was */
    struct buf why;
    bool all_released;
    bool given_up; /* by its owner, for a stalled range: it is rolled back, unless it is kept */
    /* ---- while it lingers ---- */
    struct list_node in_linger;
    coordinator_step_fn *next_step;
};

/* ---- transaction.c ---- */
/* It is in router->transactions until it is freed, which it is when its last phase is over. */
struct router_transaction *coordinator_new(struct router *router, const struct txn_id *id);
void coordinator_free(struct router_transaction *transaction); /* no question is open */
/* Goes on from what the parts have answered. It may be freed on return. */
void coordinator_decide(struct router_transaction *transaction);
/* Ends the open questions as if their time were over, and goes on. It may be freed on return. */
void coordinator_withdraw(struct router_transaction *transaction);
/* The holder of a lock; NULL: this router has nothing to do with it. */
struct router_transaction *coordinator_find(const struct router *router,
                                            const struct txn_lock *lock);
void coordinator_keep_numbers(struct hold_part *part, const struct txn_outcome *outcome);
void coordinator_set_committed(struct router_transaction *transaction, uint64_t commit_ts);

/* ---- transaction_cut.c ---- */
/* Copies the encoded command and makes the parts. False: no range is known for `ret_missing`, which
 * lies in the transaction's arena. */
bool coordinator_cut(struct router_transaction *transaction, struct slice command,
                     struct slice *ret_missing);

/* ---- linger.c ---- */
/* Takes the next step of a committed transaction, now or soon. It may be freed on return. */
void coordinator_linger(struct router_transaction *transaction, coordinator_step_fn *step);

/* ---- stall.c ---- */
/* Before the prewrites. If a range is known to be stalled, the attempt is given up from the start,
 * and all parts but the anchor's are HOLD_NEVER. */
void coordinator_watch_for_stalls(struct router_transaction *transaction);
/* After the release of one that was given up: sets `failed`, unless the stalled ranges are back. */
void coordinator_after_stall(struct router_transaction *transaction);

/* ---- recovery.c ---- */
void coordinator_on_checked(struct hold_part *part, const struct router_reply *reply);

#endif
