/* A clock_system() that can leave out the times in which a test does not get the processor. It is
 * for tests of what the product does within a time of its own, which a pause would use up.
 *
 * Including this replaces base/clock.c in the whole program. The definitions are weak, so that
 * several of its files may. The time-outs of gRPC's core go on by the real clock. */
#ifndef FLOTILLA_TESTS_RPC_UNPAUSED_CLOCK_H
#define FLOTILLA_TESTS_RPC_UNPAUSED_CLOCK_H

#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/mutex.h"

struct unpaused_clock {
    pthread_mutex_t mutex;
    pthread_t thread;    /* the test's */
    uint64_t gap_us_max; /* 0: all time counts */
    uint64_t read_us;    /* what that thread has read last */
    uint64_t left_out_us;
};

__attribute__((weak)) struct unpaused_clock unpaused_clock = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static inline uint64_t unpaused_real_us(clockid_t which) {
    struct timespec now;
    ASSERT(clock_gettime(which, &now) == 0);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

/* The mutex is held. */
static inline uint64_t unpaused_read_us(struct unpaused_clock *clock) {
    uint64_t now_us = unpaused_real_us(CLOCK_BOOTTIME) - clock->left_out_us;
    if (clock->gap_us_max == 0) return now_us;
    uint64_t most_us = clock->read_us + clock->gap_us_max;
    if (now_us > most_us) {
        clock->left_out_us += now_us - most_us;
        now_us = most_us;
    }
    if (pthread_equal(pthread_self(), clock->thread)) clock->read_us = now_us;
    return now_us;
}

static inline uint64_t unpaused_monotonic_us(void *ctx) {
    struct unpaused_clock *clock = ctx;
    mutex_lock(&clock->mutex);
    uint64_t now_us = unpaused_read_us(clock);
    mutex_unlock(&clock->mutex);
    return now_us;
}

static inline uint64_t unpaused_wall_ms(void *ctx) {
    return unpaused_real_us(CLOCK_REALTIME) / 1000;
}

__attribute__((weak)) const struct clock *clock_system(void) {
    static const struct clock clock = {
        .ctx = &unpaused_clock, .monotonic_us = unpaused_monotonic_us, .wall_ms = unpaused_wall_ms};
    return &clock;
}

/* From now on, time goes on for all threads by at most so much between two readings of the calling
 * one. Its loop should wake more often than that, or its timers take longer. 0 ends it. */
static inline void unpaused_clock_limit_gaps(uint64_t gap_us_max) {
    ASSERT(clock_system()->ctx == &unpaused_clock); /* else the linker has taken base/clock.c */
    mutex_lock(&unpaused_clock.mutex);
    unpaused_clock.read_us = unpaused_read_us(&unpaused_clock);
    unpaused_clock.thread = pthread_self();
    unpaused_clock.gap_us_max = gap_us_max;
    mutex_unlock(&unpaused_clock.mutex);
}

/* A pause that counts. */
static inline void unpaused_clock_sleep(uint64_t us) {
    uint64_t until_us = clock_monotonic_us(clock_system()) + us;
    while (clock_monotonic_us(clock_system()) < until_us)
        usleep(10000);
}

#endif
