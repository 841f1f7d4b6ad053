/* The history that has survived: every version of the ledger's rows, read from the disks, and
 * replayed commit by commit against what the clients have asked. Of ledger/ it uses only the
 * decoders of keys and rows. */
#ifndef FLOTILLA_TESTS_SIM_LEDGER_HISTORY_H
#define FLOTILLA_TESTS_SIM_LEDGER_HISTORY_H

#include "tests/sim/ledger/clients.h"

#define HISTORY_NO_ACCOUNT BOOKS_ACCOUNTS
#define HISTORY_RULE_EARLY "a pending transfer never expires early"

struct history_row {
    uint64_t ts;
    struct slice key, value;
    bool deleted;
};

/* What an account's rows hold from `ts` on. */
struct history_state {
    uint64_t ts;
    struct ledger_terms terms; /* state 0: it is not opened yet */
    txn_amount available, held, counted;
};

/* An entry that a commit must have left. */
struct history_entry {
    struct books_entry entry;
    uint64_t ts;
    uint64_t date_ms;     /* of an import */
    uint64_t archived_ts; /* 0: it is not */
};

struct history_account {
    struct history_state *states; /* the first one has the timestamp 0 */
    struct history_entry *entries;
    size_t state_count, state_cap, entry_count, entry_cap;
    uint64_t changed_ts, place;   /* of the newest line of its history */
    struct ledger_terms recorded; /* likewise */
    uint64_t redacted_place;      /* of its newest redaction */
};

/* A pending transfer as it was made, or as an adjustment or a posting has left it. */
struct history_step {
    const struct history_step *before;
    uint64_t ts;
    struct books_legs rest;
    uint64_t deadline_ms;        /* as recorded; 0: it has none */
    uint64_t earliest_expiry_ms; /* by the true time of its request */
    struct books_ids postings, adjustments;
};

/* What has become of an id. */
struct history_fate {
    const struct books_content *content; /* NULL: nothing */
    uint64_t ts, version, deadline_ms;
    enum ledger_cause cause;
    uint32_t cause_account;
    struct books_legs legs;
    uint32_t original; /* of an adjustment, a posting or a reversal that was done */
    uint32_t entered;  /* bits: the accounts in which it has an entry */
    const struct history_step *last_step; /* NULL: it is no pending transfer that was done */
    enum ledger_kind end;
    uint64_t end_ts;      /* 0: it has none */
    uint64_t redacted_ts; /* 0: it has its data */
    bool was_news;        /* an answer has had it without `replayed` */
};

struct history {
    const struct books *books;
    struct arena arena;
    struct history_row *rows; /* by timestamp */
    size_t row_count, row_cap, row_bytes;
    struct history_account accounts[BOOKS_ACCOUNTS];
    struct history_fate *fates;
    uint32_t id_count;
    bool *has_changed;  /* an account, by call */
    uint64_t *order_ts; /* when each was inserted; 0: never */
};

/* ---- history.c ---- */

/* Of the present cluster, and of the one before up to the move. Breaks a rule, or returns. */
struct history *history_new(const struct books *books);
void history_free(struct history *history); /* NULL is fine */
const struct history_state *history_state_at(const struct history *history, uint32_t account,
                                             uint64_t ts);
/* NULL: the id had no outcome then. */
const struct history_fate *history_fate_at(const struct history *history, uint32_t id, uint64_t ts);
/* The timestamp of the first commit after `ts`; UINT64_MAX: there is none. */
uint64_t history_next_ts(const struct history *history, uint64_t ts);

static inline bool history_is_open(const struct history_fate *fate, uint64_t ts) {
    return fate->last_step && fate->ts <= ts && (fate->end_ts == 0 || fate->end_ts > ts);
}

static inline txn_amount history_debit(txn_amount amount) {
    return amount < 0 ? -amount : 0;
}

static inline txn_amount history_magnitude(txn_amount amount) {
    return amount < 0 ? -amount : amount;
}

static inline bool history_same_amounts(const struct books_legs *a, const struct books_legs *b) {
    return memcmp(a->amounts, b->amounts, sizeof(a->amounts)) == 0;
}

static inline bool history_moves(const struct books_legs *legs) {
    return !history_same_amounts(legs, &(struct books_legs){0});
}

static inline bool history_balances(const struct books_legs *legs) {
    txn_amount sums[BOOKS_CURRENCIES] = {0};
    for (uint32_t account = 0; account < BOOKS_ACCOUNTS; account++)
        sums[books_currency_of(account)] += legs->amounts[account];
    return sums[BOOKS_EUR] == 0 && sums[BOOKS_USD] == 0;
}

/* `fate` may be NULL. */
static inline bool history_tells(const struct books_told_transfer *told,
                                 const struct history_fate *fate) {
    return fate && told->content == fate->content->number && told->version == fate->version &&
           told->forced == fate->content->transfer.forced &&
           history_same_amounts(&told->legs, &fate->legs);
}

/* ---- replay.c ---- */

void history_replay(struct history *history, const struct history_row *rows, size_t count);

/* ---- changes.c: change ids, accounts' histories, and redactions ---- */

void history_take_change(struct history *history, const struct history_row *row,
                         const struct ledger_key *key);
/* The account has got these terms at `ts`. */
void history_require_change(const struct history *history, uint32_t account,
                            const struct ledger_terms *terms, uint64_t ts);
/* A void or an import of the id has taken effect at `ts`. */
void history_require_open_call(const struct history *history, enum ledger_op op, uint32_t id,
                               uint64_t ts);
void history_take_redaction(struct history *history, const struct history_row *row,
                            const struct ledger_record *record);
/* Whether the call has redacted, by `ts`, all that it had to. */
bool history_is_redacted(const struct history *history, const struct books_call *call, uint64_t ts);

/* ---- verdict.c: ledger.proto's rules, as a bookkeeper with all books at hand applies them ---- */

struct history_verdict {
    uint32_t causes[BOOKS_ACCOUNTS + 1]; /* bits by cause: of each account, and of none */
    bool is_unbalanced;
    bool is_ambiguous; /* it would reverse a pending transfer that has several postings */
    bool needs_force, has_excess;
    uint32_t exempt; /* bits: the accounts whose terms have no say */
    uint32_t original;
    struct books_legs legs, posted_change, held_change;
    struct books_legs rest; /* of its pending transfer, afterwards */
};

/* Adds an objection, and is false. */
static inline bool history_object(struct history_verdict *verdict, enum ledger_cause cause,
                                  uint32_t account) {
    verdict->causes[account] |= 1U << cause;
    return false;
}

/* What the content would meet and do if it were judged directly after `ts`. */
struct history_verdict history_verdict_at(const struct history *history,
                                          const struct books_content *content, uint64_t ts);
/* Whether the verdict has this objection at some moment of the period. */
bool history_objects(const struct history *history, const struct books_content *content,
                     enum ledger_cause cause, uint32_t account, uint64_t from_ts, uint64_t to_ts);
/* The sum of its reversals' legs, and their number. */
struct books_legs history_reversed(const struct history *history, uint32_t id, uint64_t ts,
                                   uint32_t *ret_count);
struct ledger_terms history_changed_terms(struct ledger_terms terms,
                                          const struct ledger_change *change);
bool history_same_bounds(const struct ledger_terms *a, const struct ledger_terms *b);
/* In what a client can see of them. */
bool history_same_terms(const struct ledger_terms *a, const struct ledger_terms *b);

/* ---- authorizations.c ---- */

/* NULL: it was no pending transfer then. */
const struct history_step *history_step_at(const struct history_fate *fate, uint64_t ts);
/* Why the id cannot be adjusted, posted or voided then. */
enum ledger_cause history_why_not_open(const struct history *history, uint32_t id, uint64_t ts);
/* Works out what an adjustment or a posting moves and leaves. False: the verdict objects. */
bool history_resolve_step(const struct history *history, const struct ledger_transfer *asked,
                          uint64_t ts, struct history_verdict *verdict);
/* `done` is the pending transfer itself, an adjustment or a posting. */
void history_take_step(struct history *history, struct history_fate *pending,
                       const struct history_fate *done, const struct books_legs *rest);
bool history_tells_steps(const struct books_told_transfer *told, const struct history_fate *fate,
                         uint64_t ts);

/* ---- choices.c ---- */

/* Replaces the estimates in the verdict's legs, and objects if the sources fall short. */
void history_choose(const struct history *history, const struct books_content *content, uint64_t ts,
                    struct history_verdict *verdict);

/* ---- reports.c ---- */

void history_judge_report(const struct history *history, const struct books_call *call);

/* ---- check.c ---- */

void history_check_snapshot(const struct history *history, uint64_t ts); /* not before the move */

/* ---- answers.c ---- */

void history_judge_answer(struct history *history, const struct books_call *call);

#endif
