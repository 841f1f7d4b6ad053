#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "rpc/grpc/log_throttle.h"
#include "rpc/metrics.h"
#include "rpc/security/tls/tls_internal.h"

static _Atomic bool enabled;
static struct rpc_log_throttle throttle;

void tls_failures_enable(void) {
    atomic_store(&enabled, true);
}

void tls_failures_note(const char *message) {
    const struct slice failure = SLICE_LITERAL("Handshake failed with fatal error ");
    if (!atomic_load(&enabled) || !slice_has_prefix(slice_from_text(message), failure)) return;
    metric_add(&metric_rpc_tls_handshakes_failed_total, 1);
    if (!rpc_log_throttle_admits(&throttle, clock_monotonic_us(clock_system()))) return;
    log_warn("tls_handshake_failed",
             "total=%" PRId64
             " reason=\"%s\" way_out=\"if it is a peer of yours, check its --certs-dir\"",
             atomic_load(&metric_rpc_tls_handshakes_failed_total.value), message + failure.len);
}
