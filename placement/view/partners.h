/* The ranges that a range has lately committed with, as any of its replicas has reported. A partner
 * is kept for a while, so that a pause in the load does not hand its leader back to balancing. */
#ifndef FLOTILLA_PLACEMENT_VIEW_PARTNERS_H
#define FLOTILLA_PLACEMENT_VIEW_PARTNERS_H

#include <stdint.h>

#include "placement/limits.h"

#define PLACEMENT_PARTNER_US 60000000u

struct placement_partners {
    uint64_t range_ids[PLACEMENT_PARTNERS_MAX];
    uint64_t until_us[PLACEMENT_PARTNERS_MAX];
};

/* In both lists zeros follow the last id. A new partner displaces the one heard of longest ago. */
void placement_partners_learn(struct placement_partners *partners,
                              const uint64_t range_ids[PLACEMENT_PARTNERS_MAX], uint64_t now_us);
void placement_partners_list(const struct placement_partners *partners, uint64_t now_us,
                             uint64_t ret_range_ids[PLACEMENT_PARTNERS_MAX]);

#endif
