/* Ranges are spread over the workers of a node by what they have to do (migration.h): a node that
 * has grown from one range would else do everything with one thread.
 *
 * The worker that does most gives one replica to the one that does least, if that makes the two
 * clearly more equal. What counts is what was written and read in about the last minute (rates.h).
 * So a range that has nearly all the work stays where it is, and nothing goes to and fro. */
#ifndef FLOTILLA_RANGE_BALANCE_H
#define FLOTILLA_RANGE_BALANCE_H

#include <stdatomic.h>
#include <stdint.h>

struct range_worker;

/* Of a replica. */
struct range_replica_balance {
    uint64_t settled_us; /* it stays until then */
};

/* Of a worker. */
struct range_worker_balance {
    _Atomic uint64_t load_milli; /* thousandths of operations per s; other workers read it */
};

/* About once a second, behind range_rates_look of its replicas. */
void range_balance_look(struct range_worker *worker);

#endif
