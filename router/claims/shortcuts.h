/* A router takes two steps for a transaction with locks for update, so that these locks are held
 * for fewer round trips:
 *
 * - An ACQUIRE with `then_read` goes on from range to range, and then reads its keys at a timestamp
 *   of now. An answer with `as_of` has their values. Any other one is that of a plain ACQUIRE.
 * - A write with `claim_age` releases the keys that it writes as soon as it is decided.
 *
 * Both are optional: the answer says what was done, and the client does the rest. */
#ifndef FLOTILLA_ROUTER_SHORTCUTS_H
#define FLOTILLA_ROUTER_SHORTCUTS_H

#include "router/claims/lock_set.h"

struct router_shortcuts {
    struct router_port port;
    struct bytesmap reads; /* under way, by request id; its owner frees it when it is empty */
};

struct router_callback {
    router_done_fn *done;
    void *ctx;
};

/* Must see every request before it starts. Returns the callback to start it with, which calls the
 * client's in the end. */
struct router_callback router_shortcuts_attach(struct router_shortcuts *shortcuts,
                                               const struct router_request *request,
                                               struct router_callback client);

#endif
