/* The phases of the share's descent:
 *
 *   any -> STEPPING               descend
 *   STEPPING -> CONFIRMING        go_on_descending, after a step that has gained nothing
 *   STEPPING, CONFIRMING -> OVER  end_descent
 *
 * 1. A period ends with a step of the descent, or, once that is OVER, with resize_share.
 * 2. A period that has ended has a mean above 0. So has the base, once a descent has ended.
 * 3. `permits_peak` is at least `permits_taken`. */
#include "router/admission/window.h"

#include "base/assert.h"
#include "base/numbers.h"
#include "range/protocol/congestion.h"

/* A period lasts two latencies, so that it shows the effect of the last change, and at least this.
 * In a descent, one latency is enough. */
#define PERIOD_US_MIN 10000U
/* What was measured so long ago says nothing of the node's load. */
#define FORGET_US 1000000U
#define DESCENT_DIVISOR 4U
/* Below this latency a descent goes on to the smallest share, because noise hides what a step
 * gains. Above it, distance or a slow disk may be the cause, and that would starve the tenant. */
#define LONG_US 20000U
#define JITTER_US 300U
/* A light tenant's load falls with the queue, and with it the smallest share. A descent waits so
 * long for that. */
#define FOLLOW_US 300000U
#define REPEAT_LATENCIES 16U
/* Far more than the quarter that other routers' shares add, or they would raise each other. */
#define OUTDATED_FACTOR 3U

/* ---- periods ---- */

static void begin_period(struct admission_latency *latency, uint64_t now_us) {
    latency->since_us = now_us;
    latency->total_us = latency->answers = 0;
}

/* True: the period has lasted so many latencies, and the next one begins. */
static bool add_sample(struct admission_latency *latency, uint64_t sample_us, uint32_t latencies,
                       uint64_t now_us) {
    latency->total_us += sample_us;
    latency->answers++;
    uint64_t mean_us = max_u64(latency->total_us / latency->answers, 1);
    if (now_us < latency->since_us + max_u64(latencies * mean_us, PERIOD_US_MIN)) return false;
    latency->mean_us = mean_us;
    begin_period(latency, now_us);
    return true;
}

/* ---- the permits ---- */

void admission_window_init(struct admission_window *window, uint32_t permits_min, uint64_t now_us) {
    *window = (struct admission_window){.prewrites.since_us = now_us,
                                        .answered_us = now_us,
                                        .permits = permits_min,
                                        .permits_min = permits_min,
                                        .least_us = UINT64_MAX,
                                        .distance_us = UINT64_MAX};
}

void admission_window_take(struct admission_window *window, uint64_t now_us) {
    if (window->permits_taken == 0 && now_us > window->answered_us + FORGET_US) {
        window->permits = window->permits_min;
        window->prewrites.mean_us = window->group_us = window->permits_peak = 0;
        window->least_us = UINT64_MAX;
        begin_period(&window->prewrites, now_us);
    }
    ASSERT_CMP(window->permits_peak, >=, window->permits_taken); /* invariant 3 */
    window->permits_taken++;
    if (window->permits_taken > window->permits_peak) window->permits_peak++;
}

/* Small windows make small batches, which cost a node more for each write. So a window keeps
 * `permits_min`, unless the node has so much work that it cannot answer as many in time. */
static uint64_t least_permits(const struct admission_window *window, uint64_t used) {
    if (window->has_slow_disk || window->distance_us == UINT64_MAX) return window->permits_min;
    const uint64_t allowed_us = window->distance_us + ADMISSION_DELAY_US_MAX;
    const uint64_t mean_us = window->prewrites.mean_us;
    const uint64_t known = mean_us > allowed_us ? used : window->permits;
    const uint64_t answered = known * allowed_us / mean_us;
    return min_u64(max_u64(answered, ADMISSION_PERMITS_LEAST), window->permits_min);
}

/* The latency of a queue is proportional to its length. A period doubles the permits at most, and
 * adds some only if all were used. It halves them at most, unless locks are about to expire. */
static void resize_permits(struct admission_window *window, uint64_t queue_us) {
    const struct admission_latency *latency = &window->prewrites;
    ASSERT_CMP(latency->mean_us, >, 0); /* invariant 2 */
    uint64_t used = min_u64(window->permits_peak, window->permits);
    uint64_t permits = used * (latency->base_us + queue_us) / latency->mean_us;
    if (latency->mean_us < ADMISSION_DELAY_US_MAX) permits = max_u64(permits, used / 2);
    permits = min_u64(permits, 2 * used);
    if (used < window->permits) permits = min_u64(permits, window->permits);
    const uint64_t least = least_permits(window, used);
    window->permits = (uint32_t)(least < window->permits_min ? least : max_u64(permits, least));
}

void admission_window_note_forwarded(struct admission_window *window, uint64_t latency_us) {
    if (latency_us < ADMISSION_DELAY_US_MAX && window->permits < window->permits_min)
        window->permits++;
}

void admission_window_note_group(struct admission_window *window, uint32_t parts,
                                 uint32_t waiting) {
    uint64_t most_us =
        min_u64((uint64_t)parts * ADMISSION_GROUP_US_PER_PART, ADMISSION_GROUP_US_MAX);
    window->group_us += most_us * 2 * waiting / (UINT64_C(2) * waiting + window->permits);
}

/* The base rises only while this router's own load is small. Otherwise the queue that the permits
 * allow would pass for distance, and allow a longer one. */
void admission_window_note_prewrite(struct admission_window *window, uint64_t latency_us,
                                    bool met_lock, uint64_t now_us) {
    struct admission_latency *latency = &window->prewrites;
    window->answered_us = now_us;
    if (!met_lock) window->least_us = min_u64(window->least_us, max_u64(latency_us, 1));
    uint64_t answers = latency->answers + 1;
    if (!add_sample(latency, latency_us, 2, now_us)) return;
    bool may_rise = latency->base_us == 0 || window->permits_peak < window->permits_min;
    if (window->least_us < (may_rise ? UINT64_MAX : latency->base_us))
        latency->base_us = window->least_us;
    window->distance_us = min_u64(window->distance_us, window->least_us);
    resize_permits(window, ADMISSION_QUEUE_US + window->group_us / answers);
    window->group_us = 0;
    window->least_us = UINT64_MAX;
    window->permits_peak = window->permits_taken;
}

/* ---- the share ---- */

static void shrink(struct admission_window *window, const struct admission_sample *sample) {
    struct admission_descent *descent = &window->descent;
    uint64_t share = max_u64(window->share / DESCENT_DIVISOR, sample->share_min);
    descent->has_shrunk = 4 * share <= 3 * window->share;
    if (descent->phase == DESCENT_OVER || 8 * share <= 7 * window->share)
        descent->shrunk_us = sample->now_us;
    window->share = share;
}

static void descend(struct admission_window *window, const struct admission_sample *sample) {
    window->descent.share_before = window->share;
    window->descent.latency_before_us = window->throttled.mean_us;
    shrink(window, sample);
    window->descent.phase = DESCENT_STEPPING;
}

/* The latency that the descent has reached becomes the base. */
static void end_descent(struct admission_window *window, uint64_t now_us) {
    const uint64_t mean_us = window->throttled.mean_us;
    ASSERT_CMP(mean_us, >, 0); /* invariant 2 */
    window->descent.phase = DESCENT_OVER;
    window->descent.repeat_us = now_us + max_u64(FORGET_US, REPEAT_LATENCIES * mean_us);
    window->throttled.base_us = mean_us;
    window->confirmed_us = now_us;
}

bool admission_window_is_on_trial(const struct admission_window *window) {
    return window->descent.phase != DESCENT_OVER && window->throttled.mean_us > LONG_US;
}

/* Takes the next step, or ends the descent. A step in vain is confirmed by a second one, because
 * the tenant may still fill the node through other routers. */
static void go_on_descending(struct admission_window *window,
                             const struct admission_sample *sample) {
    struct admission_descent *descent = &window->descent;
    ASSERT(descent->phase != DESCENT_OVER); /* invariant 1 */
    bool in_vain = descent->has_shrunk && window->throttled.mean_us > LONG_US &&
                   8 * window->throttled.mean_us > 7 * descent->latency_before_us;
    if (in_vain && descent->phase == DESCENT_STEPPING) {
        shrink(window, sample);
        descent->has_shrunk = true;
        descent->phase = DESCENT_CONFIRMING;
    } else if (!in_vain &&
               (descent->has_shrunk || sample->now_us < descent->shrunk_us + FOLLOW_US)) {
        descend(window, sample);
    } else {
        if (in_vain) window->share = descent->share_before;
        end_descent(window, sample->now_us);
    }
}

/* If answers stay slow for a second at the smallest share, the node itself has become slower. */
static void follow_base(struct admission_window *window, const struct admission_sample *sample) {
    if (window->share > sample->share_min ||
        window->throttled.mean_us < OUTDATED_FACTOR * window->throttled.base_us)
        window->confirmed_us = sample->now_us;
    if (window->throttled.mean_us < window->throttled.base_us ||
        sample->now_us >= window->confirmed_us + FORGET_US)
        window->throttled.base_us = window->throttled.mean_us;
}

static void resize_share(struct admission_window *window, const struct admission_sample *sample) {
    ASSERT(window->descent.phase == DESCENT_OVER); /* invariant 1 */
    follow_base(window, sample);
    uint64_t mean_us = window->throttled.mean_us, base_us = window->throttled.base_us;
    bool is_signalled = sample->signal_age_us < RANGE_SIGNAL_FRESH_US;
    bool is_queued = mean_us > base_us + base_us / 4 + JITTER_US;
    /* The disk may have become slow, or others' load may have passed for distance. */
    bool doubts_base =
        mean_us > LONG_US && (is_queued || sample->now_us >= window->descent.repeat_us);
    if (is_signalled && doubts_base)
        descend(window, sample);
    else if (is_signalled && is_queued)
        window->share -= window->share / 4;
    else if (window->share_was_full && base_us > LONG_US && mean_us < base_us + base_us / 8)
        window->share *= 2; /* periods are long, so small steps would take seconds */
    else if (window->share_was_full && (!is_queued || sample->signal_age_us >= ADMISSION_CALM_US))
        window->share += window->share / 8 + 1;
}

void admission_window_throttle(struct admission_window *window, uint64_t open_work,
                               uint64_t latency_us, const struct admission_sample *sample) {
    if (window->throttled_us == 0 || sample->now_us >= window->throttled_us + FORGET_US) {
        window->share = open_work;
        window->throttled.mean_us = latency_us;
        window->descent.phase = DESCENT_OVER;
        descend(window, sample);
        begin_period(&window->throttled, sample->now_us);
    }
    window->throttled_us = sample->now_us;
}

/* Only a request that was opened in this period shows the effect of its share. */
void admission_window_note_throttled(struct admission_window *window,
                                     const struct admission_sample *sample) {
    bool is_steady = window->descent.phase == DESCENT_OVER;
    if (sample->opened_us < window->throttled.since_us) return;
    uint64_t latency_us = sample->now_us - sample->opened_us;
    if (!add_sample(&window->throttled, latency_us, is_steady ? 2 : 1, sample->now_us)) return;
    if (is_steady)
        resize_share(window, sample);
    else
        go_on_descending(window, sample);
    window->share = max_u64(window->share, sample->share_min);
    window->share_was_full = false;
}
