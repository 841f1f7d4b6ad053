/* Placement's side of joining: CreateJoinToken for administrators, and IssueCertificate for anyone
 * who has a token. A request whose token does not hold costs two digests; it is not parsed, and
 * nothing enters the log.
 *
 * The name (node:joined-HEX) and the serial number of a certificate are made from its token's
 * digest. So no request can ask for the identity of another node, and one revocation covers all
 * answers to a request that was repeated.
 *
 * The authority is read for each use, so it can be replaced without a restart.
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_SECURITY_JOIN_SERVICE_H
#define FLOTILLA_RPC_SECURITY_JOIN_SERVICE_H

#include "placement/placement.h"
#include "rpc/grpc/server/server.h"

/* All is borrowed. The struct outlives the server and the driver. */
struct join_service {
    struct rpc_loop *loop;
    struct placement_driver *driver;
    const struct clock *clock; /* the driver's */
    const char *ca_dir;        /* "": this member issues nothing */
    const char *certs_dir;     /* this member's: a new node gets its ca.crt and ca.crl */
};

/* Before the server starts. Errors as of authority_load, when `ca_dir` is given and unusable. */
enum status join_service_add(struct join_service *service, struct rpc_server *server,
                             struct buf *error) MUST_CHECK;

#endif
