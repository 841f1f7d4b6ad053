/* flotilla.v1.Placement/ReportGateway: an etcd gateway says where it is, and learns of the others
 * and of the size of the data. Threads: the loop thread. */
#ifndef FLOTILLA_RPC_PLACEMENT_GATEWAY_REPORT_H
#define FLOTILLA_RPC_PLACEMENT_GATEWAY_REPORT_H

#include "placement/view/gateways.h"
#include "rpc/grpc/server/server.h"

struct placement_client;
struct placement_driver;

/* ---- at a gateway ---- */

struct rpc_gateway_report {
    uint64_t member_id;
    const char *address; /* HOST:PORT; ":PORT" stands for the host that the report comes from */
};

/* Borrowed during the callback. */
struct rpc_gateway_news {
    const char *address; /* of the report, with a host */
    uint64_t data_bytes; /* one copy of all ranges; 0: not known */
    size_t count;        /* 0: placement may not have heard of all yet */
    const struct placement_gateway *gateways;
};

/* `news` NULL: no leading member has answered. */
typedef void rpc_gateway_news_fn(void *ctx, const struct rpc_gateway_news *news);

/* One attempt at each member. Calls back once, unless the client is freed first. */
void rpc_gateway_report_send(struct placement_client *client,
                             const struct rpc_gateway_report *report, rpc_gateway_news_fn *done,
                             void *ctx);

/* ---- at placement ---- */

struct rpc_gateway_service;

/* Before the server starts. It is freed after the server; NULL is fine. */
struct rpc_gateway_service *rpc_gateway_service_new(struct rpc_loop *loop,
                                                    struct rpc_server *server,
                                                    struct placement_driver *driver);
void rpc_gateway_service_free(struct rpc_gateway_service *service);

#endif
