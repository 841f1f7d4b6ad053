/* The processors and the memory that this process may use.
 *
 * A control group (version 1 or 2) limits a process, and so does each of its ancestors: the least
 * limit counts. A file that is missing or makes no sense sets no limit. Threads: any. */
#ifndef FLOTILLA_BASE_RESOURCES_MACHINE_H
#define FLOTILLA_BASE_RESOURCES_MACHINE_H

#include <stdint.h>

struct machine {
    uint32_t processors;     /* at least 1: the affinity mask, or a quota rounded up */
    uint64_t physical_bytes; /* the machine's memory */
    uint64_t limit_bytes;    /* what the control groups allow, at most physical_bytes */
};

/* Asks the kernel. It reads a dozen small files, so call it at start-up. */
struct machine machine_read(void);

/* Lowers the figures of `machine` to the limits of this process's control groups. `root` stands
 * before every path that is read, /proc/self/cgroup and /proc/self/mountinfo included. */
struct machine machine_within_cgroups(struct machine machine, const char *root);

/* The processors that it may use now, in thousandths; at least 1. `root` and the cost are as above.
 */
uint64_t machine_processors_milli(const char *root);

#endif
