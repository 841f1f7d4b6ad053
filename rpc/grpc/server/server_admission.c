/* Admission: what a call has to pass before its method hears of it, and while it lasts.
 *
 * In this order: credentials, the method's role, the handshake, and that the certificate is of whom
 * the handshake claims. All that needs the metadata only. With TLS the request of a unary call is
 * read afterwards, so that a refused caller has nothing buffered. */
#include <grpc/support/alloc.h>

#include "base/log.h"
#include "base/memory.h"
#include "base/resources/reached.h"
#include "base/resources/tenants.h"
#include "rpc/grpc/server/server_internal.h"
#include "rpc/security/tls/tls.h"

struct rpc_authorizer *rpc_server_authorizer(struct rpc_server *server) {
    return &server->authorizer;
}

static void follow_policy(struct rpc_server *branch, const void *ctx) {
    rpc_server_set_policy(branch, rpc_server_policy(branch->first));
}

/* It waits for the branches, so that no loop goes on with an older policy than the first. */
void rpc_server_set_policy(struct rpc_server *server, struct access_policy *policy) {
    struct access_policy *before = server->authorizer.policy;
    server->authorizer.policy = access_policy_ref(policy);
    access_policy_unref(before);
    if (server->first == server)
        tenants_set_policy(client_share_tenants(server->config.share), policy);
    rpc_server_each_branch(server, follow_policy, NULL);
    if (server->policy_borrower) rpc_server_set_policy(server->policy_borrower, policy);
}

static void follow_retired(struct rpc_server *branch, const void *retired) {
    rpc_server_set_retired(branch, retired);
}

void rpc_server_set_retired(struct rpc_server *server, const struct retired_nodes *retired) {
    retired_nodes_assign(&server->authorizer.retired, retired);
    rpc_server_each_branch(server, follow_retired, retired);
    if (server->policy_borrower) rpc_server_set_retired(server->policy_borrower, retired);
}

void rpc_server_lend_policy(struct rpc_server *server, struct rpc_server *borrower) {
    server->policy_borrower = borrower;
    if (!borrower) return;
    rpc_server_set_policy(borrower, rpc_server_policy(server));
    rpc_server_set_retired(borrower, &server->authorizer.retired);
}

struct access_policy *rpc_server_policy(const struct rpc_server *server) {
    return server->authorizer.policy;
}

void rpc_server_set_token_verifier(struct rpc_server *server,
                                   const struct rpc_token_verifier *verifier) {
    server->authorizer.tokens = verifier ? *verifier : (struct rpc_token_verifier){0};
}

/* ---- at arrival ---- */

/* The metadata may be gone by the time that the request of a unary call has come. */
static void keep_client_name(struct rpc_accept *accept) {
    struct slice name = rpc_server_metadata(accept, CALLER_NAME_KEY);
    if (name.len > CALLER_NAME_BYTES_MAX) name.len = CALLER_NAME_BYTES_MAX;
    if (name.len > 0) memcpy(accept->client_name, name.data, name.len);
    accept->client_name[name.len] = 0;
}

static enum rpc_code verify_token(const struct rpc_server *server, struct rpc_accept *accept,
                                  struct slice value, struct buf *error) {
    struct buf header = {0};
    accept->has_token = true;
    if (server->config.dialect && value.len > 0 && !memchr(value.data, ' ', value.len)) {
        buf_append(&header, SLICE_LITERAL("Bearer "));
        buf_append(&header, value);
        value = slice_from_buf(&header);
    }
    enum rpc_code code =
        rpc_verify_token(&server->authorizer, value, error, &accept->credentials.token);
    buf_done(&header);
    return code;
}

static enum rpc_code read_token(const struct rpc_server *server, struct rpc_accept *accept,
                                struct buf *error) {
    /* Who logs in again may still send the token that has ended. */
    if (rpc_server_method_of(accept)->role == RPC_ROLE_ANYONE) return RPC_OK;
    for (size_t i = 0; i < accept->metadata.count; i++) {
        const grpc_metadata *item = &accept->metadata.metadata[i];
        const struct rpc_dialect *dialect = server->config.dialect;
        struct slice key = rpc_slice_view(&item->key);
        if (slice_equal(key, SLICE_LITERAL("authorization")) ||
            (dialect && slice_equal(key, slice_from_text(dialect->token_key))))
            return verify_token(server, accept, rpc_slice_view(&item->value), error);
    }
    return RPC_OK;
}

static void note_authenticated(struct rpc_server *server, struct rpc_tls_session *session,
                               struct rpc_carrier call) {
    if (session->authenticated || !server->unauthenticated) return;
    session->authenticated = true;
    char *peer = rpc_carrier_get_peer(call);
    rpc_unauthenticated_remove(server->unauthenticated, peer);
    gpr_free(peer);
}

static enum rpc_code check_caller(struct rpc_server *server, struct rpc_accept *accept,
                                  struct buf *error) {
    struct rpc_credentials *credentials = &accept->credentials;
    grpc_call *core = accept->call.core; /* A local call comes with its certificate. */
    struct rpc_tls_session *session = core ? rpc_tls_session_of(server->loop, core) : NULL;
    if (core) *credentials = (struct rpc_credentials){0};
    accept->has_token = false;
    bool plaintext =
        core ? !session : credentials->certificate.principal.kind == PRINCIPAL_INSECURE;
    if (plaintext && rpc_tls_accepts_plaintext(rpc_loop_tls(server->loop))) {
        credentials->certificate.principal.kind = PRINCIPAL_INSECURE;
        return RPC_OK;
    }
    if (session) credentials->certificate = session->certificate;
    enum rpc_code code = read_token(server, accept, error);
    if (code != RPC_OK) return code;
    code =
        rpc_authorize(&server->authorizer, credentials, rpc_server_method_of(accept)->role, error);
    if (session && code != RPC_UNAUTHENTICATED && !rpc_server_is_anonymous(accept))
        note_authenticated(server, session, accept->call);
    return code;
}

/* Not each one: any user could fill the disk. */
static void log_refused_handshake(struct rpc_server *server, const struct rpc_accept *accept,
                                  const struct buf *error) {
    if (!rpc_log_throttle_admits(&server->refused_handshakes, rpc_loop_now_us(server->loop)))
        return;
    char *peer = rpc_carrier_get_peer(accept->call);
    log_warn("rpc_handshake_refused", "method=%s peer=%s reason=\"%.*s\"",
             rpc_method_path(rpc_server_method_of(accept)), peer, (int)error->len,
             (const char *)error->data);
    gpr_free(peer);
}

static enum rpc_code check_handshake(struct rpc_server *server, struct rpc_accept *accept,
                                     struct buf *error) {
    const struct rpc_method *method = rpc_server_method_of(accept);
    rpc_handshake_read(&accept->metadata, &accept->handshake);
    if (!method->handshake) return RPC_OK;
    enum status status =
        rpc_handshake_check_caller(&server->config.identity, &accept->handshake, error);
    if (status != STATUS_OK) {
        log_refused_handshake(server, accept, error);
        return rpc_code_from_status(status);
    }
    const struct principal *principal = rpc_credentials_principal(&accept->credentials);
    if (method->role == RPC_ROLE_NODE || method->role == RPC_ROLE_PLACEMENT)
        return rpc_check_claim(server->loop, principal, &accept->handshake, error);
    /* No other method depends on which node calls, and none is told an id that is not proved. */
    accept->handshake.node_id = 0;
    return RPC_OK;
}

static enum rpc_code check_room(const struct rpc_server *server, const struct rpc_accept *accept,
                                struct buf *error) {
    if (server->drain.done && !rpc_server_method_of(accept)->during_drain) {
        buf_printf(error, RPC_SERVER_STOPPING);
        return RPC_UNAVAILABLE;
    }
    if (!server->overdrawn || !rpc_server_is_client(accept)) return RPC_OK;
    limit_reached(LIMIT_ANSWER_MEMORY);
    buf_printf(error, "busy: clients leave too many answers unread; retry after a pause");
    return rpc_server_busy_code(server, accept);
}

/* Refuses unless the code is OK. Consumes `error`. */
static bool conclude(struct rpc_server *server, struct rpc_accept *accept, enum rpc_code code,
                     struct buf *error) {
    if (code == RPC_UNAUTHENTICATED || code == RPC_PERMISSION_DENIED)
        rpc_server_audit(
            &server->authorizer, accept->call, &accept->credentials,
            rpc_method_path(rpc_server_method_of(accept)),
            &(struct audit_event){.kind = AUDIT_REFUSAL, .detail = slice_from_buf(error)});
    if (code != RPC_OK && server->config.dialect)
        code = server->config.dialect->reword(code, accept->has_token,
                                              rpc_server_is_anonymous(accept), error);
    if (code != RPC_OK) rpc_server_refuse(server, accept, code, slice_from_buf(error));
    buf_done(error);
    return code == RPC_OK;
}

bool rpc_server_admit(struct rpc_server *server, struct rpc_accept *accept) {
    struct buf error = {0};
    keep_client_name(accept);
    enum rpc_code code = check_caller(server, accept, &error);
    if (code == RPC_OK) code = check_handshake(server, accept, &error);
    if (code == RPC_OK) code = check_room(server, accept, &error);
    return conclude(server, accept, code, &error);
}

/* A branch is freed while connections are still open, where dropping a call would say CANCELLED. */
void rpc_server_refuse_late(struct rpc_server *server, struct rpc_accept *accept) {
    rpc_server_refuse(server, accept, RPC_UNAVAILABLE, SLICE_LITERAL(RPC_SERVER_STOPPING));
}

/* ---- the request of an admitted call ---- */

struct awaited_request {
    struct rpc_accept accept;      /* without metadata */
    struct list_node in_anonymous; /* of the server; alone unless it is counted there */
};

static void unlist(struct rpc_server *server, struct awaited_request *awaited) {
    if (list_empty(&awaited->in_anonymous)) return;
    list_remove(&awaited->in_anonymous);
    server->anonymous_count--;
}

/* The oldest makes room: calls that never send their request must not keep others from logging in.
 */
static void list_anonymous(struct rpc_server *server, struct awaited_request *awaited) {
    list_push_back(&server->anonymous, &awaited->in_anonymous);
    if (++server->anonymous_count <= RPC_ANONYMOUS_REQUESTS_MAX) return;
    struct awaited_request *oldest =
        CONTAINER_OF(server->anonymous.next, struct awaited_request, in_anonymous);
    unlist(server, oldest);
    limit_reached(LIMIT_CALLS);
    rpc_carrier_cancel(oldest->accept.call,
                       (grpc_status_code)rpc_server_busy_code(server, &oldest->accept),
                       "busy: too many anonymous calls; retry after a pause");
}

static void request_done(struct rpc_tag *tag, bool ok) {
    struct awaited_request *awaited = CONTAINER_OF(tag, struct awaited_request, accept.tag);
    struct rpc_accept *accept = &awaited->accept;
    struct rpc_server *server = accept->method->server;
    unlist(server, awaited);
    if (ok && !server->freed) {
        /* Again: the caller decides how much later its request comes. */
        struct buf error = {0};
        enum rpc_code code = rpc_authorize(&server->authorizer, &accept->credentials,
                                           rpc_server_method_of(accept)->role, &error);
        if (code == RPC_OK) code = check_room(server, accept, &error);
        if (conclude(server, accept, code, &error)) rpc_server_take_unary(server, accept);
    } else if (ok) {
        rpc_server_refuse_late(server, accept);
    } else {
        rpc_carrier_unref(accept->call);
    }
    if (accept->payload) grpc_byte_buffer_destroy(accept->payload);
    memory_free(awaited);
    server->accepts_open--;
    rpc_server_free_when_idle(server);
}

void rpc_server_await_request(struct rpc_server *server, struct rpc_accept *accept) {
    struct awaited_request *awaited = MEMORY_NEW(struct awaited_request);
    awaited->accept = *accept;
    awaited->accept.tag.done = request_done;
    grpc_metadata_array_init(&awaited->accept.metadata);
    accept->call = (struct rpc_carrier){0};
    list_init(&awaited->in_anonymous);
    if (rpc_server_is_anonymous(accept)) list_anonymous(server, awaited);
    server->accepts_open++;
    grpc_op op = {.op = GRPC_OP_RECV_MESSAGE};
    op.data.recv_message.recv_message = &awaited->accept.payload;
    rpc_carrier_start_batch(awaited->accept.call, &op, 1, &awaited->accept.tag);
}

/* ---- while calls last ---- */

static void sweep(struct rpc_timer *timer) {
    struct rpc_server *server = CONTAINER_OF(timer, struct rpc_server, sweep_timer);
    rpc_server_bound_unread(server);
    if (rpc_loop_tls(server->loop)) {
        rpc_server_reauthorize_calls(server);
        rpc_server_reauthorize_streams(server);
        if (server->unauthenticated && server->first == server)
            rpc_unauthenticated_sweep(server->unauthenticated);
        rpc_server_announce_renewal(server);
    }
    rpc_timer_start(server->loop, timer,
                    rpc_loop_now_us(server->loop) + RPC_REAUTHORIZE_INTERVAL_US);
}

void rpc_server_admission_start(struct rpc_server *server) {
    const struct rpc_tls *tls = rpc_loop_tls(server->loop);
    if (server->first != server)
        server->unauthenticated = server->first->unauthenticated;
    else if (tls && !rpc_tls_accepts_plaintext(tls))
        server->unauthenticated = rpc_unauthenticated_new(server->port);
    server->sweep_timer.fire = sweep;
    sweep(&server->sweep_timer);
}

void rpc_server_admission_stop(struct rpc_server *server) {
    rpc_timer_stop(server->loop, &server->sweep_timer);
    if (server->first == server) rpc_unauthenticated_free(server->unauthenticated);
    server->unauthenticated = NULL;
}
