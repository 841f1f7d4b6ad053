/* Questions that the view answers by itself. Nodes are indices into it, unless they are ids. */
#ifndef FLOTILLA_PLACEMENT_PLAN_VIEW_H
#define FLOTILLA_PLACEMENT_PLAN_VIEW_H

#include "placement/plan/plan.h"

/* PLAN_NOWHERE: there is none with this id. */
uint32_t plan_node_index(const struct plan_view *view, uint64_t node_id);
/* NULL: it has no replica there. */
const struct plan_replica *plan_replica_at(const struct plan_range *range, uint32_t node);

/* How much two nodes share of the first `levels` levels. */
uint32_t plan_shared_places(const struct plan_node *a, const struct plan_node *b, uint32_t levels);
/* Levels count from 1; every node is in level 0. */
bool plan_is_in(const struct plan_node *node, uint32_t level, uint32_t place);
/* Whether the range's rule allows a replica on `node` in place of the one on `from`, which may be
 * the same node, or PLAN_NOWHERE. */
bool plan_rule_allows(const struct plan_view *view, const struct plan_range *range, uint32_t node,
                      uint32_t from);

/* How many nodes the range would lack for its rule without `leaving`, an index into the view's
 * nodes. 0 also if that node neither has nor could take one of its voters. Full and slow disks are
 * not considered. */
uint32_t plan_shortage_without(const struct plan_view *view, const struct plan_range *range,
                               uint32_t leaving);

#endif
