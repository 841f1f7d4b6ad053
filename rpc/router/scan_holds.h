/* Keeps the history of long scans. If a snapshot has more pages, its second and later ones ask
 * placement for a history hold in its user's name (base/control/control.h), once a second at most.
 * Placement grants it when the version is getting old, and ends it when no page has asked for a
 * while. Nobody waits for the answer: the next page asks again, and a scan without a hold fails
 * only as any read that is too old.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_ROUTER_SCAN_HOLDS_H
#define FLOTILLA_RPC_ROUTER_SCAN_HOLDS_H

#include "rpc/placement/placement_client.h"

#define RPC_SCAN_HOLD_SLOTS 256U

/* A zeroed one is valid. */
struct rpc_scan_holds {
    /* The greatest lead of a version's time over the loop's clock. It tells a version's age. */
    int64_t lead_ms;
    struct rpc_scan_hold_slot {
        uint64_t scan;   /* a hash of its user and version */
        uint64_t due_us; /* of its next request */
    } slots[RPC_SCAN_HOLD_SLOTS];
    uint32_t next_slot; /* for a scan that is not among them */
};

/* `user` is as in router_request. */
void rpc_scan_holds_note_page(struct rpc_scan_holds *holds, struct placement_client *placement,
                              uint64_t version, struct slice user, uint64_t now_us);

#endif
