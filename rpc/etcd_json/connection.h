/* One HTTP connection, with a loop and a gRPC channel of its own. */
#ifndef FLOTILLA_RPC_ETCD_JSON_CONNECTION_H
#define FLOTILLA_RPC_ETCD_JSON_CONNECTION_H

#include <stdatomic.h>

#include "rpc/http/listener.h"

/* Blocks until the connection ends or `stopping` is set, and closes the socket. */
void etcd_json_serve(const struct http_arrival *arrival, const char *grpc_address,
                     const atomic_bool *stopping);

#endif
