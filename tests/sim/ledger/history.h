/* The history that has survived: every version of the ledger's rows, read from the disks, and
 * replayed commit by commit against what the clients have asked. Of ledger/ it uses only the
 * decoders of keys and rows. */
#ifndef FLOTILLA_TESTS_SIM_LEDGER_HISTORY_H
#define FLOTILLA_TESTS_SIM_LEDGER_HISTORY_H

#include "tests/sim/ledger/clients.h"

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

/* What has become of an id. */
struct history_fate {
    const struct books_content *content; /* NULL: nothing */
    uint64_t ts, version, deadline_ms;
    enum ledger_cause cause;
    uint32_t cause_account;
    struct books_legs legs;
    uint32_t original; /* of a posting or reversal that was done */
    enum ledger_kind end;
    uint64_t end_ts; /* 0: it has none */
    uint32_t posting;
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
    return fate->content && fate->ts <= ts && fate->cause == LEDGER_CAUSE_NONE &&
           fate->content->transfer.kind == LEDGER_PENDING &&
           (fate->end_ts == 0 || fate->end_ts > ts);
}

static inline txn_amount history_debit(txn_amount amount) {
    return amount < 0 ? -amount : 0;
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
    uint32_t original;
    struct books_legs legs, posted_change, held_change;
};

/* What the content would meet and do if it were judged directly after `ts`. */
struct history_verdict history_verdict_at(const struct history *history,
                                          const struct books_content *content, uint64_t ts);
/* Whether the verdict has this objection at some moment of the period. */
bool history_objects(const struct history *history, const struct books_content *content,
                     enum ledger_cause cause, uint32_t account, uint64_t from_ts, uint64_t to_ts);
/* Why the id cannot be posted or voided then. */
enum ledger_cause history_why_not_open(const struct history *history, uint32_t id, uint64_t ts);
/* The sum of its reversals' legs, and their number. */
struct books_legs history_reversed(const struct history *history, uint32_t id, uint64_t ts,
                                   uint32_t *ret_count);
struct ledger_terms history_changed_terms(struct ledger_terms terms,
                                          const struct ledger_change *change);
bool history_same_bounds(const struct ledger_terms *a, const struct ledger_terms *b);
/* In what a client can see of them. */
bool history_same_terms(const struct ledger_terms *a, const struct ledger_terms *b);

/* ---- check.c ---- */

void history_check_snapshot(const struct history *history, uint64_t ts); /* not before the move */

/* ---- answers.c ---- */

void history_judge_answer(struct history *history, const struct books_call *call);

#endif
