/* The coordinator of two-phase commit. It takes over a client's write that spans ranges, and
 * recovers transactions whose locks are in the way. It sends its commands through the routing core,
 * and hears of their ends as any client does. Threads: the router's, inside an entry point. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_COORDINATOR_H
#define FLOTILLA_ROUTER_COORDINATOR_COORDINATOR_H

#include "router/core/core.h"

struct router_fence;
struct router_peer;

struct router_coordinator *router_coordinator_new(struct router *router);
void router_coordinator_free(struct router_coordinator *coordinator); /* it is idle */
/* No transaction is under way, and no write waits for its turn. A locked interval does not count,
 * since only its holder ends it. */
bool router_coordinator_idle(const struct router_coordinator *coordinator);
/* Between entry points. False: a write breaks an invariant of write_state.h, as `flaw` says. */
bool router_coordinator_check(const struct router_coordinator *coordinator, struct buf *flaw);
/* Sends the clean-up that lingers. */
void router_coordinator_drain(struct router_coordinator *coordinator);
/* For a router whose owner waits for the clean-up: leaders would let that of a hand-over linger. */
void router_coordinator_stop_handing_over(struct router_coordinator *coordinator);

/* Hands any request to the core, together with the clean-up that should travel with it. */
void router_coordinator_submit(struct router_coordinator *coordinator,
                               const struct router_request *request, router_done_fn *done,
                               void *ctx);
/* As router_fence_raise, with the intervals as the command of a WRITE. */
void router_coordinator_submit_fence(struct router_coordinator *coordinator,
                                     const struct router_request *request,
                                     struct router_fence *fence);
void router_coordinator_lower_fence(struct router_fence *fence); /* as router_fence_lower */
/* Whether the call is the fence of a locked interval, and stands. */
bool router_coordinator_keeps_lock(const struct router_call *call);
/* As router_coordinator_begin, for a large write or a fence. False: the call is neither. */
bool router_coordinator_begin_bulk(struct router_coordinator *coordinator,
                                   struct router_call *call);
/* Before each attempt of a write, whether it spans ranges or not. True: it is blocked, and becomes
 * ready again in its turn. */
bool router_coordinator_parks(const struct router_call *call);
/* Begins a transaction for a client's write that does not fit its range. The write may
 * have to wait for admission, for its turn or for the range map first; then it becomes ready again.
 */
void router_coordinator_begin(struct router_coordinator *coordinator, struct router_call *call);
/* True: a client's write that fits its range waits for a batch that is about to be flushed, to
 * share its log entry. It stays a command of its own, and becomes ready again. */
bool router_coordinator_hold(struct router_coordinator *coordinator, struct router_call *call);
/* Before frames are sent. False: no batch queue has writes that are due. */
bool router_coordinator_begin_batch(struct router_coordinator *coordinator);
/* A leader has refused the part for the locks in `detail`. The part pauses, or its call ends. */
void router_coordinator_on_locked(struct router_coordinator *coordinator, struct router_part *part,
                                  struct slice detail);
/* As router_resolve_locks. */
void router_coordinator_resolve(struct router_coordinator *coordinator, struct slice locks);

/* ---- as a router that forwards writes ---- */
/* Before frames are sent. False: no write waits to be forwarded. */
bool router_coordinator_send_forwards(struct router_coordinator *coordinator);
/* As router_replies, for a frame of range/protocol/forward_message.h. */
enum status router_coordinator_receive_from_proxy(struct router_coordinator *coordinator,
                                                  uint64_t node_id, struct slice frame) MUST_CHECK;
/* The node will not answer. Any writes that it has are repeated here. */
void router_coordinator_lose_proxy(struct router_coordinator *coordinator, uint64_t node_id);

/* ---- as a proxy ---- */
/* As router_proxy_receive. */
enum status router_coordinator_proxy_receive(struct router_coordinator *coordinator,
                                             struct router_peer *peer,
                                             struct slice frame) MUST_CHECK;
/* For a call that is ready. True: it was another router's write, and is gone. */
bool router_coordinator_returns(struct router_call *call);
void router_coordinator_answer_sources(struct router_coordinator *coordinator);

#endif
