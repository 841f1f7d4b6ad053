/* How busy the workers are. Placement splits a range that is kept whole only if its worker is
 * saturated while others are idle (placement/plan/schedulers/relieve.c). */
#include "range/stats/internal.h"

#include "base/numbers.h"

#define WINDOW_US 5000000U
#define PERCENT 100U
#define SATURATED_PERCENT 80U
#define IDLE_PERCENT 40U
#define JOINED_PERCENT 70U /* below saturation, or partners would join and part in turn */
/* A worker that never sleeps still waits for its syncs. But a split does not help one that mostly
 * waits, so syncs count only up to this part of the work. */
#define SYNC_DIVISOR 4U

void range_usage_look(struct range_worker *worker) {
    struct range_worker_usage *usage = &worker->rates->usage;
    const uint64_t elapsed_us = worker->now_us - usage->since_us;
    if (elapsed_us < WINDOW_US) return;
    const uint64_t worked_us = atomic_load(&worker->worked_total_us) - usage->worked_us;
    const uint64_t synced_us = atomic_load(&worker->sync_total_us) - usage->synced_us;
    const uint64_t busy_us = worked_us + min_u64(synced_us, worked_us / SYNC_DIVISOR);
    atomic_store(&usage->busy_percent, PERCENT * busy_us / elapsed_us);
    usage->since_us = worker->now_us;
    usage->worked_us += worked_us;
    usage->synced_us += synced_us;
}

bool range_usage_is_saturated(const struct range_worker *worker) {
    return atomic_load(&worker->rates->usage.busy_percent) >= SATURATED_PERCENT;
}

bool range_usage_needs_two(const struct range_worker *worker, const struct range_worker *other) {
    uint64_t percent = atomic_load(&worker->rates->usage.busy_percent);
    if (other != worker) percent += atomic_load(&other->rates->usage.busy_percent);
    return worker->store->worker_count > 2 &&
           percent >= (other == worker ? SATURATED_PERCENT : JOINED_PERCENT);
}

uint32_t range_store_idle_workers(const struct range_store *store) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < store->worker_count; i++)
        count += atomic_load(&store->workers[i]->rates->usage.busy_percent) < IDLE_PERCENT;
    return count;
}
