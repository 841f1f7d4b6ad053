/* Raft messages, into the Raft cores. */
#ifndef FLOTILLA_RANGE_STEP_H
#define FLOTILLA_RANGE_STEP_H

#include "base/slice.h"

struct range_worker;

void range_step_frame(struct range_worker *worker, uint64_t from_node, struct slice frame);
void range_step_unreachable(struct range_worker *worker, uint64_t node_id);
/* The range has a replica here now: it gets what was said to it before (early.h). */
void range_step_early(struct range_worker *worker, uint64_t range_id);

#endif
