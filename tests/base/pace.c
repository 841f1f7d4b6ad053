/* A server that measures its own rate. */
#include <criterion/criterion.h>

#include "base/pace.h"

#define SECOND 1000000u

/* `work` enters and is served at a steady rate, with `ahead` always waiting. */
static uint64_t serve_steadily(struct pace *pace, uint64_t now_us, uint64_t rate_per_s,
                               uint32_t ahead, uint64_t us) {
    for (uint32_t i = 0; i < ahead; i++)
        pace_enter(pace, 100, now_us);
    uint64_t step_us = 100 * UINT64_C(1000000) / rate_per_s, end_us = now_us + us;
    for (now_us += step_us; now_us < end_us; now_us += step_us) {
        pace_serve(pace, 100, now_us);
        pace_enter(pace, 100, now_us);
    }
    return now_us;
}

/* Protects the estimate of a wait: a busy server's rate is what it did. */
Test(base_pace, a_busy_server_knows_its_rate) {
    struct pace pace = {0};
    uint64_t now_us = serve_steadily(&pace, SECOND, 100000, 1000, 2 * SECOND);
    cr_assert(pace.rate_per_s > 95000 && pace.rate_per_s < 105000, "%lu", pace.rate_per_s);
    uint64_t wait_us = pace_wait_us(&pace, now_us);
    cr_assert(wait_us > 950000 && wait_us < 1050000, "%lu", wait_us);
    cr_assert(pace_work_in(&pace, SECOND / 10) > 9500);
}

/* Protects bursts on an idle server: having had little to do is not being slow. */
Test(base_pace, an_idle_server_is_not_slow) {
    struct pace pace = {0};
    uint64_t now_us = SECOND;
    for (int i = 0; i < 1000; i++, now_us += 1000) { /* one at a time, each done at once */
        pace_enter(&pace, 100, now_us);
        pace_serve(&pace, 100, now_us + 100);
    }
    for (int i = 0; i < 5000; i++)
        pace_enter(&pace, 100, now_us);
    cr_assert_eq(pace.rate_per_s, 0);
    cr_assert_eq(pace_wait_us(&pace, now_us), 0);
}

/* Protects a new server that serves in batches: the first of a batch ends a while alone. */
Test(base_pace, one_slow_while_refuses_nobody) {
    struct pace pace = {0};
    for (int i = 0; i < 48; i++)
        pace_enter(&pace, 100, SECOND);
    uint64_t now_us = SECOND;
    for (int i = 0; i < 3; i++) {
        pace_serve(&pace, 100, now_us += 150000);
        cr_assert_eq(pace_wait_us(&pace, now_us), 0);
    }
    pace_serve(&pace, 100, now_us += 150000); /* It is slow indeed. */
    cr_assert_geq(pace_wait_us(&pace, now_us), 44 * UINT64_C(150000));
}

/* Protects a burst of transactions from being taken whole, and failing late. */
Test(base_pace, one_busy_while_of_many_requests_is_enough) {
    struct pace pace = {0};
    uint64_t now_us = serve_steadily(&pace, SECOND, 100000, 1000, PACE_SAMPLE_US * 5 / 2);
    cr_assert_eq(pace_wait_us(&pace, now_us), SECOND);
}

/* Each of `count` requests that came together takes a second. Returns when all are done. */
static uint64_t stall(struct pace *pace, uint64_t now_us, uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        pace_enter(pace, 100, now_us);
    for (uint32_t i = 0; i < count; i++)
        pace_serve(pace, 100, now_us += SECOND);
    return now_us;
}

/* Protects bursts on a quiet server: its stalls do not add up to a rate. */
Test(base_pace, separate_hiccups_prove_nothing) {
    struct pace pace = {0};
    uint64_t now_us = SECOND;
    for (int i = 0; i < 10; i++)
        now_us = stall(&pace, now_us + SECOND, 3);
    pace_enter(&pace, 100000, now_us);
    cr_assert_eq(pace_wait_us(&pace, now_us), 0);
}

/* Protects the same after a real slowdown: a light load can never show that it is over. */
Test(base_pace, a_rate_is_doubted_when_it_is_old) {
    struct pace pace = {0};
    uint64_t ended_us = stall(&pace, SECOND, 10), now_us = ended_us;
    for (; now_us <= ended_us + PACE_TRUST_US; now_us += SECOND) {
        pace_enter(&pace, 100, now_us);
        cr_assert_gt(pace_wait_us(&pace, now_us), 0);
        pace_serve(&pace, 100, now_us + 1000);
    }
    pace_enter(&pace, 100000, now_us);
    cr_assert_eq(pace_wait_us(&pace, now_us), 0);
    pace_withdraw(&pace, 100000);
    now_us = serve_steadily(&pace, now_us, 100000, 1000, UINT64_C(5) * PACE_SAMPLE_US);
    cr_assert_gt(pace_wait_us(&pace, now_us), SECOND / 2, "a standing queue confirms it again");
}

/* Protects the recovery from a stall, after which requests are admitted one at a time. */
Test(base_pace, one_quick_request_lifts_a_rate_from_a_stall) {
    struct pace pace = {0};
    (void)stall(&pace, SECOND, 5);
    pace_enter(&pace, 100, 7 * SECOND);
    cr_assert_eq(pace_wait_us(&pace, 7 * SECOND), SECOND);
    pace_serve(&pace, 100, 7 * SECOND + 1000);
    pace_enter(&pace, 100, 8 * SECOND);
    cr_assert_eq(pace_wait_us(&pace, 8 * SECOND), PACE_SAMPLE_US);
}

/* How many of a burst are admitted, if each may wait half a second. They are done in 5 ms. */
static uint32_t serve_burst(struct pace *pace, uint64_t now_us, uint32_t count) {
    uint32_t admitted = 0;
    for (; admitted < count && pace_wait_us(pace, now_us) <= SECOND / 2; admitted++)
        pace_enter(pace, 100, now_us);
    for (uint32_t i = 0; i < admitted; i++)
        pace_serve(pace, 100, now_us + 5000);
    return admitted;
}

/* Protects the same for clients that come in bursts: what is admitted never fills a sample. */
Test(base_pace, quick_bursts_lift_a_rate_from_a_stall) {
    struct pace pace = {.rate_per_s = 25};
    uint32_t admitted = 0;
    for (uint64_t burst = 1; burst <= 10; burst++) {
        uint32_t before = admitted;
        admitted = serve_burst(&pace, burst * SECOND / 2, 1000);
        if (before > 1) cr_assert_leq(admitted, 2 * before, "one quick batch proves little");
    }
    cr_assert_eq(admitted, 1000);
}

/* The last of a batch leaves at the same moment as the first, but has waited as long. */
Test(base_pace, the_end_of_a_slow_batch_is_not_taken_for_a_quick_request) {
    struct pace pace = {0};
    for (int i = 0; i < 3; i++)
        pace_enter(&pace, 100, SECOND);
    pace_serve(&pace, 100, 2 * SECOND);
    pace_serve(&pace, 100, 6 * SECOND);
    pace_serve(&pace, 100, 6 * SECOND);
    cr_assert_leq(pace_work_in(&pace, 5 * SECOND), 300);
}

/* A known rate does not fall while the server is idle. */
Test(base_pace, a_rate_does_not_fall_for_want_of_work) {
    struct pace pace = {0};
    uint64_t now_us = serve_steadily(&pace, SECOND, 100000, 1000, SECOND);
    uint64_t rate = pace.rate_per_s;
    while (pace.queued > 0)
        pace_serve(&pace, 100, now_us += 1000);
    for (int i = 0; i < 1000; i++, now_us += 10000) {
        pace_enter(&pace, 100, now_us);
        pace_enter(&pace, 100, now_us);
        pace_serve(&pace, 100, now_us + 5000);
        pace_serve(&pace, 100, now_us + 6000);
    }
    cr_assert(pace.rate_per_s >= rate * 9 / 10, "%lu of %lu", pace.rate_per_s, rate);
}

/* Protects against a disk that becomes slow, or quick: the estimate follows within a second. */
Test(base_pace, follows_a_server_that_changes) {
    struct pace pace = {0};
    uint64_t now_us = serve_steadily(&pace, SECOND, 100000, 1000, SECOND);
    now_us = serve_steadily(&pace, now_us, 10000, 0, SECOND);
    cr_assert(pace.rate_per_s < 12000, "%lu", pace.rate_per_s);
    (void)serve_steadily(&pace, now_us, 100000, 0, SECOND);
    cr_assert(pace.rate_per_s > 90000, "%lu", pace.rate_per_s);
}

/* Protects those who come in a trough: only a slowdown that lasts predicts a longer wait. */
Test(base_pace, a_short_trough_hardly_lengthens_the_wait) {
    struct pace pace = {0};
    uint64_t now_us = serve_steadily(&pace, SECOND, 100000, 1000, SECOND);
    now_us = serve_steadily(&pace, now_us, 10000, 0, SECOND / 4);
    cr_assert_lt(pace_wait_us(&pace, now_us), SECOND * 5 / 4);
    now_us = serve_steadily(&pace, now_us, 10000, 0, UINT64_C(5) * PACE_BEST_US);
    cr_assert_gt(pace_wait_us(&pace, now_us), 9 * SECOND);
}

/* Protects those who come while nothing moves at all, whatever the rate was. */
Test(base_pace, a_server_that_stands_is_told_by_how_long) {
    struct pace pace = {0};
    pace_enter(&pace, 100, SECOND);
    cr_assert_eq(pace_wait_us(&pace, SECOND + PACE_STALL_US / 2), 0);
    cr_assert_eq(pace_wait_us(&pace, SECOND + 3 * PACE_STALL_US), 3 * PACE_STALL_US / 2);
    pace_withdraw(&pace, 100);
    cr_assert_eq(pace_wait_us(&pace, 2 * SECOND), 0);
}

/* Protects the server from those whom it refuses: they come back much slower than it serves. */
/* Returns the middle of the times that are told. */
static uint32_t refuse(struct pace *pace, uint64_t now_us) {
    struct prng prng;
    prng_init(&prng, now_us);
    uint32_t told_us = pace_refuse(pace, now_us, &prng);
    cr_assert(told_us > pace->retry_us / 2 && told_us <= pace->retry_us + pace->retry_us / 2);
    return pace->retry_us;
}

Test(base_pace, who_is_refused_comes_back_later_the_more_there_are) {
    struct pace pace = {0};
    uint64_t now_us = SECOND;
    cr_assert_eq(refuse(&pace, now_us), PACE_RETRY_US_MIN);
    for (int i = 0; i < 10000; i++) {
        pace_enter(&pace, 1, now_us);
        pace_serve(&pace, 1, now_us);
        for (int refused = 0; refused < 20; refused++)
            (void)refuse(&pace, now_us);
        now_us += 200;
    }
    cr_assert_eq(refuse(&pace, now_us), PACE_RETRY_US_MAX);
    for (int i = 0; i < 10000; i++, now_us += 1000) { /* half as many as are served */
        pace_enter(&pace, 1, now_us);
        pace_serve(&pace, 1, now_us);
        if (i % 2 == 0) cr_assert_eq(refuse(&pace, now_us), PACE_RETRY_US_MAX);
    }
    for (int i = 0; i < 10000; i++, now_us += 1000) { /* few are left */
        pace_enter(&pace, 1, now_us);
        pace_serve(&pace, 1, now_us);
        if (i % 40 == 0) (void)refuse(&pace, now_us);
    }
    cr_assert_lt(refuse(&pace, now_us), PACE_RETRY_US_MAX / 100);
    cr_assert_eq(refuse(&pace, now_us + 60 * SECOND), PACE_RETRY_US_MIN);
}

/* Protects writes on a slow disk: a burst counts whole, and not only its first request. */
Test(base_pace, a_burst_is_not_taken_for_one_request) {
    struct pace pace = {.rate_per_s =
                            100}; /* as the first request of an earlier burst has left it */
    for (int i = 0; i < 50; i++)
        pace_enter(&pace, 100, SECOND);
    for (int i = 0; i < 50; i++) {
        pace_serve(&pace, 100, 2 * SECOND);
        pace_allow_for_bursts(&pace, SECOND);
    }
    cr_assert_geq(pace_work_in(&pace, SECOND), 4900);
    cr_assert_leq(pace_work_in(&pace, SECOND), 5000);
}
