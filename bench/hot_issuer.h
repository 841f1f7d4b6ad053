/* The hot-issuer workload: reservations against issuers' exposure limits, one of them far hotter
 * than the rest. A reservation is one command:
 *
 *   request id    <run>-<n>
 *   add           issuer/<NAME>/bench/exposure            + amount, staying within 0 .. limit
 *   insert        issuer/<NAME>/bench/reservation/R-<run>-<n>  = amount
 *
 * With counterparties it makes two of them, for two issuers: a transaction when these lie in
 * different ranges. The second one is the next of the ledger. A transfer is such a pair whose first
 * amount is negative.
 *
 * With `journal` the add leaves an entry, whose note is <run>-<n>, in place of the inserted row.
 *
 * Everything that is issued is in the ledger before it is sent. */
#ifndef FLOTILLA_BENCH_HOT_ISSUER_H
#define FLOTILLA_BENCH_HOT_ISSUER_H

#include "bench/ledger.h"
#include "bench/load.h"
#include "bench/zipf.h"

struct hot_issuer_config {
    uint32_t issuers;
    double zipf_exponent; /* 0: uniform */
    uint32_t amount_min, amount_max;
    int64_t limit;         /* per issuer */
    int64_t hottest_limit; /* of issuer 0; 0: the same */
    bool counterparties;   /* two issuers at least */
    bool transfers;        /* with counterparties */
    bool escrow;           /* of the adds */
    bool idempotency_keys; /* in place of request ids */
    bool fingerprints;     /* with those */
    bool journal;
    bool bare;      /* neither a row nor an entry, so nothing can be verified */
    bool wide;      /* adds count in units of 10^-18 */
    bool has_payee; /* of all transfers */
    uint32_t payee;
    uint64_t seed; /* of issuers and amounts */
    uint64_t run;  /* see struct ledger */
};

struct hot_issuer {
    struct hot_issuer_config config;
    struct prng prng;
    struct zipf zipf;
    struct ledger ledger;
    /* The attempt that is being described. */
    struct buf request_id, exposure_keys[2], reservation_keys[2], amounts[2], notes[2], fingerprint;
    struct txn_op ops[4];
    struct txn_command command;
    struct router_once once;
};

/* The object must not move afterwards: requests point into it. */
void hot_issuer_init(struct hot_issuer *workload, const struct hot_issuer_config *config);
void hot_issuer_done(struct hot_issuer *workload);
struct bench_workload hot_issuer_workload(struct hot_issuer *workload);

#endif
