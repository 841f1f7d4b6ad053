/* A step, judged from the view alone: whoever ordered it, and how often. */
#ifndef FLOTILLA_PLACEMENT_PLAN_STEP_H
#define FLOTILLA_PLACEMENT_PLAN_STEP_H

#include "placement/plan/plan.h"

enum plan_verdict { PLAN_STEP_UNDER_WAY, PLAN_STEP_REACHED, PLAN_STEP_POINTLESS };

/* `range`: index into the view. `why` is told when the step is pointless. */
enum plan_verdict plan_step_judge(const struct plan_view *view,
                                  const struct plan_operator *operator_, uint32_t range,
                                  char why[PLAN_REASON_BYTES_MAX]);

#endif
