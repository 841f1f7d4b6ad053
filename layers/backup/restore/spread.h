/* Waits while placement spreads the new ranges, which costs little only as long as they are empty.
 * Rules or zones may prevent an even spread, so it also ends when it stops improving. */
#ifndef FLOTILLA_BACKUP_RESTORE_SPREAD_H
#define FLOTILLA_BACKUP_RESTORE_SPREAD_H

#include "layers/backup/restore/state.h"

/* Zeroed is new. */
struct backup_spread {
    uint64_t look_us, give_up_us;
    uint64_t best; /* the least excess that it has seen */
};

/* True when it is over. */
bool backup_spread_poll(struct backup_spread *spread, struct backup_restoring *state,
                        uint32_t node_count);

#endif
