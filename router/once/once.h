/* Writes under an idempotency key (docs/internals/transactions.md, "Idempotency keys").
 * Threads: the router's, inside an entry point. */
#ifndef FLOTILLA_ROUTER_ONCE_ONCE_H
#define FLOTILLA_ROUTER_ONCE_ONCE_H

#include "router/router.h"

/* Whose idempotency key the request names. As with `user`, that of root is empty. */
struct slice router_once_owner(const struct router_request *request);
/* False, with a sentence in `error`: the `owner` of a look-up cannot be a user's name. */
bool router_once_check_owner(const struct router_once *once, struct buf *error);

/* As router_coordinator_submit, for a WRITE that has `once`. */
void router_once_submit(struct router *router, const struct router_request *request,
                        router_done_fn *done, void *ctx);
/* Likewise for a GET that has `once`. */
void router_once_look_up(struct router *router, const struct router_request *request,
                         router_done_fn *done, void *ctx);

/* What placement has granted with a range map (placement/service/plaintext.c). Both end at a time
 * of the router's clock. */
struct router_plaintext_leases {
    uint64_t absent_until_us;  /* no run that was made in plaintext counts, and none begins */
    uint64_t allowed_until_us; /* this router may begin such runs */
};

/* May be called outside an entry point. */
void router_extend_plaintext_leases(struct router *router, struct router_plaintext_leases leases);
/* For a keyed write. UNAVAILABLE, with a sentence: the router has no map yet, or it would be a
 * plaintext run, and placement may no longer reckon with those. */
enum router_code router_once_check_ready(const struct router *router,
                                         const struct router_request *request,
                                         struct buf *error) MUST_CHECK;
/* Whether a run that was made in plaintext, and so under no name, may have left a record that has
 * not expired, or may still leave one. Only then does a user's run look for such a record. */
bool router_may_have_plaintext_runs(const struct router *router);

#endif
