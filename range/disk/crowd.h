/* How many of the pool's threads may read at once.
 *
 * A thread that waits for the disk costs nothing. But when reads come from the page cache, or the
 * processors are too busy to keep up with the disk, every thread wants a processor all the time.
 * The kernel shares processors equally among threads, so a worker beside dozens of them gets too
 * little to send its heartbeats, and its ranges elect other leaders.
 *
 * So the threads report for which part of their reading they were runnable, and only so many read
 * that RANGE_CROWD_PER_PROCESSOR of them are runnable for each processor, on average.
 *
 * These functions only calculate. Threads: one at a time. */
#ifndef FLOTILLA_RANGE_DISK_CROWD_H
#define FLOTILLA_RANGE_DISK_CROWD_H

#include <stdint.h>

#define RANGE_CROWD_PER_PROCESSOR 4U

struct range_crowd_time {
    uint64_t reading_us;  /* by the clock */
    uint64_t runnable_us; /* on a processor, or waiting for one */
};

struct range_crowd {
    uint32_t processors;
    struct range_crowd_time recent; /* sums in which earlier reports fade */
};

void range_crowd_report(struct range_crowd *crowd, struct range_crowd_time time);
/* At least RANGE_CROWD_PER_PROCESSOR for each processor; UINT32_MAX while nothing is known. */
uint32_t range_crowd_threads_max(const struct range_crowd *crowd);

#endif
