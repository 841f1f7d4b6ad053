/* The forms of `flotilla bench payments` that call the ledger PAYMENTS_LEDGER. Its account "world"
 * has no floor, and pays the opening balances of the others.
 *
 * This header names no type of ledger/, because bench/ledger.h uses some of the same names. */
#ifndef FLOTILLA_BENCH_TRANSFERS_H
#define FLOTILLA_BENCH_TRANSFERS_H

#include "bench/payments.h"

struct transfers {
    struct payments payments;
    /* ---- of the call that is about to be sent ---- */
    struct arena arena;
    struct buf scratch;
    struct ledger_request *request;
};

void transfers_done(struct transfers *transfers);

/* The workloads work only with this target. */
struct bench_target transfers_target(struct transfers *transfers);
/* With `batch` in the configuration, each operation is a batch. */
struct bench_workload transfers_workload(struct transfers *transfers);
/* These two come first, in this order. Repeating them changes nothing. */
struct bench_workload transfers_openings(struct transfers *transfers);
struct bench_workload transfers_deposits(struct transfers *transfers);
/* In their place. It fails if the ledger has no accounts, where a transfer would wait for them. */
struct bench_workload transfers_probe(struct transfers *transfers);

/* As payments_append_split_keys. A third of the ranges divide the transfers' records, which are
 * about that share of a ledger's bytes. */
enum status transfers_append_split_keys(struct buf *out, uint32_t accounts,
                                        uint32_t ranges) MUST_CHECK;

/* The ID of the payment that an entry's note names. Empty: it is no note of a ledger. */
struct slice transfers_id_of_note(struct slice note);

#endif
