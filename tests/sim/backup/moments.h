/* The judge of what a target holds. It reads as a restore does, but in no virtual time. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_MOMENTS_H
#define FLOTILLA_TESTS_SIM_BACKUP_MOMENTS_H

#include "tests/sim/backup/agents.h"
#include "tests/sim/backup/model.h"

struct moment {
    struct memory_objects *target; /* one of the agents' copies */
    uint64_t ts;
    uint64_t newest_ts; /* that this copy can restore */
};

/* Compares every restorable moment of every copy with the model, and draws one of them. That
 * copy may be left with damage that a restore of the moment can avoid. */
struct moment moments_judge(const struct agents *agents, const struct ledger *ledger,
                            const struct model *model);

#endif
