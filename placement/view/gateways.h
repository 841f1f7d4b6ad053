/* The etcd gateways of the cluster, as their reports have told the leading member. Volatile.
 *
 * A silent gateway stays for a while, so that clients keep it through its restart. A list that may
 * still lack a live gateway is not complete, and no client is given it. */
#ifndef FLOTILLA_PLACEMENT_VIEW_GATEWAYS_H
#define FLOTILLA_PLACEMENT_VIEW_GATEWAYS_H

#include "base/slice.h"
#include "placement/limits.h"

#define PLACEMENT_GATEWAYS_MAX 256U
#define PLACEMENT_GATEWAY_REPORT_US 1000000U /* between two reports of one gateway */
#define PLACEMENT_GATEWAY_KEPT_US 60000000U
/* Within this time every live gateway finds a new leader, even past a member that is silent. */
#define PLACEMENT_GATEWAYS_GATHER_US 3000000U

struct placement_gateway {
    uint64_t member_id; /* etcd's, chosen by the gateway */
    uint64_t heard_us;
    char address[PLACEMENT_ADDRESS_BYTES_MAX + 1];
};

/* Zeroed, it is empty. */
struct placement_gateways {
    uint64_t heard_us;   /* the last report of any; 0: none came */
    uint64_t resumed_us; /* the first one after a long silence of all; 0: there was no silence */
    uint32_t count;
    struct placement_gateway items[PLACEMENT_GATEWAYS_MAX]; /* by address */
};

/* `gateway->heard_us` is the present. A full list takes no new address. */
void placement_gateways_hear(struct placement_gateways *gateways,
                             const struct placement_gateway *gateway);
/* As of the last report, at a member that has led for `led_us`. */
bool placement_gateways_are_complete(const struct placement_gateways *gateways, uint64_t led_us);

#endif
