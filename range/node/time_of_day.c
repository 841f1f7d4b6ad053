/* The time of day, as an interval that has the true time while one of two clocks is right: this
 * node's, or that of placement's leader. Timestamps cannot serve, because they jump ahead at an
 * election of placement, and then stand still.
 *
 * The interval moves with the steady clock, and widens by as much as that may drift. Each answer of
 * placement cuts it to what lies between the two clocks. So it is narrow while they agree, and
 * stays so for a while after one of them has gone wrong.
 *
 * It never widens beyond DOUBT_US around placement's clock. That one takes days to get so far
 * ahead, unless most others do (placement/oracle/wall_clock.h). So a node that starts with a wild
 * clock delays no key by more than twice as much. */
#include "range/node/internal.h"

#include "base/numbers.h"

#define US_PER_MS 1000
#define PPM 1000000U
#define DOUBT_US INT64_C(3600000000)
#define WALL_MS_MAX (UINT64_C(1) << 45) /* a clock beyond is broken, and must not overflow sums */

static int64_t offset_us(uint64_t wall_ms, uint64_t now_us) {
    return (int64_t)min_u64(wall_ms, WALL_MS_MAX) * US_PER_MS - (int64_t)now_us;
}

static int64_t clamp(int64_t value, int64_t least, int64_t most) {
    if (value < least) return least;
    return value > most ? most : value;
}

void range_store_hear_time(struct range_store *store, uint64_t wall_ms, uint64_t age_us) {
    struct range_time_of_day *time = store->time_of_day;
    if (wall_ms == 0) return;
    const uint64_t now_us = clock_monotonic_us(store->clock);
    const int64_t own_us = offset_us(clock_wall_ms(store->clock), now_us);
    const int64_t told_us = offset_us(wall_ms, now_us);
    const int64_t latest_us = told_us + (int64_t)age_us;
    const int64_t floor_us = own_us < told_us ? own_us : told_us;
    const int64_t ceiling_us = own_us > latest_us ? own_us : latest_us;
    const int64_t drift_us =
        (int64_t)((now_us - time->heard_us) * store->config.lease_drift_ppm / PPM);
    int64_t least_us = told_us - DOUBT_US;
    int64_t most_us = latest_us + DOUBT_US;
    if (atomic_load(&time->is_known)) {
        least_us = clamp(least_us, time->least_us - drift_us, time->least_us);
        most_us = clamp(most_us, time->most_us, time->most_us + drift_us);
    }
    atomic_store(&time->least_us, clamp(least_us, floor_us, ceiling_us));
    atomic_store(&time->most_us, clamp(most_us, floor_us, ceiling_us));
    time->heard_us = now_us;
    atomic_store(&time->is_known, true);
}

static uint64_t time_ms(int64_t offset, uint64_t at_us) {
    const int64_t us = (int64_t)at_us + offset;
    return us > 0 ? (uint64_t)us / US_PER_MS : 0;
}

uint64_t range_time_least_ms(const struct range_store *store, uint64_t at_us) {
    const struct range_time_of_day *time = store->time_of_day;
    return atomic_load(&time->is_known) ? time_ms(atomic_load(&time->least_us), at_us) : 0;
}

struct txn_clock range_time_of_entry(const struct range_worker *worker, uint64_t ts,
                                     uint64_t asked_us) {
    const struct range_time_of_day *time = worker->store->time_of_day;
    const int64_t slack_ms = TXN_CLOCK_SLACK_MS;
    if (!atomic_load(&time->is_known) || !range_store_has(worker->store, FEATURE_DEADLINES))
        return (struct txn_clock){0};
    const int64_t ts_ms = (int64_t)(ts >> MVCC_TS_COUNTER_BITS);
    const int64_t waited_ms = (int64_t)((worker->now_us - asked_us) / US_PER_MS);
    struct txn_clock clock = {
        .least_ms = (int64_t)time_ms(atomic_load(&time->least_us), worker->now_us) - ts_ms,
        .most_ms = (int64_t)time_ms(atomic_load(&time->most_us), worker->now_us) - ts_ms};
    if (clock.least_ms >= -slack_ms && clock.least_ms <= slack_ms) clock.least_ms = 0;
    if (clock.most_ms >= -slack_ms && clock.most_ms <= slack_ms + waited_ms) clock.most_ms = 0;
    return clock;
}
