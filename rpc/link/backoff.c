#include "rpc/link/backoff.h"

#include "base/numbers.h"
#include "base/prng.h"

#define PAUSE_US_MIN 20000U
#define PAUSE_US_MAX 500000U
#define URGENT_PAUSE_US_MAX 50000U
#define URGENT_ATTEMPT_US_MIN 50000U

void rpc_backoff_pause(struct rpc_backoff *backoff, uint64_t now_us, uint32_t retry_after_us) {
    const uint64_t most_us = backoff->is_urgent ? URGENT_PAUSE_US_MAX : PAUSE_US_MAX;
    backoff->pause_us = min_u64(max_u64(2 * backoff->pause_us, PAUSE_US_MIN), most_us);
    const uint64_t jitter_us = prng_seed_from_system() % (backoff->pause_us / 2 + 1);
    backoff->until_us = now_us + max_u64(backoff->pause_us - jitter_us, retry_after_us);
}

bool rpc_backoff_has_time(const struct rpc_backoff *backoff, uint64_t now_us) {
    const uint64_t needed_us = backoff->is_urgent ? URGENT_ATTEMPT_US_MIN : 0;
    return max_u64(now_us, backoff->until_us) + needed_us < backoff->deadline_us;
}
