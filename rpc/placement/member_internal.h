/* The object behind member_service.h, shared by its files: the streams to the others, and saying
 * where this member is (member_service.c); what joins and operators ask (member_requests.c). */
#ifndef FLOTILLA_RPC_MEMBER_INTERNAL_H
#define FLOTILLA_RPC_MEMBER_INTERNAL_H

#include "base/containers/arena.h"
#include "placement/arrival.h"
#include "rpc/link/peers.h"
#include "rpc/placement/member_service.h"
#include "rpc/placement/placement_client.h"

typedef void member_round_fn(struct member_service *service);

struct member_call {
    struct member_service *service;
    struct rpc_client *client;
};

/* One round of questions to the others (start/member_arrival.c). */
struct member_round {
    member_round_fn *done; /* NULL: none is under way */
    struct rpc_timer timer;
    uint32_t count, waiting;
    struct member_call calls[PLACEMENT_ARRIVAL_ADDRESSES_MAX];
};

struct member_service {
    _Atomic uint64_t cluster_id; /* that its client is bound to */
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
    struct member_round round;
    uint64_t rounds; /* that have ended */
    bool admitted;   /* by the verdict of a round */
    bool announcing;
    uint64_t version; /* of the members, as the peers follow it */
    /* It takes part, and knew a leader then; else since when it does not. */
    bool settled;
    uint64_t unsettled_us;
    struct rpc_timer leave_timer;
    void (*left)(void *ctx); /* NULL: it does not leave, or has left */
    void *left_ctx;
    struct member_events events;
};

/* Does nothing while a round is under way. */
void member_round_start(struct member_service *service, uint64_t pause_us, member_round_fn *done);
void member_round_stop(struct member_service *service);

rpc_unary_fn member_serve_join, member_serve_list, member_serve_remove, member_serve_transfer;

#endif
