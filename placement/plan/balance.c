#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"
#include "placement/plan/imbalance.h"
#include "placement/plan/schedulers.h"
#include "placement/plan/target.h"

/* Parts of what a node is due. Evening out begins above the first, and ends below the second. */
#define UNEVEN 0.04
#define EVEN 0.025
#define LEADER_SLACK 0.75
/* Load alone is a reason to copy replicas only for a node that is this far from its share. */
#define UNEVEN_LOAD 0.1
/* A node that started so long ago has got back the leaders that it is due. */
#define BACK_MS 300000u
/* Beyond an unevenness that nothing helped against. */
#define WORSE 0.01
/* What stood in the way may end without a sign: a range rests, a replica may not return yet. */
#define AGAIN_MS 30000u
/* What a move or transfer has to gain, for each part of a node's due that it moves: so the nodes
 * have to be further apart than this. */
#define COST_OF_MOVE 0.02
#define COST_OF_TRANSFER 0.01
#define LEADER_DISCOUNT 0.5
/* On exchanges of a node that is uneven. Among few peers its excess has to pass over several nodes,
 * and each keeps as much as does not pay to pass on. */
#define FAR_OFF_DISCOUNT 0.2
#define PEER_DISCOUNT 2.0
/* A node has so much more than its share of replicas only if many nodes were added. */
#define MANY_ADDED 0.15
/* A node helps while it is this near to the one that should help most: who has little too much does
 * not give in its place when that one is busy. */
#define NEAR_MOST 0.3
/* Nodes that nothing could be done for, in one round. */
#define FAILURES_MAX 256u
/* Pairs of ranges that are looked at for an exchange, for each node. */
#define PAIRS_MAX 100000u
/* Partners of a node that are tried, at each distance in place. */
#define PARTNERS 2u
/* Transfers of one cascade; cascades tried for a node; replicas looked at for all in a round. */
#define CASCADE_TRANSFERS_MAX 16u
#define CASCADE_TRIES_MAX 16u
#define LOOKAHEAD_SEATS_MAX 1000000u

enum remedy_kind { BY_TRANSFER, BY_MOVE };

static double cost_of_transfer(const struct plan_round *round, uint32_t node) {
    return COST_OF_TRANSFER / round->tallies[node].scale[PLAN_MEASURE_LEADERS];
}

static double cost_of_move(const struct plan_round *round, uint32_t range, uint32_t to) {
    const double *scale = round->tallies[to].scale;
    return COST_OF_MOVE * (1 / scale[PLAN_MEASURE_REPLICAS] +
                           (double)round->view->ranges[range].bytes / scale[PLAN_MEASURE_BYTES]);
}

/* ---- how uneven it is ---- */

static double distance(const struct plan_round *round, enum plan_measure measure, uint32_t node) {
    const struct plan_tally *tally = &round->tallies[node];
    return (tally->has[measure] - tally->due[measure]) / tally->scale[measure];
}

/* Of the node that is furthest from its due; what one range makes out does not count. A whole
 * leader does, because a node may be due only one or two. */
static double unevenness(const struct plan_round *round, enum plan_measure measure) {
    const struct plan_view *view = round->view;
    double most = 0, total = 0;
    for (uint32_t i = 0; i < view->node_count; i++)
        total += round->tallies[i].has[measure];
    double replicas = 0;
    for (uint32_t i = 0; i < view->node_count; i++)
        replicas += round->tallies[i].has[PLAN_MEASURE_REPLICAS];
    double unit = measure == PLAN_MEASURE_LEADERS ? LEADER_SLACK
                  : replicas > 0                  ? total / replicas
                                                  : 0;
    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct plan_tally *tally = &round->tallies[i];
        double away = distance(round, measure, i);
        if (!tally->stays || (away < 0 && !tally->takes)) continue;
        most = fmax(most, fabs(away) - unit / tally->scale[measure]);
    }
    return most;
}

static bool is_uneven(const struct plan_round *round, enum plan_measure measure) {
    struct plan_unrest *unrest = &round->planner->unrest[measure];
    double now = unevenness(round, measure);
    if (round->planner->ended_total != unrest->accepted_ended ||
        round->held_count < unrest->accepted_held ||
        round->view->now_ms >= unrest->accepted_ms + AGAIN_MS)
        unrest->accepted = 0;
    if (now < unrest->accepted) unrest->accepted = now;
    if (!unrest->on)
        unrest->on = now > UNEVEN && now > unrest->accepted + WORSE;
    else if (now < EVEN)
        unrest->on = false;
    return unrest->on;
}

/* ---- who helps whom ---- */

/* The best that was found for a node. `worth`: how many times its cost it gains; more than once, or
 * it is not made. So a node that lacks bytes and replicas gets both in step, and not the largest
 * first. */
struct find {
    double worth;
    uint32_t range, to, from;
    bool leads;    /* and `to` leads it then */
    uint32_t back; /* a range that `from` gets to lead in exchange; PLAN_NOWHERE: none */
};

static bool may_hand_over(const struct plan_round *round, uint32_t range, uint32_t to) {
    return plan_may_lead(round, range, to) && plan_has_room_to_lead(round, range, to);
}

static void try_transfer(const struct plan_round *round, uint32_t range, uint32_t to, double cost,
                         struct find *best) {
    uint32_t from = round->view->ranges[range].leader;
    double worth = plan_gain_of_transfer(round, range, to) / cost;
    if (worth <= best->worth || !may_hand_over(round, range, to)) return;
    if (!plan_range_free(round, range)) return;
    *best = (struct find){worth, range, to, from, false, PLAN_NOWHERE};
}

/* Leaderships that the node could give away, or take from others. Both, whatever it has too much
 * of: one that lacks load and leads enough first gives away what has none. */
static void search_transfers(const struct plan_round *round, uint32_t node, struct find *best_out,
                             struct find *best_in) {
    const struct plan_view *view = round->view;
    double cost = cost_of_transfer(round, node);
    for (uint32_t i = round->seat_starts[node]; i < round->seat_starts[node + 1]; i++) {
        const struct plan_range *row = &view->ranges[round->seats[i]];
        if (row->leader == PLAN_NOWHERE) continue;
        if (row->leader != node) {
            try_transfer(round, round->seats[i], node, cost, best_in);
            continue;
        }
        for (uint32_t j = 0; j < row->replica_count; j++)
            if (row->replicas[j].node != node && row->replicas[j].node != PLAN_NOWHERE)
                try_transfer(round, round->seats[i], row->replicas[j].node, cost, best_out);
    }
}

/* Two ranges whose leaders change places: the hotter goes one way, the cooler the other. A node
 * that leads a few very hot ranges can't get nearer to its share by giving one away. */
static void search_exchanges(const struct plan_round *round, uint32_t node, struct find *best) {
    const struct plan_view *view = round->view;
    const uint32_t *seats = round->seats;
    uint32_t begin = round->seat_starts[node], end = round->seat_starts[node + 1], pairs = 0;
    double cost = 2 * cost_of_transfer(round, node);
    if (fabs(distance(round, PLAN_MEASURE_LOAD, node)) > UNEVEN) cost *= FAR_OFF_DISCOUNT;
    if (round->transfers + 2 > view->settings.transfers_max) return;
    for (uint32_t i = begin; i < end && pairs < PAIRS_MAX; i++) {
        const struct plan_range *out = &view->ranges[seats[i]];
        if (out->leader != node || !plan_range_free(round, seats[i])) continue;
        for (uint32_t j = begin; j < end; j++, pairs++) {
            uint32_t to = view->ranges[seats[j]].leader;
            if (to == node || to == PLAN_NOWHERE || !plan_replica_at(out, to)) continue;
            double amount = plan_leader_load(round, seats[i]) - plan_leader_load(round, seats[j]);
            double worth = plan_gain(round, PLAN_MEASURE_LOAD, amount, to, node) / cost;
            if (worth <= best->worth || !plan_range_free(round, seats[j])) continue;
            if (!may_hand_over(round, seats[i], to) || !may_hand_over(round, seats[j], node))
                continue;
            *best = (struct find){worth, seats[i], to, node, false, seats[j]};
        }
    }
}

/* An exchange among three: the node hands a range to one, and takes a range from another. In a
 * large cluster two nodes seldom have two ranges in common. */
static void search_chains(const struct plan_round *round, uint32_t node, struct find *best) {
    const struct plan_view *view = round->view;
    struct find out = {.worth = -INFINITY, .range = PLAN_NOWHERE}, in = out;
    if (round->transfers + 2 > view->settings.transfers_max) return;
    search_transfers(round, node, &out, &in);
    if (out.range == PLAN_NOWHERE || in.range == PLAN_NOWHERE || out.to == in.from) return;
    /* Each was judged alone. At this node they cancel in part: the mixed term of the square. */
    double leaders = round->tallies[node].scale[PLAN_MEASURE_LEADERS];
    double load = round->tallies[node].scale[PLAN_MEASURE_LOAD];
    double mixed = 2 * plan_weights[PLAN_MEASURE_LEADERS] / (leaders * leaders) +
                   2 * plan_weights[PLAN_MEASURE_LOAD] * plan_leader_load(round, out.range) *
                       plan_leader_load(round, in.range) / (load * load);
    double worth = (out.worth + in.worth + mixed / cost_of_transfer(round, node)) / 2;
    if (worth > best->worth) *best = (struct find){worth, out.range, out.to, node, false, in.range};
}

/* The rule wants the leader in this node's place, and would bring a replica back there. */
static bool waits_to_lead(const struct plan_round *round, uint32_t range, uint32_t node) {
    return plan_is_wanted_leader(round, range, node) &&
           !plan_is_wanted_leader(round, range, round->view->ranges[range].leader);
}

static bool may_relocate(const struct plan_round *round, uint32_t range, uint32_t to,
                         uint32_t from) {
    const struct plan_view *view = round->view;
    const struct plan_range *row = &view->ranges[range];
    struct plan_obstacles obstacles = {0};
    if (row->leader == from && !plan_is_wanted_leader(round, range, to)) return false;
    if (row->leader == from && (round->held[range] || plan_hot_key_load(round, range) > 0))
        return false;
    if (plan_replica_at(row, to) || !plan_range_healthy(round, range)) return false;
    if (waits_to_lead(round, range, from) && !plan_is_wanted_leader(round, range, to)) return false;
    if (!plan_may_move(round, range, to, from) ||
        !plan_may_take(round, range, to, from, &obstacles))
        return false;
    if (plan_isolation(round, range, to, from) > plan_isolation(round, range, from, from))
        return false;
    return !plan_memory_left_lately(&round->planner->memory, row->range_id, view->nodes[to].node_id,
                                    view->now_ms);
}

/* The best range for one node to lead instead of another, although it has no replica yet: it gets
 * that of a follower. Where all replicas of hot ranges are on the same few nodes nothing else
 * helps. */
static void search_new_leaders(const struct plan_round *round, uint32_t to, uint32_t from,
                               struct find *best) {
    const struct plan_view *view = round->view;
    if (!round->tallies[to].leads) return;
    for (uint32_t i = round->seat_starts[from]; i < round->seat_starts[from + 1]; i++) {
        uint32_t range = round->seats[i];
        const struct plan_range *row = &view->ranges[range];
        if (!plan_is_wanted_leader(round, range, to)) continue;
        if (row->leader != from || !plan_has_room_to_lead(round, range, to)) continue;
        double gained = plan_gain_of_transfer(round, range, to);
        double cost = cost_of_transfer(round, to) + cost_of_move(round, range, to);
        for (uint32_t j = 0; j < row->replica_count && gained > cost; j++) {
            uint32_t follower = row->replicas[j].node;
            if (follower == from || follower == PLAN_NOWHERE) continue;
            double worth = (gained + plan_gain_of_move(round, range, to, follower)) / cost;
            if (worth <= best->worth || !may_relocate(round, range, to, follower)) continue;
            *best = (struct find){worth, range, to, follower, true, PLAN_NOWHERE};
        }
    }
}

/* While many nodes are added, the busiest ranges would go to those with all their replicas. Old
 * and new nodes would then share too few ranges to even out their load by transfers. */
static bool leaves_old_nodes(const struct plan_round *round, const struct plan_range *range,
                             uint32_t from) {
    for (uint32_t i = 0; i < range->replica_count; i++) {
        uint32_t other = range->replicas[i].node;
        if (other != from && other != PLAN_NOWHERE &&
            distance(round, PLAN_MEASURE_REPLICAS, other) > 0)
            return false;
    }
    return distance(round, PLAN_MEASURE_REPLICAS, from) >= MANY_ADDED;
}

/* A move that is worth making stays so, but gives way to one that is better for the peers. */
static double discount_for_peers(const struct plan_round *round, const struct plan_range *range,
                                 uint32_t to, uint32_t from, double worth) {
    uint32_t drawbacks = plan_unwelcome_peers(round, range, to, from);
    if (leaves_old_nodes(round, range, from)) drawbacks += range->replica_count;
    return 1 + (worth - 1) / (1 + PEER_DISCOUNT * drawbacks);
}

/* The best range to move from one node to another. Never its leader's replica, but where there is
 * no other: that would hand over the leadership, too. */
static void search_moves(const struct plan_round *round, uint32_t to, uint32_t from,
                         struct find *best) {
    const struct plan_view *view = round->view;
    for (uint32_t i = round->seat_starts[from]; i < round->seat_starts[from + 1]; i++) {
        uint32_t range = round->seats[i];
        const struct plan_range *row = &view->ranges[range];
        double worth = plan_gain_of_move(round, range, to, from) / cost_of_move(round, range, to);
        if (row->leader == from) worth *= LEADER_DISCOUNT;
        if (worth <= best->worth) continue;
        worth = discount_for_peers(round, row, to, from, worth);
        if (worth <= best->worth || !may_relocate(round, range, to, from)) continue;
        *best = (struct find){worth, range, to, from, false, PLAN_NOWHERE};
    }
}

static bool is_saturated(const struct plan_round *round, uint32_t node, bool gives) {
    const struct plan_tally *tally = &round->tallies[node];
    uint32_t limit = round->view->settings.node_moves_max;
    return gives ? tally->leaving >= limit : tally->coming >= limit || tally->throttled;
}

static uint32_t shared_levels(const struct plan_view *view, uint32_t a, uint32_t b) {
    uint32_t level = 0;
    while (level < PLAN_LEVELS_MAX && view->nodes[a].places[level] == view->nodes[b].places[level])
        level++;
    return level;
}

/* Partners are those furthest on the other side, near and far: which of them a range may go to
 * depends on where its other replicas are. Never one on the same side: while a node is emptied all
 * others have less than their due, and would pass on what they will need. */
static void search_partners(const struct plan_round *round, enum plan_measure measure,
                            uint32_t node, bool gives, struct find *best) {
    const struct plan_view *view = round->view;
    uint32_t partners[PLAN_LEVELS_MAX + 1][PARTNERS];
    double ranks[PLAN_LEVELS_MAX + 1][PARTNERS];
    if (is_saturated(round, node, gives)) return;
    for (uint32_t i = 0; i <= PLAN_LEVELS_MAX; i++)
        for (uint32_t j = 0; j < PARTNERS; j++)
            partners[i][j] = PLAN_NOWHERE, ranks[i][j] = 0;
    double least[PLAN_LEVELS_MAX + 1] = {0};
    for (uint32_t i = 0; i < view->node_count; i++) {
        double rank = distance(round, measure, i) * (gives ? -1 : 1) * NEAR_MOST;
        uint32_t level = shared_levels(view, node, i);
        if (i != node && rank > least[level]) least[level] = rank;
    }
    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct plan_tally *tally = &round->tallies[i];
        if (i == node || !(gives ? tally->takes : tally->stays) || is_saturated(round, i, !gives))
            continue;
        double rank = distance(round, measure, i) * (gives ? -1 : 1);
        uint32_t level = shared_levels(view, node, i), at = i;
        if (rank <= 0 || rank < least[level]) continue;
        for (uint32_t j = 0; j < PARTNERS; j++) {
            if (partners[level][j] != PLAN_NOWHERE && rank <= ranks[level][j]) continue;
            uint32_t next = partners[level][j];
            double next_rank = ranks[level][j];
            partners[level][j] = at;
            ranks[level][j] = rank;
            at = next;
            rank = next_rank;
            if (at == PLAN_NOWHERE) break;
        }
    }
    for (uint32_t i = 0; i <= PLAN_LEVELS_MAX; i++)
        for (uint32_t j = 0; j < PARTNERS && partners[i][j] != PLAN_NOWHERE; j++) {
            uint32_t to = gives ? partners[i][j] : node, from = gives ? node : partners[i][j];
            search_moves(round, to, from, best);
            if (measure == PLAN_MEASURE_LOAD) search_new_leaders(round, to, from, best);
        }
}

/* ---- evening out ---- */

static const char *const measure_names[PLAN_MEASURES] = {
    [PLAN_MEASURE_REPLICAS] = "replicas",
    [PLAN_MEASURE_BYTES] = "bytes",
    [PLAN_MEASURE_LEADERS] = "leaders",
    [PLAN_MEASURE_LOAD] = "load",
};

static void begin_one(struct plan_round *round, enum plan_scheduler scheduler,
                      enum plan_measure measure, const struct find *found) {
    const struct plan_view *view = round->view;
    const struct plan_range *row = &view->ranges[found->range];
    uint32_t from = found->leads ? row->leader : found->from;
    struct plan_operator operator_ = {
        .range_id = row->range_id, .scheduler = scheduler, .span_version = row->span_version};
    uint64_t to_id = view->nodes[found->to].node_id, from_id = view->nodes[found->from].node_id;
    bool moves = !plan_replica_at(row, found->to);
    if (moves) {
        operator_.steps[operator_.step_count++] =
            (struct plan_step){PLAN_STEP_MOVE, to_id, from_id};
        operator_.bytes = row->bytes;
    }
    if (found->leads || !moves)
        operator_.steps[operator_.step_count++] = (struct plan_step){PLAN_STEP_LEAD, to_id, 0};
    (void)snprintf(operator_.reason, sizeof(operator_.reason),
                   "%s: node %s is %+.0f%% off target, node %s is %+.0f%%", measure_names[measure],
                   plan_word(round->view, view->nodes[from].node_id).text,
                   100 * distance(round, measure, from), plan_word(round->view, to_id).text,
                   100 * distance(round, measure, found->to));
    plan_begin(round, found->range, &operator_);
}

static void begin(struct plan_round *round, enum plan_scheduler scheduler,
                  enum plan_measure measure, const struct find *found) {
    begin_one(round, scheduler, measure, found);
    if (found->back == PLAN_NOWHERE) return;
    struct find back = {
        .range = found->back, .to = found->from, .from = round->view->ranges[found->back].leader};
    begin_one(round, scheduler, measure, &back);
}

/* Transfers that are judged, and begun, together. */
struct cascade {
    struct find transfers[CASCADE_TRANSFERS_MAX];
    uint32_t count;
    double profit; /* what all of them gain, less what they cost */
};

/* Supposes `next`, and then the best transfers of its two nodes as long as any pays. */
static void try_cascade(struct plan_round *round, struct find next, struct cascade *best) {
    const uint32_t nodes[2] = {next.from, next.to}, *starts = round->seat_starts;
    uint32_t room = round->view->settings.transfers_max - round->transfers;
    struct cascade cascade = {0};
    while (next.range != PLAN_NOWHERE) {
        cascade.profit +=
            plan_gain_of_transfer(round, next.range, next.to) -
            fmax(cost_of_transfer(round, next.to), cost_of_transfer(round, next.from));
        cascade.transfers[cascade.count++] = next;
        plan_suppose_transfer(round, next.range, next.to, true);
        if (cascade.profit > best->profit) *best = cascade;
        if (cascade.count == CASCADE_TRANSFERS_MAX || cascade.count == room) break;
        next = (struct find){.worth = 1, .range = PLAN_NOWHERE};
        for (uint32_t i = 0; i < 2; i++) {
            search_transfers(round, nodes[i], &next, &next);
            round->lookahead_seats += starts[nodes[i] + 1] - starts[nodes[i]];
        }
    }
    for (uint32_t i = 0; i < cascade.count; i++)
        plan_suppose_transfer(round, cascade.transfers[i].range, cascade.transfers[i].to, false);
}

/* The way out of a local minimum. A node that leads a few very hot ranges, and else only its
 * coldest, has to give a hot one away. That alone only shifts the excess to a follower. It pays
 * when the follower passes cooler ranges on to others. The same holds for a node that lacks load,
 * the other way round, and for one that lacks a leader among neighbours that have just their share.
 * False: no such cascade was found. */
static bool begin_cascade(struct plan_round *round, enum plan_scheduler scheduler,
                          enum plan_measure measure, uint32_t node) {
    const struct plan_tally *tally = &round->tallies[node];
    double excess = tally->has[measure] - tally->due[measure];
    struct cascade best = {0};
    uint32_t tries = 0;
    for (uint32_t i = round->seat_starts[node]; i < round->seat_starts[node + 1]; i++) {
        uint32_t range = round->seats[i];
        const struct plan_range *row = &round->view->ranges[range];
        if (measure == PLAN_MEASURE_LOAD && plan_leader_load(round, range) < fabs(excess) / 2)
            continue;
        if (!plan_range_free(round, range)) continue;
        for (uint32_t j = 0; j < row->replica_count; j++) {
            uint32_t to = row->replicas[j].node, from = row->leader;
            if (tries == CASCADE_TRIES_MAX || round->lookahead_seats >= LOOKAHEAD_SEATS_MAX) break;
            if (to == from || to == PLAN_NOWHERE || node != (excess > 0 ? from : to)) continue;
            if (!may_hand_over(round, range, to)) continue;
            try_cascade(round, (struct find){.range = range, .to = to, .from = from}, &best);
            tries++;
        }
    }
    for (uint32_t i = 0; i < best.count; i++)
        begin_one(round, scheduler, measure, &best.transfers[i]);
    return best.count > 0;
}

/* False: nothing helps the node now. */
static bool help(struct plan_round *round, enum plan_scheduler scheduler, enum plan_measure measure,
                 enum remedy_kind remedy, uint32_t node) {
    struct find best = {1, PLAN_NOWHERE, PLAN_NOWHERE, PLAN_NOWHERE, false, PLAN_NOWHERE};
    double away = distance(round, measure, node);
    if (remedy == BY_TRANSFER)
        search_transfers(round, node, &best, &best);
    else
        search_partners(round, measure, node, away > 0, &best);
    if (best.range == PLAN_NOWHERE && remedy == BY_TRANSFER && measure == PLAN_MEASURE_LOAD) {
        search_exchanges(round, node, &best);
        search_chains(round, node, &best);
        if (best.range == PLAN_NOWHERE && fabs(away) > UNEVEN)
            return begin_cascade(round, scheduler, measure, node);
    }
    if (best.range == PLAN_NOWHERE && measure == PLAN_MEASURE_LEADERS && fabs(away) > UNEVEN &&
        fabs(away) * round->tallies[node].scale[measure] > LEADER_SLACK)
        return begin_cascade(round, scheduler, measure, node);
    if (best.range == PLAN_NOWHERE) return false;
    begin(round, scheduler, measure, &best);
    return true;
}

struct need {
    double away;
    uint32_t node;
};

static int compare_needs(const void *left, const void *right) {
    const struct need *a = left, *b = right;
    if (a->away != b->away) return a->away > b->away ? -1 : 1;
    return a->node < b->node ? -1 : a->node > b->node;
}

static bool allowed(const struct plan_round *round, enum remedy_kind remedy) {
    return remedy == BY_TRANSFER ? plan_may_transfer(round)
                                 : round->moves < round->view->settings.moves_max;
}

/* Returns how many operators it began. */
static uint32_t even_out(struct plan_round *round, enum plan_scheduler scheduler,
                         enum plan_measure measure, enum remedy_kind remedy) {
    uint32_t count = round->view->node_count, failures = 0, begun = 0;
    double even = measure == PLAN_MEASURE_LOAD && remedy == BY_MOVE ? UNEVEN_LOAD : EVEN;
    if (remedy == BY_MOVE) plan_count_peers(round);
    struct need *needs = memory_alloc((count + 1) * sizeof(needs[0]));
    for (uint32_t i = 0; i < count; i++)
        needs[i] = (struct need){fabs(distance(round, measure, i)), i};
    qsort(needs, count, sizeof(needs[0]), compare_needs);
    for (uint32_t i = 0; i < count && failures < FAILURES_MAX && allowed(round, remedy); i++) {
        uint32_t before = begun;
        if (fabs(distance(round, measure, needs[i].node)) < even) continue;
        while (allowed(round, remedy) && help(round, scheduler, measure, remedy, needs[i].node))
            begun++;
        failures += begun == before;
    }
    memory_free(needs);
    return begun;
}

/* What a node led is elsewhere for now: it is drained, away for a short time, or has just come
 * back. Load that is uneven because of that is no reason to copy anything. */
static bool are_leaders_away(const struct plan_round *round) {
    for (uint32_t i = 0; i < round->view->node_count; i++) {
        const struct plan_node *node = &round->view->nodes[i];
        if (!round->tallies[i].stays) continue;
        if (node->state == PLAN_NODE_DRAINING || !node->alive || node->started_ms_ago < BACK_MS)
            return true;
    }
    return false;
}

void plan_level(struct plan_round *round, enum plan_scheduler scheduler,
                enum plan_measure measure) {
    bool transfers = measure == PLAN_MEASURE_LEADERS || measure == PLAN_MEASURE_LOAD;
    bool moves = measure != PLAN_MEASURE_LEADERS && !round->planner->mass_loss;
    uint32_t begun = 0;
    if (!is_uneven(round, measure)) return;
    plan_seat(round);
    if (transfers) begun += even_out(round, scheduler, measure, BY_TRANSFER);
    /* Copying is the last resort where transfers help, too. */
    if (moves && (!transfers || (round->transfers == 0 && !are_leaders_away(round))))
        begun += even_out(round, scheduler, measure, BY_MOVE);
    if (moves && round->throttled) return; /* what helps may only have to wait */
    /* In a small cluster that has grown and shrunk, all that a node lacks may have left it lately.
     */
    if (measure == PLAN_MEASURE_REPLICAS && moves && round->moves == 0 && round->transfers == 0 &&
        unevenness(round, measure) > UNEVEN && plan_memory_forget_outdated(&round->planner->memory))
        begun += even_out(round, scheduler, measure, BY_MOVE);
    /* Nothing helps, and nothing is under way that would: it is as even as it gets. */
    if (begun == 0 && round->moves == 0 && round->transfers == 0)
        round->planner->unrest[measure] =
            (struct plan_unrest){.accepted = unevenness(round, measure),
                                 .accepted_ended = round->planner->ended_total,
                                 .accepted_held = round->held_count,
                                 .accepted_ms = round->view->now_ms};
}
