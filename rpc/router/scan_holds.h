/* Keeps the history of long scans. If a snapshot has more pages, its second and later ones ask
 * placement for a history hold in its user's name (base/control/control.h), once a second at most.
 * Placement grants it when the version is getting old, and ends it when no page has asked for a
 * while. Nobody waits for the answer: the next page asks again, and a scan without a hold fails
 * only as any read that is too old.
 *
 * A user's scans of one version share a hold. When all of them have had their last page, placement
 * hears so. Once every router has said that, it keeps the hold only long enough for that page to be
 * asked for again. A scan is known by the bounds of its next page. A page that is asked for twice
 * therefore looks like a second scan, and the hold lasts until it is idle.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_ROUTER_SCAN_HOLDS_H
#define FLOTILLA_RPC_ROUTER_SCAN_HOLDS_H

#include "base/access/access.h"
#include "base/control/control.h"
#include "router/router.h"

#define RPC_SCAN_HOLD_SLOTS 256U
#define RPC_SCAN_HOLD_SCANS 32U /* of one slot; with more, their end is not told */

/* Its owner zeroes it, and sets the first three fields. */
struct rpc_scan_holds {
    void (*ask)(void *ctx, const struct control_request *request); /* of placement; borrowed */
    void *ctx;
    uint64_t router_id; /* random */
    /* The greatest lead of a version's time over the loop's clock. It tells a version's age. */
    int64_t lead_ms;
    struct rpc_scan_hold_slot {
        uint64_t version;                         /* 0: the slot is unused */
        uint32_t open;                            /* how many scans have more pages */
        uint32_t next_pages[RPC_SCAN_HOLD_SCANS]; /* hashes of their bounds; 0: unused */
        uint64_t due_us;                          /* of its next request */
        bool is_owed; /* placement has yet to hear that the scans have ended, or go on again */
        uint8_t user_len;
        uint8_t user[ACCESS_NAME_BYTES_MAX];
    } slots[RPC_SCAN_HOLD_SLOTS];
    uint32_t next_slot; /* for a scan that is not among them */
};

/* Takes, renews or ends one holder's part in the user's hold on a version. The request borrows from
 * the arguments. `name` must be empty, and the caller frees it. */
struct control_request rpc_scan_hold_request(uint64_t version, struct slice user,
                                             const uint64_t *holder, bool has_ended,
                                             struct buf *name);

/* True: a request has to wait, so rpc_scan_holds_tick is due. */
bool rpc_scan_holds_note_page(struct rpc_scan_holds *holds, const struct router_scan_page *page,
                              uint64_t now_us);
/* Returns when it is due again; UINT64_MAX: no request waits. */
uint64_t rpc_scan_holds_tick(struct rpc_scan_holds *holds, uint64_t now_us);

#endif
