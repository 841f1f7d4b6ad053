/* Transact and Status of flotilla.v1.KeyValue: a part of kv_service.h, with its threads and its
 * order at stop. */
#ifndef FLOTILLA_RPC_TXN_SERVICE_H
#define FLOTILLA_RPC_TXN_SERVICE_H

#include "range/router/router.h"
#include "rpc/grpc/server/server.h"

#define TXN_SERVICE_STREAMS_MAX 1024u
/* What the open transactions hold, and their unread answers; beyond it none may read or write. */
#define TXN_SERVICE_BYTES_MAX (256u << 20)

struct txn_service;

struct txn_service *txn_service_new(struct rpc_loop *loop, struct rpc_server *server,
                                    struct router *router);
void txn_service_set_ready(struct txn_service *service, bool ready);
void txn_service_free(struct txn_service *service);

#endif
