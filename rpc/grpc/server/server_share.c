/* Whether a caller is a client or one of the cluster's processes, and what it may take. */
#include <grpc/support/alloc.h>
#include <stdio.h>

#include "base/access/caller.h"
#include "base/assert.h"
#include "base/codec.h"
#include "base/resources/tenants.h"
#include "rpc/grpc/server/server_internal.h"

/* Which methods there are is not told to anonymous callers. */
static const struct rpc_method unknown_method = {
    RPC_METHOD("unknown method", RPC_ROLE_AUTHENTICATED)};

struct rpc_server_method *rpc_server_find_method(struct rpc_server *server, const char *path) {
    for (size_t i = 0; i < server->method_count; i++)
        if (strcmp(rpc_method_path(server->methods[i].method), path) == 0)
            return &server->methods[i];
    fatal("the server has no method %s", path);
}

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

/* "127.0.0.1:41234" or "[::1]:41234", of what the core calls "ipv4:127.0.0.1:41234" or
 * "ipv6:%5B::1%5D:41234". */
static struct slice address_of(const char *peer, char text[CALLER_ADDRESS_BYTES_MAX]) {
    if (strncmp(peer, "ipv", 3) == 0 && strchr(peer, ':')) peer = strchr(peer, ':') + 1;
    size_t len = 0;
    while (*peer && len < CALLER_ADDRESS_BYTES_MAX) {
        if (strncmp(peer, "%5B", 3) == 0 || strncmp(peer, "%5D", 3) == 0) {
            text[len++] = peer[2] == 'B' ? '[' : ']';
            peer += 3;
        } else {
            text[len++] = *peer++;
        }
    }
    return slice_make(text, len);
}

static struct caller caller_of(const struct rpc_accept *accept) {
    if (accept->pipe) return *account_caller(accept->pipe->account);
    const struct principal *principal = rpc_credentials_principal(&accept->credentials);
    char *peer = rpc_carrier_get_peer(accept->call), address[CALLER_ADDRESS_BYTES_MAX];
    const struct caller caller =
        caller_make(slice_from_text(principal->kind == PRINCIPAL_USER ? principal->name : ""),
                    address_of(peer, address), slice_from_text(accept->client_name));
    gpr_free(peer);
    return caller;
}

static struct slice host_of(const char *address) {
    const char *port = strrchr(address, ':');
    return slice_make(address, port ? (size_t)(port - address) : strlen(address));
}

static bool is_loopback(struct slice host) {
    return slice_has_prefix(host, SLICE_LITERAL("127.")) ||
           slice_equal(host, SLICE_LITERAL("[::1]"));
}

/* Many programs may call as root, or without a name, so their hosts are the parties. Loopback tells
 * no programs apart; there the connections are, unless they name their program. The space keeps a
 * host's name from any user's. */
static void identify(struct account *account, const struct rpc_accept *accept) {
    const struct caller *caller = account_caller(account);
    struct slice user = slice_from_text(caller->user);
    if (user.len > 0 && !slice_equal(user, SLICE_LITERAL(ACCESS_ROOT))) {
        account_identify(account, user, (struct account_party){.hash = (uint32_t)checksum64(user)});
        return;
    }
    char name[TENANT_NAME_BYTES_MAX + 1];
    struct slice host = host_of(caller->address);
    struct account_party party = {.is_connection = is_loopback(host)};
    party.hash =
        (uint32_t)checksum64(party.is_connection ? slice_from_text(caller->address) : host);
    const uint64_t *program = &accept->handshake.program;
    if (party.is_connection && *program != 0)
        party.hash = (uint32_t)checksum64(slice_make(program, sizeof(*program)));
    (void)snprintf(name, sizeof(name), "host %.*s", (int)host.len,
                   (const char *)host.data); /* or cut */
    account_identify(account, slice_from_text(name), party);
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
    if (rpc_server_is_client(accept)) {
        const struct caller caller = caller_of(accept);
        account_set_caller(account, &caller);
    }
    if (role == RPC_ROLE_USER) identify(account, accept);
    return account;
}
