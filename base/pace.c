#include "base/pace.h"

#include "base/assert.h"
#include "base/numbers.h"

#define SERVED_PER_REFUSAL 8u

static uint64_t rate_of(uint64_t work, uint64_t us) {
    return (uint64_t)((double)work * 1e6 / (double)us);
}

static void begin_sample(struct pace *pace, uint64_t now_us) {
    pace->since_us = now_us;
    pace->queued_then = pace->queued;
    pace->done = pace->done_requests = 0;
}

static void begin_queue(struct pace *pace, uint64_t now_us) {
    bool is_trusted = pace->doubts == 0 && now_us <= pace->busy_us + PACE_TRUST_US;
    if (pace->rate_per_s > 0 && !is_trusted) pace->doubts = PACE_WHILES_TO_TRUST;
    begin_sample(pace, now_us);
}

void pace_enter(struct pace *pace, uint64_t work, uint64_t now_us) {
    if (pace->queued == 0) begin_queue(pace, now_us);
    pace->queued += work;
}

void pace_withdraw(struct pace *pace, uint64_t work) {
    ASSERT_CMP(pace->queued, >=, work);
    pace->queued -= work;
}

void pace_clear(struct pace *pace) {
    pace->queued = 0;
}

void pace_forget_rate(struct pace *pace, uint64_t now_us) {
    pace->rate_per_s = pace->best_per_s = 0;
    begin_sample(pace, now_us);
}

static void note_busy_while(struct pace *pace, uint64_t now_us) {
    if (pace->rate_per_s == 0) pace->doubts = PACE_WHILES_TO_TRUST;
    if (pace->done_requests >= PACE_REQUESTS_TO_TRUST) pace->doubts = 0;
    if (pace->doubts > 0) pace->doubts--;
    pace->busy_us = now_us;
}

static uint64_t best_rate(const struct pace *pace) {
    return max_u64(pace->best_per_s, pace->rate_per_s);
}

static void age_best_rate(struct pace *pace, uint64_t busy_us) {
    uint64_t lead = best_rate(pace) - pace->rate_per_s;
    pace->best_per_s = pace->rate_per_s + lead * PACE_BEST_US / (PACE_BEST_US + busy_us);
}

/* Halfway to what was measured: one slow write must not shut the door, and a server that has become
 * slow must be known as such within a few whiles. */
static void end_sample(struct pace *pace, uint64_t now_us) {
    uint64_t rate = rate_of(pace->done, now_us - pace->since_us);
    bool kept_busy = pace->queued_then >= pace->done;
    if (kept_busy) note_busy_while(pace, now_us);
    if (rate == 0) rate = 1;
    pace->best_per_s = best_rate(pace);
    if (rate > pace->rate_per_s && pace->rate_per_s > 0)
        pace->rate_per_s += (rate - pace->rate_per_s + 1) / 2;
    else if (kept_busy && pace->rate_per_s > 0)
        pace->rate_per_s -= (pace->rate_per_s - rate) / 2;
    else if (kept_busy)
        pace->rate_per_s = rate;
    if (kept_busy) age_best_rate(pace, now_us - pace->since_us);
    begin_sample(pace, now_us);
}

/* All that was served has also come within this while, so the server does at least so much in a
 * while. Without that, a rate from a stall would stay for as long as the little that it admits is
 * done quickly. A worker's time stands still while it applies a batch, so only the last request is
 * certain; for the others the rate doubles at most, as in TCP's slow start. */
static void end_short_sample(struct pace *pace, uint64_t last_work) {
    uint64_t rate = rate_of(pace->done, PACE_SAMPLE_US);
    if (rate > 2 * pace->rate_per_s) rate = 2 * pace->rate_per_s;
    if (rate < rate_of(last_work, PACE_SAMPLE_US)) rate = rate_of(last_work, PACE_SAMPLE_US);
    if (pace->rate_per_s > 0 && rate > pace->rate_per_s) pace->rate_per_s = rate;
}

void pace_serve(struct pace *pace, uint64_t work, uint64_t now_us) {
    pace_withdraw(pace, work);
    pace->done += work;
    pace->done_requests++;
    pace->served++;
    if (now_us >= pace->since_us + PACE_SAMPLE_US)
        end_sample(pace, now_us);
    else if (pace->queued == 0 && pace->queued_then == 0)
        end_short_sample(pace, work);
}

void pace_allow_for_bursts(struct pace *pace, uint64_t round_us) {
    if (round_us <= PACE_SAMPLE_US || pace->rate_per_s == 0) return;
    uint64_t rate = rate_of(pace->done, round_us);
    if (rate > pace->rate_per_s) pace->rate_per_s = rate;
}

uint64_t pace_wait_us(const struct pace *pace, uint64_t now_us) {
    if (pace->queued == 0) return 0;
    uint64_t wait_us = 0;
    if (pace->rate_per_s > 0 && pace->doubts == 0)
        wait_us = (uint64_t)((double)pace->queued * 1e6 / (double)best_rate(pace));
    uint64_t stands_us = now_us > pace->since_us ? now_us - pace->since_us : 0;
    if (stands_us >= PACE_STALL_US && stands_us / 2 > wait_us) wait_us = stands_us / 2;
    return wait_us;
}

uint64_t pace_work_in(const struct pace *pace, uint64_t us) {
    if (pace->rate_per_s == 0) return UINT64_MAX;
    return (uint64_t)((double)pace->rate_per_s * (double)us / 1e6);
}

/* A refusal costs half as much as a small write. So those who come back are to be few against those
 * who are served: the time grows as they exceed their share. */
static void adapt_retry(struct pace *pace, uint64_t now_us) {
    uint64_t retry_us = pace->retry_us < PACE_RETRY_US_MIN ? PACE_RETRY_US_MIN : pace->retry_us;
    uint64_t factor =
        (uint64_t)pace->refused * SERVED_PER_REFUSAL / (pace->served + SERVED_PER_REFUSAL);
    if (factor > PACE_RETRY_FACTOR_MAX) factor = PACE_RETRY_FACTOR_MAX;
    if (factor > 1)
        retry_us *= factor;
    else if (pace->refused < pace->served / (2 * SERVED_PER_REFUSAL))
        retry_us -= retry_us / 4;
    if (retry_us > PACE_RETRY_US_MAX) retry_us = PACE_RETRY_US_MAX;
    pace->retry_us = retry_us < PACE_RETRY_US_MIN ? PACE_RETRY_US_MIN : (uint32_t)retry_us;
    pace->retry_since_us = now_us;
    pace->refused = pace->served = 0;
}

uint32_t pace_refuse(struct pace *pace, uint64_t now_us, struct prng *prng) {
    uint64_t since_us = now_us - pace->retry_since_us;
    /* Not refused for long: what was told then is not true any more. */
    if (since_us >= PACE_RETRY_US_MAX) {
        pace->retry_us = PACE_RETRY_US_MIN;
        pace->retry_since_us = now_us;
        pace->refused = pace->served = 0;
    } else if (since_us >= PACE_STALL_US) {
        adapt_retry(pace, now_us);
    }
    pace->refused++;
    if (pace->retry_us < PACE_RETRY_US_MIN) pace->retry_us = PACE_RETRY_US_MIN;
    return (uint32_t)prng_between(prng, pace->retry_us / 2 + 1,
                                  pace->retry_us + pace->retry_us / 2);
}
