#include "router/fair/window.h"

#include "base/numbers.h"
#include "range/protocol/plea.h"

#define DESCENT_DIVISOR 4U
/* A period lasts two latencies, and at least this. In a descent, the first answers end it. */
#define PERIOD_US_MIN 10000U
/* Below this latency a descent goes on to the floor, because noise hides what a step gains.
 * Above it, distance or a slow disk may be the cause, and then the floor would starve the party. */
#define LONG_US 20000U
#define JITTER_US 300U
/* A pleader's load falls with the queue, and so does the minimum. A descent waits so long for it.
 */
#define FOLLOW_US 300000U
#define RETEST_US_MIN 1000000U
#define RETEST_LATENCIES 16U
/* Far more than the quarter that others' windows add, or they would raise each other's bases. */
#define OUTDATED_FACTOR 3U

static void begin_period(struct fair_window *window, uint64_t now_us) {
    window->since_us = now_us;
    window->total_us = window->answers = 0;
    window->was_full = false;
}

void fair_window_descend(struct fair_window *window, uint64_t latency_us,
                         const struct fair_answer *answer) {
    uint64_t size = max_u64(window->size / DESCENT_DIVISOR, answer->size_min);
    window->has_shrunk = 4 * size <= 3 * window->size;
    if (!window->descending || 8 * size <= 7 * window->size) window->shrunk_us = answer->now_us;
    window->descending = true;
    window->was_in_vain = false;
    window->before_us = latency_us;
    window->size_before = window->size;
    window->size = size;
    begin_period(window, answer->now_us);
}

/* One step may seem in vain because the party's other doors still fill the same nodes. */
static void go_on_descending(struct fair_window *window, uint64_t mean_us,
                             const struct fair_answer *answer) {
    bool in_vain = window->has_shrunk && mean_us > LONG_US && 8 * mean_us > 7 * window->before_us;
    if (in_vain && !window->was_in_vain) {
        uint64_t size = window->size_before, before_us = window->before_us;
        fair_window_descend(window, before_us, answer);
        window->size_before = size;
        window->has_shrunk = window->was_in_vain = true;
        return;
    }
    if (!in_vain && (window->has_shrunk || answer->now_us < window->shrunk_us + FOLLOW_US)) {
        fair_window_descend(window, mean_us, answer);
        return;
    }
    if (in_vain) window->size = window->size_before;
    window->descending = false;
    window->base_us = mean_us;
    window->plausible_us = answer->now_us;
    window->descend_us = answer->now_us + max_u64(RETEST_US_MIN, RETEST_LATENCIES * mean_us);
}

/* Answers that stay slow at the smallest window do not wait in this party's queue. */
static void follow_base(struct fair_window *window, uint64_t mean_us,
                        const struct fair_answer *answer) {
    if (window->size > answer->size_min || mean_us < OUTDATED_FACTOR * window->base_us)
        window->plausible_us = answer->now_us;
    if (mean_us < window->base_us || answer->now_us >= window->plausible_us + RETEST_US_MIN)
        window->base_us = mean_us;
}

static void adjust(struct fair_window *window, uint64_t mean_us, const struct fair_answer *answer) {
    follow_base(window, mean_us, answer);
    uint64_t base_us = window->base_us;
    bool is_pleaded = answer->plea_age_us < RANGE_PLEA_FRESH_US;
    bool is_queued = mean_us > base_us + base_us / 4 + JITTER_US;
    /* The disk may have become slow, or others' load may have passed for distance. */
    bool doubts_base = mean_us > LONG_US && (is_queued || answer->now_us >= window->descend_us);
    if (is_pleaded && doubts_base)
        fair_window_descend(window, mean_us, answer);
    else if (is_pleaded && is_queued)
        window->size -= window->size / 4;
    else if (window->was_full && base_us > LONG_US && mean_us < base_us + base_us / 8)
        window->size *= 2; /* periods are long, so small steps would take seconds */
    else if (window->was_full && (!is_queued || answer->plea_age_us >= FAIR_CALM_US))
        window->size += window->size / 8 + 1;
}

void fair_window_note(struct fair_window *window, const struct fair_answer *answer) {
    if (answer->opened_us < window->since_us) return;
    window->total_us += answer->now_us - answer->opened_us;
    uint64_t mean_us = max_u64(window->total_us / ++window->answers, 1);
    uint64_t period_us = max_u64(window->descending ? mean_us : 2 * mean_us, PERIOD_US_MIN);
    if (answer->now_us < window->since_us + period_us) return;
    if (window->descending)
        go_on_descending(window, mean_us, answer);
    else
        adjust(window, mean_us, answer);
    window->size = max_u64(window->size, answer->size_min);
    begin_period(window, answer->now_us);
}
