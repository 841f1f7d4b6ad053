#include "rpc/placement/placement_caller.h"

#include "rpc/grpc/server/server.h"
#include "rpc/security/tls/loopback.h"

static const char *peer_of(const struct rpc_call *call, bool has_port, struct arena *arena) {
    struct buf peer = {0};
    struct buf text = {0};
    rpc_call_address(call, &peer);
    rpc_peer_host(buf_text(&peer), &text);
    const char *port = strrchr(buf_text(&peer), ':');
    if (has_port && port && text.len > 0) buf_printf(&text, "%s", port);
    const char *copy = arena_copy_text(arena, slice_from_buf(&text));
    buf_done(&peer);
    buf_done(&text);
    return copy;
}

const char *placement_host_of(const struct rpc_call *call, struct arena *arena) {
    return peer_of(call, false, arena);
}

const char *placement_connection_of(const struct rpc_call *call, struct arena *arena) {
    return peer_of(call, true, arena);
}

struct placement_caller placement_caller_of(const struct rpc_call *call, struct arena *arena) {
    const struct principal *principal = rpc_call_principal(call);
    return (struct placement_caller){
        .connection = slice_from_text(placement_connection_of(call, arena)),
        .user = principal->kind == PRINCIPAL_USER ? slice_from_text(principal->name) : SLICE_EMPTY};
}
