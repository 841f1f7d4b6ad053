/* How many ranges a cluster should have, and the size that leads to that number.
 *
 * Writes share log entries, messages and commits only within a range, so a write costs least among
 * few ranges. But each worker needs some, or it stands idle. */
#ifndef FLOTILLA_PLACEMENT_PLAN_SIZES_H
#define FLOTILLA_PLACEMENT_PLAN_SIZES_H

#include "placement/plan/plan.h"

#define PLAN_RANGE_BYTES_MIN (UINT64_C(128) << 20) /* the default of the setting range-size */
#define PLAN_RANGE_BYTES_MAX (UINT64_C(4) << 30)
#define PLAN_RANGE_SIZE_MAX "4GiB" /* the same, as a setting */
/* A node needs room for a range's snapshot beside its old rows, and for the log meanwhile. */
#define PLAN_RANGES_PER_DISK_MIN 16U

/* A capacity of 0 is not known. */
static inline bool plan_is_disk_too_small(uint64_t capacity_bytes, uint64_t range_bytes) {
    return capacity_bytes > 0 && capacity_bytes / PLAN_RANGES_PER_DISK_MIN < range_bytes;
}

/* Two for each worker of the nodes that are not being removed. 0: no node has told its workers. */
uint32_t plan_ranges_wanted(const struct plan_view *view);

/* The size at which ranges should split from now on, given the last choice. It is
 * PLAN_RANGE_BYTES_MIN times a power of two, and stays as it is while the view is incomplete. */
uint64_t plan_choose_range_bytes(const struct plan_view *view, uint64_t last_bytes);
/* The same for ranges whose keys commit together: as large as the disks allow. A small disk that
 * the cluster does not depend on lowers it only as far as that splits nothing. */
uint64_t plan_choose_cohesive_bytes(const struct plan_view *view, uint64_t last_bytes);

#endif
