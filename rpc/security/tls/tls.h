/* TLS for the servers and clients of a loop, from a certificate directory (certificate.h).
 *
 * A server asks for a client certificate and verifies it; a client without one is anonymous. A
 * client verifies the server's chain, that it is not revoked, and that its principal is of the kind
 * that serves the method called (rpc/grpc/channel.h). Host names are not compared.
 *
 * The loop reads the directory again every second. Calls and streams that are under way keep their
 * connection; later ones use the new files. Files that do not pass the checks are not taken.
 *
 * Threads: one at a time; once a loop has taken it, the loop thread. */
#ifndef FLOTILLA_RPC_SECURITY_TLS_H
#define FLOTILLA_RPC_SECURITY_TLS_H

#include "rpc/grpc/loop.h"
#include "rpc/security/tls/certificate.h"

struct rpc_login;
struct rpc_tls;
struct trust_store;

/* A running cluster goes from plaintext over ALLOW and PREFER to REQUIRE. */
enum rpc_tls_mode {
    RPC_TLS_REQUIRE, /* accepts and dials TLS only */
    RPC_TLS_PREFER,  /* accepts both, dials TLS */
    RPC_TLS_ALLOW,   /* accepts both, dials plaintext */
};

struct rpc_tls_config {
    const char *directory; /* copied */
    enum rpc_tls_mode mode;
    /* An older connection takes no new calls, and ends with its last. 0: an hour. */
    uint32_t connection_age_ms_max;
};

/* INVALID, with a sentence: a file is missing or unreadable, others may read the key, the key is
 * not the certificate's, or the certificate names no principal or is not valid under ca.crt.
 * BUSY: the cause may pass, since only the time is wrong, or the file system fails. */
enum status rpc_tls_new(const struct rpc_tls_config *config, struct buf *error,
                        struct rpc_tls **ret_tls) MUST_CHECK;
struct rpc_tls *rpc_tls_copy(const struct rpc_tls *tls); /* for another loop; NULL gives NULL */
/* A copy for another loop of the same server, which never reads the directory: it is given what
 * `leader` has read before the listener is. On the leader's thread, as is freeing it, which comes
 * before the leader is freed. NULL gives NULL. */
struct rpc_tls *rpc_tls_follow(struct rpc_tls *leader);
void rpc_tls_free(struct rpc_tls *tls); /* NULL is fine */

/* Once, before the loop has servers or clients. The loop frees it. NULL: plaintext. */
void rpc_loop_take_tls(struct rpc_loop *loop, struct rpc_tls *tls);
struct rpc_tls *rpc_loop_tls(const struct rpc_loop *loop); /* NULL: plaintext */

/* Calls carry this login's token (login.h), also those of later copies. It must outlive them. */
void rpc_tls_set_login(struct rpc_tls *tls, struct rpc_login *login);
struct rpc_login *rpc_loop_login(const struct rpc_loop *loop); /* NULL: none */

/* Both are true of NULL. A plaintext call beside TLS has no auth context at the server. */
bool rpc_tls_accepts_plaintext(const struct rpc_tls *tls);
bool rpc_tls_dials_plaintext(const struct rpc_tls *tls);

/* ---- what was read last: borrowed until the caller returns to the loop ---- */
const struct trust_store *rpc_tls_trust(const struct rpc_tls *tls);
const struct revocation_list *rpc_tls_revocations(const struct rpc_tls *tls); /* NULL: none */
const struct certificate *rpc_tls_certificate(const struct rpc_tls *tls);     /* NULL: none */

#endif
