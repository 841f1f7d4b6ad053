/* How much a range has to do: looked at in one place, for who splits it (split_load.h) and for
 * placement. Operations are counted where they are done
 * (report.writes_total, reads_total); here they become rates. */
#ifndef FLOTILLA_RANGE_RATES_H
#define FLOTILLA_RANGE_RATES_H

#include <stdbool.h>
#include <stdint.h>

struct range_replica;
struct range_worker;

/* Of a replica. */
struct range_replica_rates {
    uint64_t writes, reads;      /* in all, at the last look */
    uint64_t looked_us;          /* 0: never */
    uint64_t operations_per_s;   /* between the last two looks */
    uint64_t since_us;           /* the averages are of what came since then */
    uint64_t term, span_version; /* of the leadership and the span that they belong to */
    uint64_t writes_milli,
        reads_milli; /* thousandths per s, averages over RANGE_RATES_US at most */
};

/* Of a worker. */
struct range_worker_rates {
    uint64_t looked_us;
};

#define RANGE_RATES_US 60000000u

/* True about once a second: then every awake range is to be looked at. */
bool range_rates_due(struct range_worker *worker);
/* Does nothing when the last look is not half a second old. */
void range_rates_look(struct range_replica *replica);
/* An average, as it is when nothing was done since the last look. */
uint32_t range_rates_per_s(uint64_t milli, uint64_t looked_us, uint64_t now_us);

#endif
