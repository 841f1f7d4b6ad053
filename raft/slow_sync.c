/* How long elections and transfers wait for slow disks. */
#include "raft/slow_sync.h"

#include "base/numbers.h"
#include "raft/internal.h"

/* A vote or an entry waits for the sync that is under way, and then for its own. Syncs vary. */
#define SYNCS_PER_PROMISE 3U
#define DOUBLINGS_MAX 3U

void raft_allow_for_syncs(struct raft *raft, uint64_t sync_us) {
    uint64_t ticks = SYNCS_PER_PROMISE * sync_us / max_u64(raft->config.tick_us, 1);
    raft->sync_ticks = (uint32_t)min_u64(ticks, UINT16_MAX);
    raft->allows_for_syncs = true;
}

/* Every leader begins with an entry, so the log tells how many terms have had none. A pre-candidate
 * needs no more time: late answers still count when it asks again. */
uint32_t raft_election_patience(const struct raft *raft) {
    bool votes_under_way = raft->leader == RAFT_NO_REPLICA && raft->log.last.term < raft->term &&
                           raft->role != RAFT_PRE_CANDIDATE;
    if (!raft->allows_for_syncs || !votes_under_way) return raft->election_timeout;
    uint64_t failed = raft->role == RAFT_CANDIDATE ? raft->term - raft->log.last.term - 1 : 0;
    return (raft->election_timeout << min_u64(failed, DOUBLINGS_MAX)) + raft->sync_ticks;
}

bool raft_transfer_waits_for_syncs(const struct raft *raft) {
    return raft->sync_ticks > 0 && !raft->transfer_begun &&
           raft->ticks - raft->transfer_tick < raft->sync_ticks;
}
