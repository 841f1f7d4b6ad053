/* What stands in the way of the last round, in sentences for the operator. */
#include <stdarg.h>
#include <stdio.h>

#include "placement/plan/planner.h"

void plan_problem(struct planner *planner, uint64_t node_id, uint64_t range_id, const char *format,
                  ...) {
    if (planner->problem_total++ >= PLAN_PROBLEMS_MAX) return;
    struct plan_problem *problem = &planner->problems[planner->problem_count++];
    *problem = (struct plan_problem){.node_id = node_id, .range_id = range_id};
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(problem->text, sizeof(problem->text), format, arguments);
    va_end(arguments);
}

const struct plan_problem *planner_problems(const struct planner *planner, uint32_t *ret_count,
                                            uint32_t *ret_total) {
    *ret_count = planner->problem_count;
    *ret_total = planner->problem_total;
    return planner->problems;
}
