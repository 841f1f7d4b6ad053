/* Whether a router forwards its writes across ranges, and to which node.
 *
 * A router whose batches would be thin offers its load to the nodes in the order of their ids, so
 * all routers meet at the same few. It passes over a node that is full, slow, silent, unfit or
 * drained, and stops at its own. It repeats the offer while the load lasts, which also shows that
 * the proxy lives. Once its load has halved it begins with the first node again, or the proxies of
 * a busy moment would go on dividing a load that fits one.
 *
 * This saves work and decides nothing. Private to router/coordinator/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_OFFER_H
#define FLOTILLA_ROUTER_COORDINATOR_OFFER_H

#include "range/protocol/forward_message.h"
#include "router/core/core.h"

#define ROUTER_OFFER_US 100000U /* between two offers */
/* A proxy is full with so many writes for each of their ranges, and at least the minimum. Each
 * user's ranges count apart, as its batches do. */
#define ROUTER_PROXY_WRITES_PER_RANGE 12U
#define ROUTER_PROXY_WRITES_MIN 192U
#define ROUTER_PROXY_WRITES_MAX 512U
/* With more ranges than these, a proxy sends a part for almost every write. Two or three nodes
 * would then do much of the cluster's work, so each takes only the minimum. */
#define ROUTER_PROXY_DENSE_RANGES_MAX (ROUTER_PROXY_WRITES_MAX / ROUTER_PROXY_WRITES_PER_RANGE)

struct router_offers {
    struct router *router;
    struct router_alarm alarm; /* set while there is a load */
    void (*on_silence)(struct router_offers *offers, uint64_t node_id);
    /* ---- the load ---- */
    uint32_t open;                          /* writes, forwarded or not */
    struct range_forward_load recent, last; /* of two periods */
    uint32_t noted;                         /* writes whose ranges are in `recent` */
    uint64_t concurrent_until_us;           /* writes have lately overlapped */
    uint64_t own_write_us;                  /* the latency of those that were not forwarded */
    /* ---- the node ---- */
    uint64_t node_id;    /* that gets the offers; 0: none is left */
    uint64_t restart_us; /* unless it accepts, the first node is asked again then */
    bool is_accepted;
    bool has_passed_over;     /* an earlier node, */
    uint32_t accepted_writes; /* and its load when this one accepted; 0: it has not */
    uint32_t offered_writes;
    uint64_t offer_id, offer_us; /* of the offer that is not answered; id 0: none */
    uint64_t trip_us;            /* the smoothed round trip of offers; 0: not known */
    uint64_t clock_offset_us;    /* its clock is at least ours plus this, modulo 2^64 */
};

void router_offers_init(struct router_offers *offers, struct router *router,
                        void (*on_silence)(struct router_offers *offers, uint64_t node_id));
/* Counts a write, which has its permits. Returns the node to forward it to; 0: none. */
uint64_t router_offers_enter(struct router_offers *offers, const struct router_call *call);
/* `own_us`: how long it took, if this router has decided it by itself; else 0. */
void router_offers_leave(struct router_offers *offers, uint64_t own_us);
void router_offers_receive(struct router_offers *offers, uint64_t node_id,
                           const struct range_forward_message *reply);
/* If that node gets the offers, the next one does from now on. */
void router_offers_pass_over(struct router_offers *offers, uint64_t node_id);
/* Of the writes that the router does not forward. */
struct range_forward_load router_offers_kept_load(const struct router_offers *offers);
/* The writes that fill a proxy of the load's ranges. */
uint32_t router_proxy_capacity(const struct range_forward_load *load);

#endif
