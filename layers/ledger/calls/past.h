/* Judges past transfers and makes their rows, for the call that imports them (import.c) and for a
 * load, which hands all rows of a new ledger to the copier.
 *
 * A transfer's version is the least that lies above the beginning of its date, and above the newest
 * entries of all its accounts. So each journal grows at its head, and below the oracle's time. A
 * transfer at midnight belongs to the day that begins, not to the one that ends.
 *
 * Threads: any. */
#ifndef FLOTILLA_LEDGER_CALLS_PAST_H
#define FLOTILLA_LEDGER_CALLS_PAST_H

#include "layers/ledger/ledger.h"

struct ledger_past_account {
    struct slice id;
    struct ledger_terms terms; /* state 0: the account does not exist */
    txn_amount available;
    bool has_moved;
};

struct ledger_past {
    struct arena *arena; /* of all rows, records and sentences */
    struct slice ledger, user;
    uint64_t as_of;                            /* a version that the cluster has reached */
    void (*take)(void *ctx, struct txn_op op); /* a PUT or an INSERT for each row */
    void *ctx;
};

/* Books a valid transfer with a new id, or refuses it and changes nothing. `accounts` has those of
 * its legs. The record is set if the result is DONE. */
struct ledger_reply ledger_past_book(const struct ledger_past *past,
                                     const struct ledger_transfer *transfer,
                                     struct ledger_past_account *const *accounts,
                                     struct ledger_record *ret_record);
/* For a load: makes the rows of a new account's opening, except its terms. */
void ledger_past_open(const struct ledger_past *past, const struct ledger_past_account *account);
/* Makes the rows of an account's terms and amounts, after its last transfer. */
void ledger_past_store(const struct ledger_past *past, const struct ledger_past_account *account);

#endif
