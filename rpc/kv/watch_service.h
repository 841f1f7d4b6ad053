/* KeyValue.Watch (rpc/proto/flotilla/v1/kv.proto): a stream of events per client, from the router's
 * watches (range/router/watch.h). What a client does not read is not asked for: it waits in the
 * store, as versions. Part of kv_service.c; the same threads and order at stop. */
#ifndef FLOTILLA_RPC_WATCH_SERVICE_H
#define FLOTILLA_RPC_WATCH_SERVICE_H

#include "range/router/router.h"
#include "rpc/grpc/server/server.h"

struct watch_service;

struct watch_service *watch_service_new(struct rpc_loop *loop, struct rpc_server *server,
                                        struct router *router);
void watch_service_free(struct watch_service *service);
/* New watches are refused with UNAVAILABLE and this text, which is borrowed. NULL: no longer. */
void watch_service_refuse(struct watch_service *service, const char *why);

#endif
