/* The loss of a site's placement, and its restore from a backup that knows an older role. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_STANDBY_LOSSES_H
#define FLOTILLA_TESTS_SIM_BACKUP_STANDBY_LOSSES_H

#include "tests/sim/world.h"

/* Zeroed, placement is never lost. */
struct losses {
    struct sim *sim;
    struct buf backup; /* empty: there is none */
    uint64_t phase;    /* of the placement that was lost last */
};

/* Does nothing unless placement is one member, and that serves. */
void losses_take_backup(struct losses *losses, struct sim *sim);
/* Whether there is a backup, and most nodes have stored what placement knows of the role. That is
 * what a command waits for, and what a heartbeat brings about. */
bool losses_may_strike(const struct losses *losses);
/* Replaces placement by its backup, and starts some nodes again. */
void losses_strike(struct losses *losses);
/* Placement serves again, and its role is the lost one or a later one. */
bool losses_are_mended(const struct losses *losses);
void losses_done(struct losses *losses);

#endif
