/* What a nearly full node may still delete (ration.c). For the worker's holder. */
#ifndef FLOTILLA_RANGE_WORKER_RATION_H
#define FLOTILLA_RANGE_WORKER_RATION_H

#include "range/core/core.h"

bool range_ration_refuses_deletions(const struct range_worker *worker);
/* Counts commands of so many bytes, which were taken although the disk is not ROOMY. */
void range_ration_spend(const struct range_worker *worker, uint64_t bytes);
/* Whether a follower on such a disk takes a checked append, which is then counted. `with_data`: the
 * ration may go to other commands than deletions. */
bool range_ration_takes(const struct range_replica *replica, const struct raft_message *append,
                        bool with_data);

#endif
