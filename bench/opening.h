/* Opens the accounts of bench/payments.h, in the order of their keys and many in each write. A
 * write whose last account exists already changes nothing. */
#ifndef FLOTILLA_BENCH_OPENING_H
#define FLOTILLA_BENCH_OPENING_H

#include "bench/payments.h"

struct opening {
    const struct payments_config *config;
    struct arena arena; /* of the request that is about to be sent */
    struct buf scratch;
    struct txn_guard guard;
    struct txn_command command;
};

struct bench_workload opening_workload(struct opening *opening);
void opening_done(struct opening *opening);

#endif
