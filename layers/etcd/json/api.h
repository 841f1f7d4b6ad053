/* etcd's JSON API, as handlers of an HTTP server. Threads: the loop thread. */
#ifndef FLOTILLA_ETCD_JSON_API_H
#define FLOTILLA_ETCD_JSON_API_H

#include "rpc/http/server.h"

struct etcd_json_server;
struct router;

/* All of it is borrowed until etcd_json_free. */
struct etcd_json_config {
    const char *listen; /* HOST:PORT of a port of its own; NULL: none */
    bool shares_port;   /* it serves at the gateway's port too */
    struct rpc_loop *loop;
    struct router *router;      /* of that loop */
    struct rpc_server *gateway; /* started; it has etcd's methods */
    uint64_t member_id;         /* the gateway's */
};

struct etcd_json_server *etcd_json_new(const struct etcd_json_config *config);
/* Fails as http_server_start does. */
enum status etcd_json_start(struct etcd_json_server *json, struct buf *error) MUST_CHECK;
/* The server is about to stop, so its probes say that it is not ready. NULL is fine. */
void etcd_json_end_health(struct etcd_json_server *json);
/* Closes the port and its connections. NULL is fine. */
void etcd_json_free(struct etcd_json_server *json);

#endif
