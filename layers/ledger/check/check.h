/* Proves that a ledger's rows agree with each other (docs/ledger/operating.md). The owner scans
 * the ledger's prefix at one snapshot, and feeds in the rows:
 *
 *   do
 *       for each row, in key order: ledger_check_row(check, row);
 *   while (!ledger_check_end_pass(check));
 *
 * A sound ledger takes one pass. A second one names the rows that lack their counterparts. Memory
 * grows with the accounts, the open pending transfers, and the entries that were forced past their
 * accounts' present terms, but not with the rest of the history.
 *
 * The same rows and seed give the same findings. One owner thread. */
#ifndef FLOTILLA_LEDGER_CHECK_CHECK_H
#define FLOTILLA_LEDGER_CHECK_CHECK_H

#include "layers/ledger/rows/rows.h"
#include "range/protocol/request.h"

#define LEDGER_CHECK_FACTS_DEFAULT 262144U

enum ledger_damage {
    LEDGER_DAMAGE_FOREIGN_KEY,  /* no row of a ledger has such a key */
    LEDGER_DAMAGE_MALFORMED,    /* the ledger never writes such a value */
    LEDGER_DAMAGE_MISSING,      /* other rows call for a row that is absent, or differs */
    LEDGER_DAMAGE_UNEXPECTED,   /* no other row calls for this one, as it is */
    LEDGER_DAMAGE_REWRITTEN,    /* an entry was written after its movement */
    LEDGER_DAMAGE_GAP,          /* a counter was written without an entry, but its sum is right */
    LEDGER_DAMAGE_WRONG_AMOUNT, /* it is not the sum of what it stands for */
    LEDGER_DAMAGE_UNBALANCED,   /* a currency or a transfer does not sum to zero */
    LEDGER_DAMAGE_BROKEN_TERMS, /* an account has what its terms rule out */
};

const char *ledger_damage_name(enum ledger_damage damage); /* "foreign_key" */

/* Valid during the callback. */
struct ledger_finding {
    enum ledger_damage damage;
    struct slice account, transfer; /* ids; empty: it concerns none, or no row tells which */
    struct slice key;               /* of the row, which may be absent; empty: of no single row */
    struct slice text;              /* a sentence without those three */
};

struct ledger_check_config {
    struct slice ledger; /* copied */
    uint64_t seed;       /* of the hashes */
    /* About so many facts of 300 bytes are kept in the second pass. A row states one or two for
     * each of its legs. 0: LEDGER_CHECK_FACTS_DEFAULT. */
    uint64_t facts_max;
    void (*found)(void *ctx, const struct ledger_finding *finding);
    void *ctx;
    bool needs_accounts; /* declines alone are a finding, though they agree with each other */
};

/* A line of the trial balance. */
struct ledger_check_currency {
    struct ledger_terms terms; /* currency and decimals */
    uint64_t accounts;
    txn_amount sum; /* of their posted amounts, modulo 2^128 */
};

struct ledger_check_summary {
    uint64_t findings;  /* 0: the ledger is sound, or has no rows */
    bool has_more;      /* there is more damage than the second pass could name */
    uint64_t decisions; /* under change ids */
    bool is_paused;
    uint64_t rows, accounts, entries;
    uint64_t transfers, declined, open_pending; /* the first includes the others */
    uint64_t importing;                         /* accounts */
    uint64_t archived;  /* journals with an opening entry, which is proved by its sum alone */
    uint64_t leftovers; /* entries below an opening entry, which are ignored */
    size_t currency_count;
    const struct ledger_check_currency *currencies; /* in the order of their first accounts */
};

struct ledger_check *ledger_check_new(const struct ledger_check_config *config);
void ledger_check_free(struct ledger_check *check); /* NULL is fine */

void ledger_check_row(struct ledger_check *check, const struct range_row *row);
/* False: it needs the same rows once more. */
bool ledger_check_end_pass(struct ledger_check *check);
/* Complete once ledger_check_end_pass has returned true. Until then, it has the findings so far. */
const struct ledger_check_summary *ledger_check_summary(const struct ledger_check *check);

#endif
