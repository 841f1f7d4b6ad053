/* Ranges as `flotilla admin` sees them: figures, rule violations, scattering. Inside placement/
 * only, on the leading member. */
#ifndef FLOTILLA_PLACEMENT_ADMIN_RANGES_H
#define FLOTILLA_PLACEMENT_ADMIN_RANGES_H

#include "base/access/access_bounds.h"
#include "placement/report/admin_print.h"
#include "placement/view/survey.h"

/* Nodes and rules as of now, not of the planner's last round. Needs placement_survey_done. */
struct placement_survey placement_ranges_survey(struct placement_driver *driver);
/* `descriptor` is one of the view's. */
struct plan_range placement_range_row(const struct placement_driver *driver,
                                      const struct placement_survey *survey,
                                      const struct placement_descriptor *descriptor);
/* `lister` here and below: as in base/access/access_bounds.h. */
void placement_add_range(const struct placement_driver *driver, const struct access_lister *lister,
                         const struct placement_survey *survey,
                         const struct placement_descriptor *descriptor, cJSON *list);
/* 0: the range has no problem. The worse, the higher. `row_count`: how many the caller judges in
 * one go. With very many on many nodes, replicas that share a place count as no problem. */
uint32_t placement_range_severity(const struct plan_view *view, const struct plan_range *row,
                                  const struct placement_descriptor *descriptor,
                                  uint32_t row_count);

enum placement_availability {
    PLACEMENT_AVAILABLE,
    PLACEMENT_UNDER_REPLICATED, /* it still serves */
    PLACEMENT_NO_LEADER,        /* although a majority is alive */
    PLACEMENT_NO_MAJORITY,
    PLACEMENT_AVAILABILITIES,
};

enum placement_availability
placement_range_availability(const struct plan_view *view, const struct plan_range *row,
                             const struct placement_descriptor *descriptor);
/* Adds `nodes` and `roles`. */
void placement_add_replicas(const struct placement_descriptor *descriptor, cJSON *object);
/* Adds `availability`, and `live` with a flag for each replica. */
void placement_add_availability(const struct plan_view *view, const struct plan_range *row,
                                const struct placement_descriptor *descriptor, cJSON *object);

/* One page, from the range that has the key `start` on. */
void placement_answer_ranges(struct placement_driver *driver, const struct access_lister *lister,
                             struct slice start, struct placement_answer *answer);

/* Steps that put the replicas and the leader of a range on random nodes, within its rule and with
 * no worse isolation. Returns their number; 0: no node may lead it. */
uint32_t placement_scatter(const struct plan_view *view, const struct plan_range *range,
                           uint64_t seed, struct plan_step ret_steps[PLAN_STEPS_MAX]);

/* Ranges whose replica on the node could only go where it shares more of a place with the others:
 * the node is the last of its zone, say. */
uint32_t placement_count_isolated_by(const struct placement_driver *driver, uint64_t node_id);

#endif
