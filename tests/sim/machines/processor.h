/* What work costs a simulated processor. The product's code runs in no virtual time, so a machine
 * counts what a piece of it has done, and then stays busy for as long as that takes. */
#ifndef FLOTILLA_TESTS_SIM_PROCESSOR_H
#define FLOTILLA_TESTS_SIM_PROCESSOR_H

#include <stdint.h>

#include "storage/engine.h"

enum sim_work_kind {
    /* ---- counted by the machine ---- */
    SIM_WORK_WAKE,    /* a thread's turn */
    SIM_WORK_SYNC,    /* of the log */
    SIM_WORK_FRAME,   /* sent or received over the network */
    SIM_WORK_CALL,    /* of a client, at its router */
    SIM_WORK_ATTEMPT, /* a router's request to a range or a gatherer, with its reply */
    SIM_WORK_MEMBER,  /* a write in a batch, at its coordinator */
    /* ---- counted by sim_work_of_store ---- */
    SIM_WORK_REQUEST,      /* at a range */
    SIM_WORK_RAFT_MESSAGE, /* sent or received */
    SIM_WORK_ENTRY,        /* proposed; followers pay for its message and its row */
    SIM_WORK_COMMAND,      /* applied, by each replica */
    SIM_WORK_ROW,          /* written to the engine, the log's too */
    SIM_WORK_EVENT,        /* told to a watch */
    SIM_WORK_KIND_COUNT,
};

struct sim_work {
    uint64_t counts[SIM_WORK_KIND_COUNT];
};

struct sim_costs {
    uint32_t ns[SIM_WORK_KIND_COUNT];
};

/* Roughly those of real processes on one core (tests/sim/capacity/README.md). */
extern const struct sim_costs sim_real_costs;

/* Sets the store's counts to their totals so far. All stores share those but for the rows, so only
 * the difference around one piece of work has a meaning. */
void sim_work_of_store(struct sim_work *work, struct storage_engine *engine);
uint64_t sim_work_ns(const struct sim_costs *costs, const struct sim_work *before,
                     const struct sim_work *after);

#endif
