#include "rpc/security/authenticate.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/memory.h"
#include "rpc/grpc/compat/compat.h"
#include "rpc/metrics.h"
#include "rpc/security/tls/tls.h"
#include "rpc/security/tls/trust.h"

/* All calls of a connection share its auth context. The reference that is held here keeps its
 * address from becoming that of another connection. */
struct cached_session {
    struct idmap_node by_context;
    struct list_node by_use;
    grpc_auth_context *context;
    struct rpc_tls_session session;
};

struct node_name {
    struct idmap_node by_id;
    struct buf name;
};

void rpc_authenticator_init(struct rpc_authenticator *authenticator) {
    *authenticator = (struct rpc_authenticator){0};
    list_init(&authenticator->by_use);
}

static void evict_session(struct rpc_authenticator *authenticator) {
    struct cached_session *oldest =
        CONTAINER_OF(list_pop_front(&authenticator->by_use), struct cached_session, by_use);
    (void)idmap_remove(&authenticator->sessions, oldest->by_context.id); /* It is `oldest`. */
    grpc_auth_context_release(oldest->context);
    memory_free(oldest);
}

void rpc_authenticator_done(struct rpc_authenticator *authenticator) {
    while (authenticator->sessions.count > 0)
        evict_session(authenticator);
    idmap_done(&authenticator->sessions);
    for (struct idmap_node *at; (at = idmap_next(&authenticator->node_names, NULL));) {
        struct node_name *bound = CONTAINER_OF(at, struct node_name, by_id);
        (void)idmap_remove(&authenticator->node_names, at->id); /* It is `at`. */
        buf_done(&bound->name);
        memory_free(bound);
    }
    idmap_done(&authenticator->node_names);
}

/* ---- certificates ---- */

static struct slice property(const grpc_auth_context *context, const char *name) {
    grpc_auth_property_iterator all = grpc_auth_context_find_properties_by_name(context, name);
    const grpc_auth_property *first = grpc_auth_property_iterator_next(&all);
    return first ? slice_make(first->value, first->value_length) : SLICE_EMPTY;
}

static bool is_tls(const grpc_auth_context *context) {
    return !slice_equal(property(context, GRPC_TRANSPORT_SECURITY_TYPE_PROPERTY_NAME),
                        SLICE_LITERAL("insecure"));
}

static struct cached_session *add_session_take(struct rpc_loop *loop, grpc_auth_context *context) {
    struct rpc_authenticator *authenticator = rpc_loop_authenticator(loop);
    if (authenticator->sessions.count == RPC_TLS_SESSIONS_MAX) evict_session(authenticator);
    struct cached_session *cached = MEMORY_NEW(struct cached_session);
    cached->context = context;
    idmap_put(&authenticator->sessions, &cached->by_context, (uintptr_t)context);
    list_push_back(&authenticator->by_use, &cached->by_use);
    struct slice pem = property(context, GRPC_X509_PEM_CERT_PROPERTY_NAME);
    if (pem.len > 0) {
        /* Should it fail, the certificate has no path, which rpc_certificate_problem tells. */
        (void)trust_verify(rpc_tls_trust(rpc_loop_tls(loop)), pem,
                           property(context, GRPC_X509_PEM_CERT_CHAIN_PROPERTY_NAME),
                           &cached->session.certificate);
        metric_add(&metric_rpc_peer_certificates_parsed_total, 1);
    }
    return cached;
}

struct rpc_tls_session *rpc_tls_session_of(struct rpc_loop *loop, struct grpc_call *call) {
    grpc_auth_context *context = rpc_loop_tls(loop) ? grpc_call_auth_context(call) : NULL;
    if (!context) return NULL;
    struct rpc_authenticator *authenticator = rpc_loop_authenticator(loop);
    struct idmap_node *found = idmap_get(&authenticator->sessions, (uintptr_t)context);
    if (!found && is_tls(context)) return &add_session_take(loop, context)->session;
    grpc_auth_context_release(context);
    if (!found) return NULL;
    struct cached_session *cached = CONTAINER_OF(found, struct cached_session, by_context);
    list_remove(&cached->by_use);
    list_push_back(&authenticator->by_use, &cached->by_use);
    return &cached->session;
}

const struct principal *rpc_credentials_principal(const struct rpc_credentials *credentials) {
    bool logged_in = credentials->token.principal.kind == PRINCIPAL_USER;
    return logged_in ? &credentials->token.principal : &credentials->certificate.principal;
}

const char *rpc_certificate_problem(const struct rpc_loop *loop,
                                    const struct certificate *certificate) {
    enum principal_kind kind = certificate->principal.kind;
    if (kind == PRINCIPAL_ANONYMOUS || kind == PRINCIPAL_INSECURE) return NULL;
    int64_t now_s = (int64_t)(clock_wall_ms(clock_system()) / 1000);
    if (now_s > certificate->not_after_s) return "has expired";
    if (now_s > trust_root_expiry_s(rpc_tls_trust(rpc_loop_tls(loop)), certificate))
        return "is not from a trusted authority";
    const struct revocation_list *revoked = rpc_tls_revocations(rpc_loop_tls(loop));
    return revocation_list_has(revoked, certificate) ? "is revoked" : NULL;
}

/* ---- claims ---- */

static struct node_name *find_name(struct rpc_loop *loop, uint64_t node_id) {
    struct idmap_node *found = idmap_get(&rpc_loop_authenticator(loop)->node_names, node_id);
    return found ? CONTAINER_OF(found, struct node_name, by_id) : NULL;
}

void rpc_bind_node_name(struct rpc_loop *loop, uint64_t node_id, struct slice name) {
    struct node_name *bound = find_name(loop, node_id);
    if (!bound) {
        bound = MEMORY_NEW(struct node_name);
        idmap_put(&rpc_loop_authenticator(loop)->node_names, &bound->by_id, node_id);
    }
    buf_assign(&bound->name, name);
}

static enum rpc_code check_node(struct rpc_loop *loop, const char *name, uint64_t node_id) {
    char id[sizeof("18446744073709551615")];
    (void)snprintf(id, sizeof(id), "%" PRIu64, node_id); /* It fits. */
    bool is_id = name[strspn(name, "0123456789")] == '\0';
    if (is_id) return strcmp(name, id) == 0 ? RPC_OK : RPC_PERMISSION_DENIED;
    const struct node_name *bound = find_name(loop, node_id);
    if (!bound) return RPC_UNAVAILABLE;
    bool same = slice_equal(slice_from_buf(&bound->name), slice_from_text(name));
    return same ? RPC_OK : RPC_PERMISSION_DENIED;
}

enum rpc_code rpc_check_claim(struct rpc_loop *loop, const struct principal *principal,
                              const struct rpc_handshake *claim, struct buf *error) {
    if (principal->kind == PRINCIPAL_INSECURE) return RPC_OK;
    if (principal->kind == PRINCIPAL_PLACEMENT && claim->member) return RPC_OK;
    enum rpc_code code = RPC_PERMISSION_DENIED;
    if (principal->kind == PRINCIPAL_NODE && !claim->member)
        code = check_node(loop, principal->name, claim->node_id);
    if (code == RPC_OK) return code;
    char text[PRINCIPAL_TEXT_BYTES];
    buf_printf(error, "%s claims to be %s %" PRIu64 "; %s", principal_format(principal, text),
               claim->member ? "placement member" : "node", claim->node_id,
               code == RPC_UNAVAILABLE ? "placement has yet to confirm it"
                                       : "give each process its own certificate");
    return code;
}
