/* What load a range has had: smoothed for decisions that cost something, and its highest of the
 * last minutes for those that are hard to undo. A merge decided by the last second's load undoes
 * what splitting under load has done (cockroach#64201). A large request counts as several small
 * ones. Volatile: each planner learns anew. */
#ifndef FLOTILLA_PLACEMENT_PLAN_HEAT_H
#define FLOTILLA_PLACEMENT_PLAN_HEAT_H

#include "placement/plan/plan.h"

struct plan_heat {
    uint64_t range_id;
    uint64_t since_ms;                /* when the planner saw the range first */
    uint64_t span_version, span_ms;   /* and when it first saw it with this span */
    double writes_per_s, reads_per_s; /* smoothed over some minutes */
    double peak_now, peak_before;     /* requests per s, of this and the last period */
    /* The same of long periods. Both parts of a split keep them, and a merge adds them up. */
    double long_peak_now, long_peak_before;
    uint64_t hot_key_until_ms; /* the last report of a hot key counts so long */
    bool hot_key;              /* it still does */
    uint64_t saturated_ms;     /* for how long it has been kept whole on a saturated leader */
};

struct plan_heats {
    struct plan_heat *rows, *spare; /* owned; rows[i] is of the view's range i */
    uint32_t count, cap;
    uint64_t updated_ms, period_ms; /* when the last update was, and when this period began */
    uint64_t long_period_ms;        /* when this long period began */
};

void plan_heats_done(struct plan_heats *heats);
void plan_heats_update(struct plan_heats *heats, const struct plan_view *view);
/* The highest of the last five to ten minutes. */
double plan_heat_peak(const struct plan_heat *heat);
/* The highest that its keys may have had in the last one to two days. */
double plan_heat_long_peak(const struct plan_heat *heat);

#endif
