/* Nodes that lack a label which others have. Isolation counts them as a place of their own, but
 * they may be anywhere. So moves among them are also judged by the worst case. Nodes are indices
 * into the view, or PLAN_NOWHERE for none. */
#ifndef FLOTILLA_PLACEMENT_PLAN_EXPOSURE_H
#define FLOTILLA_PLACEMENT_PLAN_EXPOSURE_H

#include "placement/plan/plan.h"

bool plan_has_missing_labels(const struct plan_view *view);
/* How many voters one place may have at worst, if the replica on `from` were on `to`. A wide level
 * weighs more than all narrower ones together. */
uint32_t plan_exposure(const struct plan_view *view, const struct plan_range *range, uint32_t to,
                       uint32_t from);
/* Whether the move involves missing labels, and raises the exposure. */
bool plan_move_exposes(const struct plan_view *view, const struct plan_range *range, uint32_t to,
                       uint32_t from);

#endif
