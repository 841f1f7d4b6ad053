/* Whether a caller is a client or one of the cluster's processes, and what it may take. */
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

/* What a node sends to routers is their clients' answers. */
struct account *rpc_server_open_account(const struct rpc_server *server,
                                        const struct rpc_accept *accept) {
    const struct principal *principal = rpc_credentials_principal(&accept->credentials);
    enum rpc_role role = rpc_server_method_of(accept)->role;
    if (!rpc_server_is_client(accept) && role != RPC_ROLE_REQUESTER && role != RPC_ROLE_ROUTER)
        return NULL;
    bool limited = principal->kind == PRINCIPAL_USER && strcmp(principal->name, ACCESS_ROOT) != 0;
    return account_open(server->config.share,
                        limited ? slice_from_text(principal->name) : SLICE_EMPTY);
}
