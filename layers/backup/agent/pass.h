/* One pass over all keys, which scans for each span what the catalog lacks. It reads from several
 * nodes at once, but only one span from each.
 *
 * Agents that share a pass reserve each span before they scan it, and wait until the catalog lacks
 * nothing. If it stands still, they begin the next *round*, in which the spans that are left can be
 * reserved anew. Two agents that scan the same keys store the same rows, which does no harm. */
#ifndef FLOTILLA_BACKUP_AGENT_PASS_H
#define FLOTILLA_BACKUP_AGENT_PASS_H

#include "layers/backup/agent/scan.h"
#include "layers/backup/agent/spans.h"

#define AGENT_LANES 8U

struct agent_lane {
    struct agent_pass *pass;
    enum { AGENT_LANE_FREE, AGENT_LANE_RESERVING, AGENT_LANE_READING } stage;
    struct agent_span span; /* what is left of it */
    struct agent_scan scan;
};

/* Zeroed except `batches` is ready for use. */
struct agent_pass {
    struct agent_batches *batches;
    bool running;
    bool reading; /* a lane is not free */
    struct agent_spans spans;
    size_t spans_done;
    struct agent_lane lanes[AGENT_LANES];
    size_t first_lane; /* of the next tick, so that all get their turn under a limit */
    /* If it is shared. */
    uint64_t round;
    uint64_t seen_manifest, stalled_at_us;
};

void agent_pass_start(struct agent_pass *pass, const struct agent_goal *goal);
/* A scan that starts in this tick reads up to `until_ts`. */
void agent_pass_tick(struct agent_pass *pass, uint64_t until_ts);
/* The history that the scans under way need; UINT64_MAX if there are none. */
uint64_t agent_pass_needed_ts(const struct agent_pass *pass);
void agent_pass_done(struct agent_pass *pass); /* it may be started again */

#endif
