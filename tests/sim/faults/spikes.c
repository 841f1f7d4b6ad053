/* In a third of the seeds placement's disks are slow too. In another third a node dies meanwhile,
 * so that its ranges must elect leaders with slow votes. */
#include "tests/sim/faults/spikes.h"

#include <inttypes.h>

#include "range/metrics.h"
#include "range/worker/worker.h"
#include "router/limits.h"
#include "tests/sim/rules/rules.h"

#define BEFORE_US 1500000U
#define SPIKE_US 15000000U
/* The first slow sync is not expected, so it stops its worker and may cause elections. Then all
 * ranges must keep their leaders for so long at least. */
#define SETTLE_US 3000000U
#define DEATH_US 2000000U
#define LOOK_US 100000U
#define WRITE_US_MAX 4000000U
/* An election and its leader's first entry take four syncs, and a vote may be split. */
#define LEADERLESS_US_MAX 10000000U

enum variant { NODES_ALONE, PLACEMENT_TOO, NODE_DIES, VARIANT_COUNT };

static enum variant variant_of(const struct sim *sim) {
    return (enum variant)(sim->config.delay_min_us % VARIANT_COUNT);
}

void sim_spikes_configure(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->spikes = true;
    config->attempt_timeout_us = ROUTER_ATTEMPT_TIMEOUT_US_DEFAULT;
    config->stall_per_mille = 0;
    config->append_bytes_max = config->catch_up_bytes = config->log_work_min = 0;
    config->apply_round_commands = 0;
}

static bool takes_writes(struct sim *sim, uint64_t range_id) {
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        const struct range_replica *replica = sim_replica_on(&sim->nodes[i], range_id);
        if (replica && replica->raft && range_replica_may_propose(replica)) return true;
    }
    return false;
}

/* False: an election is under way. */
static bool check_leaders(struct sim *sim, uint64_t led_us[SIM_RANGES_MAX + 1]) {
    bool all_led = true;
    SIM_EACH_RANGE(sim, slot, range) {
        if (led_us[slot] == 0 || takes_writes(sim, range)) led_us[slot] = sim->now_us;
        all_led &= led_us[slot] == sim->now_us;
        if (sim->now_us > led_us[slot] + LEADERLESS_US_MAX)
            sim_broken(sim, "elections end although votes are slow", "range %" PRIu64, range);
    }
    return all_led;
}

static int64_t commands_applied(void) {
    return atomic_load(&metric_range_commands_applied_total.value);
}

void sim_spikes_run(struct sim *sim) {
    uint64_t led_us[SIM_RANGES_MAX + 1] = {0};
    uint64_t sync_us = prng_between(&sim->prng, 200000, 400000);
    sim_run_us(sim, BEFORE_US);
    sim_note(sim, "all syncs take about %" PRIu64 " us; variant %d", sync_us, (int)variant_of(sim));
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        sim->nodes[i].host.sync_us = sync_us;
    for (uint32_t i = 0; i < sim->config.members && variant_of(sim) == PLACEMENT_TOO; i++)
        sim->members[i].host.sync_us = sync_us;
    uint64_t calm_us = 0, longest_calm_us = 0, applied_us = 0;
    int64_t applied = commands_applied();
    sim->hurting = true;
    for (uint64_t us = 0; us < SPIKE_US; us += LOOK_US) {
        if (us == DEATH_US && variant_of(sim) == NODE_DIES) {
            sim_host_stop(&sim->nodes[0].host, SIM_END_CRASH);
            sim_timer_stop(sim, &sim->nodes[0].host.restart);
        }
        sim_run_us(sim, LOOK_US);
        calm_us = check_leaders(sim, led_us) ? calm_us + LOOK_US : 0;
        if (calm_us > longest_calm_us) longest_calm_us = calm_us;
        if (commands_applied() != applied || calm_us == 0) applied_us = us;
        applied = commands_applied();
        if (us > applied_us + WRITE_US_MAX)
            sim_broken(sim, "slow disks make writes slow, not impossible",
                       "nothing was written for %" PRIu64 " us", us - applied_us);
    }
    if (longest_calm_us < SETTLE_US)
        sim_broken(sim, "slow disks do not keep deposing leaders",
                   "all ranges had leaders for %" PRIu64 " us at most", longest_calm_us);
}
