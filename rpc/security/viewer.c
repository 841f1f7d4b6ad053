#include "rpc/security/viewer.h"

const char *rpc_viewer_user(const struct principal *principal) {
    if (principal->kind == PRINCIPAL_INSECURE) return ACCESS_ROOT;
    return principal->kind == PRINCIPAL_USER ? principal->name : "";
}

bool rpc_viewer_sees(const struct rpc_viewer *viewer, struct slice key) {
    return access_allows_key(viewer->policy, slice_from_text(viewer->user), ACCESS_READ, key);
}

bool rpc_viewer_sees_all(const struct rpc_viewer *viewer) {
    return access_allows_span(viewer->policy, slice_from_text(viewer->user), ACCESS_READ,
                              SLICE_EMPTY, SLICE_EMPTY);
}

struct slice rpc_viewer_redact(const struct rpc_viewer *viewer, struct slice key) {
    return rpc_viewer_sees(viewer, key) ? key : SLICE_LITERAL(RPC_REDACTED_KEY);
}
