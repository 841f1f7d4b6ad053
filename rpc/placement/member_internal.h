/* The object behind member_service.h, shared by its files: the streams to the others, and saying
 * where this member is (member_service.c); what joins and operators ask (member_requests.c). */
#ifndef FLOTILLA_RPC_MEMBER_INTERNAL_H
#define FLOTILLA_RPC_MEMBER_INTERNAL_H

#include "base/containers/arena.h"
#include "rpc/link/peers.h"
#include "rpc/placement/member_service.h"
#include "rpc/placement/placement_client.h"

struct member_service {
    struct rpc_loop *loop;
    struct rpc_server *server;
    const struct clock *clock;
    struct placement_driver *driver; /* NULL: not started, or stopped */
    struct placement_transport transport;
    struct rpc_peers peers;
    struct rpc_turn_hook hook; /* from the start to the stop */
    struct arena arena;        /* of the message at hand */

    struct rpc_identity identity;
    struct placement_uuid uuid;
    char *address, *name;
    struct placement_client *client; /* to the member that leads, be it this one */
    bool announcing;
    uint64_t version; /* of the members, as the peers follow it */
    /* It takes part, and knew a leader then; else since when it does not. */
    bool settled;
    uint64_t unsettled_us;
    struct rpc_timer leave_timer;
    void (*left)(void *ctx); /* NULL: it does not leave, or has left */
    void *left_ctx;
    member_removed_fn *removed;
    void *removed_ctx;
};

rpc_unary_fn member_serve_join, member_serve_list, member_serve_remove, member_serve_transfer;

#endif
