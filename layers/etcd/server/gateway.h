/* etcd's v3 API on a port of its own (README.md).
 *
 *   order at stop:  gateway_close → policy_feed_free → router_free → gateway_free
 *
 * Threads: the first loop's, which also owns the router. Further loops get a branch each. */
#ifndef FLOTILLA_ETCD_SERVER_GATEWAY_H
#define FLOTILLA_ETCD_SERVER_GATEWAY_H

#include "router/router.h"
#include "rpc/security/login/login_service.h"

/* From 3.5.13 on Kubernetes lists from its cache, and kubeadm 1.34.3 refuses anything below 3.5.24.
 * Patroni parses exactly three integers. */
#define GATEWAY_ETCD_VERSION "3.5.24"
#define GATEWAY_LOCAL_ANSWER_BYTES_MAX (16U << 20) /* of the service KV, to a local call */

struct gateway;
struct router_runtime;

/* All of it is borrowed for the gateway's life. */
struct gateway_config {
    const char *listen;
    const char *short_pages; /* the prefix under which a page may end early; NULL or empty: none */
    const char *advertise;   /* the member list, comma-separated; empty: as placement tells */
    const char *beside;      /* HOST:PORT on the host at which clients reach it; empty: not known */
    uint32_t txn_ops_max;    /* 0: the default */
    bool deletes_in_portions;
    struct rpc_loop *loop;
    struct rpc_server *native; /* lends its policy and the clients' share of memory */
    struct router *router;
    struct router_runtime *runtime; /* of that router; NULL in a branch */
    struct login_service *logins;   /* NULL without TLS */
};

struct gateway *gateway_new(const struct gateway_config *config);
/* Serves keys, watches, leases and locks on another loop too, with that loop's router. Call it
 * before the start, on the thread of `loop`, while the first loop waits. `first` starts, drains and
 * closes the branch. gateway_free takes it after its router is gone, and before its loop is. */
struct gateway *gateway_new_branch(struct gateway *first, struct rpc_loop *loop,
                                   struct router *router);
/* Once the router may be asked. Fails as rpc_server_start does. */
enum status gateway_start(struct gateway *gateway, struct buf *error) MUST_CHECK;
/* Both after the start: the server of its methods, until gateway_close, and its member id. */
struct rpc_server *gateway_server(const struct gateway *gateway);
uint64_t gateway_own_member_id(const struct gateway *gateway);
/* As rpc_server_drain. */
void gateway_drain(struct gateway *gateway, void (*done)(void *ctx), void *ctx);
/* Closes the port, and ends calls and streams. Both take NULL. */
void gateway_close(struct gateway *gateway);
void gateway_free(struct gateway *gateway);

#endif
