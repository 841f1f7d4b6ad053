/* What `--keep` makes of a whole and of the parts that a command names. Lists and changes are
 * comma-separated. A change that is a name and a dash, such as `rack-`, removes that part; if there
 * is none, it does nothing. The results are not checked: placement does that. */
#ifndef FLOTILLA_PLACEMENT_REPORT_AMEND_H
#define FLOTILLA_PLACEMENT_REPORT_AMEND_H

#include "placement/state/options.h"

bool placement_list_has(struct slice list, struct slice item);
/* "zone" of "zone=a". */
struct slice placement_label_key(struct slice label);
/* The name that the change removes; empty: it is no removal. */
struct slice placement_amend_removed(struct slice change);

/* Both change their first argument, one change after the other. */
void placement_amend_labels(struct buf *labels, struct slice changes);
/* A level of the default list is inserted in that list's order. INVALID with a sentence: the place
 * of a new level is not known, or no level would remain. */
enum status placement_amend_levels(struct buf *levels, struct slice changes,
                                   struct buf *why) MUST_CHECK;

struct placement_pause_change {
    uint32_t schedulers; /* a bit for each enum plan_scheduler; not 0 */
    bool resumes;
};

/* Reads changes to the list `paused`. Placement pauses or resumes in one request, so they must all
 * go one way. INVALID with a sentence. */
enum status placement_amend_pauses(struct slice changes, struct buf *why,
                                   struct placement_pause_change *ret_change) MUST_CHECK;

/* Which parts of a rule a command names, be it as empty. */
struct placement_rule_parts {
    bool end, spread_over, replicas_in, followers_in, leader_in;
};

/* Gives `rule` the other parts of `old`, and borrows them. Its replicas stay as they are. */
void placement_amend_rule(struct placement_rule *rule, struct placement_rule_parts named,
                          const struct placement_rule *old);

#endif
