/* What the cluster survives, in words and as JSON (docs/reference/scheduling.md has the fields). */
#ifndef FLOTILLA_PLACEMENT_REPORT_SURVIVAL_PRINT_H
#define FLOTILLA_PLACEMENT_REPORT_SURVIVAL_PRINT_H

#include "placement/report/admin_print.h"
#include "placement/view/survival.h"

/* Appends lines, and adds the object `survival`. NULL: it is not known. */
void placement_answer_survival(const struct placement_survival *survival,
                               struct placement_answer *answer);

#endif
