/* What holds of the replicas that placement moves:
 *
 *   only placement's newest leader orders anything, and its operators have later ids than all of
 *   earlier leaders
 *   an operator starts at the epoch that it was planned on, however late its round ends
 *   a node is replaced only after it was silent for as long as was set
 *   no range ever has fewer voters than it was asked to keep, and no vote goes to a silent node
 *   replicas share places no more than before, unless one of them was lost
 *   a range with a quorum and a spare node is repaired in a bounded time
 *   when all is well, moves stop, what was to be spread is, and an isolated prefix has its node */
#include <inttypes.h>

#include "placement/driver.h"
#include "tests/sim/rules/rules.h"

/* Silence that ended so short a time ago still explains what is done about it. */
#define AFTERMATH_US (15 * SIM_SECOND_US)
/* In the end: longer than an operator that failed rests, and than a learner is left over. */
#define REST_US (70 * SIM_SECOND_US)
/* For a repair: the setting replace-after, the first rest after a failure, and the copy. */
#define REPAIR_US (90 * SIM_SECOND_US)
/* Who was away so long, or started again, more than once leads nothing for some minutes. */
#define SILENCE_US (2 * SIM_SECOND_US)
#define FAULTS_MAX 2u /* the first start among them */
/* Between nodes of a zone: a range more or less is no reason to move one. */
#define UNEVEN_MAX 2u

/* ---- who is lost ---- */

static uint64_t patience_us(const struct sim *sim) {
    return sim->config.replace_after_ms * 990; /* clocks differ */
}

void sim_rules_heard(struct sim *sim, const struct sim_node *node) {
    struct placed_rules *placed = &sim->rules->placed;
    uint32_t at = node->host.number - 1;
    uint64_t silent_us = sim->now_us - placed->heard_us[at];
    if (silent_us >= SILENCE_US || placed->incarnations[at] != node->host.incarnation)
        placed->faults[at]++;
    placed->incarnations[at] = node->host.incarnation;
    if (silent_us >= patience_us(sim)) placed->lost_us[at] = sim->now_us;
    placed->heard_us[at] = sim->now_us;
}

/* Each time that a node becomes unfit counts towards its probation, as a silence does. */
static void note_unfit(struct sim *sim, const struct placement_unfit *unfit) {
    struct placed_rules *placed = &sim->rules->placed;
    for (uint32_t at = 0; at < sim->config.nodes; at++) {
        bool named = false;
        for (uint32_t i = 0; i < unfit->count; i++)
            if (unfit->node_ids[i] == sim->nodes[at].node_id) named = true;
        placed->faults[at] += named && !placed->unfit[at];
        placed->unfit[at] = named;
    }
}

static bool was_lost(const struct sim *sim, const struct sim_node *node, uint64_t within_us) {
    const struct placed_rules *placed = &sim->rules->placed;
    uint32_t at = node->host.number - 1;
    return node->fate != SIM_LIVES || node->wish == PLAN_NODE_REMOVING ||
           sim->now_us - placed->heard_us[at] >= patience_us(sim) ||
           (placed->lost_us[at] > 0 && sim->now_us - placed->lost_us[at] < within_us);
}

/* ---- operators ---- */

/* A vote goes only to a node that this leader has heard lately, and none is given up without that
 * unless the range has too many (sim_rules_placed). */
static void check_target_lives(struct sim *sim, const struct sim_member *member, uint64_t node_id) {
    const struct sim_node *to = sim_node_by_id(sim, node_id);
    uint64_t silent_us = sim->now_us - (to ? sim->rules->placed.heard_us[to->host.number - 1] : 0);
    if (silent_us > member->driver->config.silence_ms * 1100) /* clocks differ */
        sim_broken(sim, "an operator does not lower the number of live voters",
                   "its target, node id %" PRIu64 ", was heard %" PRIu64 " ms ago", node_id,
                   silent_us / 1000);
}

static void check_epoch(struct sim *sim, const struct sim_member *member,
                        const struct plan_operator *planned) {
    const struct placement_view_range *range =
        placement_view_range(&member->driver->view, planned->range_id);
    if (range && range->newest_epoch.conf_version <= planned->conf_version &&
        range->newest_epoch.span_version <= planned->span_version)
        return;
    sim_broken(sim, "an operator starts at the epoch that it was planned on",
               "range %" PRIu64 " has changed since", planned->range_id);
}

static void check_new(struct sim *sim, const struct sim_member *member,
                      const struct plan_operator *operator_) {
    const struct plan_step *step = &operator_->steps[0];
    sim_note(sim, "placement %u wants %" PRIx64 ": range %u, %s, to %u from %u: %s",
             member->host.number, operator_->operator_id, (unsigned)operator_->range_id,
             plan_scheduler_name(operator_->scheduler), (unsigned)step->to, (unsigned)step->from,
             operator_->reason);
    sim->life.operators++;
    if (operator_->scheduler != PLAN_BY_HAND) check_epoch(sim, member, operator_);
    if (step->to) check_target_lives(sim, member, step->to);
    const struct sim_node *from = step->from ? sim_node_by_id(sim, step->from) : NULL;
    for (uint32_t i = 0; operator_->scheduler == PLAN_BY_HAND && i < operator_->step_count; i++)
        if (operator_->steps[i].from)
            sim->rules->placed
                .evicted[sim_node_by_id(sim, operator_->steps[i].from)->host.number - 1]++;
    if (operator_->scheduler != PLAN_REPAIR || !step->to || !step->from) return;
    if (!was_lost(sim, from, 2 * SIM_SECOND_US))
        sim_broken(sim, "a node is replaced after the time that was set",
                   "node %u was heard %" PRIu64 " ms ago", from->host.number,
                   (sim->now_us - sim->rules->placed.heard_us[from->host.number - 1]) / 1000);
}

void sim_rules_planned(struct sim *sim, const struct sim_member *member) {
    struct placed_rules *placed = &sim->rules->placed;
    const struct plan_operator *operator_;
    const struct planner *planner = member->driver->planning.planner;
    uint64_t cursor = placed->last_operator;
    if (!planner) return;
    planner_check(planner);
    while ((operator_ = planner_next(planner, &cursor)) != NULL)
        check_new(sim, member, operator_);
    if (planner_operator_count(planner) > 0) placed->busy_us = sim->now_us;
    if (cursor > placed->last_operator) placed->last_operator = cursor;
}

void sim_rules_orders(struct sim *sim, const struct sim_member *member,
                      const struct placement_heartbeat_reply *reply) {
    if (reply->status == STATUS_OK) note_unfit(sim, &reply->unfit);
    struct placed_rules *placed = &sim->rules->placed;
    uint64_t term = raft_term(member->driver->raft);
    if (reply->order_count == 0 && reply->range_ids_count == 0) return;
    if (sim_rules_placement_leader(sim) != member)
        sim_broken(sim, "only placement's newest leader gives orders and ids",
                   "member %u did in term %" PRIu64 ", and does not lead or not the newest",
                   member->host.number, term);
    if (term > placed->term) {
        placed->term = term;
        placed->earlier_operator = placed->ordered_operator;
    }
    for (uint32_t i = 0; i < reply->order_count; i++) {
        uint64_t id = reply->orders[i].operator_id;
        if (id <= placed->earlier_operator)
            sim_broken(sim, "a later leader's operators have later ids",
                       "%" PRIx64 " of member %u, after %" PRIx64, id, member->host.number,
                       placed->earlier_operator);
        if (id > placed->ordered_operator) placed->ordered_operator = id;
    }
}

/* ---- replicas ---- */

struct half {
    uint32_t voters, crowding; /* pairs in one zone */
};

static bool votes(enum range_replica_role role, bool outgoing) {
    if (role == RANGE_VOTER) return true;
    return outgoing ? role == RANGE_VOTER_OUTGOING || role == RANGE_VOTER_DEMOTING
                    : role == RANGE_VOTER_INCOMING;
}

static struct half look_at(struct sim *sim, const struct range_descriptor *descriptor,
                           bool outgoing) {
    uint32_t zones[RANGE_REPLICAS_MAX];
    struct half half = {0};
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        if (!votes(descriptor->replicas[i].role, outgoing)) continue;
        uint32_t zone = sim_zone(sim_node_by_id(sim, descriptor->replicas[i].node_id));
        for (uint32_t j = 0; j < half.voters; j++)
            half.crowding += zones[j] == zone;
        zones[half.voters++] = zone;
    }
    return half;
}

static bool loses_a_lost_one(struct sim *sim, const struct range_descriptor *from,
                             const struct range_descriptor *to) {
    for (uint32_t i = 0; i < from->replica_count; i++) {
        const struct range_replica_ref *now =
            range_descriptor_replica(to, from->replicas[i].replica_id);
        if ((!now || !votes(now->role, false)) &&
            was_lost(sim, sim_node_by_id(sim, from->replicas[i].node_id), AFTERMATH_US))
            return true;
    }
    return false;
}

void sim_rules_placed(struct sim *sim, const struct range_descriptor *from,
                      const struct range_descriptor *to) {
    if (!sim->config.plans || from->replica_count == 0) return;
    struct half before = look_at(sim, from, false), after = look_at(sim, to, false);
    if (after.voters < sim->config.replication_factor)
        sim_broken(sim, "no range has fewer voters than it was asked to keep",
                   "range %" PRIu64 " has %u since version %" PRIu64, to->range_id, after.voters,
                   to->epoch.conf_version);
    if (sim->config.zones && after.voters == before.voters && after.crowding > before.crowding &&
        !loses_a_lost_one(sim, from, to))
        sim_broken(sim, "replicas share places no more than before",
                   "range %" PRIu64 ", version %" PRIu64, to->range_id, to->epoch.conf_version);
}

/* ---- repairs ---- */

static bool has_spare_node(const struct sim *sim, const struct range_descriptor *descriptor) {
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node->fate == SIM_LIVES && node->wish == PLAN_NODE_UP &&
            !range_descriptor_on_node(descriptor, node->node_id))
            return true;
    }
    return false;
}

/* The bound counts from the last fault. Rests double with each failure, so the last one is at most
 * as much longer than the first as the faults have lasted. */
void sim_rules_repairs(struct sim *sim) {
    struct placed_rules *placed = &sim->rules->placed;
    if (sim->hurting) placed->hurt_us = sim->now_us;
    if (sim->hurting || sim->now_us < (2 * placed->hurt_us) + REPAIR_US) return;
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct sim_node *leader = sim_rules_leader(sim, range_id);
        if (!leader) continue;
        const struct range_descriptor *descriptor = &sim_replica_on(leader, range_id)->descriptor;
        for (uint32_t i = 0; i < descriptor->replica_count; i++) {
            const struct sim_node *node = sim_node_by_id(sim, descriptor->replicas[i].node_id);
            if (node->fate != SIM_GONE || descriptor->replicas[i].role == RANGE_LEARNER ||
                !has_spare_node(sim, descriptor))
                continue;
            sim_members_note(sim);
            sim_broken(sim, "a range with a quorum and a spare node is repaired in a bounded time",
                       "range %" PRIu64 " still has a voter on node %u", range_id,
                       node->host.number);
        }
    }
}

/* ---- in the end ---- */

/* The rest begins anew: ranges that commit together stay on one node for another minute. */
void sim_rules_load_ended(struct sim *sim) {
    sim->rules->placed.busy_us = sim->now_us;
}

bool sim_rules_placed_at_rest(struct sim *sim) {
    const struct sim_member *leader = sim_rules_placement_leader(sim);
    if (!leader || !leader->driver->planning.planner || !sim_planning_fulfilled(sim, leader))
        return false;
    return !sim_fates_missed(sim) && sim->now_us - sim->rules->placed.busy_us >= REST_US;
}

struct share {
    uint32_t replicas, leaders;
    bool can_hand_over; /* it leads a range that another node may lead */
};

static bool may_lead(const struct sim *sim, uint32_t node) {
    const struct placed_rules *placed = &sim->rules->placed;
    return placed->faults[node] <= FAULTS_MAX && placed->dedicated != &sim->nodes[node];
}

static bool has_successor(struct sim *sim, uint64_t range_id, uint32_t leader) {
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (i != leader && may_lead(sim, i) && sim_replica_on(&sim->nodes[i], range_id))
            return true;
    return false;
}

static void check_even(struct sim *sim, const char *what, const struct sim_node *a, uint32_t has_a,
                       const struct sim_node *b, uint32_t has_b) {
    if (has_a <= has_b + UNEVEN_MAX) return;
    sim_rules_note_ranges(sim);
    sim_broken(sim, "what was to be spread is spread", "node %u has %u %s, node %u has %u",
               a->host.number, has_a, what, b->host.number, has_b);
}

static void check_isolated(struct sim *sim, const struct placement_isolation *isolation) {
    static const char *const rule = "an isolated prefix has a range and a node to itself";
    const struct slice prefix = slice_from_buf(&isolation->prefix);
    struct placed_rules *placed = &sim->rules->placed;
    bool has_end = false;
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct sim_node *leader = sim_rules_leader(sim, range_id);
        if (!leader) return;
        const struct slice start =
            slice_from_buf(&sim_replica_on(leader, range_id)->descriptor.start);
        if (slice_equal(start, prefix)) placed->dedicated = leader;
        if (slice_equal(start, slice_from_buf(&isolation->end))) has_end = true;
    }
    if (!placed->dedicated || !has_end) sim_broken(sim, rule, "it is not split off");
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct range_replica *replica = sim_replica_on(placed->dedicated, range_id);
        if (replica && replica->leads &&
            !slice_has_prefix(slice_from_buf(&replica->descriptor.start), prefix) &&
            has_successor(sim, range_id, placed->dedicated->host.number - 1))
            sim_broken(sim, rule, "node %u leads range %" PRIu64 " too",
                       placed->dedicated->host.number, range_id);
    }
}

void sim_rules_spread(struct sim *sim) {
    const struct placement_isolations *isolations =
        &sim_rules_placement_leader(sim)->driver->state.options.isolations;
    struct share shares[SIM_NODES_MAX] = {0};
    if (isolations->count > 0) check_isolated(sim, &isolations->items[0]);
    SIM_EACH_RANGE(sim, slot, range_id) {
        for (uint32_t i = 0; i < sim->config.nodes; i++) {
            const struct range_replica *replica = sim_replica_on(&sim->nodes[i], range_id);
            if (!replica) continue;
            shares[i].replicas++;
            shares[i].leaders += replica->leads;
            shares[i].can_hand_over |= replica->leads && has_successor(sim, range_id, i);
        }
    }
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        for (uint32_t j = 0; j < sim->config.nodes; j++) {
            const struct sim_node *a = &sim->nodes[i], *b = &sim->nodes[j];
            if (a->fate != SIM_LIVES || b->fate != SIM_LIVES) continue;
            /* Replicas that have left a full disk, or by hand, do not return within the hour. */
            if (!sim->config.unfit && (!sim->config.zones || sim_zone(a) == sim_zone(b)))
                check_even(sim, "replicas", a, shares[i].replicas, b,
                           shares[j].replicas + sim->rules->placed.evicted[j]);
            if (may_lead(sim, i) && may_lead(sim, j) && shares[i].can_hand_over)
                check_even(sim, "leaders", a, shares[i].leaders, b, shares[j].leaders);
        }
    }
}
