/* The services that every server has, file by file. */
#ifndef FLOTILLA_RPC_STANDARD_SERVICES_H
#define FLOTILLA_RPC_STANDARD_SERVICES_H

#include "rpc/grpc/client.h"
#include "rpc/grpc/server/server.h"

/* health.c: grpc.health.v1.Health: Check and Watch, as load balancers and tools expect them.
 * Threads: the loop thread. */

#define RPC_HEALTH_CHECK "/grpc.health.v1.Health/Check"
#define RPC_HEALTH_FIELD 1U /* the request's service, and the response's status */

struct rpc_health;

/* Adds the service to a server that has not started yet. The server as a whole (service "") is
 * NOT_SERVING until told otherwise. */
struct rpc_health *rpc_health_new(struct rpc_server *server);
void rpc_health_free(struct rpc_health *health); /* after rpc_server_free */
/* `service`: "flotilla.v1.KeyValue", or "" for the whole server. Watchers are told. */
void rpc_health_set(struct rpc_health *health, const char *service, bool serving);
/* While it is suspended, no service serves, whatever is said of it. */
void rpc_health_suspend(struct rpc_health *health, bool suspended);
/* The server is about to stop: no service serves any more, whatever is said of it later. */
void rpc_health_end(struct rpc_health *health);

/* reflection.c: grpc.reflection.v1alpha.ServerReflection and grpc.reflection.v1.ServerReflection:
 * tools such as grpcurl can list and call every service without the proto files. Threads: the loop
 * thread. */

struct rpc_reflection;

/* Adds both services to a server that has not started yet. */
struct rpc_reflection *rpc_reflection_new(struct rpc_server *server);
void rpc_reflection_free(struct rpc_reflection *reflection); /* after rpc_server_free */

/* metrics_service.c: flotilla.v1.Metrics: what this process counts, for whoever asks; and asking
 * another process. Threads: the loop thread. */

/* To a server that has not started yet. There is nothing to free. */
void rpc_metrics_serve(struct rpc_server *server);

/* `text` is the Prometheus text of the asked process, empty unless the code is OK; both are valid
 * during the callback. */
typedef void rpc_metrics_fn(void *ctx, const struct rpc_status *status, struct slice text);
/* The callback comes exactly once, never before this returns; before rpc_client_free returns at
 * the latest. */
void rpc_metrics_read(struct rpc_client *client, uint64_t timeout_us, rpc_metrics_fn *done,
                      void *ctx);

#endif
