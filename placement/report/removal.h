/* Why a node cannot be removed now, and what to do instead. */
#ifndef FLOTILLA_PLACEMENT_REPORT_REMOVAL_H
#define FLOTILLA_PLACEMENT_REPORT_REMOVAL_H

#include "placement/report/report.h"

/* Appends the way out of a lost majority. `answer` is a status, or the answer about one node. */
void placement_advise_on_majority(const struct placement_report *answer, struct buf *out);

/* These take the answer about one node. If they return true, they have appended a sentence. */
bool placement_removal_lacks_majority(const struct placement_report *answer, struct buf *why);
bool placement_removal_lacks_nodes(const struct placement_report *answer, struct buf *why);
bool placement_removal_crowds(const struct placement_report *answer, struct buf *why);

#endif
