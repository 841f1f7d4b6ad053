/* The one measure of imbalance, which every balancing scheduler lowers. Inline, because searches
 * evaluate it for every candidate.
 *
 * A node's distance from what it is due is squared, for every measure, and summed over nodes. A
 * move or transfer is made only when it lowers the sum by more than it costs. The sum cannot fall
 * for ever, so on steady load moves stop, whichever schedulers are at work (cockroach#104292 tells
 * what happens when each has an aim of its own). */
#ifndef FLOTILLA_PLACEMENT_PLAN_IMBALANCE_H
#define FLOTILLA_PLACEMENT_PLAN_IMBALANCE_H

#include "placement/plan/round.h"

/* Load counts for less, since handing over leaders evens it out for nothing: it must not keep
 * replicas where there are too many. */
static const double plan_weights[PLAN_MEASURES] = {
    [PLAN_MEASURE_REPLICAS] = 1,
    [PLAN_MEASURE_BYTES] = 1,
    [PLAN_MEASURE_LEADERS] = 1,
    [PLAN_MEASURE_LOAD] = 0.85,
};

/* How much smaller the sum gets when `amount` of the measure goes from one node to the other. */
static inline double plan_gain(const struct plan_round *round, enum plan_measure measure,
                               double amount, uint32_t to, uint32_t from) {
    const struct plan_tally *a = &round->tallies[from], *b = &round->tallies[to];
    double over = (a->has[measure] - a->due[measure]) / a->scale[measure];
    double under = (b->has[measure] - b->due[measure]) / b->scale[measure];
    double out = amount / a->scale[measure], in = amount / b->scale[measure];
    return plan_weights[measure] * (out * (2 * over - out) - in * (2 * under + in));
}

/* The same when the replica on `from` moves to `to`. */
static inline double plan_gain_of_move(const struct plan_round *round, uint32_t range, uint32_t to,
                                       uint32_t from) {
    double bytes = (double)round->view->ranges[range].bytes;
    return plan_gain(round, PLAN_MEASURE_REPLICAS, 1, to, from) +
           plan_gain(round, PLAN_MEASURE_BYTES, bytes, to, from) +
           plan_gain(round, PLAN_MEASURE_LOAD, round->heats[range].writes_per_s, to, from);
}

static inline double plan_leader_load(const struct plan_round *round, uint32_t range) {
    return round->heats[range].writes_per_s + round->heats[range].reads_per_s;
}

/* The same when `to` takes the lead. */
static inline double plan_gain_of_transfer(const struct plan_round *round, uint32_t range,
                                           uint32_t to) {
    uint32_t from = round->view->ranges[range].leader;
    return plan_gain(round, PLAN_MEASURE_LEADERS, 1, to, from) +
           plan_gain(round, PLAN_MEASURE_LOAD, plan_leader_load(round, range), to, from);
}

#endif
