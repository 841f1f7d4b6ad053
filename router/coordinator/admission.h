/* Admission: a router keeps only as many prewrites open at a node as that node answers quickly.
 *
 * A prewrite that waits in a queue keeps its transaction's other keys locked. Those locks get in
 * the way, expire and are recovered, which lengthens the queue. So the excess waits here instead,
 * before it has locked anything.
 *
 * An attempt of a write needs one *permit* for each of its ranges, from the *window* of the node
 * that leads the range. The answer to its prewrite gives the permit back. A range without a leader
 * has a window of its own, so the writes that need it keep no others waiting.
 *
 * Invariants:
 * 1. A write that waits here has no permit and no attempt under way.
 * 2. Writes that have begun go before new ones, and are never refused here.
 * 3. No window holds a permit for longer than ROUTER_PERMIT_LIFE_US while a write waits for it.
 *
 * Waiting saves work and decides nothing. Each waiting write is a call, which bounds their number.
 * Private to router/coordinator/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_ADMISSION_H
#define FLOTILLA_ROUTER_COORDINATOR_ADMISSION_H

#include "router/coordinator/window.h"

struct router_admission {
    struct router *router;
    struct idmap of_nodes;  /* windows, which stay */
    struct idmap of_ranges; /* those of ranges without a leader, while they are used */
};

/* Of a write; zeroed at first, except for `call`. */
struct router_applicant {
    struct router_call *call;
    struct router_permit *permits; /* one for each range, in the call's arena */
    uint32_t permit_count, permit_cap;
    struct admission_queue *waits_in; /* NULL: it does not wait */
    struct list_node in_queue;
    bool begun; /* it was admitted before, or others may be waiting for it */
};

void router_admission_done(struct router_admission *admission); /* every write has left */

/* Before each attempt. True: it may begin. False: the write was refused and its call is gone, or it
 * waits and becomes ready again with its permits. One that `has_turn` at a key never waits: those
 * behind it could get its place here, and hand the turn back to it for ever. */
bool router_admission_enter(struct router_admission *admission, struct router_applicant *applicant,
                            const struct txn_command *command, bool has_turn);
/* The write's prewrite in this range has been answered. */
void router_admission_return(struct router_applicant *applicant, uint64_t range_id);
/* Gives back all permits, or stops waiting for them. */
void router_admission_leave(struct router_applicant *applicant);
/* A leader has answered the call, which is a prewrite, with this result. */
void router_admission_hear(struct router_admission *admission, const struct router_call *prewrite,
                           enum txn_result result);
/* How much longer the node's last prewrites took than those of an idle node. */
uint64_t router_admission_queue_us(const struct router_admission *admission, uint64_t node_id);

#endif
