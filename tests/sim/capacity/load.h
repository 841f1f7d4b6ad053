/* Clients that put one kind of work on a cluster, spread evenly over its routers. They repeat an
 * operation under its id, with the back-off of `flotilla bench`, until their patience ends. */
#ifndef FLOTILLA_TESTS_SIM_CAPACITY_LOAD_H
#define FLOTILLA_TESTS_SIM_CAPACITY_LOAD_H

#include "tests/sim/capacity/cluster.h"
#include "tests/sim/capacity/workloads.h"

struct capacity_load {
    struct capacity_cluster *cluster;
    const struct capacity_workload *workload;
    struct capacity_server *servers; /* by machine */
    uint64_t patience_us;
    uint64_t begun, done, given_up; /* operations, so far */
    uint64_t latency_us;            /* the sum over those that were done */
    uint64_t watched;               /* of them, those that a watch has told */
    uint32_t open;
    uint32_t in_flight; /* of a closed loop; 0: there is none */
    uint64_t per_s;     /* of an open loop; 0: there is none */
    struct capacity_event arrival;
};

/* What happened in a while. */
struct capacity_figures {
    uint64_t begun, done, given_up; /* where there are watches, `done` counts what they told */
    uint64_t latency_us;            /* the sum over those that were done */
    uint64_t commands, entries;     /* proposed */
    uint64_t frames;                /* sent or received by nodes */
    uint64_t forwards;
    double mean_use, most_use; /* of the nodes' processors, from 0 to about 1 */
};

/* Makes the cluster too, with the workload's ranges, and prepares what the workload needs. */
struct capacity_load *capacity_load_new(const struct capacity_config *config,
                                        const struct capacity_workload *workload,
                                        uint64_t patience_us);
void capacity_load_free(struct capacity_load *load);
/* From now on, so many operations are open. 0: no more begin. */
void capacity_load_keep_in_flight(struct capacity_load *load, uint32_t in_flight);
/* From now on, so many begin each second at random moments, whatever becomes of the others. */
void capacity_load_offer(struct capacity_load *load, uint64_t per_s);
/* Lets the time pass. */
struct capacity_figures capacity_load_measure(struct capacity_load *load, uint64_t us);
/* Ends a closed loop, and lets time pass until no operation is open. */
void capacity_load_drain(struct capacity_load *load);

/* ---- for the workloads: each attempt ends in one of these ---- */
void capacity_operation_done(struct capacity_operation *operation);
void capacity_operation_next_step(struct capacity_operation *operation);
void capacity_operation_failed(struct capacity_operation *operation, enum router_code code,
                               uint32_t retry_after_us);

#endif
