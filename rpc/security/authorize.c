#include "rpc/security/authorize.h"

#include <inttypes.h>
#include <strings.h>

#include "base/clock.h"
#include "base/log.h"
#include "placement/forgotten.h"
#include "range/permissions.h"
#include "rpc/metrics.h"

enum {
    ANONYMOUS = 1 << PRINCIPAL_ANONYMOUS,
    USERS = 1 << PRINCIPAL_USER,
    ROUTERS = 1 << PRINCIPAL_ROUTER,
    NODES = 1 << PRINCIPAL_NODE,
    MEMBERS = 1 << PRINCIPAL_PLACEMENT,
    SERVERS = ROUTERS | NODES | MEMBERS,
};

static const struct rule {
    unsigned kinds;       /* of principals, all of whom may call */
    unsigned permissions; /* so may a user who has one of these on the whole cluster */
    const char *needs;
} rules[RPC_ROLE_END] = {
    [RPC_ROLE_ANYONE] = {ANONYMOUS | USERS | SERVERS, 0, "nothing"},
    [RPC_ROLE_AUTHENTICATED] = {USERS | SERVERS, 0, "a certificate or a login"},
    [RPC_ROLE_USER] = {USERS, 0, "a user's certificate or login"},
    [RPC_ROLE_MONITOR] = {0, ACCESS_MONITOR | ACCESS_ADMIN, "the permission monitor"},
    [RPC_ROLE_ADMIN] = {0, ACCESS_ADMIN, "the permission admin on the whole cluster"},
    [RPC_ROLE_OBSERVER] = {ROUTERS | NODES, ACCESS_MONITOR | ACCESS_BACKUP | ACCESS_ADMIN,
                           "the permission monitor, or backup for a backup or feed"},
    [RPC_ROLE_REQUESTER] = {ROUTERS | NODES | USERS, 0, "a router's or a user's certificate"},
    [RPC_ROLE_CLUSTER] = {SERVERS, 0, "a server's certificate"},
    [RPC_ROLE_ROUTER] = {ROUTERS | NODES, 0, "a router's certificate"},
    [RPC_ROLE_NODE_OR_ADMIN] = {NODES, ACCESS_ADMIN, "the permission admin on the whole cluster"},
    [RPC_ROLE_NODE] = {NODES, 0, "a node's certificate"},
    [RPC_ROLE_PLACEMENT] = {MEMBERS, 0, "placement's certificate"},
};

enum rpc_code rpc_verify_token(const struct rpc_authorizer *authorizer, struct slice header,
                               struct buf *error, struct rpc_token_claims *ret_claims) {
    static const char scheme[] = "Bearer ";
    const size_t len = sizeof(scheme) - 1;
    const struct rpc_token_verifier *tokens = &authorizer->tokens;
    struct rpc_token_claims claims = {0};
    enum status status = STATUS_INVALID;
    if (tokens->verify && header.len > len && !strncasecmp((const char *)header.data, scheme, len))
        status =
            tokens->verify(tokens->ctx, slice_make(header.data + len, header.len - len), &claims);
    if (status == STATUS_UNAVAILABLE) {
        buf_printf(error, "the token cannot be verified here yet; retry after a pause");
        return RPC_UNAVAILABLE;
    }
    if (status != STATUS_OK) {
        buf_printf(error, "the token is not valid; log in again");
        return RPC_UNAUTHENTICATED;
    }
    *ret_claims = claims;
    return RPC_OK;
}

bool rpc_token_expired(const struct rpc_token_claims *token) {
    return token->principal.kind != PRINCIPAL_ANONYMOUS &&
           (int64_t)(clock_wall_ms(clock_system()) / 1000) > token->not_after_s;
}

static bool token_has_ended(const struct rpc_token_verifier *tokens,
                            const struct rpc_token_claims *token) {
    if (token->principal.kind == PRINCIPAL_ANONYMOUS) return false;
    return rpc_token_expired(token) || !tokens->holds || !tokens->holds(tokens->ctx, token);
}

static bool is_unknown_user(const struct access_policy *policy, const struct principal *principal) {
    return policy && principal->kind == PRINCIPAL_USER &&
           !access_has_user(policy, slice_from_text(principal->name));
}

static bool is_retired(const struct retired_nodes *retired, const struct certificate *certificate) {
    return certificate->principal.kind == PRINCIPAL_NODE &&
           retired_nodes_have(retired, slice_from_text(certificate->principal.name),
                              certificate->not_before_s);
}

static bool allows(const struct rule *rule, const struct access_policy *policy,
                   const struct principal *principal) {
    if (rule->kinds & (1u << principal->kind)) return true;
    if (principal->kind != PRINCIPAL_USER) return false;
    if (rule->permissions & ACCESS_BACKUP &&
        access_allows_some_key(policy, slice_from_text(principal->name), ACCESS_BACKUP))
        return true; /* for the feed of a prefix */
    for (unsigned one = 1; one <= rule->permissions; one <<= 1) {
        if ((rule->permissions & one) &&
            access_allows_span(policy, slice_from_text(principal->name),
                               (enum access_permission)one, SLICE_EMPTY, SLICE_EMPTY))
            return true;
    }
    return false;
}

enum rpc_code rpc_authorize(const struct rpc_authorizer *authorizer,
                            const struct rpc_credentials *credentials, enum rpc_role role,
                            struct buf *error) {
    const struct principal *principal = rpc_credentials_principal(credentials);
    if (principal->kind == PRINCIPAL_INSECURE) return RPC_OK;
    const char *problem = rpc_certificate_problem(authorizer->loop, &credentials->certificate);
    if (problem) {
        buf_printf(error, "the caller's certificate (serial %s) %s; connect with a new one",
                   credentials->certificate.serial, problem);
        return RPC_UNAUTHENTICATED;
    }
    if (is_retired(&authorizer->retired, &credentials->certificate)) {
        buf_printf(error,
                   "the certificate of node:%s is that of a node that " PLACEMENT_FORGOTTEN_WORDS
                   "; a new node needs an empty --data-dir and a newly issued certificate with a "
                   "name, from `flotilla cert create-node`",
                   credentials->certificate.principal.name);
        return RPC_UNAUTHENTICATED;
    }
    if (token_has_ended(&authorizer->tokens, &credentials->token)) {
        buf_printf(error, "the token is no longer valid; log in again");
        return RPC_UNAUTHENTICATED;
    }
    if (role != RPC_ROLE_ANYONE && is_unknown_user(authorizer->policy, principal)) {
        buf_printf(error,
                   "the certificate is for %s, who is not a user of this cluster; an administrator "
                   "can add the user with `flotilla admin user add`",
                   principal->name);
        return RPC_UNAUTHENTICATED;
    }
    if (allows(&rules[role], authorizer->policy, principal)) return RPC_OK;
    if (principal->kind == PRINCIPAL_ANONYMOUS) {
        buf_printf(error, "the caller is anonymous; present a client certificate or log in");
        return RPC_UNAUTHENTICATED;
    }
    if (principal->kind == PRINCIPAL_USER && rules[role].permissions && !authorizer->policy) {
        buf_printf(error, RANGE_NO_POLICY);
        return RPC_UNAVAILABLE;
    }
    char text[PRINCIPAL_TEXT_BYTES];
    buf_printf(error, "%s may not call this method: it needs %s", principal_format(principal, text),
               rules[role].needs);
    return RPC_PERMISSION_DENIED;
}

/* ---- the record ---- */

static void log_refusal(struct rpc_authorizer *authorizer, const struct audit_event *event) {
    if (!rpc_log_throttle_admits(&authorizer->throttle, rpc_loop_now_us(authorizer->loop))) {
        authorizer->suppressed++;
        return;
    }
    log_warn("rpc_access_denied",
             "principal=%s peer=%s action=\"%s\" reason=\"%.*s\" suppressed=%" PRIu64,
             event->principal, event->address ? event->address : "unknown", event->action,
             (int)event->detail.len, event->detail.len ? (const char *)event->detail.data : "",
             authorizer->suppressed);
    authorizer->suppressed = 0;
}

void rpc_audit(struct rpc_authorizer *authorizer, const struct rpc_credentials *credentials,
               const char *path, const struct audit_event *event) {
    char text[PRINCIPAL_TEXT_BYTES];
    struct audit_event whole = *event;
    if (!whole.principal)
        whole.principal = principal_format(rpc_credentials_principal(credentials), text);
    if (!whole.action) whole.action = path;
    audit_record(&whole);
    if (whole.kind == AUDIT_REFUSAL) {
        metric_add(&metric_rpc_access_denied_total, 1);
        if (authorizer) log_refusal(authorizer, &whole);
    }
}
