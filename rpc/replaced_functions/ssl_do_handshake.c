/* SSL_do_handshake() for a gRPC core whose log C cannot read. It only reports failures. */
#include <dlfcn.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/assert.h"
#include "rpc/grpc/compat/compat.h"

static int (*do_handshake)(SSL *ssl); /* OpenSSL's own */
static _Atomic(rpc_handshake_failure_fn *) note_failure;

void rpc_core_report_failed_handshakes(rpc_handshake_failure_fn *note) {
    atomic_store(&note_failure, note);
}

static void find_original(void) {
    do_handshake = (int (*)(SSL *))dlsym(RTLD_NEXT, "SSL_do_handshake");
    ASSERT(do_handshake != NULL);
}

__attribute__((used)) int SSL_do_handshake(SSL *ssl) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    ASSERT(pthread_once(&once, find_original) == 0);
    int result = do_handshake(ssl);
    rpc_handshake_failure_fn *note = atomic_load(&note_failure);
    if (note && SSL_get_error(ssl, result) == SSL_ERROR_SSL) {
        char reason[256];
        ERR_error_string_n(ERR_peek_error(), reason, sizeof(reason)); /* The core takes it later. */
        note(reason);
    }
    return result;
}
