/* Auditing what a call does, with the address of its sender. */
#include <grpc/support/alloc.h>

#include "rpc/grpc/server/server_internal.h"

void rpc_server_audit(struct rpc_authorizer *authorizer, struct rpc_carrier call,
                      const struct rpc_credentials *credentials, const char *path,
                      const struct audit_event *event) {
    char *address = rpc_carrier_is_set(call) ? rpc_carrier_get_peer(call) : NULL;
    struct audit_event located = *event;
    if (address) located.address = address;
    rpc_audit(authorizer, credentials, path, &located);
    gpr_free(address);
}
