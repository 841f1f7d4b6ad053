/* Advice for which placement needs its own state. It travels as `advice: [{kind, node (0: none in
 * particular), what, advice, unhealthy (only if true)}]`. Readers show an item as a note
 * (health.h), or as a finding if it is unhealthy. Each function appends a bounded number of items
 * to `list`. */
#ifndef FLOTILLA_PLACEMENT_REPORT_ADVICE_H
#define FLOTILLA_PLACEMENT_REPORT_ADVICE_H

#include "base/json.h"
#include "placement/report/finding_kinds.h"

struct placement_driver;
struct placement_holds;

struct placement_advice {
    enum placement_kind kind;
    uint64_t node_id;
    struct buf what, advice;
};

void placement_advice_add_take(cJSON *list, struct placement_advice *note);

/* Labels, levels and rules that have no effect, or cannot be met. */
void placement_advise_on_locations(struct placement_driver *driver, cJSON *list);
void placement_advise_on_disks(struct placement_driver *driver, cJSON *list);
void placement_advise_on_pauses(struct placement_driver *driver, cJSON *list);
/* Continuous backups that are far behind their own pace. These items are unhealthy. */
void placement_advise_on_backups(const struct placement_holds *holds, cJSON *list);

#endif
