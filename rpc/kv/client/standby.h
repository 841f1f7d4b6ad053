/* Finds out which of two clusters a client should use (docs/clients.md, "A standby"). A thread of
 * its own asks KeyValue.Role, also while the client's loop stands still. */
#ifndef FLOTILLA_RPC_KV_CLIENT_STANDBY_H
#define FLOTILLA_RPC_KV_CLIENT_STANDBY_H

#include "rpc/grpc/loop.h"

/* Borrows all, and waits a moment for the first answers. It begins with the first list of
 * `addresses`. After each later change it posts `moved` to `owner`, whose TLS it copies. With
 * `needs_choice` it waits up to 10 s until the client may use one of them. */
struct kv_standby *kv_standby_new(const char *const addresses[2], bool needs_choice,
                                  struct rpc_loop *owner, struct rpc_task *moved);
void kv_standby_free(struct kv_standby *standby); /* NULL is fine */
/* One of the two lists, or RPC_NO_PRIMARY_ADDRESS while the client may use neither. */
const char *kv_standby_current(const struct kv_standby *standby);

#endif
