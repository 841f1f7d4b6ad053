#include "tests/sim/backup/standby/losses.h"

#include "base/numbers.h"
#include "placement/driver.h"
#include "placement/state/backup.h"
#include "placement/state/role_copy.h"
#include "tests/sim/rules/rules.h"

static const struct placement_driver *serving_driver(const struct sim *sim) {
    const struct sim_member *member = &sim->members[0];
    const bool serves = sim->config.members == 1 && member->host.up && !member->host.paused &&
                        member->driver->serving_term;
    return serves ? member->driver : NULL;
}

void losses_take_backup(struct losses *losses, struct sim *sim) {
    const struct placement_driver *driver = serving_driver(sim);
    if (!driver) return;
    const struct placement_backup backup = {driver->serving_term, sim_wall_ms(sim), driver->state};
    losses->sim = sim;
    placement_backup_encode(&backup, &losses->backup);
}

static bool has_hold(const struct placement_role_copy *copy, const struct history_hold *hold) {
    for (uint32_t i = 0; i < copy->hold_count; i++)
        if (copy->holds[i].generation == hold->generation &&
            slice_compare(copy->holds[i].note, hold->note) >= 0)
            return true;
    return hold->kind != HISTORY_HOLD_CONTINUOUS_BACKUP;
}

static bool is_current(const struct sim_role_copy *stored,
                       const struct placement_history *history) {
    struct placement_role_copy copy;
    if (!placement_role_copy_decode(slice_make(stored->bytes, stored->len), &copy)) return false;
    for (uint32_t i = 0; i < history->hold_count; i++)
        if (!has_hold(&copy, &history->holds[i])) return false;
    return copy.phase.number == history->restore_phase &&
           copy.role.moment_ts == history->role.moment_ts && copy.role.owner == history->role.owner;
}

bool losses_may_strike(const struct losses *losses) {
    const struct placement_driver *driver = losses->sim ? serving_driver(losses->sim) : NULL;
    if (!driver) return false;
    uint32_t current = 0;
    for (uint32_t i = 0; i < losses->sim->config.nodes; i++)
        current += is_current(&losses->sim->nodes[i].stored_role, &driver->state.history);
    return 2 * current > losses->sim->config.nodes;
}

/* The operator's margin covers how far the lost oracle was ahead. */
static void restore(struct losses *losses, struct sim_member *member, uint64_t bound_ms) {
    struct sim *sim = losses->sim;
    struct placement_backup backup = {0};
    struct buf error = {0};
    ASSERT(placement_backup_decode(slice_from_buf(&losses->backup), &backup, &error) == STATUS_OK);
    const uint64_t wall_ms = max_u64(sim_wall_ms(sim), backup.wall_ms);
    const struct placement_restore when = {wall_ms, max_u64(bound_ms, wall_ms) - wall_ms + 1};
    struct storage_batch *batch = storage_batch_new(member->host.engine);
    ASSERT(placement_backup_restore(&backup, &when, member->host.engine, batch, &error,
                                    &member->successor_id) == STATUS_OK);
    ASSERT(storage_write(member->host.engine, batch, STORAGE_SYNCED) == STATUS_OK);
    storage_batch_free(batch);
    placement_state_done(&backup.state);
}

void losses_strike(struct losses *losses) {
    struct sim *sim = losses->sim;
    struct sim_member *member = &sim->members[0];
    struct sim_host *host = &member->host;
    const uint64_t bound_ts = member->driver->state.timestamp_bound;
    losses->phase = member->driver->state.history.restore_phase;
    sim_host_stop(host, SIM_END_CRASH);
    sim_note(sim, "placement is lost, and restored from a backup");
    storage_close(host->engine);
    host->engine = memory_engine_new();
    memory_engine_seed(host->engine, prng_next(&sim->prng));
    restore(losses, member, bound_ts >> PLACEMENT_TIMESTAMP_COUNTER_BITS);
    sim->rules->promises[host->index][PLACEMENT_RAFT_GROUP] = (struct promise_rules){0};
    sim->rules->registered = (struct sim_book){0}; /* it tells no address before it is confirmed */
    member->successor_incarnation = host->incarnation + 1;
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (sim->nodes[i].host.up && sim_chance(sim, 500))
            sim_host_stop(&sim->nodes[i].host, SIM_END_KILL);
    sim_nemesis_heal(sim, 0);
    sim->life.placements_lost++;
}

bool losses_are_mended(const struct losses *losses) {
    const struct placement_driver *driver = serving_driver(losses->sim);
    if (!driver || driver->recall.waits) return false;
    if (driver->state.history.restore_phase < losses->phase)
        sim_broken(losses->sim, "a restored placement serves with the role that was lost",
                   "it is a %s", cluster_role_name(driver->state.history.role.role));
    for (uint32_t i = 0; i < driver->state.node_count; i++)
        if (driver->state.nodes[i].unconfirmed) return false;
    return true;
}

void losses_done(struct losses *losses) {
    buf_done(&losses->backup);
}
