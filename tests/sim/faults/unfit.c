/* One node has a full disk or a lossy link, or all links are lossy, and nothing else is hurt.
 * In some seeds the compactions of one node, or of all, fall behind afterwards.
 *
 * A lossy link is shown as TCP shows it: nothing is missing, but each stream stalls now and then
 * until a packet is sent again. That takes 200 ms or more in some seeds, as before Linux 6.15. In
 * the others it takes about 50 ms (rpc/replaced_functions/connect.c), and causes no election. */
#include "tests/sim/faults/unfit.h"

#include "placement/driver.h"
#include "storage/engine_impl.h"
#include "tests/sim/world.h"

#define STEP_US 100000u
#define LOOK_US 2000u        /* a leadership that it hands on at once must show, too */
#define STALL_PER_MILLE 250u /* of the steps, for each stream */
#define NOTICE_US (10 * SIM_SECOND_US)
#define BACKLOG_PERCENT 60u
#define MILD_BACKLOG_PERCENT 10u
#define WATCH_US (4 * SIM_SECOND_US)

enum fault { FULL_DISK, LOSSY_LINK, ALL_LINKS_LOSSY, BACKLOG, ALL_BACKLOGS };

struct trial {
    struct sim *sim;
    enum fault fault;
    struct sim_node *victim;
    bool resends_soon;
};

/* From the start of a step. The beat that is lost leaves within the first 50 ms of it. */
static uint64_t stall_us(const struct trial *trial) {
    struct prng *prng = &trial->sim->prng;
    return trial->resends_soon ? prng_between(prng, 85000, 95000)
                               : prng_between(prng, 200000, 400000);
}

static void stall_streams(const struct trial *trial) {
    struct sim *sim = trial->sim;
    uint32_t victim = trial->victim->host.index;
    for (uint32_t from = 0; from < sim->config.nodes; from++) {
        for (uint32_t to = 0; to < sim->config.nodes; to++) {
            bool lossy = trial->fault == ALL_LINKS_LOSSY || from == victim || to == victim;
            uint64_t *until_us = &sim->clogged_until_us[from][to];
            if (lossy && *until_us + STEP_US <= sim->now_us && sim_chance(sim, STALL_PER_MILLE))
                *until_us = sim->now_us + stall_us(trial);
        }
    }
}

static void set_room(struct sim_node *node, enum range_room room) {
    range_store_set_room(node->store, room, SLICE_LITERAL("the disk is full"));
    sim_node_schedule(node);
}

static enum plan_ailment verdict_on(struct sim *sim, const struct sim_node *node) {
    struct sim_member *leader = sim_rules_placement_leader(sim);
    return leader ? placement_view_node(&leader->driver->view, node->node_id)->ailment : PLAN_FIT;
}

static bool has_victim(const struct trial *trial) {
    return trial->fault != ALL_LINKS_LOSSY && trial->fault != ALL_BACKLOGS;
}

static enum plan_ailment ailment_of(const struct trial *trial) {
    if (trial->fault == FULL_DISK) return PLAN_FULL;
    return trial->fault == BACKLOG ? PLAN_BACKLOG : PLAN_BAD_LINK;
}

static void check_witnesses(const struct trial *trial) {
    struct sim *sim = trial->sim;
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node == trial->victim && has_victim(trial)) continue;
        if (verdict_on(sim, node))
            sim_broken(sim, "a node that is no worse than the others is fit", "node %u: %s",
                       node->host.number, plan_ailment_words(verdict_on(sim, node))->name);
    }
}

static void check_victim(const struct trial *trial) {
    struct sim *sim = trial->sim;
    const struct sim_node *node = trial->victim;
    uint32_t leads = range_store_leader_count(node->store);
    if (verdict_on(sim, node) != ailment_of(trial))
        sim_broken(sim, "placement names the unfit node and the reason", "node %u: \"%s\"",
                   node->host.number, plan_ailment_words(verdict_on(sim, node))->name);
    if (leads > 0)
        sim_broken(sim, "an unfit node leads nothing", "node %u leads %u ranges", node->host.number,
                   leads);
}

/* Somebody tries to make it lead all the same. */
static void tempt(const struct trial *trial) {
    uint64_t range_id = sim_some_range(trial->sim);
    struct sim_node *leader = sim_rules_leader(trial->sim, range_id);
    if (!leader) return;
    range_store_transfer(leader->store, range_id, trial->victim->node_id);
    sim_node_schedule(leader);
}

static void suffer(const struct trial *trial, uint64_t us, bool noticed) {
    for (uint64_t end_us = trial->sim->now_us + us; trial->sim->now_us < end_us;) {
        if (trial->fault == LOSSY_LINK || trial->fault == ALL_LINKS_LOSSY) stall_streams(trial);
        if (noticed) tempt(trial);
        for (uint32_t look = 0; look < STEP_US / LOOK_US; look++) {
            sim_run_us(trial->sim, LOOK_US);
            if (noticed) check_victim(trial);
        }
        check_witnesses(trial);
    }
}

static bool is_upgraded(struct sim *sim) {
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (!sim->nodes[i].store ||
            range_store_version(sim->nodes[i].store) < CLUSTER_VERSION_NEWEST)
            return false;
    return sim_rules_led(sim);
}

static bool all_are_fit(struct sim *sim) {
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (verdict_on(sim, &sim->nodes[i])) return false;
    return true;
}

static void set_backlog(const struct trial *trial, uint32_t percent) {
    for (uint32_t i = 0; i < trial->sim->config.nodes; i++) {
        struct sim_node *node = &trial->sim->nodes[i];
        if (node == trial->victim || !has_victim(trial))
            node->host.engine->backlog_percent = percent;
    }
}

/* The backlog shrinks once the node leads nothing, and that must not acquit it. */
static void try_backlog(struct sim *sim, enum fault fault) {
    sim_run_until(sim, sim_rules_led, "ranges are led after a half failure");
    const struct trial trial = {
        .sim = sim, .fault = fault, .victim = sim_rules_leader(sim, sim_some_range(sim))};
    sim_note(sim, "node %u: half fails in way %d", trial.victim->host.number, (int)fault);
    set_backlog(&trial, BACKLOG_PERCENT);
    suffer(&trial, NOTICE_US + SIM_SECOND_US, false);
    set_backlog(&trial, MILD_BACKLOG_PERCENT);
    if (has_victim(&trial)) suffer(&trial, (PLAN_ACQUIT_MS * UINT64_C(1000)) + WATCH_US, true);
    set_backlog(&trial, 0);
    sim_run_until(sim, all_are_fit, "a node that has recovered is acquitted");
}

void sim_unfit_run(struct sim *sim) {
    sim_run_until(sim, is_upgraded, "the cluster reaches the newest version");
    struct trial trial = {.sim = sim, .fault = (enum fault)prng_below(&sim->prng, BACKLOG)};
    trial.victim = sim_rules_leader(sim, sim_some_range(sim));
    trial.resends_soon = sim->options.seed % 2 == 0;
    sim_note(sim, "node %u: half fails in way %d", trial.victim->host.number, (int)trial.fault);
    if (trial.fault == FULL_DISK) set_room(trial.victim, RANGE_ROOM_SCARCE);
    suffer(&trial, trial.fault == FULL_DISK ? NOTICE_US / 3 : NOTICE_US, false);
    if (trial.fault != ALL_LINKS_LOSSY) suffer(&trial, WATCH_US, true);
    if (trial.fault == FULL_DISK) set_room(trial.victim, RANGE_ROOM_ROOMY);
    sim_run_until(sim, all_are_fit, "a node that has recovered is acquitted");
    if (sim->options.seed % 3 == 0) try_backlog(sim, sim_chance(sim, 700) ? BACKLOG : ALL_BACKLOGS);
}
