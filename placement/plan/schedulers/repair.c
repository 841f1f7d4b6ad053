/* Replicas that are lost are replaced, surplus ones removed.
 *
 * A node is lost when it was silent for `replace_after_ms`, when it has forgotten what it promised,
 * or when a person removes it while it is away. Until then its replicas are waited for: a node that
 * restarts is not repaired away. Ranges that stand still when one more node fails come first, and
 * a repair takes the place of other operators on its range.
 *
 * After mass loss (loss.c) only what a person gives up (PLAN_NODE_REMOVING) is replaced. */
#include <inttypes.h>
#include <stdio.h>

#include "placement/plan/schedulers.h"
#include "placement/plan/target.h"

/* A learner that no operator knows of was inherited in a split, or is of a move that an earlier
 * leader of placement ordered. Such an order lapses after five seconds (range/admin/orders.c). */
#define LEFTOVER_MS 10000u
/* Searches in vain per round; the next round goes on. */
#define SEARCHES_MAX 1000u

static bool is_lost(const struct plan_round *round, uint32_t node) {
    if (node == PLAN_NOWHERE) return true;
    const struct plan_node *row = &round->view->nodes[node];
    if (row->state == PLAN_NODE_REMOVING && !row->alive) return true;
    return !round->planner->mass_loss && plan_is_lost(round->view, row);
}

static bool has_budget(const struct plan_round *round) {
    return round->moves < round->view->settings.moves_max && round->searches < SEARCHES_MAX;
}

/* A slow replica is better than none, so an unfit node is taken if no other will do. A rule that
 * the range does not meet anyway, as after a typing error, blocks no repair. Data that lies wholly
 * within its rule's place never leaves it. */
static uint32_t find_target(struct plan_round *round, uint32_t range, uint32_t lost,
                            struct plan_obstacles *ret_obstacles) {
    struct plan_wish wish = {.range = range, .from = lost};
    uint32_t to = plan_target_for(round, &wish, ret_obstacles);
    if (to == PLAN_NOWHERE && ret_obstacles->busy == 0 && ret_obstacles->away > 0) {
        wish.accepts_slow = true;
        to = plan_target_for(round, &wish, ret_obstacles);
    }
    if (to != PLAN_NOWHERE || ret_obstacles->busy > 0 ||
        !plan_is_outside_rule(round->view, &round->view->ranges[range]))
        return to;
    wish = (struct plan_wish){.range = range, .from = lost, .ignores_rule = true};
    return plan_target_for(round, &wish, ret_obstacles);
}

static void replace(struct plan_round *round, uint32_t range, uint32_t lost) {
    const struct plan_view *view = round->view;
    const struct plan_range *row = &view->ranges[range];
    struct plan_obstacles obstacles;
    uint64_t node_id = lost == PLAN_NOWHERE ? 0 : view->nodes[lost].node_id;
    uint32_t to = find_target(round, range, lost, &obstacles);
    if (to != PLAN_NOWHERE) {
        const struct plan_node *node = &view->nodes[lost];
        if (node->unfit)
            (void)plan_move(round, PLAN_REPAIR, range, to, lost,
                            "node %s has lost acknowledged data",
                            plan_word(round->view, node_id).text);
        else
            (void)plan_move(round, PLAN_REPAIR, range, to, lost,
                            "node %s has been silent for %" PRIu64 " s",
                            plan_word(round->view, node_id).text, node->silent_ms / 1000);
        return;
    }
    if (obstacles.busy) return;
    char why[PLAN_REASON_BYTES_MAX];
    plan_obstacles_print(&obstacles, why);
    plan_problem(round->planner, node_id, row->range_id,
                 "cannot replace its replica on lost node %s: %s",
                 plan_word(round->view, node_id).text, why);
}

static void add(struct plan_round *round, uint32_t range, uint32_t voters, uint32_t wanted) {
    struct plan_obstacles obstacles;
    uint32_t to = find_target(round, range, PLAN_NOWHERE, &obstacles);
    if (to != PLAN_NOWHERE) {
        (void)plan_move(round, PLAN_REPAIR, range, to, PLAN_NOWHERE,
                        "it has only %" PRIu32 " of %" PRIu32 " replicas", voters, wanted);
        return;
    }
    if (obstacles.busy) return;
    char why[PLAN_REASON_BYTES_MAX];
    plan_obstacles_print(&obstacles, why);
    const struct plan_range *row = &round->view->ranges[range];
    plan_problem(round->planner, 0, row->range_id,
                 "has only %" PRIu32 " of %" PRIu32 " replicas%s: %s", voters, wanted,
                 round->view->rules[row->rule].of_own_rows
                     ? " (the cluster's own rows in it follow the strongest rule)"
                     : "",
                 why);
}

/* The replica that a range misses least: a lost one, else one that has to leave its node anyway,
 * else where it is isolated worst. Of those, one on a drained or unfit node, else on the fullest.
 * Never the leader's. */
static uint32_t least_missed(const struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    uint32_t worst = PLAN_NOWHERE;
    double worst_rank = -1;
    for (uint32_t i = 0; i < row->replica_count; i++) {
        uint32_t node = row->replicas[i].node;
        if (node == row->leader || node == PLAN_NOWHERE || row->replicas[i].role != PLAN_VOTER)
            continue;
        const struct plan_tally *tally = &round->tallies[node];
        double rank = (tally->has[PLAN_MEASURE_BYTES] + 1) / (tally->due[PLAN_MEASURE_BYTES] + 1);
        rank = (rank / (rank + 1) + !tally->takes) / 2 + plan_isolation(round, range, node, node);
        if (!tally->stays || !plan_rule_allows(round->view, row, node, node)) rank += 1e8;
        if (!plan_node_answers(round, node)) rank += 1e9;
        if (rank <= worst_rank) continue;
        worst = node;
        worst_rank = rank;
    }
    return worst;
}

/* With an even number of voters one less makes the quorum no larger: nothing is lost. */
static void remove_surplus(struct plan_round *round, uint32_t range, uint32_t voters,
                           uint32_t wanted) {
    uint32_t from = least_missed(round, range);
    if (from == PLAN_NOWHERE) return;
    uint32_t live = plan_live_voters(round, range) - plan_node_answers(round, from);
    if (live <= (voters - 1) / 2) return;
    if (!plan_move(round, PLAN_REPAIR, range, PLAN_NOWHERE, from,
                   "it has %" PRIu32 " replicas and needs %" PRIu32, voters, wanted))
        return;
    /* A leader gives up its last spare voter only by force. A silent voter is no spare, and a rule
     * for one replica was set with --force. */
    const struct plan_range *row = &round->view->ranges[range];
    plan_operators_of(round->planner, row->range_id)->operator_.force =
        !plan_node_answers(round, from) || (wanted == 1 && row->rule != 0);
}

/* A learner that is left over, PLAN_NOWHERE: none. */
static uint32_t leftover(const struct plan_range *row) {
    for (uint32_t i = 0; i < row->replica_count; i++)
        if (row->replicas[i].role == PLAN_LEARNER) return row->replicas[i].node;
    return PLAN_NOWHERE;
}

/* ---- operators that stand in the way ---- */

/* An operator keeps its range if it does the repair's work, or if a merge may have frozen a range.
 * The leader ends such a merge within seconds, one way or the other. */
static bool keeps_range(const struct plan_round *round, const struct plan_entry *entry,
                        uint32_t range) {
    const struct plan_step *step = &entry->operator_.steps[entry->operator_.at];
    if (entry->operator_.scheduler == PLAN_REPAIR) return true;
    if (step->kind == PLAN_STEP_MERGE)
        return round->view->ranges[entry->range].leader != PLAN_NOWHERE;
    if (step->kind != PLAN_STEP_MOVE || entry->range != range) return false;
    if (!plan_node_answers(round, plan_node_index(round->view, step->to))) return false;
    return !step->from || is_lost(round, plan_node_index(round->view, step->from));
}

/* Ends the operators that hold the range, but only if its repair can then begin at once. */
static void displace(struct plan_round *round, uint32_t range, uint32_t lost) {
    const struct plan_holders holders = plan_holders_of(round, range);
    const uint64_t lost_id = lost == PLAN_NOWHERE ? 0 : round->view->nodes[lost].node_id;
    struct plan_obstacles obstacles;
    for (uint32_t i = 0; i < holders.count; i++)
        if (keeps_range(round, holders.entries[i], range)) return;
    for (uint32_t i = 0; i < holders.count; i++)
        plan_suppose_ended(round, holders.entries[i], true);
    const bool can_begin = !round->view->ranges[range].damaged && has_budget(round) &&
                           plan_range_free_if_urgent(round, range, lost_id) &&
                           find_target(round, range, lost, &obstacles) != PLAN_NOWHERE;
    char why[PLAN_REASON_BYTES_MAX];
    (void)snprintf(why, sizeof(why), "range %" PRIu64 " needs a repair first",
                   round->view->ranges[range].range_id);
    for (uint32_t i = 0; i < holders.count; i++) {
        if (!can_begin) {
            plan_suppose_ended(round, holders.entries[i], false);
            continue;
        }
        plan_peers_follow(&round->peers, round->view, holders.entries[i], false);
        plan_operators_end(round->planner, holders.entries[i], PLAN_CANCELLED, why);
    }
}

/* ---- a range ---- */

struct census {
    uint32_t voters, live;
    uint32_t lost; /* the node of one lost voter; PLAN_NOWHERE: none */
};

static struct census count_voters(const struct plan_round *round, const struct plan_range *row) {
    struct census census = {.lost = PLAN_NOWHERE};
    for (uint32_t i = 0; i < row->replica_count; i++) {
        const uint32_t node = row->replicas[i].node;
        if (row->replicas[i].role != PLAN_VOTER) continue;
        census.voters++;
        if (plan_node_answers(round, node))
            census.live++;
        else if (node != PLAN_NOWHERE && is_lost(round, node))
            census.lost = node;
    }
    return census;
}

/* A range with keys of two rules is split before it grows, or the keys of the weaker rule would be
 * copied in vain. It does not wait if it lacks a replica that it had, or if no split is coming. */
static bool awaits_split(const struct plan_round *round, uint32_t range, struct census census) {
    const struct plan_view *view = round->view;
    const struct plan_range *row = &view->ranges[range];
    const bool is_whole = census.live == census.voters && census.voters % 2 == 1 &&
                          census.voters >= view->rules[0].replicas;
    return row->border.len > 0 && is_whole && !row->damaged && !plan_paused(round, PLAN_RULES) &&
           !round->planner->mass_loss &&
           !plan_memory_resting(&round->planner->memory, row->range_id, view->now_ms);
}

static void repair_range(struct plan_round *round, uint32_t range, bool urgent) {
    const struct plan_range *row = &round->view->ranges[range];
    const struct census census = count_voters(round, row);
    const uint32_t wanted = round->view->rules[row->rule].replicas;
    const uint32_t voters = census.voters, live = census.live, lost = census.lost;
    if (voters == 0) return; /* in a joint configuration, or its roles are yet to be reported */
    uint64_t lost_id = lost == PLAN_NOWHERE ? 0 : round->view->nodes[lost].node_id;
    if (urgent && live <= voters / 2)
        plan_problem(round->planner, lost_id, row->range_id,
                     "is unavailable: %" PRIu32 " of %" PRIu32
                     " voters answer, no majority; start the missing nodes, or see `flotilla "
                     "admin unsafe-recover --help`",
                     live, voters);
    if (live <= voters / 2 || urgent != (live == voters / 2 + 1)) return;
    if (voters < wanted && awaits_split(round, range, census)) return;
    const bool has_surplus = plan_has_surplus(round->view, row);
    if (round->busy[range] && !has_surplus && (lost != PLAN_NOWHERE || voters < wanted))
        displace(round, range, lost);
    if (!plan_range_free_if_urgent(round, range, lost_id) || !has_budget(round)) return;
    uint32_t extra = leftover(row);
    if (has_surplus)
        remove_surplus(round, range, voters, wanted);
    else if (lost != PLAN_NOWHERE)
        replace(round, range, lost);
    else if (voters < wanted)
        add(round, range, voters, wanted);
    else if (extra != PLAN_NOWHERE &&
             round->view->now_ms - round->planner->first_round_ms >= LEFTOVER_MS)
        (void)plan_move(round, PLAN_REPAIR, range, PLAN_NOWHERE, extra,
                        "a learner is left over from a move that did not finish");
}

/* Whether there is anything to do, at the cost of a look. */
static bool is_sound(const struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    if (row->replica_count != round->view->rules[row->rule].replicas) return false;
    for (uint32_t i = 0; i < row->replica_count; i++)
        if (row->replicas[i].role != PLAN_VOTER || !plan_node_answers(round, row->replicas[i].node))
            return false;
    return true;
}

void plan_repair(struct plan_round *round) {
    const struct plan_view *view = round->view;
    if (plan_paused(round, PLAN_REPAIR)) return;
    for (int urgent = 1; urgent >= 0; urgent--)
        for (uint32_t i = 0; i < view->range_count; i++)
            if (!is_sound(round, i)) repair_range(round, i, urgent == 1);
}
