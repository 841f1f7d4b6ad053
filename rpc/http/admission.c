#include "rpc/http/admission.h"

#include "rpc/http/hosts.h"
#include "rpc/security/tls/loopback.h"

/* Only programs send no Host, and those are not led here by a web page. */
static enum rpc_code check_host(const struct http_admission *admission,
                                const struct http_route *route, const struct http_request *request,
                                struct buf *error) {
    if (request->host.len == 0) return RPC_OK;
    const char *host = (const char *)request->host.data;
    const bool is_own = admission->loopback_hosts_only
                            ? rpc_host_is_loopback(host)
                            : !route->shows_data || http_host_is_fixed(slice_from_text(host));
    if (is_own || http_host_is_listed(slice_from_text(host), slice_from_buf(&admission->hosts)))
        return RPC_OK;
    buf_printf(error, "the Host header names another machine; use localhost or %s",
               admission->loopback_hosts_only ? "127.0.0.1" : "an IP address");
    if (admission->hosts.len > 0)
        buf_printf(error, ", or add that name to placement's --console-hosts");
    return RPC_PERMISSION_DENIED;
}

static enum rpc_code authenticate(const struct http_admission *admission,
                                  const struct http_route *route,
                                  const struct http_request *request,
                                  struct rpc_credentials *credentials, struct buf *error) {
    if (request->embedded_elsewhere) { /* The browser shows its user's certificate for any page. */
        buf_printf(error,
                   "the request came from a page of another origin; link to this page instead");
        return RPC_PERMISSION_DENIED;
    }
    if (credentials->certificate.principal.kind == PRINCIPAL_INSECURE)
        return check_host(admission, route, request, error);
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

/* The page holds nothing that the caller has sent: a certificate's problem is a text of ours. */
static void answer_with_login_page(struct http_request *request) {
    struct buf page = {0};
    buf_printf(
        &page,
        "<!doctype html>\n<html lang=en>\n<meta name=viewport content='width=device-width'>\n"
        "<meta name=color-scheme content='light dark'>\n<title>Log in to Flotilla</title>\n"
        "<h1>Log in with a certificate</h1>\n<p>Your browser's certificate %s.\n<ol>\n"
        "<li>Find <code>operator/root/browser.p12</code> in the folder that <code>flotilla "
        "setup</code> wrote. Its password is <code>flotilla</code>. Or make such a file in the "
        "certificate directory of a user who has the permission <code>monitor</code>:\n"
        "<pre>openssl pkcs12 -export -in tls.crt -inkey tls.key -out browser.p12</pre>\n"
        "<li>In the browser's settings, search for <i>certificates</i>. Import that file as your "
        "own certificate, and <code>ca.crt</code> as an authority. Use a separate profile, because "
        "the browser then trusts that authority for every site.\n"
        "<li>Restart the browser, open this page again, and choose the certificate.\n</ol>\n",
        request->peer.problem ? request->peer.problem : "is missing");
    http_answer(request, 401, "text/html; charset=utf-8", slice_from_buf(&page));
    buf_done(&page);
}

bool http_admit(const struct http_admission *admission, const struct http_route *route,
                struct http_request *request) {
    struct rpc_credentials credentials = {.certificate = request->peer.certificate};
    struct buf error = {0};
    enum rpc_code code = authenticate(admission, route, request, &credentials, &error);
    if (code == RPC_OK)
        code = rpc_authorize(admission->authorizer, &credentials, route->role, &error);
    request->admitted = code == RPC_OK;
    if (code == RPC_UNAVAILABLE) {
        http_answer_text(request, 503, "%s", (const char *)error.data);
    } else if (code != RPC_OK) {
        audit_refusal(admission, route, &request->peer, &credentials, slice_from_buf(&error));
        if (code == RPC_UNAUTHENTICATED && request->shown_as_page)
            answer_with_login_page(request);
        else
            http_answer_text(request, code == RPC_UNAUTHENTICATED ? 401 : 403, "%s",
                             (const char *)error.data);
    }
    buf_done(&error);
    if (code == RPC_OK) request->principal = *rpc_credentials_principal(&credentials);
    return code == RPC_OK;
}
