/* Prunes a backup again and again beside its agent, as `backup prune` would. A failure only delays
 * the next prune, and never concerns the agent. One thread, the target's. */
#ifndef FLOTILLA_BACKUP_AGENT_PRUNER_H
#define FLOTILLA_BACKUP_AGENT_PRUNER_H

#include "layers/backup/archive/upkeep.h"

#define BACKUP_PRUNER_STANDBY_MS (UINT64_C(7) * 86400 * 1000) /* kept for a standby that trails */

/* `error` is NULL after a success. */
typedef void backup_pruned_fn(void *ctx, const struct backup_prune *prune, const char *error);

struct backup_pruner {
    /* Set by the caller, who zeroes the rest. */
    struct backup_archive *archive; /* not the agent's; to free it ends the pruner */
    uint64_t keep_ms;               /* so far back, moments stay restorable */
    uint64_t pause_us;              /* from the end of one prune to the next */
    backup_pruned_fn *pruned;
    void *ctx;

    struct backup_prune prune;
    bool is_pruning;
    uint64_t now_us, due_us;
};

/* `newest_ts`: the backup's newest moment, or the present if that is earlier. It is 0 until the
 * agent has stored one, so that the backup of another cluster is never pruned. Call it after every
 * turn. Returns when it is next due. */
uint64_t backup_pruner_tick(struct backup_pruner *pruner, uint64_t newest_ts, uint64_t now_us);

#endif
