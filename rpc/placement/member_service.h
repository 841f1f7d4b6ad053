/* A member of placement among the others: the service flotilla.v1.Member
 * (rpc/proto/flotilla/v1/member.proto), the streams to the other members, and telling the group who
 * and where this one is. It stands beside placement_service, which drives the same driver.
 *
 *   order at start:  member_service_new → placement_driver_open(member_service_transport) →
 *                    rpc_server_start → placement_driver_arrive → member_service_start
 *   order at stop:   member_service_stop → rpc_server_free → placement_driver_free →
 *                    member_service_free, the loop not running meanwhile
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_MEMBER_SERVICE_H
#define FLOTILLA_RPC_MEMBER_SERVICE_H

#include "placement/placement.h"
#include "placement/state/members.h"
#include "rpc/grpc/server/server.h"

struct member_service;

/* Who this process is. The texts are copied. */
struct member_self {
    uint64_t cluster_id; /* 0: it founds one */
    uint64_t member_id;
    struct placement_uuid uuid; /* of its data directory */
    uint64_t incarnation;       /* placement_incarnation */
    const char *address;        /* for others; "": none that they can dial */
    const char *name;           /* "": none */
    const char *contacts;       /* where members may be found, comma-separated; "": nowhere */
    const char *local;          /* where it reaches itself */
};

/* After `refused` and `removed` the member must stop; `text` says why and the way out. */
struct member_events {
    void (*checked)(void *ctx);                    /* once: nobody objects to its start so far */
    void (*refused)(void *ctx, struct slice text); /* it has taken no part (placement/arrival.h) */
    void (*removed)(void *ctx, struct slice text); /* it does not belong to the group any more */
    void *ctx;
};

/* Adds the service to a server that has not started yet. `clock` is the one given to the driver. */
struct member_service *member_service_new(struct rpc_loop *loop, struct rpc_server *server,
                                          const struct clock *clock);
/* Valid for the service's life; sending before the start drops. */
const struct placement_transport *member_service_transport(struct member_service *service);
/* INVALID: `error` says which of the contacts is no address. */
enum status member_service_start(struct member_service *service, struct placement_driver *driver,
                                 const struct member_self *self, const struct member_events *events,
                                 struct buf *error) MUST_CHECK;
/* For a clean stop: hands the lead over, if this member has it, and calls back when another leads,
 * or when nobody else can or `timeout_us` are over. It serves meanwhile. Once. */
void member_service_leave(struct member_service *service, uint64_t timeout_us,
                          void (*done)(void *ctx), void *ctx);
void member_service_stop(struct member_service *service); /* NULL is fine, and one not started */
void member_service_free(struct member_service *service); /* NULL is fine */

#endif
