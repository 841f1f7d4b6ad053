/* Ends a stream on which nothing comes any more. Pings cannot tell that, because a proxy answers
 * them itself while the server behind it is frozen.
 *
 * Silence is counted in ticks of a second, so a loop that has stood still does not blame its
 * server. The patience doubles with each stream that it ends, until there is progress: a slow
 * server or link gets through after a few attempts.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_CLIENT_WATCHDOG_H
#define FLOTILLA_RPC_KV_CLIENT_WATCHDOG_H

#include "rpc/grpc/client.h"

struct kv_watchdog {
    /* ---- set by the owner ---- */
    struct rpc_loop *loop;
    uint32_t patience_s;
    struct slice probe; /* static; a message that a live server answers at once; empty: none */
    uint32_t doublings; /* of the patience; the owner clears it when there is progress */
    /* ---- its own ---- */
    struct rpc_stream *stream; /* from which a message is due; NULL: none */
    uint32_t silent_s;
    struct rpc_timer timer;
};

/* A message is due. The count goes on if one was due already. */
void kv_watchdog_expect(struct kv_watchdog *watchdog, struct rpc_stream *stream);
/* A message has come, or the stream has opened or ended. Nothing is due until the next expect. */
void kv_watchdog_clear(struct kv_watchdog *watchdog);
void kv_watchdog_done(struct kv_watchdog *watchdog);

#endif
