/* For owners whose syncs may outlast an election time-out, and who tick the core meanwhile. Neither
 * function changes what is promised, or when: only how long a replica waits for others' promises.
 */
#ifndef FLOTILLA_RAFT_SLOW_SYNC_H
#define FLOTILLA_RAFT_SLOW_SYNC_H

#include "raft/raft.h"

/* Before a tick: a sync takes about so long here, and may elsewhere. An election that is under way
 * and a transfer then get the time of three syncs more. A candidate also doubles its time-out after
 * each term without a leader, up to eight times, for voters whose disks are slower than its own.
 * The time-out of a follower that misses its leader stays as it is. */
void raft_allow_for_syncs(struct raft *raft, uint64_t sync_us);

/* Like raft_ready, but only `messages` and `read_states` are set: nothing has to be written or
 * applied. The rest stays for a later raft_ready. */
void raft_ready_messages(struct raft *raft, struct raft_ready *ret_ready);

#endif
