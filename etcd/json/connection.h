/* One HTTP connection, with a loop and a gRPC channel of its own. */
#ifndef FLOTILLA_ETCD_JSON_CONNECTION_H
#define FLOTILLA_ETCD_JSON_CONNECTION_H

#include <stdatomic.h>

#include "etcd/json/server.h"
#include "rpc/http/listener.h"

/* Blocks until the connection ends, which another thread can cause by shutting the socket down. The
 * socket stays the caller's. Sets `admitted` once the gateway has accepted the client's
 * credentials. */
void etcd_json_serve(const struct etcd_json_config *config, const struct http_arrival *arrival,
                     atomic_bool *admitted);

#endif
