/* Whether a caller is a client or one of the cluster's processes, and what it may take. */
#include <grpc/support/alloc.h>
#include <stdio.h>

#include "base/codec.h"
#include "base/resources/tenants.h"
#include "rpc/grpc/server/server_internal.h"

/* Which methods there are is not told to anonymous callers. */
static const struct rpc_method unknown_method = {
    RPC_METHOD("unknown method", RPC_ROLE_AUTHENTICATED)};

const struct rpc_method *rpc_server_method_of(const struct rpc_accept *accept) {
    return accept->method->method ? accept->method->method : &unknown_method;
}

bool rpc_server_is_anonymous(const struct rpc_accept *accept) {
    return rpc_credentials_principal(&accept->credentials)->kind == PRINCIPAL_ANONYMOUS;
}

bool rpc_server_drain_awaits(enum rpc_role role) {
    return role == RPC_ROLE_ANYONE || role == RPC_ROLE_AUTHENTICATED || role == RPC_ROLE_USER ||
           role == RPC_ROLE_MONITOR || role == RPC_ROLE_ADMIN;
}

/* Plaintext proves nobody, so there the method tells. */
bool rpc_server_is_client(const struct rpc_accept *accept) {
    enum principal_kind kind = rpc_credentials_principal(&accept->credentials)->kind;
    if (kind == PRINCIPAL_INSECURE)
        return rpc_server_drain_awaits(rpc_server_method_of(accept)->role);
    return kind == PRINCIPAL_USER || kind == PRINCIPAL_ANONYMOUS;
}

size_t rpc_server_share(const struct rpc_accept *accept, size_t bound) {
    size_t reserve = bound / RPC_SERVER_RESERVE_DIVISOR;
    if (rpc_server_is_anonymous(accept)) return bound - 2 * reserve;
    return rpc_server_is_client(accept) ? bound - reserve : bound;
}

/* Another product's client would give up the stream for which it logs in. */
enum rpc_code rpc_server_busy_code(const struct rpc_server *server,
                                   const struct rpc_accept *accept) {
    bool logs_in = server->config.dialect && rpc_server_method_of(accept)->role == RPC_ROLE_ANYONE;
    return logs_in ? RPC_UNAVAILABLE : RPC_RESOURCE_EXHAUSTED;
}

/* Of a peer like "ipv4:127.0.0.1:41234". */
static struct slice host_of(const char *peer) {
    const char *host =
        strncmp(peer, "ipv", 3) == 0 && strchr(peer, ':') ? strchr(peer, ':') + 1 : peer;
    const char *port = strrchr(host, ':');
    return slice_make(host, port ? (size_t)(port - host) : strlen(host));
}

static bool is_loopback(struct slice host) {
    return slice_has_prefix(host, SLICE_LITERAL("127.")) ||
           slice_equal(host, SLICE_LITERAL("[::1]")) ||
           slice_equal(host, SLICE_LITERAL("%5B::1%5D"));
}

/* Many programs may call as root, or without a name, so their hosts are the parties. Loopback tells
 * no programs apart; there the connections are, unless they name their program. The space keeps a
 * host's name from any user's. */
static void identify(struct account *account, const struct rpc_accept *accept) {
    const struct principal *principal = rpc_credentials_principal(&accept->credentials);
    struct slice user = slice_from_text(principal->kind == PRINCIPAL_USER ? principal->name : "");
    if (user.len > 0 && !slice_equal(user, SLICE_LITERAL(ACCESS_ROOT))) {
        account_identify(account, user, (struct account_party){.hash = (uint32_t)checksum64(user)});
        return;
    }
    char *peer = rpc_carrier_get_peer(accept->call), name[TENANT_NAME_BYTES_MAX + 1];
    struct slice host = host_of(peer);
    struct account_party party = {.is_connection = is_loopback(host)};
    party.hash = (uint32_t)checksum64(party.is_connection ? slice_from_text(peer) : host);
    const uint64_t *program = &accept->handshake.program;
    if (party.is_connection && *program != 0)
        party.hash = (uint32_t)checksum64(slice_make(program, sizeof(*program)));
    (void)snprintf(name, sizeof(name), "host %.*s", (int)host.len,
                   (const char *)host.data); /* or cut */
    account_identify(account, slice_from_text(name), party);
    gpr_free(peer);
}

/* What a node sends to routers is their clients' answers. */
struct account *rpc_server_open_account(const struct rpc_server *server,
                                        const struct rpc_accept *accept) {
    const struct principal *principal = rpc_credentials_principal(&accept->credentials);
    enum rpc_role role = rpc_server_method_of(accept)->role;
    if (!rpc_server_is_client(accept) && role != RPC_ROLE_REQUESTER && role != RPC_ROLE_ROUTER)
        return NULL;
    bool limited = principal->kind == PRINCIPAL_USER && strcmp(principal->name, ACCESS_ROOT) != 0;
    struct account *account = account_open(
        server->config.share, limited ? slice_from_text(principal->name) : SLICE_EMPTY);
    if (role == RPC_ROLE_USER) identify(account, accept);
    return account;
}
