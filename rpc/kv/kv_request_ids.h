/* Gives each user a namespace of request ids, and finds the outcome of an id with status probes.
 *
 * Inside the cluster an id is its first 48 bytes, followed by 16 bytes of SHA-256(user ‖ 0 ‖ id).
 * An interactive transaction's anchor is its id, so that becomes a key which nobody else uses, near
 * to the one that the client chose. Stored request records depend on this form. The ids of root and
 * of insecure clients stay as they are.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_KV_REQUEST_IDS_H
#define FLOTILLA_RPC_KV_KV_REQUEST_IDS_H

#include "rpc/kv/kv_caller.h"

/* As router_submit, in the caller's name and namespace. It checks no permissions, so services call
 * kv_access_submit instead. The caller is borrowed until this returns. */
void kv_request_ids_submit(const struct kv_caller *caller, const struct router_request *request,
                           router_done_fn *done, void *ctx);

#endif
