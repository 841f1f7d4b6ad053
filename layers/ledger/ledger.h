/* Accounts and transfers (docs/ledger/internals.md). Each call is a chain of requests to a router,
 * on its thread. rpc/proto/flotilla/v1/ledger.proto says what the calls and their fields mean. */
#ifndef FLOTILLA_LEDGER_LEDGER_H
#define FLOTILLA_LEDGER_LEDGER_H

#include "base/clock.h"
#include "layers/ledger/rows/rows.h"
#include "router/claims/lock_set.h"

/* What the calls of one thread have learnt: the time, and accounts' terms. It saves reads, and
 * decides nothing. It outlives the calls. No two may have the same seed. */
struct ledger_memory *ledger_memory_new(uint64_t seed);
void ledger_memory_free(struct ledger_memory *memory); /* NULL is fine */

struct ledger_call;

/* Copied by each call. */
struct ledger_env {
    struct ledger_memory *memory;
    struct router_port port; /* it adds the caller's name, and checks the caller's permissions */
    /* Asks for ledger_call_resume after so long, or for ledger_call_cancel. It gets the `ctx` of
     * ledger_submit. NULL: no call waits for a moment that is ahead, and no batch for a limit. */
    void (*pause)(void *ctx, struct ledger_call *call, uint64_t pause_us);
    struct slice user;         /* the caller, for the records; borrowed. Empty: nobody is named. */
    const struct clock *clock; /* for the time of day. NULL: deadlines go by the oracle alone. */
};

void ledger_call_resume(struct ledger_call *call);
void ledger_call_cancel(struct ledger_call *call); /* it is answered UNAVAILABLE */

enum ledger_op {
    LEDGER_OPEN_ACCOUNT,   /* id, change_id, change: `terms` and `data` */
    LEDGER_UPDATE_ACCOUNT, /* id, change_id, change */
    LEDGER_GET_ACCOUNT,    /* id, until */
    LEDGER_LIST_ACCOUNTS,  /* id, which is a prefix of theirs, or names; until, limit, cursor */
    LEDGER_MAKE_TRANSFER,  /* transfers, of which there is one */
    LEDGER_VOID_TRANSFER,  /* id, change_id */
    LEDGER_GET_TRANSFER,   /* id */
    LEDGER_LIST_PENDING,   /* id of the account, until, limit, cursor */
    LEDGER_STATEMENT,      /* id, after, until, newest_first, with_*, limit, cursor */
    LEDGER_IMPORT,         /* transfers, dry_run, change_id, draft, begins, completed */
    LEDGER_ARCHIVE,        /* id of the account, until, copied_at */
    LEDGER_LIST_CHANGES,   /* id of the account, limit, cursor */
    LEDGER_REDACT,         /* id of the account, change_id, limit, cursor */
    LEDGER_TRIAL_BALANCE,  /* names, which are prefixes; until, cursor */
    LEDGER_LIST_TRANSFERS, /* after, until, with_pending, limit, cursor */
    /* For the expirer: as VOID, but NOT_FOUND before the deadline, or if that is after `until`. */
    LEDGER_EXPIRE_TRANSFER,
};

struct ledger_transfer {
    struct slice id;
    enum ledger_kind kind;
    struct slice of, data;
    uint32_t leg_count;
    const struct ledger_leg *legs; /* account, amount and choice */
    uint64_t timeout_ms;           /* PENDING */
    uint64_t time_ms;              /* of an import */
    uint32_t guard_count, op_count;
    const struct txn_guard *guards;
    const struct txn_op *ops;
    bool forced, keep_open, may_exceed;
};

struct ledger_change {
    struct ledger_terms terms; /* state 0: it stays. An update reads only state and bounds. */
    struct slice data;
    bool sets_floor, sets_ceiling, sets_data, seals; /* of an update */
    bool forced; /* the seal is also for an account that ends beyond a bound */
};

/* Borrowed until the reply. */
struct ledger_request {
    enum ledger_op op;
    struct slice ledger, id;
    uint64_t deadline_us; /* on the port's clock */
    bool is_admitted;     /* as in router_request */
    struct ledger_change change;
    uint32_t transfer_count;
    const struct ledger_transfer *transfers;
    bool dry_run;
    uint64_t after, until, copied_at;
    bool newest_first, with_pending, with_transfers;
    uint32_t name_count;
    const struct slice *names;
    uint32_t limit;
    struct slice cursor;
    struct slice change_id; /* empty: it has none */
    bool is_probe;          /* for a client: it can change nothing, so it gets no change id */
    uint64_t draft;         /* these four are about rows/imports.h */
    struct slice begins;
    uint32_t completed_count;
    const uint64_t *completed;
};

struct ledger_balances {
    txn_amount available, held;
    uint64_t at;
    bool exact;
};

/* The posted amount. Only a raw write makes amounts whose sum does not fit; it wraps. */
static inline txn_amount ledger_posted(txn_amount available, txn_amount held) {
    txn_amount sum;
    (void)__builtin_add_overflow(available, held, &sum);
    return sum;
}

struct ledger_account {
    struct slice id, data;
    struct ledger_terms terms;
    bool has_balances;
    struct ledger_balances balances;
};

/* A record, with what has become of it. */
struct ledger_history {
    struct ledger_record record;
    const struct ledger_end *end; /* NULL: it has none, or that was not read */
    const txn_amount *reversed;   /* for each leg; NULL: that was not read */
    uint32_t reversal_count;
    const struct slice *reversals;
    bool more_reversals;
    /* Of a pending transfer that was adjusted or posted in parts, if that was read. */
    uint32_t posting_count, adjustment_count;
    const struct slice *postings, *adjustments;
    const struct ledger_leg *remaining; /* as many as the record's; NULL: those, or it has ended */
};

enum ledger_transfer_state ledger_history_state(const struct ledger_history *history);

struct ledger_entry {
    uint64_t version;
    struct slice transfer;
    enum ledger_kind kind;
    bool imported;
    struct ledger_movement movement;
    txn_amount available, held;          /* after it */
    const struct ledger_history *record; /* NULL unless it was asked for */
};

struct ledger_total {
    struct slice currency, prefix;
    uint8_t decimals;
    uint64_t accounts;
    txn_amount debits, credits, held;
};

/* Valid during the callback. */
struct ledger_reply {
    enum ledger_result result;
    struct slice text; /* a sentence, unless it is DONE */
    bool replayed;
    struct ledger_decline decline;
    struct router_reply failure; /* FAILED: its code, reason and retry_after_us */
    bool awaits_seal;            /* FAILED: only because an account is importing */
    bool is_unused;              /* the ledger's name was never used, so nothing is stored */
    /* One after a call about an account, also of a statement, unless it is NOT_FOUND. */
    uint32_t account_count;
    const struct ledger_account *accounts; /* of a statement, the balances are the closing ones */
    /* One after a call about a transfer, if its id has a record. */
    uint32_t transfer_count;
    const struct ledger_history *transfers;
    uint32_t entry_count;
    const struct ledger_entry *entries;
    bool exact;  /* of a statement or a report */
    uint64_t at; /* the moment of a report */
    uint32_t total_count;
    const struct ledger_total *totals;
    struct slice cursor;                 /* text; empty: this is the last page */
    const struct ledger_reply *outcomes; /* IMPORT, if DONE: one for each of its transfers */
    uint32_t change_count;
    const struct ledger_change_record *changes;
    uint32_t redacted; /* transfers, by this step of a redaction */
    /* It is the decision under the change id. So an INVALID speaks for all attempts. */
    bool is_decision;
    struct slice imports; /* of a dry run without transfers (rows/imports.h) */
};
typedef void ledger_done_fn(void *ctx, const struct ledger_reply *reply);

/* The permission that the request needs on the ledger's prefix: READ, or one of
 * ACCESS_OF_LEDGERS. The port cannot tell those apart, so the owner checks it, and in a batch does
 * so for each transfer. */
enum access_permission ledger_permission(const struct ledger_request *request);
/* The callback comes exactly once, possibly before this returns. The owner flushes the router. */
void ledger_submit(const struct ledger_env *env, const struct ledger_request *request,
                   ledger_done_fn *done, void *ctx);

#endif
