/* Who may write while disks are down to their reserve (reserve.c). For the worker's holder. */
#ifndef FLOTILLA_RANGE_WORKER_RESERVE_H
#define FLOTILLA_RANGE_WORKER_RESERVE_H

#include "range/core/core.h"

struct range_client;
struct txn_command;

/* False: the call is refused, with the disks that are full. `command` is NULL for an import. */
bool range_reserve_admits(struct range_replica *replica, struct range_client *client,
                          uint64_t call_id, const struct txn_command *command);
/* Likewise for a leader's own deletions of so many bytes. */
bool range_reserve_admits_deletions(struct range_replica *replica, uint64_t bytes);
/* Whether the replica votes, and the other voters that are up and have room are no majority. */
bool range_reserve_is_needed(const struct range_replica *replica);
/* That node has said that its disk is down to the reserve; `tight`: it refuses deletions too. */
void range_reserve_hear(struct range_worker *worker, uint64_t node_id, bool tight);
void range_reserve_tick(struct range_worker *worker);
void range_reserve_free(struct range_worker *worker);

#endif
