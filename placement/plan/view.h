/* Questions that the view answers by itself. Nodes are indices into it, unless they are ids. */
#ifndef FLOTILLA_PLACEMENT_PLAN_VIEW_H
#define FLOTILLA_PLACEMENT_PLAN_VIEW_H

#include "placement/plan/plan.h"

/* PLAN_NOWHERE: there is none with this id. */
uint32_t plan_node_index(const struct plan_view *view, uint64_t node_id);
/* What a sentence puts after "node": its name, or its id if it has none or is unknown. Returned by
 * value, so that `text` can be an argument of printf. */
struct plan_word {
    char text[PLAN_NAME_BYTES_MAX + 1];
};
struct plan_word plan_word(const struct plan_view *view, uint64_t node_id);
/* NULL: it has no replica there. */
const struct plan_replica *plan_replica_at(const struct plan_range *range, uint32_t node);
/* Over the nodes that have said how many processors they have; 0: none has. */
double plan_mean_processor_millis(const struct plan_view *view);
/* 1 for an average node. It is what a person has set, or else follows the node's processors. */
double plan_weight(const struct plan_node *node, double mean_processor_millis);

/* The two follow the same rule, and have the same isolated prefix or none. */
static inline bool plan_share_rule(const struct plan_range *a, const struct plan_range *b) {
    return a->rule == b->rule && a->isolated == b->isolated;
}
/* It has been silent for the setting replace-after, or has forgotten what it promised. */
bool plan_is_lost(const struct plan_view *view, const struct plan_node *node);
/* It has more voters than its keys need. A range with a border has keys of a rule that it does not
 * follow yet, so it has no surplus before it is split. */
bool plan_has_surplus(const struct plan_view *view, const struct plan_range *range);
/* The room that another replica of the range needs, for its rows and its log. */
uint64_t plan_new_replica_bytes(const struct plan_view *view, const struct plan_range *range);

/* How much two nodes share of the first `levels` levels. A label that only one of them has does not
 * hide that their narrower labels are the same. */
uint32_t plan_shared_places(const struct plan_node *a, const struct plan_node *b, uint32_t levels);
/* The same without those narrower labels. By this measure, places form a tree. */
uint32_t plan_surely_shared_places(const struct plan_node *a, const struct plan_node *b,
                                   uint32_t levels);
/* Levels count from 1; every node is in level 0. */
bool plan_is_in(const struct plan_node *node, uint32_t level, uint32_t place);
/* Whether the range's rule allows a replica on `node` in place of the one on `from`, which may be
 * the same node, or PLAN_NOWHERE. */
bool plan_rule_allows(const struct plan_view *view, const struct plan_range *range, uint32_t node,
                      uint32_t from);

/* How many nodes the cluster lacks in the place of the rule's replicas. Those that are down count.
 */
uint32_t plan_rule_shortage(const struct plan_view *view, const struct plan_rule *rule);
/* Whether the range has a voter where its rule allows none. */
bool plan_is_outside_rule(const struct plan_view *view, const struct plan_range *range);

/* How many nodes the range would lack for its rule without `leaving`, an index into the view's
 * nodes. 0 also if that node neither has nor could take one of its voters. Full and slow disks are
 * not considered. */
uint32_t plan_shortage_without(const struct plan_view *view, const struct plan_range *range,
                               uint32_t leaving);

#endif
