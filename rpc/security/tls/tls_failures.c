#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "rpc/grpc/compat/compat.h"
#include "rpc/grpc/log_throttle.h"
#include "rpc/metrics.h"
#include "rpc/security/tls/tls_internal.h"

static struct rpc_log_throttle throttle;

static void note_failure(const char *reason) {
    metric_add(&metric_rpc_tls_handshakes_failed_total, 1);
    if (!rpc_log_throttle_admits(&throttle, clock_monotonic_us(clock_system()))) return;
    log_warn("tls_handshake_failed",
             "total=%" PRId64
             " reason=\"%s\" way_out=\"if it is a peer of yours, check its --certs-dir\"",
             atomic_load(&metric_rpc_tls_handshakes_failed_total.value), reason);
}

void tls_failures_enable(void) {
    rpc_core_report_failed_handshakes(note_failure);
}
