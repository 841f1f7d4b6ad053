/* What the schedulers of one round share: the view, and for every node what it has and what it is
 * due, as if all operators under way had ended. A scheduler that counted only what is there would
 * send ten replicas to a node that has room for one. Known to placement/plan/ only. */
#ifndef FLOTILLA_PLACEMENT_PLAN_ROUND_H
#define FLOTILLA_PLACEMENT_PLAN_ROUND_H

#include "placement/plan/peers.h"
#include "placement/plan/planner.h"
#include "placement/plan/view.h"

/* What is to be spread evenly. */
enum plan_measure {
    PLAN_MEASURE_REPLICAS,
    PLAN_MEASURE_BYTES,
    PLAN_MEASURE_LEADERS,
    PLAN_MEASURE_LOAD, /* requests served by leaders, and writes applied by every replica, per s */
    PLAN_MEASURES,
};

struct plan_tally {
    double has[PLAN_MEASURES], due[PLAN_MEASURES];
    double scale[PLAN_MEASURES]; /* in which a distance from what is due is measured; above 0 */
    double weight;               /* to which its share of leaders is in proportion */
    double present_bytes;        /* of its replicas, without what is under way */
    double coming_bytes;
    double reserve_bytes;     /* of its disk, as far as that is known */
    double hot_key_load;      /* requests per s, of the hot keys that it leads */
    double held_load;         /* the same of the held ranges that it leads */
    uint32_t coming, leaving; /* replicas on their way */
    uint32_t sending;         /* of ranges that it leads, to others */
    bool stays;         /* its replicas are counted on: it is there, or away for a short time */
    bool takes;         /* replicas, as far as its disk and the limits allow */
    bool throttled;     /* balancing has sent it a replica within balance_interval_ms */
    bool repaired;      /* a repair is copying a replica to it */
    bool reliable;      /* takes replicas, and is not on probation */
    bool leads;         /* may be given leaders */
    uint32_t dedicated; /* the isolated prefix that alone it should lead; 0: none */
};

struct plan_round {
    struct planner *planner;
    const struct plan_view *view;
    const struct plan_heat *heats; /* of view->ranges */
    struct plan_tally *tallies;    /* of view->nodes */
    uint8_t *busy; /* by range: its operator, and those that merge a neighbour with it */
    bool *held;    /* ranges whose leaders colocate.c or isolate.c place, and balancing does not */
    uint32_t held_count; /* by colocate.c */
    uint32_t dedicated_nodes[PLAN_ISOLATED_MAX +
                             1]; /* by plan_range.isolated; PLAN_NOWHERE: it has none */
    uint32_t moves, transfers;   /* under way in the cluster */
    bool throttled;              /* some node is */
    bool has_missing_labels;     /* exposure.h */
    uint32_t searches;           /* for a node that failed: each costs time, so they are limited */
    uint32_t lookahead_seats;    /* that searches for cascades have looked at; limited too */
    /* Ranges by the nodes that they are on: seats[seat_starts[n]] to seats[seat_starts[n + 1]]. */
    uint32_t *seat_starts, *seats;
    struct plan_peers peers;
};

void plan_round_begin(struct plan_round *round, struct planner *planner,
                      const struct plan_view *view);
void plan_round_end(struct plan_round *round);

bool plan_paused(const struct plan_round *round, enum plan_scheduler scheduler);
/* No operator is under way there, none has failed lately, its replicas are not changing, and it is
 * not damaged. */
bool plan_range_free(const struct plan_round *round, uint32_t range);
/* The same for repair and drain, which back off only after failures of their own. That is reported
 * as a problem of the node (0: of none). */
bool plan_range_free_if_urgent(struct plan_round *round, uint32_t range, uint64_t node_id);
/* Free, under one rule, and every replica of it is a voter on a node that answers. */
bool plan_range_healthy(const struct plan_round *round, uint32_t range);
/* The same under any number of rules. */
bool plan_range_movable(const struct plan_round *round, uint32_t range);
bool plan_node_answers(const struct plan_round *round, uint32_t node); /* PLAN_NOWHERE: no */
uint32_t plan_live_voters(const struct plan_round *round, uint32_t range);
/* Whether the rule wants the range to be led where the node is. */
static inline bool plan_rule_lets_lead(const struct plan_round *round, uint32_t range,
                                       uint32_t node) {
    const struct plan_rule *rule = &round->view->rules[round->view->ranges[range].rule];
    return plan_is_in(&round->view->nodes[node], rule->leader_level, rule->leader_place);
}

/* Requests per s of a range that no split can relieve; 0: it is not such a one, or is held. */
double plan_hot_key_load(const struct plan_round *round, uint32_t range);
/* Requests per s of the hot keys and held ranges that the node leads. */
double plan_pinned_load(const struct plan_round *round, uint32_t node);
/* Whether balancing may let `to` lead. A hot key goes only where hot keys have clearly less load:
 * shares follow its leader, so the one measure of imbalance would not keep it from wandering. */
bool plan_has_room_to_lead(const struct plan_round *round, uint32_t range, uint32_t to);

/* Begin an operator of one step; indices of nodes, PLAN_NOWHERE for none. The reason is made of the
 * format. False: the limits of what may be under way do not allow it now, or the range is
 * damaged, which is reported as a problem. */
bool plan_move(struct plan_round *round, enum plan_scheduler scheduler, uint32_t range, uint32_t to,
               uint32_t from, const char *format, ...) __attribute__((format(printf, 6, 7)));
/* An operator of several steps; ids of nodes in the steps. */
void plan_begin(struct plan_round *round, uint32_t range, const struct plan_operator *operator_);
bool plan_transfer(struct plan_round *round, enum plan_scheduler scheduler, uint32_t range,
                   uint32_t to, const char *format, ...) __attribute__((format(printf, 5, 6)));
/* Whether plan_move and plan_transfer would. */
bool plan_may_move(const struct plan_round *round, uint32_t range, uint32_t to, uint32_t from);
bool plan_may_transfer(const struct plan_round *round);

/* For looking ahead: counts a free range as busy and led by `to`, or takes that back. */
void plan_suppose_transfer(struct plan_round *round, uint32_t range, uint32_t to, bool supposed);

/* The operators that keep a range busy: its own, and merges of its two neighbours. */
struct plan_holders {
    uint32_t count;
    struct plan_entry *entries[3];
};
struct plan_holders plan_holders_of(const struct plan_round *round, uint32_t range);
/* For looking ahead: counts the operator as ended, or takes that back. It is no repair. */
void plan_suppose_ended(struct plan_round *round, const struct plan_entry *entry, bool supposed);

/* Fills seat_starts and seats, once in a round. */
void plan_seat(struct plan_round *round);
/* Fills `peers`, once in a round. */
const struct plan_peers *plan_count_peers(struct plan_round *round);

/* dedicate.c: which nodes lead only an isolated prefix. */

/* Fills `dedicated_nodes`, holds the ranges that have one, and begins the planner's `isolated`. */
void plan_dedicate(struct plan_round *round);
/* That of the range's prefix; PLAN_NOWHERE: it is not isolated, or no node can be spared. */
uint32_t plan_dedicated_node(const struct plan_round *round, uint32_t range);
/* Whether the node would lead the range without spoiling the isolation of a prefix. */
bool plan_fits_dedication(const struct plan_round *round, uint32_t range, uint32_t node);

/* share.c: what each node is due.
 *
 * Of the ranges of a rule every node gets the same part, as far as that can be: replicas of a range
 * are spread over places as evenly as the places allow, one node has one replica of a range, and no
 * disk is planned to be filled above DISK_FRACTION. Shares that ignored this could not be reached,
 * and balancing would never come to rest. Leaders are shared in proportion to the nodes' weights.
 */

/* Sets what each node is due of every measure, and its scales. */
void plan_share(struct plan_round *round);

#endif
