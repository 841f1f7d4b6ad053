#include "rpc/http/admission.h"

#include "rpc/security/tls/loopback.h"

/* Only programs send no Host, and those are not led here by a web page. */
static enum rpc_code check_host(const struct http_admission *admission,
                                const struct http_request *request, struct buf *error) {
    if (!admission->loopback_hosts_only || request->host.len == 0 ||
        rpc_host_is_loopback((const char *)request->host.data))
        return RPC_OK;
    buf_printf(error, "the Host header names another machine; use localhost or 127.0.0.1");
    return RPC_PERMISSION_DENIED;
}

static enum rpc_code authenticate(const struct http_admission *admission,
                                  const struct http_request *request,
                                  struct rpc_credentials *credentials, struct buf *error) {
    if (request->embedded_elsewhere) { /* The browser shows its user's certificate for any page. */
        buf_printf(error,
                   "the request came from a page of another origin; link to this page instead");
        return RPC_PERMISSION_DENIED;
    }
    if (credentials->certificate.principal.kind == PRINCIPAL_INSECURE)
        return check_host(admission, request, error);
    if (request->peer.problem) {
        buf_printf(error, "the caller's certificate %s; connect with another one",
                   request->peer.problem);
        return RPC_UNAUTHENTICATED;
    }
    if (request->authorization.len == 0) return RPC_OK;
    return rpc_verify_token(admission->authorizer, slice_from_buf(&request->authorization), error,
                            &credentials->token);
}

/* The route's path, not the request's: nothing that a stranger wrote gets into a log. */
static void audit_refusal(const struct http_admission *admission, const struct http_route *route,
                          const struct http_peer *peer, const struct rpc_credentials *credentials,
                          struct slice reason) {
    struct buf address = {0}, action = {0};
    buf_printf(&address, "%s:%u", peer->host, peer->port);
    buf_printf(&action, "GET %s", route->path);
    const struct audit_event event = {
        .kind = AUDIT_REFUSAL, .address = (const char *)address.data, .detail = reason};
    rpc_audit(admission->authorizer, credentials, (const char *)action.data, &event);
    buf_done(&address);
    buf_done(&action);
}

bool http_admit(const struct http_admission *admission, const struct http_route *route,
                struct http_request *request) {
    struct rpc_credentials credentials = {.certificate = request->peer.certificate};
    struct buf error = {0};
    enum rpc_code code = authenticate(admission, request, &credentials, &error);
    if (code == RPC_OK)
        code = rpc_authorize(admission->authorizer, &credentials, route->role, &error);
    request->admitted = code == RPC_OK;
    if (code == RPC_UNAVAILABLE) {
        http_answer_text(request, 503, "%s", (const char *)error.data);
    } else if (code != RPC_OK) {
        audit_refusal(admission, route, &request->peer, &credentials, slice_from_buf(&error));
        http_answer_text(request, code == RPC_UNAUTHENTICATED ? 401 : 403, "%s",
                         (const char *)error.data);
    }
    buf_done(&error);
    if (code == RPC_OK) request->principal = *rpc_credentials_principal(&credentials);
    return code == RPC_OK;
}
