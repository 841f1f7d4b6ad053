/* The faults of a run are over within seconds. This one lasts, and leaves every process running and
 * heard by placement. Meanwhile a client whose router reaches everybody tries to write one key. */
#include "tests/sim/rules/rules_health.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "placement/driver.h"
#include "placement/report/stalls.h"
#include "range/activity.h"
#include "tests/sim/rules/rules.h"

#define TRIALS_PER_MILLE 200U
#define LOOK_US 250000U
#define SECOND_US ((uint64_t)SIM_SECOND_US)
/* On top of the node's own patience, up to a second each: the client's pause, the first look, the
 * last look, one more after a change of workers, and the heartbeat. */
#define REPORT_US (5 * SECOND_US)
/* Leaders that come and go may hide a stall for so long. */
#define GAP_US (2 * SECOND_US)
#define RECOVERY_US (30 * SECOND_US)
#define CAUSE(name) (1U << STALL_##name)

struct trial {
    struct sim *sim;
    struct buf key;
    bool writing, holds_lock;
    uint64_t written_us;
};

/* ---- the client ---- */

static void submit(struct trial *trial, struct router_request request, router_done_fn *done) {
    struct sim_router *router = &trial->sim->routers[0];
    uint64_t host_us = sim_host_now_us(&router->host);
    request.deadline_us = host_us + 2 * SECOND_US;
    trial->sim->errands++;
    router_submit(router->router, &request, host_us, done, trial);
    sim_router_settle(router);
}

static void on_written(void *ctx, const struct router_reply *reply) {
    struct trial *trial = ctx;
    trial->sim->errands--;
    trial->writing = false;
    if (reply->code == ROUTER_OK) trial->written_us = trial->sim->now_us;
}

/* It goes through the log, where its guard refuses it. So the rows stay as other rules know them.
 */
static void write_key(struct trial *trial) {
    struct slice key = slice_from_buf(&trial->key);
    struct txn_guard guard = {.kind = TXN_GUARD_VERSION, .key = key, .version = 1};
    struct txn_op op = {.kind = TXN_OP_PUT, .key = key, .value = key};
    const struct txn_command command = {
        .guard_count = 1, .guards = &guard, .op_count = 1, .ops = &op};
    trial->writing = true;
    submit(trial, (struct router_request){.op = ROUTER_WRITE, .command = &command}, on_written);
}

static void on_claimed(void *ctx, const struct router_reply *reply) {
    ((struct trial *)ctx)->sim->errands--;
}

static void renew_lock(struct trial *trial) {
    const struct slice key = slice_from_buf(&trial->key);
    const struct range_claim claim = {
        .action = RANGE_CLAIM_RENEW, .age = 1, .request_id = SLICE_LITERAL("thinker")};
    submit(trial,
           (struct router_request){.op = ROUTER_GET, .key_count = 1, .keys = &key, .claim = &claim},
           on_claimed);
}

static void pass(struct trial *trial) {
    if (trial->holds_lock) renew_lock(trial);
    if (!trial->writing) write_key(trial);
    sim_run_us(trial->sim, LOOK_US);
}

/* ---- faults ---- */

static void set_room(struct sim_node *node, enum range_room room) {
    if (!node->store) return;
    range_store_set_room(node->store, room, SLICE_LITERAL("the disk is full"));
    sim_node_schedule(node);
}

static void fill_disks(struct trial *trial) {
    for (uint32_t i = 0; i < trial->sim->config.nodes; i++)
        set_room(&trial->sim->nodes[i], RANGE_ROOM_SCARCE);
}

static void fill_disks_but_one(struct trial *trial) {
    uint64_t spared = prng_below(&trial->sim->prng, trial->sim->config.nodes);
    for (uint32_t i = 0; i < trial->sim->config.nodes; i++)
        if (i != spared) set_room(&trial->sim->nodes[i], RANGE_ROOM_NONE);
}

static void hang_disks(struct trial *trial) {
    for (uint32_t i = 0; i < trial->sim->config.nodes; i++)
        trial->sim->nodes[i].host.sync_us = 100 * SECOND_US;
}

static void mute_oracle(struct trial *trial) {
    trial->sim->muted_kinds = 1U << SIM_GRANT;
}

static void cut_links(struct trial *trial) {
    struct sim *sim = trial->sim;
    for (uint32_t from = 0; from < sim->config.nodes; from++)
        for (uint32_t to = 0; to < sim->config.nodes; to++)
            sim->cut[from][to] = from != to && sim_chance(sim, 500);
}

/* Where no client locks, another rule objects to an answer that names no holder. */
static void hold_lock(struct trial *trial) {
    trial->holds_lock = trial->sim->config.transactions;
}

static const struct fault {
    const char *name;
    void (*begin)(struct trial *trial);
    uint32_t causes; /* that would be true */
    uint64_t patience_ms;
} faults[] = {
    {"all disks are full", fill_disks, CAUSE(NO_ROOM), RANGE_STALL_MS},
    {"all disks but one are full", fill_disks_but_one, CAUSE(NO_ROOM) | CAUSE(QUORUM),
     RANGE_STALL_MS},
    {"no sync ends", hang_disks, CAUSE(WORKER) | CAUSE(QUORUM), RANGE_STALL_MS},
    {"timestamps are lost", mute_oracle, CAUSE(TIMESTAMPS), RANGE_STALL_MS},
    {"links between nodes are cut", cut_links, CAUSE(QUORUM) | CAUSE(ELECTIONS), RANGE_STALL_MS},
    {"a lock for update is held", hold_lock, CAUSE(UPDATE_LOCK), RANGE_STALL_LOCK_MS},
};

static void heal(struct trial *trial) {
    struct sim *sim = trial->sim;
    trial->holds_lock = false;
    sim->muted_kinds = 0;
    sim_heal(sim);
    for (struct sim_node *node = sim->nodes; node < sim->nodes + sim->config.nodes; node++) {
        node->host.sync_us = sim->config.sync_us;
        for (uint32_t i = 0; i < sim->config.workers; i++) {
            struct sim_driver *driver = &node->drivers[i];
            driver->sync_done_us = min_u64(driver->sync_done_us, sim->now_us);
            driver->rest_until_us = min_u64(driver->rest_until_us, sim->now_us);
        }
        set_room(node, RANGE_ROOM_ROOMY);
    }
}

/* ---- what status says ---- */

struct said {
    uint32_t causes;
    bool lacks_leader; /* of a range or of placement */
};

static struct said read_status(struct sim *sim) {
    struct sim_member *leader = sim_rules_placement_leader(sim);
    struct placement_status status;
    if (!leader) return (struct said){.lacks_leader = true};
    placement_driver_status(leader->driver, sim_host_now_us(&leader->host), &status);
    struct said said = {.lacks_leader = status.ranges_without_leader > 0};
    for (uint32_t i = 0; i < status.node_count; i++)
        for (enum stall_cause cause = STALL_OTHER; cause < STALL_CAUSES; cause++)
            if (placement_stall_of(&status.nodes[i], cause)) said.causes |= 1U << cause;
    return said;
}

static void demand_reason(struct trial *trial, const struct fault *fault) {
    struct sim *sim = trial->sim;
    uint64_t long_us = fault->patience_ms * 1000 + REPORT_US;
    uint64_t began_us = sim->now_us, explained_us = sim->now_us;
    while (sim->now_us < began_us + long_us + SECOND_US) {
        pass(trial);
        struct said said = read_status(sim);
        if (said.lacks_leader || (said.causes & fault->causes)) explained_us = sim->now_us;
        if (trial->written_us > began_us + GAP_US) return; /* the fault has spared the key */
        if (sim->now_us < trial->written_us + long_us || sim->now_us < explained_us + GAP_US)
            continue;
        sim_rules_note_ranges(sim);
        sim_broken(sim, "if a client cannot write for long, status says why",
                   "%s, but status has only the causes %#x", fault->name, said.causes);
    }
}

static void demand_recovery(struct trial *trial) {
    struct sim *sim = trial->sim;
    uint64_t healed_us = sim->now_us;
    while (trial->written_us <= healed_us || read_status(sim).causes != 0) {
        if (sim->now_us > healed_us + RECOVERY_US)
            sim_broken(sim, "a stall ends with its cause",
                       "last written at %" PRIu64 " us; status has the causes %#x",
                       trial->written_us, read_status(sim).causes);
        pass(trial);
    }
}

static bool errands_ended(struct sim *sim) {
    return sim->errands == 0;
}

void sim_rules_try_half_failure(struct sim *sim) {
    if (!sim_chance(sim, TRIALS_PER_MILLE)) return;
    const struct fault *fault = &faults[prng_below(&sim->prng, sizeof(faults) / sizeof(faults[0]))];
    struct trial trial = {.sim = sim};
    sim_clients_cut(sim, (uint32_t)prng_below(&sim->prng, sim->config.groups), &trial.key);
    buf_printf(&trial.key, "/probe");
    demand_recovery(&trial);
    sim_note(sim, "for a long time %s", fault->name);
    fault->begin(&trial);
    demand_reason(&trial, fault);
    heal(&trial);
    demand_recovery(&trial);
    sim_run_until(sim, errands_ended, "with everybody healthy every request comes to an end");
    buf_done(&trial.key);
}
