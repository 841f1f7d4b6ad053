/* The one judgement of whether a node is fit, which every scheduler and every node obeys.
 *
 * 1. A node is full when it says so. It refuses writes by the same word, so the two agree.
 * 2. Any other symptom counts only if it is bad in itself, and far worse than the median of the
 *    living nodes. If all are equally bad, none is unfit.
 * 3. Where work can cause the symptom, the median is of the nodes that do about as much of that
 *    work. So a node that is merely the busiest is compared with nobody.
 * 4. A symptom has to last before it condemns, and to be absent for longer before the node is
 *    acquitted. That time doubles with each relapse.
 * 5. An unfit node has few clients. So every symptom is one that a follower has too, and a milder
 *    form of it upholds a verdict, whether or not clients feel it.
 * 6. Nodes are condemned for such symptoms only while the unfit, with the full, stay a minority.
 * 7. A silent node is neither condemned nor acquitted. */
#ifndef FLOTILLA_PLACEMENT_PLAN_FITNESS_H
#define FLOTILLA_PLACEMENT_PLAN_FITNESS_H

#include "placement/plan/plan.h"

#define PLAN_ACQUIT_MS 15000u
#define PLAN_ACQUIT_MS_MAX (32u * PLAN_ACQUIT_MS)
#define PLAN_RELAPSE_MS 3600000u /* a node that was fit for so long starts afresh */

/* Of one node. Zeroes are a fit node without a history. */
struct plan_fitness {
    /* The caller's, before each judgement. By ailment: for FULL, 1 or 0; for SLOW_DISK the mean
     * sync in microseconds, 0 if there was none; for BAD_LINK the late seconds of most of its links
     * (range/fitness.h); for LAG the committed entries that a replica has yet to apply; for
     * BACKLOG, SLOW_READS and SLOW_SERVICE its backlog_percent, probe_us and delay_us
     * (base/control/service.h). */
    uint32_t symptoms[PLAN_AILMENTS];
    /* For BACKLOG and SLOW_READS the KiB a second that it writes to and reads from its disk; for
     * SLOW_SERVICE the thousandths of a processor that it uses; else 0. */
    uint32_t work[PLAN_AILMENTS];
    uint32_t disk_wait_us; /* of its clients. SLOW_READS condemns only if they feel it */
    /* The judgement's. */
    uint32_t evidence_ms[PLAN_AILMENTS]; /* rises while the symptom counts, and else falls */
    enum plan_ailment condemned;         /* never FULL, which needs no history */
    uint32_t calm_ms;                    /* without a symptom; up to PLAN_RELAPSE_MS */
    uint32_t acquit_ms;                  /* of calm that end the last condemnation; 0: none */
};

/* Sets `ailment` of each node. fitness[i] is of nodes[i]. `elapsed_ms`: since the last call. */
void plan_fitness_judge(struct plan_node *nodes, struct plan_fitness *const *fitness,
                        uint32_t count, uint64_t elapsed_ms);

#endif
