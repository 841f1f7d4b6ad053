/* The disaster and what follows it. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_RECOVERY_H
#define FLOTILLA_TESTS_SIM_BACKUP_RECOVERY_H

#include "tests/sim/backup/moments.h"

/* Replaces the cluster, restores the moment under faults, and sends every request again. */
void recovery_run(struct ledger *ledger, const struct model *model, struct moment moment);

struct recovery_loss {
    uint64_t at_ts;   /* the moment that the new cluster has */
    uint64_t lost_ts; /* the last timestamp of the old cluster that the new one can know of */
    bool is_seamless; /* after a planned switch, which may leave the old moments readable */
};

/* The last part alone, for a new cluster that is open and healed, and has the ledger's clients. */
void recovery_judge(struct site *site, struct ledger *ledger, const struct model *model,
                    struct recovery_loss loss);

#endif
