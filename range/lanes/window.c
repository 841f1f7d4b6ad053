#include "range/lanes/window.h"

#include "base/numbers.h"
#include "range/lanes/limits.h"

void range_window_init(struct range_window *window, uint32_t unit_bytes) {
    *window = (struct range_window){.bytes_min = (uint64_t)unit_bytes * RANGE_WINDOW_UNITS_MIN,
                                    .bytes_max = (uint64_t)unit_bytes * RANGE_WINDOW_UNITS_MAX};
    range_window_reset(window);
}

void range_window_reset(struct range_window *window) {
    window->bytes = window->bytes_min;
    window->received = window->marked = window->sent;
    window->base_trip_us = window->period_trip_us = UINT64_MAX;
}

static bool is_used(const struct range_window *window) {
    return window->sent - window->received >= window->bytes / 2;
}

uint64_t range_window_room(struct range_window *window, uint64_t now_us) {
    if (is_used(window)) window->used_us = now_us;
    while (window->bytes > window->bytes_min && now_us >= window->used_us + RANGE_WINDOW_IDLE_US) {
        window->bytes = max_u64(window->bytes / 2, window->bytes_min);
        window->used_us += RANGE_WINDOW_IDLE_US;
    }
    uint64_t on_the_way = window->sent - window->received;
    return on_the_way < window->bytes ? window->bytes - on_the_way : 0;
}

static bool make_mark(struct range_window *window, uint64_t now_us) {
    window->marked = window->sent;
    window->marked_us = now_us;
    return true;
}

bool range_window_send(struct range_window *window, size_t bytes, uint64_t now_us) {
    window->sent += bytes;
    return window->sent - window->marked >= window->bytes / 4 && make_mark(window, now_us);
}

bool range_window_remark(struct range_window *window, uint64_t now_us) {
    bool awaited =
        window->marked > window->received && now_us < window->marked_us + RANGE_WINDOW_REMARK_US;
    return !awaited && make_mark(window, now_us);
}

/* A delay that the least window does not end is no queue of ours: the path has become longer, or
 * the peer is busy. It becomes the base, so that it does not cost throughput. */
static void end_period(struct range_window *window) {
    uint64_t good_us = window->base_trip_us + RANGE_WINDOW_DELAY_US;
    uint64_t trip_us = window->period_trip_us;
    window->period_trip_us = UINT64_MAX;
    if (trip_us <= good_us) return;
    if (window->bytes == window->bytes_min && window->sent - window->received <= 2 * window->bytes)
        window->base_trip_us = trip_us;
    window->bytes = max_u64(window->bytes * good_us / trip_us, window->bytes_min);
}

void range_window_receipt(struct range_window *window, struct range_mark mark, uint64_t now_us) {
    if (mark.position <= window->received || mark.position > window->marked ||
        mark.sent_us > now_us)
        return;
    uint64_t trip_us = now_us - mark.sent_us;
    window->base_trip_us = min_u64(window->base_trip_us, trip_us);
    if (is_used(window) && trip_us <= window->base_trip_us + RANGE_WINDOW_DELAY_US) {
        uint64_t growth = (mark.position - window->received) / 2;
        window->bytes = min_u64(window->bytes + growth, window->bytes_max);
        window->used_us = now_us;
    }
    window->received = mark.position;
    if (window->period_trip_us == UINT64_MAX) window->period_us = now_us;
    window->period_trip_us = min_u64(window->period_trip_us, trip_us);
    if (now_us >= window->period_us + RANGE_WINDOW_PERIOD_US) end_period(window);
}
