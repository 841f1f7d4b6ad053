/* What the HTTP port counts (base/telemetry/metrics.h). Refusals count in rpc_access_denied_total.
 */
#ifndef FLOTILLA_RPC_HTTP_METRICS_H
#define FLOTILLA_RPC_HTTP_METRICS_H

#include "base/telemetry/metrics.h"

#define HTTP_METRICS(X)                                                     \
    X(http_requests_total, COUNTER, "requests", "HTTP requests received")   \
    X(http_requests_overdue_total, COUNTER, "requests",                     \
      "HTTP requests that the event loop did not take in time")             \
    X(http_connections_open, GAUGE, "connections", "open HTTP connections") \
    X(http_connections_cut_total, COUNTER, "connections",                   \
      "HTTP connections closed at a limit on their number, time or bytes")  \
    X(http_connections_unused_total, COUNTER, "connections",                \
      "HTTP connections that ended without a request: failed handshakes, port scans")

METRICS_DECLARE(HTTP_METRICS)
void http_metrics_register(void); /* once per process, before threads start */

#endif
