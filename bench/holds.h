/* The workload of `flotilla bench holds`: each operation reserves one unit of a counter with a
 * hold, and then confirms that hold or leaves it to lapse. */
#ifndef FLOTILLA_BENCH_HOLDS_H
#define FLOTILLA_BENCH_HOLDS_H

#include "bench/session.h"

struct bench_holds {
    struct bench_session *session;
    struct slice counter;
    bool escrow;
    uint64_t run;      /* random; part of each request id */
    uint64_t lapse_us; /* on the system's clock; 0: the holds are confirmed */
    /* ---- of the request that is about to be sent ---- */
    uint64_t request_id[3];
    struct bench_op op;
};

/* The two work only with each other. */
struct bench_workload bench_holds_workload(struct bench_holds *holds);
struct bench_target bench_holds_target(struct bench_holds *holds);

#endif
