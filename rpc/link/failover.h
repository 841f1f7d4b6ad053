/* Finds a server of a list that takes a call. Its owner makes one attempt at a time.
 *
 * A round asks each address once. An address that has no connection within RPC_FAILOVER_TURN_MS
 * loses its turn, but its channel goes on connecting. So a frozen server costs a round little, and
 * a slow one is ready in a later round.
 *
 * A server that refuses or ends a call because it cannot serve also loses its connection, at most
 * once a second. A busy one keeps it.
 *
 * A library's loop stands still between its calls. What has failed meanwhile, or before, says
 * nothing about the servers: the search begins anew.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_FAILOVER_H
#define FLOTILLA_RPC_FAILOVER_H

#include "rpc/grpc/client.h"

#define RPC_FAILOVER_TURN_MS 1000u

struct rpc_failover;

/* After NEXT the owner tries again at once, after the others it pauses. Of the failures in a round,
 * the one that stands last here is told. */
enum rpc_failover_verdict {
    RPC_FAILOVER_NEXT,        /* the round goes on */
    RPC_FAILOVER_LOST,        /* the call had been taken */
    RPC_FAILOVER_CONNECTING,  /* a connection, a range map or a token may still come */
    RPC_FAILOVER_UNREACHABLE, /* nobody has answered */
    RPC_FAILOVER_REFUSED,     /* a server cannot serve at present */
    RPC_FAILOVER_BUSY,        /* a server has no room at present */
    RPC_FAILOVER_DENIED,      /* a server has refused the client's newest credentials */
};

/* `addresses`: comma-separated; copied. `server`: as for rpc_client_expect. */
struct rpc_failover *rpc_failover_new(struct rpc_loop *loop, const char *addresses,
                                      const char *server);
/* As rpc_client_free. The callback that comes then must not use it. NULL is fine. */
void rpc_failover_free(struct rpc_failover *failover);

/* Begins an attempt: one stream or `unexplained` call on this client, without wait_for_ready. */
struct rpc_client *rpc_failover_begin(struct rpc_failover *failover);
/* Its server has taken it. The connections to the others end. */
void rpc_failover_taken(struct rpc_failover *failover);
/* It has failed, or has ended after it was taken. */
enum rpc_failover_verdict rpc_failover_end(struct rpc_failover *failover,
                                           const struct rpc_status *status);
/* A round has failed since a call was taken, and since the loop last stood still. */
bool rpc_failover_failed(const struct rpc_failover *failover);
/* For people: why the last round has failed. If none has: that nobody has
 * answered in time. Valid until the next call of these functions. */
struct slice rpc_failover_reason(const struct rpc_failover *failover);

#endif
