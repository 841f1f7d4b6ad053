/* No default read shows a key a second after its deadline, unless its deletion cannot commit. The
 * rules on writes, and on keys that go early, are those of clients (etcd/sessions.c). */
#include "tests/sim/rules/rules.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "range/expiring/internal.h"
#include "range/locks/internal.h"
#include "range/requests/requests.h"
#include "txn/locks/locks.h"

#define LATE_MS 1000U

static void raise_to(uint64_t *most_ms, uint64_t later_ms, uint64_t earlier_ms) {
    if (later_ms > earlier_ms) *most_ms = max_u64(*most_ms, later_ms - earlier_ms);
}

void sim_rules_time_heard(struct sim *sim, const struct sim_node *node, uint64_t told_ms,
                          uint64_t age_us) {
    const uint64_t own_ms = clock_wall_ms(&node->host.clock);
    const uint64_t true_ms = sim_wall_ms(sim);
    const uint64_t earliest_ms = min_u64(own_ms, told_ms);
    const uint64_t latest_ms = max_u64(own_ms, told_ms + age_us / 1000);
    raise_to(&sim->rules->clocks.both_ahead_ms, earliest_ms, true_ms);
    raise_to(&sim->rules->clocks.both_behind_ms, true_ms, latest_ms);
    raise_to(&sim->rules->clocks.one_ahead_ms, latest_ms, true_ms);
    raise_to(&sim->rules->clocks.one_behind_ms, true_ms, earliest_ms);
}

uint64_t sim_expiry_early_ms(const struct sim *sim) {
    return sim->rules->clocks.both_ahead_ms + sim->rules->clocks.both_behind_ms;
}

uint64_t sim_expiry_late_ms(const struct sim *sim) {
    return sim->rules->clocks.one_ahead_ms + sim->rules->clocks.one_behind_ms;
}

static bool is_hindered(const struct range_replica *replica) {
    const struct range_worker *worker = replica->worker;
    return !range_expires_keys(worker->store) || replica->expiring->is_stuck ||
           range_propose_oracle_wait_us(worker) >= RANGE_TIMESTAMP_PATIENCE_US ||
           replica->lock_waits->claims.queues.count > 0 ||
           txn_locks_any_since(worker->locks, slice_from_buf(&replica->descriptor.start),
                               slice_from_buf(&replica->descriptor.end), UINT64_MAX);
}

void sim_rules_expiry_read(struct sim *sim, const struct sim_node *node,
                           const struct call_rules *call, const struct range_reply *reply) {
    if (call->read_mode > RANGE_READ_INDEX && !call->makes_snapshot) return;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const uint64_t deadline_ms = reply->rows[i].meta.deadline_ms;
        if (deadline_ms == 0 ||
            call->true_ms < deadline_ms + LATE_MS + sim->rules->clocks.one_behind_ms)
            continue;
        const struct range_replica *replica = sim_replica_on(node, call->range_id);
        if (replica && is_hindered(replica)) return;
        sim_broken(sim, "no key is read late",
                   "node %u range %" PRIu64 " shows a key %" PRIu64 " ms after its deadline",
                   node->host.number, call->range_id, call->true_ms - deadline_ms);
    }
}
