/* What placement tells people is so: once nothing changes any more, its status comes to agree with
 * the nodes and their replicas, and stays so over the heartbeats that follow. */
#include <inttypes.h>

#include "placement/driver.h"
#include "placement/report/stalls.h"
#include "tests/sim/rules/rules.h"

#define LOOK_US 100000u
#define AGREES_US 1200000u /* every node sends a heartbeat in that time */
/* What an overtaken heartbeat has said stands until the next complete round. */
#define PATIENCE_US (30 * SIM_SECOND_US)

/* The first that was found. */
struct difference {
    const char *what; /* NULL: none */
    uint64_t id, shown, truth;
};

struct comparison {
    struct sim *sim;
    struct placement_status status;
    uint64_t id; /* of the node or range that is being compared; 0: the cluster */
    struct difference difference;
};

void sim_rules_reported(struct sim *sim, const struct sim_member *member,
                        const struct placement_heartbeat_request *request) {
    for (uint32_t i = 0; i < request->gone_count; i++)
        if (placement_view_holds(&member->driver->view, request->gone[i], request->node_id))
            sim_broken(sim, "placement forgets a replica that is reported as gone",
                       "range %" PRIu64 ", node id %" PRIu64, request->gone[i], request->node_id);
}

static void expect(struct comparison *comparison, const char *what, uint64_t shown,
                   uint64_t truth) {
    if (shown != truth && !comparison->difference.what)
        comparison->difference = (struct difference){what, comparison->id, shown, truth};
}

/* NULL: the range has no leader. */
static const struct range_replica *leading_replica(struct sim *sim, uint64_t range_id) {
    struct sim_node *node = sim_rules_leader(sim, range_id);
    return node ? sim_replica_on(node, range_id) : NULL;
}

static void compare_range(struct comparison *comparison,
                          const struct placement_range_entry *shown) {
    const struct placement_descriptor *descriptor = shown->descriptor;
    struct sim_node *leader = sim_rules_leader(comparison->sim, descriptor->range_id);
    comparison->id = descriptor->range_id;
    expect(comparison, "leader of range", shown->leader_node, leader ? leader->node_id : 0);
    if (!leader) return;
    const struct range_replica *replica = sim_replica_on(leader, descriptor->range_id);
    expect(comparison, "term of range", shown->leader_term, raft_term(replica->raft));
    expect(comparison, "conf version of range", descriptor->epoch.conf_version,
           replica->descriptor.epoch.conf_version);
    expect(comparison, "span version of range", descriptor->epoch.span_version,
           replica->descriptor.epoch.span_version);
}

static void compare_node(struct comparison *comparison, const struct placement_node_status *shown) {
    struct sim *sim = comparison->sim;
    const struct sim_node *node = sim_node_by_id(sim, shown->node_id);
    uint32_t replicas = 0, leaders = 0;
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct range_replica *replica = leading_replica(sim, range_id);
        for (uint32_t i = 0; replica && i < replica->descriptor.replica_count; i++)
            replicas += replica->descriptor.replicas[i].node_id == shown->node_id;
        leaders += sim_rules_leader(sim, range_id) == node;
    }
    comparison->id = shown->node_id;
    expect(comparison, "alive, node", shown->alive, node->host.up);
    expect(comparison, "down, node", shown->down, !node->host.up);
    expect(comparison, "set back, node", shown->set_back, false);
    for (enum stall_cause cause = STALL_OTHER; cause < STALL_CAUSES; cause++)
        expect(comparison, "a stall of node", placement_stall_of(shown, cause) != NULL, false);
    expect(comparison, "replicas of node", shown->replicas, replicas);
    expect(comparison, "leaders of node", shown->leaders, leaders);
    /* Not how much: nodes report at different moments, and ranges write of their own accord. */
    expect(comparison, "unknown lag of node", shown->behind_entries == UINT64_MAX,
           !node->host.up && replicas > 0);
}

static void compare_counts(struct comparison *comparison) {
    struct sim *sim = comparison->sim;
    const struct placement_status *shown = &comparison->status;
    uint32_t nodes = 0, ranges = 0, under_replicated = 0;
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        nodes += sim->nodes[i].fate == SIM_LIVES;
    for (uint32_t i = 0; i < shown->node_count; i++)
        nodes += !sim_node_by_id(sim, shown->nodes[i].node_id);
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct range_replica *replica = leading_replica(sim, range_id);
        uint32_t live = 0;
        for (uint32_t i = 0; replica && i < replica->descriptor.replica_count; i++)
            live += sim_node_by_id(sim, replica->descriptor.replicas[i].node_id)->host.up;
        under_replicated += live < sim->config.replication_factor;
        ranges++;
    }
    comparison->id = 0;
    expect(comparison, "nodes", shown->node_count, nodes);
    expect(comparison, "ranges", shown->range_count, ranges);
    expect(comparison, "under-replicated", shown->ranges_under_replicated, under_replicated);
    expect(comparison, "without leader", shown->ranges_without_leader, 0);
    expect(comparison, "with learners", shown->ranges_with_learners, 0);
    expect(comparison, "joint", shown->ranges_joint, 0);
    expect(comparison, "replicas not made", shown->replicas_unconfirmed, 0);
}

static struct difference compare(struct sim *sim) {
    struct sim_member *leader = sim_rules_placement_leader(sim);
    struct comparison comparison = {.sim = sim};
    if (!leader) return (struct difference){.what = "leaders of placement", .truth = 1};
    placement_driver_status(leader->driver, sim_host_now_us(&leader->host), &comparison.status);
    for (uint32_t i = 0; i < comparison.status.range_count; i++)
        compare_range(&comparison, &comparison.status.ranges[i]);
    for (uint32_t i = 0; i < comparison.status.node_count; i++) {
        const struct placement_node_status *shown = &comparison.status.nodes[i];
        if (sim_node_by_id(sim, shown->node_id))
            compare_node(&comparison, shown);
        else /* it died before it learned its id, so nobody asked to forget it */
            expect(&comparison, "down, a node without id", shown->down, true);
    }
    compare_counts(&comparison);
    return comparison.difference;
}

void sim_rules_await_status(struct sim *sim) {
    uint64_t end_us = sim->now_us + PATIENCE_US, differed_us = sim->now_us;
    while (sim->now_us - differed_us < AGREES_US) {
        sim_run_us(sim, LOOK_US);
        struct difference difference = compare(sim);
        if (!difference.what) continue;
        differed_us = sim->now_us;
        if (sim->now_us < end_us) continue;
        sim_rules_note_ranges(sim);
        sim_broken(sim, "placement's status agrees with the cluster",
                   "%s (id %" PRIu64 "): it shows %" PRIu64 ", not %" PRIu64, difference.what,
                   difference.id, difference.shown, difference.truth);
    }
}
