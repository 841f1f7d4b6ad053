/* The one write that books a transfer, a void or an expiry. Folder-private. */
#ifndef FLOTILLA_LEDGER_CALLS_BOOKING_H
#define FLOTILLA_LEDGER_CALLS_BOOKING_H

#include "layers/ledger/calls/original.h"

/* What it means if an operation is refused for its bounds. */
struct ledger_bound_meaning {
    enum ledger_cause cause; /* NONE: what the call has read is out of date */
    struct slice account;
};

/* All of it lies in the call's arena. */
struct ledger_booking {
    struct ledger_call *call;
    struct txn_command command;
    struct ledger_bound_meaning *meanings; /* for each of the ledger's own operations */
    uint32_t ledger_guards, ledger_ops;    /* the caller's follow these */
    bool is_forced;
};

/* `terms` has those of each leg's account, which the write guards. Its first operation inserts the
 * record. `original` is NULL if it names none. */
struct ledger_booking ledger_book_transfer(struct ledger_call *call,
                                           const struct ledger_record *record, struct slice hash,
                                           const struct ledger_terms *terms,
                                           const struct ledger_original *original);
/* A VOID or an EXPIRY. Its first operation writes the end. It guards no terms, but the record. */
struct ledger_booking ledger_book_return(struct ledger_call *call, enum ledger_kind kind,
                                         const struct ledger_pending *pending);

static inline struct txn_op ledger_op_on(enum txn_op_kind kind, struct slice key,
                                         struct slice value) {
    return (struct txn_op){.kind = kind, .is_bookkeeping = true, .key = key, .value = value};
}

/* Without bounds. */
static inline struct txn_op ledger_op_add(struct slice key, txn_amount delta) {
    return (struct txn_op){.kind = TXN_OP_ADD,
                           .is_bookkeeping = true,
                           .escrow = true,
                           .wide = true,
                           .key = key,
                           .delta = delta,
                           .minimum = TXN_AMOUNT_MIN,
                           .maximum = TXN_AMOUNT_MAX};
}

static inline struct txn_guard ledger_guard_version(struct slice key, uint64_t version) {
    return (struct txn_guard){.kind = TXN_GUARD_VERSION, .key = key, .version = version};
}

#endif
