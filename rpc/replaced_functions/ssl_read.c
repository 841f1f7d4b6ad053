#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/memory.h"
#include "rpc/grpc/log_throttle.h"
#include "rpc/metrics.h"
#include "rpc/replaced_functions/d2i_x509.h"
#include "rpc/replaced_functions/pacing.h"
#include "rpc/replaced_functions/recvmsg.h"
#include "rpc/replaced_functions/replaced.h"
#include "rpc/security/header_limit.h"
#include "rpc/security/tls/certificate.h"

/* Before one has authenticated, without a certificate. The core sets up all that it has read in
 * one go, at up to 0.1 ms each. RFC 9113, 6.5.2, recommends to allow no fewer. */
#define ANONYMOUS_CALLS_MAX 100u

/* Who has connected to us. */
struct caller {
    struct header_limit *limit;
    bool is_server;
};

static _Atomic int caller_idx = -1; /* of a connection's caller in its SSL; -1: no checks */
static struct rpc_log_throttle throttle;

/* The core does not show its SSL objects before their handshake, but OpenSSL does. */
static void watch_handshake(void *ssl, void *caller, CRYPTO_EX_DATA *all, int idx, long number,
                            void *ctx) {
    rpc_d2i_x509_watch(ssl);
}

static void free_caller(void *ssl, void *data, CRYPTO_EX_DATA *all, int idx, long number,
                        void *ctx) {
    struct caller *caller = data;
    if (caller) header_limit_free(caller->limit);
    memory_free(caller);
}

static void reserve_idx(void) {
    int idx = SSL_get_ex_new_index(0, NULL, watch_handshake, NULL, free_caller);
    ASSERT_CMP(idx, >=, 0);
    atomic_store(&caller_idx, idx);
}

void rpc_ssl_read_enable_checks(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    ASSERT(pthread_once(&once, reserve_idx) == 0);
}

static void report_refusal(void) {
    metric_add(&metric_rpc_headers_refused_total, 1);
    if (!rpc_log_throttle_admits(&throttle, clock_monotonic_us(clock_system()))) return;
    log_warn("rpc_headers_refused",
             "bytes_max=%u calls_max=%u way_out=\"if it is a client of yours, send less metadata, "
             "or fewer calls before the first answer\"",
             HEADER_LIMIT_BYTES, ANONYMOUS_CALLS_MAX);
}

static bool names_server(const X509 *x509) {
    struct certificate certificate;
    enum status status = certificate_from_x509(x509, &certificate);
    ERR_clear_error();
    return status == STATUS_OK && certificate.principal.kind != PRINCIPAL_ANONYMOUS &&
           certificate.principal.kind != PRINCIPAL_USER;
}

static struct caller *caller_of(SSL *ssl, int idx) {
    struct caller *caller = SSL_get_ex_data(ssl, idx);
    if (caller) return caller;
    caller = MEMORY_NEW(struct caller);
    caller->limit = header_limit_new();
    caller->is_server = names_server(SSL_get0_peer_certificate(ssl));
    ASSERT(SSL_set_ex_data(ssl, idx, caller) == 1);
    return caller;
}

static bool passes(SSL *ssl, struct slice bytes) {
    int idx = atomic_load(&caller_idx);
    if (idx < 0) return true;
    const struct caller *caller = SSL_is_server(ssl) ? caller_of(ssl, idx) : NULL;
    if (!caller || caller->is_server) rpc_pacing_extend_burst();
    if (!caller) return true;
    int blocks = header_limit_scan(caller->limit, bytes);
    if (blocks <= 0) return blocks == 0;
    uint32_t calls = rpc_unauthenticated_count_calls((uint32_t)blocks);
    return calls <= ANONYMOUS_CALLS_MAX || SSL_get0_peer_certificate(ssl);
}

__attribute__((used)) int SSL_read(SSL *ssl, void *buf, int num) {
    size_t len = 0;
    if (num < 0) return -1;
    if (SSL_read_ex(ssl, buf, (size_t)num, &len) != 1)
        return SSL_get_shutdown(ssl) & SSL_RECEIVED_SHUTDOWN ? 0 : -1;
    if (passes(ssl, slice_make(buf, len))) return (int)len;
    report_refusal();
    ERR_raise(ERR_LIB_SSL, SSL_R_EXCESSIVE_MESSAGE_SIZE);
    return -1;
}
