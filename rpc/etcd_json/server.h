/* The port for etcd's JSON API. It runs on threads of its own. */
#ifndef FLOTILLA_RPC_ETCD_JSON_SERVER_H
#define FLOTILLA_RPC_ETCD_JSON_SERVER_H

#include "base/slice.h"
#include "base/status.h"

struct etcd_json_server;

/* Listens on HOST:PORT, and relays to the plaintext gateway at `grpc_address`. LOCKED: the port is
 * taken; IO, INVALID. Each with a sentence. */
enum status etcd_json_server_new(const char *listen, const char *grpc_address, struct buf *error,
                                 struct etcd_json_server **ret_server) MUST_CHECK;
/* Cuts all connections and waits for their threads. NULL is fine. */
void etcd_json_server_free(struct etcd_json_server *server);

#endif
