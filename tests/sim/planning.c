/* What people and starting members tell placement: the states of nodes (fates.c decides them), who
 * the members are, and that one of them comes back with an empty disk. Each wish is repeated to any
 * member that believes to lead, until its state shows it. The driver does all the planning. */
#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "placement/driver.h"
#include "raft/membership/id_set.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/sim/clients/steering.h"
#include "tests/sim/rules/rules.h"

#define LOOK_US 200000u
#define ZONES 3u
#define REPLACE_PER_MILLE 30u /* of the looks */

uint32_t sim_zone(const struct sim_node *node) {
    return node->host.number % ZONES + 1;
}

void sim_planning_note(struct sim_member *member) {
    const struct planner *planner = member->driver->planning.planner;
    const struct plan_operator *operator_;
    uint64_t cursor = 0;
    uint32_t count, total;
    if (!planner) return;
    while ((operator_ = planner_next(planner, &cursor)) != NULL)
        sim_note(member->host.sim, "placement %u still wants %" PRIx64 ": range %u, %s",
                 member->host.number, operator_->operator_id, (unsigned)operator_->range_id,
                 operator_->reason);
    const struct plan_problem *problems = planner_problems(planner, &count, &total);
    for (uint32_t i = 0; i < count; i++)
        sim_note(member->host.sim, "placement %u has a problem: node %u, range %u: %s",
                 member->host.number, (unsigned)problems[i].node_id, (unsigned)problems[i].range_id,
                 problems[i].text);
}

/* ---- nodes ---- */

static void on_state_set(void *ctx, const struct placement_admin_reply *reply) {
    const struct sim_node *node = ctx;
    if (reply->status == STATUS_OK)
        sim_note(node->host.sim, "node %u: placement knows its new state", node->host.number);
}

/* People try to forget a dead node at once: placement has to refuse while it has replicas. */
static enum placement_node_state wanted_state(const struct sim_node *node) {
    if (node->fate == SIM_GONE) return PLACEMENT_NODE_GONE;
    if (node->wish == PLAN_NODE_UP) return PLACEMENT_NODE_UP;
    return node->wish == PLAN_NODE_DRAINING ? PLACEMENT_NODE_DRAINING : PLACEMENT_NODE_REMOVING;
}

static bool knows_state(const struct sim_member *leader, const struct sim_node *node) {
    const struct placement_node *known =
        node->node_id ? placement_state_node(&leader->driver->state, node->node_id) : NULL;
    return !known || known->state == wanted_state(node);
}

static bool is_up(const struct placement_driver *driver, uint64_t node_id) {
    const struct placement_node *node = placement_state_node(&driver->state, node_id);
    return !node || node->state == PLACEMENT_NODE_UP || node->state == PLACEMENT_NODE_GONE;
}

/* After an unforced drain, no range needs this node together with others that are leaving. */
static void check_drain(const struct placement_driver *driver, uint64_t node_id) {
    for (uint32_t i = 0; i < driver->view.spans.count; i++) {
        const struct placement_descriptor *range = &driver->view.spans.pieces[i]->descriptor;
        uint32_t voters = 0;
        uint32_t leaving = 0;
        bool votes = false;
        for (uint32_t j = 0; !range->joint && j < range->replica_count; j++) {
            const uint64_t id = range->replicas[j].node_id;
            if (range->replicas[j].role == PLACEMENT_LEARNER) continue;
            voters++;
            votes |= id == node_id;
            leaving += id == node_id || !is_up(driver, id);
        }
        ASSERT(!votes || leaving == 1 || voters - leaving > voters / 2);
    }
}

/* People force a drain that is refused. */
static void set_state(struct sim_member *leader, struct sim_node *node) {
    static const char *const names[] = {"up", "draining", "removing", "forgotten"};
    char id[24];
    (void)snprintf(id, sizeof(id), "%" PRIu64, node->node_id);
    struct placement_admin_request request = {.what = PLACEMENT_ADMIN_NODE_SET,
                                              .node = slice_from_text(id),
                                              .key = SLICE_LITERAL("state"),
                                              .value = slice_from_text(names[wanted_state(node)])};
    struct placement_driver *driver = leader->driver;
    const uint64_t now_us = sim_host_now_us(&leader->host);
    const uint32_t proposed = driver->admin_waits.count;
    placement_driver_admin(driver, &request, now_us, on_state_set, node);
    if (wanted_state(node) != PLACEMENT_NODE_DRAINING) return;
    request.force = driver->admin_waits.count <= proposed;
    if (request.force)
        placement_driver_admin(driver, &request, now_us, on_state_set, node);
    else
        check_drain(driver, node->node_id);
}

/* ---- members ---- */

static void on_joined(void *ctx, const struct placement_join_reply *reply) {
    struct sim_member *member = ctx;
    if (reply->status == STATUS_OK && reply->member_id != member->host.number)
        member->successor_id = reply->member_id;
}

/* `member_id` 0: an empty directory asks for one, and has no address yet. */
static void join(struct sim_member *leader, struct sim_member *member, uint64_t member_id) {
    uint32_t number = member->host.number;
    char address[32];
    (void)snprintf(address, sizeof(address), "10.1.0.%u:7001", number);
    struct placement_join_request request = {
        .member_id = member_id,
        .command_version = PLACEMENT_COMMAND_VERSION,
        .address = member_id ? slice_from_text(address) : SLICE_EMPTY,
    };
    request.uuid.bytes[0] = (uint8_t)number;
    request.uuid.bytes[1] = member_id != number;
    placement_driver_join(leader->driver, &request, sim_host_now_us(&leader->host), on_joined,
                          member);
}

static bool knows_address(const struct sim_member *leader, const struct sim_member *member) {
    const struct placement_member *record =
        placement_member_of(&leader->driver->state.members, sim_member_id(member));
    return record && record->address[0];
}

static void replace_disk(struct sim *sim, struct sim_member *member) {
    struct sim_host *host = &member->host;
    if (host->up) sim_host_stop(host, SIM_END_CRASH);
    sim_note(sim, "placement %u: has lost its disk, and is member %u from now on", host->number,
             (unsigned)member->successor_id);
    storage_close(host->engine);
    host->engine = memory_engine_new();
    memory_engine_seed(host->engine, prng_next(&sim->prng));
    sim->rules->promises[host->index][PLACEMENT_RAFT_GROUP] = (struct promise_rules){0};
    member->successor_incarnation = host->incarnation + 1;
    sim->life.members_replaced++;
    sim_host_start(host);
}

/* ---- all wishes ---- */

static void tell(struct sim_host *host, void *ctx) {
    struct sim_member *leader = ctx;
    struct sim *sim = host->sim;
    for (uint32_t i = 0; i < sim->config.members; i++) {
        struct sim_member *member = &sim->members[i];
        if (!knows_address(leader, member) && (!member->dismissed || member->successor_id))
            join(leader, member, sim_member_id(member));
        else if (member == sim->replaced_member && !member->successor_id)
            join(leader, member, 0);
    }
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (!knows_state(leader, &sim->nodes[i])) set_state(leader, &sim->nodes[i]);
    if (sim->config.fate_pause_us > 0) sim_steering_tell(leader);
    sim_host_look_at_clock(host);
}

/* One member in a run loses its disk: three survive no second loss before the first is repaired. */
static void look(struct sim *sim, struct sim_timer *timer) {
    if (sim->hurting && sim->config.members > 1 && !sim->replaced_member &&
        sim_chance(sim, REPLACE_PER_MILLE))
        sim->replaced_member = &sim->members[prng_below(&sim->prng, sim->config.members)];
    for (uint32_t i = 0; i < sim->config.members; i++) {
        struct sim_member *member = &sim->members[i];
        if (member->successor_id && !member->successor_incarnation) replace_disk(sim, member);
        if (member->host.up && !member->host.paused && member->driver->serving_term)
            sim_host_run(&member->host, tell, member);
    }
    sim_timer_start(sim, timer, sim->now_us + sim_around(sim, LOOK_US));
}

void sim_planning_start(struct sim *sim) {
    if (!sim->config.plans) return;
    sim->wishes.fire = look;
    sim_timer_start(sim, &sim->wishes, sim->now_us);
}

bool sim_planning_fulfilled(struct sim *sim, const struct sim_member *leader) {
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (!knows_state(leader, &sim->nodes[i])) return false;
    for (uint32_t i = 0; i < sim->config.members; i++)
        if (!raft_id_set_has(&leader->driver->conf.voters, sim_member_id(&sim->members[i])))
            return false;
    return leader->driver->state.members.count == sim->config.members &&
           (sim->config.fate_pause_us == 0 || sim_steering_fulfilled(sim, leader));
}
