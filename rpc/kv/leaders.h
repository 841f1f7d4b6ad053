/* A client that sends each request to the node that leads its range, as far as hints have told.
 *
 * A request starts at a *home*: a kv_client that fails over between the given addresses. It leaves
 * by another pipe only if that is open already, so it never waits for a connection. When that pipe
 * breaks or falls silent, the request returns to its home (kv_client_submit_via).
 *
 * Pipes are opened on demand, to the given addresses and to those that hints advertise. A server
 * names its node and cluster when it takes a pipe, so the spelling of an address does not matter.
 * A pipe that has failed rests, for twice as long each time.
 *
 * The Python and TypeScript clients follow the same rules.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_LEADERS_H
#define FLOTILLA_RPC_KV_LEADERS_H

#include "rpc/kv/kv_client.h"

/* An advertised address is taken up while there are fewer pipes, or in place of a closed one. */
#define KV_LEADERS_PIPES_MAX 128u

struct kv_leaders;

/* `addresses`: the given ones, comma-separated; copied. An advertised address beyond loopback is
 * used with TLS, with `insecure`, or if a given address is beyond loopback too. */
struct kv_leaders *kv_leaders_new(struct rpc_loop *loop, const char *addresses, bool insecure);
/* Frees its homes too, as kv_client_free. NULL is fine. */
void kv_leaders_free(struct kv_leaders *leaders);

/* As kv_client_new, without `unary`. Several homes share their hints, and each other's pipes. */
struct kv_client *kv_leaders_add_home(struct kv_leaders *leaders,
                                      const struct kv_client_config *config);
/* As kv_client_submit. The request counts as outstanding at `home`, whichever pipe it takes. */
void kv_leaders_submit(struct kv_leaders *leaders, struct kv_client *home,
                       const struct router_request *request, router_done_fn *done, void *ctx);
/* As kv_client_flush, of all pipes. */
void kv_leaders_flush(struct kv_leaders *leaders);

#endif
