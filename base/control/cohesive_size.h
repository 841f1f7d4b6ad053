/* The size at which a cohesive range splits (range/split_merge/cohesion.c). Placement chooses it,
 * and sends it in the list of settings for nodes, in the form of range-size. No person sets it. */
#ifndef FLOTILLA_BASE_CONTROL_COHESIVE_SIZE_H
#define FLOTILLA_BASE_CONTROL_COHESIVE_SIZE_H

#include "base/slice.h"

#define COHESIVE_SIZE_KEY SLICE_LITERAL("cohesive-range-size")

/* 0: the list has none, so cohesive ranges split like any other. */
uint64_t settings_cohesive_bytes(struct slice list);

#endif
