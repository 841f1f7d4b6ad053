/* One pass over all keys, which scans for each span what the catalog lacks. */
#ifndef FLOTILLA_BACKUP_AGENT_PASS_H
#define FLOTILLA_BACKUP_AGENT_PASS_H

#include "backup/agent/scan.h"

struct agent_pass_goal {
    bool bases;          /* for chains that are broken or old */
    bool increments;     /* for the others */
    uint64_t reach_ts;   /* a chain that ends below this is broken; above 0 */
    uint64_t renewed_ts; /* a chain that starts below this is old */
    /* If some chain starts below this, `renewed_ts` counts. Otherwise no chain is old. */
    uint64_t overdue_ts;
};

/* Zeroed except `scan.batches` is ready for use. */
struct agent_pass {
    bool running;
    struct agent_pass_goal goal;
    struct backup_chains chains; /* as they were at the start */
    struct buf next_key;
    struct agent_scan scan;
};

void agent_pass_start(struct agent_pass *pass, const struct agent_pass_goal *goal);
/* A scan that starts in this tick reads up to `until_ts`. */
void agent_pass_tick(struct agent_pass *pass, uint64_t until_ts);
/* The history that the scan under way needs; UINT64_MAX if there is none. */
uint64_t agent_pass_needed_ts(const struct agent_pass *pass);
void agent_pass_done(struct agent_pass *pass); /* it may be started again */

#endif
