/* What every server answers, to users with the permission monitor:
 *
 *   /metrics  the Prometheus format (base/telemetry/prometheus.h)
 *   /healthz  200 from the loop, so 503 when the loop does not turn (limits.h)
 *   /readyz   200, or 503 and why the process cannot serve
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_HTTP_MONITORING_H
#define FLOTILLA_RPC_HTTP_MONITORING_H

#include "rpc/http/server.h"

struct http_monitoring {
    const char *role, *version; /* static; for flotilla_build_info */
    /* Appends why the process cannot serve; nothing when it can. */
    void (*explain_unready)(void *ctx, struct buf *reason);
    /* Appends metrics that only the loop can read, in the Prometheus format. NULL: none. */
    void (*render_state)(void *ctx, struct buf *out);
    void *ctx;
};

/* `monitoring` is borrowed for the server's life. */
void http_monitoring_add(struct http_server *server, struct http_monitoring *monitoring);

#endif
