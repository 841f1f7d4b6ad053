/* A client's call on its way in: past its user's limits, and through the admission queues of its
 * nodes (router/admission/queue.h).
 *
 * A call counts in the queue of the node that leads its first key. Each attempt of a write across
 * ranges also needs a permit for each range, from the queue of its leader. A range that is not
 * responsive (silence.h) has a queue of its own, so the writes that need it keep no others waiting.
 * A permit lasts until its prewrite is answered, or a range of its write is silent.
 *
 * Invariants:
 * 1. A call that waits has no permit and no attempt under way, so a refusal has changed nothing.
 * 2. A call that has begun, or whose transaction has locks, is never throttled or refused here.
 *    Others may be waiting for it. */
#ifndef FLOTILLA_ROUTER_CORE_ADMIT_ADMIT_H
#define FLOTILLA_ROUTER_CORE_ADMIT_ADMIT_H

#include "router/core/silence.h"

void router_admit_begin(struct router_call *call, const struct router_request *request);
void router_admit_end(struct router_call *call, const struct router_reply *reply);

/* These three return false if the call waits and becomes ready again, or is refused and gone. */
bool router_admit_user(struct router_part *part); /* base/resources/tenants.h */
bool router_admit_call(struct router_part *part, const struct route *route);
/* Before each attempt of a write across ranges. One that `has_turn` at a key never waits: those
 * behind it could get its place here, and hand the turn back to it for ever. */
bool router_admit_prewrites(struct router_call *call, const struct txn_command *command,
                            bool has_turn);

/* Before that. True: the write waits for the leader of one of its ranges, and becomes ready again.
 */
bool router_admit_awaits_leader(struct router_call *call, const struct txn_command *command);

/* Before a write joins a batch. True: it had a node's permit for a range that is silent by now. It
 * has lost its permits, and will wait in that range's queue when it is ready again. */
bool router_admit_revoke(struct router_call *call);
/* For a write that another router coordinates: when the first of its ranges is silent, and that it
 * has been decided. */
uint64_t router_admit_silent_at_us(const struct router_call *call, struct router_wait wait);
void router_admit_hear_forwarded(const struct router_call *call, uint64_t sent_us);
/* Whether the write has one of the few permits of a silent range. It must ask that range itself, or
 * this router would not hear that the range is back. */
bool router_admit_is_probe(const struct router_call *call);

/* The write's prewrite in this range has been answered. */
void router_admit_return(struct router_call *call, uint64_t range_id);
/* Gives back all permits, or stops waiting. */
void router_admit_release(struct router_call *call);
/* Likewise, for a write that falls asleep. From now on it counts in no tenant's load. */
void router_admit_rest(struct router_call *call);
/* A leader has answered the call, which is a prewrite, with this result. Its group has
 * `group_parts`; 0: it is of none. */
void router_admit_hear(const struct router_call *prewrite, enum txn_result result,
                       uint32_t group_parts);
/* How much longer the node's last answers took than those of an idle node. */
uint64_t router_admit_queue_us(const struct router *router, uint64_t node_id);

void router_queue_init(struct router_queue *queue, struct router *router, uint32_t permits_min);
void router_queue_done(struct router_queue *queue);
void router_range_queues_done(struct router *router);
/* Adds a congestion signal, or the question for one, to a frame that leaves, if that is due. */
void router_queue_tell(struct router_queue *queue, struct buf *frame);

#endif
