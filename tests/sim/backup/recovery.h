/* The disaster and what follows it. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_RECOVERY_H
#define FLOTILLA_TESTS_SIM_BACKUP_RECOVERY_H

#include "tests/sim/backup/moments.h"

/* Replaces the cluster, restores the moment under faults, and sends every request again. */
void recovery_run(struct ledger *ledger, const struct model *model, struct moment moment);

#endif
