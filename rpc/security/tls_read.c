#include "rpc/security/tls_read.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/log.h"
#include "rpc/limits.h"
#include "rpc/metrics.h"
#include "rpc/security/header_limit.h"
#include "rpc/security/unauthenticated.h"

/* Before one has authenticated, without a certificate. The core sets up all that it has read in
 * one go, and the 3,000 that fit into the budget would take as long as an election timeout. */
#define ANONYMOUS_CALLS_MAX 512u

static _Atomic int limit_idx = -1; /* of a connection's header_limit in its SSL; -1: no checks */
static _Atomic uint64_t log_next_us;

static void free_limit(void *ssl, void *limit, CRYPTO_EX_DATA *all, int idx, long number,
                       void *ctx) {
    header_limit_free(limit);
}

static void reserve_idx(void) {
    int idx = SSL_get_ex_new_index(0, NULL, NULL, NULL, free_limit);
    ASSERT_CMP(idx, >=, 0);
    atomic_store(&limit_idx, idx);
}

void tls_read_enable_checks(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    ASSERT(pthread_once(&once, reserve_idx) == 0);
}

static void report_refusal(void) {
    metric_add(&metric_rpc_headers_refused_total, 1);
    uint64_t now_us = clock_monotonic_us(clock_system()), due_us = atomic_load(&log_next_us);
    if (now_us < due_us || !atomic_compare_exchange_strong(&log_next_us, &due_us,
                                                           now_us + RPC_REFUSALS_LOG_INTERVAL_US))
        return;
    log_warn("rpc_headers_refused",
             "bytes_max=%u calls_max=%u way_out=\"if it is a client of yours, send less metadata, "
             "or fewer calls before the first answer\"",
             HEADER_LIMIT_BYTES, ANONYMOUS_CALLS_MAX);
}

static bool passes(SSL *ssl, struct slice bytes) {
    int idx = atomic_load(&limit_idx);
    if (idx < 0 || !SSL_is_server(ssl)) return true;
    struct header_limit *limit = SSL_get_ex_data(ssl, idx);
    if (!limit) {
        limit = header_limit_new();
        ASSERT(SSL_set_ex_data(ssl, idx, limit) == 1);
    }
    int blocks = header_limit_scan(limit, bytes);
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

/* ---- certificates ---- */

/* OpenSSL decodes the key of each certificate that a peer sends, before it verifies any. A
 * compressed point takes a square root, which lasts 0.3 s modulo a prime of the peer's choice. */
static bool has_costly_curve(struct slice der) {
    /* Contents of object identifiers, which have only one encoding. */
    const struct slice costly[] = {
        SLICE_LITERAL("\x2a\x86\x48\xce\x3d\x01"), /* explicit parameters; RFC 5480 forbids them */
        SLICE_LITERAL("\x2b\x81\x04\x00\x21"),     /* P-224, whose prime is of that kind */
        SLICE_LITERAL("\x67\x2b\x01\x04\x0c"),     /* the same curve in WTLS */
    };
    for (size_t i = 0; i < sizeof(costly) / sizeof(costly[0]); i++)
        if (memmem(der.data, der.len, costly[i].data, costly[i].len)) return true;
    return false;
}

__attribute__((used)) X509 *d2i_X509(X509 **a, const unsigned char **in, long len) {
    if (len > 0 && has_costly_curve(slice_make(*in, (size_t)len))) {
        ERR_raise(ERR_LIB_SSL, SSL_R_UNSUPPORTED_ELLIPTIC_CURVE);
        return NULL;
    }
    return (X509 *)ASN1_item_d2i((ASN1_VALUE **)a, in, len, ASN1_ITEM_rptr(X509));
}
