/* Every node has few peers (peers.h), whatever the size of the cluster.
 *
 * A pair of nodes costs the more for each range, the fewer ranges it shares. A range on dear pairs
 * keeps its leader, and takes its followers to where another range of that node has them. So no
 * move makes a new pair, and rare pairs end. Each move lowers the sum of the pairs' costs and the
 * imbalance, so moves stop. None takes a node so far from its share that balancing would answer. */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "placement/plan/follow.h"
#include "placement/plan/imbalance.h"
#include "placement/plan/schedulers.h"
#include "placement/plan/target.h"

/* Peers for each follower of a range. It begins when a node has more than the first, and ends when
 * none has more than the second, or none more than the first and no move pays. */
#define TOO_MANY 6U
#define FEW_ENOUGH 5U
/* Of a node's ranges, what it may share with one peer. */
#define SHARED_MAX 0.45
/* Parts of what a node is due, by which a move may leave it off: less than balancing minds. */
#define BAND 0.035
#define BAND_OF_LOAD 0.08
/* In the cost of a cheap pair: copying a replica, and the imbalance. With less weight on that,
 * nodes get stuck at the edges of their bands, and keep rare peers. */
#define COST_OF_MOVE 4.0
#define IMBALANCE_WEIGHT 100.0
/* A node with fewer replicas gets less weight, or one more or less would forbid every move. */
#define FULL_WEIGHT_REPLICAS 250.0
/* It also ends when this part of all ranges has moved, and no node has lost a peer by it. As
 * much again for each peer that the average node has too many: the first pairs end late. */
#define IN_VAIN_MAX 0.1
/* Nodes often come or go in batches, and each would undo a part of the work. */
#define CALM_MS 600000U
/* After a look that found nothing to do. */
#define AGAIN_MS 30000U
/* Of everything that may be under way. */
#define PART_OF_MOVES 2U
/* Of the layouts at a node, so many are looked at. The dearest are tried as the one that a range
 * leaves, and the cheapest as the one that it takes. */
#define LAYOUTS_MAX 128U
#define TRIES_MAX 12U

/* ---- costs ---- */

/* How many replicas the smaller of two nodes is due. */
static double smaller_share(const struct plan_round *round, uint32_t a, uint32_t b) {
    return fmin(round->tallies[a].scale[PLAN_MEASURE_REPLICAS],
                round->tallies[b].scale[PLAN_MEASURE_REPLICAS]);
}

static bool has_pair(const struct plan_range *range, uint32_t a, uint32_t b) {
    return plan_replica_at(range, a) && plan_replica_at(range, b);
}

/* What `range` costs on the nodes of `model`, which may be itself. A pair that has its part of a
 * node's ranges costs 1, and a rarer one more. Infinite if a node would share too much with one
 * peer, which would then have to send most of the copies for a repair. */
static double cost_on(const struct plan_round *round, const struct plan_range *range,
                      const struct plan_range *model) {
    double cost = 0;
    for (uint32_t i = 0; i < model->replica_count; i++) {
        for (uint32_t j = 0; j < i; j++) {
            uint32_t a = model->replicas[i].node;
            uint32_t b = model->replicas[j].node;
            bool joins = !has_pair(range, a, b);
            uint32_t shared = plan_peers_shared(&round->peers, a, b) + joins;
            double share = smaller_share(round, a, b);
            if (joins && shared > SHARED_MAX * share + 1) return INFINITY;
            cost += fmax(share / PLAN_PEERS_PER_FOLLOWER / shared, 1);
        }
    }
    return cost;
}

/* The node ends within the band around its share, or one range from it, or nearer than it is. */
static bool stays_even(const struct plan_tally *tally, enum plan_measure measure, double change) {
    double before = tally->has[measure] - tally->due[measure];
    double band = measure == PLAN_MEASURE_LOAD ? BAND_OF_LOAD * tally->scale[measure]
                                               : fmax(BAND * tally->scale[measure], fabs(change));
    return fabs(before + change) <= fmax(band, fabs(before));
}

/* `sign` 1: the node gets a replica of the range; -1: it loses one. */
static bool may_change(const struct plan_round *round, uint32_t range, uint32_t node, double sign) {
    const struct plan_tally *tally = &round->tallies[node];
    double bytes = (double)round->view->ranges[range].bytes;
    if (sign > 0 && (!tally->reliable || tally->throttled)) return false;
    return stays_even(tally, PLAN_MEASURE_REPLICAS, sign) &&
           stays_even(tally, PLAN_MEASURE_BYTES, sign * bytes) &&
           stays_even(tally, PLAN_MEASURE_LOAD, sign * round->heats[range].writes_per_s);
}

/* ---- the search ---- */

/* The ranges of one node that are on the same nodes. */
struct layout {
    uint64_t hash;  /* of those nodes; 0: a free slot */
    double cost;    /* of each range */
    uint32_t model; /* a healthy one */
    uint32_t mover; /* a healthy one that the node leads; PLAN_NOWHERE: there is none */
};

struct layouts {
    struct layout items[LAYOUTS_MAX]; /* the cheapest first */
    uint32_t count;
};

static int compare_layouts(const void *left, const void *right) {
    const struct layout *a = left;
    const struct layout *b = right;
    if (a->cost != b->cost) return a->cost < b->cost ? -1 : 1;
    return (a->model > b->model) - (a->model < b->model);
}

static uint64_t hash_layout(const struct plan_range *range, uint64_t salt) {
    uint64_t hash = range->rule;
    for (uint32_t i = 0; i < range->replica_count; i++) {
        uint64_t mixed = (range->replicas[i].node + salt) * UINT64_C(0x9e3779b97f4a7c15);
        hash += (mixed ^ mixed >> 29) * UINT64_C(0xc2b2ae3d27d4eb4f);
    }
    return hash >> 8 | UINT64_C(1) << 63;
}

static void note_range(const struct plan_round *round, uint32_t node, uint32_t range,
                       struct layouts *layouts) {
    const struct plan_range *row = &round->view->ranges[range];
    uint64_t hash = hash_layout(row, round->planner->rounds * round->view->node_count);
    struct layout *slot = &layouts->items[hash % LAYOUTS_MAX];
    bool leads = row->leader == node;
    if (slot->hash && (slot->hash != hash || slot->mover != PLAN_NOWHERE || !leads)) return;
    if (!plan_range_healthy(round, range)) return;
    if (!slot->hash) *slot = (struct layout){hash, cost_on(round, row, row), range, PLAN_NOWHERE};
    if (leads && plan_is_wanted_leader(round, range, node)) slot->mover = range;
}

/* A layout whose slot is taken is left out. Slots and movers differ from round to round. */
static void list_layouts(const struct plan_round *round, uint32_t node, struct layouts *layouts) {
    const uint32_t *seats = &round->seats[round->seat_starts[node]];
    uint32_t count = round->seat_starts[node + 1] - round->seat_starts[node];
    for (uint32_t i = 0; i < count; i++)
        note_range(round, node, seats[(i + round->planner->rounds) % count], layouts);
    for (uint32_t i = 0; i < LAYOUTS_MAX; i++)
        if (layouts->items[i].hash) layouts->items[layouts->count++] = layouts->items[i];
    qsort(layouts->items, layouts->count, sizeof(layouts->items[0]), compare_layouts);
}

struct find {
    double profit;
    uint32_t range; /* PLAN_NOWHERE: none */
    struct plan_operator moves;
};

/* What the moves gain in balance, less what copying costs; -INFINITY: they upset a node. */
static double profit_of_moves(const struct plan_round *round, uint32_t range,
                              const struct plan_operator *operator_) {
    double profit = 0;
    for (uint32_t i = 0; i < operator_->step_count; i++) {
        uint32_t to = plan_node_index(round->view, operator_->steps[i].to);
        uint32_t from = plan_node_index(round->view, operator_->steps[i].from);
        if (!may_change(round, range, to, 1) || !may_change(round, range, from, -1))
            return -INFINITY;
        double share = round->tallies[to].scale[PLAN_MEASURE_REPLICAS];
        double weight = IMBALANCE_WEIGHT * share * fmin(share / FULL_WEIGHT_REPLICAS, 1);
        profit += weight * plan_gain_of_move(round, range, to, from) - COST_OF_MOVE;
    }
    return profit;
}

static void try_move(const struct plan_round *round, const struct layout *from,
                     const struct layout *to, struct find *best) {
    const struct plan_view *view = round->view;
    const struct plan_range *row = &view->ranges[from->mover];
    const struct plan_range *model = &view->ranges[to->model];
    if (from == to || row->rule != model->rule || row->replica_count != model->replica_count ||
        row->replica_count > PLAN_STEPS_MAX)
        return;
    struct plan_operator moves = {
        .range_id = row->range_id, .scheduler = PLAN_PEERS, .span_version = row->span_version};
    plan_follow_add_moves(view, row, model, &moves);
    double profit = profit_of_moves(round, from->mover, &moves);
    if (isinf(profit)) return;
    profit += from->cost - cost_on(round, row, model);
    if (profit > best->profit && moves.step_count > 0 &&
        plan_follow_keeps_isolation(view, row, &moves) &&
        plan_follow_is_allowed(round, from->mover, &moves))
        *best = (struct find){profit, from->mover, moves};
}

static uint32_t most_peers_of(const struct plan_round *round, const struct plan_range *range) {
    uint32_t most = 0;
    for (uint32_t i = 0; i < range->replica_count; i++)
        if (round->peers.nodes[range->replicas[i].node].count > most)
            most = round->peers.nodes[range->replicas[i].node].count;
    return most;
}

/* Moves the followers of one range that the node leads. */
static void gather_at(struct plan_round *round, uint32_t node) {
    struct layouts layouts = {0};
    struct find best = {.range = PLAN_NOWHERE};
    list_layouts(round, node, &layouts);
    for (uint32_t from = layouts.count, tried = 0; from-- > 0 && tried < TRIES_MAX;) {
        if (layouts.items[from].mover == PLAN_NOWHERE) continue;
        for (uint32_t to = 0; to < layouts.count && to < TRIES_MAX; to++)
            try_move(round, &layouts.items[from], &layouts.items[to], &best);
        tried++;
    }
    if (best.range == PLAN_NOWHERE) return;
    (void)snprintf(best.moves.reason, sizeof(best.moves.reason),
                   "a node of this range shares ranges with %" PRIu32 " others",
                   most_peers_of(round, &round->view->ranges[best.range]));
    round->planner->gathering.moves_in_vain++;
    plan_begin(round, best.range, &best.moves);
}

/* ---- when ---- */

/* No node has come or gone lately, and no other scheduler has replicas to move. */
static bool is_calm(struct plan_round *round) {
    struct planner *planner = round->planner;
    uint64_t members = 1;
    for (uint32_t i = 0; i < round->view->node_count; i++)
        if (round->tallies[i].stays && round->view->nodes[i].alive)
            members = members * 31 + round->view->nodes[i].node_id;
    if (members != planner->gathering.members)
        planner->gathering.next_ms = round->view->now_ms + CALM_MS;
    planner->gathering.members = members;
    for (uint32_t i = 0; i < planner->entry_count; i++) {
        const struct plan_operator *operator_ = &planner->entries[i]->operator_;
        if (operator_->scheduler == PLAN_REPAIR || operator_->scheduler == PLAN_DRAIN ||
            operator_->scheduler == PLAN_RULES)
            return false;
    }
    return round->view->now_ms >= planner->gathering.next_ms && !planner->mass_loss &&
           !planner->unrest[PLAN_MEASURE_REPLICAS].on && !planner->unrest[PLAN_MEASURE_BYTES].on;
}

/* Over all nodes, the peers beyond so many for each follower. */
static uint32_t count_beyond(const struct plan_peers *peers, uint32_t per_follower) {
    uint32_t limit = per_follower * peers->followers;
    uint32_t sum = 0;
    for (uint32_t i = 0; i < peers->node_count; i++)
        if (peers->nodes[i].count > limit) sum += peers->nodes[i].count - limit;
    return sum;
}

/* What no move has helped against is accepted, until it gets worse. */
static bool is_worth_it(struct plan_round *round) {
    const struct plan_peers *peers = plan_count_peers(round);
    struct plan_gathering *gathering = &round->planner->gathering;
    uint32_t excess = count_beyond(peers, FEW_ENOUGH);
    bool begins =
        !gathering->on && excess > gathering->least_excess && count_beyond(peers, TOO_MANY) > 0;
    if (begins || excess < gathering->least_excess) {
        gathering->least_excess = excess;
        gathering->moves_in_vain = 0;
    }
    double patience =
        IN_VAIN_MAX * round->view->range_count * (1 + (double)excess / peers->node_count);
    gathering->on = (gathering->on || begins) && excess > 0 && gathering->moves_in_vain < patience;
    return gathering->on;
}

void plan_few_peers(struct plan_round *round) {
    const struct plan_view *view = round->view;
    struct plan_gathering *gathering = &round->planner->gathering;
    uint32_t limit = view->settings.moves_max / PART_OF_MOVES + 1;
    if (!is_calm(round) || plan_paused(round, PLAN_PEERS) ||
        plan_paused(round, PLAN_BALANCE_REPLICAS))
        return;
    if (is_worth_it(round)) {
        plan_seat(round);
        for (uint32_t i = 0; i < view->node_count && round->moves < limit; i++) {
            gathering->node = (gathering->node + 1) % view->node_count;
            if (round->tallies[gathering->node].sending == 0) gather_at(round, gathering->node);
        }
    }
    if (round->moves > 0 || round->throttled) return;
    gathering->next_ms = view->now_ms + AGAIN_MS;
    if (count_beyond(&round->peers, TOO_MANY) == 0) gathering->on = false;
}
