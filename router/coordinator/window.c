#include "router/coordinator/window.h"

#include "base/numbers.h"
#include "range/limits.h"

/* A period lasts two latencies, so that it shows the effect of the last change, and at least this.
 */
#define PERIOD_US_MIN 10000U
/* A window that has heard nothing for so long knows nothing of its node's load. */
#define FORGET_US 1000000U

static void begin_period(struct router_window *window, uint64_t now_us) {
    window->since_us = now_us;
    window->total_us = window->answers = 0;
    window->least_us = UINT64_MAX;
    window->peak = window->taken;
}

void router_window_init(struct router_window *window, uint32_t size_min, uint64_t now_us) {
    *window = (struct router_window){.size = size_min, .size_min = size_min, .idle_us = UINT64_MAX};
    list_init(&window->permits);
    begin_period(window, now_us);
}

/* ---- permits ---- */

void router_window_take(struct router_window *window, struct router_permit *permit,
                        uint64_t now_us) {
    ASSERT(!permit->window);
    if (window->taken == 0 && now_us > window->since_us + FORGET_US) {
        window->size = window->size_min;
        window->latency_us = 0;
        begin_period(window, now_us);
    }
    permit->window = window;
    permit->taken_us = now_us;
    list_push_back(&window->permits, &permit->in_window);
    if (++window->taken > window->peak) window->peak = window->taken;
}

void router_window_give_back(struct router_permit *permit) {
    ASSERT_CMP(permit->window->taken, >, 0);
    permit->window->taken--;
    permit->window = NULL;
    list_remove(&permit->in_window);
}

uint64_t router_window_expire(struct router_window *window, uint64_t now_us) {
    LIST_FOR_EACH_SAFE (node, &window->permits) {
        struct router_permit *oldest = CONTAINER_OF(node, struct router_permit, in_window);
        uint64_t end_us = oldest->taken_us + ROUTER_PERMIT_LIFE_US;
        if (end_us > now_us) return end_us;
        router_window_give_back(oldest);
    }
    return UINT64_MAX;
}

/* ---- the size ---- */

/* The idle latency rises only while this router's own load is small. Otherwise the queue that the
 * window allows would pass for distance, and allow a longer one. */
static void follow_idle_latency(struct router_window *window) {
    bool is_light = window->peak < window->size_min && window->least_us != UINT64_MAX;
    if (is_light || window->least_us < window->idle_us) window->idle_us = window->least_us;
}

/* The latency of a queue is proportional to its length. A period halves or doubles it at most. */
static void resize(struct router_window *window) {
    uint64_t idle_us = window->idle_us == UINT64_MAX ? 0 : window->idle_us;
    uint64_t used = min_u64(window->peak, window->size);
    uint64_t size = used * (idle_us + ROUTER_PREWRITE_QUEUE_US) / max_u64(window->latency_us, 1);
    size = min_u64(max_u64(size, used / 2), 2 * used);
    if (window->peak < window->size) size = min_u64(size, window->size);
    window->size = (uint32_t)max_u64(size, window->size_min);
}

void router_window_note(struct router_window *window, uint64_t latency_us, bool met_lock,
                        uint64_t now_us) {
    if (met_lock)
        latency_us -= min_u64(latency_us, RANGE_LOCK_PATIENCE_US);
    else
        window->least_us = min_u64(window->least_us, latency_us);
    window->total_us += latency_us;
    uint64_t mean_us = window->total_us / ++window->answers;
    if (now_us < window->since_us + max_u64(2 * mean_us, PERIOD_US_MIN)) return;
    window->latency_us = mean_us;
    follow_idle_latency(window);
    resize(window);
    begin_period(window, now_us);
}
