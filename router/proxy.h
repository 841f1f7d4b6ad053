/* A node's router as the batching proxy of other routers' writes (docs/internals/groups.md). */
#ifndef FLOTILLA_ROUTER_PROXY_H
#define FLOTILLA_ROUTER_PROXY_H

#include "range/protocol/forward_message.h"
#include "router/router.h"

/* The stream from a router that forwards. Its functions are called on the proxy's thread. */
struct router_peer {
    void (*send)(struct router_peer *peer, struct slice frame); /* borrowed */
    void (*retain)(struct router_peer *peer);
    void (*release)(struct router_peer *peer);
};

/* Takes a frame of forward_message.h, and believes the users that it names. router_flush sends the
 * replies. CORRUPTION: close the stream. */
enum status router_proxy_receive(struct router *router, struct router_peer *peer,
                                 struct slice frame, uint64_t now_us) MUST_CHECK;
/* Likewise, but declines everything at once. */
enum status router_proxy_decline(struct router_peer *peer, struct slice frame) MUST_CHECK;

#endif
