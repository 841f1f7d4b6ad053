#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/memory.h"
#include "placement/view/survey.h"

#define SLOW_SYNC_US_MIN 20000u
#define TIMES_MEDIAN 5u
/* A node's score rises while its syncs are slow and falls while they are not. It is slow from the
 * top of the scale until the bottom, so a compaction of some seconds moves no leader. */
#define SCORE_MS_MAX 15000u
#define STEP_MS_MAX 2000u /* a pause of placement itself proves nothing about a node */

static int compare_times(const void *left, const void *right) {
    uint32_t a = *(const uint32_t *)left, b = *(const uint32_t *)right;
    return a < b ? -1 : a > b;
}

/* Of the living nodes that write; 0: none does. */
static uint64_t median_sync_us(const struct plan_node *nodes, uint32_t count,
                               struct placement_view *view) {
    uint32_t *times = memory_zalloc((count + 1) * sizeof(times[0])), known = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t sync_us = placement_view_node(view, nodes[i].node_id)->figures.sync_us;
        if (nodes[i].alive && sync_us > 0) times[known++] = sync_us;
    }
    qsort(times, known, sizeof(times[0]), compare_times);
    uint32_t median = times[known / 2];
    memory_free(times);
    return median;
}

void placement_slow_judge(struct plan_node *nodes, uint32_t count, struct placement_view *view,
                          uint64_t elapsed_ms) {
    uint64_t median_us = median_sync_us(nodes, count, view);
    uint32_t step_ms = elapsed_ms < STEP_MS_MAX ? (uint32_t)elapsed_ms : STEP_MS_MAX;
    for (uint32_t i = 0; i < count; i++) {
        struct placement_view_node *seen = placement_view_node(view, nodes[i].node_id);
        uint32_t sync_us = seen->figures.sync_us, score_ms = seen->slow_score_ms;
        if (nodes[i].alive && sync_us >= SLOW_SYNC_US_MIN && sync_us >= TIMES_MEDIAN * median_us)
            score_ms = score_ms + step_ms < SCORE_MS_MAX ? score_ms + step_ms : SCORE_MS_MAX;
        else
            score_ms = score_ms > step_ms ? score_ms - step_ms : 0;
        nodes[i].slow = seen->slow ? score_ms > 0 : score_ms == SCORE_MS_MAX;
        if (nodes[i].slow != seen->slow)
            log_warn("placement_slow_node",
                     "node=%" PRIu64 " slow=%d sync_us=%" PRIu32 " median_us=%" PRIu64,
                     nodes[i].node_id, nodes[i].slow, sync_us, median_us);
        seen->slow = nodes[i].slow;
        seen->slow_score_ms = score_ms;
    }
}
