#include "plan_fixture.h"

#include <string.h>

#include <criterion/criterion.h>

#include "base/assert.h"

void cluster_begin(struct cluster *cluster, uint32_t nodes, uint32_t ranges, uint32_t replicas) {
    memset(cluster, 0, sizeof(*cluster));
    for (uint32_t i = 0; i < nodes; i++)
        cluster->nodes[i] = (struct plan_node){.node_id = i + 1,
                                               .alive = true,
                                               .capacity_bytes = 1000000 * CLUSTER_MIB,
                                               .available_bytes = 1000000 * CLUSTER_MIB,
                                               .started_ms_ago = 86400000};
    for (uint32_t i = 0; i < ranges; i++) {
        struct plan_range *range = &cluster->ranges[i];
        ASSERT(nodes > 0);
        *range = (struct plan_range){.range_id = i + 1,
                                     .conf_version = 1,
                                     .span_version = 1,
                                     .bytes = 64 * CLUSTER_MIB,
                                     .leader = i % nodes,
                                     .replica_count = replicas};
        for (uint32_t j = 0; j < replicas; j++)
            range->replicas[j] = (struct plan_replica){(i + j) % nodes, PLAN_VOTER};
    }
    cluster->rules[0] = (struct plan_rule){.replicas = replicas};
    cluster->view = (struct plan_view){.now_ms = 1000,
                                       .complete = true,
                                       .node_count = nodes,
                                       .nodes = cluster->nodes,
                                       .range_count = ranges,
                                       .ranges = cluster->ranges,
                                       .rule_count = 1,
                                       .rules = cluster->rules};
    cluster->view.settings = settings_defaults();
    cluster->view.settings.node_moves_max = 2;      /* so that few ranges reach it */
    cluster->view.settings.balance_interval_ms = 0; /* a round without orders means: settled */
    cluster->planner = planner_new(100);
}

void cluster_end(struct cluster *cluster) {
    planner_check(cluster->planner);
    planner_free(cluster->planner);
    cluster->planner = NULL;
}

struct plan_node *cluster_node(struct cluster *cluster, uint64_t node_id) {
    return &cluster->nodes[node_id - 1];
}

struct plan_range *cluster_range(struct cluster *cluster, uint64_t range_id) {
    for (uint32_t i = 0; i < cluster->view.range_count; i++)
        if (cluster->ranges[i].range_id == range_id) return &cluster->ranges[i];
    return NULL;
}

void cluster_spread(struct cluster *cluster, uint32_t level, uint32_t places) {
    for (uint32_t i = 0; i < cluster->view.node_count; i++)
        cluster->nodes[i].places[level] = i % places + 1;
    if (cluster->rules[0].spread_over < level + 1) cluster->rules[0].spread_over = level + 1;
}

static void elect(struct cluster *cluster, struct plan_range *range) {
    range->leader = PLAN_NOWHERE;
    for (uint32_t i = 0; i < range->replica_count && range->leader == PLAN_NOWHERE; i++)
        if (cluster->nodes[range->replicas[i].node].alive) range->leader = range->replicas[i].node;
}

void cluster_kill(struct cluster *cluster, uint64_t node_id) {
    cluster_node(cluster, node_id)->alive = false;
    for (uint32_t i = 0; i < cluster->view.range_count; i++)
        if (cluster->ranges[i].leader == node_id - 1) elect(cluster, &cluster->ranges[i]);
}

void cluster_round(struct cluster *cluster) {
    cluster->view.now_ms += 1000;
    for (uint32_t i = 0; i < cluster->view.node_count; i++) {
        struct plan_node *node = &cluster->nodes[i];
        node->silent_ms = node->alive ? 0 : node->silent_ms + 1000;
        node->started_ms_ago += 1000;
    }
    planner_round(cluster->planner, &cluster->view);
    planner_check(cluster->planner);
}

static void move_replica(struct cluster *cluster, struct plan_range *range,
                         const struct plan_step *step) {
    uint32_t kept = 0, to = step->to ? (uint32_t)step->to - 1 : PLAN_NOWHERE;
    for (uint32_t i = 0; i < range->replica_count; i++)
        if (range->replicas[i].node + 1 != step->from && range->replicas[i].node != to)
            range->replicas[kept++] = range->replicas[i];
    if (to != PLAN_NOWHERE) {
        range->replicas[kept++] = (struct plan_replica){to, PLAN_VOTER};
        cluster->moved_bytes += range->bytes;
        cluster->moves++;
    }
    range->replica_count = kept;
    range->conf_version++;
    if (range->leader + 1 == step->from) elect(cluster, range);
}

static void merge(struct cluster *cluster, struct plan_range *left) {
    uint32_t at = (uint32_t)(left - cluster->ranges);
    const struct plan_range *right = left + 1;
    cr_assert_lt(at + 1, cluster->view.range_count);
    cr_assert_eq(left->replica_count, right->replica_count);
    cr_assert_eq(left->leader, right->leader, "a merge of ranges that are led on different nodes");
    for (uint32_t i = 0; i < right->replica_count; i++)
        cr_assert(cluster_has(cluster, left->range_id, right->replicas[i].node + 1));
    left->bytes += right->bytes;
    left->span_version++;
    memmove(left + 1, left + 2, (cluster->view.range_count - at - 2) * sizeof(*left));
    cluster->view.range_count--;
    cluster->merges++;
}

void cluster_obey(struct cluster *cluster) {
    uint64_t cursor = 0;
    const struct plan_operator *operator_;
    while ((operator_ = planner_next(cluster->planner, &cursor))) {
        struct plan_range *range = cluster_range(cluster, operator_->range_id);
        const struct plan_step *step = &operator_->steps[operator_->at];
        if (!range) continue;
        if (step->kind == PLAN_STEP_MOVE) {
            move_replica(cluster, range, step);
        } else if (step->kind == PLAN_STEP_LEAD) {
            cr_assert(cluster_has(cluster, range->range_id, step->to));
            range->leader = (uint32_t)step->to - 1;
            cluster->transfers++;
        } else if (step->kind == PLAN_STEP_MERGE) {
            merge(cluster, range);
        }
    }
}

uint32_t cluster_settle(struct cluster *cluster, uint32_t rounds_max) {
    for (uint32_t round = 0; round < rounds_max; round++) {
        cluster_round(cluster);
        if (planner_operator_count(cluster->planner) == 0) return round;
        cluster_obey(cluster);
    }
    return rounds_max;
}

bool cluster_has(const struct cluster *cluster, uint64_t range_id, uint64_t node_id) {
    for (uint32_t i = 0; i < cluster->view.range_count; i++) {
        const struct plan_range *range = &cluster->ranges[i];
        if (range->range_id != range_id) continue;
        for (uint32_t j = 0; j < range->replica_count; j++)
            if (range->replicas[j].node + 1 == node_id) return true;
    }
    return false;
}

uint32_t cluster_replicas_on(const struct cluster *cluster, uint64_t node_id) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < cluster->view.range_count; i++)
        count += cluster_has(cluster, cluster->ranges[i].range_id, node_id);
    return count;
}

uint32_t cluster_leaders_on(const struct cluster *cluster, uint64_t node_id) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < cluster->view.range_count; i++)
        count += cluster->ranges[i].leader + 1 == node_id;
    return count;
}

bool cluster_says(const struct cluster *cluster, const char *text) {
    uint32_t count, total;
    const struct plan_problem *problems = planner_problems(cluster->planner, &count, &total);
    for (uint32_t i = 0; i < count; i++)
        if (strstr(problems[i].text, text)) return true;
    return false;
}
