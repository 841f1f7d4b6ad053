#include "placement/view/partners.h"

static uint32_t slot_for(const struct placement_partners *partners, uint64_t range_id) {
    uint32_t oldest = 0;
    for (uint32_t i = 0; i < PLACEMENT_PARTNERS_MAX; i++) {
        if (partners->range_ids[i] == range_id) return i;
        if (partners->until_us[i] < partners->until_us[oldest]) oldest = i;
    }
    return oldest;
}

void placement_partners_learn(struct placement_partners *partners,
                              const uint64_t range_ids[PLACEMENT_PARTNERS_MAX], uint64_t now_us) {
    for (uint32_t i = 0; i < PLACEMENT_PARTNERS_MAX && range_ids[i] != 0; i++) {
        uint32_t at = slot_for(partners, range_ids[i]);
        partners->range_ids[at] = range_ids[i];
        partners->until_us[at] = now_us + PLACEMENT_PARTNER_US;
    }
}

void placement_partners_list(const struct placement_partners *partners, uint64_t now_us,
                             uint64_t ret_range_ids[PLACEMENT_PARTNERS_MAX]) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < PLACEMENT_PARTNERS_MAX; i++) {
        ret_range_ids[i] = 0;
        if (now_us < partners->until_us[i]) ret_range_ids[count++] = partners->range_ids[i];
    }
}
