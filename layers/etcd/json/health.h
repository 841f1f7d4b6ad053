/* GET /health, /livez and /readyz, in the form of etcd's answers. They are open to strangers, so
 * all who ask share one read at a time, and learn only whether it succeeded.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_ETCD_JSON_HEALTH_H
#define FLOTILLA_ETCD_JSON_HEALTH_H

#include "router/router.h"
#include "rpc/http/server.h"

struct etcd_health;

/* Zeroed at first. It must stay in place until it is answered or cancelled. */
struct etcd_health_question {
    struct list_node node;
    struct http_request *request; /* NULL: it does not wait */
};

struct etcd_health *etcd_health_new(struct rpc_loop *loop, struct router *router);
/* No question may wait. A read under way ends by itself, or with the router. NULL is fine. */
void etcd_health_free(struct etcd_health *health);
/* The server is about to stop: from here on it is alive, but not ready. */
void etcd_health_end(struct etcd_health *health);

bool etcd_health_has_path(const struct http_request *request);
/* Answers a request with one of these paths, at once or later. */
void etcd_health_ask(struct etcd_health *health, struct http_request *request,
                     struct etcd_health_question *question);
void etcd_health_cancel(struct etcd_health_question *question); /* also if it does not wait */

#endif
