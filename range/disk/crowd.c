#include "range/disk/crowd.h"

#include "base/numbers.h"

/* Each report takes this part of their weight from the earlier ones. */
#define FADE_DIVISOR 4U

void range_crowd_report(struct range_crowd *crowd, struct range_crowd_time time) {
    struct range_crowd_time *recent = &crowd->recent;
    recent->reading_us += time.reading_us - recent->reading_us / FADE_DIVISOR;
    /* A thread is also runnable between its reads. */
    recent->runnable_us +=
        min_u64(time.runnable_us, time.reading_us) - recent->runnable_us / FADE_DIVISOR;
}

uint32_t range_crowd_threads_max(const struct range_crowd *crowd) {
    const struct range_crowd_time *recent = &crowd->recent;
    if (crowd->processors == 0 || recent->runnable_us == 0) return UINT32_MAX;
    uint64_t runnable_max = (uint64_t)crowd->processors * RANGE_CROWD_PER_PROCESSOR;
    return (uint32_t)min_u64(runnable_max * recent->reading_us / recent->runnable_us, UINT32_MAX);
}
