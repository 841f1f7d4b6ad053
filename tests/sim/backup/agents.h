/* The jobs that write to the target: an agent, now and then a second one, agents that share
 * full copies, and prunes. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_AGENTS_H
#define FLOTILLA_TESTS_SIM_BACKUP_AGENTS_H

#include "layers/backup/agent/agent.h"
#include "layers/backup/archive/upkeep.h"
#include "tests/sim/backup/site.h"

#define AGENTS_COPIES_MAX 16u
#define AGENTS_SHARERS 2u

/* The target as a disaster would have left it at some moment. */
struct agents_copy {
    struct memory_objects *target;
    uint64_t claimed_ts; /* the newest moment that an agent had called restorable */
    uint64_t keep_ts;    /* the highest that any prune had been given */
};

struct agents_runner {
    struct site_job job;
    struct agents *agents;
    struct backup_agent *agent;
    uint64_t stop_us; /* when it is asked to end; UINT64_MAX: never */
    uint64_t owed_ts; /* success means that this moment is passed */
};

struct agents {
    struct agents_runner main, rival, sharers[AGENTS_SHARERS];
    struct backup_agent_config config;
    uint32_t continuous_per_mille; /* of the runs */
    bool has_rival, has_sharers;
    bool has_gap;                 /* an agent has found that history is gone which it needed */
    uint64_t claimed_ts, keep_ts; /* for the next copy */
    uint64_t goal_ts;             /* that must become restorable in the end */
    struct site_job pruner;
    struct backup_prune prune;
    struct agents_copy copies[AGENTS_COPIES_MAX]; /* the oldest first */
    uint32_t copy_count;
};

void agents_start(struct agents *agents, struct site *site);
/* Runs the healed cluster until the present can be restored, and takes the last copy. */
void agents_finish(struct agents *agents);
void agents_done(struct agents *agents);

#endif
