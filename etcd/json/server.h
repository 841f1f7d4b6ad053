/* The port for etcd's JSON API. It runs on threads of its own. */
#ifndef FLOTILLA_ETCD_JSON_SERVER_H
#define FLOTILLA_ETCD_JSON_SERVER_H

#include "base/slice.h"
#include "base/status.h"

struct etcd_json_server;
struct rpc_tls;

/* All of it is borrowed for the server's life. */
struct etcd_json_config {
    const char *listen;       /* HOST:PORT */
    const char *grpc_address; /* of this process's gateway */
    uint64_t member_id;       /* likewise */
    struct rpc_tls *tls;      /* NULL: this port and its calls are plaintext */
};

/* LOCKED: the port is taken; IO, INVALID. Each with a sentence. */
enum status etcd_json_server_new(const struct etcd_json_config *config, struct buf *error,
                                 struct etcd_json_server **ret_server) MUST_CHECK;
/* Cuts all connections and waits for their threads. NULL is fine. */
void etcd_json_server_free(struct etcd_json_server *server);

#endif
