/* The scenario `commands`: one admin command at a time fails midway, and service is demanded.
 *
 * The command's target, placement's leader or the range's leader dies, pauses or restarts just
 * before the command or during it. Nothing else is hurt, and no later fault helps the cluster out.
 * While the victim is still away, and again when it is back:
 *
 *   placement has a leader with a lease, every range is led, and clients are served
 *   no range's leader that is awake stays without the right to a lease
 *   placement does not advise an unsafe recovery, and no comparison of replicas raises an alarm */
#include <inttypes.h>
#include <stdio.h>

#include "placement/driver.h"
#include "placement/service/service.h"
#include "range/maintenance.h"
#include "tests/sim/rules/rules.h"

#define POLL_US 20000u
#define SERVICE_US (10 * SIM_SECOND_US)
/* `flotilla admin members` asks again until it sees the result. */
#define ASK_AGAIN_US 50000u
#define INSIST_US (2 * SIM_SECOND_US)

struct trial {
    struct sim *sim;
    const struct command *command;
    struct sim_member *member; /* the target of a command about members */
    uint64_t range_id;
    struct sim_node *holder;   /* has a replica of the range; the target of a command about nodes */
    struct sim_node *newcomer; /* has none; NULL: all nodes have one */
    struct sim_host *victim;
    struct buf key; /* where to split or merge */
    char node_id[24];
};

enum subject { ABOUT_MEMBER, ABOUT_HOLDER, ABOUT_NEWCOMER };

struct command {
    const char *name;
    enum subject subject;
    void (*give)(struct trial *trial);
    bool insists;      /* it is given again and again for INSIST_US */
    bool takes_member; /* its target goes away, so the majority cannot spare another member */
    bool replaces;     /* and comes back under a new id, which a run has room for once */
};

/* ---- asking placement ---- */

struct asking {
    struct trial *trial;
    struct sim_member *leader;
    struct placement_admin_request request;
};

static void note_answer(void *ctx, const struct placement_admin_reply *reply) {
    struct sim *sim = ctx;
    sim->life.commands_taken += reply->status == STATUS_OK;
    sim_note(sim, "placement answers %s %.*s", status_name(reply->status),
             reply->status ? (int)reply->text.len : 0,
             reply->status ? (const char *)reply->text.data : "");
}

static void at_leader(struct trial *trial, void (*work)(struct sim_host *host, void *ctx),
                      struct placement_admin_request request) {
    struct asking asking = {trial, sim_rules_placement_leader(trial->sim), request};
    if (!asking.leader || asking.leader->host.paused) return;
    sim_host_run(&asking.leader->host, work, &asking);
    sim_host_look_at_clock(&asking.leader->host);
}

static void serve_admin(struct sim_host *host, void *ctx) {
    struct asking *asking = ctx;
    placement_driver_admin(asking->leader->driver, &asking->request, sim_host_now_us(host),
                           note_answer, host->sim);
}

static void ask(struct trial *trial, struct placement_admin_request request) {
    at_leader(trial, serve_admin, request);
}

/* ---- commands about members ---- */

static void serve_transfer(struct sim_host *host, void *ctx) {
    const struct asking *asking = ctx;
    struct slice text;
    /* A refusal is an outcome like any other: only the service afterwards is judged. */
    enum status status = placement_driver_transfer_lead(
        asking->leader->driver, sim_member_id(asking->trial->member), sim_host_now_us(host), &text);
    host->sim->life.transfers += status == STATUS_OK && asking->leader != asking->trial->member;
}

static void transfer_placement(struct trial *trial) {
    at_leader(trial, serve_transfer, (struct placement_admin_request){0});
}

static void serve_removal(struct sim_host *host, void *ctx) {
    const struct asking *asking = ctx;
    struct slice text;
    enum status status =
        placement_driver_remove_member(asking->leader->driver, sim_member_id(asking->trial->member),
                                       false, sim_host_now_us(host), &text);
    if (status == STATUS_OK) sim_note(host->sim, "placement %u: takes the removal", host->number);
}

static void remove_member(struct trial *trial) {
    trial->member->dismissed = true;
    at_leader(trial, serve_removal, (struct placement_admin_request){0});
}

/* planning.c lets an empty directory join in its place. */
static void add_member(struct trial *trial) {
    trial->sim->replaced_member = trial->member;
}

static void hand_over(struct sim_host *host, void *ctx) {
    const struct sim_member *member = ctx;
    if (placement_driver_hand_over(member->driver, sim_host_now_us(host)))
        sim_note(host->sim, "placement %u: hands over before it stops", host->number);
    sim_host_look_at_clock(host);
}

static void stop_member(struct trial *trial) {
    struct sim_host *host = &trial->member->host;
    if (host->up && !host->paused) sim_host_run(host, hand_over, trial->member);
}

static void set_setting(struct trial *trial) {
    ask(trial, (struct placement_admin_request){.what = PLACEMENT_ADMIN_SETTING_SET,
                                                .key = SLICE_LITERAL("moves"),
                                                .value = SLICE_LITERAL("7")});
}

static void set_rule(struct trial *trial) {
    ask(trial,
        (struct placement_admin_request){.what = PLACEMENT_ADMIN_RULE_SET,
                                         .rule.replicas = trial->sim->config.replication_factor});
}

static void resume_schedulers(struct trial *trial) {
    ask(trial, (struct placement_admin_request){.what = PLACEMENT_ADMIN_SCHEDULER_SET,
                                                .key = SLICE_LITERAL("all"),
                                                .value = SLICE_LITERAL("running")});
}

static void add_role(struct trial *trial) {
    ask(trial, (struct placement_admin_request){
                   .what = PLACEMENT_ADMIN_ACCESS_CHANGE,
                   .access = {.kind = ACCESS_ROLE_ADD, .role = SLICE_LITERAL("tellers")}});
}

static void finalize(struct trial *trial) {
    ask(trial, (struct placement_admin_request){.what = PLACEMENT_ADMIN_UPGRADE_FINALIZE});
}

/* ---- commands about nodes ---- */

static void set_state(struct trial *trial, const char *state) {
    ask(trial, (struct placement_admin_request){.what = PLACEMENT_ADMIN_NODE_SET,
                                                .node = slice_from_text(trial->node_id),
                                                .key = SLICE_LITERAL("state"),
                                                .value = slice_from_text(state),
                                                .force = strcmp(state, "draining") == 0});
}

static void drain_node(struct trial *trial) {
    trial->holder->wish = PLAN_NODE_DRAINING;
    set_state(trial, "draining");
}

static void decommission_node(struct trial *trial) {
    trial->holder->wish = PLAN_NODE_REMOVING;
    set_state(trial, "removing");
}

/* ---- commands about ranges ---- */

static void add_operator(struct trial *trial, const char *kind,
                         struct placement_admin_request request) {
    request.what = PLACEMENT_ADMIN_OPERATOR_ADD;
    request.range_id = trial->range_id;
    request.key = slice_from_text(kind);
    ask(trial, request);
}

static void move_replica(struct trial *trial) {
    if (!trial->newcomer) return;
    add_operator(trial, "move",
                 (struct placement_admin_request){.to_node = trial->newcomer->node_id,
                                                  .from_node = trial->holder->node_id});
}

static void cancel_move(struct trial *trial) {
    move_replica(trial);
    sim_run_us(trial->sim, prng_below(&trial->sim->prng, SIM_SECOND_US));
    const struct sim_member *leader = sim_rules_placement_leader(trial->sim);
    const struct planner *planner = leader ? leader->driver->planning.planner : NULL;
    const struct plan_operator *move = planner ? planner_operator(planner, trial->range_id) : NULL;
    if (move)
        ask(trial, (struct placement_admin_request){.what = PLACEMENT_ADMIN_OPERATOR_CANCEL,
                                                    .operator_id = move->operator_id});
}

static void order_lead(struct trial *trial) {
    add_operator(trial, "lead",
                 (struct placement_admin_request){.to_node = trial->holder->node_id});
}

static void order_merge(struct trial *trial) {
    add_operator(trial, "merge", (struct placement_admin_request){0});
}

static void order_scatter(struct trial *trial) {
    add_operator(trial, "scatter", (struct placement_admin_request){0});
}

static void transfer_range(struct trial *trial) {
    sim_errand_transfer(trial->sim, trial->range_id, trial->holder->node_id);
}

static void cut_answered(void *ctx, const struct router_reply *reply) {
    struct sim *sim = ctx;
    sim->errands--;
    sim->life.commands_taken += reply->code == ROUTER_OK;
}

static void ask_router_to_cut(struct trial *trial, enum router_op op) {
    struct sim *sim = trial->sim;
    struct sim_router *router = &sim->routers[0];
    uint64_t host_us = sim_host_now_us(&router->host);
    const struct router_request request = {.op = op,
                                           .split_key = slice_from_buf(&trial->key),
                                           .deadline_us = host_us + 3 * SIM_SECOND_US};
    sim->errands++;
    router_submit(router->router, &request, host_us, cut_answered, sim);
    sim_router_settle(router);
}

static void split(struct trial *trial) {
    buf_clear(&trial->key);
    uint64_t group = prng_between(&trial->sim->prng, 1, trial->sim->config.groups - 1);
    sim_clients_cut(trial->sim, (uint32_t)group, &trial->key);
    ask_router_to_cut(trial, ROUTER_SPLIT);
}

static void merge(struct trial *trial) {
    if (trial->key.len > 0) ask_router_to_cut(trial, ROUTER_MERGE);
}

static void check(struct trial *trial) {
    struct sim_node *leader = sim_rules_leader(trial->sim, trial->range_id);
    if (!leader || leader->host.paused) return;
    const struct range_maintenance request = {.kind = RANGE_MAINTAIN_CHECKSUM,
                                              .range_id = trial->range_id,
                                              .check_id = prng_next(&trial->sim->prng) | 1};
    struct buf bytes = {0}, reply = {0};
    range_maintenance_encode(&bytes, &request);
    trial->sim->life.commands_taken +=
        range_store_maintain(leader->store, slice_from_buf(&bytes), &reply) == STATUS_OK;
    sim_node_wake(leader);
    buf_done(&reply);
    buf_done(&bytes);
}

static const struct command commands[] = {
    {"members transfer-leader", ABOUT_MEMBER, transfer_placement, .insists = true},
    {"members transfer-leader, once", ABOUT_MEMBER, .give = transfer_placement},
    {"members remove", ABOUT_MEMBER, remove_member, true, .takes_member = true, .replaces = true},
    {"members add", ABOUT_MEMBER, add_member, .takes_member = true, .replaces = true},
    {"a clean stop of a member", ABOUT_MEMBER, stop_member, .takes_member = true},
    {"settings set", ABOUT_MEMBER, .give = set_setting},
    {"rules set", ABOUT_MEMBER, .give = set_rule},
    {"schedulers resume", ABOUT_MEMBER, .give = resume_schedulers},
    {"roles add", ABOUT_MEMBER, .give = add_role},
    {"upgrade finalize", ABOUT_MEMBER, .give = finalize},
    {"node drain", ABOUT_HOLDER, .give = drain_node},
    {"node decommission", ABOUT_HOLDER, .give = decommission_node},
    {"move-replica, the source", ABOUT_HOLDER, .give = move_replica},
    {"move-replica, the destination", ABOUT_NEWCOMER, .give = move_replica},
    {"operators cancel", ABOUT_NEWCOMER, .give = cancel_move},
    {"an operator that leads", ABOUT_HOLDER, .give = order_lead},
    {"an operator that merges", ABOUT_HOLDER, .give = order_merge},
    {"an operator that scatters", ABOUT_NEWCOMER, .give = order_scatter},
    {"transfer-leader", ABOUT_HOLDER, .give = transfer_range},
    {"split", ABOUT_HOLDER, .give = split},
    {"merge", ABOUT_HOLDER, .give = merge},
    {"check", ABOUT_HOLDER, .give = check},
    {"check, again and again", ABOUT_HOLDER, check, .insists = true},
};

/* ---- service ---- */

static void check_advice(struct sim *sim) {
    for (uint32_t i = 0; i < sim->config.members; i++) {
        const struct sim_member *member = &sim->members[i];
        if (!member->host.up || !member->driver->planning.planner) continue;
        uint32_t count, total;
        const struct plan_problem *problems =
            planner_problems(member->driver->planning.planner, &count, &total);
        for (uint32_t j = 0; j < count; j++)
            if (strstr(problems[j].text, "unsafe-recover"))
                sim_broken(sim, "no unsafe recovery is advised while majorities live",
                           "placement %u: range %" PRIu64 " %s", member->host.number,
                           problems[j].range_id, problems[j].text);
    }
}

static void pass(struct sim *sim, uint64_t us) {
    for (uint64_t end_us = sim->now_us + us; sim->now_us < end_us; check_advice(sim))
        sim_run_us(sim, end_us - sim->now_us < POLL_US ? end_us - sim->now_us : POLL_US);
}

static bool placement_serves(struct sim *sim) {
    const struct sim_member *leader = sim_rules_placement_leader(sim);
    return leader && !leader->host.paused && placement_driver_may_answer(leader->driver);
}

static bool ranges_may_lease(struct sim *sim) {
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct sim_node *leader = sim_rules_leader(sim, range_id);
        if (!leader || leader->host.paused) return false;
        const struct raft *raft = sim_replica_on(leader, range_id)->raft;
        if (sim->config.lease_reads && raft_lease_forfeited(raft) && !raft_quiet(raft))
            return false;
    }
    return sim_rules_none_frozen(sim);
}

static bool requests_ended(struct sim *sim) {
    return sim_clients_idle(sim) && sim->errands == 0;
}

static void await(struct sim *sim, bool (*condition)(struct sim *sim), const char *rule) {
    for (uint64_t end_us = sim->now_us + SERVICE_US; !condition(sim); sim_run_us(sim, POLL_US)) {
        if (sim->now_us < end_us) continue;
        sim_clients_note_busy(sim);
        sim_members_note(sim);
        sim_rules_note_ranges(sim);
        sim_broken(sim, rule, "not within %u s", SERVICE_US / SIM_SECOND_US);
    }
}

static void check_verdicts(struct sim *sim) {
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct sim_node *leader = sim_rules_leader(sim, range_id);
        if (leader && sim_replica_on(leader, range_id)->range_state.compared.damaged_ms)
            sim_broken(sim, "whole replicas are never called damaged", "range %" PRIu64, range_id);
    }
}

/* Clients give up on a request at its deadline, so that it ends proves nothing by itself. */
static void demand_service(struct sim *sim) {
    await(sim, placement_serves, "placement serves after a command that failed");
    await(sim, ranges_may_lease, "ranges are led, with leases, after a command that failed");
    uint64_t decided = sim_clients_decided(sim);
    pass(sim, SIM_SECOND_US / 2);
    sim_clients_rest(sim);
    await(sim, requests_ended, "requests end after a command that failed");
    if (sim_clients_decided(sim) == decided)
        sim_broken(sim, "clients are served after a command that failed", "none was");
    check_verdicts(sim);
    sim_clients_go_on(sim);
}

/* ---- a trial ---- */

static struct sim_node *some_node(struct trial *trial, bool with_replica) {
    struct sim *sim = trial->sim;
    const struct sim_node *leader = sim_rules_leader(sim, trial->range_id);
    const struct range_descriptor *range = &sim_replica_on(leader, trial->range_id)->descriptor;
    uint64_t first = prng_below(&sim->prng, sim->config.nodes);
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        struct sim_node *node = &sim->nodes[(first + i) % sim->config.nodes];
        if ((range_descriptor_on_node(range, node->node_id) != NULL) == with_replica) return node;
    }
    return NULL;
}

static struct sim_host *choose_victim(struct trial *trial) {
    struct sim *sim = trial->sim;
    struct sim_host *placement = &sim_rules_placement_leader(sim)->host;
    uint64_t dice = prng_below(&sim->prng, 4);
    if (dice == 0) return placement;
    if (trial->command->subject == ABOUT_MEMBER) /* or whoever would succeed it */
        return dice == 1 ? &sim->members[prng_below(&sim->prng, sim->config.members)].host
                         : &trial->member->host;
    if (dice == 1) return &sim_rules_leader(sim, trial->range_id)->host;
    bool newcomer = trial->command->subject == ABOUT_NEWCOMER && trial->newcomer;
    return newcomer ? &trial->newcomer->host : &trial->holder->host;
}

static void choose(struct trial *trial) {
    struct sim *sim = trial->sim;
    do
        trial->command = &commands[prng_below(&sim->prng, sizeof(commands) / sizeof(commands[0]))];
    while (trial->command->replaces && sim->replaced_member);
    trial->member = &sim->members[prng_below(&sim->prng, sim->config.members)];
    if (trial->command->takes_member && sim_chance(sim, 500))
        trial->member = sim_rules_placement_leader(sim);
    trial->range_id = sim_some_range(sim);
    const struct sim_node *leader = sim_rules_leader(sim, trial->range_id);
    buf_assign(&trial->key,
               slice_from_buf(&sim_replica_on(leader, trial->range_id)->descriptor.end));
    trial->holder = some_node(trial, true);
    trial->newcomer = some_node(trial, false);
    (void)snprintf(trial->node_id, sizeof(trial->node_id), "%" PRIu64, trial->holder->node_id);
    trial->victim = choose_victim(trial);
}

static void strike(struct sim *sim, struct sim_host *victim) {
    uint64_t dice = prng_below(&sim->prng, 5);
    if (dice < 2) {
        sim_host_pause(victim, true);
        return;
    }
    sim_host_stop(victim, dice == 2 ? SIM_END_CRASH : SIM_END_KILL);
    if (dice == 4) sim_timer_start(sim, &victim->restart, sim->now_us + sim_around(sim, 5000));
}

static void revive(struct sim_host *host) {
    sim_host_pause(host, false);
    if (!host->up) sim_host_start(host);
}

/* Messages take a millisecond, and an order waits up to a second for a heartbeat. */
static void give_and_strike(struct trial *trial) {
    static const uint64_t spans_us[] = {1, 2000, 20000, 250000, 1200000};
    struct sim *sim = trial->sim;
    bool before = sim_chance(sim, 400);
    uint64_t gap_us = prng_below(&sim->prng, spans_us[prng_below(&sim->prng, before ? 4 : 5)]);
    if (before) {
        strike(sim, trial->victim);
        pass(sim, gap_us);
    }
    sim_note(sim, "command: %s; member %u, range %" PRIu64 ", node %u", trial->command->name,
             trial->member->host.number, trial->range_id, trial->holder->host.number);
    sim->life.commands++;
    trial->command->give(trial);
    if (!before) {
        pass(sim, gap_us);
        strike(sim, trial->victim);
    }
    for (uint32_t i = 0; trial->command->insists && i < INSIST_US / ASK_AGAIN_US; i++) {
        pass(sim, ASK_AGAIN_US);
        trial->command->give(trial);
    }
}

static bool is_whole(struct sim *sim) {
    return placement_serves(sim) && sim_rules_led(sim) &&
           (!sim->replaced_member || sim->replaced_member->successor_incarnation) &&
           sim_planning_fulfilled(sim, sim_rules_placement_leader(sim));
}

/* A member that was told to go does, whatever became of the command. */
static void see_member_off(struct trial *trial) {
    struct sim_host *host = &trial->member->host;
    pass(trial->sim, SIM_SECOND_US);
    revive(trial->victim);
    if (trial->command->replaces) {
        trial->sim->replaced_member = trial->member;
    } else {
        sim_host_stop(host, SIM_END_KILL);
        sim_host_start(host);
    }
}

static void run_trial(struct sim *sim) {
    struct trial trial = {.sim = sim};
    choose(&trial);
    give_and_strike(&trial);
    if (trial.command->takes_member) see_member_off(&trial);
    pass(sim, prng_below(&sim->prng, 4 * SIM_SECOND_US));
    demand_service(sim);
    revive(trial.victim);
    trial.holder->wish = PLAN_NODE_UP;
    pass(sim, SIM_SECOND_US);
    demand_service(sim);
    sim_run_until(sim, is_whole, "placement gets its members and the states of its nodes back");
    buf_done(&trial.key);
}

void sim_commands_run(struct sim *sim) {
    (void)sim_nodes_upgrade(sim); /* whether it was needed does not matter */
    sim_run_until(sim, is_whole, "a cluster comes up");
    for (uint64_t i = 0; i < sim->options.hurt_us / SIM_SECOND_US; i++) /* a trial for each */
        run_trial(sim);
}
