/* Writes under an idempotency key that has a scope (docs/internals/transactions.md, "Scopes").
 * Threads: the router's, inside an entry point.
 *
 * Such a write is an ordinary one, whose anchor is the scope. Its request record there
 * (txn/request_record.h) is the key's record, so these two are formats:
 *
 *   request id   the first 16 bytes of SHA-256('k' ‖ length of the user u8 ‖ user ‖ key). The user
 *                is empty for root and for plaintext callers. The id that a user gives is made
 *                longer than that (rpc/kv/kv_request_ids.c), so no user can name this one.
 *   fingerprint  see scoped_fingerprint.h */
#ifndef FLOTILLA_ROUTER_ONCE_SCOPED_H
#define FLOTILLA_ROUTER_ONCE_SCOPED_H

#include "router/router.h"

/* As router_coordinator_submit, for a WRITE or a look-up whose `once` has a scope. */
void router_scoped_submit(struct router *router, const struct router_request *request,
                          router_done_fn *done, void *ctx);

/* The first operation on that key; op_count: there is none. */
uint32_t router_scoped_op(const struct txn_command *command, struct slice scope);

#endif
