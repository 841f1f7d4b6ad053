/* The sentences that a router's reply gives to people. Threads: any. */
#ifndef FLOTILLA_ROUTER_REPLY_TEXT_H
#define FLOTILLA_ROUTER_REPLY_TEXT_H

#include "router/router.h"

/* Why a request has failed, for a call of which it was one step. This leaves out the advice on the
 * request id, and the claim that nothing has changed, which holds only for that step. */
struct slice router_failure_cause(const struct router_reply *failure);

/* Why a write was refused. A mismatch under an idempotency key has its own `text`, which states the
 * first outcome. */
struct slice router_refusal_text(const struct router_reply *refused);
/* The reply to a mismatch, given the result of the key's first run. All that it points to is
 * static.
 */
struct router_reply router_mismatch_reply(enum txn_result first);

#endif
