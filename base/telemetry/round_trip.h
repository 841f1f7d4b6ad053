/* How far away a peer is: the shortest of its recent round trips. Queues, disks and busy processors
 * only ever add time, so the shortest one is what the network takes. Zeroed is "not measured". */
#ifndef FLOTILLA_BASE_TELEMETRY_ROUND_TRIP_H
#define FLOTILLA_BASE_TELEMETRY_ROUND_TRIP_H

#include <stdint.h>

/* A sample counts for the rest of its period, and for the next period that has samples. */
#define ROUND_TRIP_PERIOD_US 10000000u

struct round_trip {
    uint64_t least_us;  /* the result, at least 1; 0: there has been no sample */
    uint64_t period_us; /* the shortest sample of the present period */
    uint64_t until_us;  /* when that period ends */
};

/* What was sent at `sent_us` is answered at `now_us`, by the same clock. */
static inline void round_trip_note(struct round_trip *trip, uint64_t sent_us, uint64_t now_us) {
    uint64_t took_us = now_us > sent_us ? now_us - sent_us : 1;
    if (now_us >= trip->until_us) {
        trip->least_us = trip->period_us;
        trip->period_us = took_us;
        trip->until_us = now_us + ROUND_TRIP_PERIOD_US;
    }
    if (took_us < trip->period_us) trip->period_us = took_us;
    if (took_us < trip->least_us || trip->least_us == 0) trip->least_us = took_us;
}

#endif
