/* The public face of a router: the service flotilla.v1.KeyValue (rpc/proto/flotilla/v1/kv.proto).
 * Requests are checked, handed to the router, and answered in the words of gRPC.
 *
 * Threads: the loop thread, which also owns the router. */
#ifndef FLOTILLA_RPC_KV_SERVICE_H
#define FLOTILLA_RPC_KV_SERVICE_H

#include "router/router.h"
#include "rpc/grpc/server/server.h"
#include "rpc/kv/layer.h"

struct kv_service;
struct placement_client;
struct rpc_node_client;

/* Adds the service to a server that has not started yet. The router is driven by its owner (ticks,
 * flushes: rpc/router/node_client.h).
 *
 *   order at stop:  rpc_server_free → router_free → kv_service_free
 *
 * so that calls are cancelled first and every request that the router still holds is answered while
 * the service is there to hear it. `layer` is borrowed; NULL: none. */
struct kv_service *kv_service_new(struct rpc_loop *loop, struct rpc_server *server,
                                  struct router *router, const struct kv_layer *layer);
void kv_service_free(struct kv_service *service);

/* Before the server starts: pipes that ask for hints get them (rpc/kv/hinter.h). `nodes` is that of
 * the router, and is used only while a pipe is open. */
void kv_service_give_hints(struct kv_service *service, const struct rpc_node_client *nodes);
/* Likewise: adds Role and HoldSnapshot, which ask `placement`. Free that before the service. */
void kv_service_use_placement(struct kv_service *service, struct placement_client *placement);

/* Ready at first. While it is not, every new call and stream is refused with UNAVAILABLE, so that
 * clients go elsewhere: a router beside a store must not be asked before it has that store. */
void kv_service_set_ready(struct kv_service *service, bool ready);
/* New pipes and watches are refused with UNAVAILABLE and this text: their clients would stay, while
 * another router may serve. Other calls still wait until their deadline. Empty: no longer. */
void kv_service_refuse_streams(struct kv_service *service, struct slice why);

/* How a router's answer looks in gRPC (documented for clients in kv.proto). */
enum rpc_code kv_code_from_router(enum router_code code);
/* And back: what a client makes of a status that its call ended with. `write`: the call was one. */
enum router_code kv_code_to_router(enum rpc_code code, bool write);

#endif
