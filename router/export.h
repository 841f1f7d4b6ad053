/* Reads the rows of a span in (after, until] (range/protocol/export_message.h): in order, each
 * once, page by page, from whichever ranges hold them. It retries without limit, and settles the
 * locks of dead routers. It reads one page ahead, and so holds two at most. It needs the permission
 * `backup`.
 *
 * Reading wakes each range. To follow changes as they happen, use a watch with the `exported` event
 * (watch.h), which lets quiet ranges stay quiet.
 *
 * One owner thread, that of the router, which must outlive the export. */
#ifndef FLOTILLA_ROUTER_EXPORT_H
#define FLOTILLA_ROUTER_EXPORT_H

#include "router/router.h"

struct router_export;

struct router_export_config {
    struct slice start, end; /* copied; empty end: no end */
    uint64_t after, until;   /* these five as in range_export_question */
    bool newest_only, records;
    uint32_t page_bytes;
    bool in_promotion; /* a node that refuses as a standby has yet to hear of it, so ask again */
};

enum router_export_state {
    ROUTER_EXPORT_WAITING, /* poll again after the router's next turn, or at `due_us` */
    ROUTER_EXPORT_PAGE,
    ROUTER_EXPORT_DONE,   /* every page has been returned */
    ROUTER_EXPORT_FAILED, /* for good */
};

/* Valid until the next poll; `why` only until the router runs. */
struct router_export_result {
    struct slice rows; /* PAGE: for range_export_row_decode, and sound; there may be none */
    /* PAGE: all rows of the keys before this one have been returned, and perhaps some of its own.
     * Empty: this is the last page. */
    struct slice next_key;
    uint64_t due_us;    /* WAITING; UINT64_MAX: it waits for the router alone */
    struct slice why;   /* FAILED; WAITING: why the last attempt failed, or empty */
    uint64_t compacted; /* FAILED; not 0: because history below this timestamp is forgotten */
    bool broken;        /* compacted by a restore or an unsafe recovery */
    bool denied;        /* FAILED: because a permission is missing */
};

struct router_export *router_export_new(struct router *router,
                                        const struct router_export_config *config);
/* At any time; a call that is under way is cancelled. */
void router_export_free(struct router_export *export);
/* Nothing is asked for but by a poll, so the owner sets the pace. Flush the router afterwards. */
enum router_export_state router_export_poll(struct router_export *export, uint64_t now_us,
                                            struct router_export_result *ret_result);

#endif
