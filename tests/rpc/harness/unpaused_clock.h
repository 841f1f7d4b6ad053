/* Virtual time for tests of real connections. It leaves out the times in which the test's process
 * is paused or its main thread waits for a processor, so that these use up no time-out.
 *
 * In a program with unpaused_clock_dep, it is the monotonic time of clock_system() and of gRPC's
 * core, on all threads. It never runs faster than real time. The date, the kernel's time-outs and
 * child processes are not affected. */
#ifndef FLOTILLA_TESTS_RPC_UNPAUSED_CLOCK_H
#define FLOTILLA_TESTS_RPC_UNPAUSED_CLOCK_H

#include <stdint.h>

/* The most that a pause counts, unless the test sets another limit. */
#define UNPAUSED_CLOCK_GAP_US 10000U

/* For a test whose margin is only a few such gaps. A lower limit also slows the clock down while
 * the main thread sleeps. */
void unpaused_clock_limit_gaps(uint64_t gap_us);

/* Blocks until so much virtual time has passed. */
void unpaused_clock_sleep(uint64_t us);

#endif
