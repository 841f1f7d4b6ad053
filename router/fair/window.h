/* How much work a governed party may have open at a node (door.h, rule 2). Private to this folder.
 */
#ifndef FLOTILLA_ROUTER_FAIR_WINDOW_H
#define FLOTILLA_ROUTER_FAIR_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

struct fair_window {
    uint64_t size, size_before;
    bool descending;
    bool has_shrunk;       /* descending: the minimum has left most of the last step */
    bool was_in_vain;      /* descending: the last step gained nothing, and this one confirms it */
    uint64_t shrunk_us;    /* when that was last so */
    uint64_t before_us;    /* descending: the latency before the last step */
    uint64_t base_us;      /* the latency without a queue; 0: not found yet */
    uint64_t plausible_us; /* when nothing last spoke against it */
    uint64_t descend_us;   /* when a long `base_us` is tested again */
    /* ---- the period under way; only requests that were opened in it count ---- */
    uint64_t since_us, total_us, answers;
    bool was_full;
};

/* What the door knows when an answer comes. */
struct fair_answer {
    uint64_t opened_us, now_us;
    uint64_t size_min;
    uint64_t plea_age_us;
};

/* After so long without a plea, a window grows whatever the latency. */
#define FAIR_CALM_US 2000000U

/* Cuts `size`, at which answers took `latency_us`, and goes on from there. */
void fair_window_descend(struct fair_window *window, uint64_t latency_us,
                         const struct fair_answer *answer);
void fair_window_note(struct fair_window *window, const struct fair_answer *answer);

#endif
