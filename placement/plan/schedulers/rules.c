/* Replicas and leaders where the rules want them: at the places that a rule names, and as far apart
 * as the cluster allows. */
#include "base/memory.h"
#include "placement/plan/schedulers.h"
#include "placement/plan/target.h"

#define SEARCHES_MAX 2000u

/* How much the replicas of a range share places, all pairs together. */
static uint32_t crowding(const struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    uint32_t sum = 0;
    for (uint32_t i = 0; i < row->replica_count; i++)
        if (row->replicas[i].role == PLAN_VOTER && row->replicas[i].node != PLAN_NOWHERE)
            sum += plan_isolation(round, range, row->replicas[i].node, row->replicas[i].node);
    return sum / 2;
}

/* The least crowding that a rule's ranges can have now: nodes are taken one by one, each where it
 * shares least with those before. Places form a tree, so this finds the best. */
static uint32_t least_crowding(const struct plan_round *round, const struct plan_rule *rule) {
    const struct plan_view *view = round->view;
    uint32_t taken[PLAN_REPLICAS_MAX], count = 0, sum = 0;
    while (count < rule->replicas && count < PLAN_REPLICAS_MAX) {
        uint32_t best = PLAN_NOWHERE, best_cost = UINT32_MAX;
        for (uint32_t node = 0; node < view->node_count; node++) {
            uint32_t cost = 0;
            const struct plan_node *row = &view->nodes[node];
            bool wanted = rule->followers_only && count == 0
                              ? plan_is_in(row, rule->leader_level, rule->leader_place)
                              : plan_is_in(row, rule->replicas_level, rule->replicas_place);
            bool out = !round->tallies[node].takes || !wanted;
            for (uint32_t i = 0; i < count && !out; i++) {
                cost += plan_surely_shared_places(&view->nodes[node], &view->nodes[taken[i]],
                                                  rule->spread_over);
                out = taken[i] == node;
            }
            if (out || cost >= best_cost) continue;
            best = node;
            best_cost = cost;
        }
        if (best == PLAN_NOWHERE) break;
        taken[count++] = best;
        sum += best_cost;
    }
    return sum;
}

static void tell_unplaced(struct plan_round *round, uint32_t range,
                          const struct plan_obstacles *obstacles, const char *what) {
    char why[PLAN_REASON_BYTES_MAX];
    if (obstacles->busy) return;
    plan_obstacles_print(obstacles, why);
    plan_problem(round->planner, 0, round->view->ranges[range].range_id, "%s: %.100s", what, why);
}

/* A replica outside of the place that the rule names. Isolation is given up only for a rule that
 * has enough nodes to be met. */
static bool move_home(struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    const struct plan_rule *rule = &round->view->rules[row->rule];
    if (rule->replicas_level == 0) return false;
    for (uint32_t i = 0; i < row->replica_count; i++) {
        uint32_t node = row->replicas[i].node;
        if (plan_rule_allows(round->view, row, node, node)) continue;
        struct plan_obstacles obstacles;
        struct plan_wish wish = {
            .range = range, .from = node, .crowded = plan_rule_shortage(round->view, rule) == 0};
        uint32_t to = plan_target_for(round, &wish, &obstacles);
        if (to == PLAN_NOWHERE)
            tell_unplaced(round, range, &obstacles, "a replica is not where its rule requires");
        else
            (void)plan_move(round, PLAN_RULES, range, to, node,
                            "its rule allows no replica on node %s",
                            plan_word(round->view, round->view->nodes[node].node_id).text);
        return true;
    }
    return false;
}

/* False: no node is better for the replica on `from`. */
static bool isolate(struct plan_round *round, uint32_t range, uint32_t from) {
    struct plan_obstacles obstacles;
    uint32_t to = plan_target(round, range, from, &obstacles);
    if (to == PLAN_NOWHERE) return false;
    if (plan_isolation(round, range, to, from) >= plan_isolation(round, range, from, from)) {
        round->searches++;
        return false;
    }
    (void)plan_move(round, PLAN_RULES, range, to, from,
                    "node %s shares a location with another replica",
                    plan_word(round->view, round->view->nodes[from].node_id).text);
    return true;
}

/* Two replicas share a place that they need not share: the one that shares most moves, the leader's
 * rather not. */
static bool move_apart(struct plan_round *round, uint32_t range, uint32_t least) {
    const struct plan_range *row = &round->view->ranges[range];
    if (crowding(round, range) <= least) return false;
    uint32_t worst = PLAN_NOWHERE, worst_cost = 0;
    for (uint32_t i = 0; i < row->replica_count; i++) {
        uint32_t node = row->replicas[i].node, cost = plan_isolation(round, range, node, node);
        if (cost == 0 || cost < worst_cost) continue;
        if (cost == worst_cost && (node == row->leader || worst != row->leader)) continue;
        worst = node;
        worst_cost = cost;
    }
    if (isolate(round, range, worst)) return true;
    /* Its move may be barred by the exposure, while that of another is not. */
    for (uint32_t i = 0; round->has_missing_labels && i < row->replica_count; i++)
        if (row->replicas[i].node != worst && isolate(round, range, row->replicas[i].node))
            return true;
    return false;
}

/* Led elsewhere than the rule wants: handed over, or given a replica there first. */
static void lead_home(struct plan_round *round, uint32_t range) {
    const struct plan_view *view = round->view;
    const struct plan_range *row = &view->ranges[range];
    const struct plan_rule *rule = &view->rules[row->rule];
    uint32_t level = rule->leader_level;
    if (level == 0 || view->nodes[row->leader].places[level - 1] == rule->leader_place) return;
    const uint32_t heir = plan_heir(round, range);
    if (heir != PLAN_NOWHERE && plan_may_lead_if_needed(round, range, heir)) {
        (void)plan_transfer(round, PLAN_RULES, range, heir,
                            "its rule does not allow node %s to lead it",
                            plan_word(round->view, view->nodes[row->leader].node_id).text);
        return;
    }
    for (uint32_t i = 0; i < row->replica_count; i++)
        if (plan_rule_lets_lead(round, range, row->replicas[i].node)) return; /* just not now */
    for (uint32_t i = 0; i < row->replica_count; i++) {
        uint32_t node = row->replicas[i].node;
        struct plan_obstacles obstacles;
        struct plan_wish wish = {
            .range = range, .from = node, .level = level, .place = rule->leader_place};
        if (node == row->leader) continue;
        uint32_t to = plan_target_for(round, &wish, &obstacles);
        if (to == PLAN_NOWHERE) continue;
        (void)plan_move(round, PLAN_RULES, range, to, node,
                        "its rule requires a leader where it has no replica");
        return;
    }
}

/* A range has one rule, so it ends where that does. */
static void split_at_border(struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    struct plan_operator operator_ = {.range_id = row->range_id,
                                      .scheduler = PLAN_RULES,
                                      .step_count = 1,
                                      .steps = {{.kind = PLAN_STEP_SPLIT}},
                                      .span_version = row->span_version,
                                      .key = buf_from_slice(row->border),
                                      .reason =
                                          "a rule or an isolated prefix begins or ends within it"};
    plan_begin(round, range, &operator_);
}

void plan_rules(struct plan_round *round) {
    const struct plan_view *view = round->view;
    if (plan_paused(round, PLAN_RULES) || round->planner->mass_loss) return;
    uint32_t *least = memory_alloc(view->rule_count * sizeof(least[0]));
    for (uint32_t i = 0; i < view->rule_count; i++)
        least[i] = least_crowding(round, &view->rules[i]);
    const uint32_t first = round->planner->next_ruled_range;
    round->planner->next_ruled_range = 0;
    for (uint32_t turn = 0; turn < view->range_count; turn++) {
        const uint32_t i = (first + turn) % view->range_count;
        const struct plan_rule *rule = &view->rules[view->ranges[i].rule];
        if (round->searches >= SEARCHES_MAX) {
            round->planner->next_ruled_range = i;
            break;
        }
        if (view->ranges[i].border.len > 0 && plan_range_free(round, i)) split_at_border(round, i);
        if (rule->spread_over == 0 && rule->replicas_level == 0 && rule->leader_level == 0)
            continue;
        if (!plan_range_healthy(round, i)) continue;
        if (move_home(round, i) || move_apart(round, i, least[view->ranges[i].rule])) continue;
        lead_home(round, i);
    }
    memory_free(least);
}
