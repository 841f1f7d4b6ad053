/* The clock advances whenever the main thread reads it, and whenever a watcher finds that thread
 * asleep. Each step adds the real time since the last one, up to a limit.
 *
 * The atomics are relaxed, because a lock here would hide races from the thread sanitizer. */
#include "tests/rpc/harness/unpaused_clock.h"

#include <fcntl.h>
#include <grpc/support/time.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/numbers.h"

/* The hook through which the core's own tests replace its clock. No header declares it. */
extern gpr_timespec (*gpr_now_impl)(gpr_clock_type type);

static gpr_timespec (*real_core_now)(gpr_clock_type type);
static _Atomic uint64_t virtual_us;
static _Atomic uint64_t stepped_us; /* the real time of the last step */
static _Atomic uint64_t gap_us_max = UNPAUSED_CLOCK_GAP_US;
static _Thread_local bool is_main_thread;
static int main_thread_stat_fd;
static pthread_t watcher;
static atomic_bool is_exiting;

static uint64_t real_us(clockid_t which) {
    struct timespec now;
    ASSERT(clock_gettime(which, &now) == 0);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static void step(void) {
    uint64_t last_us = atomic_load_explicit(&stepped_us, memory_order_relaxed);
    uint64_t now_us = real_us(CLOCK_MONOTONIC);
    uint64_t gap_us = min_u64(now_us - last_us, gap_us_max);
    if (atomic_compare_exchange_strong_explicit(&stepped_us, &last_us, now_us, memory_order_relaxed,
                                                memory_order_relaxed))
        atomic_fetch_add_explicit(&virtual_us, gap_us, memory_order_relaxed);
}

/* ---- the watcher ---- */

static bool main_thread_sleeps(void) {
    char stat[64] = ""; /* "PID (NAME) STATE ..." */
    ASSERT(pread(main_thread_stat_fd, stat, sizeof(stat) - 1, 0) > 0);
    return strstr(stat, ") S ") != NULL;
}

static void *watch(void *ctx) {
    while (!is_exiting) {
        if (main_thread_sleeps()) step();
        usleep(UNPAUSED_CLOCK_GAP_US);
    }
    return NULL;
}

static void stop_watcher(void) {
    is_exiting = true;
    ASSERT(pthread_join(watcher, NULL) == 0);
}

static void start_watcher(void) {
    ASSERT(pthread_create(&watcher, NULL, watch, NULL) == 0);
    ASSERT(atexit(stop_watcher) == 0);
}

/* ---- the clocks that are replaced ---- */

static uint64_t monotonic_us(void *ctx) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    ASSERT(pthread_once(&once, start_watcher) == 0);
    if (is_main_thread) step();
    return atomic_load_explicit(&virtual_us, memory_order_relaxed);
}

static uint64_t wall_ms(void *ctx) {
    return real_us(CLOCK_REALTIME) / 1000;
}

/* With this definition, the linker leaves base/clock.c out. */
const struct clock *clock_system(void) {
    static const struct clock clock = {.monotonic_us = monotonic_us, .wall_ms = wall_ms};
    return &clock;
}

static gpr_timespec core_now(gpr_clock_type type) {
    if (type != GPR_CLOCK_MONOTONIC) return real_core_now(type);
    return gpr_time_from_micros((int64_t)monotonic_us(NULL), type);
}

__attribute__((constructor)) static void install(void) {
    is_main_thread = true;
    main_thread_stat_fd = open("/proc/thread-self/stat", O_RDONLY | O_CLOEXEC);
    ASSERT(main_thread_stat_fd >= 0);
    stepped_us = real_us(CLOCK_MONOTONIC);
    virtual_us = stepped_us;
    real_core_now = gpr_now_impl;
    gpr_now_impl = core_now;
}

/* ---- for tests ---- */

void unpaused_clock_limit_gaps(uint64_t gap_us) {
    ASSERT_CMP(gap_us, >, 0);
    gap_us_max = gap_us;
}

void unpaused_clock_sleep(uint64_t us) {
    uint64_t until_us = monotonic_us(NULL) + us;
    while (monotonic_us(NULL) < until_us)
        usleep(UNPAUSED_CLOCK_GAP_US);
}
