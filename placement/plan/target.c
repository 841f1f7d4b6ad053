#include "placement/plan/target.h"

#include <inttypes.h>
#include <stdio.h>

#include "placement/plan/exposure.h"
#include "placement/plan/imbalance.h"

/* A disk that is fuller gets nothing more. */
#define FULL_FRACTION 0.85
/* A reserve may begin before that. A disk that was relieved is not filled up to it again. */
#define RESERVE_MARGIN_FRACTION 0.05
/* A node that would get an unwelcome peer counts as so much fuller. */
#define NEW_PEER_FULLNESS 0.01

uint32_t plan_isolation(const struct plan_round *round, uint32_t range, uint32_t to,
                        uint32_t from) {
    const struct plan_view *view = round->view;
    const struct plan_range *row = &view->ranges[range];
    uint32_t levels = view->rules[row->rule].spread_over, cost = 0;
    for (uint32_t i = 0; i < row->replica_count; i++) {
        const struct plan_replica *other = &row->replicas[i];
        if (other->node == to || other->node == from || other->node == PLAN_NOWHERE) continue;
        if (other->role == PLAN_LEARNER) continue;
        cost += plan_shared_places(&view->nodes[to], &view->nodes[other->node], levels);
    }
    return cost;
}

uint32_t plan_unwelcome_peers(const struct plan_round *round, const struct plan_range *range,
                              uint32_t to, uint32_t from) {
    const struct plan_peers *peers = &round->peers;
    uint32_t enough = PLAN_PEERS_PER_FOLLOWER * peers->followers, unwelcome = 0;
    double shared_max = round->tallies[to].scale[PLAN_MEASURE_REPLICAS] / PLAN_PEERS_PER_FOLLOWER;
    if (peers->node_count <= enough + 1) return 0;
    for (uint32_t i = 0; i < range->replica_count; i++) {
        uint32_t other = range->replicas[i].node;
        if (other == from || other == to || other == PLAN_NOWHERE) continue;
        uint32_t shared = plan_peers_shared(peers, to, other);
        unwelcome += shared > 0
                         ? shared > shared_max
                         : peers->nodes[to].count >= enough || peers->nodes[other].count >= enough;
    }
    return unwelcome;
}

static bool has_room(const struct plan_round *round, uint32_t node, uint64_t bytes) {
    const struct plan_node *row = &round->view->nodes[node];
    if (row->capacity_bytes == 0) return true;
    double used = (double)row->capacity_bytes - (double)row->available_bytes;
    used += round->tallies[node].coming_bytes + (double)bytes;
    double capacity = (double)row->capacity_bytes;
    return used <= FULL_FRACTION * capacity &&
           used + round->tallies[node].reserve_bytes <= (1 - RESERVE_MARGIN_FRACTION) * capacity;
}

/* The replica on `from` works, and may stay there. */
static bool is_optional(const struct plan_round *round, const struct plan_wish *wish) {
    return !wish->crowded && plan_node_answers(round, wish->from);
}

static bool is_only_slow(const struct plan_round *round, uint32_t node) {
    const struct plan_node *row = &round->view->nodes[node];
    return plan_node_answers(round, node) && row->state == PLAN_NODE_UP &&
           row->ailment != PLAN_FULL;
}

static bool may_take(const struct plan_round *round, const struct plan_wish *wish, uint32_t node,
                     struct plan_obstacles *obstacles) {
    const struct plan_range *row = &round->view->ranges[wish->range];
    const struct plan_replica *replica = plan_replica_at(row, node);
    uint32_t *obstacle = NULL;
    if (replica && replica->role != PLAN_LEARNER) return false;
    if (!wish->ignores_rule && !plan_rule_allows(round->view, row, node, wish->from))
        obstacle = &obstacles->elsewhere;
    else if (!round->tallies[node].takes && !(wish->accepts_slow && is_only_slow(round, node)))
        obstacle = &obstacles->away;
    else if (!has_room(round, node, plan_new_replica_bytes(round->view, row)))
        obstacle = &obstacles->full;
    else if (round->has_missing_labels && is_optional(round, wish) &&
             plan_move_exposes(round->view, row, node, wish->from))
        obstacle = &obstacles->crowded;
    if (obstacle) ++*obstacle;
    return !obstacle;
}

bool plan_may_take(const struct plan_round *round, uint32_t range, uint32_t node, uint32_t from,
                   struct plan_obstacles *obstacles) {
    return may_take(round, &(struct plan_wish){.range = range, .from = from}, node, obstacles);
}

/* The isolation. Where a replica has to go somewhere, the exposure counts before it. */
static uint64_t rank_isolation(const struct plan_round *round, const struct plan_wish *wish,
                               uint32_t node) {
    const struct plan_view *view = round->view;
    uint64_t exposure = 0;
    if (round->has_missing_labels && !is_optional(round, wish))
        exposure = plan_exposure(view, &view->ranges[wish->range], node, wish->from);
    return exposure << 32 | plan_isolation(round, wish->range, node, wish->from);
}

/* 1: as much as the node is due, with the range. */
static double fullness(const struct plan_round *round, uint32_t range, uint32_t node) {
    const struct plan_tally *tally = &round->tallies[node];
    const struct plan_range *row = &round->view->ranges[range];
    double sum = 0;
    sum += (tally->has[PLAN_MEASURE_REPLICAS] + 1) / (tally->due[PLAN_MEASURE_REPLICAS] + 1);
    sum += (tally->has[PLAN_MEASURE_BYTES] + (double)row->bytes) /
           (tally->due[PLAN_MEASURE_BYTES] + (double)row->bytes + 1);
    if (plan_memory_left_lately(&round->planner->memory, row->range_id,
                                round->view->nodes[node].node_id, round->view->now_ms))
        sum += 2;
    return sum / 2;
}

uint32_t plan_target(struct plan_round *round, uint32_t range, uint32_t from,
                     struct plan_obstacles *ret_obstacles) {
    struct plan_wish wish = {.range = range, .from = from};
    return plan_target_for(round, &wish, ret_obstacles);
}

uint32_t plan_target_for(struct plan_round *round, const struct plan_wish *wish,
                         struct plan_obstacles *ret_obstacles) {
    struct plan_obstacles obstacles = {0};
    uint32_t range = wish->range, from = wish->from;
    uint32_t best = PLAN_NOWHERE, busy = 0;
    uint64_t best_isolation = UINT64_MAX;
    double best_fullness = 0;
    plan_count_peers(round);
    if (is_optional(round, wish)) best_isolation = plan_isolation(round, range, from, from);
    for (uint32_t node = 0; node < round->view->node_count; node++) {
        if (wish->level && round->view->nodes[node].places[wish->level - 1] != wish->place)
            continue;
        if (wish->leads && !plan_is_wanted_leader(round, range, node)) continue;
        if (!may_take(round, wish, node, &obstacles)) continue;
        uint64_t isolation = rank_isolation(round, wish, node);
        if (isolation > best_isolation) {
            obstacles.crowded++;
            continue;
        }
        if (isolation < best_isolation) {
            best_isolation = isolation;
            best = PLAN_NOWHERE;
            busy = 0;
        }
        if (!plan_may_move(round, range, node, from)) {
            busy++;
            continue;
        }
        double full = fullness(round, range, node) +
                      NEW_PEER_FULLNESS *
                          plan_unwelcome_peers(round, &round->view->ranges[range], node, from);
        if (best != PLAN_NOWHERE && full >= best_fullness) continue;
        best = node;
        best_fullness = full;
    }
    obstacles.busy = busy;
    if (best == PLAN_NOWHERE) round->searches++;
    *ret_obstacles = obstacles;
    return best;
}

void plan_obstacles_print(const struct plan_obstacles *obstacles,
                          char text[PLAN_REASON_BYTES_MAX]) {
    const struct {
        uint32_t count;
        const char *what;
    } rows[] = {
        {obstacles->crowded, "sharing a location with a replica"},
        {obstacles->full, "over 85% full or near the reserve"},
        {obstacles->elsewhere, "excluded by the rule"},
        {obstacles->away, "down, unfit, draining or being removed"},
    };
    size_t len = 0;
    text[0] = 0;
    for (uint32_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (rows[i].count == 0 || len >= PLAN_REASON_BYTES_MAX) continue;
        int written = snprintf(text + len, PLAN_REASON_BYTES_MAX - len, "%s%" PRIu32 " %s",
                               len ? "; " : "no other node fits: ", rows[i].count, rows[i].what);
        len += written > 0 ? (size_t)written : 0;
    }
    if (len == 0) (void)snprintf(text, PLAN_REASON_BYTES_MAX, "there is no other node");
}

bool plan_is_wanted_leader(const struct plan_round *round, uint32_t range, uint32_t node) {
    return plan_rule_lets_lead(round, range, node) && plan_fits_dedication(round, range, node);
}

bool plan_may_lead_if_needed(const struct plan_round *round, uint32_t range, uint32_t node) {
    const struct plan_replica *replica = plan_replica_at(&round->view->ranges[range], node);
    return replica && replica->role == PLAN_VOTER && round->tallies[node].leads &&
           plan_rule_lets_lead(round, range, node);
}

bool plan_may_lead(const struct plan_round *round, uint32_t range, uint32_t node) {
    return plan_may_lead_if_needed(round, range, node) && plan_fits_dedication(round, range, node);
}

uint32_t plan_heir(const struct plan_round *round, uint32_t range) {
    const struct plan_range *row = &round->view->ranges[range];
    uint32_t best = PLAN_NOWHERE;
    double best_rank = 0;
    for (uint32_t i = 0; i < row->replica_count; i++) {
        uint32_t node = row->replicas[i].node;
        if (row->replicas[i].role != PLAN_VOTER || node == row->leader) continue;
        if (!plan_node_answers(round, node) || round->view->nodes[node].state != PLAN_NODE_UP)
            continue;
        double rank = -plan_gain_of_transfer(round, range, node);
        /* Rather one that is dedicated, has just started, or is elsewhere, than none. */
        if (!plan_fits_dedication(round, range, node)) rank += 1e5;
        if (!round->tallies[node].leads) rank += 1e6;
        if (!plan_rule_lets_lead(round, range, node)) rank += 1e7;
        if (round->view->nodes[node].ailment) rank += 1e8;
        if (best != PLAN_NOWHERE && rank >= best_rank) continue;
        best = node;
        best_rank = rank;
    }
    return best;
}
