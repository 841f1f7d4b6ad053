/* What the other tests of rpc/ expect of their clock. */
#include "tests/rpc/harness/unpaused_clock.h"

#include <criterion/criterion.h>
#include <grpc/support/time.h>
#include <pthread.h>
#include <unistd.h>

#include "base/clock.h"

#define PAUSE_US 50000U

TestSuite(unpaused_clock, .timeout = 60);

static uint64_t now_us(void) {
    return clock_monotonic_us(clock_system());
}

/* A new version of the core might stop using its hook. */
Test(unpaused_clock, a_gap_counts_only_up_to_the_limit_also_for_the_core) {
    unpaused_clock_limit_gaps(1);
    uint64_t began_us = now_us();
    gpr_timespec core_began = gpr_now(GPR_CLOCK_MONOTONIC);
    cr_assert_eq(usleep(PAUSE_US), 0);
    gpr_timespec core_passed = gpr_time_sub(gpr_now(GPR_CLOCK_MONOTONIC), core_began);
    cr_assert_lt(gpr_timespec_to_micros(core_passed), PAUSE_US);
    cr_assert_lt(now_us() - began_us, PAUSE_US);
}

static void *sleep_a_while(void *ctx) {
    unpaused_clock_sleep(PAUSE_US);
    return NULL;
}

/* Otherwise a test would hang when it waits for the timer of another thread. */
Test(unpaused_clock, time_passes_while_the_main_thread_is_blocked) {
    pthread_t thread;
    uint64_t began_us = now_us();
    cr_assert_eq(pthread_create(&thread, NULL, sleep_a_while, NULL), 0);
    cr_assert_eq(pthread_join(thread, NULL), 0);
    cr_assert_geq(now_us() - began_us, PAUSE_US);
}
