/* What becomes of machines for good: some die and never come back, others come anew; people drain
 * some for a while, and remove others. One loss at a time: the next one waits until nobody misses
 * the last one any more, because placement has seen to it that others have what it had. */
#include <inttypes.h>

#include "tests/sim/clients/steering.h"
#include "tests/sim/rules/rules.h"

/* Ranges have three replicas; one more node has room for what the next one loses. */
#define LIVING_MIN 3u

static bool is_counted_on(const struct sim_node *node) {
    return node->fate == SIM_LIVES && node->wish != PLAN_NODE_REMOVING;
}

static uint32_t count_living(const struct sim *sim) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        count += is_counted_on(&sim->nodes[i]) ? 1 : 0;
    return count;
}

static const struct range_descriptor *newest_of(struct sim *sim, uint64_t range_id) {
    const struct range_rules *rules = &sim->rules->ranges[sim_range_slot(sim, range_id)];
    return rules->newest_version ? &rules->versions[rules->newest_version].descriptor : NULL;
}

/* As the newest descriptors say. */
bool sim_fates_missed(struct sim *sim) {
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct range_descriptor *newest = newest_of(sim, range_id);
        uint32_t voters = 0;
        if (!newest) return true;
        for (uint32_t i = 0; i < newest->replica_count; i++) {
            const struct sim_node *node = sim_node_by_id(sim, newest->replicas[i].node_id);
            if (!node || !is_counted_on(node)) return true;
            voters += newest->replicas[i].role == RANGE_VOTER ? 1 : 0;
        }
        if (voters != newest->replica_count || voters < sim->config.replication_factor) return true;
    }
    return false;
}

static void end(struct sim *sim, struct sim_node *node) {
    node->fate = SIM_GONE;
    if (node->host.up) sim_host_stop(&node->host, SIM_END_CRASH);
    sim_timer_stop(sim, &node->host.restart);
}

static bool can_be_spared(struct sim *sim, const struct sim_node *node) {
    return is_counted_on(node) && count_living(sim) > LIVING_MIN && !sim_fates_missed(sim);
}

/* NULL: none can be spared now. */
static struct sim_node *some_spared(struct sim *sim) {
    struct sim_node *node = &sim->nodes[prng_below(&sim->prng, sim->config.nodes)];
    return can_be_spared(sim, node) ? node : NULL;
}

void sim_fates_die(struct sim *sim, struct sim_node *node) {
    if (!node || !can_be_spared(sim, node)) return;
    sim_note(sim, "node %u: is gone for good", node->host.number);
    end(sim, node);
    sim->life.deaths++;
}

static void die(struct sim *sim) {
    sim_fates_die(sim, some_spared(sim));
}

static void come(struct sim *sim) {
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node->fate != SIM_SPARE) continue;
        node->fate = SIM_LIVES;
        sim_host_start(&node->host);
        return;
    }
}

/* Nobody removes the last node of a zone: its replicas would have to share another one. */
static void begin_to_remove(struct sim *sim) {
    struct sim_node *node = some_spared(sim);
    bool has_neighbour = !sim->config.zones;
    for (uint32_t i = 0; node && i < sim->config.nodes; i++)
        if (&sim->nodes[i] != node && is_counted_on(&sim->nodes[i]) &&
            sim_zone(&sim->nodes[i]) == sim_zone(node))
            has_neighbour = true;
    if (!node || !has_neighbour) return;
    sim_note(sim, "node %u: shall have no replicas any more", node->host.number);
    node->wish = PLAN_NODE_REMOVING;
    sim->life.removals++;
}

static void end_removals(struct sim *sim) {
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        bool empty = node->fate == SIM_LIVES && node->wish == PLAN_NODE_REMOVING;
        SIM_EACH_RANGE(sim, slot, range_id) {
            const struct range_descriptor *newest = newest_of(sim, range_id);
            if (!newest || range_descriptor_on_node(newest, node->node_id)) empty = false;
        }
        if (!empty) continue;
        sim_note(sim, "node %u: is forgotten", node->host.number);
        end(sim, node);
    }
}

static void drain(struct sim *sim) {
    struct sim_node *node = &sim->nodes[prng_below(&sim->prng, sim->config.nodes)];
    if (!is_counted_on(node)) return;
    node->wish = node->wish == PLAN_NODE_UP ? PLAN_NODE_DRAINING : PLAN_NODE_UP;
    sim_note(sim, "node %u: %s", node->host.number,
             node->wish == PLAN_NODE_UP ? "may lead again" : "shall lead nothing");
}

static void decide(struct sim *sim, struct sim_timer *timer) {
    static void (*const fates[])(struct sim *) = {die, die, come, come, drain, begin_to_remove};
    end_removals(sim);
    sim_rules_repairs(sim);
    if (sim->hurting && sim_chance(sim, 200)) sim_steering_isolate(sim);
    if (sim->hurting && sim_chance(sim, 300)) sim_steering_merge(sim);
    if (sim->hurting) fates[prng_below(&sim->prng, sizeof(fates) / sizeof(fates[0]))](sim);
    for (uint32_t i = 0; !sim->hurting && i < sim->config.nodes; i++)
        if (sim->nodes[i].wish == PLAN_NODE_DRAINING) sim->nodes[i].wish = PLAN_NODE_UP;
    sim_timer_start(sim, timer, sim->now_us + sim_around(sim, sim->config.fate_pause_us));
}

void sim_fates_start(struct sim *sim) {
    if (sim->config.fate_pause_us == 0) return;
    sim->fates.fire = decide;
    sim_timer_start(sim, &sim->fates, sim->now_us + sim->config.fate_pause_us);
}
