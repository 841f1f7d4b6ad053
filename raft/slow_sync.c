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

/* Random time-outs differ by far less than a slow vote takes, so the candidates of a split vote
 * would meet again. They try in the order of their ids instead. */
static uint32_t turn_ticks(const struct raft *raft) {
    uint32_t earlier = 0;
    for (uint32_t i = 0; raft->role == RAFT_CANDIDATE && i < raft->conf.voters.count; i++)
        earlier += raft->conf.voters.ids[i] < raft->config.id;
    return earlier * raft->sync_ticks;
}

/* Every leader begins with an entry, so the log tells how many terms have had none. A pre-candidate
 * needs no more time: late answers still count when it asks again. */
uint32_t raft_election_patience(const struct raft *raft) {
    bool votes_under_way = raft->leader == RAFT_NO_REPLICA && raft->log.last.term < raft->term &&
                           raft->role != RAFT_PRE_CANDIDATE;
    if (!raft->allows_for_syncs || !votes_under_way) return raft->election_timeout;
    uint64_t failed = raft->role == RAFT_CANDIDATE ? raft->term - raft->log.last.term - 1 : 0;
    return (raft->election_timeout << min_u64(failed, DOUBLINGS_MAX)) + raft->sync_ticks +
           turn_ticks(raft);
}

bool raft_transfer_waits_for_syncs(const struct raft *raft) {
    return raft->sync_ticks > 0 && !raft->transfer_begun &&
           raft->ticks - raft->transfer_tick < raft->sync_ticks;
}
