/* Access control of flotilla.v1.KeyValue. Every read and write of a client reaches the router
 * through kv_access_submit, which checks it, and names the user for the node's check.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_ACCESS_H
#define FLOTILLA_RPC_KV_ACCESS_H

#include "range/router/interactive/interactive.h"
#include "range/router/watch.h"
#include "rpc/kv/kv_caller.h"

/* Of methods with RPC_ROLE_USER. */
struct kv_caller kv_caller_of_call(const struct kv_backend *backend, struct rpc_call *call);
struct kv_caller kv_caller_of_stream(const struct kv_backend *backend, struct rpc_stream *stream);

/* As router_submit, for GET, SCAN and WRITE. The caller is borrowed until this returns.
 * ROUTER_DENIED: a permission is missing, which is audited. ROUTER_UNAVAILABLE: also while no
 * policy is known. */
void kv_access_submit(const struct kv_caller *caller, const struct router_request *request,
                      router_done_fn *done, void *ctx);
/* The same as a port, which borrows the caller for as long as it is used. */
struct router_port kv_access_port(struct kv_caller *caller);
/* OK, or one of those two codes with a sentence in `error`. */
enum router_code kv_access_check_watch(const struct kv_caller *caller,
                                       const struct router_interval *intervals, uint32_t count,
                                       struct buf *error);

#endif
