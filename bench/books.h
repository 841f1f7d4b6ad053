/* Holds the data against what a run of bench/payments.h was told. The findings count as:
 *
 *   lost        an acknowledged payment lacks an entry or its row, or one is altered; a payment of
 *               unknown outcome is there in part; a counter or an entry's sum is below what the
 *               older entries add up to; the exposure is below the sum of its reservations
 *   doubled     an entry or row is there twice, or belongs to a payment that was not done; such a
 *               sum is too high
 *   overbooked  an account was below zero
 *   malformed   a row that no run writes
 *
 * Entries and rows of other runs count in the sums, and are otherwise not judged. A hold of unknown
 * outcome may have any of its entries, and so may a pending transfer.
 *
 * Of a ledger's rows it judges the available amounts and their entries. `flotilla ledger check`
 * holds the others against those. */
#ifndef FLOTILLA_BENCH_BOOKS_H
#define FLOTILLA_BENCH_BOOKS_H

#include "bench/payments.h"
#include "bench/verify.h"

struct books {
    const struct payments_config *config;
    struct slice outcomes; /* as in struct payments */
    struct verdict verdict;
    uint8_t *seen;      /* for each payment, a bit for each leg and one for its row */
    struct buf counter; /* whose entries or reservations are passing; empty: none */
    txn_amount rest;    /* of that counter, which the rows still to come must add up to */
    struct buf scratch;
};

#define BOOKS_PREFIXES_MAX 2U

/* The config and the outcomes are borrowed. */
void books_init(struct books *books, const struct payments_config *config, struct slice outcomes);
void books_done(struct books *books);

/* Where a form writes. Returns how many there are. */
uint32_t books_prefixes(enum payments_form form, struct slice ret_prefixes[BOOKS_PREFIXES_MAX]);
/* Takes every row under those, in the order of the keys. It is a bench_row_fn. */
void books_row(void *books, struct slice key, struct slice value);
/* After the last row: completes the verdict. */
void books_close(struct books *books);

#endif
