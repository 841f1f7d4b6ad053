#include "placement/view/gateways.h"

#include <string.h>

static void forget_silent(struct placement_gateways *gateways, uint64_t now_us) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < gateways->count; i++) {
        if (now_us - gateways->items[i].heard_us > PLACEMENT_GATEWAY_KEPT_US) continue;
        if (kept != i) gateways->items[kept] = gateways->items[i];
        kept++;
    }
    gateways->count = kept;
}

void placement_gateways_hear(struct placement_gateways *gateways,
                             const struct placement_gateway *gateway) {
    uint64_t now_us = gateway->heard_us;
    /* When all were silent, this member may have been cut off, and they may be alive. */
    if (gateways->heard_us && now_us - gateways->heard_us > PLACEMENT_GATEWAY_KEPT_US / 2)
        gateways->resumed_us = now_us;
    gateways->heard_us = now_us;
    forget_silent(gateways, now_us);
    struct placement_gateway *at = gateways->items;
    const struct placement_gateway *end = at + gateways->count;
    while (at < end && strcmp(at->address, gateway->address) < 0)
        at++;
    if (at == end || strcmp(at->address, gateway->address) != 0) {
        if (gateways->count == PLACEMENT_GATEWAYS_MAX) return;
        memmove(at + 1, at, (size_t)(end - at) * sizeof(*at));
        gateways->count++;
    }
    *at = *gateway;
}

bool placement_gateways_are_complete(const struct placement_gateways *gateways, uint64_t led_us) {
    return led_us >= PLACEMENT_GATEWAYS_GATHER_US &&
           (!gateways->resumed_us ||
            gateways->heard_us - gateways->resumed_us >= PLACEMENT_GATEWAYS_GATHER_US);
}
