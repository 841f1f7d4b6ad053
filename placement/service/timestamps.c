#include "base/numbers.h"
#include "placement/metrics.h"
#include "placement/service/service.h"

/* For so long after a request has waited for the clock, the oracle counts as throttled. */
#define THROTTLED_US 10000000U

static uint64_t next_ms(const struct placement_driver *driver) {
    return driver->timestamps.next >> PLACEMENT_TIMESTAMP_COUNTER_BITS;
}

/* Also keeps the account of the time spent waiting. */
static bool waits_for_clock(struct placement_driver *driver) {
    struct placement_throttle *throttle = &driver->throttle;
    const bool waits = driver->now_us < placement_pace_next_us(&throttle->pace);
    if (throttle->since_us)
        metric_add(&metric_placement_timestamp_throttled_us_total,
                   (int64_t)(driver->now_us - throttle->since_us));
    throttle->since_us = waits ? driver->now_us : 0;
    if (waits) throttle->last_us = driver->now_us;
    return waits;
}

static bool take(struct placement_driver *driver, uint32_t count, uint64_t *ret_first) {
    if (waits_for_clock(driver) || !placement_driver_may_answer(driver) ||
        placement_driver_awaits_recall(driver))
        return false;
    struct placement_pace_answer answer = {.wall_ms = placement_driver_wall_ms(driver),
                                           .before_ms = next_ms(driver)};
    if (!placement_timestamps_take(&driver->timestamps, answer.wall_ms, count, ret_first))
        return false;
    answer.after_ms = next_ms(driver);
    placement_pace_charge(&driver->throttle.pace, driver->now_us, answer);
    metric_add(&metric_placement_timestamps_total, count);
    metric_add(&metric_placement_timestamp_requests_total, 1);
    return true;
}

void placement_driver_timestamps(struct placement_driver *driver, uint32_t count, uint64_t now_us,
                                 placement_timestamps_fn *done, void *ctx) {
    uint64_t first;
    placement_driver_set_now(driver, now_us);
    if (!count || count > PLACEMENT_TIMESTAMPS_MAX) {
        done(ctx, STATUS_INVALID, 0, 0);
        return;
    }
    /* Nobody overtakes those who wait. */
    if (!driver->queue_count && take(driver, count, &first)) {
        done(ctx, STATUS_OK, first, count);
        return;
    }
    if (raft_role(driver->raft) != RAFT_LEADER) {
        done(ctx, STATUS_NOT_LEADER, 0, 0);
        return;
    }
    if (driver->queue_count == PLACEMENT_TIMESTAMP_QUEUE_MAX) {
        done(ctx, STATUS_BUSY, 0, 0);
        return;
    }
    uint32_t slot = (driver->queue_head + driver->queue_count) % PLACEMENT_TIMESTAMP_QUEUE_MAX;
    driver->queue[slot] = (struct placement_timestamp_wait){count, done, ctx};
    driver->queue_count++;
    driver->queued_timestamps += count;
    driver->wakened = true;
    metric_add(&metric_placement_timestamp_waits_total, 1);
}

static struct placement_timestamp_wait pop(struct placement_driver *driver) {
    struct placement_timestamp_wait wait = driver->queue[driver->queue_head];
    driver->queue_head = (driver->queue_head + 1) % PLACEMENT_TIMESTAMP_QUEUE_MAX;
    driver->queue_count--;
    driver->queued_timestamps -= wait.count;
    return wait;
}

void placement_driver_serve_timestamps(struct placement_driver *driver) {
    uint64_t first;
    while (driver->queue_count && take(driver, driver->queue[driver->queue_head].count, &first)) {
        struct placement_timestamp_wait wait = pop(driver);
        wait.done(wait.ctx, STATUS_OK, first, wait.count);
    }
}

uint64_t placement_driver_timestamps_next_us(const struct placement_driver *driver) {
    const struct placement_throttle *throttle = &driver->throttle;
    return driver->queue_count && throttle->since_us ? placement_pace_next_us(&throttle->pace)
                                                     : UINT64_MAX;
}

bool placement_driver_is_throttled(const struct placement_driver *driver) {
    const uint64_t last_us = driver->throttle.last_us;
    return last_us && driver->now_us - last_us < THROTTLED_US;
}

uint64_t placement_driver_timestamp_lead_ms(const struct placement_driver *driver) {
    if (!driver->serving_term) return 0;
    return next_ms(driver) - min_u64(next_ms(driver), clock_wall_ms(driver->clock));
}

/* Needs no lease: a bound that an unseated leader asks for is not committed, or only grows. */
void placement_driver_extend_bound(struct placement_driver *driver) {
    if (raft_role(driver->raft) != RAFT_LEADER) return;
    uint64_t bound = placement_timestamps_wanted(
        &driver->timestamps, placement_driver_wall_ms(driver), driver->queued_timestamps);
    if (!bound) return;
    struct placement_command command = {.kind = PLACEMENT_EXTEND, .timestamp_bound = bound};
    /* Dropped: the next turn tries again. */
    if (placement_driver_propose(driver, &command, NULL) == STATUS_OK)
        driver->timestamps.asked = bound;
}

void placement_driver_fail_timestamps(struct placement_driver *driver, enum status status) {
    while (driver->queue_count) {
        struct placement_timestamp_wait wait = pop(driver);
        wait.done(wait.ctx, status, 0, 0);
    }
}
