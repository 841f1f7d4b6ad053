/* In a third of the seeds placement's disks are slow too. In another third a node dies meanwhile,
 * so that its ranges must elect leaders with slow votes. */
#include "tests/sim/faults/spikes.h"

#include <inttypes.h>

#include "range/router/limits.h"
#include "range/worker/worker.h"
#include "tests/sim/rules/rules.h"

#define BEFORE_US 1500000U
#define SPIKE_US 12000000U
/* The first slow sync is not expected, so it stops its worker and may cause elections. */
#define ONSET_US 2000000U
#define DEATH_US 2000000U
#define LOOK_US 100000U
#define WRITE_US_MAX 4000000U
/* An election and its leader's first entry take four syncs, and a vote may be split. */
#define LEADERLESS_US_MAX 8000000U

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

static void check_leaders(struct sim *sim, uint64_t led_us[SIM_RANGES_MAX + 1]) {
    SIM_EACH_RANGE(sim, slot, range) {
        if (led_us[slot] == 0 || takes_writes(sim, range)) led_us[slot] = sim->now_us;
        if (sim->now_us > led_us[slot] + LEADERLESS_US_MAX)
            sim_broken(sim, "elections end although votes are slow", "range %" PRIu64, range);
    }
}

void sim_spikes_run(struct sim *sim) {
    uint64_t led_us[SIM_RANGES_MAX + 1] = {0};
    uint64_t sync_us = prng_between(&sim->prng, 200000, 400000);
    sim_run_us(sim, BEFORE_US);
    sim_note(sim, "all syncs take about %" PRIu64 " us", sync_us);
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        sim->nodes[i].host.sync_us = sync_us;
    for (uint32_t i = 0; i < sim->config.members && variant_of(sim) == PLACEMENT_TOO; i++)
        sim->members[i].host.sync_us = sync_us;
    for (uint64_t us = 0; us < SPIKE_US; us += LOOK_US) {
        sim->hurting = us >= ONSET_US + WRITE_US_MAX; /* from now on writes are judged */
        if (us == DEATH_US && variant_of(sim) == NODE_DIES) {
            sim_host_stop(&sim->nodes[0].host, SIM_END_CRASH);
            sim_timer_stop(sim, &sim->nodes[0].host.restart);
        }
        sim_run_us(sim, LOOK_US);
        check_leaders(sim, led_us);
    }
}

void sim_spikes_write_failed(struct sim *sim, uint64_t sent_us, const struct router_reply *reply) {
    if (!sim->config.spikes || !sim->hurting || variant_of(sim) == NODE_DIES) return;
    if (reply->code == ROUTER_UNAVAILABLE) return; /* an old node refuses some kinds of writes */
    if (sim->now_us >= sent_us + WRITE_US_MAX)
        sim_broken(sim, "slow disks make writes slow, not impossible",
                   "a write has failed after %" PRIu64 " us: %.*s", sim->now_us - sent_us,
                   (int)reply->text.len, (const char *)reply->text.data);
}
