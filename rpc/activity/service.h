/* flotilla.v1.Activity at a node or a router. Threads: the first loop's. */
#ifndef FLOTILLA_RPC_ACTIVITY_SERVICE_H
#define FLOTILLA_RPC_ACTIVITY_SERVICE_H

#include "rpc/grpc/server/server.h"

#define RPC_ACTIVITY_METHOD(name) "/flotilla.v1.Activity/" name

/* Before the server starts. From here on `loop` has a table (table.h). */
struct rpc_activity_service *rpc_activity_service_new(struct rpc_loop *loop,
                                                      struct rpc_server *server);
/* Gives a further loop a table, before that runs. It must run as long as the server does. */
void rpc_activity_add_loop(struct rpc_loop *first, struct rpc_loop *loop);
/* After the servers and the routers of all its loops. NULL is fine. */
void rpc_activity_service_free(struct rpc_activity_service *service);

#endif
