/* How well a node serves, and how much work it does meanwhile. Nodes measure it (range/fitness.h),
 * and placement compares them (placement/plan/fitness.h). Each time is 0 if it is not known. */
#ifndef FLOTILLA_BASE_CONTROL_SERVICE_H
#define FLOTILLA_BASE_CONTROL_SERVICE_H

#include <stdint.h>

/* Of the last second or so. */
struct service_symptoms {
    uint32_t backlog_percent; /* of compactions, by which writers are slowed down */
    uint32_t disk_wait_us;    /* the longest that a read or a write has waited for a disk read */
    uint32_t probe_us;        /* a trial read of one block from the disk */
    /* The mean time from the arrival of a request or a Raft message to the end of the turn that
     * takes it, at the quickest worker. Waits for syncs, locks and other nodes are not in it. */
    uint32_t delay_us;
};

/* Of the whole process, in the last few seconds. */
struct service_work {
    uint32_t cpu_millis;                        /* thousandths of a processor */
    uint32_t read_kib_per_s, written_kib_per_s; /* at the disk */
};

#endif
