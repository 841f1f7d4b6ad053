/* Admission: what a request has to pass before its handler hears of it. Each request passes anew,
 * so a revocation or a lost permission also holds on a connection that is open.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_HTTP_ADMISSION_H
#define FLOTILLA_RPC_HTTP_ADMISSION_H

#include "rpc/http/request.h"
#include "rpc/security/authorize.h"

struct http_admission {
    struct rpc_authorizer *authorizer;
    /* For plaintext (hosts.h). On loopback every route is guarded, and elsewhere those that show
     * data: scrapers and probes use names that the server cannot know. */
    bool loopback_hosts_only;
    struct buf hosts; /* further names, each with a comma after it */
};

/* False: the request has been answered, and a refusal audited. */
bool http_admit(const struct http_admission *admission, const struct http_route *route,
                struct http_request *request);

#endif
